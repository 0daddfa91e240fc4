//! An admin's retractions in a topic's stream (`CLO-9`). They are records of the roster, so the topic's log lacks them.

use std::{collections::BTreeSet, future::pending};

use osier_core::{EntryHash, TopicId};
use osier_runtime::Rosters;
use tokio::sync::watch;

pub(crate) struct Retractions {
    rosters: watch::Receiver<Rosters>,
    space: TopicId,
    topic: TopicId,
    /// The messages that are due, were reported, or were retracted before the reader could get them.
    known: BTreeSet<EntryHash>,
    due: Vec<EntryHash>,
    /// Nothing is reported before the stream's first state.
    has_begun: bool,
}

impl Retractions {
    /// A reader that `is_resumed` may have any message from before its retraction, so it gets the earlier ones too.
    pub(crate) fn new(
        rosters: watch::Receiver<Rosters>,
        space: TopicId,
        topic: TopicId,
        is_resumed: bool,
    ) -> Self {
        let mut retractions = Self {
            rosters,
            space,
            topic,
            known: BTreeSet::new(),
            due: Vec::new(),
            has_begun: false,
        };
        retractions.read();
        if !is_resumed {
            retractions.due.clear();
        }
        retractions
    }

    pub(super) const fn begin(&mut self) {
        self.has_begun = true;
    }

    /// The next message to report, if one is due now.
    pub(super) fn next(&mut self) -> Option<EntryHash> {
        if !self.has_begun {
            return None;
        }
        if self.rosters.has_changed().unwrap_or(false) {
            self.read();
        }
        self.due.pop()
    }

    /// Resolves when one may be due, and never outside a closed space. Cancel-safe.
    pub(super) async fn changed(retractions: Option<&mut Self>) {
        if let Some(retractions) = retractions
            && retractions.rosters.changed().await.is_ok()
        {
            return retractions.read();
        }
        pending::<()>().await;
    }

    fn read(&mut self) {
        let log = self.rosters.borrow_and_update().get(&self.space).cloned();
        let listed = log
            .as_ref()
            .and_then(|log| log.roster().topics().get(&self.topic));
        for message in listed.into_iter().flat_map(|topic| &topic.retracted) {
            if self.known.insert(*message) {
                self.due.push(*message);
            }
        }
    }
}
