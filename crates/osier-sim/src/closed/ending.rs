//! The end of a run: the faults stop, people repair what waits for them, and the promises about a space at rest are
//! checked.

use std::sync::Arc;

use osier_core::{EntryHash, RecordHash, TopicId};
use osier_roster::{Handover, Log};
use osier_sync::{Removal, RosterCommand};

use super::{
    Club,
    host::{Host, Kind},
    people::{FOUNDER, SERVERS},
    promises::{reads, writes},
};
use crate::{clock::SEC, event::NodeIndex};

impl Club {
    pub(super) fn end(&mut self) {
        let steps: [fn(&mut Self); 5] = [
            Self::calm,
            Self::repair,
            Self::check_agreement,
            Self::check_durability,
            Self::check_newcomer,
        ];
        for step in steps {
            if !self.promises.is_broken() {
                step(self);
            }
        }
    }

    fn calm(&mut self) {
        trace!(self, 0, "the faults stop");
        self.people.disk_failures_per_mille = 0;
        self.net.heal_all();
        for node in 0..self.hosts.len() {
            if self.hosts[node].is_stolen {
                self.hosts[node].is_gone = true;
                self.crash(node);
            }
            self.start(node);
        }
        self.run_until(40 * SEC, |club| club.promises.unanswered().is_none());
        if let Some(command) = self.promises.unanswered() {
            self.fail(format!("progress: {command:?} has no answer"));
        }
        self.run_for(8 * SEC);
    }

    /// Only a lost store may need a person. The owner then names a server again, and declares the rest lost.
    fn repair(&mut self) {
        if !self.promises.has_lost_store {
            return;
        }
        let server = self.rng.index(SERVERS);
        for handover in [Handover::Skipped, Handover::DeclaredLost] {
            let term = self.term(server, handover);
            self.must(FOUNDER, term);
            self.run_for(8 * SEC);
            self.accept_losses();
        }
    }

    /// The user of each node that names a lost change goes on without it.
    fn accept_losses(&mut self) {
        for node in self.running_nodes() {
            let log = self.hosts[node].shown();
            if log.is_some_and(|log| !log.lost_records().is_empty()) {
                self.must(node, RosterCommand::AcceptLosses);
            }
        }
    }

    fn running_nodes(&self) -> Vec<NodeIndex> {
        (0..self.hosts.len())
            .filter(|node| self.hosts[*node].up.is_some())
            .collect()
    }

    /// The sequencer, and its roster.
    fn sequencer(&self) -> (NodeIndex, Arc<Log>) {
        // The founder's view, or the newcomer's once all others have gone.
        let mut shown = self.hosts[FOUNDER..].iter().filter_map(Host::shown);
        let log = shown.next().expect("a member is running");
        let named = log.latest_sequencer().node;
        let node = self.index_of(named).expect("a server");
        (
            node,
            Arc::clone(self.hosts[node].shown().expect("it has signed a term")),
        )
    }

    /// What a node shows of a topic, if that is proven.
    fn proven(&self, node: NodeIndex, topic: TopicId) -> Option<Vec<(EntryHash, Option<Removal>)>> {
        let screens = &self.hosts[node].up.as_ref()?.screens;
        let screen = screens
            .iter()
            .find(|screen| screen.topic == topic && screen.last.unproven.is_none())?;
        // A device that may not write any more still shows what the cut has left pending.
        let counted = screen
            .last
            .messages
            .iter()
            .filter(|message| !message.is_pending);
        Some(
            counted
                .map(|message| (message.hash(), message.removed))
                .collect(),
        )
    }

    fn disagreement(&self) -> Option<String> {
        let (sequencer, log) = self.sequencer();
        for node in self.running_nodes() {
            let id = self.hosts[node].id;
            let head = self.hosts[node].shown().map(|log| log.roster().head());
            let is_listed = reads(log.roster(), self.ticket.topic(), id);
            if is_listed && head != Some(log.roster().head()) {
                return Some(format!("n{node} has another roster than n{sequencer}"));
            }
            for topic in log.roster().topics().keys().copied() {
                let shown = self.proven(node, topic);
                if !reads(log.roster(), topic, id) {
                    if shown.is_some() {
                        return Some(format!(
                            "n{node} was removed from {topic:?}, and has not been told"
                        ));
                    }
                } else if shown.is_none() || shown != self.proven(sequencer, topic) {
                    return Some(self.difference([node, sequencer], topic));
                }
            }
        }
        None
    }

    /// Describes two screens, with the messages that only one of them has settled.
    fn difference(&self, nodes: [NodeIndex; 2], topic: TopicId) -> String {
        let settled = nodes.map(|node| self.proven(node, topic));
        let counts = settled.each_ref().map(|shown| shown.as_ref().map(Vec::len));
        let mut lines = vec![format!("n{nodes:?} show {counts:?} messages of {topic:?}")];
        for (node, other) in [(nodes[0], &settled[1]), (nodes[1], &settled[0])] {
            let screens = self.hosts[node].up.iter().flat_map(|up| &up.screens);
            let screens = screens.filter(|screen| screen.topic == topic);
            for message in screens.flat_map(|screen| &screen.last.messages) {
                let (hash, is_pending) = (message.hash(), message.is_pending);
                let is_lacking = |other: &Vec<_>| !other.contains(&(hash, message.removed));
                if other.as_ref().is_some_and(is_lacking) {
                    let author = self.index_of(message.author());
                    lines.push(format!(
                        "n{node} has {hash:?} by n{author:?}, pending: {is_pending}"
                    ));
                }
            }
        }
        lines.join("\n  ")
    }

    fn check_agreement(&mut self) {
        let agrees = |club: &Self| club.disagreement().is_none();
        if !self.run_until(120 * SEC, agrees) && self.promises.has_lost_store {
            // A device whose own removal was lost names that only after the repair.
            self.accept_losses();
            self.run_until(30 * SEC, agrees);
        }
        if let Some(what) = self.disagreement() {
            self.fail(format!("agreement: {what}"));
        }
    }

    fn check_durability(&mut self) {
        let (sequencer, log) = self.sequencer();
        self.promises.tally.moves += u64::from(sequencer != 0 && !self.promises.has_lost_store);
        if self.promises.has_lost_store {
            return;
        }
        if self
            .promises
            .acknowledged()
            .iter()
            .any(|record| !log.contains(*record))
        {
            return self.fail("reset: an acknowledged change is gone".to_owned());
        }
        for (hash, (topic, author)) in self.promises.confirmed.clone() {
            if self.promises.rolled_back.contains(&author) {
                continue;
            }
            if !self.hosts[sequencer]
                .storage
                .view(topic)
                .holds(&hash)
                .expect("memory can be read")
            {
                return self.fail(format!(
                    "durability: n{author} was told that {hash:?} is not pending, and it is gone"
                ));
            }
            self.promises.tally.messages_kept +=
                u64::from(!writes(log.roster(), topic, self.hosts[author].id));
        }
    }

    /// With only archives online, a valid link leads to a proven first screen, and an expired one is refused.
    fn check_newcomer(&mut self) {
        // Another device of the owner may have removed the first.
        let first = RecordHash::first_of(self.ticket.topic());
        let recovery = (self.people.owner_key.clone(), first);
        let rejoin = self.join_with(FOUNDER, &recovery);
        self.must(FOUNDER, rejoin);
        let valid = self.invite_for_all(FOUNDER, None);
        let expired = self.invite_for_all(FOUNDER, Some(1_000));
        for node in FOUNDER..self.hosts.len() {
            self.hosts[node].is_gone = true;
            self.crash(node);
        }
        self.run_for(4 * SEC);
        let newcomer = self.add_host(Kind::Light);
        let late = self.join_with(newcomer, &expired);
        match self.attempt(newcomer, late) {
            Err(error) if error.contains("expired") => {}
            other => self.fail(format!("progress: an expired link ends in {other:?}")),
        }
        let join = self.join_with(newcomer, &valid);
        self.must(newcomer, join);
        if self.promises.is_broken() {
            return;
        }
        self.run_until(10 * SEC, |club| club.disagreement().is_none());
        if let Some(what) = self.disagreement() {
            self.fail(format!("progress: {what}"));
        }
    }
}
