//! Sends requests to the deciding node, and answers those of other nodes (`GRP-211`).

use std::{collections::BTreeSet, panic::AssertUnwindSafe, sync::Arc};

use futures_util::FutureExt;
use osier::{NodeId, PassedOn};
use osier_nostr::{
    Event, EventId, Prefix, Published, Reason, Seconds,
    groups::{
        self,
        forward::{KIND, Message},
    },
};
use parking_lot::Mutex;
use tokio::{
    sync::broadcast,
    task::JoinSet,
    time::{Instant, sleep, timeout_at},
};

use super::{GroupHost, decide::Standing};
use crate::{ingest::gossip, limit};

#[derive(Debug)]
pub(super) struct Forwarding {
    /// Offers and answers.
    replies: broadcast::Sender<Message>,
    /// Other nodes' requests that are being decided here.
    deciding: Mutex<BTreeSet<EventId>>,
}

impl Default for Forwarding {
    fn default() -> Self {
        Self {
            replies: broadcast::Sender::new(2 * limit::FORWARDED_REQUESTS_MAX),
            deciding: Mutex::default(),
        }
    }
}

impl GroupHost {
    pub(super) async fn forward(&self, event: &Event, to: NodeId) -> Result<Published, Reason> {
        if let Standing::Answered(answer) = self.standing(event)? {
            return Ok(answer);
        }
        let Some(offered_at) = self.ask_for_offer(to).await? else {
            return Err(Reason::new(Prefix::Error, OUT_OF_REACH));
        };
        let request = Message::Request {
            to,
            offered_at,
            event: event.clone(),
        };
        let answer = |reply| match reply {
            Message::Answer { id, outcome } if id == event.id() => Some(outcome),
            _ => None,
        };
        let until = Instant::now() + limit::DECIDER_TIMEOUT;
        match self.exchange(&request, until, answer).await? {
            // Only the answer was lost.
            None if self.groups.has_accepted(event) => Ok(Published::Stored),
            None => Err(Reason::new(Prefix::Error, UNANSWERED)),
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

    /// Tells the operator while changes to groups fail because the deciding node does not answer.
    pub(super) async fn watch_decider(self: Arc<Self>) {
        let health = self.relay.osier.health("groups", "decider");
        loop {
            sleep(limit::DECIDER_CHECK_EVERY).await;
            match self.decider().filter(|decider| *decider != self.me()) {
                Some(decider) if matches!(self.ask_for_offer(decider).await, Ok(None)) => {
                    health.warn(format_args!(
                        "the node {} decides changes to groups and is out of reach, so they fail; \
                         start it, or run `osier group take-over` if it is gone for good",
                        decider.short()
                    ));
                }
                _ => health.succeed(),
            }
        }
    }

    /// The time at which the deciding node has offered to take a request, if it has.
    async fn ask_for_offer(&self, to: NodeId) -> Result<Option<Seconds>, Reason> {
        let until = Instant::now() + limit::DECIDER_TIMEOUT;
        let offer = |reply| match reply {
            Message::Offer { from, at } if from == to => Some(at),
            _ => None,
        };
        self.exchange(&Message::Ask { to }, until, offer).await
    }

    /// Repeats a message until `pick` takes a reply. `None` if none comes in time, or no other node
    /// is connected.
    async fn exchange<T>(
        &self,
        message: &Message,
        until: Instant,
        pick: impl Fn(Message) -> Option<T>,
    ) -> Result<Option<T>, Reason> {
        let mut replies = self.forwarding.replies.subscribe();
        while Instant::now() < until && self.send(message).await? != PassedOn::Alone {
            let resend_at = until.min(Instant::now() + limit::DECIDER_RESEND_AFTER);
            while let Ok(reply) = timeout_at(resend_at, replies.recv()).await {
                if let Some(picked) = reply.ok().and_then(&pick) {
                    return Ok(Some(picked));
                }
            }
        }
        Ok(None)
    }

    fn shows_change(&self, event: &Event) -> bool {
        let has_lists = |id| {
            self.list_update(id)
                .is_ok_and(|update| update.drafts.is_empty())
        };
        self.groups.has_accepted(event) && groups::group_of(event).is_none_or(has_lists)
    }

    async fn send(&self, message: &Message) -> Result<PassedOn, Reason> {
        let item = message.encode(self.relay.signer.key()?);
        let sent = gossip::send(&self.records_topic()?, KIND, item.into()).await;
        Ok(sent.unwrap_or_else(|error| {
            tracing::warn!(%error, "could not forward a group message to other nodes");
            PassedOn::Alone
        }))
    }

    pub(super) async fn on_message(self: &Arc<Self>, item: &[u8], tasks: &mut JoinSet<()>) {
        let key = self.relay.signer.key().ok();
        let Some(message) = key.and_then(|key| Message::decode(item, key)) else {
            return;
        };
        match message {
            Message::Offer { .. } | Message::Answer { .. } => {
                // Usually it is for another node, and nobody listens.
                let _ = self.forwarding.replies.send(message);
            }
            Message::Ask { to } if to == self.me() => self.offer().await,
            Message::Request {
                to,
                offered_at,
                event,
            } if to == self.me() && groups::is_request(&event) => {
                let now = self.relay.clock.now().wall;
                let is_recent = (now.before(limit::DECIDER_OFFER_S)..=now).contains(&offered_at);
                let mut deciding = self.forwarding.deciding.lock();
                let has_room = deciding.len() < limit::FORWARDED_REQUESTS_MAX;
                // Requests are resent until they are answered, so one that is being decided is
                // ignored. An old one is dropped: its client has been given an error by now.
                if is_recent && has_room && deciding.insert(event.id()) {
                    tasks.spawn(Arc::clone(self).answer(event));
                }
            }
            Message::Ask { .. } | Message::Request { .. } => {}
        }
    }

    async fn offer(&self) {
        let offer = Message::Offer {
            from: self.me(),
            at: self.relay.clock.now().wall,
        };
        // If this fails, the other node asks again.
        let _ = self.send(&offer).await;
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

const OUT_OF_REACH: &str =
    "the node that decides changes to groups is out of reach; try again later";
const UNANSWERED: &str = "the node that decides changes to groups did not answer, and may have applied this change; check before you try again";
