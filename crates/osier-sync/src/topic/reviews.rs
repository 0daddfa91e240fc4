//! An owner looks again at its revocations and at the branches of its records (`ENT-242`, `ENT-243`).
//!
//! One review runs at a time, and its result is dropped if any access has changed meanwhile.

use osier_core::{Control, Instant, Kind, Retraction};

use crate::{
    call::Revocation,
    context::Context,
    input::CommandId,
    inspection::{Inspection, Question},
    output::Output,
    own_chain::{Write, WriteDate},
    review::{ReviewTimer, Reviewed},
    schedule::TopicTimer,
    space::CAN_SEQUENCE,
    topic::{base::Base, completion::Completion, writer},
};

/// The reviews of a topic's owner. One runs at a time.
#[derive(Debug, Default)]
pub(crate) struct Reviews {
    timer: ReviewTimer,
    running: Option<Running>,
}

#[derive(Debug)]
struct Running {
    /// Tells the answer from one that a reopened topic did not ask for.
    id: u64,
    /// A revision would undo a grant or revocation that the review has not seen.
    is_outdated: bool,
}

impl Reviews {
    pub(super) fn plan(&mut self, now: Instant) {
        self.timer.note_reason(now);
    }

    fn due_at(&self) -> Option<Instant> {
        self.timer.due_at().filter(|_| self.running.is_none())
    }

    fn begin(&mut self, id: u64) {
        self.timer = ReviewTimer::default();
        self.running = Some(Running {
            id,
            is_outdated: false,
        });
    }

    pub(super) const fn note_access_changed(&mut self) {
        if let Some(running) = &mut self.running {
            running.is_outdated = true;
        }
    }

    /// Returns whether its result still holds.
    fn end(&mut self, id: u64) -> bool {
        self.running
            .take_if(|running| running.id == id)
            .is_some_and(|ended| !ended.is_outdated)
    }

    /// Runs after every event.
    pub(super) fn begin_if_due(
        &mut self,
        base: &Base,
        completion: &Completion,
        cx: &mut Context<'_>,
    ) {
        let Some(at) = self.due_at().filter(|_| may_revise(base, completion)) else {
            return;
        };
        if cx.now < at {
            return cx.wake_at(TopicTimer::Review, at);
        }
        let id = cx.random_u64();
        self.begin(id);
        cx.push(Output::Inspect(Inspection(Question::Records {
            topic: cx.topic,
            owner: cx.me,
            writing: base.ticket().writing(),
            id,
        })));
    }

    pub(super) fn on_reviewed(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        id: u64,
        revision: Option<Reviewed>,
        cx: &mut Context<'_>,
    ) {
        let is_current = self.end(id) && may_revise(base, completion);
        let Some(reviewed) = revision.filter(|_| is_current) else {
            return self.plan(cx.now);
        };
        base.own.date_records_from(reviewed.latest_record);
        let Revocation { retracted, records } = reviewed.revision;
        let retractions: Vec<_> = retracted
            .into_iter()
            .map(|target| Retraction::new(target).to_bytes())
            .collect();
        let records = records.iter().map(Control::to_bytes).collect();
        for (kind, items) in [(Kind::RETRACTION, retractions), (Kind::CONTROL, records)] {
            if items.is_empty() {
                continue;
            }
            let entries = items.into_iter().map(|item| vec![item.into()]).collect();
            writer::publish(
                base,
                completion,
                Write {
                    command: CommandId::INTERNAL,
                    kind,
                    entries,
                    key: None,
                    date: WriteDate::Now,
                },
                cx,
            );
            // The next review repeats a write that has failed.
            self.plan(cx.now);
        }
    }

    pub(super) fn assert_invariants(&self, base: &Base) {
        assert!(
            self.running.is_none() || base.ticket().owner() == base.me,
            "only the owner reviews"
        );
    }
}

/// Whether this node's control records may be on several branches (`ENT-243`). A gap can hide the fork.
pub(super) fn may_have_branches(base: &Base) -> bool {
    CAN_SEQUENCE
        && base.ticket().owner() == base.me
        && (base.commits.has_forks() || base.commits.held().holes > 0)
}

/// An owner that may lack one of its own records could undo that by a revision (`ENT-242`).
fn may_revise(base: &Base, completion: &Completion) -> bool {
    (base.authority.revokes(base.me) || may_have_branches(base))
        && completion.is_synced()
        && !completion.history.holds_writes()
        && base.mode.judges_entries()
        && !base.is_stopping()
        && !base.own.has_waiting_record()
        && !base.commits.is_storing_records()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_review_counts_unless_access_has_changed_meanwhile() {
        let mut reviews = Reviews::default();
        reviews.begin(1);
        reviews.note_access_changed();
        assert!(!reviews.end(1));
        reviews.begin(2);
        assert!(!reviews.end(1));
        assert!(reviews.end(2));
    }
}
