//! Sends clients' ephemeral events to other nodes and to local subscribers (`NOS-215`).

use std::{panic::AssertUnwindSafe, sync::Arc};

use futures_util::FutureExt;
use osier::{Kind, PassedOn};
use osier_nostr::{Event, Forwarding, Published};
use tokio::sync::watch;

use super::append::{Pending, PendingQueue};
use crate::ingest::{ephemeral::Ephemeral, gossip, target::Target};

#[derive(Debug)]
pub(crate) struct EphemeralForwarder {
    pub(crate) waiting: Arc<PendingQueue>,
    pub(crate) target: watch::Receiver<Target>,
    pub(crate) ephemeral: Arc<Ephemeral>,
}

impl EphemeralForwarder {
    pub(crate) async fn run(self) {
        loop {
            for pending in self.waiting.take().await {
                // A panic must not stop later events.
                let _ = AssertUnwindSafe(self.handle(pending)).catch_unwind().await;
            }
        }
    }

    async fn handle(&self, pending: Pending) {
        let refused = tokio::task::block_in_place(|| self.ephemeral.admit(pending.event()));
        let outcome = match refused {
            Some(refused) => refused,
            None => self.forward(pending.event().clone()).await,
        };
        pending.answer(outcome);
    }

    async fn forward(&self, event: Event) -> Published {
        let reach = self.send_to_peers(&event).await;
        let id = event.id();
        // Another node's copy may have been delivered since admission.
        let Some(listeners) = self.ephemeral.deliver(event) else {
            return Published::Duplicate;
        };
        // The client is told `mute:` and may retry, which must not count as a duplicate.
        if listeners == 0 && reach != Forwarding::Topic {
            self.ephemeral.forget(&id);
        }
        Published::Broadcast { listeners, reach }
    }

    async fn send_to_peers(&self, event: &Event) -> Forwarding {
        let id = self.target.borrow().of(event);
        let topic = id.and_then(|id| self.target.borrow().topic(id).cloned());
        let Some(topic) = topic else {
            return Forwarding::Alone;
        };
        match gossip::send(&topic, Kind::NOSTR, event.to_bytes()).await {
            Ok(PassedOn::Sent) => Forwarding::Topic,
            Ok(PassedOn::TooLarge) => Forwarding::TooLarge,
            Ok(PassedOn::TooMany) => Forwarding::TooMany,
            Ok(PassedOn::Alone) => Forwarding::Alone,
            Err(error) => {
                tracing::warn!(%error, "could not forward an ephemeral event to other nodes");
                Forwarding::Alone
            }
        }
    }
}
