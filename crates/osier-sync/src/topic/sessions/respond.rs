//! Admits the requests of other nodes for excerpts, runs, subscriptions and refreshes.
//!
//! Such a request compares no histories. So it neither replaces a session with the same node nor
//! yields to one, and its client is not remembered.

use osier_core::{Completeness, EntryHash, NodeId, Role, SessionId, Writing};
use osier_session::{Checkpoints, Hello, RefuseReason, limit::EXCERPT_GRANTS_MAX};

use crate::{
    context::Context,
    input::{AskId, SessionEvent, SessionKey},
    limit,
    output::{AdmitSession, Output},
    routes::Side,
    topic::{Topic, ingest::Origin},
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
        } else if hello.asks_for_refresh() {
            (
                Side::Refresher,
                limit::REFRESHES_SERVED_MAX,
                limit::CACHES_MAX,
            )
        } else {
            (
                Side::Responder,
                limit::EXCERPTS_SERVED_MAX,
                limit::EXCERPTS_PER_PEER_MAX,
            )
        };
        // An archive that has lost its disk does not read its bucket yet, and needs what its light members have kept.
        let will_offload = self.is_archive(cx.me) && self.own_bucket.url.is_some();
        let keeps_all = self.is_whole()
            && (self.role != Role::Replay || self.acts_as_archive(cx.me) || will_offload);
        if self.is_light() || side == Side::Refresher && !keeps_all {
            return cx.push(Output::refusal(
                ask,
                hello,
                RefuseReason::NotProvider,
                limit::LIGHT_RETRY_MS,
            ));
        }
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
        // It was a replica before, or has been a neighbour in the swarm.
        if side == Side::Refresher && self.peers.contains_key(&client) {
            self.remember_role(client, Role::Replay, cx.me);
        }
        let key = cx.next_session(client, side);
        let session = SessionId::from_bytes(cx.random_bytes());
        let completeness = self.completeness_for(client, cx.me, cx.now);
        let mut peers = Vec::new();
        let (checkpoints, records) = match side {
            Side::Publisher => (None, Vec::new()),
            Side::Refresher => {
                self.expect_subscriber(client, &completeness);
                peers = self.peers_to_share(client, cx);
                peers.retain(|peer| self.is_archive(peer.node));
                let own = self.sign_short_checkpoint(&completeness, cx);
                (
                    Some(Checkpoints {
                        own,
                        passed_on: Vec::new(),
                    }),
                    self.access.records_for(client),
                )
            }
            _ => {
                let mut checkpoints = self.checkpoints_for(client, &completeness, cx);
                // The tips only help a node that stores the whole history.
                if hello.asks_query() && hello.role == Role::Replay {
                    checkpoints.own = self.sign_short_checkpoint(&completeness, cx);
                }
                (Some(checkpoints), self.excerpt_records(&completeness))
            }
        };
        cx.push(Output::AdmitSession(AdmitSession {
            ask,
            key,
            topic: self.id(),
            keys: self.keys.clone(),
            session,
            role: self.stated_role(cx.me),
            store: self.ledger.store(),
            completeness,
            checkpoints,
            runs: hello.asks_for_runs().then(|| self.ledger.vector().clone()),
            peers,
            records,
            upload_max: None,
        }));
        if side == Side::Publisher {
            self.add_subscriber(client, key, cx);
        }
    }

    /// Whether a window may unite the answers of providers that know different revocations (`TML-18`).
    pub(crate) fn may_differ_in_revocations(&self) -> bool {
        self.closed.is_none()
            && self.ticket.writing() == Writing::Granted
            && self.trust.entries().len() > 1
    }

    fn excerpt_records(&self, completeness: &Completeness) -> Vec<EntryHash> {
        let mut records = self.access.provider_records();
        records.truncate(EXCERPT_GRANTS_MAX);
        if self.may_differ_in_revocations() {
            let is_level = completeness.is_complete() && completeness.away().is_empty();
            let most = if is_level {
                limit::EXCERPT_REVOCATIONS
            } else {
                limit::EXCERPT_REVOCATIONS_MAX
            };
            let latest = self.access.revocation_records().take(most);
            let further: Vec<_> = latest.filter(|record| !records.contains(record)).collect();
            records.extend(further);
        }
        records
    }

    pub(crate) fn on_responder_event(
        &mut self,
        (client, key): (NodeId, SessionKey),
        event: SessionEvent,
        cx: &mut Context<'_>,
    ) {
        match event {
            SessionEvent::Checkpoints(checkpoints) => {
                _ = self.on_passed_on(client, checkpoints, cx);
            }
            SessionEvent::Notice(notice) => self.on_subscriber_notice(key, notice, cx),
            SessionEvent::Located(address) => self.subscribers.set_address(key, address),
            SessionEvent::Ingest { entries, .. } => {
                let is_few = entries.len() <= limit::DELIVERED_GOSSIPED_MAX;
                let to_gossip = if is_few { entries.clone() } else { Vec::new() };
                self.commit(entries, Origin::Delivered((client, key), to_gossip), cx);
            }
            event if event.is_end() => {
                cx.routes.forget_session(key);
                self.remove_subscriber(key);
            }
            _ => {}
        }
    }
}
