//! Arguments of `osier topic` and `osier trust`.

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum TopicCommand {
    /// Create a topic that this node owns and archives, and print its ticket
    New {
        /// Display name
        name: String,
        /// Who may write: open (whoever has the ticket) or granted (this node, and nodes that it
        /// grants); it cannot be changed later
        #[arg(long, value_name = "WHO", default_value_t)]
        writing: osier::Writing,
    },
    /// Join a topic
    Join {
        /// The topic's ticket; it may be wrapped over several lines
        #[arg(required = true)]
        ticket: Vec<String>,
        /// What this node keeps: everything (archive, peer), the newest entries (replay), or a cache of
        /// what is shown (light) [default: as before, or `role` of the settings for a topic that is new here]
        #[arg(long, value_parser = ["archive", "replay", "peer", "light"])]
        role: Option<String>,
        /// Read the topic's bucket at this URL, with this node's files and credentials
        #[arg(long, value_name = "URL")]
        bucket: Option<osier::BucketUrl>,
        /// Confirm that `--role replay` or `light` may delete the older entries of an archive
        #[arg(long)]
        delete_history: bool,
        /// Use the iroh relay that the ticket names, to reach nodes behind NAT; this is remembered
        #[arg(long)]
        use_relay: bool,
    },
    /// List the topics of this node
    Ls,
    /// Show one topic with its providers
    Show {
        /// Topic: name, id or id prefix
        topic: String,
    },
    /// Print a topic's ticket; whoever has it can read the topic, unless that is in a closed space
    Ticket {
        /// Topic: name, id or id prefix
        topic: String,
    },
    /// Choose when history counts as complete
    Rule {
        /// Topic: name, id or id prefix
        topic: String,
        /// storage-first, first-trusted, strict-majority, quorum:N or quorum:N:ROLE
        rule: String,
    },
    /// Declare this node's history complete, when the nodes that held more are gone for good
    DeclareComplete {
        /// Topic or space: name, id or id prefix. A space includes each of its topics whose status
        /// asks for a declaration
        #[arg(required_unless_present = "all")]
        topic: Option<String>,
        /// Declare every topic of this node whose status asks for it, as after a restore
        #[arg(long, conflicts_with = "topic")]
        all: bool,
        /// Skip the confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Stop telling members that messages may have been lost, on the node that was declared complete
    DismissLoss {
        /// Topic or space: name, id or id prefix
        topic: String,
    },
    /// Print this node's messages that no archive had when it lost write access
    Undelivered {
        /// Topic: name, id or id prefix
        topic: String,
        /// Also erase them from this node
        #[arg(long)]
        discard: bool,
    },
    /// List what this node has kept of topics and spaces that it has left, since there may be no other copy
    Leftovers {
        /// Delete the one with this whole id
        #[arg(long, value_name = "ID")]
        discard: Option<osier::TopicId>,
    },
    /// Leave a topic and delete its history from this node, unless the archives may lack it
    Leave {
        /// Topic: name, id or id prefix
        topic: String,
        /// Required if this node archives the topic or has pending messages in it, since there may
        /// be no other copy. Keeps no messages as leftovers
        #[arg(long)]
        delete_history: bool,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum TrustCommand {
    /// Trust a node to vouch for a topic's history
    Add {
        /// Topic: name, id or id prefix
        topic: String,
        /// Node id, 64 hex digits
        node: String,
        /// Providers with a lower rank are asked first
        #[arg(long, default_value_t = 0)]
        rank: u16,
        /// The role in which the node is trusted
        #[arg(long, default_value = "archive", value_parser = ["archive", "replay", "peer"])]
        role: String,
    },
    /// Stop trusting a node
    Rm {
        /// Topic: name, id or id prefix
        topic: String,
        /// Node id, 64 hex digits
        node: String,
    },
    /// List the trusted nodes
    Ls {
        /// Topic: name, id or id prefix
        topic: String,
    },
}
