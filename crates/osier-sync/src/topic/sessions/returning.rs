//! A light node's topic that nobody looks at returns by a standby, and asks for itself once it is recalled (`LGT-22`, `LGT-24`).

use osier_core::{Checkpoint, Currency, NodeId, Signed};
use osier_policy::Outcome;

use crate::{
    context::Context,
    topic::{
        base::Base,
        completion::Completion,
        history::History,
        sessions::{self, follow, result::SessionResult},
    },
};

/// The provider's last checkpoint, if a standby may stand in for the refresh that is due.
pub(super) fn last_checkpoint(
    base: &Base,
    history: &History,
    provider: NodeId,
    cx: &Context<'_>,
) -> Option<(Signed<Checkpoint>, Checkpoint)> {
    let light = base.mode.light()?;
    let peer = base.peers.get(&provider)?;
    // While the provider stays in reach, something has called for the refresh.
    let is_returning = peer.proof().is_none()
        && base.subscriptions.get(provider).is_none()
        && !peer.presented().is_some_and(|known| known.is_in_reach);
    let may_ask = base.authority.is_archive(provider)
        && light.may_stand_by(provider)
        && cx.held_standbys.can_ask(provider);
    if !is_returning || !may_ask || is_in_use(base) || history.pending_entries(base) > 0 {
        return None;
    }
    let (signed, checkpoint) = history.ledger().latest_signed(provider)?;
    (checkpoint.currency == Currency::Current).then(|| (signed.clone(), checkpoint.clone()))
}

/// Whether anybody waits for the topic's news, which a recall delays by a round trip.
pub(super) fn is_in_use(base: &Base) -> bool {
    base.is_shown() || base.screens().is_any_open()
}

/// The standby has not stood in for the running refresh.
pub(super) fn on_recalled(
    base: &mut Base,
    completion: &mut Completion,
    provider: NodeId,
    cx: &mut Context<'_>,
) {
    if let Some(light) = base.mode.light_mut() {
        light.note_recalled(provider);
    }
    sessions::cancel(base, completion, provider, SessionResult::Redundant, cx);
    sessions::open(base, completion, provider, false, cx);
}

/// Another topic has found that a lost archive is back, and has not restarted.
pub(crate) fn on_archive_returned(
    base: &mut Base,
    completion: &mut Completion,
    archive: NodeId,
    cx: &mut Context<'_>,
) {
    let peer = base.peers.get(&archive);
    let is_waiting = peer.is_some_and(|peer| {
        let was_answered = matches!(peer.outcome(), Outcome::Refused { .. } | Outcome::Cut(_));
        peer.session().is_none() && peer.retry_at().is_some() && !was_answered
    });
    if is_waiting && last_checkpoint(base, &completion.history, archive, cx).is_some() {
        sessions::open(base, completion, archive, false, cx);
    }
}

/// Replaces the standbys that no longer serve by subscriptions.
pub(crate) fn leave_standbys(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    for archive in base.subscriptions.on_standby() {
        // Only a refresh names the addresses of the other archives.
        let lacks_address = base.peers.iter().any(|(node, peer)| {
            base.authority.is_archive(*node) && !peer.is_connected() && peer.presented().is_none()
        });
        if is_in_use(base) || lacks_address {
            follow::leave_standby(base, archive, cx);
        }
        if lacks_address && base.peers.has_room_to_ask(archive, cx.now) {
            sessions::open_quiet(base, completion, archive, cx);
        }
    }
}
