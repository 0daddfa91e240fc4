//! The operator's control of a running relay.

use std::sync::Arc;

use osier::NodeId;
use osier_nostr::{Prefix, PublicKey, Reason, nip::nip43};
use tokio::sync::watch;

use crate::{
    error::RelayError,
    ingest::{GroupHost, target::Target},
    server::Frontend,
    settings::Settings,
};

/// Keeps the store open until dropped.
#[derive(Debug, Clone)]
pub struct Handle {
    pub(crate) frontend: Arc<Frontend>,
    pub(crate) target: watch::Sender<Target>,
}

impl Handle {
    /// Changes where published events go.
    pub fn retarget(&self, target: Target) {
        self.target.send_modify(|old| old.reroute(target));
    }

    /// Applies settings without closing a connection. The plugin, which mirrors use too, is set by
    /// [`crate::Attached::configure`]. Blocks on the disk.
    pub fn reconfigure(&self, settings: &Settings) -> Result<(), RelayError> {
        let Frontend { relay, limiter, .. } = &*self.frontend;
        relay.reconfigure(settings.clone())?;
        limiter.resize(settings.connections_max, settings.connections_per_ip_max);
        Ok(())
    }

    /// Whether a policy refers to members (NIP-43). The methods about members and invites require it.
    pub fn has_members(&self) -> bool {
        self.frontend.relay.settings().nostr.has_members()
    }

    pub fn members(&self) -> Vec<PublicKey> {
        self.frontend.relay.membership.members()
    }

    /// Durably adds or removes a member. Returns whether that changed anything.
    pub async fn set_member(&self, key: PublicKey, is_member: bool) -> Result<bool, Reason> {
        let kind = if is_member { nip43::ADD } else { nip43::REMOVE };
        self.frontend.relay.change_member(kind, key, None).await
    }

    /// A new invite code.
    pub fn invite(&self) -> Result<String, Reason> {
        let relay = &self.frontend.relay;
        Ok(relay.new_invite(None)?.code(relay.signer.key()?))
    }

    /// Makes an invite code invalid on all nodes. Returns false if it was revoked before.
    pub async fn revoke_invite(&self, code: &str) -> Result<bool, Reason> {
        self.frontend.relay.revoke_invite(code).await
    }

    /// The node that decides changes to groups, once there has been one.
    pub fn decider(&self) -> Result<Option<NodeId>, Reason> {
        Ok(self.groups()?.decider())
    }

    /// Makes this node decide changes to groups.
    pub async fn take_over(&self) -> Result<(), Reason> {
        self.groups()?.take_over().await
    }

    /// Deletes a group and its events on all nodes. Returns false if it was deleted before.
    pub async fn remove_group(&self, id: &str) -> Result<bool, Reason> {
        self.groups()?.remove(id).await
    }

    fn groups(&self) -> Result<&GroupHost, Reason> {
        let sentence = "this node hosts no groups; set relay.groups and restart it";
        let groups = self.frontend.groups.as_deref();
        groups.ok_or_else(|| Reason::new(Prefix::Error, sentence))
    }
}
