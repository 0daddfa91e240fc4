//! Where a revocation cuts a chain (`ENT-241`).

use osier_core::{
    Control, Entry, EntryDraft, Kind, NodeId, Seq, Timestamp, Verified, Writing,
    testing::{Chain, secret},
};
use osier_session::Source;
use osier_store::Batch;

use crate::{Osier, Topic, page};

struct Owner {
    _dir: tempfile::TempDir,
    osier: Osier,
    topic: Topic,
}

impl Owner {
    /// Test node 5 may write.
    async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let osier = Osier::builder().data_dir(dir.path()).open().await.unwrap();
        let topic = osier
            .create_topic_for(Writing::Granted, "news")
            .await
            .unwrap();
        topic.grant_writer(writer()).await.unwrap();
        Self {
            _dir: dir,
            osier,
            topic,
        }
    }

    fn chain(&self, text: &[u8], count: usize) -> Vec<Verified<Entry>> {
        let mut chain = Chain::in_topic(5, self.topic.id());
        (0..count).map(|_| chain.next(text)).collect()
    }

    fn receive<'a>(&self, entries: impl IntoIterator<Item = &'a Verified<Entry>>) {
        let mut batch = Batch::new();
        batch.extend(entries.into_iter().cloned());
        self.osier.store().unwrap().commit(&batch).unwrap();
    }

    fn counts(&self, entry: &Entry) -> bool {
        let view = self.osier.store().unwrap().view(self.topic.id()).unwrap();
        view.holds(&entry.hash()).unwrap()
    }

    /// Returns the `seq` of the last entry that stays.
    async fn revoke(&self) -> Option<u64> {
        let hash = self.topic.revoke(writer()).await.unwrap();
        let view = self.osier.store().unwrap().view(self.topic.id()).unwrap();
        let record = page::stored(view.entry(&hash).unwrap().unwrap()).unwrap();
        let Some(Control::Revoke { last, .. }) = Control::of(&record) else {
            panic!("it is no revocation");
        };
        last.map(|(seq, _)| seq.get())
    }
}

fn writer() -> NodeId {
    secret(5).node_id()
}

/// `ENT-241`.
#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_writer_cannot_write_into_a_gap_that_it_has_left() {
    let owner = Owner::start().await;
    let entries = owner.chain(b"honest", 6);
    owner.receive([0, 1, 4, 5].map(|at| &entries[at]));

    assert_eq!(owner.revoke().await, Some(6));
    let later = owner.chain(b"after the revocation", 3);
    owner.receive(&later);
    assert!(!later.iter().any(|entry| owner.counts(entry)));
    let counted = || [0, 1, 4, 5].map(|at| owner.counts(&entries[at]));
    assert_eq!(counted(), [true; 4]);

    owner
        .topic
        .revoke_after(writer(), Some(entries[4].hash()))
        .await
        .unwrap();
    assert_eq!(counted(), [true, true, true, false]);
    let [listed] = &owner.topic.set_aside().unwrap()[..] else {
        panic!("one writer is revoked");
    };
    assert_eq!((listed.entries, listed.last), (4, entries[5].hash()));
    owner
        .topic
        .revoke_after(writer(), Some(listed.last))
        .await
        .unwrap();
    assert_eq!(counted(), [true; 4]);
    assert!(!later.iter().any(|entry| owner.counts(entry)));
    owner.osier.shutdown().await;
}

/// No entry is missing, but nobody can follow the chain below the one that skips.
#[tokio::test(flavor = "multi_thread")]
async fn a_link_that_skips_a_number_is_a_gap() {
    let owner = Owner::start().await;
    let entries = owner.chain(b"honest", 2);
    let skipping = EntryDraft {
        topic: owner.topic.id(),
        seq: Seq::new(9).unwrap(),
        prev: Some(entries[1].hash()),
        deps: Vec::new(),
        time: Timestamp::from_millis(1_700_000_009_000),
        kind: Kind::APPLICATION,
        items: vec!["ninth".into()],
    };
    owner.receive(entries.iter().chain([&skipping.sign(&secret(5)).unwrap()]));
    assert_eq!(owner.revoke().await, Some(9));
    let later = owner.chain(b"after the revocation", 7);
    owner.receive(&later);
    assert!(entries.iter().all(|entry| owner.counts(entry)));
    assert!(!later.iter().any(|entry| owner.counts(entry)));
    owner.osier.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn text_that_was_retracted_beyond_a_gap_stays_retracted() {
    let owner = Owner::start().await;
    let mut chain = Chain::in_topic(5, owner.topic.id());
    let regretted = chain.next(b"regretted");
    chain.next(b"lost");
    owner.receive([&regretted, &chain.retract(regretted.hash())]);
    assert_eq!(owner.revoke().await, Some(3));
    let view = owner.osier.store().unwrap().view(owner.topic.id()).unwrap();
    assert!(view.is_retracted(&regretted).unwrap());
    drop(view);
    owner.osier.shutdown().await;
}
