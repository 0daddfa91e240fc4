//! An admin's retractions in a topic's stream (`CLO-9`). They are records of the roster, so the topic's log lacks them.

use std::{collections::BTreeSet, future::pending};

use osier_core::{Entry, EntryHash, TopicId};
use osier_runtime::Rosters;
use tokio::sync::watch;

/// Which of them a stream reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reported {
    None,
    New,
    /// A reader that resumes may have any message from before its retraction.
    All,
}

pub(crate) struct Retractions {
    reported: Reported,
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
    pub(crate) fn new(
        rosters: watch::Receiver<Rosters>,
        space: TopicId,
        topic: TopicId,
        reported: Reported,
    ) -> Self {
        let mut retractions = Self {
            reported,
            rosters,
            space,
            topic,
            known: BTreeSet::new(),
            due: Vec::new(),
            has_begun: false,
        };
        retractions.read();
        if reported != Reported::All {
            retractions.due.clear();
        }
        retractions
    }

    pub(super) const fn begin(&mut self) {
        self.has_begun = true;
    }

    /// The next message to report, if one is due now.
    pub(super) fn next(&mut self) -> Option<EntryHash> {
        if !self.has_begun || self.reported == Reported::None {
            return None;
        }
        if self.rosters.has_changed().unwrap_or(false) {
            self.read();
        }
        self.due.pop()
    }

    /// Whether an entry's content must be withheld (`CLO-17`).
    pub(super) fn disputes(&self, entry: &Entry) -> bool {
        self.rosters
            .borrow()
            .get(&self.space)
            .is_some_and(|log| log.disputes(entry))
    }

    /// Resolves when one may be due, and never outside a closed space. Cancel-safe.
    pub(super) async fn changed(retractions: Option<&mut Self>) {
        if let Some(retractions) = retractions
            && retractions.reported != Reported::None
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
        let Some(topic) = listed else {
            return;
        };
        // One that a dispute has taken back is reported again if an admin repeats it (`CLO-17`).
        self.known
            .retain(|message| topic.retracted.contains(message));
        self.due.retain(|message| topic.retracted.contains(message));
        for message in &topic.retracted {
            if self.known.insert(*message) {
                self.due.push(*message);
            }
        }
    }
}
