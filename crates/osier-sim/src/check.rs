//! Checkers compare what nodes report with an independent record of what happened.
//!
//! `liveness` and `agreement` apply once the faults have stopped, all others at every step.
//!
//! | module | what it checks |
//! | --- | --- |
//! | `safety`, `granted` | acknowledged writes survive, and only allowed entries are stored |
//! | `promise`, `resync`, `marker` | the events and session outcomes that a node reports |
//! | `property`, `departure`, `history`, `checkpoint` | "complete" is true of what the disks hold |
//! | `liveness`, `agreement` | the nodes converge on the same entries |
//! | `cache` | what a light node keeps and drops |
//! | `conservation` | what leaves a log is not destroyed, and returns to an archive that has lost it |
//! | `false_alarm` | they need no person for that, unless something is lost |
//! | `value` | the values, reactions and numbers of replies on a proven screen |
//! | `roster`, `exclusion` | a closed space's records, and what a removal ends |
//! | `exemption` | lists what they all let pass, and why |

mod agreement;
mod cache;
mod checkpoint;
mod conservation;
mod departure;
pub(crate) mod exclusion;
pub(crate) mod exemption;
mod false_alarm;
pub(crate) mod granted;
mod history;
pub(crate) mod liveness;
mod marker;
mod promise;
pub(crate) mod property;
mod resync;
pub(crate) mod roster;
mod safety;
pub(crate) mod value;

use std::collections::{BTreeMap, BTreeSet};

use checkpoint::Checkpoints;
use departure::Departures;
use exemption::{Exemption, Exemptions};
use granted::{EntryInfo, Grants};
use history::History;
use osier_core::{EntryHash, NodeId, OrderKey, SessionId, TopicId};
use osier_session::{Lsn, View};
use osier_status::SyncEvent;
use osier_sync::{CommandId, SessionKey};
use property::Truth;
use resync::ResyncCheck;

use crate::{
    clock::{MS, SEC, Time},
    event::NodeIndex,
    knobs::Knobs,
    liar::Lie,
    node::NodeSpec,
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub at: Time,
    pub what: String,
}

impl Violation {
    /// The message without ids and numbers, so that shrinking can recognise the same failure.
    pub fn kind(&self) -> String {
        let grants = self.what.split(|c: char| !c.is_ascii_alphabetic());
        let grants = grants.filter(|record| record.len() > 2 && !record.starts_with("Node"));
        grants.take(8).collect::<Vec<_>>().join(" ")
    }
}

/// Everything a node ever stored in one topic, recorded independently of its store.
#[derive(Debug, Default)]
pub(crate) struct Holdings {
    log: Vec<(EntryHash, OrderKey)>,
    at: BTreeMap<EntryHash, Lsn>,
    /// A replay node may have pruned entries below this key.
    floor: Option<OrderKey>,
    /// What has left its cache, unless a revocation took it out.
    evicted: BTreeSet<EntryHash>,
    last: Lsn,
}

/// A prefix of a provider's log, such as the snapshot of a session.
#[derive(Debug, Clone, Copy)]
struct LogPrefix {
    provider: NodeIndex,
    topic: TopicId,
    disk_generation: u32,
    len: usize,
    floor: Option<OrderKey>,
}

#[derive(Debug, Default)]
pub(crate) struct Checks {
    violation: Option<Violation>,
    lies: Vec<Option<Lie>>,
    outsiders: Vec<bool>,
    history: History,
    exemptions: Exemptions,
    pub(crate) rosters: roster::Rosters,
    exclusion: exclusion::Exclusion,
    /// The streams in which a liar has forged the marker of a refresh or an excerpt.
    pub(crate) forged_streams: BTreeSet<u64>,
    /// The entries that a liar has left out of a snapshot.
    hidden: BTreeSet<EntryHash>,
    is_closed: bool,
    pub(crate) truth: Truth,
    pub(crate) departures: Departures,
    checkpoints: Checkpoints,
    /// The owner of each granted topic.
    owners: BTreeMap<TopicId, NodeId>,
    grants: BTreeMap<(NodeIndex, TopicId), Grants>,
    /// Every entry that any node tried to commit.
    known: BTreeMap<EntryHash, EntryInfo>,
    /// The replies among them.
    pub(crate) threads: BTreeMap<EntryHash, osier_core::Thread>,
    /// The values among them.
    pub(crate) values: BTreeMap<EntryHash, osier_session::Labelled>,
    /// Entries that a revocation removed on at least one node.
    withdrawn: BTreeSet<EntryHash>,
    /// The writers whom an owner has revoked with all their entries.
    discarded: BTreeSet<(TopicId, NodeId)>,
    holdings: BTreeMap<(NodeIndex, TopicId), Holdings>,
    /// Entries that a node was given without some of their text, or whose text it has dropped.
    pub(crate) textless: BTreeSet<(NodeIndex, EntryHash)>,
    disks: Vec<u32>,
    /// The stores that are a light node's cache.
    caches: BTreeSet<(NodeIndex, TopicId)>,
    snapshots: BTreeMap<SessionId, LogPrefix>,
    published: BTreeMap<(NodeIndex, CommandId), TopicId>,
    /// The sessions whose providers have sent nothing yet.
    unanswered: BTreeMap<(NodeIndex, SessionKey), TopicId>,
    /// The declarations that are not answered yet.
    pub(crate) declaring: BTreeSet<(NodeIndex, CommandId)>,
    acknowledged: BTreeMap<(NodeIndex, TopicId), BTreeSet<EntryHash>>,
    watches: BTreeMap<(NodeIndex, TopicId), EventCheck>,
    pub(crate) events: Vec<(Time, NodeIndex, TopicId, SyncEvent)>,
    /// Client sessions, by outcome.
    pub(crate) drained: u64,
    pub(crate) undrained: u64,
    slack: Time,
    has_bad_signers: bool,
}

/// Checks the event stream of one topic during one run of a node.
#[derive(Debug, Default)]
pub(crate) struct EventCheck {
    /// The last log position delivered.
    delivered: Lsn,
    /// Open sessions and the number of entries each has received.
    begun: BTreeMap<SessionId, u64>,
    ended: BTreeSet<SessionId>,
    /// Deadline for the next event, while the application is waiting.
    due: Option<Time>,
    /// Opening further sessions cannot extend `due` beyond this.
    due_max: Time,
    /// The deadline of the last request to a bucket, which postpones `due`.
    bucket_due: Time,
    forked: BTreeSet<NodeId>,
    resync: ResyncCheck,
}

impl Checks {
    pub(crate) fn new(knobs: &Knobs) -> Self {
        let disk = 8 * (knobs.disk_ms + knobs.report_ms) * MS;
        let skew = knobs.drift_ppm * 10 * SEC / 1_000_000;
        Self {
            history: History::new(knobs.gossip_loss_pct > 0),
            slack: SEC + disk + skew,
            exemptions: Exemptions::without(knobs.without),
            is_closed: knobs.closed > 0,
            has_bad_signers: knobs.bad_signers > 0,
            ..Self::default()
        }
    }

    pub(crate) fn add_node(&mut self, spec: &NodeSpec) {
        self.history.add_node(self.lies.len(), spec);
        self.lies.push(spec.lie);
        self.outsiders.push(spec.outsider);
        self.disks.push(0);
    }

    /// Records a violation. Only the first is kept.
    pub(crate) fn fail(&mut self, at: Time, what: String) {
        self.violation.get_or_insert(Violation { at, what });
    }

    pub(crate) fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }

    pub(crate) fn is_liar(&self, node: NodeIndex) -> bool {
        self.lies[node].is_some()
    }

    pub(crate) fn may_hide_entries(&self, node: NodeIndex) -> bool {
        self.is_liar(node) && self.excuses(Exemption::LiarsOwnDisk)
    }

    pub(crate) fn note_hidden(&mut self, liar: NodeIndex, topic: TopicId, shown: &dyn View) {
        let held = self.held(liar, topic).into_iter().map(|(_, hash)| hash);
        self.hidden
            .extend(held.filter(|hash| !shown.holds(hash).expect("memory can be read")));
    }

    fn was_hidden_by_a_liar(&self, hash: &EntryHash) -> bool {
        self.hidden.contains(hash) && self.excuses(Exemption::LiarsWord)
    }

    pub(crate) fn is_withdrawn(&self, hash: &EntryHash) -> bool {
        self.withdrawn.contains(hash)
    }

    pub(crate) fn has_liars(&self) -> bool {
        self.lies.iter().any(Option::is_some)
    }

    /// The entries in a node's log up to a position.
    pub(crate) fn held_upto(
        &self,
        node: NodeIndex,
        topic: TopicId,
        upto: Lsn,
    ) -> impl Iterator<Item = EntryHash> {
        let held = self
            .holdings
            .get(&(node, topic))
            .into_iter()
            .flat_map(|holdings| &holdings.at);
        held.filter(move |(_, at)| **at <= upto)
            .map(|(hash, _)| *hash)
    }

    pub(crate) fn has(&self, node: NodeIndex, topic: TopicId, hash: &EntryHash) -> bool {
        let holdings = self.holdings.get(&(node, topic));
        holdings.is_some_and(|holdings| holdings.at.contains_key(hash))
    }

    /// The entries a node holds now, excluding pruned and revoked ones.
    pub(crate) fn held(&self, node: NodeIndex, topic: TopicId) -> BTreeSet<(OrderKey, EntryHash)> {
        let Some(holdings) = self.holdings.get(&(node, topic)) else {
            return BTreeSet::new();
        };
        let floor = holdings.floor.unwrap_or(OrderKey::MIN);
        let held = holdings
            .log
            .iter()
            .filter(|(hash, key)| *key >= floor && holdings.at.contains_key(hash));
        held.map(|(hash, key)| (*key, *hash)).collect()
    }

    pub(crate) fn floor(&self, node: NodeIndex, topic: TopicId) -> Option<OrderKey> {
        self.holdings.get(&(node, topic))?.floor
    }

    /// The evicted entries that have not come back.
    pub(crate) fn evicted(&self, node: NodeIndex, topic: TopicId) -> Vec<EntryHash> {
        self.holdings
            .get(&(node, topic))
            .map_or_default(|holdings| {
                let evicted = holdings.evicted.iter().copied();
                evicted
                    .filter(|hash| !holdings.at.contains_key(hash))
                    .collect()
            })
    }

    /// How many entries a node ever stored, including those removed since.
    pub(crate) fn stored_count(&self, node: NodeIndex, topic: TopicId) -> usize {
        self.holdings
            .get(&(node, topic))
            .map_or(0, |holdings| holdings.log.len())
    }

    /// Records the snapshot that a provider session serves.
    pub(crate) fn granted(&mut self, provider: NodeIndex, topic: TopicId, session: SessionId) {
        let holdings = self.holdings.get(&(provider, topic));
        let prefix = LogPrefix {
            provider,
            topic,
            disk_generation: self.disks[provider],
            len: holdings.map_or(0, |holdings| holdings.log.len()),
            floor: holdings.and_then(|holdings| holdings.floor),
        };
        self.snapshots.insert(session, prefix);
    }

    /// The provider, topic and entries of a session's snapshot.
    pub(crate) fn snapshot(
        &self,
        session: SessionId,
    ) -> Option<(NodeIndex, TopicId, Vec<EntryHash>)> {
        let prefix = self.snapshots.get(&session)?;
        let log = &self.holdings.get(&(prefix.provider, prefix.topic))?.log[..prefix.len];
        let entries = log.iter().map(|(hash, _)| *hash).collect();
        Some((prefix.provider, prefix.topic, entries))
    }

    pub(crate) fn has_lost_disk(&self, node: NodeIndex) -> bool {
        self.disks[node] > 0
    }

    pub(crate) fn wiped(&mut self, node: NodeIndex) {
        self.disks[node] += 1;
        self.history.wiped(node);
        self.rosters.wiped(node, self.history.is_archive(node));
        self.truth.wiped(node);
        self.departures.forgets(node, |_| false);
        self.holdings.retain(|(of, _), _| *of != node);
        self.acknowledged.retain(|(of, _), _| *of != node);
        self.grants.retain(|(of, _), _| *of != node);
        // Its snapshots point into the log that was just discarded.
        self.snapshots.retain(|_, prefix| prefix.provider != node);
    }
}
