//! Sends clients' ephemeral events to other nodes and to local subscribers (`NOS-32`).

use std::{panic::AssertUnwindSafe, sync::Arc};

use futures_util::FutureExt;
use osier::{Kind, PassedOn};
use osier_nostr::{Event, Published, Reach};
use tokio::sync::watch;

use super::append::{Pending, Waiting};
use crate::{ephemeral::Ephemeral, target::Target};

#[derive(Debug)]
pub(crate) struct EphemeralForwarder {
    pub(crate) waiting: Arc<Waiting>,
    pub(crate) target: watch::Receiver<Target>,
    pub(crate) ephemeral: Arc<Ephemeral>,
}

impl EphemeralForwarder {
    pub(crate) async fn run(self) {
        loop {
            for it in self.waiting.take().await {
                // A panic must not stop later events.
                let _ = AssertUnwindSafe(self.judge(it)).catch_unwind().await;
            }
        }
    }

    async fn judge(&self, it: Pending) {
        let refused = tokio::task::block_in_place(|| self.ephemeral.admit(it.event()));
        let outcome = match refused {
            Some(refused) => refused,
            None => self.pass(it.event().clone()).await,
        };
        it.answer(outcome);
    }

    async fn pass(&self, event: Event) -> Published {
        let reach = self.reach(&event).await;
        let id = event.id();
        // Another node's copy may have been delivered since admission.
        let Some(listeners) = self.ephemeral.deliver(event) else {
            return Published::Duplicate;
        };
        if listeners == 0 && reach != Reach::Topic {
            self.ephemeral.forget(&id);
        }
        Published::Broadcast { listeners, reach }
    }

    async fn reach(&self, event: &Event) -> Reach {
        let id = self.target.borrow().of(event);
        let topic = id.and_then(|id| self.target.borrow().topic(id).cloned());
        let Some(topic) = topic else {
            return Reach::Alone;
        };
        match topic.pass_on(Kind::NOSTR, event.to_bytes()).await {
            Ok(PassedOn::Sent) => Reach::Topic,
            Ok(PassedOn::TooLarge) => Reach::TooLarge,
            Ok(PassedOn::TooMany) => Reach::TooMany,
            Ok(PassedOn::Alone) => Reach::Alone,
            Err(error) => {
                tracing::warn!(%error, "an ephemeral event is not passed on");
                Reach::Alone
            }
        }
    }
}
