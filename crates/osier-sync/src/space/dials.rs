//! With whom a node has a roster stream (`CLO-5`).
//!
//! It *follows* each archive, and so hears of a record at once. It *visits* another peer when there is a sign that
//! their rosters differ.
//!
//! It owns the next dial of each peer, and the timers of the search for a sequencer that does not answer.
//! A node never dials itself.

use std::{collections::BTreeMap, sync::Arc};

use osier_core::{Duration, Instant, LinkKey, NodeId, RefuseReason};
use osier_policy::Backoff;
use osier_roster::{Handover, Server};
use osier_session::{ClientEnd, Hello, RosterOrder};

use crate::{
    context::Context,
    input::{AskId, SessionEvent, SessionKey},
    limit,
    output::{AdmitSession, Output},
    reason,
    routes::Side,
    space::{
        base::SpaceBase,
        chores::Chores,
        commands::{Commands, RosterCommand},
        context::SpaceContext,
        streams::{Enrolment, Opener, Stream, position_for},
    },
};

#[derive(Debug, Default)]
pub(crate) struct Dials {
    by_peer: BTreeMap<NodeId, Dial>,
    /// When to ask the sequencer again whether it lists this node. `None` while an answer is due.
    recheck_at: Option<Instant>,
    /// When to ask other members where the space is. `None` while the sequencer answers.
    search_at: Option<Instant>,
}

/// Kept for a peer that is followed, or was visited a moment ago.
#[derive(Debug, Default)]
struct Dial {
    /// When to open the next stream.
    due: Option<Instant>,
    last: Option<Instant>,
    backoff: Backoff,
    /// Beside those that the control topic knows.
    addresses: Vec<String>,
    /// Why the last stream has failed.
    failure: Option<String>,
}

impl Dial {
    fn is_over(&self, now: Instant) -> bool {
        let is_recent = self
            .last
            .is_some_and(|last| now.since(last) < limit::ROSTER_REDIAL_GAP);
        self.due.is_none() && !is_recent
    }

    fn bring_forward(&mut self, gap: Duration, now: Instant) {
        let earliest = self.last.map_or(now, |last| last.after(gap));
        self.due = Some(self.due.map_or(earliest, |due| due.min(earliest)));
    }
}

impl Dials {
    /// Anybody with the ticket gets a stream, because it may bring the records that admit it.
    pub(super) fn admit(
        &mut self,
        base: &mut SpaceBase,
        commands: &Commands,
        (ask, peer): (AskId, NodeId),
        hello: &Hello,
        cx: &mut Context<'_>,
    ) {
        // A listed peer has a place whatever their number.
        let mut strangers = 0;
        if !base.lists(peer) {
            strangers = base
                .streams
                .matching(|stream| stream.enrolment() != Enrolment::Listed)
                .len();
        }
        let refusal = if base.is_stopping() {
            Some(RefuseReason::Restarting)
        } else if strangers >= limit::ROSTER_STRANGERS_MAX {
            Some(RefuseReason::Overloaded)
        } else {
            None
        };
        if let Some(reason) = refusal {
            return cx.push(Output::refusal(
                ask,
                hello,
                reason,
                limit::OVERLOADED_RETRY_MS,
            ));
        }
        let earlier = base
            .streams
            .matching(|stream| stream.peer() == peer && stream.opener() == Opener::Peer);
        if earlier.len() >= limit::ROSTER_STREAMS_PER_PEER_MAX {
            self.close_stream(base, commands, earlier[0], cx);
        }
        let key = cx.next_session(peer, Side::Roster);
        let mut stream = Stream::new(peer, Opener::Peer, base.log().map(Arc::as_ref), cx.now);
        stream.set_proved_link(hello.signing_link(cx.keys));
        base.streams.insert(key, stream);
        cx.push(Output::AdmitSession(AdmitSession {
            upload_max: (strangers >= limit::ROSTER_STRANGERS_UNLIMITED_MAX)
                .then_some(limit::ROSTER_STRANGER_MESSAGE_BYTES_MAX),
            ..AdmitSession::without_marker(ask, key, base.ticket().keys())
        }));
    }

    /// Plans the visits that a command needs when it begins.
    pub(super) fn visit_for(
        &mut self,
        base: &mut SpaceBase,
        commands: &Commands,
        what: &RosterCommand,
        sx: &mut SpaceContext<'_>,
    ) {
        let now = sx.cx.now;
        if what.needs_witnesses() {
            let control = sx.topics.get(&sx.cx.topic);
            let reached = control.map_or_default(|control| control.reached_peers());
            for peer in reached.into_iter().take(limit::ROSTER_WITNESSES_MAX) {
                self.visit(peer, now);
            }
        }
        // Before the first term they may have records, and before the second they are told of the new server.
        if matches!(
            what,
            RosterCommand::Term {
                handover: Handover::Skipped | Handover::DeclaredLost,
                ..
            }
        ) {
            self.visit_members(base, commands, limit::ROSTER_WITNESSES_MAX, sx);
        }
        if let Some(server) = what.server() {
            self.visit_at(server, now);
        }
        // This node may have been removed without knowing it, so it proves the link in any case.
        if what.link().is_some() {
            self.visit_ticket(base, now);
            self.redial_all(base, commands, &mut sx.cx);
        }
    }

    /// A node that its roster does not list may be a device all the same. Its join may have been recorded without an
    /// answer, or a term may have dropped its removal. So it asks the archives from time to time.
    fn followed(&self, base: &SpaceBase, commands: &Commands, me: NodeId) -> Vec<NodeId> {
        let mut nodes = Vec::from_iter(commands.named_server());
        if let Some(log) = base.log()
            && (base.lists(me) || commands.is_waiting() || self.recheck_at.is_none())
        {
            nodes.extend(log.roster().archives().keys());
            nodes.push(log.latest_sequencer().node);
        }
        nodes.retain(|node| *node != me);
        nodes
    }

    /// A node of the ticket that the roster does not know may be where the space has moved.
    pub(super) fn plan_first_visits(&mut self, base: &SpaceBase, cx: &Context<'_>) {
        let mut nodes: Vec<NodeId> = base.ticket().bootstrap().map(|(node, _)| node).collect();
        if let Some(log) = base.log() {
            nodes.retain(|node| log.roster().member_of(*node).is_none());
            nodes.extend(log.roster().archives().keys());
        }
        for node in nodes {
            self.visit(node, cx.now);
        }
    }

    /// Makes the visits that are due once a minute. Nobody follows a former sequencer, so one that was cut off when it
    /// was replaced would go on taking itself for complete.
    fn recheck(&mut self, base: &SpaceBase, chores: &Chores, cx: &Context<'_>) {
        if self.recheck_at.take_if(|at| *at <= cx.now).is_some() && !base.lists(cx.me) {
            self.plan_first_visits(base, cx);
        }
        let log = base.log().filter(|_| self.recheck_at.is_none());
        let Some(log) = log.filter(|log| log.latest_sequencer().node == cx.me) else {
            return;
        };
        self.recheck_at = Some(cx.now.after(limit::ROSTER_RECHECK));
        for record in log.terms() {
            let named = record.term().map(|term| &term.draft().sequencer);
            if let Some(former) = named.filter(|server| !base.lists(server.node)) {
                self.visit_at(former, cx.now);
            }
        }
        for former in chores.uncompared() {
            self.visit(former, cx.now);
        }
    }

    /// Asks other members for their roster while the sequencer is away, since any of them may have heard of a new one.
    fn search(&mut self, base: &SpaceBase, commands: &Commands, sx: &SpaceContext<'_>) {
        let now = sx.cx.now;
        if self.search_at.take_if(|at| *at <= now).is_none() {
            return;
        }
        let followed = self.followed(base, commands, sx.cx.me);
        if base
            .log()
            .is_some_and(|log| followed.contains(&log.latest_sequencer().node))
        {
            self.search_at = Some(now.after(limit::ROSTER_RECHECK));
            self.visit_members(base, commands, limit::SEARCH_PEERS_MAX, sx);
        }
    }

    /// The owner's devices come last, because only discovery finds those that no topic has met.
    fn visit_members(
        &mut self,
        base: &SpaceBase,
        commands: &Commands,
        max: usize,
        sx: &SpaceContext<'_>,
    ) {
        let Some(log) = base.log().cloned() else {
            return;
        };
        let roster = log.roster();
        let met = base
            .topics()
            .iter()
            .filter_map(|id| sx.topics.get(id))
            .flat_map(|topic| topic.contacts());
        let owners = roster.members()[&roster.owner()]
            .devices
            .iter()
            .map(|node| (*node, Vec::new()));
        let mut seen = self.followed(base, commands, sx.cx.me);
        seen.push(sx.cx.me);
        let mut members = Vec::new();
        for (node, addresses) in met.chain(owners) {
            if members.len() == max {
                break;
            }
            if roster.lists(node) && !seen.contains(&node) {
                seen.push(node);
                members.push(Server { node, addresses });
            }
        }
        for member in &members {
            self.visit_at(member, sx.cx.now);
        }
    }

    fn visit_ticket(&mut self, base: &SpaceBase, now: Instant) {
        let nodes: Vec<NodeId> = base.ticket().bootstrap().map(|(node, _)| node).collect();
        for node in nodes {
            self.visit(node, now);
        }
    }

    pub(super) fn visit(&mut self, peer: NodeId, now: Instant) {
        let dial = self.by_peer.entry(peer).or_default();
        dial.bring_forward(limit::ROSTER_REDIAL_GAP, now);
    }

    pub(super) fn visit_at(&mut self, server: &Server, now: Instant) {
        self.visit(server.node, now);
        let dial = self.by_peer.entry(server.node).or_default();
        dial.addresses.clone_from(&server.addresses);
    }

    /// A peer is back, however long its backoff has grown.
    pub(super) fn hasten(&mut self, peer: NodeId) {
        if let Some(dial) = self.by_peer.get_mut(&peer)
            && let (Some(_), Some(last)) = (dial.due, dial.last)
        {
            dial.bring_forward(limit::ROSTER_REDIAL_GAP, last);
        }
    }

    /// The streams may be dead, or lack the proof of a link that is needed now.
    pub(super) fn redial_all(
        &mut self,
        base: &mut SpaceBase,
        commands: &Commands,
        cx: &mut Context<'_>,
    ) {
        for key in base
            .streams
            .matching(|stream| stream.opener() != Opener::Peer)
        {
            let Some(peer) = base.streams.get(key).map(Stream::peer) else {
                continue;
            };
            self.close_stream(base, commands, key, cx);
            self.by_peer.entry(peer).or_default().due = Some(cx.now);
        }
    }

    pub(super) fn dial(
        &mut self,
        base: &mut SpaceBase,
        commands: &Commands,
        chores: &Chores,
        sx: &mut SpaceContext<'_>,
    ) {
        if base.is_stopping() {
            return self.by_peer.clear();
        }
        let now = sx.cx.now;
        self.recheck(base, chores, &sx.cx);
        self.search(base, commands, sx);
        let followed = self.followed(base, commands, sx.cx.me);
        for node in &followed {
            let dial = self.by_peer.entry(*node).or_default();
            dial.due.get_or_insert(now);
            if commands.is_waiting() {
                dial.bring_forward(Duration::from_millis(limit::ROSTER_RETRY_MS), now);
            }
        }
        let nodes: Vec<NodeId> = self.by_peer.keys().copied().collect();
        for node in nodes {
            let is_open =
                |stream: &Stream| stream.peer() == node && stream.opener() != Opener::Peer;
            let has_stream = base.streams.values().any(is_open);
            let dial = self.by_peer.entry(node).or_default();
            if has_stream {
                dial.due = None;
            } else if dial.due.is_some_and(|due| due <= now) && node != sx.cx.me {
                self.open_stream(base, commands, node, sx);
            } else if node == sx.cx.me || dial.is_over(now) && !commands.is_waiting() {
                self.by_peer.remove(&node);
            }
        }
    }

    fn open_stream(
        &mut self,
        base: &mut SpaceBase,
        commands: &Commands,
        peer: NodeId,
        sx: &mut SpaceContext<'_>,
    ) {
        let cx = &mut sx.cx;
        let Some(control) = sx.topics.get_mut(&cx.topic) else {
            return;
        };
        let dial = self.by_peer.entry(peer).or_default();
        dial.due = None;
        dial.last = Some(cx.now);
        let mut addresses = dial.addresses.clone();
        let log = base.log().map(Arc::as_ref);
        let sequencer = log.map(osier_roster::Log::latest_sequencer);
        if let Some(server) = sequencer.filter(|server| server.node == peer) {
            addresses.extend(server.addresses.iter().cloned());
        }
        let link = commands.link().cloned();
        let proved = link.as_ref().map(LinkKey::of);
        cx.routes
            .proved_links
            .extend(proved.map(|link| (link, peer)));
        let position = position_for(log, peer);
        let key = control.open_roster_stream(peer, RosterOrder { position, link }, addresses, cx);
        base.streams
            .insert(key, Stream::new(peer, Opener::Own(proved), log, cx.now));
    }

    pub(super) fn on_dial_answered(&mut self, peer: NodeId, now: Instant) {
        if let Some(dial) = self.by_peer.get_mut(&peer) {
            dial.backoff.up(now);
            dial.failure = None;
        }
    }

    /// `end` is `None` if this node has closed the stream.
    fn on_dial_ended(
        &mut self,
        base: &SpaceBase,
        commands: &Commands,
        peer: NodeId,
        end: Option<&SessionEvent>,
        cx: &mut Context<'_>,
    ) {
        let is_followed = self.followed(base, commands, cx.me).contains(&peer);
        let dial = self.by_peer.entry(peer).or_default();
        dial.due = is_followed.then(|| dial.backoff.failed(cx.now, None, cx.random_u64()));
        dial.failure = end.map(|end| match end {
            SessionEvent::Unreachable { cause } => cause.clone(),
            SessionEvent::ClientEnded(ClientEnd::Refused { reason, .. }) => {
                reason::refused(*reason).to_owned()
            }
            SessionEvent::ClientEnded(ClientEnd::Fault(fault)) => fault.to_string(),
            _ => "the connection was lost".to_owned(),
        });
        if is_followed
            && base
                .log()
                .is_some_and(|log| log.latest_sequencer().node == peer)
        {
            self.search_at
                .get_or_insert(cx.after_jittered(limit::SEARCH_AFTER));
        }
        // The members in the ticket may know where the space has moved.
        if is_followed && matches!(end, Some(SessionEvent::Unreachable { .. })) {
            let mut members: Vec<NodeId> =
                base.ticket().bootstrap().map(|(node, _)| node).collect();
            let followed = self.followed(base, commands, cx.me);
            members.retain(|node| !followed.contains(node));
            for node in members {
                self.visit(node, cx.now);
            }
        }
    }

    /// Why a peer is out of reach. Without one, why any is.
    pub(super) fn failure(&self, peer: Option<NodeId>) -> Option<&str> {
        let mut dials = self
            .by_peer
            .iter()
            .filter(|(node, _)| peer.is_none_or(|peer| peer == **node));
        dials.find_map(|(_, dial)| dial.failure.as_deref())
    }

    pub(super) fn deadlines(&self) -> impl Iterator<Item = Instant> {
        let due = self.by_peer.values().filter_map(|dial| dial.due);
        due.chain(self.recheck_at).chain(self.search_at)
    }

    /// When to close a stream, unless it is to stay.
    pub(super) fn idle_at(
        &self,
        base: &SpaceBase,
        commands: &Commands,
        stream: &Stream,
        me: NodeId,
    ) -> Option<Instant> {
        match stream.opener() {
            Opener::Peer if stream.enrolment() == Enrolment::Listed => None,
            Opener::Peer => Some(stream.opened().after(limit::ROSTER_STRANGER_STAY)),
            Opener::Own(_) if !stream.is_level() => {
                Some(stream.heard().after(limit::ROSTER_ANSWER_WAIT))
            }
            Opener::Own(_) if self.followed(base, commands, me).contains(&stream.peer()) => None,
            Opener::Own(_) => Some(stream.heard().after(limit::ROSTER_VISIT)),
        }
    }

    pub(super) fn close_idle_streams(
        &mut self,
        base: &mut SpaceBase,
        commands: &Commands,
        cx: &mut Context<'_>,
    ) {
        let is_idle = |stream: &Stream| {
            self.idle_at(base, commands, stream, cx.me)
                .is_some_and(|at| at <= cx.now)
        };
        for key in base.streams.matching(is_idle) {
            self.close_stream(base, commands, key, cx);
        }
    }

    pub(super) fn close_stream(
        &mut self,
        base: &mut SpaceBase,
        commands: &Commands,
        key: SessionKey,
        cx: &mut Context<'_>,
    ) {
        if base.streams.contains(key) {
            cx.abandon_session(key);
            self.remove_stream(base, commands, key, None, cx);
        }
    }

    pub(super) fn remove_stream(
        &mut self,
        base: &mut SpaceBase,
        commands: &Commands,
        key: SessionKey,
        end: Option<&SessionEvent>,
        cx: &mut Context<'_>,
    ) {
        let Some(stream) = base.streams.remove(key) else {
            return;
        };
        base.inbox.drop_messages_of(key);
        if stream.opener() != Opener::Peer {
            self.on_dial_ended(base, commands, stream.peer(), end, cx);
        }
    }

    /// The sequencer may have recorded a request without an answer.
    pub(super) const fn recheck_now(&mut self) {
        self.recheck_at = None;
    }

    pub(super) fn on_sequencer_answered(&mut self, now: Instant) {
        self.search_at = None;
        self.recheck_at = Some(now.after(limit::ROSTER_RECHECK));
    }

    pub(super) fn assert_invariants(&self, cx: &Context<'_>) {
        assert!(
            !self.by_peer.contains_key(&cx.me),
            "a node does not dial itself"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{OWNER, at, node};

    #[test]
    fn a_visit_keeps_its_distance_from_the_last_dial() {
        let mut dials = Dials::default();
        dials.by_peer.entry(node(OWNER)).or_default().last = Some(at(1));
        dials.visit(node(OWNER), at(1));
        assert!(
            dials
                .deadlines()
                .eq([at(1).after(limit::ROSTER_REDIAL_GAP)])
        );
    }
}
