//! Arguments of `osier nostr`.

use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub(crate) enum NostrCommand {
    /// Fetch the events that a relay has and this node lacks
    Pull(MirrorArgs),
    /// Send the events that this node has and a relay lacks
    Push(MirrorArgs),
    /// Pull and push
    Sync(MirrorArgs),
    /// Pull, then follow new events until Ctrl-C, reconnecting as needed
    Mirror(MirrorArgs),
    /// Ask relays how many events match, and merge the answers
    Count(CountArgs),
}

/// Arguments of `pull`, `push`, `sync` and `mirror`. Authentication uses the key in
/// `OSIER_NOSTR_KEY`, 64 hex digits.
#[derive(Debug, Args)]
pub(crate) struct MirrorArgs {
    /// The relay's URL, which begins with ws: or wss:
    pub(crate) url: String,
    /// The topic to fill: name, id or id prefix [default: relay.topic and the routes]
    #[arg(long)]
    pub(crate) topic: Option<String>,
    /// Only events that match this NIP-01 filter
    #[arg(long, value_name = "JSON")]
    pub(crate) filter: Option<String>,
    /// Reread the time spans that earlier pulls covered
    #[arg(long)]
    pub(crate) again: bool,
    /// Also send the private groups that OSIER_NOSTR_KEY may read, with their invite codes
    #[arg(long)]
    #[expect(clippy::doc_markdown, reason = "shown in the help as it is")]
    pub(crate) private_groups: bool,
    /// How long the relay may stay silent
    #[arg(long, value_name = "SECONDS", default_value_t = 30)]
    pub(crate) patience: u64,
}

/// Arguments of `count`. Authentication uses the key in `OSIER_NOSTR_KEY`.
#[derive(Debug, Args)]
pub(crate) struct CountArgs {
    /// The relays' URLs
    #[arg(required = true)]
    pub(crate) urls: Vec<String>,
    /// Count events that match this NIP-01 filter
    #[arg(long, value_name = "JSON", default_value = "{}")]
    pub(crate) filter: String,
}
