//! Which streams this node opens and grants (`CLO-6`). The driver guards gossip.

use osier_core::{NodeId, RecordHash, RefuseReason, RequestId, Role};
use osier_session::{ClientEnd, RefreshOrder, StandbyOrder};

use crate::{
    context::Context,
    input::{Input, SessionEvent, SessionKey},
    limit::{ROSTER_RETRY_MS, UNKNOWN_TOPIC_RETRY_MS},
    output::{Introduction, OpenSession, Output, Request},
    routes::Side,
    topic::base::Base,
};

impl Base {
    /// The store must reflect all that the client has decided on, or it could show the client entries that are cut
    /// off (`CLO-4`). A client that is behind is served, unless it would pass entries on to a removed node, or prove its
    /// list of topics. An archive that doubts a cut serves only other archives, which do not take its word (`CLO-14`).
    pub(crate) fn may_serve(&self, client: NodeId, named: Option<RecordHash>) -> bool {
        let Some(closed) = self.authority.roster() else {
            return true;
        };

        let would_mislead = self.doubts_cut()
            && self.authority.is_archive(self.me)
            && !self.authority.is_archive(client);
        closed.is_level_with(named) && !would_mislead && self.authority.admits(client)
    }

    /// A node opens a closed topic a moment after it gets the record. So that it does not know the topic is no final
    /// answer, as it is elsewhere (`POL-219`). Nor is it for a light node, which no provider tells when it has joined.
    pub(crate) fn expect_topic_soon(&self, event: &mut SessionEvent) {
        if (self.authority.is_closed() || !self.mode.stays_in_swarm())
            && let SessionEvent::ClientEnded(ClientEnd::Refused {
                reason: RefuseReason::UnknownTopic,
                retry_after_ms,
            }) = event
        {
            *retry_after_ms = if self.authority.is_closed() {
                ROSTER_RETRY_MS
            } else {
                UNKNOWN_TOPIC_RETRY_MS
            };
        }
    }

    /// Opens a stream. A request that the authority denies never reaches the driver, and ends as refused after the present
    /// event.
    pub(crate) fn open(
        &mut self,
        provider: NodeId,
        request: Request,
        introduction: Introduction,
        cx: &mut Context<'_>,
    ) -> SessionKey {
        let key = cx.next_session(provider, Side::of(&request));
        // A random id is never reused, so no old marker can answer this request (`SES-202`).
        let mut id: [u8; RequestId::BYTES] = cx.random_bytes();
        id[..2].copy_from_slice(&self.keys().request_prefix(provider));
        let id = RequestId::from_bytes(id);
        if !self.authority.may_send(provider, &request) {
            self.denied.push_back(key);
            return key;
        }
        let (role, peers) = match request {
            Request::Sync(_) | Request::Refresh(_) => (
                self.stated_role(),
                self.peers.to_share(&self.authority, provider, cx),
            ),
            Request::Offer { is_whole: true, .. } => (Role::Archive, Vec::new()),
            Request::Offer { .. } => (Role::Peer, Vec::new()),
            _ => (self.role, Vec::new()),
        };
        let known = self
            .peers
            .get(&provider)
            .map(|peer| peer.addresses().to_vec());
        let mut addresses = known.unwrap_or_default();
        addresses.extend(introduction.addresses);
        // A roster stream states its own position.
        let log = self
            .authority
            .log()
            .filter(|_| !matches!(request, Request::Roster(_)));
        let open = OpenSession {
            key,
            topic: self.id(),
            keys: self.keys.clone(),
            provider,
            addresses,
            id,
            request,
            role,
            token: introduction.token,
            peers,
            checkpoints: introduction.checkpoints,
            text: introduction.text,
            roster: log.map(|log| log.roster().last_decision()),
        };
        match (introduction.last, &open.request) {
            (Some(last), Request::Refresh(refresh)) => {
                let order = StandbyOrder {
                    keys: self.keys.clone(),
                    refresh: RefreshOrder::clone(refresh),
                    checkpoints: open.checkpoints.clone(),
                    last,
                };
                cx.held_standbys.gather(open, order, cx.now);
            }
            _ => cx.push(Output::OpenSession(open)),
        }
        key
    }

    /// The end of the next denied request, as if its provider had refused it.
    pub(crate) fn next_denial(&mut self) -> Option<Input> {
        let key = self.denied.pop_front()?;
        let event = SessionEvent::ClientEnded(ClientEnd::Refused {
            reason: RefuseReason::Roster,
            retry_after_ms: 0,
        });
        Some(Input::Session { key, event })
    }
}

#[cfg(test)]
mod tests {
    use osier_core::Writing;

    use super::*;
    use crate::fixture::{Fixture, MEMBER, OWNER, node};

    #[test]
    fn a_denied_request_never_reaches_the_driver() {
        for (mut fixture, is_denied) in [
            (Fixture::closed(), true),
            (Fixture::new(MEMBER, Writing::Open), false),
        ] {
            let mut base = fixture.base();
            let opened = base.open(
                node(OWNER),
                Request::Sync(None),
                Introduction::default(),
                &mut fixture.cx(),
            );
            assert_eq!(fixture.take_outputs().is_empty(), is_denied);
            let is_refusal = |input| matches!(input, Input::Session { key, event } if key == opened && event.is_roster_refusal());
            assert_eq!(base.next_denial().is_some_and(is_refusal), is_denied);
        }
    }
}
