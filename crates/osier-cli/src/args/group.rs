//! Arguments of `osier group`.

use clap::Subcommand;

#[derive(Debug, Clone, Copy, Subcommand)]
pub(crate) enum GroupCommand {
    /// Show which node decides changes to groups
    Decider,
    /// Make this node decide changes to groups; the old one need not be running
    TakeOver,
}
