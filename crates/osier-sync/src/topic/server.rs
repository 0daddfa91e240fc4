//! Admits and serves the requests of other nodes, except offers and roster streams.
//!
//! It owns the inbound sessions. A client has at most two in a topic (`SES-207`).

pub(super) mod respond;

use std::{collections::BTreeMap, sync::Arc};

use osier_core::{Instant, NodeId, Role, Seq, SessionId};
use osier_policy::{Heard, Outcome};
use osier_session::{
    Checkpoints, FailureReason, Hello, Members, Mode, ProviderEnd, RefuseReason, Verdict,
};

use crate::{
    context::Context,
    input::{AskId, SessionEvent, SessionKey},
    limit,
    output::{AdmitSession, Output},
    routes::Side,
    shares::{Holder, Tenant},
    topic::{
        base::Base,
        commits::Origin,
        compat,
        completion::Completion,
        links,
        peers::{evidence::Invalidation, link::SessionLink, session::keeps_all},
        sessions,
        sessions::{replay, result::SessionResult, split},
    },
};

#[derive(Debug, Default)]
pub(crate) struct Inbound {
    sessions: BTreeMap<SessionKey, InboundSession>,
}

#[derive(Debug)]
struct InboundSession {
    client: NodeId,
    /// Whether the client never prunes, and so counts as a replica.
    keeps_all: bool,
    /// The last local entry when the session started.
    own: Option<Seq>,
    opened: Instant,
    /// The entries in the client's `Hello`.
    entries: u64,
    /// The client's checkpoint once it has come, or the stand-in for an older release.
    checkpoint: Option<Arc<Heard>>,
    /// Whether the client has finished its upload.
    has_sent_all: bool,
    /// Whether a closed topic has refused some of its entries for now, although they may count (`CLO-7`).
    has_turned_away: bool,
}

impl Inbound {
    /// Grants or refuses a request. The client has already proven that it knows the secret.
    pub(super) fn on_session_request(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        ask: AskId,
        client: NodeId,
        hello: &Hello,
        cx: &mut Context<'_>,
    ) {
        match self.refusal(base, client, cx) {
            None => self.grant(base, completion, ask, client, hello, cx),
            Some((reason, wait_ms)) => cx.push(Output::refusal(ask, hello, reason, wait_ms)),
        }
    }

    /// Returns the reason and retry delay in milliseconds, if the request must be refused.
    fn refusal(
        &self,
        base: &Base,
        client: NodeId,
        cx: &Context<'_>,
    ) -> Option<(RefuseReason, u64)> {
        let overloaded = Some((RefuseReason::Overloaded, limit::OVERLOADED_RETRY_MS));
        if !base.is_running() {
            return Some((RefuseReason::Restarting, limit::OVERLOADED_RETRY_MS));
        }
        if !base.mode.serves() {
            return Some((RefuseReason::NotProvider, limit::LIGHT_RETRY_MS));
        }
        let has_place = cx
            .routes
            .has_place(Side::Provider, asker(base, client), cx.now);
        // Replacing a session needs no free slot.
        if !has_place && self.session_to_replace(client).is_none() {
            return overloaded;
        }
        // One session per pair (`SES-206`): a running one wins, else that of the smaller node id.
        let peer = base.peers.get(&client).filter(|peer| peer.is_answering());
        let mine = peer.and_then(|peer| peer.session());
        if mine.is_some_and(|mine| mine.granted().is_some() || mine.continues() || cx.me < client) {
            return Some((RefuseReason::Superseded, limit::SUPERSEDED_RETRY_MS));
        }
        // Sessions transfer both ways, so such a client would upload what is being downloaded.
        if split::is_helper(base, client, cx.now)
            || base
                .peers
                .would_duplicate_transfer(&base.authority, client, cx)
        {
            return overloaded;
        }
        None
    }

    /// The session that a new request replaces (`SES-207`). The client's oldest may still be
    /// uploading, so this is its second.
    fn session_to_replace(&self, client: NodeId) -> Option<SessionKey> {
        let inbound = self.sessions.iter();
        let mut served = inbound.filter(|(_, session)| session.client == client);
        served.nth(1).map(|(key, _)| *key)
    }

    fn grant(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        ask: AskId,
        client: NodeId,
        hello: &Hello,
        cx: &mut Context<'_>,
    ) {
        // A client that asks again has either finished that session or crashed.
        if let Some(key) = self.session_to_replace(client) {
            self.sessions.remove(&key);
            base.peers.end_serving(key);
            cx.abandon_session(key);
        }
        let key = cx.serve(Side::Provider, asker(base, client));
        let stand_in = compat::stand_in_for_client((cx.topic, client), hello, cx.wall);
        let session = InboundSession {
            opened: cx.now,
            entries: hello.summary.set.count(),
            checkpoint: stand_in.map(Arc::new),
            has_sent_all: false,
            has_turned_away: false,
            client,
            keeps_all: keeps_all(hello.role, &hello.summary),
            own: base.last_own(),
        };
        self.sessions.insert(key, session);
        base.peers.begin_serving(key, client);
        let peer = base.peer_mut(client, cx.now);
        peer.set_has_helped(false);
        peer.claim_role(hello.role);
        // The request disproves an earlier "unreachable" or "unknown topic".
        let is_outdated = match *peer.outcome() {
            Outcome::Lost | Outcome::Unasked => peer.link() != SessionLink::Up,
            Outcome::Refused { reason, .. } => {
                matches!(
                    reason,
                    RefuseReason::UnknownTopic | RefuseReason::NotProvider
                )
            }
            _ => false,
        };
        if peer.is_answering() {
            let result = SessionResult::Superseded(limit::SUPERSEDED_RETRY_MS);
            sessions::cancel(base, completion, client, result, cx);
        } else if is_outdated {
            peer.invalidate(Invalidation::Obsolete);
            base.facts_changed.set();
        }
        let name = SessionId::from_bytes(cx.random_bytes());
        let completeness = completion.completeness_for(base, client, cx.now);
        let checkpoints = completion
            .history
            .checkpoints_for(base, client, &completeness, cx);
        let peers = base.peers.to_share(&base.authority, client, cx);
        cx.push(Output::AdmitSession(AdmitSession {
            ask,
            key,
            topic: base.id(),
            keys: base.keys().clone(),
            session: name,
            role: base.stated_role(),
            store: completion.history.ledger().store(),
            completeness,
            checkpoints: Some(checkpoints),
            runs: None,
            records: Vec::new(),
            peers,
            upload_max: replay::upload_max(base, client),
        }));
        completion
            .history
            .remember_role(base, client, hello.role, cx);
        links::connected(base, &mut completion.history, client, cx);
        completion.on_session_summary(base, client, hello.summary, cx.wall, cx);
    }

    fn on_client_checkpoints(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        key: SessionKey,
        checkpoints: Checkpoints,
        cx: &mut Context<'_>,
    ) {
        let Some(session) = self.sessions.get(&key) else {
            return;
        };
        let heard =
            completion.on_checkpoints(base, session.client, session.opened, checkpoints, cx);
        if let Some(session) = self.sessions.get_mut(&key) {
            session.checkpoint = heard;
            if session.has_sent_all {
                self.cover_client(base, completion, key, cx);
            }
        }
    }

    /// Records that a client has sent all that it had when it asked.
    fn cover_client(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        key: SessionKey,
        cx: &mut Context<'_>,
    ) {
        let Some(session) = self.sessions.get_mut(&key) else {
            return;
        };
        session.has_sent_all = true;
        let client = session.client;
        let opened = session.opened;
        let entries = session.entries;
        if !session.has_turned_away {
            if let Some(heard) = session.checkpoint.clone() {
                if heard.signed.is_none() {
                    completion.present(base, &heard, opened, cx);
                }
                completion.history.cover_once_reported(base, heard);
            }
            completion.history.cover_hint(base, client, entries);
        }
        base.peer_mut(client, cx.now).note_upload();
        completion.history.mark_met(base, client);
        base.facts_changed.set();
    }

    fn inbound_ended(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        key: SessionKey,
        end: &ProviderEnd,
        cx: &mut Context<'_>,
    ) {
        cx.routes.forget_session(key);
        let is_served =
            matches!(end, ProviderEnd::Served { verdict, .. } if *verdict == Verdict::Drained);
        if is_served {
            // Its uploads are durable here.
            self.cover_client(base, completion, key, cx);
        }
        base.peers.end_serving(key);
        let Some(session) = self.sessions.remove(&key) else {
            return;
        };
        // Otherwise it was displaced.
        if matches!(end, ProviderEnd::Failed(FailureReason::Overloaded { .. }))
            && base.role() == Role::Replay
        {
            replay::on_upload_declined(base, completion, session.client, cx);
        }
        if is_served {
            sessions::ask_again_if_silent(base, completion, session.client, cx);
            links::ask_again_if_admitted(base, session.client, cx);
            let peer = base.peer_mut(session.client, cx.now);
            // Our own request yielded to this session, and need not wait any longer.
            if peer.unanswered().is_some() && peer.session().is_none() {
                links::retry_at(base, completion, session.client, cx.now, cx);
            }
            if session.keeps_all {
                base.mark_replicated(session.client, session.own);
            }
        } else if base
            .peers
            .get(&session.client)
            .is_some_and(|peer| peer.retry_at().is_some())
        {
            // The client will resume its download.
            links::let_ask_first(base, session.client, cx);
        }
        completion.schedule_hole_check(base, cx);
        base.facts_changed.set();
    }

    pub(super) fn on_event(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        (client, key): (NodeId, SessionKey),
        event: SessionEvent,
        cx: &mut Context<'_>,
    ) {
        match event {
            SessionEvent::Ingest { batch, entries, .. } => {
                // A resume token is of use only to the client of a session.
                completion.history.commit(
                    base,
                    entries,
                    Origin::Session((client, key), batch, None),
                    cx,
                );
                if let Some(session) = self.sessions.get_mut(&key) {
                    session.has_turned_away |= base.commits.has_turned_away_from(key);
                }
            }
            SessionEvent::Peers(peers) => {
                links::on_shared_peers(base, &mut completion.history, client, peers, cx);
            }
            SessionEvent::Checkpoints(checkpoints) => {
                self.on_client_checkpoints(base, completion, key, checkpoints, cx);
            }
            // These modes are chosen only for a client that has nothing to add.
            SessionEvent::Started {
                mode: Mode::Equal | Mode::Empty | Mode::Resume,
                ..
            } => self.cover_client(base, completion, key, cx),
            SessionEvent::ProviderEnded(end) => self.inbound_ended(base, completion, key, &end, cx),
            _ => {}
        }
    }

    pub(super) fn assert_invariants(&self, base: &Base) {
        for (key, session) in &self.sessions {
            assert!(
                base.peers.serves(*key),
                "the parts below know of every served session"
            );
            let of_client = self
                .sessions
                .values()
                .filter(|other| other.client == session.client);
            assert!(of_client.count() <= 2, "a client has at most two sessions");
        }
    }
}

/// A client, and the share on which its requests count.
pub(super) fn asker(base: &Base, client: NodeId) -> (NodeId, Holder) {
    let ticket = base.ticket();
    let tenant = ticket
        .closed_space()
        .map_or(Tenant::Owner(ticket.owner()), Tenant::ClosedSpace);
    let member = base.authority.authors().member(client);
    (client, Holder { tenant, member })
}

#[cfg(test)]
mod tests {
    use osier_core::Writing;

    use super::*;
    use crate::fixture::{Fixture, MEMBER, OWNER, node};

    #[test]
    fn a_third_request_replaces_the_second_session() {
        let mut fixture = Fixture::new(OWNER, Writing::Open);
        let (mut base, mut completion) = fixture.parts();
        let (mut inbound, hello) = (Inbound::default(), fixture.hello(MEMBER));
        for ask in 1..=3 {
            inbound.on_session_request(
                &mut base,
                &mut completion,
                AskId(ask),
                node(MEMBER),
                &hello,
                &mut fixture.cx(),
            );
        }
        assert_eq!(
            [1, 2, 3].map(|key| base.peers.serves(SessionKey(key))),
            [true, false, true]
        );
        assert_eq!(inbound.sessions.len(), 2);
    }
}
