//! Admits a batch of events, checking each against the index and the earlier events of the batch
//! (`NOS-32`). Otherwise an event hidden by its own batch would get `OK true` and disappear.

use std::collections::BTreeSet;

use osier::TopicId;
use osier_nostr::{Event, EventId, Ledger, Prefix, Reason, Seconds, hidden_from_all};
use osier_nostr_db::{Admission, EventDbError, EventIndex, EventView, Withheld};

pub(crate) struct BatchAdmission<'i> {
    index: &'i EventIndex,
    view: EventView,
    now: Seconds,
    admitted: BTreeSet<EventId>,
    /// Deletions and replacements by the admitted events.
    effects: Ledger,
}

impl<'i> BatchAdmission<'i> {
    pub(crate) fn new(index: &'i EventIndex, now: Seconds) -> Result<Self, EventDbError> {
        Ok(Self {
            index,
            view: index.admission_view()?,
            now,
            admitted: BTreeSet::new(),
            effects: Ledger::default(),
        })
    }

    /// Whether the event was new earlier in this batch.
    pub(crate) fn has_admitted(&self, id: &EventId) -> bool {
        self.admitted.contains(id)
    }

    /// Refuses an event that a record might hide which this node lacks (`NOS-260`).
    pub(crate) fn refusal(
        &self,
        topic: TopicId,
        event: &Event,
    ) -> Result<Option<Reason>, EventDbError> {
        let sentence = match self.index.withholds(&self.view, topic, event)? {
            None => return Ok(None),
            Some(Withheld::Old) => {
                "this relay keeps only recent history, and the event is older than that"
            }
            Some(Withheld::Unmoderated) => "this relay lacks the rules of its moderator",
        };
        Ok(Some(Reason::new(Prefix::Blocked, sentence)))
    }

    /// A new event counts as stored for the rest of the batch.
    pub(crate) fn admit(&mut self, event: &Event) -> Result<Admission, EventDbError> {
        if self.has_admitted(&event.id()) {
            return Ok(Admission::Duplicate);
        }
        // The snapshot predates the batch, so deletions and replacements within it are checked
        // apart.
        let Ok(hidden) = hidden_from_all(event, &self.effects, self.now);
        if let Some(hidden) = hidden {
            return Ok(Admission::Hidden(hidden));
        }
        let admission = self.view.admit(event, self.now)?;
        // Only an event that will be written may hide later ones.
        if admission == Admission::New {
            self.admitted.insert(event.id());
            let urls = &self.index.db().settings().urls;
            self.effects.record_event(event, urls);
        }
        Ok(admission)
    }
}

#[cfg(test)]
mod tests {
    use osier_nostr::{Hidden, testing};

    use super::*;
    use crate::testing::Fixture;

    /// NOS-32: a backup that is published newest first.
    #[tokio::test(flavor = "multi_thread")]
    async fn events_hidden_by_their_batch_are_refused() {
        let fixture = Fixture::with_notes(1).await;
        let mut admission = BatchAdmission::new(&fixture.index, Seconds::ZERO).unwrap();
        let profile = |time: u64| testing::event(1, time, 0, &[], "x");
        let note = testing::event(2, 5, 1, &[], "x");
        let id = note.id().to_string();
        let deletion = testing::event(2, 6, 5, &[&["e", &id]], "");
        let mut admit = |event: &Event| admission.admit(event).unwrap();
        assert_eq!(admit(&profile(9)), Admission::New);
        assert_eq!(admit(&profile(9)), Admission::Duplicate);
        assert_eq!(admit(&profile(8)), Admission::Hidden(Hidden::Replaced));
        assert_eq!(admit(&profile(10)), Admission::New);
        assert_eq!(admit(&deletion), Admission::New);
        assert_eq!(admit(&note), Admission::Hidden(Hidden::Deleted));
        drop(admission);
        fixture.stop().await;
    }
}
