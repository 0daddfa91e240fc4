//! Sessions that peers ask for: whom to serve, and what to say to the others.

use osier_core::{NodeId, Seq, SessionId};
use osier_policy::{Outcome, RefuseReason as Refused};
use osier_proto::{FailureReason, Hello, ProviderEnd, RefuseReason, Verdict};

use super::{Topic, peer::Link, replicated::keeps_all, session_result::SessionResult};
use crate::{
    context::Context,
    input::{AskId, SessionKey},
    limit,
    output::{GrantSession, Output},
    routes::Side,
};

/// A session that this node granted.
#[derive(Debug, Clone, Copy)]
pub(crate) struct InboundSession {
    client: NodeId,
    /// Whether the client keeps everything, and has it from the beginning.
    keeps_all: bool,
    /// The last own entry that counted when it began.
    own: Option<Seq>,
}

impl Topic {
    /// A peer that has proven to hold the topic's secret asks for a session.
    pub(super) fn session_asked(
        &mut self,
        ask: AskId,
        client: NodeId,
        hello: &Hello,
        cx: &mut Context<'_>,
    ) {
        match self.refusal(client, cx) {
            None => self.grant(ask, client, hello, cx),
            Some((reason, wait_ms)) => cx.put(Output::refusal(ask, hello, reason, wait_ms)),
        }
    }

    /// Why a session is not granted, and when to ask again; none if it is.
    fn refusal(&self, client: NodeId, cx: &Context<'_>) -> Option<(RefuseReason, u64)> {
        let overloaded = Some((RefuseReason::Overloaded, limit::OVERLOADED_RETRY_MS));
        if self.stopping {
            return Some((RefuseReason::Restarting, limit::OVERLOADED_RETRY_MS));
        }
        let is_full = cx.routes.served(None) >= limit::SESSIONS_SERVED_MAX
            || cx.routes.served(Some(client)) >= limit::SESSIONS_PER_PEER_MAX;
        // One that takes the place of another needs no further one.
        if is_full && self.gives_way(client).is_none() {
            return overloaded;
        }
        // SES-5: of two that were opened at once, the smaller node's goes on; one that is already
        // under way is not doubled.
        let peer = self.peers.get(&client).filter(|peer| peer.is_answering());
        let mine = peer.and_then(|peer| peer.session.as_ref());
        if mine.is_some_and(|mine| mine.granted().is_some() || cx.me < client) {
            return Some((RefuseReason::Superseded, limit::SUPERSEDED_RETRY_MS));
        }
        overloaded.filter(|_| self.is_being_filled(client, cx))
    }

    /// Whether another trusted provider is half-way through bringing what this one would upload,
    /// too. It is asked when that is done (`POL-17`).
    fn is_being_filled(&self, client: NodeId, cx: &Context<'_>) -> bool {
        self.trusts(client)
            && self.peers.iter().any(|(node, peer)| {
                let expected = peer.progress.expected.unwrap_or(0);
                let half_way = (1..expected).contains(&peer.progress.received);
                *node != client && half_way && self.carries(*node, cx.now)
            })
    }

    /// What gives way when a client that is served asks again (`SES-5`): not its first session,
    /// which may still take uploads, but one that came after it.
    fn gives_way(&self, client: NodeId) -> Option<SessionKey> {
        let inbound = self.inbound.iter();
        let mut served = inbound.filter(|(_, session)| session.client == client);
        served.nth(1).map(|(key, _)| *key)
    }

    /// Whether a peer is being served: entries move both ways in that session.
    pub(super) fn is_serving(&self, client: NodeId) -> bool {
        self.inbound
            .values()
            .any(|session| session.client == client)
    }

    /// Whether this is a peer whose word does not count and whom this node is serving: that session
    /// moves what either lacks, and a second one would move it twice.
    pub(super) fn is_served_stranger(&self, client: NodeId) -> bool {
        !self.trusts(client) && self.is_serving(client)
    }

    fn grant(&mut self, ask: AskId, client: NodeId, hello: &Hello, cx: &mut Context<'_>) {
        // Who asks again has heard the end of the session before, or has come back from a crash and
        // will not.
        if let Some(key) = self.gives_way(client) {
            self.inbound.remove(&key);
            cx.routes.forget_session(key);
            let reason = FailureReason::Cancelled;
            cx.put(Output::CancelSession { key, reason });
        }
        let key = cx.next_session(client, Side::Provider);
        let session = InboundSession {
            client,
            keeps_all: keeps_all(hello.role, &hello.summary),
            own: self.last_own(cx.me),
        };
        self.inbound.insert(key, session);
        let peer = self.peer_mut(client, cx.now);
        // The client is here and knows the topic, whatever its last answer was.
        let is_outdated = match peer.outcome {
            Outcome::Lost | Outcome::Unasked => peer.link != Link::Up,
            Outcome::Refused { reason, .. } => {
                matches!(reason, Refused::UnknownTopic | Refused::NotProvider)
            }
            _ => false,
        };
        if peer.is_answering() {
            let result = SessionResult::Superseded(limit::SUPERSEDED_RETRY_MS);
            self.cancel_session(client, result, cx);
        } else if is_outdated {
            peer.ask_afresh();
            self.facts_changed = true;
        }
        let name = SessionId::from_bytes(cx.random_bytes());
        let completeness = self.completeness_for(client, cx);
        let peers = self.peers_to_tell(client, cx);
        cx.put(Output::GrantSession(GrantSession {
            ask,
            key,
            topic: self.id(),
            keys: self.keys.clone(),
            session: name,
            role: self.role,
            completeness,
            peers,
        }));
        self.connected(client, cx);
        self.shown_in_session(client, hello.summary, cx);
    }

    /// A session that this node served has ended.
    pub(super) fn inbound_ended(
        &mut self,
        key: SessionKey,
        end: &ProviderEnd,
        cx: &mut Context<'_>,
    ) {
        cx.routes.forget_session(key);
        let Some(session) = self.inbound.remove(&key) else {
            return;
        };
        if matches!(end, ProviderEnd::Served { verdict, .. } if *verdict == Verdict::Drained) {
            // Its uploads are durable here.
            self.peer_mut(session.client, cx.now).may_have_news = false;
            if session.keeps_all {
                self.own.is_replicated(session.own);
            }
        }
        self.look_into_holes(cx);
        self.facts_changed = true;
    }
}
