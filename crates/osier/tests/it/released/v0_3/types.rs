//! Takes apart the public types that 0.3.0 added or extended, as `released/types.rs` does the others.

#![expect(clippy::match_same_arms, reason = "each variant is named")]
#![expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "all types are taken alike"
)]

use osier::{
    CommandError, CompletionDetail, Error, Halt, Invite, LostChange, Member, MemberRole,
    Membership, Message, NodeError, Roster, RosterError, RosterTopic, SpaceUpdate, TimelineStatus,
    TimelineUpdate, Unproven, Unread, Value, ValueUpdate, Values,
};
// A program can only name these.
#[expect(unused_imports, reason = "the import is the test")]
use osier::{
    JoinOptions, LinkKey, MemberId, ReadMark, ReadMarkTextInvalid, RosterWatch, Selection,
    ServerToken, SpaceCursor, SpaceLink, Subject, ValueView,
};

fn command_error(value: &CommandError) {
    match value {
        CommandError::UnknownTopic(_) => {}
        CommandError::MayNotWrite(_) => {}
        CommandError::Invalid(_) => {}
        CommandError::Overloaded => {}
        CommandError::Recovering => {}
        CommandError::DiskFull(_) => {}
        CommandError::Disk(_) => {}
        CommandError::OutboxFull => {}
        CommandError::TopicFull(_) => {}
        CommandError::Roster(_) => {}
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
        Error::UnknownSubject(_) => {}
        Error::MayNotRetract {
            entry: _,
            author: _,
        } => {}
        Error::NotAMessage { entry: _, kind: _ } => {}
        Error::NostrEntry(_) => {}
        Error::KeyReused => {}
        Error::NotUpToDate {
            topic: _,
            archive: _,
        } => {}
        Error::PartialHistory => {}
        _ => {}
    }
}

fn halt(value: &Halt) {
    match value {
        Halt::Forked => {}
        Halt::LostRemoval => {}
        Halt::Superseded => {}
        _ => {}
    }
}

fn invite(value: &Invite) {
    let Invite { .. } = value;
}

fn lost_change(value: &LostChange) {
    let LostChange { .. } = value;
}

fn member(value: &Member) {
    let Member { .. } = value;
}

fn member_role(value: &MemberRole) {
    match value {
        MemberRole::Member => {}
        MemberRole::Admin => {}
        MemberRole::Owner => {}
        _ => {}
    }
}

fn membership(value: &Membership) {
    match value {
        Membership::Device => {}
        Membership::Archive => {}
        Membership::Removed => {}
        Membership::Unlisted => {}
        _ => {}
    }
}

fn message(value: &Message) {
    let Message { .. } = value;
}

fn node_error(value: &NodeError) {
    match value {
        NodeError::Bind {
            listen: _,
            cause: _,
        } => {}
        NodeError::Address { text: _ } => {}
        NodeError::RelaySetting {
            setting: _,
            cause: _,
        } => {}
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

fn roster(value: &Roster) {
    let Roster { .. } = value;
}

fn roster_error(value: &RosterError) {
    match value {
        RosterError::SequencerUnreachable(_) => {}
        RosterError::Unanswered => {}
        RosterError::Unavailable(_) => {}
        RosterError::NotPermitted(_) => {}
        RosterError::LinkClosed(_) => {}
        RosterError::Invalid(_) => {}
        RosterError::Halted(_) => {}
        _ => {}
    }
}

fn roster_topic(value: &RosterTopic) {
    let RosterTopic { .. } = value;
}

fn space_update(value: &SpaceUpdate) {
    match value {
        SpaceUpdate::Event(_) => {}
        SpaceUpdate::Message(_) => {}
        SpaceUpdate::Retracted(_, _) => {}
        SpaceUpdate::Gap(_) => {}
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
        Unproven::Indexing => {}
        Unproven::NoAccess => {}
        Unproven::RosterNotStored => {}
        _ => {}
    }
}

fn unread(value: &Unread) {
    let Unread { .. } = value;
}

fn value(value: &Value) {
    let Value { .. } = value;
}

fn value_update(value: &ValueUpdate) {
    let ValueUpdate { .. } = value;
}

fn values(value: &Values) {
    let Values { .. } = value;
}
