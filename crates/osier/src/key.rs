//! A node's secret key, for applications that keep it themselves.

use std::fmt;

use osier_core::{NodeId, NodeSecret};
use osier_runtime::new_secret;

use crate::error::Result;

/// A node's secret key: an Ed25519 seed of 32 bytes. Pass it to
/// [`Builder::key`](crate::Builder::key).
///
/// Use one key with one data directory only. A node's entries form a chain, and a second node with
/// the same key would fork that chain.
#[derive(Clone)]
pub struct NodeKey(pub(crate) NodeSecret);

impl NodeKey {
    /// A new random key.
    ///
    /// # Errors
    /// If the operating system gives no randomness.
    pub fn generate() -> Result<Self> {
        Ok(Self(new_secret()?))
    }

    /// The key with these bytes, which must be secret and random.
    pub fn from_bytes(bytes: &[u8; 32]) -> Self {
        Self(NodeSecret::from_bytes(bytes))
    }

    /// The secret bytes, to be stored safely.
    pub fn to_bytes(&self) -> [u8; 32] {
        *self.0.to_bytes()
    }

    /// The id of the node that has this key.
    pub fn node_id(&self) -> NodeId {
        self.0.node_id()
    }
}

/// Shows the public half only.
impl fmt::Debug for NodeKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "NodeKey(of {})", self.node_id())
    }
}
