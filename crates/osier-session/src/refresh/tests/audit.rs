//! The questions about entries that leave the cache (`LGT-18`).

use super::*;
use crate::{
    CAPABILITY_AUDIT,
    limit::{AUDIT_ENTRIES_MAX, AUDIT_SPAN_ENTRIES_MAX},
};

/// All that the cache holds is older than the provider's newest messages.
fn outgrown(held: &[Verified<Entry>], served: &[Verified<Entry>]) -> Case {
    let mut case = Case::new(Some(1), held, &[served, &theirs()].concat());
    case.version = CAPABILITY_AUDIT;
    case
}

fn lacking_one() -> Case {
    let old = written(4, [10, 20]);
    outgrown(&old, &old[1..])
}

#[test]
fn only_what_the_provider_lacks_is_handed_over() {
    let old = written(4, vec![10; AUDIT_ENTRIES_MAX + 2]);
    let outcome = outgrown(&old, &old[1..=AUDIT_ENTRIES_MAX]).run();
    assert_eq!(outcome.names(FOLLOW_UP), ["Audit"]);
    assert_eq!(outcome.names(FOLLOW_UP + 2), ["Audit"]);
    assert_eq!(
        hashes(&outcome.ingested),
        [old[0].hash(), old[AUDIT_ENTRIES_MAX + 1].hash()]
    );
    assert_eq!(outcome.result().evicted, hashes(&old));
}

#[test]
fn a_cache_that_has_missed_nothing_asks_nothing() {
    let outcome = outgrown(&theirs(), &[]).run();
    assert_eq!(outcome.flights.len(), 2);
    assert_eq!(outcome.result().evicted.len(), 5);
}

#[test]
fn the_other_branch_of_a_fork_is_handed_over() {
    let branch = written(4, [10]);
    assert_eq!(outgrown(&branch, &written(4, [11])).run().ingested, branch);
}

#[test]
fn own_text_is_erased_only_if_the_provider_has_had_it() {
    let own = own();
    let mut case = outgrown(
        &own,
        &[without_text(&own[0]), own[1].clone(), own[2].clone()],
    );
    case.order.outbox = seq(4);
    case.pair.provider.drop_text(&own[1]);
    let erased = case.run().result().quarantine.erased;
    assert!(
        erased.iter().map(|place| place.seq).eq([seq(2)]),
        "{erased:?}"
    );
}

#[test]
fn a_restored_provider_without_audits_is_offered_everything() {
    let mut case = lacking_one();
    case.version = crate::RequestKind::Refresh.number();
    case.pair.completeness = Completeness::Partial;
    assert_eq!(case.run().ingested.len(), 2);
}

#[test]
fn nothing_is_evicted_without_a_proper_answer() {
    let changes: [Edit<Vec<SpanContent>>; _] = [
        |answer| answer[0].span = 1,
        |answer| answer.push(answer[0].clone()),
    ];
    for change in changes {
        let outcome = lacking_one().tampered(REPLY, |reply| match &mut reply[0] {
            Message::Audited(answer) => change(answer),
            other => panic!("{other:?}"),
        });
        assert_eq!(outcome.failure(), fault(Violation::RefreshForm));
    }
    assert_eq!(
        lacking_one().tampered(REPLY, Vec::clear).failure(),
        ClientEnd::Lost
    );
    let repeated = lacking_one().tampered(ANSWER, |answer| answer.insert(1, answer[1].clone()));
    assert_eq!(repeated.failure(), unexpected("Version"));
}

#[test]
fn a_question_is_bounded() {
    let changed = |change: Edit<Vec<ChainSpan>>| {
        lacking_one().tampered(FOLLOW_UP, |question| match &mut question[0] {
            Message::Audit(spans) => change(spans),
            other => panic!("{other:?}"),
        })
    };
    for outcome in [
        changed(|spans| spans[0].count = 0),
        changed(|spans| spans[0].count = AUDIT_SPAN_ENTRIES_MAX + 1),
        changed(|spans| spans.resize(AUDIT_ENTRIES_MAX / 2 + 1, spans[0].clone())),
    ] {
        assert_eq!(outcome.provider_fault(), Violation::RefreshForm.into());
    }
    assert_eq!(
        changed(|spans| spans[0].first = seq(u64::MAX))
            .ingested
            .len(),
        2
    );
}
