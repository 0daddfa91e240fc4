//! Tells the nodes that follow this node's log where it ends (`TML-13`).

use std::collections::BTreeSet;

use osier_core::{Instant, Signed};
use osier_session::{Advance, LogEnd, Lsn};

use crate::{
    context::Context, input::SessionKey, limit, output::Output, schedule::TopicTimer, topic::Topic,
};

#[derive(Debug, Default)]
pub(crate) struct Subscribers {
    keys: BTreeSet<SessionKey>,
    /// What all of them have been told.
    told: Option<Box<LogEnd>>,
    not_before: Instant,
}

impl Topic {
    pub(crate) fn add_subscriber(&mut self, key: SessionKey, cx: &mut Context<'_>) {
        let end = self.log_end();
        if self.subscribers.keys.is_empty() {
            self.subscribers.told = Some(Box::new(end));
        }
        self.subscribers.keys.insert(key);
        let to = sign(&end, cx);
        cx.push(Output::AdvanceSubscriber { key, to });
    }

    pub(crate) fn remove_subscriber(&mut self, key: SessionKey) {
        self.subscribers.keys.remove(&key);
    }

    /// Runs after every event, so that no kind of change has to remember the subscribers.
    pub(crate) fn advance_subscribers(&mut self, cx: &mut Context<'_>) {
        if self.subscribers.keys.is_empty() {
            return;
        }
        let end = self.log_end();
        let subscribers = &mut self.subscribers;
        if subscribers.told.as_deref() == Some(&end) {
            return;
        }
        if cx.now < subscribers.not_before {
            return cx.wake_at(TopicTimer::Subscribers, subscribers.not_before);
        }
        subscribers.told = Some(Box::new(end));
        subscribers.not_before = cx.now.after(limit::UPDATE_GAP);
        let advance = sign(&end, cx);
        for &key in &subscribers.keys {
            let to = advance.clone();
            cx.push(Output::AdvanceSubscriber { key, to });
        }
    }

    fn log_end(&self) -> LogEnd {
        LogEnd {
            topic: self.id(),
            store: self.ledger.store(),
            run: self.ledger.run().run,
            point: self.ledger.point(),
            summary: self.held.summary,
        }
    }
}

fn sign(end: &LogEnd, cx: &Context<'_>) -> Advance {
    Advance {
        position: Lsn::new(end.point.position),
        end: Signed::sign(cx.secret, end),
    }
}
