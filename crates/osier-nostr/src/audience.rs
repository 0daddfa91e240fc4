//! Who may read, write and invite (`ACC-1`).

use crate::reason::{Prefix, Reason};

/// A set of clients. Each includes the later ones, so a policy names the widest that it admits and
/// a client is described by the narrowest that it belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Audience {
    #[default]
    Everyone,
    Authenticated,
    /// Members by NIP-43.
    Members,
    /// Keys that the operator has listed.
    Listed,
}

impl Audience {
    /// Refuses a client outside this audience. `action` completes "only members may".
    pub fn admit(self, client: Self, action: &str) -> Result<(), Reason> {
        if client >= self {
            return Ok(());
        }
        let who = match self {
            Self::Everyone | Self::Authenticated => "authenticated clients",
            Self::Members => "members",
            Self::Listed => "listed keys",
        };
        let prefix = match client {
            Self::Everyone => Prefix::AuthRequired,
            _ => Prefix::Restricted,
        };
        Err(Reason::new(
            prefix,
            &format!("only {who} may {action} here"),
        ))
    }
}
