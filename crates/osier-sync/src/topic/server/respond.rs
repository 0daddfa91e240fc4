//! Admits the requests of other nodes for excerpts, runs, subscriptions, refreshes and standbys.
//!
//! Such a request compares no histories. So it neither replaces a session with the same node nor
//! yields to one, and its client is not remembered.

use osier_core::{NodeId, Role, SessionId};
use osier_session::{Checkpoints, Hello, RefuseReason, RequestKind};

use super::asker;
use crate::{
    context::Context,
    input::{AskId, SessionEvent, SessionKey},
    limit,
    output::{AdmitSession, Output},
    routes::Side,
    topic::{
        base::Base, commits::Origin, completion::Completion, history::History, standby,
        subscribers::Subscribers,
    },
};

pub(crate) fn on_question(
    base: &mut Base,
    completion: &mut Completion,
    subscribers: &mut Subscribers,
    ask: AskId,
    client: NodeId,
    hello: &Hello,
    cx: &mut Context<'_>,
) {
    let side = match hello.kind() {
        Some(RequestKind::Subscription) => Side::Publisher,
        Some(RequestKind::Refresh) => Side::Refresher,
        Some(RequestKind::Standby) => Side::StandbyProvider,
        _ => Side::Responder,
    };
    if let Some((reason, wait_ms)) = refusal(base, &completion.history, client, side, cx) {
        return cx.push(Output::refusal(ask, hello, reason, wait_ms));
    }
    // It was a replica before, or has been a neighbour in the swarm.
    if side == Side::Refresher && base.peers.contains(&client) {
        completion
            .history
            .remember_role(base, client, Role::Replay, cx);
    }
    let key = cx.serve(side, asker(base, client));
    if side == Side::StandbyProvider {
        let admission = AdmitSession::without_marker(ask, key, base.keys().clone());
        return cx.push(Output::AdmitSession(admission));
    }
    let session = SessionId::from_bytes(cx.random_bytes());
    let completeness = completion.completeness_for(base, client, cx.now);
    let mut peers = Vec::new();
    let (checkpoints, records) = match side {
        Side::Publisher => (None, Vec::new()),
        Side::Refresher => {
            subscribers.expect(&completion.history, client, &completeness);
            peers = base.peers.to_share(&base.authority, client, cx);
            peers.retain(|peer| base.authority.is_archive(peer.node));
            let own = completion
                .history
                .sign_short_checkpoint(base, &completeness, cx);
            (
                Some(Checkpoints {
                    own,
                    passed_on: Vec::new(),
                }),
                base.authority.records().records_for(client),
            )
        }
        _ => {
            let mut checkpoints =
                completion
                    .history
                    .checkpoints_for(base, client, &completeness, cx);
            // The tips only help a node that stores the whole history.
            let is_query = matches!(hello.kind(), Some(RequestKind::Query | RequestKind::Values));
            if is_query && hello.role == Role::Replay {
                checkpoints.own = completion
                    .history
                    .sign_short_checkpoint(base, &completeness, cx);
            }
            (
                Some(checkpoints),
                base.authority.excerpt_records(&completeness),
            )
        }
    };
    cx.push(Output::AdmitSession(AdmitSession {
        ask,
        key,
        topic: base.id(),
        keys: base.keys().clone(),
        session,
        role: base.stated_role(),
        store: completion.history.ledger().store(),
        completeness,
        checkpoints,
        runs: (hello.kind() == Some(RequestKind::Runs))
            .then(|| completion.history.ledger().vector().clone()),
        peers,
        records,
        upload_max: None,
    }));
    if side == Side::Publisher {
        standby::recall(client, cx);
        subscribers.add(base, &completion.history, client, key, cx);
        if hello.token.is_some() {
            subscribers.owe_checkpoint(key);
        }
    }
}

pub(crate) fn on_responder_event(
    base: &mut Base,
    completion: &mut Completion,
    subscribers: &mut Subscribers,
    (client, key): (NodeId, SessionKey),
    event: SessionEvent,
    cx: &mut Context<'_>,
) {
    match event {
        SessionEvent::Checkpoints(checkpoints) => {
            _ = completion.on_passed_on(base, client, checkpoints, cx);
        }
        SessionEvent::Notice(notice) => subscribers.on_notice(base, completion, key, notice, cx),
        SessionEvent::Located(address) => subscribers.set_address(key, address),
        SessionEvent::Ingest { entries, .. } => {
            let is_few = entries.len() <= limit::DELIVERED_GOSSIPED_MAX;
            let to_gossip = if is_few { entries.clone() } else { Vec::new() };
            completion.history.commit(
                base,
                entries,
                Origin::Delivered((client, key), to_gossip),
                cx,
            );
        }
        event if event.is_end() => {
            cx.routes.forget_session(key);
            subscribers.remove(key);
        }
        _ => {}
    }
}

/// Returns the reason and retry delay in milliseconds, if the request must be refused.
fn refusal(
    base: &Base,
    history: &History,
    client: NodeId,
    side: Side,
    cx: &Context<'_>,
) -> Option<(RefuseReason, u64)> {
    // An archive that has lost its disk does not read its bucket yet, and needs what its light members have kept.
    let will_offload = base.authority.is_archive(cx.me) && history.own_bucket().url().is_some();
    let keeps_all = base.commits.is_whole()
        && (base.role() != Role::Replay || base.acts_as_archive() || will_offload);
    if !base.mode.serves() || side == Side::Refresher && !keeps_all {
        return Some((RefuseReason::NotProvider, limit::LIGHT_RETRY_MS));
    }
    if !base.is_running() {
        return Some((RefuseReason::Restarting, limit::EXCERPT_RETRY_MS));
    }
    let has_place = cx.routes.has_place(side, asker(base, client), cx.now);
    (!has_place).then_some((RefuseReason::Overloaded, limit::EXCERPT_RETRY_MS))
}
