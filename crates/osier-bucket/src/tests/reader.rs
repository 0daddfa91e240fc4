//! A replay node goes by the bucket as it is now (`TIE-1`, `TIE-204`).

use std::time::Duration;

use tokio::time::sleep;

use super::*;
use crate::testing::{Fault, MemoryService, Verb};

/// Longer than a reader repeats its last answer.
const MOMENT: Duration = Duration::from_secs(11);

fn sources_of(service: &MemoryService) -> OffloadSources {
    let sources = OffloadSources::default();
    let cache = Arc::new(Cache::in_memory());
    let lookup = Lookup::new(copy_in(service), Origin::Foreign, cache);
    sources.set_lookups(Arc::new([Arc::new(lookup)]));
    sources
}

#[tokio::test(start_paused = true)]
async fn text_that_the_writer_has_dropped_is_not_read_back_from_an_old_segment() {
    let service = MemoryService::default();
    let entries = history(20);
    let source = MemorySource::with(1, &entries);
    let copy = copy_in(&service);
    send_as(1, &copy, snapshot(&source, 0)).await.unwrap();
    let sources = sources_of(&service);
    let keys = [entries[3].order_key()];
    let has_text = async || {
        let entry = sources.copies(&keys).await.unwrap().entries.remove(0);
        entry.unwrap().has_all_text()
    };
    assert!(has_text().await);
    source.drop_text(&entries[3]);
    send_as(1, &copy, snapshot(&source, AUDIT_EVERY_MS))
        .await
        .unwrap();
    sleep(MOMENT).await;
    assert!(!has_text().await);
}

/// S3 says that to a reader who may not list the bucket.
#[tokio::test(start_paused = true)]
async fn a_replaced_segment_that_is_denied_leads_to_the_new_head() {
    let service = MemoryService::default();
    let entries = history(20);
    let source = MemorySource::with(1, &entries);
    let copy = copy_in(&service);
    let first = send_as(1, &copy, snapshot(&source, 0)).await.unwrap();
    let sources = sources_of(&service);
    sources.copies(&[]).await.unwrap();
    source.drop_text(&entries[3]);
    send_as(1, &copy, snapshot(&source, AUDIT_EVERY_MS))
        .await
        .unwrap();
    let old = first.manifest.segments[0].path();
    service.set_weather(move |_, path| {
        if path.ends_with(&old) {
            Fault::Denied
        } else {
            Fault::None
        }
    });
    sleep(MOMENT).await;
    assert!(
        sources
            .entry(&entries[0].order_key())
            .await
            .unwrap()
            .is_some()
    );
}

#[tokio::test(start_paused = true)]
async fn a_bucket_that_has_refused_is_asked_again() {
    let service = MemoryService::default();
    let entries = history(2);
    let upload = snapshot(&MemorySource::with(1, &entries), 0);
    send_as(1, &copy_in(&service), upload).await.unwrap();
    let sources = sources_of(&service);
    service.set_weather(|_, _| Fault::Denied);
    sources.copies(&[]).await.unwrap_err();
    sleep(Duration::from_secs(14)).await;
    assert!(!sources.is_unusable(), "a replay node would prune");
    sleep(Duration::from_mins(1)).await;
    assert!(sources.is_unusable());
    service.set_weather(|_, _| Fault::None);
    sources.maintain().await.unwrap();
    assert!(!sources.is_unusable());
}

#[tokio::test(start_paused = true)]
async fn a_slow_manifest_keeps_the_lists_that_have_arrived() {
    let service = MemoryService::default();
    let entries = history(600);
    let upload = snapshot(&MemorySource::with(1, &entries), 0);
    send_as(1, &copy_in(&service), upload).await.unwrap();
    service.set_weather(|verb, path| match verb {
        Verb::Get if path.contains("/list/") => Fault::Slow(Duration::from_secs(5)),
        _ => Fault::None,
    });
    let reader = copy_in(&service);
    let attempt = async || tokio::time::timeout(Duration::from_secs(8), reader.manifest()).await;
    assert!(attempt().await.is_err(), "it has too few lists to be slow");
    for _ in 0..10 {
        if attempt().await.is_ok() {
            return;
        }
    }
    panic!("no attempt gets further than the first");
}
