//! Admits the requests of other nodes for excerpts, runs and subscriptions.
//!
//! Such a request brings no entries. So it neither replaces a session with the same node nor yields
//! to one, and it does not show that the client is in reach.

use osier_core::{NodeId, SessionId};
use osier_session::{Hello, RefuseReason};

use crate::{
    context::Context,
    input::{AskId, SessionEvent, SessionKey},
    limit,
    output::{AdmitSession, Output},
    routes::Side,
    topic::Topic,
};

impl Topic {
    pub(crate) fn on_question(
        &mut self,
        ask: AskId,
        client: NodeId,
        hello: &Hello,
        cx: &mut Context<'_>,
    ) {
        let (side, all_max, per_peer_max) = if hello.asks_for_subscription() {
            (
                Side::Publisher,
                limit::SUBSCRIPTIONS_SERVED_MAX,
                limit::SUBSCRIPTIONS_PER_PEER_MAX,
            )
        } else {
            (
                Side::Responder,
                limit::EXCERPTS_SERVED_MAX,
                limit::EXCERPTS_PER_PEER_MAX,
            )
        };
        let served = |client| cx.routes.count(side, client);
        let refusal = if self.stopping {
            Some(RefuseReason::Restarting)
        } else if served(None) >= all_max || served(Some(client)) >= per_peer_max {
            Some(RefuseReason::Overloaded)
        } else {
            None
        };
        if let Some(reason) = refusal {
            return cx.push(Output::refusal(ask, hello, reason, limit::EXCERPT_RETRY_MS));
        }
        let key = cx.next_session(client, side);
        let session = SessionId::from_bytes(cx.random_bytes());
        let completeness = self.completeness_for(client, cx.me, cx.now);
        let checkpoints = self.checkpoints_for(client, &completeness, cx);
        cx.push(Output::AdmitSession(AdmitSession {
            ask,
            key,
            topic: self.id(),
            keys: self.keys.clone(),
            session,
            role: self.role,
            completeness,
            checkpoints,
            runs: hello.asks_for_runs().then(|| self.ledger.vector().clone()),
            peers: Vec::new(),
            upload_max: None,
        }));
        if side == Side::Publisher {
            self.add_subscriber(key, cx);
        }
    }

    pub(crate) fn on_responder_event(
        &mut self,
        (client, key): (NodeId, SessionKey),
        event: SessionEvent,
        cx: &mut Context<'_>,
    ) {
        if event.is_end() {
            cx.routes.forget_session(key);
            self.remove_subscriber(key);
        } else if let SessionEvent::Checkpoints(checkpoints) = event {
            self.on_passed_on(client, checkpoints, cx);
        }
    }
}
