//! Topic copies in a directory, with small segments. `tests/it/bucket/` covers the network.

mod checkpoint;
mod closed;
mod reader;
mod repair;
mod text;

use std::{
    assert_matches,
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use data_encoding::HEXLOWER;
use futures_util::TryStreamExt;
use osier_core::{
    Checkpoint, Completeness, Currency, Entry, Signed, StoreId, Ticket, Timestamp, Tips,
    TopicSecret, Verified, Version, WireEntry,
    testing::{Chain, secret},
};
use osier_session::{BucketMarker, View, testing::MemorySource};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::*;
use crate::{
    limit::{AUDIT_EVERY_MS, GARBAGE_KEPT_MS},
    manifest::HEAD,
};

fn ticket() -> Ticket {
    Ticket::new(
        secret(1).node_id(),
        TopicSecret::from_bytes([7; 32]),
        "minutes",
    )
    .unwrap()
}

fn history(count: usize) -> Vec<Verified<Entry>> {
    let mut chain = Chain::in_topic(1, ticket().topic());
    (0..count)
        .map(|n| chain.next(format!("confidential {n}").as_bytes()))
        .collect()
}

fn snapshot(source: &Arc<MemorySource>, now_ms: u64) -> Upload {
    let topic = ticket().topic();
    let now = Timestamp::from_millis(now_ms);
    let view = source.snapshot(topic);
    let complete = Completeness::Complete { away: Vec::new() };
    let marker = BucketMarker::of(topic, &view, complete, now).unwrap();
    Upload {
        log: Log::new(Arc::clone(source) as _, topic, Arc::default()),
        statement: Statement {
            checkpoint: checkpoint_of(&marker),
            runs: None,
            marker,
            point: view.point(),
        },
        revocations: Arc::default(),
        audit: Audit::Daily,
    }
}

/// Uploads as a process that has just started, until the audit has no steps left.
async fn send_as(writer: u64, copy: &TopicCopy, upload: Upload) -> Result<Uploaded> {
    let Upload {
        log,
        statement,
        revocations,
        audit,
    } = upload;
    let mut uploader = Uploader::new(copy.clone());
    let mut sent_bytes = 0;
    for _ in 0..100 {
        let step = Upload {
            log: log.clone(),
            statement: statement.clone(),
            revocations: Arc::clone(&revocations),
            audit,
        };
        let uploaded = uploader.upload(&secret(writer), step).await?;
        sent_bytes += uploaded.sent_bytes;
        if !uploaded.is_auditing {
            return Ok(Uploaded {
                sent_bytes,
                ..uploaded
            });
        }
    }
    panic!("the audit does not end");
}

fn copy_in(service: &testing::MemoryService) -> TopicCopy {
    TopicCopy::new(&service.bucket(), &ticket(), secret(1).node_id()).with_small_sizes()
}

fn checkpoint_of(marker: &BucketMarker) -> Signed<Checkpoint> {
    let set = marker.summary.set;
    let checkpoint = Checkpoint {
        topic: marker.topic,
        store: StoreId::from_bytes([1; 16]),
        run: 1,
        run_start: 0,
        version: Version {
            position: set.count(),
            sequence: marker.time.as_millis(),
        },
        time: marker.time,
        set,
        state: marker.summary.state,
        tips: Tips::default(),
        currency: Currency::Current,
        complete_until: Some(marker.time),
        covers: Vec::new(),
    };
    Signed::sign(&secret(1), &checkpoint)
}

fn files(dir: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    paths
        .flat_map(|path| {
            if path.is_dir() {
                files(&path)
            } else {
                vec![path]
            }
        })
        .collect()
}

struct Rig {
    dir: TempDir,
    bucket: Bucket,
    copy: TopicCopy,
}

impl Rig {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let location = dir.path().to_str().unwrap().parse().unwrap();
        let bucket = Bucket::open(&location, Credentials::Anonymous).unwrap();
        let copy = TopicCopy::new(&bucket, &ticket(), secret(1).node_id()).with_small_sizes();
        Self { dir, bucket, copy }
    }

    async fn send(&self, upload: Upload) -> Result<Uploaded> {
        send_as(1, &self.copy, upload).await
    }

    async fn upload(&self, entries: &[Verified<Entry>], now_ms: u64) -> Uploaded {
        self.send(snapshot(&MemorySource::with(1, entries), now_ms))
            .await
            .unwrap()
    }

    async fn read(&self) -> Result<Vec<WireEntry>> {
        let reader = TopicCopy::new(&self.bucket, &ticket(), secret(1).node_id());
        reader
            .entries(reader.manifest().await?.segments)
            .try_concat()
            .await
    }

    async fn assert_holds(&self, entries: &[Verified<Entry>]) {
        let expected: Vec<_> = entries.iter().map(|entry| entry.to_wire()).collect();
        assert!(
            self.read().await.unwrap() == expected,
            "the bucket holds other entries"
        );
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(self.copy.keys.name(b"")).join(name)
    }

    fn objects(&self) -> BTreeMap<String, Vec<u8>> {
        let object = |path: PathBuf| {
            let name = path.strip_prefix(&self.dir).unwrap().display().to_string();
            (name, fs::read(path).unwrap())
        };
        files(self.dir.path()).into_iter().map(object).collect()
    }
}

/// BKT-1, BKT-3, BKT-4. The objects are read, not compared: zstd's output may change.
#[tokio::test]
async fn the_golden_bucket_is_read_and_continued() {
    let file = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../specs/vectors/bucket.json"
    );
    let entries = history(4);
    if std::env::var_os("OSIER_BLESS").is_some() {
        let rig = Rig::new();
        for count in 1..=4 {
            rig.upload(&entries[..count], 0).await;
        }
        // It stands for the releases that upload none.
        fs::remove_file(rig.path("checkpoint")).unwrap();
        let objects = rig
            .objects()
            .into_iter()
            .map(|(name, bytes)| (name, HEXLOWER.encode(&bytes)));
        let golden = json!({
            "about": "The owner's bucket after four uploads of one entry each (09-bucket.md).",
            "ticket": ticket().to_string(),
            "entries": entries.iter().map(|entry| entry.hash()).collect::<Vec<_>>(),
            "objects": objects.collect::<Value>(),
        });
        fs::write(file, format!("{golden:#}\n")).unwrap();
    }
    let rig = Rig::new();
    let golden = fs::read_to_string(file).unwrap();
    for (name, hex) in golden.parse::<Value>().unwrap()["objects"]
        .as_object()
        .unwrap()
    {
        let bytes = HEXLOWER.decode(hex.as_str().unwrap().as_bytes()).unwrap();
        rig.bucket.put(name, bytes.into()).await.unwrap();
    }
    rig.assert_holds(&entries).await;
    assert_eq!(rig.copy.checkpoint().await.unwrap(), None);
    let before = rig.copy.manifest().await.unwrap().segments;
    assert_eq!(
        rig.upload(&entries, AUDIT_EVERY_MS).await.manifest.segments,
        before
    );
    assert!(rig.copy.checkpoint().await.unwrap().is_some());
}

/// BKT-1, BKT-2, BKT-7.
#[tokio::test]
async fn nothing_is_readable_without_the_secret() {
    let rig = Rig::new();
    let entries = history(60);
    let ticket = ticket();
    let topic = ticket.topic();
    let owner = ticket.owner();
    rig.upload(&entries, 0).await;
    let recovery = |node| Recovery::new(&rig.bucket, &secret(node)).unwrap();
    recovery(1).save(topic, &ticket).await.unwrap();
    recovery(1).save_members(topic, &[owner]).await.unwrap();
    let hash = entries[59].hash();
    let key = secret(1).to_bytes();
    let zstd_magic = [0x28, 0xb5, 0x2f, 0xfd];
    let telltales: [&[u8]; 8] = [
        b"confidential",
        b"minutes",
        &zstd_magic,
        topic.as_bytes(),
        owner.as_bytes(),
        hash.as_bytes(),
        ticket.secret().as_bytes(),
        &*key,
    ];
    for (name, bytes) in rig.objects() {
        for telltale in telltales.map(|telltale| &telltale[..4]) {
            assert!(!bytes.windows(4).any(|window| window == telltale), "{name}");
            assert!(!name.contains(&HEXLOWER.encode(telltale)), "{name}");
        }
    }
    let guess = Ticket::new(owner, TopicSecret::from_bytes([8; 32]), "minutes").unwrap();
    let mut stranger = TopicCopy::new(&rig.bucket, &guess, owner);
    stranger.bucket = rig.copy.bucket.clone();
    assert_matches!(
        stranger.manifest().await,
        Err(BucketError::Corrupt(_, "it does not decrypt"))
    );
    assert_eq!(recovery(2).load::<Ticket>().await.unwrap(), []);
    assert_eq!(recovery(1).load::<Ticket>().await.unwrap(), [Ok(ticket)]);
}

/// BKT-5, BKT-206.
#[tokio::test]
async fn uploads_resume_send_only_new_entries_and_merge() {
    let rig = Rig::new();
    let entries = history(140);
    let first = rig.upload(&entries[..100], 0).await;
    fs::remove_file(rig.path(HEAD)).unwrap();
    assert_eq!(rig.upload(&entries[..100], 0).await.sent_bytes, 0);
    assert!(rig.upload(&entries[..101], 0).await.sent_bytes < first.sent_bytes / 8);
    for count in 102..=140 {
        let segments = rig.upload(&entries[..count], 0).await.manifest.segments;
        assert!(segments.len() < 20 && segments[0].name == first.manifest.segments[0].name);
    }
    rig.assert_holds(&entries).await;
}

/// BKT-205, BKT-206.
#[tokio::test]
async fn a_dropped_body_leaves_the_bucket_and_other_writers_are_untouched() {
    let rig = Rig::new();
    let mut entries = history(60);
    let other = TopicCopy::new(&rig.bucket, &ticket(), secret(2).node_id());
    send_as(2, &other, snapshot(&MemorySource::with(2, &entries), 0))
        .await
        .unwrap();
    let before = rig.upload(&entries, 0).await.manifest.segments;
    let old = rig.path(&before[0].path());
    let partial = rig.path(&format!("{}#1", before[1].path()));
    fs::write(&partial, "cut").unwrap();

    let source = MemorySource::with(1, &entries);
    source.drop_text(&entries[3]);
    entries[3] = osier_session::testing::without_text(&entries[3]);
    let audited = rig.send(snapshot(&source, AUDIT_EVERY_MS)).await;
    let after = audited.unwrap().manifest;
    assert_eq!(after.segments[1..], before[1..]);
    let due = AUDIT_EVERY_MS + GARBAGE_KEPT_MS;
    let early = Upload {
        audit: Audit::Now,
        ..snapshot(&source, due - 1)
    };
    rig.send(early).await.unwrap();
    assert!(old.exists(), "a reader may still need it");
    rig.send(snapshot(&source, due + AUDIT_EVERY_MS))
        .await
        .unwrap();
    assert!(!old.exists() && !partial.exists());
    rig.assert_holds(&entries).await;
    assert_eq!(other.check(None).await.unwrap().faults, []);
}

/// BKT-203.
#[tokio::test]
async fn only_a_revocation_removes_entries() {
    let rig = Rig::new();
    let mut entries = history(40);
    rig.upload(&entries, 0).await;
    let source = MemorySource::with(1, &entries);
    source.withdraw(&entries[39]);
    let mut partial = snapshot(&source, 1);
    partial.statement.marker.completeness = Completeness::Partial;
    assert_eq!(
        rig.send(partial).await.unwrap_err(),
        BucketError::Incomplete
    );
    assert_eq!(
        rig.send(snapshot(&source, 1)).await.unwrap_err(),
        BucketError::Ahead(entries[39].hash())
    );
    rig.assert_holds(&entries).await;

    let revoked_after = |last: &Verified<Entry>| Upload {
        revocations: Arc::new([Revocation {
            author: secret(1).node_id(),
            last: Some(last.hash()),
        }]),
        ..snapshot(&source, 1)
    };
    // This revocation keeps the entry, so it does not explain why the log lacks it.
    let refused = rig.send(revoked_after(&entries[39])).await.unwrap_err();
    assert_eq!(refused, BucketError::Ahead(entries[39].hash()));
    rig.send(revoked_after(&entries[38])).await.unwrap();
    entries.pop();
    rig.assert_holds(&entries).await;

    // A rebuilt store has them in another order.
    entries.reverse();
    rig.send(snapshot(&MemorySource::with(2, &entries), 2))
        .await
        .unwrap();
    rig.assert_holds(&entries).await;
}

/// BKT-207.
#[tokio::test]
async fn a_marker_never_gets_older_or_needlessly_weaker() {
    let rig = Rig::new();
    let entries = history(3);
    rig.upload(&entries[..1], 50).await;
    for (count, expected) in [(1, (50, true)), (2, (51, false))] {
        let mut upload = snapshot(&MemorySource::with(1, &entries[..count]), 10);
        upload.statement.marker.completeness = Completeness::Outdated {
            complete_until: Timestamp::default(),
            unseen: vec![secret(2).node_id()],
        };
        let signed = rig.send(upload).await.unwrap().manifest.marker;
        assert_eq!(
            (signed.time.as_millis(), signed.completeness.is_complete()),
            expected
        );
    }
}

/// BKT-201.
#[tokio::test]
async fn every_damaged_object_is_named() {
    let rig = Rig::new();
    let entries = history(70);
    let manifest = rig.upload(&entries, 0).await.manifest;
    let sampled = rig.copy.check(Some(0)).await.unwrap();
    assert!(sampled.faults.is_empty() && sampled.read_bytes < manifest.bytes() * 2 / 3);
    // A reader does without it, which `tests/checkpoint.rs` covers.
    fs::remove_file(rig.path("checkpoint")).unwrap();
    for (name, bytes) in rig.objects() {
        let path = rig.dir.path().join(&name);
        let mut flipped = bytes.clone();
        flipped[20] ^= 1;
        for damaged in [Some(&flipped[..]), Some(&bytes[..bytes.len() / 2]), None] {
            damaged
                .map_or_else(|| fs::remove_file(&path), |bytes| fs::write(&path, bytes))
                .unwrap();
            let error = rig.read().await.unwrap_err();
            assert!(error.to_string().starts_with(&name), "{name}: {error}");
            let checked = rig.copy.check(Some(0)).await;
            assert_eq!(
                checked.map_or_else(|error| vec![error], |checked| checked.faults),
                [error]
            );
        }
        fs::write(path, bytes).unwrap();
    }
    fs::remove_file(rig.path(&manifest.segments[1].path())).unwrap();
    rig.upload(&entries, AUDIT_EVERY_MS).await;
    rig.assert_holds(&entries).await;
}

/// BKT-201.
#[tokio::test]
async fn a_head_needs_its_writers_signature_and_every_segment() {
    let rig = Rig::new();
    let mut head = rig.upload(&history(5), 0).await.manifest.head;
    head.newest.clear();
    for (signer, why) in [(2, "did not sign"), (1, "do not add up")] {
        fs::write(rig.path(HEAD), head.seal(&rig.copy.keys, &secret(signer))).unwrap();
        assert!(rig.read().await.unwrap_err().to_string().contains(why));
    }
}
