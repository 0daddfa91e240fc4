//! What the sequencer of an upgraded space records without a request (`CLO-16`).
//!
//! A chore stays until the roster has no more use for it, so one whose commit has failed is done again.
//!
//! It owns the dropped branches, declarations and reviews that are not recorded yet. The branches are limited in number.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use osier_core::{Instant, NodeId, RecordHash, Timestamp, TopicId};
use osier_roster::{
    Amendment, Bringer, Dropped, Log, Record, Rejection, Revision, Sequencer, Staged,
    limit::RECORD_SPANS_MAX,
};

use crate::{
    cuts::CutQuestion,
    limit::{DISK_SLOW, DROPPED_BRANCHES_MAX, DROPPED_BRANCHES_SEEN_MAX},
    review::ReviewTimer,
    space::{
        base::SpaceBase,
        context::{CAN_SEQUENCE, SpaceContext, sequencer},
        handover::Handovers,
        inbox::{Chore, CutPurpose, Cutting, Effects, Item},
        office,
        office::revision_among,
    },
    topic::collector::TopicNews,
};

#[derive(Debug, Default)]
pub(crate) struct Chores {
    dropped: VecDeque<Arc<Dropped>>,
    /// The last record of each branch that was queued in this term, and who has brought it.
    seen: BTreeSet<(RecordHash, Bringer)>,
    /// The term for which this node's own dropped branches were queued.
    term: Option<RecordHash>,
    declarations: BTreeMap<TopicId, Timestamp>,
    returns: BTreeSet<(TopicId, NodeId)>,
    /// The former sequencers that have sent their dropped branches in this term. Those may have further topics.
    compared: BTreeSet<NodeId>,
    /// Whether each listed node is outdated, where the roster says otherwise.
    releases: BTreeMap<NodeId, bool>,
    unreviewed: BTreeSet<TopicId>,
    review: ReviewTimer,
    /// Set when the store has failed.
    paused_until: Instant,
}

impl Chores {
    /// Returns whether there was any.
    pub(super) fn note_news(&mut self, topic: TopicId, news: &TopicNews, now: Instant) -> bool {
        if news.needs_review {
            self.plan_review([topic], now);
        }
        self.returns
            .extend(news.returned_by.map(|former| (topic, former)));
        self.declarations
            .extend(news.declared.map(|time| (topic, time)));
        *news != TopicNews::default()
    }

    /// A node has answered this one's stream with its position, which follows all of its records.
    pub(super) fn note_compared(&mut self, log: &Log, node: NodeId) {
        self.begin_term(log);
        if log.takes_handover_from(node) {
            self.compared.insert(node);
        }
    }

    /// The former sequencers that have handed over entries, and not yet their rosters.
    pub(super) fn uncompared(&self) -> BTreeSet<NodeId> {
        let formers = self.returns.iter().map(|(_, former)| *former);
        formers
            .filter(|former| !self.compared.contains(former))
            .collect()
    }

    pub(super) fn note_release(&mut self, log: &Log, node: NodeId, is_outdated: bool) {
        if log.roster().lacks_release(node, is_outdated) {
            self.releases.insert(node, is_outdated);
        } else {
            self.releases.remove(&node);
        }
    }

    /// Queues records that lose against `log`. Returns whether their sender must bring them again, or has lied.
    pub(super) fn refuses_branch(
        &mut self,
        log: &Log,
        records: &[Record],
        bringer: Bringer,
    ) -> bool {
        self.begin_term(log);
        let Some(name) = records
            .last()
            .map(|last| (last.hash(), bringer))
            .filter(|name| !self.seen.contains(name))
        else {
            return false;
        };
        if self.dropped.len() >= DROPPED_BRANCHES_MAX {
            return true;
        }
        match log.check_dropped(records, bringer) {
            Ok(dropped) => self.dropped.push_back(Arc::new(dropped)),
            Err(rejection) => return matches!(rejection, Rejection::Invalid { .. }),
        }
        if self.seen.len() >= DROPPED_BRANCHES_SEEN_MAX {
            self.seen.clear();
        }
        self.seen.insert(name);
        false
    }

    /// The term may have dropped what was made good, or records that this node has had.
    fn begin_term(&mut self, log: &Log) {
        let term = log.roster().last_term();
        if self.term.replace(term) != Some(term) {
            self.compared.clear();
            self.seen.clear();
            let own = log
                .dropped_branches()
                .filter_map(|records| log.check_dropped(records, Bringer::Witness).ok());
            self.dropped.extend(own.map(Arc::new));
        }
    }

    fn plan_review(&mut self, topics: impl IntoIterator<Item = TopicId>, now: Instant) {
        self.unreviewed.extend(topics);
        self.review.note_reason(now);
    }

    pub(super) fn deadlines(&self) -> impl Iterator<Item = Instant> {
        self.review.due_at().into_iter().chain([self.paused_until])
    }

    fn next(&mut self, log: &Log, (now, wall): (Instant, Timestamp)) -> Option<Chore> {
        self.begin_term(log);
        let roster = log.roster();
        let loss_of = |topic: &TopicId| Some(&roster.topics().get(topic)?.loss);
        self.declarations
            .retain(|topic, time| loss_of(topic).is_some_and(|loss| !loss.has_declaration(*time)));
        self.returns
            .retain(|(topic, former)| loss_of(topic).is_some_and(|loss| loss.awaits(*former)));
        self.releases
            .retain(|node, is_outdated| roster.lacks_release(*node, *is_outdated));

        if let Some(dropped) = self.dropped.front() {
            return Some(Chore::MakeGood(Arc::clone(dropped), Vec::new()));
        }
        if let Some((topic, time)) = self.declarations.first_key_value() {
            return Some(Chore::Amend(
                Amendment::Loss {
                    topics: [*topic].into(),
                    former: None,
                },
                *time,
            ));
        }
        if self.review.due_at().is_some_and(|at| at <= now) {
            return Some(Chore::Review);
        }
        // Some of what has returned may count only after the review.
        if let Some(&(topic, former)) = self.returns.iter().find(|(topic, former)| {
            !self.unreviewed.contains(topic) && self.compared.contains(former)
        }) {
            return Some(Chore::Amend(Amendment::Return { topic, former }, wall));
        }
        let (&node, &is_outdated) = self.releases.first_key_value()?;
        Some(Chore::Amend(Amendment::Release { node, is_outdated }, wall))
    }

    /// For the news that follow from the space's own directives.
    pub(super) fn gather_news(&mut self, base: &SpaceBase, sx: &mut SpaceContext<'_>) {
        for id in base.topics() {
            if let Some(topic) = sx.topics.get_mut(id).filter(|_| CAN_SEQUENCE) {
                self.note_news(*id, &topic.take_news(), sx.cx.now);
            }
        }
    }

    /// Requests go first, so that a chore is alone in its commit and sees the durable roster.
    pub(super) fn queue_next(
        &mut self,
        base: &mut SpaceBase,
        handovers: &Handovers,
        sx: &SpaceContext<'_>,
    ) {
        let now = sx.cx.now;
        if base.inbox.is_empty()
            && self.paused_until <= now
            && let Some(log) = base.log().filter(|log| may_amend(base, handovers, log, sx))
            && let Some(chore) = self.next(log, (now, sx.cx.wall))
        {
            base.inbox.push_back(Item::Chore(Box::new(chore)));
        }
    }

    pub(super) fn pause(&mut self, base: &SpaceBase, now: Instant) {
        self.paused_until = now.after(DISK_SLOW);
        self.plan_review(base.topics().iter().copied(), now);
    }

    /// Returns the chains to read first, if there are any.
    pub(super) fn do_chore(
        &mut self,
        base: &SpaceBase,
        handovers: &Handovers,
        chore: Chore,
        staged: &mut Staged<'_>,
        effects: &mut Effects,
        sx: &SpaceContext<'_>,
    ) -> Option<Cutting> {
        let Some(log) = staged
            .log()
            .filter(|log| may_amend(base, handovers, log, sx))
        else {
            self.pause(base, sx.cx.now);
            return None;
        };
        let sequencer = sequencer(log, &sx.cx);
        let (amendment, now) = match chore {
            Chore::MakeGood(dropped, cuts) => {
                return self.make_good(base, (dropped, &cuts), staged, effects, sx);
            }
            Chore::Review => return self.begin_review(sx),
            Chore::Revise(revisions) if revisions.is_empty() => return None,
            Chore::Revise(revisions) => (
                Amendment::Revise(self.fitting(revisions, sx.cx.now)),
                sx.cx.wall,
            ),
            Chore::Amend(amendment, time) => (amendment, time),
        };
        if let Some(record) = (Sequencer { now, ..sequencer }).amend(amendment) {
            effects.append(&[record], staged, sx.cx.wall);
        } else {
            // The roster is full.
            self.declarations.clear();
            self.returns.clear();
            self.releases.clear();
        }
        None
    }

    fn make_good(
        &mut self,
        base: &SpaceBase,
        (dropped, cuts): (Arc<Dropped>, &[Revision]),
        staged: &mut Staged<'_>,
        effects: &mut Effects,
        sx: &SpaceContext<'_>,
    ) -> Option<Cutting> {
        let read = |topic, device| revision_among(cuts, (topic, device)).cloned();
        let (records, lost_cuts) = sequencer(staged.log()?, &sx.cx).make_good(&dropped, &read);
        if lost_cuts
            .iter()
            .any(|lost| read(lost.topic, lost.device).is_none())
        {
            return Some(Cutting {
                questions: lost_cuts.into_iter().map(CutQuestion::Lost).collect(),
                purpose: CutPurpose::MakeGood(dropped),
            });
        }
        if records.is_empty() {
            self.dropped.pop_front();
        } else {
            // This node may have set a stray's entries aside itself.
            self.plan_review(base.topics().iter().copied(), sx.cx.now);
        }
        effects
            .cut_devices
            .extend(lost_cuts.iter().map(|lost| lost.device));
        effects.append(&records, staged, sx.cx.wall);
        None
    }

    fn begin_review(&mut self, sx: &SpaceContext<'_>) -> Option<Cutting> {
        self.review = ReviewTimer::default();
        let topics = std::mem::take(&mut self.unreviewed);
        let reviews = topics
            .iter()
            .filter_map(|topic| sx.topics.get(topic)?.review());
        let questions: Vec<CutQuestion> = reviews.map(CutQuestion::Review).collect();
        (!questions.is_empty()).then_some(Cutting {
            questions,
            purpose: CutPurpose::Review,
        })
    }

    /// Those that fit in a record. The others are found again by the next review.
    fn fitting(&mut self, mut revisions: Vec<Revision>, now: Instant) -> Vec<Revision> {
        let mut spans = 0;
        revisions.retain(|revision| {
            spans += 1
                + revision.cut.spans().len()
                + revision
                    .beyond
                    .as_ref()
                    .map_or(0, |beyond| beyond.cut.spans().len() + beyond.erases.len());
            if spans > RECORD_SPANS_MAX {
                self.plan_review([revision.topic], now);
            }
            spans <= RECORD_SPANS_MAX
        });
        revisions
    }

    pub(super) fn has_compared(&self, former: NodeId) -> bool {
        self.compared.contains(&former)
    }

    pub(super) fn assert_invariants(&self) {
        assert!(self.dropped.len() <= DROPPED_BRANCHES_MAX);
        assert!(self.seen.len() <= DROPPED_BRANCHES_SEEN_MAX);
    }
}

fn may_amend(base: &SpaceBase, handovers: &Handovers, log: &Log, sx: &SpaceContext<'_>) -> bool {
    let roster = log.roster();
    roster.is_upgraded()
        && roster.sequencer() == sx.cx.me
        && log.fork().is_none()
        && !base.is_stopping()
        && office::require_office(handovers, log, sx).is_ok()
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::fixture::{at, founded};

    #[test]
    fn a_review_waits_for_its_time_and_stays_due_until_it_begins() {
        let (mut chores, log) = (Chores::default(), founded());
        let news = TopicNews {
            needs_review: true,
            ..TopicNews::default()
        };
        chores.note_news(TopicId::from_bytes([1; 32]), &news, at(1));
        let due = chores.deadlines().max().unwrap();
        let mut next = |now| chores.next(&log, (now, Timestamp::default()));
        assert!(next(at(1)).is_none());
        assert_matches!(next(due), Some(Chore::Review));
        assert_matches!(next(due), Some(Chore::Review));
    }
}
