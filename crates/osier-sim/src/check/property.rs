//! The property of "complete", checked against every disk and not against the rules.
//!
//! When a node reports complete, it holds every entry that was durable on any trusted archive when
//! its proof began, and everything that any trusted archive has announced to it. It holds their
//! text too, unless it dropped that itself or reports it as withheld. There are two exceptions:
//! entries that an archive listed as away took after its `since`, and entries that a person
//! declared lost. `complete_until` and `as_of` are the same claim about an earlier time.
//!
//! A topic's owner may choose a rule that asks for agreement, so that one liar cannot block it.
//! Under such a rule, the archives that confirm the claim outvote the announcements of fewer that
//! are away.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{EntryHash, Timestamp, TopicId};
use osier_session::{Lsn, Mark};

use super::{Checks, exemption::Exemption};
use crate::{
    clock::{SEC, Time},
    event::NodeIndex,
};

/// How long a node may take to store an announcement. A crash before that erases it.
const REMEMBERED_AFTER: Time = 5 * SEC;

/// What really happened.
#[derive(Debug, Default)]
pub(crate) struct Truth {
    /// When each entry became durable on each node's present disk.
    taken: BTreeMap<(NodeIndex, TopicId), BTreeMap<EntryHash, Moment>>,
    /// The nodes that have stored each entry, on any of their disks.
    holders: BTreeSet<(EntryHash, NodeIndex)>,
    /// When each entry first became durable anywhere.
    written: BTreeMap<EntryHash, Time>,
    /// When an entry that had arrived without its text gained it, or one that was removed came back.
    filled: BTreeMap<(NodeIndex, EntryHash), Time>,
    /// By receiver: the archive, an entry that it announced, and when that first arrived.
    announced: BTreeMap<(NodeIndex, TopicId), BTreeMap<(NodeIndex, EntryHash), Time>>,
    /// Entries that were not on the node where a person declared the history complete.
    declared_lost: BTreeSet<EntryHash>,
    /// The latest time that each node's wall clock has shown before a jump.
    clocks: BTreeMap<NodeIndex, Timestamp>,
}

#[derive(Debug, Clone, Copy)]
struct Moment {
    time: Time,
    /// The latest time that the node's wall clock had shown by then.
    wall: Timestamp,
}

/// What a node tells its application.
#[derive(Debug)]
pub(crate) struct Claim {
    pub(crate) node: NodeIndex,
    pub(crate) topic: TopicId,
    /// The last log position that the application has been given.
    pub(crate) upto: Lsn,
    /// For a claim about a range: the messages in it that the application lacks.
    pub(crate) lacking: Option<BTreeSet<EntryHash>>,
    /// Every other archive that the node trusts, and the time since which it is listed as away.
    pub(crate) archives: Vec<(NodeIndex, Option<Timestamp>)>,
    pub(crate) about: About,
    /// The nodes that agree on the claim. None, unless the topic's rule asks for agreement.
    pub(crate) votes: usize,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum About {
    /// The present. The application has been waiting for it since this time.
    Now { began: Time },
    /// This time, as each archive's clock showed it.
    Earlier(Timestamp),
}

impl Truth {
    pub(crate) fn took(
        &mut self,
        (node, topic): (NodeIndex, TopicId),
        hash: EntryHash,
        time: Time,
        wall: Timestamp,
    ) {
        let wall = wall.max(self.clocks.get(&node).copied().unwrap_or_default());
        let taken = self.taken.entry((node, topic)).or_default();
        if taken.contains_key(&hash) {
            self.filled.insert((node, hash), time);
        }
        taken.entry(hash).or_insert(Moment { time, wall });
        self.holders.insert((hash, node));
        self.written.entry(hash).or_insert(time);
    }

    pub(crate) fn written(&self, hash: &EntryHash) -> Option<Time> {
        self.written.get(hash).copied()
    }

    pub(crate) fn holders(&self, hash: &EntryHash) -> impl Iterator<Item = NodeIndex> + use<'_> {
        let holders = self.holders.range((*hash, 0)..=(*hash, NodeIndex::MAX));
        holders.map(|(_, node)| *node)
    }

    pub(crate) fn filled(&mut self, node: NodeIndex, hash: EntryHash, time: Time) {
        self.filled.insert((node, hash), time);
    }

    /// Whether a node gained an entry's text only at or after `time`.
    pub(crate) fn was_filled_since(&self, node: NodeIndex, hash: EntryHash, time: Time) -> bool {
        self.filled.get(&(node, hash)).is_some_and(|at| *at >= time)
    }

    /// Records a clock's reading before it is set.
    pub(crate) fn clock_showed(&mut self, node: NodeIndex, wall: Timestamp) {
        let latest = self.clocks.entry(node).or_default();
        *latest = wall.max(*latest);
    }

    pub(crate) fn announced(
        &mut self,
        (node, topic): (NodeIndex, TopicId),
        archive: NodeIndex,
        entries: impl Iterator<Item = EntryHash>,
        now: Time,
    ) {
        let announced = self.announced.entry((node, topic)).or_default();
        for hash in entries {
            announced.entry((archive, hash)).or_insert(now);
        }
    }

    /// A node stops, and forgets what it has not stored.
    fn stopped(&mut self, node: NodeIndex, is_stored: impl Fn(Time) -> bool) {
        for ((of, _), announced) in &mut self.announced {
            announced.retain(|_, heard| *of != node || is_stored(*heard));
        }
    }

    /// A node stops trusting an archive, or loses its disk, and with that what it was told.
    pub(crate) fn forgot(&mut self, node: NodeIndex, archive: Option<NodeIndex>) {
        for ((of, _), announced) in &mut self.announced {
            announced
                .retain(|(by, _), _| *of != node || archive.is_some_and(|archive| archive != *by));
        }
    }

    pub(super) fn wiped(&mut self, node: NodeIndex) {
        self.taken.retain(|(of, _), _| *of != node);
        self.forgot(node, None);
    }

    /// Whether a node's disk had an entry before `time`.
    pub(crate) fn had(&self, of: (NodeIndex, TopicId), hash: &EntryHash, time: Time) -> bool {
        let taken = self.taken.get(&of).and_then(|taken| taken.get(hash));
        taken.is_some_and(|moment| moment.time < time)
    }
}

impl Checks {
    /// A person gives up everything that `node` lacks.
    pub(crate) fn declared(&mut self, node: NodeIndex, topic: TopicId) {
        let lacking = self
            .known
            .keys()
            .filter(|hash| self.topic_of(hash) == Some(topic) && !self.has(node, topic, hash));
        let lacking: Vec<EntryHash> = lacking.copied().collect();
        self.truth.declared_lost.extend(lacking);
        self.departures.declared((node, topic));
        self.gave_up_archives(node, topic);
    }

    pub(super) fn gave_up_archives(&mut self, node: NodeIndex, topic: TopicId) {
        for archive in 0..self.lies.len() {
            self.departures.told((node, topic), archive);
        }
    }

    /// A node stops. Its disk has been failing until `healthy_since`.
    pub(crate) fn loses_memory(&mut self, node: NodeIndex, now: Time, healthy_since: Time) {
        let is_stored = |heard: Time| {
            heard.max(healthy_since).saturating_add(REMEMBERED_AFTER) < now
                || !self.exemptions.grant(Exemption::UnstoredNews)
        };
        self.truth.stopped(node, is_stored);
        self.departures.looks_away(node, now);
        self.departures.forgets(node, is_stored);
    }

    /// Every message that any node has stored.
    pub(crate) fn messages(&self, topic: TopicId) -> impl Iterator<Item = (EntryHash, Mark)> {
        let known = self
            .known
            .iter()
            .filter(move |(_, info)| info.topic == topic);
        known.filter_map(|(hash, info)| Some((*hash, info.mark?)))
    }

    /// Says why a claim is false, if it is.
    pub(crate) fn refutes(&self, claim: &Claim) -> Option<String> {
        let mut unheard = Vec::new();
        for (archive, since) in &claim.archives {
            if self.may_hide_entries(*archive) {
                continue;
            }
            if let Some(what) = self.lacks_durable(claim, *archive, *since) {
                return Some(what);
            }
            let Some(what) = self.lacks_announced(claim, *archive, *since) else {
                continue;
            };
            if since.is_none() {
                return Some(what);
            }
            unheard.push(what);
        }
        let is_outvoted = claim.votes > unheard.len();
        let first = unheard.into_iter().next();
        first.filter(|_| !(is_outvoted && self.excuses(Exemption::Outvoted)))
    }

    /// Says why a node that vouches for itself must not list its archives as away.
    pub(crate) fn refutes_departures(
        &self,
        claim: &Claim,
        away: &[(NodeIndex, Timestamp)],
    ) -> Option<String> {
        let known = self.departures.known_to((claim.node, claim.topic));
        let mut away = away
            .iter()
            .filter(|(archive, since)| *since > Timestamp::default() && !known.contains(archive));
        let (archive, _) = away.next()?;
        Some(format!("no running archive saw n{archive} go away"))
    }

    /// Says why a node must not ignore the earlier disk of an archive that it is in sync with.
    pub(crate) fn refutes_replacements(&self, claim: &Claim) -> Option<String> {
        let announced = self.truth.announced.get(&(claim.node, claim.topic))?;
        let mut replaced = self.departures.replaced_disks().iter();
        let unaccounted = replaced.find(|disk| {
            let mut heard = announced.iter();
            claim.archives.contains(&(disk.node, None))
                && !disk.is_accounted_for
                && !disk.unknown_to.contains(&(claim.node, claim.topic))
                && heard.any(|((by, _), at)| *by == disk.node && *at < disk.at)
        });
        let archive = unaccounted?.node;

        Some(format!(
            "no running archive saw the earlier disk of n{archive} go away"
        ))
    }

    fn lacks_durable(
        &self,
        claim: &Claim,
        archive: NodeIndex,
        since: Option<Timestamp>,
    ) -> Option<String> {
        let taken = self.truth.taken.get(&(archive, claim.topic))?;
        let is_claimed = |moment: &Moment| {
            let is_in_time = match claim.about {
                About::Now { began } => moment.time < began,
                About::Earlier(time) => moment.wall < time,
            };
            is_in_time && since.is_none_or(|since| moment.wall < since)
        };
        let mut claimed = taken.iter().filter(|(_, moment)| is_claimed(moment));
        let is_hearsay = since.is_some() || matches!(claim.about, About::Earlier(_));
        let (hash, _) = claimed.find(|(hash, _)| {
            self.is_missing(claim, hash) && !(is_hearsay && self.was_hidden_by_a_liar(hash))
        })?;
        Some(format!(
            "{hash:?} was durable on n{archive} and is not held"
        ))
    }

    /// An archive that is not listed as away was synced with after the proof began. What it has
    /// announced since then is newer than the proof.
    fn lacks_announced(
        &self,
        claim: &Claim,
        archive: NodeIndex,
        since: Option<Timestamp>,
    ) -> Option<String> {
        let About::Now { began } = claim.about else {
            return None;
        };
        let announced = self.truth.announced.get(&(claim.node, claim.topic))?;
        let mut claimed = announced
            .iter()
            .filter(|((by, _), heard)| *by == archive && (since.is_some() || **heard < began));
        let ((_, hash), _) = claimed.find(|((_, hash), _)| {
            self.is_missing(claim, hash) && !self.was_hidden_by_a_liar(hash)
        })?;
        Some(format!("n{archive} announced {hash:?}, which is not held"))
    }

    fn is_missing(&self, claim: &Claim, hash: &EntryHash) -> bool {
        let holdings = self.holdings.get(&(claim.node, claim.topic));
        let position = holdings.and_then(|holdings| holdings.at.get(hash));
        let is_lacking = match &claim.lacking {
            Some(lacking) => lacking.contains(hash),
            None => position.is_none_or(|position| *position > claim.upto),
        };
        is_lacking && !self.is_withdrawn_for(claim.node, hash) && !self.is_declared_lost(hash)
    }

    pub(super) fn is_declared_lost(&self, hash: &EntryHash) -> bool {
        self.truth.declared_lost.contains(hash) && self.excuses(Exemption::DeclaredLost)
    }
}
