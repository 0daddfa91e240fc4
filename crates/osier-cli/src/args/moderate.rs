//! Arguments of `osier moderate`.

use clap::{Arg, Args, Subcommand};

#[derive(Debug, Subcommand)]
pub(crate) enum ModerateCommand {
    /// Erase events, a group or everything by a key, and refuse them from now on; the text is lost
    ///
    /// Removing a key keeps what others have signed, such as replies. Removing a lost relay key keeps the messages of its groups, hidden.
    #[command(mut_args(types(["event", "key", "group"])))]
    Remove(ActionArgs),
    /// Refuse new events of a key or kind, or connections from an address; stored events stay
    #[command(mut_args(types(["key", "kind", "address"])))]
    Ban(ActionArgs),
    /// Put a key on the relay's list, accept only allowed kinds, or exempt an address from bans and quotas
    #[command(mut_args(types(["key", "kind", "address"])))]
    Allow(ActionArgs),
    /// End a removal, ban or allow; erased events can then be published again
    #[command(alias = "unban", mut_args(types(["event", "key", "kind", "address"])))]
    Clear(ActionArgs),
    /// Show reported events and keys (kind 1984)
    Reports,
    /// Close the reports so far about events or keys
    #[command(mut_args(types(["event", "key"])))]
    Dismiss(ActionArgs),
    /// Apply another node's moderation here, past and future; it can then erase any event
    Follow {
        /// Node id, 64 hex digits
        node: String,
    },
    /// Stop following a node, and end its rules here
    Unfollow {
        /// Node id, 64 hex digits
        node: String,
    },
    /// List followed nodes, and the rules for kinds, addresses and keys
    #[command(alias = "list")]
    Ls,
    /// Show every action, newest first
    Log,
}

#[derive(Debug, Args)]
pub(crate) struct ActionArgs {
    /// What the subjects are
    #[arg(value_name = "TYPE")]
    pub(crate) subject_type: String,
    /// Event ids or keys (hex or NIP-19), group ids, kind numbers, or IP addresses and networks
    #[arg(required = true)]
    pub(crate) subjects: Vec<String>,
    /// A note for the log; members of the relay's topics can read it
    #[arg(long)]
    pub(crate) reason: Option<String>,
    /// Do not share the action with other nodes; addresses are never shared
    #[arg(long)]
    pub(crate) local: bool,
}

/// Restricts `TYPE` to the values that an action takes.
fn types<const N: usize>(values: [&'static str; N]) -> impl Fn(Arg) -> Arg {
    move |arg| match arg.get_id().as_str() {
        "subject_type" => arg.value_parser(values),
        _ => arg,
    }
}
