//! Admission and bookkeeping for the sessions that this node serves.

use std::sync::Arc;

use osier_core::{Currency, Instant, NodeId, Seq, SessionId};
use osier_policy::{Heard, Outcome};
use osier_session::{
    Checkpoints, FailureReason, Hello, ProviderEnd, RefuseReason, Verdict, WIRE_VERSION_2,
};

use crate::{
    context::Context,
    input::{AskId, SessionKey},
    limit,
    output::{AdmitSession, Output},
    routes::Side,
    topic::{
        Topic, peers::peer::SessionLink, replicated::keeps_all, sessions::result::SessionResult,
    },
};

#[derive(Debug)]
pub(crate) struct InboundSession {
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
    pub(crate) has_turned_away: bool,
}

impl Topic {
    /// Grants or refuses a request. The client has already proven that it knows the secret.
    pub(crate) fn on_session_request(
        &mut self,
        ask: AskId,
        client: NodeId,
        hello: &Hello,
        cx: &mut Context<'_>,
    ) {
        match self.refusal(client, cx) {
            None => self.grant(ask, client, hello, cx),
            Some((reason, wait_ms)) => cx.push(Output::refusal(ask, hello, reason, wait_ms)),
        }
    }

    /// Returns the reason and retry delay in milliseconds, if the request must be refused.
    fn refusal(&self, client: NodeId, cx: &Context<'_>) -> Option<(RefuseReason, u64)> {
        let overloaded = Some((RefuseReason::Overloaded, limit::OVERLOADED_RETRY_MS));
        if self.stopping {
            return Some((RefuseReason::Restarting, limit::OVERLOADED_RETRY_MS));
        }
        if self.is_light() {
            return Some((RefuseReason::NotProvider, limit::LIGHT_RETRY_MS));
        }
        let is_full = cx.routes.served(None) >= limit::SESSIONS_SERVED_MAX
            || cx.routes.served(Some(client)) >= limit::SESSIONS_PER_PEER_MAX;
        // Replacing a session needs no free slot.
        if is_full && self.session_to_replace(client).is_none() {
            return overloaded;
        }
        // One session per pair (`SES-206`): a running one wins, else that of the smaller node id.
        let peer = self.peers.get(&client).filter(|peer| peer.is_answering());
        let mine = peer.and_then(|peer| peer.session.as_ref());
        if mine.is_some_and(|mine| mine.granted().is_some() || mine.continues || cx.me < client) {
            return Some((RefuseReason::Superseded, limit::SUPERSEDED_RETRY_MS));
        }
        // Sessions transfer both ways, so such a client would upload what is being downloaded.
        if self.is_helper(client, cx.now) || self.would_duplicate_transfer(client, cx) {
            return overloaded;
        }
        None
    }

    /// Whether another provider is already sending the entries that `client` would upload
    /// (`POL-218`).
    fn would_duplicate_transfer(&self, client: NodeId, cx: &Context<'_>) -> bool {
        self.trusts(client)
            && self.peers.iter().any(|(node, peer)| {
                let expected = peer.progress.expected.unwrap_or(0);
                let half_way = (1..expected).contains(&peer.progress.received);
                *node != client && half_way && self.is_transferring(*node, cx.now)
            })
    }

    /// The session that a new request replaces (`SES-207`). The client's oldest may still be
    /// uploading, so this is its second.
    fn session_to_replace(&self, client: NodeId) -> Option<SessionKey> {
        let inbound = self.inbound.iter();
        let mut served = inbound.filter(|(_, session)| session.client == client);
        served.nth(1).map(|(key, _)| *key)
    }

    /// Sessions transfer both ways, so serving a peer also fetches its entries.
    pub(crate) fn is_serving(&self, client: NodeId) -> bool {
        self.inbound
            .values()
            .any(|session| session.client == client)
    }

    /// Such a peer needs no outbound session: we get its entries anyway and ignore its evidence.
    pub(crate) fn is_serving_untrusted(&self, client: NodeId) -> bool {
        !self.trusts(client) && self.is_serving(client)
    }

    fn grant(&mut self, ask: AskId, client: NodeId, hello: &Hello, cx: &mut Context<'_>) {
        // A client that asks again has either finished that session or crashed.
        if let Some(key) = self.session_to_replace(client) {
            self.inbound.remove(&key);
            cx.routes.forget_session(key);
            let reason = FailureReason::Cancelled;
            cx.push(Output::CancelSession { key, reason });
        }
        let key = cx.next_session(client, Side::Provider);
        let is_older_release = hello
            .versions
            .iter()
            .all(|version| *version <= WIRE_VERSION_2);
        let shown = (hello.summary.set, hello.summary.state);
        let stand_in = Heard::unsigned((self.id(), client), shown, Currency::Partial, cx.wall);
        let session = InboundSession {
            opened: cx.now,
            entries: hello.summary.set.count(),
            checkpoint: is_older_release.then(|| Arc::new(stand_in)),
            has_sent_all: false,
            has_turned_away: false,
            client,
            keeps_all: keeps_all(hello.role, &hello.summary),
            own: self.last_own(cx.me),
        };
        self.inbound.insert(key, session);
        let peer = self.peer_mut(client, cx.now);
        peer.has_helped = false;
        peer.claimed_role = hello.role;
        // The request disproves an earlier "unreachable" or "unknown topic".
        let is_outdated = match peer.outcome {
            Outcome::Lost | Outcome::Unasked => peer.link != SessionLink::Up,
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
            self.cancel_session(client, result, cx);
        } else if is_outdated {
            peer.reset_outcome();
            self.facts_changed = true;
        }
        let name = SessionId::from_bytes(cx.random_bytes());
        let completeness = self.completeness_for(client, cx.me, cx.now);
        let checkpoints = self.checkpoints_for(client, &completeness, cx);
        let peers = self.peers_to_share(client, cx);
        cx.push(Output::AdmitSession(AdmitSession {
            ask,
            key,
            topic: self.id(),
            keys: self.keys.clone(),
            session: name,
            role: self.stated_role(cx.me),
            store: self.ledger.store(),
            completeness,
            checkpoints: Some(checkpoints),
            runs: None,
            records: Vec::new(),
            peers,
            upload_max: self.upload_max(client, cx.me),
        }));
        self.remember_role(client, hello.role, cx.me);
        self.connected(client, cx);
        self.on_session_summary(client, hello.summary, cx.wall, cx);
    }

    pub(crate) fn on_client_checkpoints(
        &mut self,
        key: SessionKey,
        checkpoints: Checkpoints,
        cx: &mut Context<'_>,
    ) {
        let Some(session) = self.inbound.get(&key) else {
            return;
        };
        let heard = self.on_checkpoints(session.client, session.opened, checkpoints, cx);
        if let Some(session) = self.inbound.get_mut(&key) {
            session.checkpoint = heard;
            if session.has_sent_all {
                self.cover_client(key, cx);
            }
        }
    }

    /// Records that a client has sent all that it had when it asked.
    pub(crate) fn cover_client(&mut self, key: SessionKey, cx: &mut Context<'_>) {
        let Some(session) = self.inbound.get_mut(&key) else {
            return;
        };
        session.has_sent_all = true;
        let client = session.client;
        let opened = session.opened;
        let entries = session.entries;
        if !session.has_turned_away {
            if let Some(heard) = session.checkpoint.clone() {
                if heard.signed.is_none() {
                    self.present(&heard, opened, cx);
                }
                self.cover_once_reported(heard);
            }
            self.ledger.cover_hint(client, entries);
        }
        self.peer_mut(client, cx.now).may_be_ahead = false;
        self.mark_met(client);
        self.facts_changed = true;
    }

    pub(crate) fn inbound_ended(
        &mut self,
        key: SessionKey,
        end: &ProviderEnd,
        cx: &mut Context<'_>,
    ) {
        cx.routes.forget_session(key);
        let is_served =
            matches!(end, ProviderEnd::Served { verdict, .. } if *verdict == Verdict::Drained);
        if is_served {
            // Its uploads are durable here.
            self.cover_client(key, cx);
        }
        let Some(session) = self.inbound.remove(&key) else {
            return;
        };
        if matches!(end, ProviderEnd::Failed(FailureReason::Overloaded { .. })) {
            self.on_upload_declined(session.client, cx);
        }
        if is_served {
            self.ask_again_if_silent(session.client, cx);
            self.ask_again_if_admitted(session.client, cx);
            let peer = self.peer_mut(session.client, cx.now);
            // Our own request yielded to this session, and need not wait any longer.
            if peer.unanswered.is_some() && peer.session.is_none() {
                self.retry_at(session.client, cx.now, cx);
            }
            if session.keeps_all {
                self.mark_replicated(session.client, session.own);
            }
        } else if self
            .peers
            .get(&session.client)
            .is_some_and(|peer| peer.retry_at.is_some())
        {
            // The client will resume its download.
            self.let_ask_first(session.client, cx);
        }
        self.schedule_hole_check(cx);
        self.facts_changed = true;
    }
}
