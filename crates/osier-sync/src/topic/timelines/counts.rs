//! Keeps a timeline from being proven while its providers disagree on a count (`VAL-13`).
//!
//! Entries from several providers can be united, but numbers cannot: what one answer leaves out, another may list, count
//! too, or have replaced. Mostly one archive only lags, so all are asked again.

use std::collections::BTreeSet;

use osier_core::{Instant, NodeId, SetSum, SubjectId};
use osier_session::{Labelled, UnreadCount, ValueSet};
use osier_status::DegradedReason;

use crate::{
    limit::{EXCERPT_REFRESH_GAP, STALE_PROOF_MAX},
    timeline::TimelineVerdict,
    topic::timelines::{Timeline, evidence::RangeEvidence},
};

#[derive(Debug)]
pub(super) struct Disagreement {
    since: Instant,
    providers: BTreeSet<NodeId>,
    /// Those whose values or replies differ. There are none if the unread counts do.
    subjects: BTreeSet<SubjectId>,
}

impl Disagreement {
    /// When a lag no longer explains it.
    pub(super) const fn fails_at(&self) -> Instant {
        self.since.after(STALE_PROOF_MAX)
    }

    /// What is left of a verdict. A proof that has begun lasts through a short lag, unless it is of an unread
    /// count, which is about one moment.
    pub(super) fn limit(
        &self,
        verdict: TimelineVerdict,
        was_proven: bool,
        now: Instant,
    ) -> TimelineVerdict {
        let may_be_lag = now < self.fails_at();
        let may_last = was_proven && may_be_lag && !self.subjects.is_empty();
        if !matches!(verdict, TimelineVerdict::Proven { .. }) || may_last {
            return verdict;
        }
        let providers = self.providers.iter().copied();
        if may_be_lag {
            let waiting = providers.collect();
            return TimelineVerdict::Pending { waiting };
        }
        let reason = DegradedReason::Cut {
            reason: "it has yet to sync with another provider, so the count may be wrong"
                .to_owned(),
        };
        let reasons = providers.map(|node| (node, reason.clone())).collect();
        TimelineVerdict::Failed { reasons }
    }
}

/// Compares the providers' answers. `earlier` is the result of the last comparison.
pub(super) fn compare(
    timeline: &Timeline,
    earlier: Option<&Disagreement>,
    now: Instant,
) -> Option<Disagreement> {
    let mut answers = Vec::new();
    for (node, inquiry) in &timeline.inquiries {
        // A provider that has pruned only votes, and its log equals no archive's.
        if let Some(evidence) = &inquiry.evidence
            && evidence.summary.coverage.is_complete()
        {
            answers.push((*node, evidence));
        }
    }
    let mut providers = BTreeSet::new();
    let mut subjects = BTreeSet::new();
    for (index, (node, one)) in answers.iter().enumerate() {
        for (other_node, other) in &answers[..index] {
            let differing = differing_subjects(one, other);
            let unread = unread_in_log(one).zip(unread_in_log(other));
            if !differing.is_empty() || unread.is_some_and(|(one, other)| !unread_agree(one, other))
            {
                providers.extend([*node, *other_node]);
                subjects.extend(differing);
            }
        }
    }
    if providers.is_empty() {
        return None;
    }
    let since = earlier.map_or(now, |earlier| earlier.since);
    Some(Disagreement {
        since,
        providers,
        subjects,
    })
}

/// Has the providers that disagree asked again, at one moment. In a busy topic the answers of two moments would always differ.
pub(super) fn ask_again(timeline: &mut Timeline, now: Instant) {
    let Some(disagreement) = &timeline.disagreement else {
        return;
    };
    let mut inquiries = Vec::new();
    for (node, inquiry) in &mut timeline.inquiries {
        if disagreement.providers.contains(node) {
            inquiries.push(inquiry);
        }
    }
    // The answer that is on its way may end the disagreement.
    if inquiries.iter().any(|inquiry| inquiry.request.is_some()) {
        return;
    }
    // One that has backed off for longer must not hold up the others.
    let times = inquiries.iter().map(|inquiry| inquiry.repeat_at);
    let soon = times.filter(|at| *at <= now.after(EXCERPT_REFRESH_GAP));
    let repeat_at = soon.max().unwrap_or(now);
    for inquiry in inquiries {
        inquiry.repeat_at = inquiry.repeat_at.max(repeat_at);
        let Some(evidence) = &mut inquiry.evidence else {
            continue;
        };
        if let Some(values) = &mut evidence.values {
            for subject in &disagreement.subjects {
                values.doubt(*subject, now);
            }
        } else {
            evidence.stale_since.get_or_insert(now);
        }
    }
}

fn differing_subjects(one: &RangeEvidence, other: &RangeEvidence) -> Vec<SubjectId> {
    let has_same_log = one.log_prefix().set == other.log_prefix().set;
    let (Some(one), Some(other)) = (&one.values, &other.values) else {
        return Vec::new();
    };
    let have_counted = one.subjects.has_counts && other.subjects.has_counts;
    let mut differing = Vec::new();
    for (subject, set) in &one.subjects.sets {
        let Some(other_set) = other.subjects.sets.get(subject) else {
            continue;
        };
        if !values_agree(set, other_set, has_same_log)
            || have_counted && set.replies.digest != other_set.replies.digest
        {
            differing.push(*subject);
        }
    }
    differing
}

/// Whether two answers about a subject give one count.
fn values_agree(one: &ValueSet, other: &ValueSet, has_same_log: bool) -> bool {
    // Release 0.3.0 leaves out other values than this one, and does not say which.
    let lacks_digest = |set: &ValueSet| !set.is_whole() && set.omitted_digest.is_none();
    match (one.is_whole(), other.is_whole()) {
        (true, true) => true,
        _ if has_same_log && (lacks_digest(one) || lacks_digest(other)) => true,
        (true, false) => adds_nothing(one, other),
        (false, true) => adds_nothing(other, one),
        (false, false) => {
            !lacks_digest(one)
                && one.omitted_digest == other.omitted_digest
                && adds_nothing(one, other)
                && adds_nothing(other, one)
        }
    }
}

/// Whether `to` lists each entry of `set` or its successor, and knows of the same retractions.
fn adds_nothing(set: &ValueSet, to: &ValueSet) -> bool {
    let rank = |value: &Labelled| (value.version(), !value.is_standing());
    let mut slots = set.slots.iter();
    slots.all(|(slot, value)| to.slots.get(slot).map(rank) >= Some(rank(value)))
}

fn unread_in_log(evidence: &RangeEvidence) -> Option<(UnreadCount, SetSum)> {
    Some((evidence.unread?, evidence.summary.set))
}

/// Equal numbers may count different messages, so the logs decide. A count that has stopped early is only a lower bound.
fn unread_agree(
    (one, log): (UnreadCount, SetSum),
    (other, other_log): (UnreadCount, SetSum),
) -> bool {
    let greater = std::cmp::max_by_key(one, other, |found| found.precedence());
    log == other_log || greater.count == 0 || greater.has_more
}

#[cfg(test)]
mod tests {
    use osier_core::{Entry, Verified, testing::Chain};
    use osier_session::{Digest, Mark};

    use super::*;

    fn answer(listed: &[&Verified<Entry>], left_out: &[&Verified<Entry>]) -> ValueSet {
        let hashes: Vec<_> = left_out.iter().map(|entry| entry.hash()).collect();
        let mut set = ValueSet {
            omitted: left_out.len() as u64,
            omitted_digest: (!hashes.is_empty()).then(|| Digest::of_hashes(&hashes)),
            older: left_out.iter().map(|entry| Mark::of(entry)).max(),
            ..ValueSet::default()
        };
        for entry in listed {
            set.merge(Labelled::new((*entry).clone()).unwrap());
        }
        set
    }

    /// `VAL-13`.
    #[test]
    fn answers_that_leave_values_out_agree_only_if_neither_can_have_more() {
        let [a, b, c, d] = &[1, 2, 3, 4].map(|n| {
            Chain::new(n)
                .at(10_000 / n)
                .set("list", "key", Some("text"))
        });
        let cases = [
            (answer(&[a], &[]), answer(&[b], &[]), true),
            (answer(&[a], &[b]), answer(&[a], &[b]), true),
            (answer(&[a], &[b]), answer(&[a], &[]), true),
            (answer(&[a], &[b]), answer(&[], &[]), true),
            (answer(&[a], &[b]), answer(&[c], &[]), false),
            (answer(&[a], &[b]), answer(&[c], &[b]), false),
            (answer(&[a], &[b]), answer(&[a], &[c]), false),
            (answer(&[a], &[b]), answer(&[a], &[b, c]), false),
            (answer(&[a], &[b, c]), answer(&[a], &[b, d]), false),
        ];
        for (index, (one, other, expected)) in cases.iter().enumerate() {
            assert_eq!(values_agree(one, other, false), *expected, "{index}");
            assert_eq!(values_agree(other, one, false), *expected, "{index}");
        }
    }

    /// `VAL-13`.
    #[test]
    fn an_answer_without_a_digest_agrees_with_that_of_the_same_log() {
        let [a, b] = &[1, 2].map(|n| Chain::new(n).set("list", "key", Some("text")));
        let earlier = ValueSet {
            omitted_digest: None,
            ..answer(&[a], &[b])
        };
        for other in [earlier.clone(), answer(&[b], &[a]), answer(&[a, b], &[])] {
            assert!(values_agree(&earlier, &other, true));
            assert!(!values_agree(&earlier, &other, false));
        }
    }

    /// `VAL-13`.
    #[test]
    fn equal_unread_counts_of_different_logs_do_not_agree() {
        let counted = |count, has_more, author| {
            let found = UnreadCount {
                count,
                has_more,
                is_by_date: false,
            };
            let log = [Chain::new(author).next(b"text").hash()];
            (found, log.into_iter().collect())
        };
        assert!(unread_agree(counted(1, false, 1), counted(1, false, 1)));
        assert!(!unread_agree(counted(1, false, 1), counted(1, false, 2)));
        assert!(unread_agree(counted(0, false, 1), counted(0, false, 2)));
        assert!(unread_agree(counted(9, true, 1), counted(1, false, 2)));
    }
}
