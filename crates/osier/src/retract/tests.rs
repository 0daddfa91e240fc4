//! Retractions among nodes on loopback.

use std::{assert_matches, fs, net::Ipv4Addr, time::Duration};

use osier_core::DropReason;
use tempfile::TempDir;

use super::*;
use crate::{ErrorKind, Order, Osier, Position};

/// The timeout for every wait.
const PATIENCE: Duration = Duration::from_mins(1);

async fn node() -> (Osier, TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let builder = Osier::builder().data_dir(folder.path()).mdns(false);
    let builder = builder.listen((Ipv4Addr::LOCALHOST, 0).into());
    (builder.open().await.unwrap(), folder)
}

async fn until(what: &str, holds: impl AsyncFn() -> bool) {
    let wait = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(PATIENCE, wait).await.expect(what);
}

/// Waits until the topic has this many entries and is synced. Returns what each message shows.
async fn messages(topic: &Topic, entries: u64) -> Vec<Result<String, DropReason>> {
    until("the topic syncs", async || {
        let info = topic.info().await.unwrap();
        info.entries == entries && info.state.unwrap().synced.is_some()
    })
    .await;
    assert_eq!(topic.completion().await.unwrap().withheld_items, 0);
    let after = Position::START;
    let page = topic.page(Order::Arrival { after }, 100).await.unwrap();
    let mut shown = Vec::new();
    for (_, entry) in &page.entries {
        if entry.header().kind() == Kind::APPLICATION {
            let item = &entry.items()[0];
            shown.push(match item.bytes() {
                Some(bytes) => Ok(String::from_utf8_lossy(bytes).into_owned()),
                None => Err(item.reason().unwrap()),
            });
        }
    }
    shown
}

fn is_on_disk(folder: &TempDir, text: &str) -> bool {
    let mut files = fs::read_dir(folder.path()).unwrap();
    files.any(|file| {
        let bytes = fs::read(file.unwrap().path()).unwrap_or_default();
        String::from_utf8_lossy(&bytes).contains(text)
    })
}

/// RET-2, RET-4, RET-6.
#[tokio::test(flavor = "multi_thread")]
async fn the_author_and_the_owner_retract_on_every_node() {
    let (owner, owner_folder) = node().await;
    let (member, member_folder) = node().await;
    let here = owner.create_topic("lobby").await.unwrap();
    let there = member.join(&here.ticket().unwrap()).await.unwrap();
    let kept = here.publish("<kept>").await.unwrap();
    messages(&there, 1).await;
    let regretted = there.publish("<regretted>").await.unwrap();
    let spam = there.publish("<spam>").await.unwrap();
    messages(&here, 3).await;

    let refused = there.retract(kept).await.unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::NotPermitted, "{refused}");
    let unauthorised = vec![vec![Retraction::new(kept).to_bytes().into()]];
    let written = there.publish_entries(Kind::RETRACTION, unauthorised);
    written.await.unwrap();
    let record = there.retract(regretted).await.unwrap();
    assert_eq!(there.retract(regretted).await.unwrap(), record);
    here.retract(spam).await.unwrap();

    let (late, late_folder) = node().await;
    let joined = late.join(&here.ticket().unwrap()).await.unwrap();
    let gone = Err(DropReason::Deleted);
    let expected = [Ok("<kept>".to_owned()), gone.clone(), gone];
    for topic in [&here, &there, &joined] {
        assert_eq!(messages(topic, 6).await, expected);
    }
    for (node, folder) in [
        (owner, owner_folder),
        (member, member_folder),
        (late, late_folder),
    ] {
        assert!(node.check().await.unwrap().faults.is_empty());
        node.shutdown().await;
        let found = ["<kept>", "<regretted>", "<spam>"].map(|text| is_on_disk(&folder, text));
        assert_eq!(found, [true, false, false]);
    }
}

/// RET-6.
#[tokio::test(flavor = "multi_thread")]
async fn a_running_node_clears_its_files() {
    let (node, folder) = node().await;
    let topic = node.create_topic("lobby").await.unwrap();
    let sent = topic.publish("<regretted>").await.unwrap();
    assert!(is_on_disk(&folder, "<regretted>"));
    topic.retract(sent).await.unwrap();
    let is_cleared = async || !is_on_disk(&folder, "<regretted>");
    until("the text is scrubbed", is_cleared).await;
    node.shutdown().await;
}

/// RET-4: the bucket has the record with the message's hash.
#[cfg(feature = "object-storage")]
#[tokio::test(flavor = "multi_thread")]
async fn a_reader_of_the_bucket_lacks_nothing() {
    let (owner, _owner_folder) = node().await;
    let bucket = tempfile::tempdir().unwrap();
    let url: crate::BucketUrl = bucket.path().display().to_string().parse().unwrap();
    let topic = owner.create_topic("lobby").await.unwrap();
    let sent = topic.publish("<regretted>").await.unwrap();
    let destination = crate::Destination {
        url: url.clone(),
        read_url: None,
    };
    topic.archive(Some(destination)).await.unwrap();
    topic.retract(sent).await.unwrap();
    topic.archive(None).await.unwrap();
    let entries = topic.info().await.unwrap().entries;
    let ticket = topic.ticket().unwrap();
    owner.shutdown().await;

    let (reader, _reader_folder) = node().await;
    let ticket = reader.home().allow_bucket(&ticket, &url).unwrap();
    let joined = reader.join(&ticket).await.unwrap();
    until("the bucket is read", async || {
        joined.info().await.unwrap().entries == entries
    })
    .await;
    let found = joined.read(move |view| Ok((view.entry(&sent), view.missing_text())));
    let (entry, missing) = found.await.unwrap();
    let reason = entry.unwrap().unwrap().items()[0].reason();
    assert_eq!(reason, Some(DropReason::Deleted));
    assert_eq!(missing.unwrap().items, 0);
    reader.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_known_message_can_be_retracted() {
    let (node, _folder) = node().await;
    let topic = node.create_topic("lobby").await.unwrap();
    let unknown = topic.retract(EntryHash::from_bytes([1; 32])).await;
    assert_eq!(unknown.unwrap_err().kind(), ErrorKind::NotFound);
    let sent = topic.publish("text").await.unwrap();
    let record = topic.retract(sent).await.unwrap();
    let refused = topic.retract(record).await.unwrap_err();
    assert_matches!(refused, Error::NotAMessage { .. });
    node.shutdown().await;
}
