//! Arguments of `osier member`.

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum MemberCommand {
    /// List the members
    Ls,
    /// Make a key a member
    Add {
        /// A Nostr public key, in hex or as npub
        key: String,
    },
    /// End a membership
    Rm {
        /// A Nostr public key, in hex or as npub
        key: String,
    },
    /// Print an invite code, with which a user joins from a Nostr client
    Invite,
    /// Make an invite code invalid; those who have joined with it stay members
    Revoke {
        /// The invite code
        code: String,
    },
}
