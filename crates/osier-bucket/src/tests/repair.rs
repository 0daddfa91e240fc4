//! A bucket survives the loss of any object, a wrong clock and a failing service (`BKT-207`,
//! `BKT-8`).

use std::assert_matches;

use parking_lot::Mutex;

use super::*;
use crate::testing::{Fault, MemoryService, Verb};

const YEAR_MS: u64 = 365 * AUDIT_EVERY_MS;

fn at(entries: &[Verified<Entry>], now_ms: u64) -> Upload {
    snapshot(&MemorySource::with(1, entries), now_ms)
}

/// How many different entries a restore gets.
async fn restored(copy: &TopicCopy, now_ms: u64) -> usize {
    let now = Timestamp::from_millis(now_ms);
    let (_, segments) = copy.own_contents(&secret(1), now).await.unwrap();
    let mut entries: Vec<WireEntry> = copy.entries(segments).try_concat().await.unwrap();
    entries.sort_by_key(|entry| format!("{entry:?}"));
    entries.dedup();
    entries.len()
}

#[tokio::test]
async fn the_segments_restore_everything_without_the_head_or_a_list() {
    let rig = Rig::new();
    let entries = history(140);
    for count in [100, 120, 140] {
        rig.upload(&entries[..count], 0).await;
    }
    for lost in [rig.path(HEAD), files(&rig.path("list")).remove(0)] {
        let bytes = fs::read(&lost).unwrap();
        fs::remove_file(&lost).unwrap();
        let copy = TopicCopy::new(&rig.bucket, &ticket(), secret(1).node_id());
        assert_eq!(restored(&copy, 0).await, 140);
        fs::write(lost, bytes).unwrap();
    }
}

#[tokio::test]
async fn a_lost_head_does_not_let_a_shorter_log_shrink_the_bucket() {
    let rig = Rig::new();
    let entries = history(60);
    rig.upload(&entries, 0).await;
    fs::remove_file(rig.path(HEAD)).unwrap();
    let refused = rig.send(at(&entries[..4], 1)).await.unwrap_err();
    assert_matches!(refused, BucketError::Ahead(_));
    rig.upload(&entries, 2).await;
    rig.assert_holds(&entries).await;
}

#[tokio::test]
async fn a_head_from_a_clock_that_was_ahead_is_restorable_and_is_replaced() {
    let rig = Rig::new();
    let entries = history(10);
    rig.upload(&entries, YEAR_MS).await;
    assert_eq!(restored(&rig.copy, 5).await, 10);
    let marker = rig.upload(&entries, 5).await.manifest.marker;
    assert!(marker.time.as_millis() < 10);
}

/// BKT-204, BKT-205.
#[tokio::test]
async fn new_entries_precede_an_audit_and_the_audit_resumes_after_a_restart() {
    let service = MemoryService::default();
    let entries = history(200);
    let first = send_as(1, &copy_in(&service), at(&entries[..199], 0)).await;
    let oldest = first.unwrap().manifest.segments[0].path();
    let checks = Arc::new(Mutex::new(0));
    let seen = Arc::clone(&checks);
    service.set_weather(move |verb, path| {
        *seen.lock() += usize::from(verb == Verb::Head && path.ends_with(&oldest));
        Fault::None
    });
    let mut steps = 0;
    loop {
        let mut restarted = Uploader::new(copy_in(&service));
        let step = restarted
            .upload(&secret(1), at(&entries, AUDIT_EVERY_MS))
            .await
            .unwrap();
        assert_eq!(step.manifest.marker.summary.set.count(), 200);
        steps += 1;
        assert!(steps < 100, "the audit does not end");
        if !step.is_auditing {
            break;
        }
    }
    assert!(steps > 2);
    assert_eq!(*checks.lock(), 1);
}

#[tokio::test]
async fn a_service_that_refuses_the_condition_itself_is_not_taken_for_a_second_node() {
    let service = MemoryService::default();
    let entries = history(2);
    let copy = copy_in(&service);
    send_as(1, &copy, at(&entries[..1], 0)).await.unwrap();
    service.set_weather(|_, _| Fault::ConditionRefused);
    let refused = send_as(1, &copy, at(&entries, 1)).await.unwrap_err();
    assert!(refused.hint().contains("AWS_CONDITIONAL_PUT"), "{refused}");
}
