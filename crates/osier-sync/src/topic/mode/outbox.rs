//! The state of a light node's deliveries, and when a failed one is retried (`LGT-8`).

use osier_core::{Instant, NodeId, Seq};
use osier_policy::{Archived, Backoff};

use crate::{context::Context, input::SessionKey};

#[derive(Debug, Default)]
pub(crate) struct Outbox {
    /// One runs at a time, so the entries arrive in order.
    pub(super) delivery: Option<Delivery>,
    /// The archive of the last delivery, if that achieved nothing.
    pub(super) failed_archive: Option<NodeId>,
    /// The last archive that could not store a delivery or did not count it, until one succeeds.
    pub(super) refused_by: Option<NodeId>,
    /// The last entry that a provider has taken whose word does not end "pending" (`CLO-10`).
    pub(super) passed_on: Option<Seq>,
    /// Whether a refresh was begun for pending positions without an entry.
    has_asked_about_gap: bool,
    pub(super) due: Instant,
    pub(super) backoff: Backoff,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Delivery {
    pub(super) key: SessionKey,
    /// The first pending entry when it began.
    pub(super) from: Seq,
    /// The last own entry then.
    pub(super) upto: Option<Seq>,
}

/// How a delivery has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DeliveryEnd {
    /// A provider has taken the entries whose word does not end "pending" (`CLO-10`).
    PassedOn,
    /// An archive has answered. `leaves_pending` says that it has not counted entries which it should have.
    Answered {
        leaves_pending: bool,
    },
    NotStored,
    Failed,
}

impl Outbox {
    pub(crate) fn cancel(&mut self, cx: &mut Context<'_>) {
        if let Some(delivery) = self.delivery.take() {
            cx.abandon_session(delivery.key);
        }
    }

    pub(crate) const fn is_delivering(&self) -> bool {
        self.delivery.is_some()
    }

    pub(crate) fn begin(&mut self, key: SessionKey, from: Seq, upto: Option<Seq>) {
        assert!(self.delivery.is_none(), "one delivery runs at a time");
        self.delivery = Some(Delivery { key, from, upto });
    }

    /// Ends the delivery to `node`. Returns whether a refresh must settle pending positions that have no entry.
    pub(crate) fn end(
        &mut self,
        node: NodeId,
        ending: DeliveryEnd,
        archived: &Archived,
        cx: &mut Context<'_>,
    ) -> bool {
        let Some(delivery) = self.delivery.take() else {
            return false;
        };
        cx.routes.forget_session(delivery.key);
        let has_last = delivery.upto.is_some_and(|last| archived.contains(last));
        match ending {
            _ if archived.first_pending(Seq::FIRST) > delivery.from => self.forget_failures(),
            DeliveryEnd::PassedOn => self.passed_on = delivery.upto,
            // The archive has taken the last entry, so this node no longer has the first.
            DeliveryEnd::Answered { .. } if has_last && !self.has_asked_about_gap => {
                self.has_asked_about_gap = true;
                return true;
            }
            DeliveryEnd::Answered {
                leaves_pending: true,
            }
            | DeliveryEnd::NotStored => {
                self.refused_by = Some(node);
                self.back_off(node, cx);
            }
            DeliveryEnd::Answered { .. } | DeliveryEnd::Failed => self.back_off(node, cx),
        }
        false
    }

    fn back_off(&mut self, node: NodeId, cx: &mut Context<'_>) {
        self.failed_archive = Some(node);
        self.due = self.backoff.failed(cx.now, None, cx.random_u64());
    }

    pub(crate) fn forget_failures(&mut self) {
        *self = Self {
            delivery: self.delivery,
            ..Self::default()
        };
    }

    pub(crate) const fn due(&self) -> Instant {
        self.due
    }

    pub(crate) const fn failed_archive(&self) -> Option<NodeId> {
        self.failed_archive
    }

    pub(crate) const fn passed_on(&self) -> Option<Seq> {
        self.passed_on
    }

    pub(crate) const fn refused_by(&self) -> Option<NodeId> {
        self.refused_by
    }
}

#[cfg(test)]
mod tests {
    use osier_core::Writing;

    use super::*;
    use crate::fixture::{Fixture, MEMBER, OWNER, node};

    #[test]
    fn a_refusal_stands_until_a_delivery_makes_progress() {
        let mut fixture = Fixture::new(MEMBER, Writing::Open);
        let (mut outbox, archive) = (Outbox::default(), node(OWNER));
        for (ending, archived, refused_by) in [
            (DeliveryEnd::NotStored, Archived::default(), Some(archive)),
            (DeliveryEnd::Failed, Archived::default(), Some(archive)),
            (
                DeliveryEnd::Answered {
                    leaves_pending: false,
                },
                Archived::everything(),
                None,
            ),
        ] {
            outbox.begin(SessionKey(1), Seq::FIRST, Some(Seq::FIRST));
            outbox.end(archive, ending, &archived, &mut fixture.cx());
            assert_eq!(outbox.refused_by(), refused_by);
        }
    }
}
