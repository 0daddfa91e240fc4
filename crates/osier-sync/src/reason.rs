//! The texts of the reasons that events carry.
//!
//! Each is shown after the name of a provider, which is what "it" refers to.

use chrono::{DateTime, SecondsFormat};
use osier_core::{Completeness, NodeId, Timestamp};
use osier_policy::{CutReason, Lack, RefuseReason};
use osier_roster::{Halt, Refusal};
use osier_session::{BucketFault, CutReason as Cut, FailureReason};
use osier_status::RosterError;

use crate::{proof::Drained, topic::compat};

pub(crate) const NO_CACHE: &str = "it keeps only recent history, so it cannot serve a light node";

pub(crate) const SUPERSEDED: &str =
    "the space has a later roster, which may not list it as an archive";

pub(crate) fn cut(reason: CutReason) -> String {
    match reason {
        CutReason::Truncated { floor: Some(floor) } => {
            let time = time(floor.time);
            format!("it has pruned the entries before {time}")
        }
        CutReason::Truncated { floor: None } => {
            "it has pruned entries that this node needs".to_owned()
        }
        CutReason::Missing { entries: 1 } => {
            "1 entry that it vouched for did not arrive".to_owned()
        }
        CutReason::Missing { entries } => {
            format!("{entries} entries that it vouched for did not arrive")
        }
        CutReason::Rejected => "its marker does not match what it sent".to_owned(),
        CutReason::Closed => "it closed the stream before its marker".to_owned(),
        CutReason::Cancelled => "it cancelled the session".to_owned(),
        CutReason::Fault => "the protocol was violated".to_owned(),
        CutReason::Disk => {
            "this node could not store its entries; the disk or the topic may be full, or the store may have failed".to_owned()
        }
    }
}

/// Why a marker did not prove what it says.
pub(crate) fn unproven(cut: Cut) -> String {
    match cut {
        Cut::Count { said, received } => {
            format!("the marker counts {said} entries, but {received} arrived")
        }
        Cut::Holes { open } => {
            format!("{open} entries that other entries depend on did not arrive")
        }
        Cut::Last => "the last entry does not match the marker".to_owned(),
        Cut::Set => "the received entries do not match the marker".to_owned(),
        Cut::Wants => "it did not send its final request for entries".to_owned(),
        Cut::Head => "an author's latest entry, which it vouched for, did not arrive".to_owned(),
        Cut::Withheld => "it sent entries by authors without write access; either it or this \
                          node is still missing a grant or a revocation"
            .to_owned(),
        Cut::Unauthentic => "it sent entries that their authors did not sign".to_owned(),
    }
}

pub(crate) fn away(since: Timestamp) -> String {
    format!(
        "it has been away since {}, and nothing was missing then",
        time(since)
    )
}

pub(crate) fn ahead(lack: Lack) -> String {
    match lack {
        Lack::Entries(announced) => {
            let announced = entries(announced);
            format!("it announced {announced}, and some of them are missing")
        }
        Lack::Overflow => {
            "it announced more separate histories than this node can keep track of".to_owned()
        }
    }
}

pub(crate) fn entries(count: u64) -> String {
    format!("{count} {}", if count == 1 { "entry" } else { "entries" })
}

/// Why an archive's history does not complete that of others; none if it does.
pub(crate) fn incomplete(proof: &Drained) -> Option<String> {
    if !proof.completeness.is_complete() && compat::omits_completeness(&proof.evidence) {
        let why = "its release is too old to report whether it has the whole history; upgrade it";
        return Some(why.to_owned());
    }
    lacking(&proof.completeness)
}

/// What an archive says that it lacks; none if it is complete.
pub(crate) fn lacking(completeness: &Completeness) -> Option<String> {
    Some(match completeness {
        Completeness::Complete { .. } => return None,
        Completeness::Partial => {
            "it is not complete itself, and its own status says why".to_owned()
        }
        Completeness::Outdated { unseen, .. } if unseen.is_empty() => {
            "it is checking whether it has lost entries".to_owned()
        }
        Completeness::Outdated {
            complete_until,
            unseen,
        } => {
            let unseen: Vec<String> = unseen.iter().map(NodeId::short).collect();
            let unseen = unseen.join(", ");
            if complete_until.as_millis() == 0 {
                return Some(format!("{unseen} may have received more than it has"));
            }
            let until = time(*complete_until);
            format!("it was last complete at {until}, and {unseen} may have received more since")
        }
    })
}

pub(crate) fn bucket_fault(fault: &BucketFault) -> String {
    // The text may quote a storage service's answer.
    format!("its bucket {fault}").replace(char::is_control, " ")
}

/// A time for people, in UTC.
pub(crate) fn time(at: Timestamp) -> String {
    let ms = i64::try_from(at.as_millis()).ok();
    let utc = ms.and_then(DateTime::from_timestamp_millis);
    utc.map_or_else(
        || format!("{} ms after 1970", at.as_millis()),
        |utc| utc.to_rfc3339_opts(SecondsFormat::Secs, true),
    )
}

/// Why a provider has ended a session that it had granted.
pub(crate) const fn failed(reason: FailureReason) -> &'static str {
    match reason {
        FailureReason::Truncated => "it has pruned the requested history",
        FailureReason::TokenUnserviceable => "it cannot resume the last session",
        FailureReason::Overloaded { .. } => refused(RefuseReason::Overloaded),
        FailureReason::NotProvider => "it no longer serves this topic",
        FailureReason::Restarting => refused(RefuseReason::Restarting),
        FailureReason::StoreError => refused(RefuseReason::StoreError),
        FailureReason::Cancelled => "the session was cancelled",
        FailureReason::ClientFault => "it says that this node has violated the protocol",
    }
}

pub(crate) const fn refused(reason: RefuseReason) -> &'static str {
    match reason {
        RefuseReason::UnknownTopic => "it does not know the topic, or does not disclose it",
        RefuseReason::Version => "it has no protocol version in common with this node",
        RefuseReason::Overloaded => "it is overloaded",
        RefuseReason::NotProvider => "it does not serve this topic",
        RefuseReason::Restarting => "it is starting or stopping",
        RefuseReason::StoreError => "it cannot read its store",
        RefuseReason::Superseded => "it is already syncing with this node",
        RefuseReason::Roster => "its roster differs from this node's, or does not admit this node",
    }
}

pub(crate) fn halted(halt: Halt) -> RosterError {
    let text = match halt {
        Halt::Forked => {
            "the space's server has signed two versions of its roster; the owner must set the server again"
        }
        Halt::LostRemoval => {
            "the space has lost a removal, so a removed device could read this; an admin must repeat the removal; if this lasts, accept the losses"
        }
        Halt::Superseded => {
            "the space has a new server, whose roster this node lacks; if that does not arrive, join again with a link"
        }
    };
    RosterError::Halted(text.to_owned())
}

pub fn roster_refusal(refusal: &Refusal) -> RosterError {
    let text = refusal.to_string();
    match refusal {
        Refusal::LinkClosed(_) | Refusal::UnknownLink => RosterError::LinkClosed(text),
        Refusal::NotMember
        | Refusal::NotAdmin
        | Refusal::NotOwner
        | Refusal::NotReader
        | Refusal::NotRecoveryLink
        | Refusal::NotOwnerKey
        | Refusal::DeviceRemoved
        | Refusal::DeviceErased
        | Refusal::DeviceBound(_) => RosterError::NotPermitted(text),
        Refusal::Stale
        | Refusal::Busy
        | Refusal::Storage
        | Refusal::Incomplete
        | Refusal::NotHandedOver
        | Refusal::NotSequencer(_) => RosterError::Unavailable(text),
        Refusal::Forked => halted(Halt::Forked),
        _ => RosterError::Invalid(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_entries_are_counted() {
        let cut_short = |entries| cut(CutReason::Missing { entries });
        assert_eq!(cut_short(1), "1 entry that it vouched for did not arrive");
        assert_eq!(cut_short(5), "5 entries that it vouched for did not arrive");
    }
}
