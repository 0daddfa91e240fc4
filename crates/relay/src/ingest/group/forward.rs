//! Sends requests to the deciding node, and answers those of other nodes (`GRP-7`).

use std::{collections::BTreeSet, panic::AssertUnwindSafe, sync::Arc};

use futures_util::FutureExt;
use osier::{NodeId, PassedOn};
use osier_nostr::{
    Event, EventId, Prefix, Published, Reason,
    nip::nip29::{
        self,
        forward::{KIND, Message},
    },
};
use parking_lot::Mutex;
use tokio::{
    sync::broadcast,
    task::JoinSet,
    time::{Instant, sleep, timeout},
};

use super::{GroupHost, decide::Standing};
use crate::{gossip, limit};

#[derive(Debug)]
pub(super) struct Forwarding {
    answers: broadcast::Sender<(EventId, Published)>,
    /// Other nodes' requests that are being decided here.
    deciding: Mutex<BTreeSet<EventId>>,
}

impl Default for Forwarding {
    fn default() -> Self {
        Self {
            answers: broadcast::Sender::new(limit::FORWARDED_REQUESTS_MAX),
            deciding: Mutex::default(),
        }
    }
}

impl GroupHost {
    pub(super) async fn forward(&self, event: &Event, to: NodeId) -> Result<Published, Reason> {
        if let Standing::Answered(answer) = self.standing(event)? {
            return Ok(answer);
        }
        let until = Instant::now() + limit::DECIDER_TIMEOUT;
        let outcome = match timeout(limit::DECIDER_TIMEOUT, self.ask(event, to)).await {
            Ok(outcome) => outcome?,
            Err(_) => None,
        };
        match outcome {
            // Only the answer was lost.
            None if self.groups.has_accepted(event) => Ok(Published::Stored),
            None => Err(Reason::new(
                Prefix::Error,
                "the node that decides changes to groups is out of reach; try again later",
            )),
            Some(Published::Stored) => {
                // The client's next request must find the change here too.
                while !self.shows_change(event) && Instant::now() < until {
                    sleep(limit::DECIDER_POLL).await;
                }
                Ok(Published::Stored)
            }
            Some(other) => Ok(other),
        }
    }

    /// Repeats the request until it is answered. `None` if no other node is connected.
    async fn ask(&self, event: &Event, to: NodeId) -> Result<Option<Published>, Reason> {
        let mut answers = self.forwarding.answers.subscribe();
        let request = Message::Request {
            to,
            event: event.clone(),
        };
        while self.send(&request).await? != PassedOn::Alone {
            let answer = async {
                loop {
                    if let Ok((id, outcome)) = answers.recv().await
                        && id == event.id()
                    {
                        return outcome;
                    }
                }
            };
            if let Ok(outcome) = timeout(limit::DECIDER_RESEND_AFTER, answer).await {
                return Ok(Some(outcome));
            }
        }
        Ok(None)
    }

    fn shows_change(&self, event: &Event) -> bool {
        let has_lists = |id| self.list_update(id).is_ok_and(|it| it.drafts.is_empty());
        self.groups.has_accepted(event) && nip29::group_of(event).is_none_or(has_lists)
    }

    async fn send(&self, message: &Message) -> Result<PassedOn, Reason> {
        let item = message.encode(self.relay.signer.key()?);
        let sent = gossip::send(&self.records_topic()?, KIND, item.into()).await;
        Ok(sent.unwrap_or_else(|error| {
            tracing::warn!(%error, "a message about groups is not passed on");
            PassedOn::Alone
        }))
    }

    pub(super) fn on_message(self: &Arc<Self>, item: &[u8], tasks: &mut JoinSet<()>) {
        let key = self.relay.signer.key().ok();
        match key.and_then(|key| Message::decode(item, key)) {
            Some(Message::Answer { id, outcome }) => {
                // Usually it is for another node, and nobody listens.
                let _ = self.forwarding.answers.send((id, outcome));
            }
            Some(Message::Request { to, event })
                if to == self.me() && nip29::is_request(&event) =>
            {
                let mut deciding = self.forwarding.deciding.lock();
                if deciding.len() < limit::FORWARDED_REQUESTS_MAX && deciding.insert(event.id()) {
                    tasks.spawn(Arc::clone(self).answer(event));
                }
            }
            Some(Message::Request { .. }) | None => {}
        }
    }

    async fn answer(self: Arc<Self>, event: Event) {
        let id = event.id();
        if let Ok(outcome) = AssertUnwindSafe(self.carry_out(&event))
            .catch_unwind()
            .await
        {
            let outcome = outcome.unwrap_or_else(Published::Refused);
            // If this fails, the other node asks again.
            let _ = self.send(&Message::Answer { id, outcome }).await;
        }
        self.forwarding.deciding.lock().remove(&id);
    }
}
