//! In a granted topic, an honest node accepts only entries that its control records allow
//! (`ENT-40`). The check derives access from those records and ignores the store's decisions.

use std::collections::BTreeMap;

use osier_core::{
    Control, Entry, EntryHash, NodeId, OrderKey, Seq, TopicId, Verified, WriteAccess,
};
use osier_roster::{Change, Erased, Log, Record};
use osier_session::{Labelled, Lsn, Mark, is_message};
use osier_sync::Commit;

use super::{Checks, exemption::Exemption, roster::writes};
use crate::{clock::Time, disk::Storage, event::NodeIndex};

/// The position of a control record in the owner's chain.
type ChainPosition = (Seq, EntryHash);

/// The latest control record per author on one node's disk.
#[derive(Debug, Default)]
pub(crate) struct Grants {
    latest: BTreeMap<NodeId, (ChainPosition, Control)>,
    cuts: BTreeMap<ChainPosition, Control>,
}

impl Grants {
    fn note(&mut self, place: ChainPosition, control: &Control) {
        if matches!(control, Control::Cut { .. }) {
            self.cuts.insert(place, control.clone());
        } else if let Some(node) = control.writer()
            && self
                .latest
                .get(&node)
                .is_none_or(|(before, _)| *before < place)
        {
            self.latest.insert(node, (place, control.clone()));
        }
    }

    fn access(&self, author: NodeId) -> Option<WriteAccess> {
        let ((at, _), record) = self.latest.get(&author)?;
        let mut before = self
            .cuts
            .iter()
            .rev()
            .filter(|((seq, _), _)| seq.next() == Some(*at));
        match before.find_map(|(_, cut)| cut.cut_for(record)) {
            Some(cut) => Some(WriteAccess::UpTo(cut.clone())),
            None => Some(record.leave()?.1),
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct EntryInfo {
    pub(crate) key: OrderKey,
    /// Its place in a timeline, if it is a message.
    pub(crate) mark: Option<Mark>,
    pub(crate) is_control: bool,
    pub(super) topic: TopicId,
    author: NodeId,
    seq: Seq,
}

impl EntryInfo {
    pub(crate) fn of(entry: &Verified<Entry>) -> Self {
        Self {
            key: entry.order_key(),
            mark: is_message(entry).then(|| Mark::of(entry)),
            is_control: entry.header().kind() == osier_core::Kind::CONTROL,
            topic: entry.header().topic(),
            author: entry.signer(),
            seq: entry.header().seq(),
        }
    }
}

impl Checks {
    pub(crate) fn grants_in(&mut self, topic: TopicId, owner: NodeId) {
        self.owners.insert(topic, owner);
    }

    pub(super) fn limits_writers(&self, topic: TopicId) -> bool {
        self.is_closed || self.owners.contains_key(&topic)
    }

    pub(crate) fn topic_of(&self, hash: &EntryHash) -> Option<TopicId> {
        Some(self.known.get(hash)?.topic)
    }

    /// Whether the records on a node's disk let an entry count. The agreement check covers the ancestry of a cut.
    fn allows(&self, node: NodeIndex, hash: &EntryHash) -> bool {
        let entry = &self.known[hash];
        let access = match self.rosters.stored(node) {
            Some(log) => Some(log.roster().write_access(entry.topic, entry.author)),
            None => self
                .grants
                .get(&(node, entry.topic))
                .and_then(|grants| grants.access(entry.author)),
        };
        match access {
            Some(WriteAccess::All) => true,
            Some(WriteAccess::UpTo(cut)) => cut.covers(entry.seq, *hash),
            Some(WriteAccess::Erased) | None => false,
        }
    }

    /// Whether a node may lack an entry because that does not count. An archive can take one before it hears of the cut.
    pub(super) fn is_withdrawn_for(&self, node: NodeIndex, hash: &EntryHash) -> bool {
        let EntryInfo { topic, author, .. } = self.known[hash];
        let knows_author = match self.rosters.stored(node) {
            Some(log) => log.roster().author_of(author).is_some(),
            None => self
                .grants
                .get(&(node, topic))
                .is_some_and(|grants| grants.access(author).is_some()),
        };
        (self.withdrawn.contains(hash) || knows_author && !self.allows(node, hash))
            && self.excuses(Exemption::Withdrawn)
    }

    pub(super) fn is_discarded(&self, hash: &EntryHash) -> bool {
        let entry = &self.known[hash];
        self.discarded.contains(&(entry.topic, entry.author))
    }

    /// An admin has asked for the destruction of these members' entries.
    pub(super) fn note_erasures(&mut self, log: &Log) {
        for request in log.records().iter().filter_map(Record::request) {
            let Change::Erase(Erased::Member(member)) = *request.change() else {
                continue;
            };
            for device in log.roster().devices_of(member) {
                let topics = log.roster().topics().keys();
                self.discarded.extend(topics.map(|topic| (*topic, device)));
            }
        }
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
                if let Some(thread) = osier_core::Thread::of(entry) {
                    self.threads.insert(entry.hash(), thread);
                }
                if !entry.has_all_text() {
                    self.textless.insert((node, entry.hash()));
                }
            }
            for record in &commit.control {
                if let Control::Revoke { node, last: None } = record.control {
                    self.discarded.insert((commit.topic, node));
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
        if !self.limits_writers(topic) {
            return;
        }
        let grants = self.grants.entry((node, topic)).or_default();
        for row in storage.store.control(topic).expect("memory can be read") {
            if let Ok(control) = Control::parse(&row.bytes) {
                grants.note((row.seq, row.hash), &control);
            }
        }
        let view = storage.view(topic);
        let mut gone: Vec<EntryHash> = self.held_upto(node, topic, Lsn::new(u64::MAX)).collect();
        let has_cut = |hash| {
            self.rosters
                .stored(node)
                .is_some_and(|log| !writes(log.roster(), topic, self.known[&hash].author))
        };
        gone.retain(|hash| {
            !view.holds(hash).expect("memory can be read")
                && (!self.allows(node, hash) || has_cut(*hash))
        });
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
        if self.outsiders[node] || self.caches.contains(&(node, topic)) {
            return;
        }
        let Some(holdings) = self.holdings.get(&(node, topic)) else {
            return;
        };
        // Below its floor, a replay node holds only tips.
        let floor = holdings.floor.unwrap_or(OrderKey::MIN);
        let wrong = holdings.at.keys().find(|hash| {
            let entry = self.known.get(hash);
            entry.is_some_and(|entry| {
                entry.key >= floor && entry.author != owner && !self.allows(node, hash)
            })
        });
        if let Some(hash) = wrong.copied() {
            let what = format!("n{node} counts {hash:?}, whose author may not write it");
            self.fail(now, what);
        }
    }
}
