//! Retracts messages, and checks that their text leaves every node (`RET-5`, `VAL-5`).

use osier_core::{EntryHash, Kind, Note, Retraction};
use osier_session::{Lsn, ScreenPart, saved_entries};
use osier_sync::{CommandId, Commit};

use super::World;
use crate::{
    check::value::ValueLog,
    disk::{read_log, read_quarantine},
    event::NodeIndex,
};

impl World {
    pub fn retract(&mut self, node: NodeIndex, topic: usize, target: EntryHash) {
        self.write_retraction(node, topic, target);
    }

    pub(super) fn write_retraction(
        &mut self,
        node: NodeIndex,
        topic: usize,
        target: EntryHash,
    ) -> Option<CommandId> {
        let record = Retraction::new(target).to_bytes();
        self.write(node, topic, Kind::RETRACTION, vec![vec![record.into()]])
    }

    /// Retracts one of the stored messages or values that the node may retract, counting from the latest.
    pub(super) fn retract_any(&mut self, node: NodeIndex, topic: usize, choice: usize) {
        if !self.is_awake(node) {
            return;
        }
        let authors = self.authors_at(node, topic);
        let mut log = read_log(&*self.view(node, topic), Lsn::START);
        log.retain(|_, entry| {
            [Kind::APPLICATION, Kind::VALUE].contains(&entry.header().kind())
                && authors.may_retract(self.node_id(node), entry.signer())
        });
        if let Some(target) = log.values().nth_back(choice % log.len().max(1)) {
            self.retract(node, topic, target.hash());
        }
    }

    /// An entry whose text returns moves in the log, like one that has arrived without it (`CLO-17`).
    pub(super) fn note_reinstated(&mut self, node: NodeIndex, commit: &Commit) {
        for note in &commit.notes {
            let view = || self.nodes[node].storage.view(commit.topic);
            let messages: Vec<EntryHash> = match note {
                Note::Reinstated(message) => vec![*message],
                Note::Dismissed(device) => read_quarantine(&*view())
                    .values()
                    .filter(|entry| entry.signer() == *device)
                    .filter_map(|entry| Some(Retraction::of(entry)?.target()))
                    .collect(),
                _ => continue,
            };
            for entry in read_log(&*view(), Lsn::START).values() {
                if Retraction::targets_for(entry).any(|(target, _)| messages.contains(&target)) {
                    self.checks.textless.insert((node, entry.hash()));
                }
            }
        }
    }

    /// Says which of `nodes` has text that is retracted at another, which it trusts as an archive.
    pub fn unerased(&self, nodes: &[NodeIndex], topic: usize) -> Option<String> {
        for node in nodes {
            let mut log = read_log(&*self.view(*node, topic), Lsn::START);
            log.retain(|_, entry| entry.has_all_text());
            let mut set_aside = read_quarantine(&*self.view(*node, topic));
            set_aside.retain(|_, entry| entry.has_all_text());
            let saved = saved_entries(&*self.view(*node, topic), ScreenPart::All);
            let mut saved = saved.expect("memory can be read");
            saved.retain(|entry| entry.has_all_text());
            let mut archives = self.archives_trusted_by(*node, topic);
            archives.retain(|archive| nodes.contains(archive));
            for archive in archives {
                let view = self.view(archive, topic);
                let history = read_log(&*view, Lsn::START);
                let values = ValueLog::of(
                    self.authorship(archive, self.topic(topic)),
                    history.values(),
                );
                let known = set_aside
                    .values()
                    .filter(|entry| view.holds(&entry.hash()).expect("memory can be read"));
                for entry in log.values().chain(known).chain(&saved) {
                    if values.retracts(entry)
                        || view.is_retracted(entry).expect("memory can be read")
                    {
                        let hash = entry.hash();
                        return Some(format!("n{node} keeps {hash:?}, retracted at n{archive}"));
                    }
                }
            }
        }
        None
    }
}
