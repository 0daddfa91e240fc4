//! The open roster streams, and what each peer is sent (`CLO-5`).
//!
//! A peer is sent only records that are durable, and only those that the roster permits it (`ROS-19`).

use std::collections::BTreeMap;

use osier_core::{Instant, LinkKey, NodeId, RecordHash, Timestamp};
use osier_roster::{Exchange, Handover, Log, Position, Recipient, Record, Refusal, Submission};

use crate::{context::Context, input::SessionKey, limit, output::Output, routes::Side};

#[derive(Debug, Default)]
pub(crate) struct Streams {
    open: BTreeMap<SessionKey, Stream>,
}

#[derive(Debug)]
pub(crate) struct Stream {
    peer: NodeId,
    opener: Opener,
    /// Kept here, because every event looks at it in every stream.
    enrolment: Enrolment,
    /// When it began, or last brought a message.
    heard: Instant,
    opened: Instant,
    /// Whether the peer has sent all that it had for this node, and that is stored.
    is_level: bool,
    /// Whether the peer may have something to be told.
    is_due: bool,
    /// What the peer has, or will have once all that was sent has arrived.
    theirs: Position,
    /// Whether it runs a release that cannot read an upgraded roster.
    is_outdated: bool,
    /// The link that the peer has proved.
    link: Option<LinkKey>,
    told: Told,
    /// The first part of a rival branch.
    branch: Vec<Record>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Opener {
    Peer,
    /// This node has opened it, and has proved this link.
    Own(Option<LinkKey>),
}

/// Whether the roster has a stream's peer as a live device or an archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Enrolment {
    Unlisted,
    Listed,
    /// It was removed during this stream. A link that stays open must not outlast that.
    Removed,
}

#[derive(Debug, Clone, Copy, Default)]
struct Told {
    position: bool,
    /// The last term in that position.
    term: Option<RecordHash>,
    fork: bool,
    /// Whether the peer was sent records that only its link permits.
    by_link: bool,
    /// The last term of each side when the peer was sent the branches that they have dropped, and whether
    /// this node was listed then. Its word counts for more once it is.
    dropped: Option<(RecordHash, RecordHash, bool)>,
}

impl Stream {
    /// A stream of this node's own begins with its position.
    pub(super) fn new(peer: NodeId, opener: Opener, log: Option<&Log>, now: Instant) -> Self {
        Self {
            peer,
            opener,
            enrolment: log.map_or(Enrolment::Unlisted, |log| {
                Enrolment::Unlisted.after(log, peer)
            }),
            heard: now,
            opened: now,
            is_level: false,
            is_due: false,
            theirs: Position::default(),
            is_outdated: false,
            link: None,
            told: Told {
                position: opener != Opener::Peer,
                term: last_term(log),
                fork: false,
                by_link: false,
                dropped: None,
            },
            branch: Vec::new(),
        }
    }

    /// Anybody with the ticket can read a term and submit it again, as to a server that has lost it. Its signature
    /// does not cover the handover, so a term that declares anything complete must come from the owner.
    pub(super) fn may_submit(&self, submission: &Submission) -> bool {
        let Submission::Term(term, handover) = submission else {
            return true;
        };
        if term.draft().continues.is_none() {
            return term.draft().owner.as_bytes() == self.peer.as_bytes();
        }
        *handover == Handover::Drained || self.link == Some(term.signer())
    }

    /// What a term has dropped goes to its sequencer, which makes good what it can (`ROS-23`).
    fn dropped_due(&mut self, log: &Log, me: NodeId) -> Vec<Exchange> {
        let roster = log.roster();
        let latest = log.latest_term().hash();
        let occasion = (roster.last_term(), latest, roster.lists(me));
        let is_of_use = !self.is_outdated && (roster.is_upgraded() || roster.last_term() != latest);
        if self.peer != log.latest_sequencer().node
            || !is_of_use
            || self.told.dropped.replace(occasion) == Some(occasion)
        {
            return Vec::new();
        }
        let branches = [log.superseded_by(&self.theirs)]
            .into_iter()
            .chain(log.dropped_branches());
        let whole = |records: &[Record]| Exchange::Records {
            records: records.to_vec(),
            is_last: true,
        };
        branches
            .filter(|records| !records.is_empty())
            .map(whole)
            .collect()
    }

    fn records_due(&mut self, log: &Log, permitted: &[Record], wall: Timestamp) -> Vec<Exchange> {
        let whole = |records: Vec<Record>| Exchange::Records {
            records,
            is_last: true,
        };
        let mut messages = Vec::new();
        let lacking = log.lacking_at(&self.theirs, permitted);
        if let Some(position) = lacking.last().and_then(|last| log.position_at(last.hash())) {
            self.theirs = position;
            messages.push(whole(lacking.to_vec()));
        }
        // A peer whose removal is the last record may have all of them too, but nothing of the other branch.
        let is_party = match self.enrolment {
            Enrolment::Listed => true,
            Enrolment::Unlisted => self
                .link
                .is_some_and(|link| log.roster().link_at(link, wall).is_ok()),
            Enrolment::Removed => false,
        };
        let rivals = log
            .rivals()
            .filter(|_| is_party && permitted.len() == log.records().len());
        if let Some(rivals) = rivals.filter(|_| !self.told.fork) {
            messages.extend(rivals.map(|record| whole(vec![record.clone()])));
        }
        self.told.fork = rivals.is_some();
        messages
    }

    /// Whether records may be on their way for a link that the roster has since closed.
    pub(super) fn outlives_link(&self, log: &Log) -> bool {
        let is_closed = |link| log.roster().open_link(link).is_err();
        self.told.by_link
            && self.enrolment == Enrolment::Unlisted
            && self.link.is_some_and(is_closed)
    }

    /// Whether the peer needs a new stream to get the latest record, because its link does not count in this one.
    pub(super) fn must_prove_link_again(&self, log: &Log) -> bool {
        self.enrolment == Enrolment::Removed
            && self.link.is_some()
            && log.records_for(Recipient::Node(self.peer)).len() < log.records().len()
    }

    pub(super) const fn note_message(&mut self, now: Instant) {
        self.heard = now;
    }

    pub(super) const fn set_proved_link(&mut self, link: Option<LinkKey>) {
        self.link = link;
    }

    pub(super) fn take_branch(&mut self) -> Vec<Record> {
        std::mem::take(&mut self.branch)
    }

    pub(super) const fn repeat_position(&mut self) {
        self.told.position = false;
        self.is_due = true;
    }

    /// The peer has sent all that it had for this node.
    pub(super) fn set_position(&mut self, position: Position) {
        self.is_outdated = position.is_outdated;
        self.theirs = position;
        self.is_level = true;
        self.is_due = true;
    }

    /// The peer has sent records up to `last`.
    pub(super) fn note_received(&mut self, log: &Log, last: &Record) {
        if !log.is_held_at(&self.theirs, last.hash())
            && let Some(position) = log.position_at(last.hash())
        {
            self.theirs = position;
        }
    }

    pub(super) const fn heard(&self) -> Instant {
        self.heard
    }

    pub(super) const fn is_due(&self) -> bool {
        self.is_due
    }

    pub(super) const fn is_level(&self) -> bool {
        self.is_level
    }

    pub(super) const fn enrolment(&self) -> Enrolment {
        self.enrolment
    }

    pub(super) const fn opened(&self) -> Instant {
        self.opened
    }

    pub(super) const fn opener(&self) -> Opener {
        self.opener
    }

    pub(super) const fn peer(&self) -> NodeId {
        self.peer
    }
}

impl Enrolment {
    fn after(self, log: &Log, peer: NodeId) -> Self {
        match (self, log.roster().lists(peer)) {
            (_, true) => Self::Listed,
            (Self::Unlisted, false) => Self::Unlisted,
            (Self::Listed | Self::Removed, false) => Self::Removed,
        }
    }
}

impl Streams {
    pub(super) fn get(&self, key: SessionKey) -> Option<&Stream> {
        self.open.get(&key)
    }

    pub(super) fn get_mut(&mut self, key: SessionKey) -> Option<&mut Stream> {
        self.open.get_mut(&key)
    }

    pub(super) fn contains(&self, key: SessionKey) -> bool {
        self.open.contains_key(&key)
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &Stream> {
        self.open.values()
    }

    pub(super) fn insert(&mut self, key: SessionKey, stream: Stream) {
        self.open.insert(key, stream);
    }

    pub(super) fn remove(&mut self, key: SessionKey) -> Option<Stream> {
        self.open.remove(&key)
    }

    pub(super) fn mark_all_due(&mut self) {
        for stream in self.open.values_mut() {
            stream.is_due = true;
        }
    }

    pub(super) fn follow(&mut self, log: &Log) {
        for stream in self.open.values_mut() {
            stream.enrolment = stream.enrolment.after(log, stream.peer);
        }
    }

    /// Keeps the first part of a rival branch until the rest comes. Returns `false` if there is no room for it.
    pub(super) fn hold_branch(&mut self, key: SessionKey, records: Vec<Record>) -> bool {
        let held = self.open.values().flat_map(|stream| &stream.branch);
        let fits =
            held.chain(&records).map(Record::size).sum::<usize>() <= limit::ROSTER_BRANCH_BYTES_MAX;
        if fits && let Some(stream) = self.open.get_mut(&key) {
            stream.branch = records;
        }
        fits
    }

    pub(super) fn is_outdated(&self, key: SessionKey) -> bool {
        self.open.get(&key).is_some_and(|stream| stream.is_outdated)
    }

    pub(super) fn matching(&self, matches: impl Fn(&Stream) -> bool) -> Vec<SessionKey> {
        let matching = self.open.iter().filter(|(_, stream)| matches(stream));
        matching.map(|(key, _)| *key).collect()
    }

    /// The newest stream in which a peer has sent all that it has.
    pub(super) fn level_stream(&self, peer: NodeId) -> Option<SessionKey> {
        self.matching(|stream| stream.peer == peer && stream.is_level)
            .pop()
    }

    /// The same, among those in which this node has proved a link.
    pub(super) fn level_stream_with(&self, peer: NodeId, link: LinkKey) -> Option<SessionKey> {
        let opener = Opener::Own(Some(link));
        self.matching(|stream| stream.peer == peer && stream.is_level && stream.opener == opener)
            .pop()
    }

    pub(super) fn inform(
        &mut self,
        key: SessionKey,
        log: Option<&Log>,
        heir: Option<NodeId>,
        cx: &mut Context<'_>,
    ) {
        let Some(stream) = self.open.get_mut(&key) else {
            return;
        };
        stream.is_due = false;
        let mut messages = Vec::new();
        let mut link = None;
        if let Some(log) = log {
            let (permitted, link_use) = permitted_records(log, stream, heir, cx);
            match link_use {
                LinkUse::Unused => {}
                LinkUse::Used => stream.told.by_link = true,
                LinkUse::Refused(refusal) => link = Some(refusal),
            }
            messages = stream.records_due(log, permitted, cx.wall);
            messages.extend(stream.dropped_due(log, cx.me));
        }
        let term = last_term(log);
        if !stream.told.position || stream.told.term != term {
            stream.told.position = true;
            stream.told.term = term;
            let position = position_for(log, stream.peer);
            messages.push(Exchange::Position { position, link });
        }
        for message in messages {
            self.send(key, message, cx);
        }
    }

    pub(super) fn send(&self, key: SessionKey, message: Exchange, cx: &mut Context<'_>) {
        if self.open.contains_key(&key) {
            let message = Box::new(message);
            cx.push(Output::Exchange { key, message });
        }
    }

    pub(super) fn assert_invariants(&self, cx: &Context<'_>) {
        for key in self.open.keys() {
            assert!(cx.is_routed(*key, Side::Roster), "a stream can end");
        }
    }
}

/// The first records that a peer may have (`ROS-19`), and why its link adds none.
fn permitted_records<'a>(
    log: &'a Log,
    stream: &Stream,
    heir: Option<NodeId>,
    cx: &Context<'_>,
) -> (&'a [Record], LinkUse) {
    // The later terms in this node's position then halt it (`ROS-21`).
    if stream.is_outdated && log.roster().is_upgraded() {
        return match stream.link {
            Some(_) => (&[], LinkUse::Refused(Refusal::WrongLink)),
            None => (&[], LinkUse::Unused),
        };
    }
    if heir == Some(stream.peer) {
        return (log.records(), LinkUse::Unused);
    }
    let as_node = log.records_for(Recipient::Node(stream.peer));
    let Some(link) = stream
        .link
        .filter(|_| stream.enrolment == Enrolment::Unlisted)
    else {
        return (as_node, LinkUse::Unused);
    };
    if let Err(refusal) = log.roster().link_at(link, cx.wall) {
        // The peer gives up on a closed link, so only the sequencer's clock may say that.
        let is_certain = log.roster().sequencer() == cx.me || log.roster().open_link(link).is_err();
        if is_certain {
            return (as_node, LinkUse::Refused(refusal));
        }
        return (as_node, LinkUse::Unused);
    }
    let by_link = log.records_for(Recipient::Link(link));
    if by_link.len() > as_node.len() {
        (by_link, LinkUse::Used)
    } else {
        (as_node, LinkUse::Unused)
    }
}

/// What the link that a peer has shown does for it.
enum LinkUse {
    Unused,
    /// The peer gets records that it would not get without the link.
    Used,
    Refused(Refusal),
}

pub(super) fn position_for(log: Option<&Log>, peer: NodeId) -> Position {
    let position = log.map(|log| log.position_for(Recipient::Node(peer)));
    position.unwrap_or_default()
}

fn last_term(log: Option<&Log>) -> Option<RecordHash> {
    log?.terms().last().map(Record::hash)
}

/// Whether the records part from the chain before its end. Such a branch wins or loses only as a whole.
pub(super) fn is_rival(log: &Log, records: &[Record]) -> bool {
    let mut new = records.iter().filter(|record| !log.contains(record.hash()));
    new.next()
        .is_some_and(|first| first.prev() != Some(log.roster().head()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{Fixture, MEMBER, OWNER, at, founded, node};

    #[test]
    fn records_go_once_to_a_listed_node_or_an_heir_and_never_to_a_stranger() {
        let (log, key) = (founded(), SessionKey(1));
        let has_records = |output: &&Output| matches!(output, Output::Exchange { message, .. } if matches!(**message, Exchange::Records { .. }));
        for (peer, heir, expected) in [
            (OWNER, None, 1),
            (MEMBER, Some(MEMBER), 1),
            (MEMBER, None, 0),
        ] {
            let (mut fixture, mut streams) = (Fixture::closed(), Streams::default());
            streams.insert(
                key,
                Stream::new(node(peer), Opener::Peer, Some(&log), at(0)),
            );
            for _ in 0..2 {
                streams.inform(key, Some(&log), heir.map(node), &mut fixture.cx());
            }
            assert_eq!(
                fixture.take_outputs().iter().filter(has_records).count(),
                expected
            );
        }
    }
}
