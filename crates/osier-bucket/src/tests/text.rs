//! An upload removes only the text that its node dropped itself (`CMP-43`).

use osier_session::testing::without_text;

use super::*;

/// A store in which one entry arrived without its text.
fn lacking(id: u8, entries: &[Verified<Entry>], at: usize) -> Arc<MemorySource> {
    let mut entries = entries.to_vec();
    entries[at] = without_text(&entries[at]);
    MemorySource::with(id, &entries)
}

/// The entries with one of them at the end, where gaining its text puts it.
fn moved(entries: &[Verified<Entry>], at: usize) -> Vec<Verified<Entry>> {
    let mut entries = entries.to_vec();
    entries[at..].rotate_left(1);
    entries
}

/// BKT-203.
#[tokio::test]
async fn text_that_only_the_bucket_has_is_never_removed() {
    let entries = history(60);
    // A rebuilt store and a daily audit, in a segment that is kept and in the newest.
    let now_ms = AUDIT_EVERY_MS;
    for (id, at) in [(2, 3), (2, 59), (1, 3)] {
        let rig = Rig::new();
        let source = lacking(id, &entries, at);
        rig.upload(&entries, 0).await;
        let refused = rig.send(snapshot(&source, now_ms)).await.unwrap_err();
        assert_eq!(refused, BucketError::Ahead(entries[at].hash()));
        rig.assert_holds(&entries).await;

        source.insert(&entries[at]);
        rig.send(snapshot(&source, now_ms)).await.unwrap();
        rig.assert_holds(&moved(&entries, at)).await;
    }
}

#[tokio::test]
async fn a_merge_removes_no_text_either() {
    let rig = Rig::new();
    let entries = history(40);
    rig.upload(&entries[..1], 0).await;
    let mut refused = 0;
    for count in 2..=40 {
        let sent = rig
            .send(snapshot(&lacking(1, &entries[..count], 0), 1))
            .await;
        refused += usize::from(sent.is_err());
        assert_eq!(rig.read().await.unwrap()[0], entries[0].to_wire());
    }
    assert!(refused > 0, "the first segment was never due to be merged");
}

#[tokio::test]
async fn text_that_arrives_later_reaches_the_bucket_at_once() {
    let rig = Rig::new();
    let entries = history(60);
    let source = lacking(1, &entries, 3);
    rig.send(snapshot(&source, 0)).await.unwrap();
    source.insert(&entries[3]);
    rig.send(snapshot(&source, 1)).await.unwrap();
    rig.assert_holds(&moved(&entries, 3)).await;
}

#[tokio::test]
async fn missing_text_does_not_keep_a_deletion_from_the_bucket() {
    let rig = Rig::new();
    let mut entries = history(60);
    let source = lacking(1, &entries, 3);
    rig.send(snapshot(&source, 0)).await.unwrap();
    source.drop_text(&entries[4]);
    rig.send(snapshot(&source, AUDIT_EVERY_MS)).await.unwrap();
    for at in [3, 4] {
        entries[at] = without_text(&entries[at]);
    }
    rig.assert_holds(&entries).await;
}
