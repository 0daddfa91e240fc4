//! The arguments of `osier value`.

use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub(crate) enum ValueCommand {
    /// Set this node's own value for a subject and a key
    Set {
        #[command(flatten)]
        place: ValuePlace,
        /// The new value
        #[arg(allow_hyphen_values = true)]
        text: String,
    },
    /// Clear this node's own value for a subject and a key
    Clear(ValuePlace),
    /// Show the current values of a subject, oldest first
    List(ValueListArgs),
}

#[derive(Debug, Args)]
pub(crate) struct ValuePlace {
    /// Topic: name, id or id prefix
    pub(crate) topic: String,
    /// A message's hash, or a name such as `profile`
    pub(crate) subject: String,
    /// The application's key, such as `name`
    pub(crate) key: String,
    /// Write even if the node is recovering lost entries, which may fork its chain for good
    #[arg(long)]
    pub(crate) force: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ValueListArgs {
    /// Topic: name, id or id prefix
    pub(crate) topic: String,
    /// A message's hash, or a name such as `profile`
    pub(crate) subject: String,
    /// Only the values of this node; may be repeated
    #[arg(long, value_name = "NODE")]
    pub(crate) member: Vec<String>,
    /// Only the newest so many [default: 10000]
    #[arg(long, value_name = "N")]
    pub(crate) limit: Option<u32>,
    /// The older page that an earlier list has named
    #[arg(long, value_name = "MARK")]
    pub(crate) upto: Option<String>,
}
