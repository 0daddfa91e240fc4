//! The engine's ways out of a closed topic: the sessions that it grants, those that it opens, and those that are
//! running (`CLO-6`). The driver guards gossip.

use osier_core::{Domain, Instant, NodeId, RecordHash, RefuseReason};
use osier_session::{ClientEnd, FailureReason};

use crate::{
    context::Context,
    input::{Input, SessionEvent},
    limit::{ROSTER_REFUSAL_GRACE, ROSTER_RETRY_MS, UNKNOWN_TOPIC_RETRY_MS},
    output::Output,
    routes::Side,
    topic::{Topic, TopicEvent, sessions::result::SessionResult},
};

impl Topic {
    /// Whether anything of the topic may go to a node.
    pub(crate) fn admits(&self, node: NodeId) -> bool {
        let closed = self.closed.as_ref();
        closed.is_none_or(|closed| closed.audience.admits(node))
    }

    /// The store must reflect all that the client has decided on, or it could show the client entries that are cut
    /// off (`CLO-4`). A client that is behind is served, unless it would pass entries on to a removed node, or prove its
    /// list of topics. An archive that doubts a cut serves only other archives, which do not take its word (`CLO-14`).
    pub(crate) fn may_serve(&self, me: NodeId, client: NodeId, named: Option<RecordHash>) -> bool {
        let Some(closed) = &self.closed else {
            return true;
        };
        let (Some(log), Some(named)) = (closed.intake.applied(), named) else {
            return false;
        };
        let is_level = if self.id() == closed.space {
            log.roster().last_decision() == named
        } else {
            log.is_after_exclusions(named)
        };
        let would_mislead = self.doubts_cut(me) && self.is_archive(me) && !self.is_archive(client);
        is_level && !would_mislead && closed.audience.admits(client)
    }

    /// Sessions upload too. Many places open one, so their requests are all checked here, after the event.
    pub(crate) fn guard_requests(&mut self, mut at: usize, cx: &mut Context<'_>) {
        let Some(closed) = &self.closed else {
            return;
        };
        let audience = closed.audience.clone();
        let decision = closed.log.as_ref().map(|log| log.roster().last_decision());
        // A refusal can lead to a request to another node, which this loop then meets.
        while let Some(output) = cx.outbox.get_mut(at) {
            let Output::OpenSession(open) = output else {
                at += 1;
                continue;
            };
            // An offer goes to the sequencer, which may have every topic.
            if audience.admits(open.provider) || open.offer.is_some() {
                open.roster = decision;
                at += 1;
                continue;
            }
            let key = open.key;
            cx.outbox.remove(at);
            let event = SessionEvent::ClientEnded(ClientEnd::Refused {
                reason: RefuseReason::Roster,
                retry_after_ms: 0,
            });
            self.apply(TopicEvent::Input(Input::Session { key, event }), cx);
        }
    }

    /// Cancels the sessions with nodes that have lost access. Each reports its own end.
    pub(super) fn expel(&self, cx: &mut Context<'_>) {
        let topic = self.id();
        let barred = cx.routes.sessions_where(|route| {
            let may_leak = !matches!(
                route.side,
                Side::Roster | Side::Bucket | Side::Offerer | Side::Collector
            );
            route.topic == topic && may_leak && !self.admits(route.peer)
        });
        for key in barred {
            let reason = FailureReason::Cancelled;
            cx.push(Output::CancelSession { key, reason });
        }
    }

    /// A request that is still being dialled names a record before the exclusion. A provider that lacks the exclusion would
    /// grant it, get the entries written since, and pass them on.
    pub(super) fn renew_requests(&mut self, cx: &mut Context<'_>) {
        self.renew_delivery(cx);
        let asked = self.peers_where(|node, peer| {
            self.admits(node)
                && peer
                    .session
                    .as_ref()
                    .is_some_and(|session| session.granted().is_none())
        });
        for node in asked {
            self.cancel_session(node, SessionResult::Superseded(0), cx);
        }
    }

    /// In an upgraded space, each exclusion begins another swarm. Gossip is passed on unread, so it must not reach a node that
    /// has yet to hear of that record (`CLO-6`).
    pub(in crate::topic) fn swarm(&self) -> [u8; 32] {
        let first = self.keys.gossip_topic();
        match self.upgraded_log() {
            Some(log) => {
                Domain::ClosedSwarm.hash(&[&first, log.roster().last_exclusion().as_bytes()])
            }
            None => first,
        }
    }

    /// A subscriber that cannot read the upgrade would go on proving its windows. The others subscribe again.
    pub(super) fn end_subscribers(&self, cx: &mut Context<'_>) {
        for key in cx
            .routes
            .sessions_where(|route| route.topic == self.id() && route.side == Side::Publisher)
        {
            let reason = FailureReason::Cancelled;
            cx.push(Output::CancelSession { key, reason });
        }
    }

    /// A node opens a closed topic a moment after it gets the record. So that it does not know the topic is no final
    /// answer, as it is elsewhere (`POL-219`). Nor is it for a light node, which no provider tells when it has joined.
    pub(crate) fn expect_topic_soon(&self, event: &mut SessionEvent) {
        if (self.closed.is_some() || self.is_light())
            && let SessionEvent::ClientEnded(ClientEnd::Refused {
                reason: RefuseReason::UnknownTopic,
                retry_after_ms,
            }) = event
        {
            *retry_after_ms = if self.closed.is_some() {
                ROSTER_RETRY_MS
            } else {
                UNKNOWN_TOPIC_RETRY_MS
            };
        }
    }

    /// A node that returns is often a few records behind, and has them a moment later.
    pub(crate) fn excuse_roster_refusal(
        &self,
        provider: NodeId,
        result: SessionResult,
        now: Instant,
    ) -> SessionResult {
        let since = self.peers.get(&provider).and_then(|peer| peer.unanswered);
        let is_recent = since.is_some_and(|since| now.since(since) < ROSTER_REFUSAL_GRACE);
        match result {
            SessionResult::Refused(RefuseReason::Roster, 1.., _) if is_recent => {
                SessionResult::Superseded(ROSTER_RETRY_MS)
            }
            result => result,
        }
    }
}
