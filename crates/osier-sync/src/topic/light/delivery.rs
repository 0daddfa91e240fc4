//! Delivers a light node's entries to an archive, whose receipt ends "pending" (`LGT-8`, `LGT-9`).

use osier_core::{NodeId, Seq};
use osier_session::{ClientEnd, RefuseReason};
use osier_status::BehindCause;

use crate::{
    context::Context,
    input::SessionEvent,
    output::{Introduction, Request},
    schedule::TopicTimer,
    topic::{
        base::Base, completion::Completion, history::History, mode::outbox::DeliveryEnd,
        sessions::follow,
    },
};

pub(super) fn deliver_outbox(base: &mut Base, history: &History, cx: &mut Context<'_>) {
    let order = follow::delivery_order(base, history);
    let Some(light) = base.mode.light() else {
        return;
    };
    let outbox = &light.outbox;
    // What a revocation has kept is still owed to the archives.
    let upto = base.last_allowed_own();
    if outbox.is_delivering() || upto < Some(order.outbox) {
        return;
    }
    // A node that a trusted peer keeps synced is in no swarm, so its entries would reach nobody.
    let recipient = recipient(base, outbox.failed_archive());
    let Some(archive) = recipient.or_else(|| base.followed().pop()) else {
        return;
    };
    if !base.confirms_entries(archive) && upto <= outbox.passed_on() {
        return;
    }
    if cx.now < outbox.due() {
        return cx.wake_at(TopicTimer::Delivery, outbox.due());
    }
    let first = order.outbox;
    let key = base.open(
        archive,
        Request::Delivery(Box::new(order)),
        Introduction::default(),
        cx,
    );
    if let Some(light) = base.mode.light_mut() {
        light.outbox.begin(key, first, upto);
    }
}

/// Ends the running delivery, so that the next one begins under the present roster.
pub(crate) fn cancel(base: &mut Base, cx: &mut Context<'_>) {
    if let Some(light) = base.mode.light_mut() {
        light.outbox.cancel(cx);
    }
}

/// The sequencer of a closed space, or else the home archive. After a failure, as on a full disk, the archives take turns.
fn recipient(base: &Base, failed_archive: Option<NodeId>) -> Option<NodeId> {
    let mut followed = base.followed().into_iter();
    if base.authority.is_closed()
        && let Some(sequencer) = followed.find(|node| base.confirms_entries(*node))
    {
        return Some(sequencer);
    }
    let Some(failed_archive) = failed_archive else {
        return base.home();
    };
    let archives = base
        .followed()
        .into_iter()
        .filter(|node| base.keeps_entries(*node));
    archives.min_by_key(|node| (*node <= failed_archive, *node))
}

pub(crate) fn on_delivery_event(
    base: &mut Base,
    completion: &mut Completion,
    node: NodeId,
    event: &SessionEvent,
    cx: &mut Context<'_>,
) {
    let archived = completion.history.ledger().archived();
    let ending = match event {
        _ if !event.is_end() => return,
        SessionEvent::ClientEnded(ClientEnd::Delivered) if !base.confirms_entries(node) => {
            DeliveryEnd::PassedOn
        }
        // The archive may have lost a grant that this node knows. A revocation has a status of its own.
        SessionEvent::ClientEnded(ClientEnd::Delivered) => DeliveryEnd::Answered {
            leaves_pending: Some(archived.first_pending(Seq::FIRST)) <= base.last_allowed_own(),
        },
        SessionEvent::ClientEnded(ClientEnd::Refused {
            reason: RefuseReason::StoreError,
            ..
        }) => DeliveryEnd::NotStored,
        _ => DeliveryEnd::Failed,
    };
    if let Some(light) = base.mode.light_mut()
        && light.outbox.end(node, ending, archived, cx)
    {
        completion.fall_behind(base, BehindCause::Gap, cx);
    }
}

/// A delivery is cancelled when a position gets another entry. A refresh goes on, so its receipt is ignored instead.
pub(crate) fn on_refresh_receipt(
    base: &mut Base,
    history: &mut History,
    node: NodeId,
    positions: &[Seq],
) {
    let session = base.peers.get(&node).and_then(|peer| peer.session());
    if session.is_some_and(|session| history.has_seen_own_chain(session)) {
        on_archived(base, history, node, positions);
    }
}

/// Handles a receipt, of a delivery or a refresh.
pub(crate) fn on_archived(base: &mut Base, history: &mut History, node: NodeId, positions: &[Seq]) {
    if base.confirms_entries(node) {
        if let Some(light) = base.mode.light_mut()
            && positions
                .iter()
                .any(|seq| !history.ledger().archived().contains(*seq))
        {
            light.cache.sources.note_recipient(node);
        }
        for seq in positions {
            history.confirm(base, *seq..=*seq);
        }
    }
}

/// An archive that was rolled back may have lost the grant together with the entries (`LGT-9`).
pub(super) fn on_own_rejected(base: &Base, history: &mut History, node: NodeId, positions: &[Seq]) {
    if base.confirms_entries(node) {
        for seq in positions {
            history.unconfirm(*seq);
        }
    }
}

/// Confirms the own entries that an archive has and this node does not, as after a restore.
/// `ranges` are the positions that were empty when its refresh began.
pub(super) fn confirm_evicted(
    base: &mut Base,
    history: &mut History,
    node: NodeId,
    ranges: &[std::ops::RangeInclusive<Seq>],
) {
    let session = base.peers.get(&node).and_then(|peer| peer.session());
    let has_written = session.is_none_or(|session| session.own() != base.own.last())
        || base.commits.own_batch().is_some();
    if base.confirms_entries(node) && !has_written {
        for range in ranges {
            history.confirm(base, range.clone());
        }
        if let Some(light) = base.mode.light_mut().filter(|_| !ranges.is_empty()) {
            // The deliveries since have failed only to fill those positions.
            light.outbox.forget_failures();
        }
    }
}
