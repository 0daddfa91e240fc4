//! "Away since" is a claim too: an archive was running when the other one went out of reach.
//!
//! A node may say so of an absence whose beginning it saw, or of which such a witness has told it.
//! That ends when it meets the archive again. Likewise, a disk that was wiped or restored needs a
//! witness of its own, since the new one does not answer for it.

use std::collections::BTreeMap;

use osier_core::TopicId;

use crate::{
    clock::{SEC, Time},
    event::NodeIndex,
};

/// The longest time that a link takes to time out, and a node to store that.
const NOTICED_WITHIN: Time = 20 * SEC;

/// A node in one of its topics.
pub(crate) type Observer = (NodeIndex, TopicId);

#[derive(Debug, Default)]
pub(crate) struct Departures {
    /// By observer and archive.
    knowledge: BTreeMap<(Observer, NodeIndex), Knowledge>,
    replaced_disks: Vec<ReplacedDisk>,
    /// The index of the replaced disk that a rollback has made a node's backup.
    backups: BTreeMap<NodeIndex, usize>,
}

/// A disk that was wiped or restored.
#[derive(Debug)]
pub(crate) struct ReplacedDisk {
    pub(crate) node: NodeIndex,
    pub(crate) at: Time,
    /// Whether any archive can have seen it go away, a person has given it up, or it is back.
    pub(crate) is_accounted_for: bool,
    /// The complete archives that were in sync with it then, and have stayed long enough to notice.
    pub(crate) witnesses: Vec<NodeIndex>,
    /// Those who had heard only of the node's earlier disks.
    pub(crate) unknown_to: Vec<Observer>,
}

#[derive(Debug, Default)]
struct Knowledge {
    /// The observer has met the archive, and has been running ever since.
    is_watching: bool,
    /// Since it last met the archive, it has seen it leave or has been told so.
    knows_departure: bool,
    /// When it last met an archive that it knew to have left.
    returned: Option<Time>,
    /// When the archive's disk was last replaced, if the observer was watching it, its operator gave it up, or it has been told so.
    known_replacement: Option<Time>,
    /// When the archive signed the latest checkpoint that the observer has got.
    last_heard: Time,
}

impl Departures {
    pub(crate) fn met(&mut self, observer: Observer, archive: NodeIndex, now: Time) {
        let knowledge = self.knowledge.entry((observer, archive)).or_default();
        knowledge.is_watching = true;
        if std::mem::take(&mut knowledge.knows_departure) {
            knowledge.returned = Some(now);
        }
    }

    /// An archive meets the disk that `archive` had at `signed`. If that has gone meanwhile, it was watched until then.
    pub(crate) fn met_disk(&mut self, archive: NodeIndex, signed: Time) {
        let mut disks = self.replaced_disks.iter_mut();
        if let Some(disk) = disks.find(|disk| disk.node == archive && disk.at > signed) {
            disk.is_accounted_for = true;
        }
    }

    pub(crate) fn lost_link(&mut self, observer: Observer, archive: NodeIndex) {
        let knowledge = self.knowledge.entry((observer, archive)).or_default();
        knowledge.knows_departure |= knowledge.is_watching;
    }

    /// Another archive, or a person, says that `archive` is gone.
    pub(crate) fn told(&mut self, observer: Observer, archive: NodeIndex) {
        let knowledge = self.knowledge.entry((observer, archive)).or_default();
        knowledge.knows_departure = true;
    }

    /// The observer gets a checkpoint that `archive` has signed at this time.
    pub(crate) fn heard(&mut self, observer: Observer, archive: NodeIndex, signed: Time) {
        let knowledge = self.knowledge.entry((observer, archive)).or_default();
        knowledge.last_heard = knowledge.last_heard.max(signed);
    }

    /// A witness says that a disk of `archive` went away at this time. To an observer that knows of no
    /// later disk, that is the archive's departure.
    pub(crate) fn told_of_disk(&mut self, observer: Observer, archive: NodeIndex, replaced: Time) {
        let knowledge = self.knowledge.entry((observer, archive)).or_default();
        knowledge.knows_departure |= knowledge.last_heard < replaced;
        knowledge.known_replacement = knowledge.known_replacement.max(Some(replaced));
    }

    /// The archives whose disks `observer` has seen go away or was told of, and when. It may never have lost the link.
    pub(crate) fn replacements_known_to(&self, observer: Observer) -> Vec<(NodeIndex, Time)> {
        let all = self
            .knowledge
            .range((observer, 0)..=(observer, NodeIndex::MAX));
        let seen = all
            .filter_map(|((_, archive), knowledge)| Some((*archive, knowledge.known_replacement?)));
        seen.collect()
    }

    /// A node stops or sleeps.
    pub(crate) fn looks_away(&mut self, node: NodeIndex, now: Time) {
        self.stops_witnessing(node, now);
        for knowledge in self.knowledge_of(node) {
            knowledge.is_watching = false;
        }
    }

    /// A node will not notice the disks that have only just gone.
    pub(crate) fn stops_witnessing(&mut self, node: NodeIndex, now: Time) {
        for disk in &mut self.replaced_disks {
            if now < disk.at + NOTICED_WITHIN {
                disk.witnesses.retain(|witness| *witness != node);
            }
        }
    }

    /// A node's disk lacks the returns that `is_stored` rejects.
    pub(crate) fn forgets(&mut self, node: NodeIndex, is_stored: impl Fn(Time) -> bool) {
        for knowledge in self.knowledge_of(node) {
            knowledge.knows_departure |= knowledge.returned.is_some_and(|at| !is_stored(at));
        }
    }

    /// The archives that `observer` may list as away.
    pub(crate) fn known_to(&self, observer: Observer) -> Vec<NodeIndex> {
        let all = (observer, 0)..=(observer, NodeIndex::MAX);
        let known = self.knowledge.range(all);
        let known = known.filter(|(_, knowledge)| knowledge.knows_departure);
        known.map(|((_, archive), _)| *archive).collect()
    }

    /// `archives` are the nodes whose word counts.
    pub(crate) fn disk_replaced(
        &mut self,
        node: NodeIndex,
        now: Time,
        archives: &[NodeIndex],
        mut witnesses: Vec<NodeIndex>,
    ) {
        let mut knowledge = self.knowledge.iter();
        let is_accounted_for = knowledge.any(|(((observer, _), archive), knowledge)| {
            let can_know = knowledge.is_watching || knowledge.knows_departure;
            *archive == node && archives.contains(observer) && can_know
        });
        let previous = self.replaced_disks.iter().rfind(|disk| disk.node == node);
        let in_use_since = previous.map_or(0, |disk| disk.at);
        let mut unknown_to = Vec::new();
        for ((observer, archive), knowledge) in &mut self.knowledge {
            if *archive == node && knowledge.is_watching {
                knowledge.known_replacement = Some(now);
            }
            if *archive == node && knowledge.last_heard < in_use_since {
                unknown_to.push(*observer);
            }
        }
        // Until its link times out, a node that is cut off still takes itself to be in sync, but with an earlier disk.
        witnesses.retain(|witness| {
            let mut all = self.knowledge.iter();
            all.any(|(((observer, _), archive), knowledge)| {
                (observer, *archive) == (witness, node) && knowledge.last_heard >= in_use_since
            })
        });
        self.replaced_disks.push(ReplacedDisk {
            node,
            at: now,
            is_accounted_for,
            witnesses,
            unknown_to,
        });
    }

    /// The disk that was replaced last is now its node's backup.
    pub(crate) fn kept_as_backup(&mut self, node: NodeIndex) {
        self.backups.insert(node, self.replaced_disks.len() - 1);
    }

    pub(crate) fn backup_overwritten(&mut self, node: NodeIndex) {
        self.backups.remove(&node);
    }

    /// A node runs on its backup again. If that is a replaced disk, nothing has gone with it.
    pub(crate) fn backup_returned(&mut self, node: NodeIndex) {
        if let Some(disk) = self.backups.remove(&node) {
            self.replaced_disks[disk].is_accounted_for = true;
        }
    }

    /// A person gives up the disks that have been replaced so far.
    pub(crate) fn declared(&mut self, observer: Observer) {
        for disk in &mut self.replaced_disks {
            disk.is_accounted_for = true;
            // That outlasts a meeting with the archive's next disk.
            self.knowledge
                .entry((observer, disk.node))
                .or_default()
                .known_replacement = Some(disk.at);
        }
    }

    /// A person restores an archive that knows of no other, and so gives up its own earlier disks.
    pub(crate) fn restored_alone(&mut self, node: NodeIndex) {
        for disk in &mut self.replaced_disks {
            disk.is_accounted_for |= disk.node == node;
        }
    }

    pub(crate) fn replaced_disks(&self) -> &[ReplacedDisk] {
        &self.replaced_disks
    }

    fn knowledge_of(&mut self, node: NodeIndex) -> impl Iterator<Item = &mut Knowledge> {
        let all = self.knowledge.iter_mut();
        let own = all.filter(move |(((observer, _), _), _)| *observer == node);
        own.map(|(_, knowledge)| knowledge)
    }
}

#[cfg(test)]
mod tests {
    use osier_core::testing::topic;

    use super::*;

    #[test]
    fn each_absence_needs_a_witness_of_its_own() {
        let mut departures = Departures::default();
        let observer = (0, topic());
        departures.met(observer, 1, 10);
        departures.lost_link(observer, 1);
        assert_eq!(departures.known_to(observer), [1]);

        departures.met(observer, 1, 20);
        departures.looks_away(0, 30);
        departures.lost_link(observer, 1);
        assert!(departures.known_to(observer).is_empty());
    }

    #[test]
    fn a_replaced_disk_says_nothing_of_the_next_one() {
        let mut departures = Departures::default();
        let [witness, absent, informed] = [0, 2, 3].map(|node| (node, topic()));
        departures.met(witness, 1, 10);
        departures.disk_replaced(1, 20, &[0], Vec::new());
        assert_eq!(departures.replacements_known_to(witness), [(1, 20)]);
        assert!(departures.replacements_known_to(absent).is_empty());

        departures.heard(absent, 1, 15);
        departures.heard(informed, 1, 25);
        for observer in [absent, informed] {
            departures.told_of_disk(observer, 1, 20);
        }
        assert_eq!(departures.known_to(absent), [1]);
        assert!(departures.known_to(informed).is_empty());
        assert_eq!(departures.replacements_known_to(informed), [(1, 20)]);
    }

    #[test]
    fn only_the_very_disk_that_returns_is_accounted_for() {
        for is_overwritten in [false, true] {
            let mut departures = Departures::default();
            departures.disk_replaced(1, 10, &[0], Vec::new());
            departures.disk_replaced(1, 20, &[0], Vec::new());
            departures.kept_as_backup(1);
            if is_overwritten {
                departures.backup_overwritten(1);
            }
            departures.backup_returned(1);
            let disks = departures.replaced_disks();
            assert!(!disks[0].is_accounted_for);
            assert_eq!(disks[1].is_accounted_for, !is_overwritten);
        }
    }

    #[test]
    fn hearing_of_one_disk_is_not_hearing_of_the_next() {
        let mut departures = Departures::default();
        let [absent, informed] = [2, 3].map(|node| (node, topic()));
        departures.heard(absent, 1, 5);
        departures.disk_replaced(1, 10, &[0], Vec::new());
        departures.heard(informed, 1, 15);
        departures.disk_replaced(1, 20, &[0], Vec::new());
        let disks = departures.replaced_disks();
        assert!(disks[0].unknown_to.is_empty());
        assert_eq!(disks[1].unknown_to, [absent]);
    }

    #[test]
    fn nobody_witnesses_the_end_of_a_disk_that_it_has_never_heard_of() {
        let mut departures = Departures::default();
        let [cut_off, informed] = [2, 3].map(|node| (node, topic()));
        departures.heard(cut_off, 1, 5);
        departures.heard(informed, 1, 5);
        departures.disk_replaced(1, 10, &[2, 3], vec![2, 3]);
        departures.heard(informed, 1, 15);
        departures.disk_replaced(1, 20, &[2, 3], vec![2, 3]);
        let disks = departures.replaced_disks();
        assert_eq!(disks[0].witnesses, [2, 3]);
        assert_eq!(disks[1].witnesses, [3]);
    }

    #[test]
    fn a_handshake_that_outlives_its_disk_accounts_for_that_disk_alone() {
        let mut departures = Departures::default();
        for at in [10, 20, 30] {
            departures.disk_replaced(1, at, &[0], Vec::new());
        }
        departures.met_disk(1, 15);
        let disks = departures.replaced_disks().iter();
        let accounted: Vec<bool> = disks.map(|disk| disk.is_accounted_for).collect();
        assert_eq!(accounted, [false, true, false]);
    }

    #[test]
    fn a_declaration_excuses_no_later_disk() {
        let mut departures = Departures::default();
        departures.disk_replaced(1, 10, &[0], Vec::new());
        departures.declared((0, topic()));
        departures.disk_replaced(1, 20, &[0], Vec::new());
        assert!(departures.replaced_disks()[0].is_accounted_for);
        assert!(!departures.replaced_disks()[1].is_accounted_for);
    }
}
