//! The visibility rule shared by `REQ`, live events, `COUNT` and negentropy (`NOS-27`).

use osier_core::DropReason;

use crate::{
    effect::Effects,
    event::Event,
    kind::EventKind,
    nip::{nip01::Version, nip09, nip17::Viewer, nip40},
    reason::{Prefix, Reason},
    time::Seconds,
};

/// Why an event is not shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Hidden {
    /// A moderator removed it.
    Removed,
    /// Its signer, or a gift wrap's recipient, asked to vanish.
    Vanished,
    Deleted,
    /// A newer version of its address is known.
    Replaced,
    Expired,
    /// The viewer is neither its signer nor a recipient.
    Gated,
}

impl Hidden {
    /// What the log records in place of the event. None while some keys may still see it.
    pub const fn drop_reason(self) -> Option<DropReason> {
        match self {
            Self::Vanished => Some(DropReason::Vanished),
            Self::Deleted | Self::Removed => Some(DropReason::Deleted),
            Self::Replaced => Some(DropReason::Replaced),
            Self::Expired => Some(DropReason::Expired),
            Self::Gated => None,
        }
    }

    /// The refusal for a client that publishes the event (`NOS-32`).
    pub fn reason(self) -> Reason {
        let (prefix, sentence) = match self {
            Self::Removed => (
                Prefix::Blocked,
                "a moderator removed this event or its author",
            ),
            Self::Vanished => (
                Prefix::Blocked,
                "the event is dated before its author or recipient asked to vanish",
            ),
            Self::Deleted => (Prefix::Blocked, "its author deleted this event"),
            Self::Replaced => (Prefix::Blocked, "a newer version of this event is stored"),
            Self::Expired => (Prefix::Invalid, "the event has expired"),
            Self::Gated => (Prefix::Restricted, "you are not allowed to read this event"),
        };
        Reason::new(prefix, sentence)
    }
}

/// Why the event is hidden from everybody, if it is (`NOS-27`).
pub fn hidden_from_all<E: Effects>(
    event: &Event,
    effects: &E,
    now: Seconds,
) -> Result<Option<Hidden>, E::Error> {
    // Several reasons can apply, and the first is reported. Expiry comes last: it alone depends on
    // the clock, which can turn out to be wrong.
    if effects.removes(event)? {
        return Ok(Some(Hidden::Removed));
    }
    if vanished(event, effects)? {
        return Ok(Some(Hidden::Vanished));
    }
    if deleted(event, effects)? {
        return Ok(Some(Hidden::Deleted));
    }
    if replaced(event, effects)? {
        return Ok(Some(Hidden::Replaced));
    }
    Ok(nip40::is_expired(event, now).then_some(Hidden::Expired))
}

/// Why the event is hidden from this viewer, if it is.
pub fn hidden<E: Effects>(
    event: &Event,
    effects: &E,
    now: Seconds,
    viewer: &Viewer,
) -> Result<Option<Hidden>, E::Error> {
    if let Some(hidden) = hidden_from_all(event, effects, now)? {
        return Ok(Some(hidden));
    }
    Ok((!viewer.sees(event)).then_some(Hidden::Gated))
}

/// Vanish requests themselves stay visible, so that they keep spreading.
fn vanished<E: Effects>(event: &Event, effects: &E) -> Result<bool, E::Error> {
    if event.kind() == EventKind::VANISH {
        return Ok(false);
    }
    for key in nip09::owners(event) {
        // `None` is less than any `Some`, so a key that has not asked to vanish hides nothing.
        if effects.vanished_until(&key)? >= Some(event.created_at()) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn deleted<E: Effects>(event: &Event, effects: &E) -> Result<bool, E::Error> {
    for key in nip09::owners(event) {
        // A request can arrive before its target, so the signer's right is checked here, where the
        // target is known.
        let asked = effects.deletes_event(&event.id(), &key)?;
        if asked && nip09::may_delete(&key, event) {
            return Ok(true);
        }
    }
    let Some(address) = event.address() else {
        return Ok(false);
    };
    // A deletion by address covers versions up to its own time. A later one is visible.
    Ok(effects.address_deleted_until(&address)? >= Some(event.created_at()))
}

fn replaced<E: Effects>(event: &Event, effects: &E) -> Result<bool, E::Error> {
    let Some(address) = event.address() else {
        return Ok(false);
    };
    let newest = effects.newest(&address)?;
    Ok(newest.is_some_and(|newest| newest.beats(&Version::of(event))))
}
