//! Delivers a light node's entries to an archive, whose receipt ends "pending" (`LGT-8`, `LGT-9`).

use osier_core::{Instant, NodeId, RequestId, Seq};
use osier_policy::Backoff;
use osier_session::{ClientEnd, RefreshOrder, RefuseReason};
use osier_status::BehindCause;

use crate::{
    context::Context,
    input::{SessionEvent, SessionKey},
    output::{OpenSession, Output},
    routes::Side,
    schedule::TopicTimer,
    topic::Topic,
};

#[derive(Debug, Default)]
pub(super) struct Outbox {
    /// One runs at a time, so the entries arrive in order.
    delivery: Option<Delivery>,
    /// The archive of the last delivery, if that achieved nothing.
    failed_at: Option<NodeId>,
    /// The last archive that could not store a delivery, until one succeeds.
    refused_by: Option<NodeId>,
    /// The last entry that a provider has taken whose word does not end "pending" (`CLO-10`).
    passed_on: Option<Seq>,
    /// Whether a refresh was begun for pending positions without an entry.
    has_asked_about_gap: bool,
    due: Instant,
    backoff: Backoff,
}

#[derive(Debug, Clone, Copy)]
struct Delivery {
    key: SessionKey,
    /// The first pending entry when it began.
    from: Seq,
    /// The last own entry then.
    upto: Option<Seq>,
}

impl Outbox {
    pub(super) fn cancel(&mut self, cx: &mut Context<'_>) {
        if let Some(delivery) = self.delivery.take() {
            cx.abandon_session(delivery.key);
        }
    }
}

impl Topic {
    pub(super) fn delivery_order(&self, me: NodeId) -> RefreshOrder {
        RefreshOrder {
            goal: None,
            starts_over: false,
            outbox: self.ledger.archived().first_pending(Seq::FIRST),
            may_write: self.write_denial(me).is_none(),
            own_record: self.access.record_about(me),
            retracts_first: self
                .light
                .as_ref()
                .is_some_and(|light| light.outbox.failed_at.is_some()),
        }
    }

    pub(super) fn deliver_outbox(&mut self, cx: &mut Context<'_>) {
        let order = self.delivery_order(cx.me);
        let Some(light) = &self.light else {
            return;
        };
        let outbox = &light.outbox;
        // What a revocation has kept is still owed to the archives.
        let upto = self.last_allowed_own(cx.me);
        if outbox.delivery.is_some() || upto < Some(order.outbox) {
            return;
        }
        // A node that a trusted peer keeps synced is in no swarm, so its entries would reach nobody.
        let recipient = self.recipient(outbox.failed_at, cx.me);
        let Some(archive) = recipient.or_else(|| self.followed().pop()) else {
            return;
        };
        if !self.confirms_entries(archive) && upto <= outbox.passed_on {
            return;
        }
        if cx.now < outbox.due {
            return cx.wake_at(TopicTimer::Delivery, outbox.due);
        }
        let key = cx.next_session(archive, Side::Delivery);
        let request = RequestId::from_bytes(cx.random_bytes());
        cx.push(Output::OpenSession(OpenSession {
            refresh: Some(Box::new(order)),
            ..self.bare_request(key, archive, request)
        }));
        if let Some(light) = &mut self.light {
            light.outbox.delivery = Some(Delivery {
                key,
                from: order.outbox,
                upto,
            });
        }
    }

    /// Ends the running delivery, so that the next one begins under the present roster.
    pub(in crate::topic) fn renew_delivery(&mut self, cx: &mut Context<'_>) {
        if let Some(light) = &mut self.light {
            light.outbox.cancel(cx);
        }
    }

    /// The sequencer of a closed space, or else the home archive. After a failure, as on a full disk, the archives take turns.
    fn recipient(&self, failed_at: Option<NodeId>, me: NodeId) -> Option<NodeId> {
        let mut followed = self.followed().into_iter();
        if self.closed.is_some()
            && let Some(sequencer) = followed.find(|node| self.confirms_entries(*node))
        {
            return Some(sequencer);
        }
        let Some(failed_at) = failed_at else {
            return self.home(me);
        };
        let archives = self
            .followed()
            .into_iter()
            .filter(|node| self.keeps_entries(*node));
        archives.min_by_key(|node| (*node <= failed_at, *node))
    }

    pub(crate) fn on_delivery_event(
        &mut self,
        node: NodeId,
        event: &SessionEvent,
        cx: &mut Context<'_>,
    ) {
        let first_pending = self.delivery_order(cx.me).outbox;

        let is_delivered = matches!(event, SessionEvent::ClientEnded(ClientEnd::Delivered));
        let is_passed_on = is_delivered && !self.confirms_entries(node);
        let archived = self.ledger.archived();
        let is_refused = match event {
            SessionEvent::ClientEnded(ClientEnd::Refused { reason, .. }) => {
                *reason == RefuseReason::StoreError
            }
            // The archive has lost a grant that this node knows. A revocation has a status of its own.
            SessionEvent::ClientEnded(ClientEnd::Delivered) => {
                Some(first_pending) <= self.last_allowed_own(cx.me)
            }
            _ => false,
        };
        if let Some(light) = &mut self.light
            && let Some(delivery) = light.outbox.delivery.take_if(|_| event.is_end())
        {
            cx.routes.forget_session(delivery.key);
            let outbox = &mut light.outbox;
            if first_pending > delivery.from {
                *outbox = Outbox::default();
            } else if is_passed_on {
                outbox.passed_on = delivery.upto;
            } else if is_delivered
                && !outbox.has_asked_about_gap
                && delivery.upto.is_some_and(|last| archived.contains(last))
            {
                // The archive has taken the last entry, so this node no longer has the first. A refresh settles its position.
                outbox.has_asked_about_gap = true;
                self.fall_behind(BehindCause::Gap, cx);
            } else {
                if is_refused {
                    outbox.refused_by = Some(node);
                }
                outbox.failed_at = Some(node);
                outbox.due = outbox.backoff.failed(cx.now, None, cx.random_u64());
            }
        }
    }

    /// The archive that has no room for the pending entries, or does not count them.
    pub(crate) fn refused_by(&self, me: NodeId) -> Option<NodeId> {
        let archive = self.light.as_ref()?.outbox.refused_by?;
        (self.pending_entries(me) > 0).then_some(archive)
    }

    /// Handles a receipt, of a delivery or a refresh.
    pub(crate) fn on_archived(&mut self, node: NodeId, positions: &[Seq], me: NodeId) {
        if self.confirms_entries(node) {
            if let Some(light) = &mut self.light
                && positions
                    .iter()
                    .any(|seq| !self.ledger.archived().contains(*seq))
            {
                light.cache.recipients.insert(node);
            }
            for seq in positions {
                self.confirm(*seq..=*seq, me);
            }
        }
    }

    /// An archive that was rolled back may have lost the grant together with the entries (`LGT-9`).
    pub(super) fn on_own_rejected(&mut self, node: NodeId, positions: &[Seq]) {
        if self.confirms_entries(node) {
            for seq in positions {
                self.ledger.forget_archived(*seq..=*seq);
            }
        }
    }

    /// Confirms the own entries that an archive has and this node does not, as after a restore.
    /// `ranges` are the positions that were empty when its refresh began.
    pub(super) fn confirm_evicted(
        &mut self,
        node: NodeId,
        ranges: &[std::ops::RangeInclusive<Seq>],
        me: NodeId,
    ) {
        let session = self.peers.get(&node).and_then(|peer| peer.session.as_ref());
        let has_written = session.is_none_or(|session| session.own != self.own.last())
            || self.own_batch().is_some();
        if self.confirms_entries(node) && !has_written {
            for range in ranges {
                self.confirm(range.clone(), me);
            }
            if let Some(light) = self.light.as_mut().filter(|_| !ranges.is_empty()) {
                // The deliveries since have failed only to fill those positions.
                light.outbox = Outbox {
                    delivery: light.outbox.delivery,
                    ..Outbox::default()
                };
            }
        }
    }
}
