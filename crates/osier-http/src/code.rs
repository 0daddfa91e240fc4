//! The `code` of each refusal, by which a program tells the causes apart.

use axum::http::StatusCode;
use osier::{CommandError, Error, ErrorKind, NodeError, NotGrantedBecause, RosterError};
use osier_api::ErrorBody;

pub(crate) const TOO_LARGE: &str = "too_large";

pub(crate) fn of_error(error: &Error) -> &'static str {
    match error {
        Error::Node(NodeError::Command(CommandError::MayNotWrite(refusal))) => match refusal.why {
            NotGrantedBecause::NeverGranted => "not_granted",
            _ => "revoked",
        },
        Error::Node(NodeError::Command(CommandError::OutboxFull)) => ErrorBody::OUTBOX_FULL,
        Error::Node(NodeError::Command(CommandError::TopicFull(_))) => "topic_full",
        Error::Node(NodeError::Command(CommandError::Roster(refusal))) => match refusal {
            RosterError::SequencerUnreachable(_) => "sequencer_unreachable",
            RosterError::Unanswered => "unanswered",
            RosterError::Unavailable(_) => "unavailable",
            RosterError::LinkClosed(_) => "link_closed",
            RosterError::Halted(_) => "halted",
            _ => of_kind(error.kind()),
        },
        Error::KeyReused => "key_reused",
        Error::NotUpToDate { .. } => "not_up_to_date",
        _ => of_kind(error.kind()),
    }
}

fn of_kind(kind: ErrorKind) -> &'static str {
    match kind {
        ErrorKind::InvalidInput => "invalid_input",
        ErrorKind::NotFound => "not_found",
        ErrorKind::NotPermitted => "not_permitted",
        ErrorKind::Recovering => ErrorBody::RECOVERING,
        ErrorKind::StartOver => ErrorBody::START_OVER,
        ErrorKind::LimitReached => "limit_reached",
        ErrorKind::Offline => "offline",
        ErrorKind::Stopped => "stopped",
        ErrorKind::DiskFull => "disk_full",
        ErrorKind::Locked => "locked",
        ErrorKind::Damaged => "damaged",
        ErrorKind::Key => "key",
        ErrorKind::Storage => "storage",
        ErrorKind::Network => "network",
        ErrorKind::Bucket => "bucket",
        ErrorKind::Unsupported => "unsupported",
        _ => "other",
    }
}

/// For the refusals that the API makes itself.
pub(crate) fn of_status(status: StatusCode) -> &'static str {
    match status {
        StatusCode::UNAUTHORIZED => "unauthorized",
        StatusCode::CONFLICT => "conflict",
        StatusCode::PAYLOAD_TOO_LARGE => TOO_LARGE,
        StatusCode::SERVICE_UNAVAILABLE => "unavailable",
        StatusCode::FORBIDDEN => of_kind(ErrorKind::NotPermitted),
        StatusCode::NOT_FOUND => of_kind(ErrorKind::NotFound),
        StatusCode::TOO_MANY_REQUESTS => of_kind(ErrorKind::LimitReached),
        _ if status.is_client_error() => of_kind(ErrorKind::InvalidInput),
        _ => of_kind(ErrorKind::Other),
    }
}

#[cfg(test)]
mod tests {
    use osier::NodeId;

    use super::*;

    #[test]
    fn refusals_that_an_app_acts_on_have_their_own_codes() {
        let command = |error| Error::Node(NodeError::Command(error));
        let behind = Error::NotUpToDate {
            topic: "news".to_owned(),
            archive: NodeId::from_bytes([1; 32]),
        };
        assert_eq!(of_error(&behind), "not_up_to_date");
        assert_eq!(of_error(&command(CommandError::OutboxFull)), "outbox_full");
        assert_eq!(of_error(&command(CommandError::TopicFull(1))), "topic_full");
        let unanswered = command(CommandError::Roster(RosterError::Unanswered));
        assert_eq!(of_error(&unanswered), "unanswered");
        assert_eq!(of_kind(ErrorKind::DiskFull), "disk_full");
    }
}
