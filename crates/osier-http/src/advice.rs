//! Remedies for the library's errors that name commands and pages of the manual.
//!
//! The library's own hints name neither, because an application's users have no `osier` command.
//! Nor has a browser, which therefore gets those.

use osier::{
    BucketError, CommandError, Error, NodeError, OffloadFault, RosterError, StoreError, StoreFault,
    TicketInvalid, internal::Advice,
};

const REPAIR_BUCKET: &str = "see \"A bucket needs repair\" in docs/troubleshooting.md";

/// For reports of failures in the background.
pub const FOR_BUCKETS: Advice = Advice {
    allow_bucket: "`osier topic join TICKET --bucket URL` lets this node use its files and \
                   credentials for it",
    repair_bucket: REPAIR_BUCKET,
    for_error: for_bucket,
};

/// Chooses a hint. A page has the SDK's calls, but no `osier` command.
pub(crate) const fn by_platform(native: &'static str, browser: &'static str) -> &'static str {
    if cfg!(target_family = "wasm") {
        browser
    } else {
        native
    }
}

/// What to do about an error. May be empty.
pub fn for_error(error: &Error) -> String {
    if cfg!(target_family = "wasm") {
        return error.hint().to_owned();
    }
    let advice = match error {
        Error::Node(NodeError::Command(CommandError::MayNotWrite(refusal))) => {
            let topic = refusal.topic.short();
            let node = refusal.node;
            return format!("ask the owner to run `osier grant {topic} {node} --role writer`");
        }
        Error::Node(NodeError::Command(CommandError::Recovering)) => {
            "run the node and follow the next step in `osier status`; `osier publish --force` \
             accepts the risk"
        }
        Error::KeyMissing { .. } => {
            "copy the key back, or move store.redb away to start fresh. To keep the history under \
             a new identity that owns none of it, run `(umask 077; openssl rand -hex 32 > key)` in \
             the data directory"
        }
        Error::OtherKey { .. } => "restore into an empty data directory",
        Error::Read(_) => {
            "`osier check` reports what is damaged; for a damaged bucket, see \
             \"A bucket needs repair\" in docs/troubleshooting.md"
        }
        Error::UnknownTopic(_) => "`osier topic ls` lists the topics",
        Error::Offline => "start the node with `osier run`",
        Error::Ticket(TicketInvalid::Prefix) => "`osier topic ticket` prints one",
        Error::NotOwner { .. } => {
            "ask its owner; only whom this node trusts is its own choice, with `osier trust add`"
        }
        Error::NotItsEntry { .. } => "`osier log TOPIC --json` shows entries with their hashes",
        Error::Listed { .. } => {
            "leave the space first (`osier space leave SPACE`), or take the topic off its list at \
             its owner (`osier space rm SPACE TOPIC`)"
        }
        Error::NoSpace(_) => {
            "`osier space ls` lists the spaces, and `osier space join` takes a space's ticket"
        }
        Error::NostrEntry(_) => "`osier moderate remove event ID` removes one event",
        Error::NotUpToDate { .. } => {
            "run the node until `osier status` shows that it has synced with that archive. If the archive is gone for good, revoke it while the node runs; if several are, run `osier topic declare-complete`"
        }
        Error::Node(NodeError::Command(CommandError::TopicFull(_))) => {
            "retract messages, or raise limits.topic_bytes_max"
        }
        Error::Node(NodeError::Command(CommandError::Roster(
            RosterError::SequencerUnreachable(_) | RosterError::Unanswered,
        ))) => {
            "only if the server is gone for good, have the owner run `osier space replace-server`"
        }
        Error::NoBucket(_) => "`osier archive TOPIC URL` sets one",
        Error::Bucket(error) => for_bucket(error),
        Error::Store(error) => for_store(error),
        Error::Node(NodeError::Store { cause, .. }) => for_store(cause),
        other => other.hint(),
    };
    advice.to_owned()
}

fn for_bucket(error: &BucketError) -> &'static str {
    match error {
        BucketError::Missing(_) | BucketError::Corrupt(..) => {
            "check the URL, or see \"A bucket needs repair\" in docs/troubleshooting.md"
        }
        BucketError::Vanished(_) => {
            "mount its drive again, and uploads continue; if it is gone for good, \
             `osier archive TOPIC URL` starts a new copy"
        }
        BucketError::Incomplete => {
            "let it sync first, in the role archive or peer; `osier status` says what it waits for"
        }
        BucketError::Ahead(_) => {
            "a running node fetches it from the bucket; `osier status` shows how far it is"
        }
        other => other.hint(),
    }
}

fn for_store(error: &StoreError) -> &'static str {
    match error.fault() {
        StoreFault::Damaged(_) => "see docs/troubleshooting.md if there is no backup",
        StoreFault::Panicked => "run `osier check`",
        StoreFault::Bucket(OffloadFault::Lost(_)) => REPAIR_BUCKET,
        _ => "",
    }
}
