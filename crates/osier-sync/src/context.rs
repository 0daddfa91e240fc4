//! The engine's shared resources, lent to a topic for one event.

use std::collections::VecDeque;

use osier_core::{Duration, Instant, KeyCache, NodeId, NodeSecret, Timestamp, TopicId};
use osier_session::{FailureReason, Notice};
use osier_status::CommandError;
use rand_chacha::ChaCha20Rng;
use rand_core::Rng;

use crate::{
    budget::CacheBudget,
    input::{BatchId, CommandId, SessionKey},
    limit::OVERLOADED_RETRY_MS,
    output::{Output, Reply},
    routes::{Route, Routes, Side},
    schedule::{Schedule, TopicTimer},
    shares::Holder,
    standby::{HeldStandbys, ServedStandbys},
};

/// The current time, plus the randomness, keys, timers and outbox that all topics share.
#[derive(Debug)]
pub(crate) struct Context<'a> {
    pub(crate) topic: TopicId,
    pub(crate) me: NodeId,
    pub(crate) now: Instant,
    pub(crate) wall: Timestamp,
    pub(crate) secret: &'a NodeSecret,
    pub(crate) keys: &'a mut KeyCache,
    pub(crate) routes: &'a mut Routes,
    pub(crate) held_standbys: &'a mut HeldStandbys,
    pub(crate) served_standbys: &'a mut ServedStandbys,
    pub(crate) budget: &'a mut CacheBudget,
    pub(crate) schedule: &'a mut Schedule,
    pub(crate) random: &'a mut ChaCha20Rng,
    pub(crate) outbox: &'a mut VecDeque<Output>,
}

impl Context<'_> {
    pub(crate) fn push(&mut self, output: Output) {
        if let Output::CancelSession { key, reason } = output {
            self.held_standbys.on_cancel(key, reason);
            self.served_standbys.remove_stream(key);
        }
        self.outbox.push_back(output);
    }

    pub(crate) fn reply(&mut self, command: CommandId, result: Result<Reply, CommandError>) {
        if command != CommandId::INTERNAL {
            self.push(Output::Reply { command, result });
        }
    }

    pub(crate) fn notify(&mut self, key: SessionKey, notice: Notice) {
        self.push(Output::Notify {
            key,
            notice: Box::new(notice),
        });
    }

    pub(crate) fn random_bytes<const N: usize>(&mut self) -> [u8; N] {
        let mut bytes = [0; N];
        self.random.fill_bytes(&mut bytes);
        bytes
    }

    pub(crate) fn random_u64(&mut self) -> u64 {
        self.random.next_u64()
    }

    /// A time between `wait` and twice `wait` from now, so that many nodes do not act at once.
    pub(crate) fn after_jittered(&mut self, wait: Duration) -> Instant {
        let jitter = self.random_u64() % wait.as_nanos().max(1);
        self.now.after(wait).after(Duration::from_nanos(jitter))
    }

    /// Sets a timer, replacing its previous deadline.
    pub(crate) fn wake_at(&mut self, timer: TopicTimer, at: Instant) {
        self.schedule.set((self.topic, timer), at);
    }

    pub(crate) fn cancel(&mut self, timer: TopicTimer) {
        self.schedule.cancel((self.topic, timer));
    }

    /// Cancels a session, whose end is then not reported.
    pub(crate) fn abandon_session(&mut self, key: SessionKey) {
        self.routes.forget_session(key);
        let reason = FailureReason::Cancelled;
        self.push(Output::CancelSession { key, reason });
    }

    pub(crate) fn next_batch(&mut self) -> BatchId {
        self.routes.next_batch(self.topic)
    }

    pub(crate) fn next_session(&mut self, peer: NodeId, side: Side) -> SessionKey {
        let topic = self.topic;
        self.routes.next_session(Route { topic, peer, side })
    }

    /// Like [`Self::next_session`], for a request that [has a place](Routes::has_place).
    pub(crate) fn serve(&mut self, side: Side, (client, holder): (NodeId, Holder)) -> SessionKey {
        let key = self.next_session(client, side);
        if let Some(displaced) = self.routes.take_place(side, key, holder, self.now) {
            self.push(Output::CancelSession {
                key: displaced,
                reason: FailureReason::Overloaded {
                    retry_after_ms: OVERLOADED_RETRY_MS,
                },
            });
        }
        key
    }

    /// Whether the events of a stream still reach this topic, as those of `side`. A part that waits for any other stream
    /// would wait for ever.
    pub(crate) fn is_routed(&self, key: SessionKey, side: Side) -> bool {
        let route = self.routes.session(key);
        route.is_some_and(|route| route.topic == self.topic && route.side == side)
    }
}
