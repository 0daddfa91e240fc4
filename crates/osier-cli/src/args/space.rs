//! Arguments of `osier space` and `osier grant`.

use clap::{Args, Subcommand};

use super::ClosedCommand;

#[derive(Debug, Subcommand)]
pub(crate) enum SpaceCommand {
    /// Create a space and print its ticket
    New {
        /// Display name
        name: String,
        /// Admit only invited members, who can be removed again; no ticket is printed
        #[arg(long)]
        closed: bool,
        /// The token of the node that is to be its server, and can read it; `-` reads it from
        /// standard input [default: this node]
        #[arg(long, value_name = "TOKEN", requires = "closed")]
        server: Option<String>,
    },
    /// Join a space and all its topics
    Join {
        /// The space's ticket, or a link to a closed space; it may be wrapped over several lines,
        /// and `-` reads one line from standard input
        #[arg(required = true)]
        ticket: Vec<String>,
        /// What this node keeps of every topic: everything (archive, peer), the newest entries
        /// (replay), or a cache of what is shown (light)
        /// [default: as before, or peer for a space that is new here]
        #[arg(long, value_parser = ["archive", "replay", "peer", "light"])]
        role: Option<String>,
        /// Confirm that `--role replay` or `light` may delete the older entries of an archive
        #[arg(long)]
        delete_history: bool,
        /// Use the iroh relay that the ticket names, to reach nodes behind NAT; this is remembered
        #[arg(long)]
        use_relay: bool,
        /// With a link to a closed space that has moved: a present ticket of that space
        #[arg(long, value_name = "TICKET")]
        addresses_of: Option<String>,
        /// On a removed device that no thief has had: confirm that its return may erase what it has
        /// retracted of its member's other devices
        #[arg(long)]
        keep_retractions: bool,
    },
    /// List the spaces of this node
    Ls,
    /// Create a topic in a space of this node
    Topic {
        /// Space: name, id or id prefix
        space: String,
        /// Display name, which must look different from the others in the space
        name: String,
        /// Who may write: open (whoever has the ticket) or granted (this node, and nodes that it
        /// grants); in a closed space, its readers or only admins; it cannot be changed later
        #[arg(long, value_name = "WHO", default_value_t)]
        writing: osier::Writing,
        /// In a closed space: only you, the readers named and the archives get the topic
        #[arg(long)]
        private: bool,
        /// A reader of the private topic: member id or id prefix; may be repeated
        #[arg(long, value_name = "MEMBER", requires = "private")]
        reader: Vec<String>,
    },
    /// Add an existing topic to a space of this node, for everybody in it
    Add {
        /// Space: name, id or id prefix
        space: String,
        /// Topic: name, id or id prefix
        topic: String,
    },
    /// Remove a topic from a space; nodes that have joined the topic keep it
    Rm {
        /// Space: name, id or id prefix
        space: String,
        /// Topic: name, id or id prefix
        topic: String,
        /// In a closed space: every node deletes the topic for good; it may be removed already (owner)
        #[arg(long)]
        delete_history: bool,
    },
    /// Show a space with its topics
    Show {
        /// Space: name, id or id prefix
        space: String,
    },
    /// Print a space's ticket; that of a closed space admits nobody
    Ticket {
        /// Space: name, id or id prefix
        space: String,
    },
    /// Make the grants of a space from an earlier release apply to its topics
    ShareGrants {
        /// Space: name, id or id prefix
        space: String,
    },
    /// Leave a space and its topics, and delete their history from this node, unless the archives may lack it
    Leave {
        /// Space: name, id or id prefix
        space: String,
        /// Required if this node archives any of them or has pending messages there, since there
        /// may be no other copy. Keeps no messages as leftovers
        #[arg(long)]
        delete_history: bool,
    },
    /// Follow a space's sync state
    Watch {
        /// Space: name, id or id prefix
        space: String,
        /// Exit once every topic is complete (0), or all have settled and some are not (6)
        #[arg(long)]
        until_synced: bool,
    },
    #[command(flatten)]
    Closed(ClosedCommand),
}

#[derive(Debug, Args)]
pub(crate) struct GrantArgs {
    /// Topic or space of this node: name, id or id prefix
    pub(crate) topic: String,
    /// Node id, 64 hex digits
    pub(crate) node: String,
    /// Providers with a lower rank are asked first [default: 100]
    #[arg(long)]
    pub(crate) rank: Option<u16>,
    /// The role in which the node is trusted; a writer may write, and is not trusted
    #[arg(long, default_value = "archive", value_parser = ["archive", "replay", "peer", "writer"])]
    pub(crate) role: String,
    /// Where members can read the history that the node archives
    #[arg(long, value_name = "URL")]
    pub(crate) bucket: Option<osier::BucketUrl>,
}
