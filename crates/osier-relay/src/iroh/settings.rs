//! Who may use the iroh relay, and how much. None of this applies to the serving node.

use std::{collections::BTreeSet, num::NonZeroU32, time::Duration};

use osier::NodeId;

use crate::{limit, server::proxies::Proxies};

#[derive(Debug, Clone)]
pub struct IrohSettings {
    pub access: IrohAccess,
    pub connections_max: usize,
    pub connections_per_ip_max: usize,
    /// What one connection may send. `None` is unlimited.
    pub bytes_per_s: Option<NonZeroU32>,
    /// What all connections together may send. `None` is unlimited.
    pub total_bytes_per_s: Option<NonZeroU32>,
    pub proxies: Proxies,
    /// For the HTTP request, and again for the client's proof of its node id.
    pub handshake_timeout: Duration,
}

/// The relay sees node ids, which clients prove. It cannot see topics.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IrohAccess {
    Everyone,
    Listed(BTreeSet<NodeId>),
}

impl IrohSettings {
    /// No limit on who connects, how often or how fast.
    pub fn unlimited() -> Self {
        Self {
            access: IrohAccess::Everyone,
            connections_max: usize::MAX,
            connections_per_ip_max: usize::MAX,
            bytes_per_s: None,
            total_bytes_per_s: None,
            proxies: Proxies::default(),
            handshake_timeout: limit::HANDSHAKE_TIMEOUT,
        }
    }
}

impl IrohAccess {
    pub(super) fn admits(&self, node: NodeId) -> bool {
        match self {
            Self::Everyone => true,
            Self::Listed(nodes) => nodes.contains(&node),
        }
    }
}
