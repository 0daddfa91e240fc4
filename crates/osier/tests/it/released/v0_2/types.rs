//! Takes apart the public types that 0.2.0 added or extended, as `released/types.rs` does the others.

#![expect(clippy::match_same_arms, reason = "each variant is named")]
#![expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "all types are taken alike"
)]

use osier::{
    BucketError, CommandError, CompletionDetail, Error, ErrorKind, GrantScope, IncompleteTopic,
    Malformed, Message, NextStep, NodeError, NotGranted, NotGrantedBecause, OffloadFault, OrderKey,
    Problem, Removal, RestoredTopic, Shortfall, SpaceCompletion, SpaceMessage, SpaceTopic,
    SpaceUpdate, StoreFault, TimelineStatus, TimelineUpdate, Unproven,
};
// A program can only name these.
#[expect(unused_imports, reason = "the import is the test")]
use osier::{
    Bytes, Cursor, CursorTextInvalid, Health, ItemHash, Manifest, Mark, MarkTextInvalid, NodeKey,
    Pager, Place, RankTextInvalid, Seq, SpaceMessageWatch, StoreError, TIMELINE_MESSAGES_MAX,
    TOPICS_MAX, Timeline, TopicSecret, Window,
};

fn bucket_error(value: &BucketError) {
    match value {
        BucketError::Invalid(_) => {}
        BucketError::Unreachable(_) => {}
        BucketError::Denied(_) => {}
        BucketError::Missing(_) => {}
        BucketError::Corrupt(_, _) => {}
        BucketError::Conflict => {}
        BucketError::Incomplete => {}
        BucketError::Ahead(_) => {}
        BucketError::Local(_) => {}
        BucketError::ConditionRefused => {}
        BucketError::Vanished(_) => {}
        BucketError::Changed => {}
        _ => {}
    }
}

fn command_error(value: &CommandError) {
    match value {
        CommandError::UnknownTopic(_) => {}
        CommandError::MayNotWrite(_) => {}
        CommandError::Invalid(_) => {}
        CommandError::Overloaded => {}
        CommandError::Recovering => {}
        CommandError::DiskFull(_) => {}
        CommandError::Disk(_) => {}
        _ => {}
    }
}

fn completion_detail(value: &CompletionDetail) {
    let CompletionDetail { .. } = value;
}

fn error(value: &Error) {
    match value {
        Error::File {
            doing: _,
            path: _,
            cause: _,
        } => {}
        Error::TooOpen { path: _, mode: _ } => {}
        Error::KeyInvalid { path: _ } => {}
        Error::KeyMissing { path: _ } => {}
        Error::Store(_) => {}
        Error::Read(_) => {}
        Error::Node(_) => {}
        Error::Ticket(_) => {}
        Error::UnknownTopic(_) => {}
        Error::NotOwner { topic: _, owner: _ } => {}
        Error::NotItsEntry { node: _, entry: _ } => {}
        Error::NoSpace(_) => {}
        Error::Listed { topic: _, space: _ } => {}
        Error::Manifest(_) => {}
        Error::Offline => {}
        Error::PositionBeyond { at: _, end: _ } => {}
        Error::Causal(_) => {}
        Error::Bucket(_) => {}
        Error::NoBucket(_) => {}
        Error::NotRestored { name: _, why: _ } => {}
        Error::OtherKey { path: _ } => {}
        Error::Stopped => {}
        Error::OpenToAllUsers { path: _ } => {}
        Error::FeatureMissing {
            feature: _,
            needed_for: _,
        } => {}
        Error::OtherLog(_) => {}
        Error::EntryOutOfReach(_) => {}
        Error::TooManyTopics { name: _ } => {}
        Error::UnknownEntry(_) => {}
        Error::MayNotRetract {
            entry: _,
            author: _,
        } => {}
        Error::NotAMessage { entry: _, kind: _ } => {}
        _ => {}
    }
}

fn error_kind(value: &ErrorKind) {
    match value {
        ErrorKind::InvalidInput => {}
        ErrorKind::NotFound => {}
        ErrorKind::NotPermitted => {}
        ErrorKind::Recovering => {}
        ErrorKind::StartOver => {}
        ErrorKind::LimitReached => {}
        ErrorKind::Offline => {}
        ErrorKind::Stopped => {}
        ErrorKind::DiskFull => {}
        ErrorKind::Locked => {}
        ErrorKind::Damaged => {}
        ErrorKind::Key => {}
        ErrorKind::Storage => {}
        ErrorKind::Network => {}
        ErrorKind::Bucket => {}
        ErrorKind::Unsupported => {}
        ErrorKind::Other => {}
        _ => {}
    }
}

fn grant_scope(value: &GrantScope) {
    let GrantScope { .. } = value;
}

fn incomplete_topic(value: &IncompleteTopic) {
    let IncompleteTopic { .. } = value;
}

fn malformed(value: &Malformed) {
    match value {
        Malformed::TooLong {
            what: _,
            bytes: _,
            limit: _,
        } => {}
        Malformed::Undecodable { what: _ } => {}
        Malformed::NotCanonical { what: _ } => {}
        Malformed::Rule { what: _, rule: _ } => {}
        _ => {}
    }
}

fn message(value: &Message) {
    let Message { .. } = value;
}

fn next_step(value: &NextStep) {
    match value {
        NextStep::ReachArchives(_) => {}
        NextStep::ReachMembers(_) => {}
        NextStep::RepairBucket => {}
        NextStep::TrustArchive(_) => {}
        NextStep::AskArchive(_) => {}
        NextStep::DeclareComplete => {}
        _ => {}
    }
}

fn node_error(value: &NodeError) {
    match value {
        NodeError::Bind {
            listen: _,
            cause: _,
        } => {}
        NodeError::Address { text: _ } => {}
        NodeError::Relay { text: _, cause: _ } => {}
        NodeError::Mdns(_) => {}
        NodeError::Store { doing: _, cause: _ } => {}
        NodeError::StoreUnusable { doing: _, cause: _ } => {}
        NodeError::Thread(_) => {}
        NodeError::Randomness(_) => {}
        NodeError::Command(_) => {}
        NodeError::TooManyWatchers(_) => {}
        NodeError::Stopped => {}
        NodeError::SocketLost => {}
        NodeError::Failed => {}
        _ => {}
    }
}

fn not_granted(value: &NotGranted) {
    let NotGranted { .. } = value;
}

fn not_granted_because(value: &NotGrantedBecause) {
    match value {
        NotGrantedBecause::NeverGranted => {}
        NotGrantedBecause::Revoked => {}
        NotGrantedBecause::RevokedMeanwhile => {}
        _ => {}
    }
}

fn offload_fault(value: &OffloadFault) {
    match value {
        OffloadFault::Unavailable(_) => {}
        OffloadFault::Lost(_) => {}
        _ => {}
    }
}

fn order_key(value: &OrderKey) {
    let OrderKey { time: _, hash: _ } = value;
}

fn problem(value: &Problem) {
    let Problem { .. } = value;
}

fn removal(value: &Removal) {
    match value {
        Removal::Retracted => {}
        Removal::Dropped(_) => {}
        Removal::Withheld => {}
        _ => {}
    }
}

fn restored_topic(value: &RestoredTopic) {
    let RestoredTopic { .. } = value;
}

fn shortfall(value: &Shortfall) {
    match value {
        Shortfall::Pending => {}
        Shortfall::Floor => {}
        Shortfall::AsOf => {}
        Shortfall::Failed => {}
        Shortfall::Diverged => {}
        Shortfall::NoManifest => {}
        _ => {}
    }
}

fn space_completion(value: &SpaceCompletion) {
    let SpaceCompletion { .. } = value;
}

fn space_message(value: &SpaceMessage) {
    let SpaceMessage { .. } = value;
}

fn space_topic(value: &SpaceTopic) {
    let SpaceTopic { .. } = value;
}

fn space_update(value: &SpaceUpdate) {
    match value {
        SpaceUpdate::Event(_) => {}
        SpaceUpdate::Message(_) => {}
        _ => {}
    }
}

fn store_fault(value: &StoreFault) {
    match value {
        StoreFault::Locked => {}
        StoreFault::NotAStore(_) => {}
        StoreFault::Newer { found: _, known: _ } => {}
        StoreFault::Unreleased(_) => {}
        StoreFault::Damaged(_) => {}
        StoreFault::DiskFull(_) => {}
        StoreFault::NoAccess(_) => {}
        StoreFault::Disk(_) => {}
        StoreFault::NoRoom { free: _, least: _ } => {}
        StoreFault::Closed(_) => {}
        StoreFault::Panicked => {}
        StoreFault::Bucket(_) => {}
        StoreFault::Misuse(_) => {}
        _ => {}
    }
}

fn timeline_status(value: &TimelineStatus) {
    let TimelineStatus { .. } = value;
}

fn timeline_update(value: &TimelineUpdate) {
    let TimelineUpdate { .. } = value;
}

fn unproven(value: &Unproven) {
    match value {
        Unproven::Waiting(_) => {}
        Unproven::Failed(_) => {}
        Unproven::Diverged => {}
        Unproven::NoSuchMessage => {}
        Unproven::Offline => {}
        _ => {}
    }
}
