//! With whom a node has a roster stream (`CLO-5`).
//!
//! It *follows* each archive, and so hears of a record at once. It *visits* another peer when there is a sign that
//! their rosters differ.

use osier_core::{Duration, Instant, LinkKey, NodeId, RequestId};
use osier_policy::Backoff;
use osier_roster::Server;
use osier_session::{ClientEnd, RosterOrder};

use super::{
    Space, SpaceContext,
    streams::{Listing, Origin, Stream, position_for},
};
use crate::{
    context::Context,
    input::SessionEvent,
    limit,
    output::{OpenSession, Output},
    reason,
    routes::Side,
};

/// Kept for a peer that is followed, or was visited a moment ago.
#[derive(Debug, Default)]
pub(super) struct Dial {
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

impl Space {
    /// A node that its roster does not list may be a device all the same. Its join may have been recorded without an
    /// answer, or a term may have dropped its removal. So it asks the archives from time to time.
    fn followed(&self, me: NodeId) -> Vec<NodeId> {
        let mut nodes = Vec::from_iter(self.commands.named_server());
        if let Some(log) = &self.log
            && (self.lists(me) || self.commands.is_waiting() || self.recheck_at.is_none())
        {
            nodes.extend(log.roster().archives().keys());
            nodes.push(log.latest_sequencer().node);
        }
        nodes.retain(|node| *node != me);
        nodes
    }

    /// A node of the ticket that the roster does not know may be where the space has moved.
    pub(super) fn plan_first_visits(&mut self, cx: &Context<'_>) {
        let mut nodes: Vec<NodeId> = self.ticket.bootstrap().map(|(node, _)| node).collect();
        if let Some(log) = &self.log {
            nodes.retain(|node| log.roster().member_of(*node).is_none());
            nodes.extend(log.roster().archives().keys());
        }
        for node in nodes {
            self.visit(node, cx.now);
        }
    }

    /// Makes the visits that are due once a minute. Nobody follows a former sequencer, so one that was cut off when it
    /// was replaced would go on taking itself for complete.
    fn recheck(&mut self, cx: &Context<'_>) {
        if self.recheck_at.take_if(|at| *at <= cx.now).is_some() && !self.lists(cx.me) {
            self.plan_first_visits(cx);
        }
        let log = self.log.as_ref().filter(|_| self.recheck_at.is_none());
        let Some(log) = log.filter(|log| log.latest_sequencer().node == cx.me) else {
            return;
        };
        self.recheck_at = Some(cx.now.after(limit::ROSTER_RECHECK));
        for record in log.terms() {
            let named = record.term().map(|term| &term.draft().sequencer);
            if let Some(former) = named.filter(|server| !self.lists(server.node)) {
                self.visit_at(former, cx.now);
            }
        }
        for former in self.chores.uncompared() {
            self.visit(former, cx.now);
        }
    }

    /// Asks other members for their roster while the sequencer is away, since any of them may have heard of a new one.
    fn search(&mut self, sx: &SpaceContext<'_>) {
        let now = sx.cx.now;
        if self.search_at.take_if(|at| *at <= now).is_none() {
            return;
        }
        let followed = self.followed(sx.cx.me);
        if self
            .log
            .as_ref()
            .is_some_and(|log| followed.contains(&log.latest_sequencer().node))
        {
            self.search_at = Some(now.after(limit::ROSTER_RECHECK));
            self.visit_members(limit::SEARCH_PEERS_MAX, sx);
        }
    }

    /// The owner's devices come last, because only discovery finds those that no topic has met.
    pub(super) fn visit_members(&mut self, max: usize, sx: &SpaceContext<'_>) {
        let Some(log) = self.log.clone() else {
            return;
        };
        let roster = log.roster();
        let met = self
            .topics
            .iter()
            .filter_map(|id| sx.topics.get(id))
            .flat_map(|topic| topic.contacts());
        let owners = roster.members()[&roster.owner()]
            .devices
            .iter()
            .map(|node| (*node, Vec::new()));
        let mut seen = self.followed(sx.cx.me);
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

    pub(super) fn visit_ticket(&mut self, now: Instant) {
        let nodes: Vec<NodeId> = self.ticket.bootstrap().map(|(node, _)| node).collect();
        for node in nodes {
            self.visit(node, now);
        }
    }

    pub(super) fn visit(&mut self, peer: NodeId, now: Instant) {
        let dial = self.dials.entry(peer).or_default();
        dial.bring_forward(limit::ROSTER_REDIAL_GAP, now);
    }

    pub(super) fn visit_at(&mut self, server: &Server, now: Instant) {
        self.visit(server.node, now);
        let dial = self.dials.entry(server.node).or_default();
        dial.addresses.clone_from(&server.addresses);
    }

    /// A peer is back, however long its backoff has grown.
    pub(super) fn hasten(&mut self, peer: NodeId) {
        if let Some(dial) = self.dials.get_mut(&peer)
            && let (Some(_), Some(last)) = (dial.due, dial.last)
        {
            dial.bring_forward(limit::ROSTER_REDIAL_GAP, last);
        }
    }

    /// The streams may be dead, or lack the proof of a link that is needed now.
    pub(super) fn redial_all(&mut self, cx: &mut Context<'_>) {
        for key in self.streams_where(|stream| stream.origin != Origin::Peer) {
            let peer = self.streams[&key].peer;
            self.close_stream(key, cx);
            self.dials.entry(peer).or_default().due = Some(cx.now);
        }
    }

    pub(super) fn dial(&mut self, sx: &mut SpaceContext<'_>) {
        if self.is_stopping {
            return self.dials.clear();
        }
        let now = sx.cx.now;
        self.recheck(&sx.cx);
        self.search(sx);
        let followed = self.followed(sx.cx.me);
        for node in &followed {
            let dial = self.dials.entry(*node).or_default();
            dial.due.get_or_insert(now);
            if self.commands.is_waiting() {
                dial.bring_forward(Duration::from_millis(limit::ROSTER_RETRY_MS), now);
            }
        }
        let nodes: Vec<NodeId> = self.dials.keys().copied().collect();
        for node in nodes {
            let is_open = |stream: &Stream| stream.peer == node && stream.origin != Origin::Peer;
            let has_stream = self.streams.values().any(is_open);
            let dial = self.dials.entry(node).or_default();
            if has_stream {
                dial.due = None;
            } else if dial.due.is_some_and(|due| due <= now) && node != sx.cx.me {
                self.open_stream(node, sx);
            } else if node == sx.cx.me || dial.is_over(now) && !self.commands.is_waiting() {
                self.dials.remove(&node);
            }
        }
    }

    fn open_stream(&mut self, peer: NodeId, sx: &mut SpaceContext<'_>) {
        let cx = &mut sx.cx;
        let Some(control) = sx.topics.get(&cx.topic) else {
            return;
        };
        let dial = self.dials.entry(peer).or_default();
        dial.due = None;
        dial.last = Some(cx.now);
        let key = cx.next_session(peer, Side::Roster);
        let mut open = control.bare_request(key, peer, RequestId::from_bytes(cx.random_bytes()));
        open.addresses.extend(dial.addresses.iter().cloned());
        let log = self.log.as_deref();
        let sequencer = log.map(osier_roster::Log::latest_sequencer);
        if let Some(server) = sequencer.filter(|server| server.node == peer) {
            open.addresses.extend(server.addresses.iter().cloned());
        }
        let link = self.commands.link().cloned();
        let proved = link.as_ref().map(LinkKey::of);
        cx.routes
            .proved_links
            .extend(proved.map(|link| (link, peer)));
        let position = position_for(log, peer);
        self.streams
            .insert(key, Stream::new(peer, Origin::Own(proved), log, cx.now));
        cx.push(Output::OpenSession(OpenSession {
            roster_stream: Some(Box::new(RosterOrder { position, link })),
            ..open
        }));
    }

    pub(super) fn on_dial_answered(&mut self, peer: NodeId, now: Instant) {
        if let Some(dial) = self.dials.get_mut(&peer) {
            dial.backoff.up(now);
            dial.failure = None;
        }
    }

    /// `end` is `None` if this node has closed the stream.
    pub(super) fn on_dial_ended(
        &mut self,
        peer: NodeId,
        end: Option<&SessionEvent>,
        cx: &mut Context<'_>,
    ) {
        let is_followed = self.followed(cx.me).contains(&peer);
        let dial = self.dials.entry(peer).or_default();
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
            && self
                .log
                .as_ref()
                .is_some_and(|log| log.latest_sequencer().node == peer)
        {
            self.search_at
                .get_or_insert(cx.after_jittered(limit::SEARCH_AFTER));
        }
        // The members in the ticket may know where the space has moved.
        if is_followed && matches!(end, Some(SessionEvent::Unreachable { .. })) {
            let mut members: Vec<NodeId> = self.ticket.bootstrap().map(|(node, _)| node).collect();
            let followed = self.followed(cx.me);
            members.retain(|node| !followed.contains(node));
            for node in members {
                self.visit(node, cx.now);
            }
        }
    }

    /// Why a peer is out of reach. Without one, why any is.
    pub(super) fn dial_failure(&self, peer: Option<NodeId>) -> Option<&str> {
        let mut dials = self
            .dials
            .iter()
            .filter(|(node, _)| peer.is_none_or(|peer| peer == **node));
        dials.find_map(|(_, dial)| dial.failure.as_deref())
    }

    pub(super) fn dial_deadlines(&self) -> impl Iterator<Item = Instant> {
        let due = self.dials.values().filter_map(|dial| dial.due);
        due.chain(self.recheck_at).chain(self.search_at)
    }

    /// When to close a stream, unless it is to stay.
    pub(super) fn idle_at(&self, stream: &Stream, me: NodeId) -> Option<Instant> {
        match stream.origin {
            Origin::Peer if stream.listing == Listing::Listed => None,
            Origin::Peer => Some(stream.opened.after(limit::ROSTER_STRANGER_STAY)),
            Origin::Own(_) if !stream.is_level => {
                Some(stream.heard.after(limit::ROSTER_ANSWER_WAIT))
            }
            Origin::Own(_) if self.followed(me).contains(&stream.peer) => None,
            Origin::Own(_) => Some(stream.heard.after(limit::ROSTER_VISIT)),
        }
    }

    pub(super) fn close_idle_streams(&mut self, cx: &mut Context<'_>) {
        let is_idle = |stream: &Stream| self.idle_at(stream, cx.me).is_some_and(|at| at <= cx.now);
        for key in self.streams_where(is_idle) {
            self.close_stream(key, cx);
        }
    }
}
