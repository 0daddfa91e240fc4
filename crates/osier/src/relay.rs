//! Joining through the iroh relay that a ticket names.

use osier_core::{Role, Ticket};
use osier_runtime::{Node, RelayUse};

use crate::{error::Result, light::JoinRole, node::Osier, space::Space, topic::Topic};

impl Osier {
    /// Like [`Osier::join`], or like [`Osier::join_as`] with a role, and also uses the iroh relays
    /// that the ticket names. That reaches members behind NAT.
    ///
    /// The node uses these relays at every start until it leaves the topic. If the topic is joined
    /// again, it uses those of the new ticket. [`Builder::use_ticket_relays`] says what using a relay
    /// means, and does this for all topics.
    ///
    /// # Errors
    /// As [`Osier::join`].
    ///
    /// [`Builder::use_ticket_relays`]: crate::Builder::use_ticket_relays
    pub async fn join_using_relay(&self, ticket: &Ticket, role: Option<Role>) -> Result<Topic> {
        self.join_in(ticket, role.map(JoinRole::Replica), true)
            .await
    }

    /// Like [`Osier::join_using_relay`], for a space. The relays serve all its topics.
    ///
    /// # Errors
    /// As [`Osier::join_space_as`].
    pub async fn join_space_using_relay(
        &self,
        ticket: &Ticket,
        role: Option<Role>,
    ) -> Result<Space> {
        self.join_space_in(ticket, role.map(JoinRole::Replica), true)
            .await
    }

    /// Updates the problem of a home relay that fails. iroh is asked on demand, so a node whose
    /// problems nobody reads needs no task for it.
    pub(crate) fn check_home_relay(&self) {
        let health = self.inner.problems.health("iroh_relay", None, "");
        let relays = self.inner.running().map(Node::relay_use);
        match relays.and_then(|relays| relays.failure) {
            Some(failure) => health.warn(failure),
            None => health.succeed(),
        }
    }
}

impl Topic {
    /// The iroh relays of this topic's node, for the wording of a status.
    #[doc(hidden)]
    pub fn relay_use(&self) -> RelayUse {
        let running = self.inner.running();
        running.map(Node::relay_use).unwrap_or_default()
    }
}
