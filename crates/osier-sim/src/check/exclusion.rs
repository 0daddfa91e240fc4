//! What a removal from a closed space means. The device gets nothing more, nothing that it signs later is shown as
//! proven, and what it was told is not pending stays.

use std::collections::BTreeMap;

use osier_core::{EntryHash, KeyCache, NodeId, RecordHash, TopicId};
use osier_roster::{Exchange, Log};
use osier_session::{Message, encode_frame};
use osier_sync::Composition;

use super::roster::{reads, writes};
use crate::{
    check::liveness::Core, clock::Time, disk::read_quarantine, event::NodeIndex, world::World,
};

/// Begins every text, so that it can be found in any frame.
const MARK: &str = "<text ";

const NUMBER_DIGITS: usize = 6;

#[derive(Debug, Default)]
pub(super) struct Exclusion {
    /// The topic of each text and when it was written, by its number.
    texts: Vec<(TopicId, Time)>,
    /// The entries that their author's node has reported as not pending.
    confirmed: BTreeMap<EntryHash, (TopicId, NodeIndex)>,
}

/// Something that leaves a node.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Sent<'a> {
    Gossip(&'a [u8]),
    /// A node's first frame in a stream for entries.
    First(&'a Message),
    Further(&'a Message),
}

impl Exclusion {
    /// The topic and the time of each text among some bytes.
    fn texts_in<'a>(&'a self, bytes: &'a [u8]) -> impl Iterator<Item = (TopicId, Time)> + 'a {
        let windows = bytes.windows(MARK.len() + NUMBER_DIGITS);
        windows.filter_map(|window| {
            let digits = str::from_utf8(window.strip_prefix(MARK.as_bytes())?).ok()?;
            self.texts.get(digits.parse::<usize>().ok()?).copied()
        })
    }
}

impl World {
    /// A text that no other call returns.
    pub(crate) fn new_text(&mut self, author: NodeIndex, topic: usize) -> String {
        let topic = self.topic(topic);
        let texts = &mut self.checks.exclusion.texts;
        texts.push((topic, self.now));
        format!("{MARK}{:0NUMBER_DIGITS$}> n{author}", texts.len() - 1)
    }

    /// Whether `node` knows that `peer` may not read the topic.
    pub(crate) fn excludes(&self, node: NodeIndex, peer: NodeId, topic: TopicId) -> bool {
        let Some(shown) = self.roster(node) else {
            return false;
        };
        // An application hears of a new member a moment after the store does.
        let stored = self.checks.rosters.stored(node).unwrap_or(shown);
        [shown, stored]
            .iter()
            .all(|log| !reads(log.roster(), topic, peer))
    }

    pub(crate) fn check_sent(
        &mut self,
        (from, to): (NodeIndex, NodeIndex),
        topic: TopicId,
        sent: Sent<'_>,
    ) {
        let Some(shown) = self.roster(from) else {
            return;
        };
        let peer = self.node_id(to);
        let is_excluded = |topic: TopicId| self.excludes(from, peer, topic);
        let has_excluded_text = |bytes: &[u8]| {
            self.checks
                .exclusion
                .texts_in(bytes)
                .any(|(of, _)| is_excluded(of))
        };
        // An application hears of a term a moment after the store does.
        let stored = self.checks.rosters.stored(from).unwrap_or(shown);
        let is_successor = |log: &Log| {
            log.latest_sequencer().node == peer && log.was_sequencer(self.node_id(from))
        };
        let leak = match sent {
            Sent::First(Message::Refuse(_)) => None,
            // A former server offers its entries to the present one, and hears only which of them are wanted.
            Sent::First(Message::Want(_)) if self.checks.rosters.has_had_server(peer) => None,
            _ if is_successor(shown) || is_successor(stored) => None,
            Sent::Gossip(bytes) => {
                (is_excluded(topic) || has_excluded_text(bytes)).then_some("gossip")
            }
            Sent::First(message) => is_excluded(topic).then_some(message.name()),
            Sent::Further(Message::Roster(part)) => {
                // The owner has named that server, which gets what its term has dropped.
                let is_leak = is_excluded(topic)
                    && shown.latest_sequencer().node != peer
                    && !self.is_entitled(from, to, shown.roster())
                    && has_record_after_removal(&part.bytes, shown, topic, peer);
                is_leak.then_some("records")
            }
            Sent::Further(message) => has_excluded_text(&encode_frame(message)).then_some("text"),
        };
        if let Some(what) = leak {
            self.fail(format!(
                "exclusion: n{from} sends {what} of {topic:?} to n{to}"
            ));
        }
    }

    pub(crate) fn check_authors(&mut self, node: NodeIndex, topic: TopicId, shown: &Composition) {
        let Some(log) = self.roster(node).filter(|_| shown.unproven.is_none()) else {
            return;
        };
        // The newest text of each author. One is shown its own pending messages, marked as such.
        let mut newest: BTreeMap<NodeId, Time> = BTreeMap::new();
        for message in shown.messages.iter().filter(|message| !message.is_pending) {
            for (_, written) in self
                .checks
                .exclusion
                .texts_in(message.text().unwrap_or_default().as_bytes())
            {
                let time = newest.entry(message.author()).or_default();
                *time = written.max(*time);
            }
        }
        let forbidden = newest
            .into_iter()
            .find(|(author, written)| self.was_removed_before(log, topic, *author, *written));
        if let Some(author) = forbidden.and_then(|(author, _)| self.index_of(author)) {
            self.fail(format!(
                "agreement: n{node} shows as proven what n{author} has signed after its removal"
            ));
        }
    }

    fn was_removed_before(&self, log: &Log, topic: TopicId, author: NodeId, time: Time) -> bool {
        let Some(removal) = removal_of(log, topic, author) else {
            return false;
        };
        // The provider may know that it was admitted again.
        let is_back = |other: &Log| {
            other.contains(removal) && removal_of(other, topic, author) != Some(removal)
        };
        let rosters = &self.checks.rosters;
        rosters.first_shown(removal) < time
            && !rosters.has_taken(author)
            && !rosters.all_stored().any(|other| is_back(other))
    }

    pub(crate) fn note_confirmed(
        &mut self,
        node: NodeIndex,
        topic: TopicId,
        entries: &[EntryHash],
    ) {
        // A thief's program discards the roster's records, and so may ask a former server.
        if !self.is_stolen(node)
            && self
                .roster(node)
                .is_some_and(|log| writes(log.roster(), topic, self.node_id(node)))
        {
            let confirmed = entries.iter().map(|hash| (*hash, (topic, node)));
            self.checks.exclusion.confirmed.extend(confirmed);
        }
    }

    /// Says what the sequencer of a space at rest lacks, although somebody was told that it is safe. Once a server was lost,
    /// it owes what some reader still has, and may leave a removed device's entry to the admins.
    pub(crate) fn lost_by_server(&self, core: &Core) -> Option<String> {
        let sequencer = core.nodes[0];
        let log = self.roster(sequencer)?;
        let has_lost_server = self.checks.rosters.has_lost_server();
        if !has_lost_server
            && self
                .checks
                .rosters
                .acknowledged()
                .any(|record| !log.contains(record))
        {
            return Some("reset: an acknowledged change is gone".to_owned());
        }
        let topic = self.topic(core.topic);
        let set_aside = |node: NodeIndex| read_quarantine(&*self.view(node, core.topic));
        for (hash, (of, author)) in &self.checks.exclusion.confirmed {
            let is_owed = *of == topic && !self.checks.is_discarded(hash);
            if !is_owed || self.checks.has(sequencer, topic, hash) {
                continue;
            }
            let device = self.node_id(*author);
            let holds = |node: &NodeIndex| {
                self.checks
                    .held(*node, topic)
                    .iter()
                    .any(|(_, held)| held == hash)
                    || set_aside(*node).contains_key(hash)
            };
            let is_left_to_admins = set_aside(sequencer).contains_key(hash)
                && log
                    .roster()
                    .set_aside(topic)
                    .any(|(named, ..)| named == device);
            let is_known = log.roster().author_of(device).is_some()
                || core
                    .nodes
                    .iter()
                    .any(|node| self.checks.rosters.has_shown_request(*node, device));
            let can_return = is_known && core.nodes.iter().any(holds);
            if !has_lost_server || can_return && !is_left_to_admins {
                return Some(format!(
                    "durability: n{author} was told that {hash:?} is not pending, and n{sequencer} lacks it"
                ));
            }
        }
        None
    }
}

fn has_record_after_removal(message: &[u8], log: &Log, control: TopicId, peer: NodeId) -> bool {
    let Ok(Exchange::Records { records, .. }) = Exchange::parse(message, &mut KeyCache::new())
    else {
        return false;
    };
    if log.fork().is_some_and(|rival| records.contains(rival)) {
        return true;
    }
    let Some(at @ 1..) = log
        .records()
        .iter()
        .position(|record| Some(record) == records.last())
    else {
        return false;
    };
    let mut before = Log::found(log.records()[0].clone()).expect("it was valid");
    before.offer(&log.records()[..at]).expect("they were valid");
    !reads(before.roster(), control, peer)
}

/// The last record that has ended a device's writing in a topic. `None` if it writes there.
fn removal_of(log: &Log, topic: TopicId, device: NodeId) -> Option<RecordHash> {
    if writes(log.roster(), topic, device) {
        return None;
    }
    let mut replayed = Log::found(log.records()[0].clone()).expect("it was valid");
    let mut removal = None;
    for record in &log.records()[1..] {
        let has_written = writes(replayed.roster(), topic, device);
        replayed
            .offer(std::slice::from_ref(record))
            .expect("it was valid");
        if has_written && !writes(replayed.roster(), topic, device) {
            removal = Some(record.hash());
        }
    }
    removal
}
