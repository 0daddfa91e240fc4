//! Arguments of `osier space` and `osier grant`.

use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub(crate) enum SpaceCommand {
    /// Create a space and print its ticket
    New {
        /// Display name
        name: String,
    },
    /// Join a space and all its topics
    Join {
        /// The space's ticket; it may be wrapped over several lines
        #[arg(required = true)]
        ticket: Vec<String>,
    },
    /// List the spaces of this node
    Ls,
    /// Add a topic to a space of this node, for everybody in it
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
    },
    /// Show a space with its topics
    Show {
        /// Space: name, id or id prefix
        space: String,
    },
    /// Print a space's ticket
    Ticket {
        /// Space: name, id or id prefix
        space: String,
    },
    /// Follow a space's sync state
    Watch {
        /// Space: name, id or id prefix
        space: String,
        /// Exit once every topic is complete (0), or all have settled and some are not (6)
        #[arg(long)]
        until_synced: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct GrantArgs {
    /// Topic of this node: name, id or id prefix
    pub(crate) topic: String,
    /// Node id, 64 hex digits
    pub(crate) node: String,
    /// Providers with a lower rank are asked first
    #[arg(long, default_value_t = 100)]
    pub(crate) rank: u16,
    /// The role in which the node is trusted
    #[arg(long, default_value = "archive", value_parser = ["archive", "replay", "peer"])]
    pub(crate) role: String,
    /// Where members can read the history that the node archives
    #[arg(long, value_name = "URL")]
    pub(crate) bucket: Option<osier::BucketUrl>,
}
