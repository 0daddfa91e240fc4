//! Joining through the iroh relay that a ticket names.

use osier_core::{Role, Ticket};
use osier_runtime::{Node, RelayUse};

use crate::{
    error::Result, join_options::JoinOptions, light::JoinRole, node::Osier, space::Space,
    topic::Topic,
};

impl Osier {
    /// [`Osier::join_with`] and [`JoinOptions::use_relay`] in one call.
    ///
    /// # Errors
    /// As [`Osier::join`].
    #[doc(hidden)]
    pub async fn join_using_relay(&self, ticket: &Ticket, role: Option<Role>) -> Result<Topic> {
        self.join_with(ticket, JoinOptions::of(role.map(JoinRole::Replica), true))
            .await
    }

    /// [`Osier::join_space_with`] and [`JoinOptions::use_relay`] in one call.
    ///
    /// # Errors
    /// As [`Osier::join_space_as`].
    #[doc(hidden)]
    pub async fn join_space_using_relay(
        &self,
        ticket: &Ticket,
        role: Option<Role>,
    ) -> Result<Space> {
        self.join_space_with(ticket, JoinOptions::of(role.map(JoinRole::Replica), true))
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
        running.map_or_default(Node::relay_use)
    }
}
