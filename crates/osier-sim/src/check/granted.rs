//! In a granted topic, an honest node accepts only entries that its control records allow
//! (`ENT-40`). The check derives access from those records and ignores the store's decisions.

use std::collections::BTreeMap;

use osier_core::{
    Control, Entry, EntryHash, NodeId, OrderKey, Seq, TopicId, Verified, WriteAccess,
};
use osier_session::{Labelled, Mark, is_message};
use osier_sync::Commit;

use super::Checks;
use crate::{clock::Time, disk::Storage, event::NodeIndex};

/// The position of a control record in the owner's chain.
type ChainPosition = (Seq, EntryHash);

/// The latest control record per author on one node's disk.
#[derive(Debug, Default)]
pub(crate) struct Grants(BTreeMap<NodeId, (ChainPosition, WriteAccess)>);

impl Grants {
    fn note(&mut self, place: ChainPosition, control: &Control) {
        if let Some((node, leave)) = control.leave()
            && self.0.get(&node).is_none_or(|(before, _)| *before < place)
        {
            self.0.insert(node, (place, leave));
        }
    }

    /// Ancestry of the revocation point is not checked here; the agreement check covers it.
    fn allow(&self, hash: &EntryHash, entry: &EntryInfo) -> bool {
        match self.0.get(&entry.author).map(|(_, leave)| *leave) {
            Some(WriteAccess::All) => true,
            Some(WriteAccess::UpTo(Some((seq, head)))) => {
                entry.seq < seq || entry.seq == seq && *hash == head
            }
            Some(WriteAccess::UpTo(None)) | None => false,
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct EntryInfo {
    pub(crate) key: OrderKey,
    /// Its place in a timeline, if it is a message.
    pub(crate) mark: Option<Mark>,
    pub(crate) is_control: bool,
    author: NodeId,
    seq: Seq,
}

impl EntryInfo {
    pub(crate) fn of(entry: &Verified<Entry>) -> Self {
        Self {
            key: entry.order_key(),
            mark: is_message(entry).then(|| Mark::of(entry)),
            is_control: entry.header().kind() == osier_core::Kind::CONTROL,
            author: entry.signer(),
            seq: entry.header().seq(),
        }
    }
}

impl Checks {
    pub(crate) fn grants_in(&mut self, topic: TopicId, owner: NodeId) {
        self.owners.insert(topic, owner);
    }

    /// An entry's position, if it is by `author`.
    pub(crate) fn seq_in_chain(&self, hash: &EntryHash, author: NodeId) -> Option<Seq> {
        let info = self.known.get(hash)?;
        (info.author == author).then_some(info.seq)
    }

    pub(crate) fn note_commits(&mut self, node: NodeIndex, commits: &[Commit], kept: bool) {
        for commit in commits {
            for entry in &commit.entries {
                self.known.insert(entry.hash(), EntryInfo::of(entry));
                if let Some(value) = Labelled::new(entry.clone()) {
                    self.values.insert(entry.hash(), value);
                }
                if !entry.has_all_text() {
                    self.textless.insert((node, entry.hash()));
                }
            }
            if kept && self.owners.contains_key(&commit.topic) {
                let grants = self.grants.entry((node, commit.topic)).or_default();
                for record in &commit.control {
                    grants.note((record.seq, record.hash), &record.control);
                }
            }
        }
    }

    /// Reloads control records at startup: a write interrupted by a crash may have survived.
    pub(crate) fn read_grants(&mut self, node: NodeIndex, storage: &Storage, topic: TopicId) {
        if !self.owners.contains_key(&topic) {
            return;
        }
        let grants = self.grants.entry((node, topic)).or_default();
        for row in storage.store.control(topic).expect("memory can be read") {
            if let Ok(control) = Control::parse(&row.bytes) {
                grants.note((row.seq, row.hash), &control);
            }
        }
        let view = storage.view(topic);
        let holdings = self.holdings.entry((node, topic)).or_default();
        let gone: Vec<EntryHash> = holdings
            .at
            .keys()
            .filter(|hash| !view.holds(hash).expect("memory can be read"))
            .filter(|hash| {
                self.known
                    .get(hash)
                    .is_some_and(|entry| !grants.allow(hash, entry))
            })
            .copied()
            .collect();
        self.withdraw(node, topic, &gone);
    }

    /// Forgets entries that a revocation removed.
    pub(crate) fn withdraw(&mut self, node: NodeIndex, topic: TopicId, gone: &[EntryHash]) {
        let holdings = self.holdings.entry((node, topic)).or_default();
        for hash in gone {
            holdings.at.remove(hash);
        }
        if let Some(acknowledged) = self.acknowledged.get_mut(&(node, topic)) {
            acknowledged.retain(|hash| !gone.contains(hash));
        }
        self.withdrawn.extend(gone);
    }

    pub(crate) fn check_writers(&mut self, now: Time, node: NodeIndex, topic: TopicId) {
        let Some(owner) = self.owners.get(&topic).copied() else {
            return;
        };
        // A cache lacks the grants. `cache` compares it with the history instead.
        if self.is_liar(node) || self.outsiders[node] || self.caches.contains(&(node, topic)) {
            return;
        }
        let Some(holdings) = self.holdings.get(&(node, topic)) else {
            return;
        };
        let none = Grants::default();
        let grants = self.grants.get(&(node, topic)).unwrap_or(&none);
        // Below its floor, a replay node holds only tips.
        let floor = holdings.floor.unwrap_or(OrderKey::MIN);
        let wrong = holdings.at.keys().find(|hash| {
            let entry = self.known.get(hash);
            entry.is_some_and(|entry| {
                entry.key >= floor && entry.author != owner && !grants.allow(hash, entry)
            })
        });
        if let Some(hash) = wrong.copied() {
            let what = format!("n{node} counts {hash:?}, whose author may not write it");
            self.fail(now, what);
        }
    }
}
