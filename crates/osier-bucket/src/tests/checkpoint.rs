//! The objects that older releases do not have: the checkpoint (`BKT-202`) and the members
//! (`BKT-7`).

use std::assert_matches;

use osier_core::{KeyCache, Point, RunId, RunRow, RunSnapshot, VersionVector, limit::RUNS_MAX};

use super::*;

fn members() -> Vec<String> {
    vec!["192.0.2.7:4919".to_owned()]
}

/// The checkpoint of an upload of the first `count` entries.
fn checkpoint_at(count: usize, now_ms: u64) -> Signed<Checkpoint> {
    snapshot(&MemorySource::with(1, &history(count)), now_ms)
        .statement
        .checkpoint
}

/// The objects are read, not compared, like those of `bucket.json`.
#[tokio::test]
async fn the_golden_checkpoint_and_members_are_read() {
    let file = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../specs/vectors/bucket-checkpoint.json"
    );
    let expected = checkpoint_at(4, 5);
    let topic = ticket().topic();
    if std::env::var_os("OSIER_BLESS").is_some() {
        let rig = Rig::new();
        rig.copy.put_checkpoint(&expected).await.unwrap();
        let recovery = Recovery::new(&rig.bucket, &secret(1)).unwrap();
        recovery.save_members(topic, &members()).await.unwrap();
        let objects = rig.objects().into_iter();
        let golden = json!({
            "about": "The checkpoint and a record of members, beside bucket.json (09-bucket.md).",
            "members": members(),
            "objects": objects.map(|(name, bytes)| (name, HEXLOWER.encode(&bytes))).collect::<Value>(),
        });
        fs::write(file, format!("{golden:#}\n")).unwrap();
    }
    let golden: Value = fs::read_to_string(file).unwrap().parse().unwrap();
    let rig = Rig::new();
    for (name, hex) in golden["objects"].as_object().unwrap() {
        let bytes = HEXLOWER.decode(hex.as_str().unwrap().as_bytes()).unwrap();
        rig.bucket.put(name, bytes.into()).await.unwrap();
    }
    assert_eq!(rig.copy.checkpoint().await.unwrap(), Some(expected));
    let recovery = Recovery::new(&rig.bucket, &secret(1)).unwrap();
    assert_eq!(recovery.load_members(topic).await.unwrap(), Some(members()));
}

/// STO-234: only the checkpoint of an idle topic can show that its writer ran again.
#[tokio::test]
async fn each_start_uploads_a_checkpoint_although_the_marker_stays() {
    let rig = Rig::new();
    let entries = history(3);
    rig.upload(&entries[..1], 10).await;
    rig.upload(&entries, 20).await;
    let stored = async || rig.copy.checkpoint().await.unwrap();
    assert_eq!(stored().await, Some(checkpoint_at(3, 20)));

    let behind = snapshot(&MemorySource::with(1, &entries[..2]), 30);
    rig.send(behind).await.unwrap_err();
    assert_eq!(stored().await, Some(checkpoint_at(3, 20)));
    for ms in [40, AUDIT_EVERY_MS, 2 * AUDIT_EVERY_MS + GARBAGE_KEPT_MS] {
        let mut unsure = snapshot(&MemorySource::with(1, &entries), ms);
        unsure.statement.marker.completeness = Completeness::Outdated {
            complete_until: Timestamp::default(),
            unseen: vec![secret(2).node_id()],
        };
        let marker = rig.send(unsure).await.unwrap().manifest.marker;
        assert_eq!(marker.time, Timestamp::from_millis(20));
        assert_eq!(stored().await, Some(checkpoint_at(3, ms)));
    }
}

/// BKT-202.
#[tokio::test]
async fn a_damaged_checkpoint_hides_no_entry_and_is_replaced() {
    let rig = Rig::new();
    let entries = history(3);
    rig.upload(&entries, 10).await;
    let head = fs::read(rig.path(HEAD)).unwrap();
    for (damaged, now_ms) in [(&b"cut"[..], 20), (&head, 30)] {
        fs::write(rig.path("checkpoint"), damaged).unwrap();
        assert_eq!(rig.copy.checkpoint().await.unwrap(), None);
        rig.assert_holds(&entries).await;
        rig.upload(&entries, now_ms).await;
        assert_eq!(
            rig.copy.checkpoint().await.unwrap(),
            Some(checkpoint_at(3, now_ms))
        );
    }
}

#[tokio::test]
async fn the_member_list_is_private_and_ignored_by_an_older_release() {
    let rig = Rig::new();
    let topic = ticket().topic();
    let recovery = |node| Recovery::new(&rig.bucket, &secret(node)).unwrap();
    let load = async |node| recovery(node).load_members::<Vec<String>>(topic).await;
    assert_eq!(load(1).await, Ok(None));
    recovery(1).save_members(topic, &members()).await.unwrap();
    assert_eq!(
        (load(1).await, load(2).await),
        (Ok(Some(members())), Ok(None))
    );
    assert_eq!(recovery(1).load::<Ticket>().await.unwrap(), []);

    fs::write(&files(rig.dir.path())[0], "cut").unwrap();
    assert_matches!(load(1).await, Err(BucketError::Corrupt(..)));
}

/// BKT-208.
#[tokio::test]
async fn the_most_runs_that_a_node_keeps_are_read_back() {
    let run = |number| RunId {
        node: secret(1).node_id(),
        number,
    };
    let point = Point {
        run: run(0),
        position: u64::MAX,
    };
    let mut vector = VersionVector::default();
    for number in (0..=u64::MAX).rev().take(RUNS_MAX) {
        vector.merge(RunRow {
            run: RunId {
                number,
                ..point.run
            },
            held: u64::MAX,
            given_up: u64::MAX,
        });
    }
    let rig = Rig::new();
    assert!(rig.copy.runs().await.unwrap().is_empty());
    let mut upload = snapshot(&MemorySource::with(1, &history(3)), 10);
    upload.statement.runs = Some(RunSnapshot {
        point,
        vector: vector.clone(),
    });
    rig.send(upload).await.unwrap();
    let lists = rig.copy.runs().await.unwrap().into_iter();
    let lists = lists.map(|signed| signed.verify(&mut KeyCache::new()).unwrap());
    assert!(
        lists
            .flat_map(|list| list.into_inner().rows)
            .eq(vector.rows())
    );
}
