//! Takes apart every public type of release 9f6db0f, without `..` or `_` unless the type had
//! `#[non_exhaustive]` then. A new field, a new variant or that attribute would break this file, as it
//! would break programs.

#![expect(clippy::match_same_arms, reason = "each variant is named")]
#![expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "all types are taken alike"
)]

use osier::{
    ArchiveReport, Away, BehindCause, BehindState, BucketError, BucketOutcome, BucketSettings,
    BucketState, CheckReport, Compacted, Convergence, Coverage, DegradedReason, Destination,
    DropReason, EntryPhase, Error, Event, Fault, Figure, ForkProof, Forks, IdTextInvalid, Item,
    Mode, NodeMetrics, Order, Page, PassedOn, ProviderOutcome, ProviderState, Restored,
    RestoredTopic, Role, Rule, RuleTextInvalid, RunFile, SessionPhase, SpaceEvent, SpaceMember,
    SpaceStanding, SpaceState, SpaceVerdict, SyncEvent, Synced, TicketInvalid, TicketKind,
    TopicInfo, TopicLabel, TopicPhase, TopicState, Trusted, Unresolved, WithdrawReason, Writing,
};
// These have private fields or are traits, so a program can only name them.
#[expect(unused_imports, reason = "the import is the test")]
use osier::{
    BucketUrl, Builder, CausalMark, CausalMarkTextInvalid, Duration, Entry, EntryHash, EntryHeader,
    EphemeralStream, EventStream, Home, Instant, Kind, Lsn, NodeId, Osier, Position,
    PositionTextInvalid, Projection, Rank, Result, SessionId, Space, SpaceWatch, StateHash, Store,
    Ticket, TimeMark, TimeMarkTextInvalid, Timestamp, Topic, TopicId, Verified, Watch,
    random_bytes,
};

fn archive_report(value: &ArchiveReport) {
    let ArchiveReport { .. } = value;
}

fn away(value: &Away) {
    let Away { node: _, since: _ } = value;
}

fn behind_cause(value: &BehindCause) {
    match value {
        BehindCause::GossipLagged => {}
        BehindCause::LinkLost => {}
        BehindCause::NewProvider => {}
        BehindCause::Gap => {}
        BehindCause::Watermark => {}
    }
}

fn behind_state(value: &BehindState) {
    let BehindState {
        cause: _,
        lag_entries: _,
        age_ms: _,
    } = value;
}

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
        _ => {}
    }
}

fn bucket_outcome(value: &BucketOutcome) {
    match value {
        BucketOutcome::Unread => {}
        BucketOutcome::Reading => {}
        BucketOutcome::Verified => {}
        BucketOutcome::Failed => {}
    }
}

fn bucket_settings(value: &BucketSettings) {
    let BucketSettings { .. } = value;
}

fn bucket_state(value: &BucketState) {
    let BucketState {
        writer: _,
        url: _,
        outcome: _,
        as_of: _,
        received: _,
        expected: _,
        problem: _,
        retry_ms: _,
    } = value;
}

fn check_report(value: &CheckReport) {
    let CheckReport {
        entries: _,
        topics: _,
        faults: _,
    } = value;
}

fn compacted(value: &Compacted) {
    let Compacted {
        bytes_before: _,
        bytes: _,
    } = value;
}

fn convergence(value: &Convergence) {
    match value {
        Convergence::Converged { with: _ } => {}
        Convergence::Unverified => {}
        Convergence::Diverged => {}
    }
}

fn coverage(value: &Coverage) {
    match value {
        Coverage::Complete => {}
        Coverage::From { floor: _ } => {}
    }
}

fn degraded_reason(value: &DegradedReason) {
    match value {
        DegradedReason::Timeout => {}
        DegradedReason::ProviderLost { cause: _ } => {}
        DegradedReason::Refused { reason: _ } => {}
        DegradedReason::Cut { reason: _ } => {}
        DegradedReason::Misbehaved { rule: _ } => {}
        DegradedReason::Failed { reason: _ } => {}
        DegradedReason::LocalDisk { cause: _ } => {}
    }
}

fn destination(value: &Destination) {
    let Destination {
        url: _,
        read_url: _,
    } = value;
}

fn drop_reason(value: &DropReason) {
    match value {
        DropReason::Deleted => {}
        DropReason::Vanished => {}
        DropReason::Replaced => {}
        DropReason::Expired => {}
    }
}

fn entry_phase(value: &EntryPhase) {
    match value {
        EntryPhase::Backfill => {}
        EntryPhase::Live => {}
    }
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
        _ => {}
    }
}

fn event(value: &Event) {
    match value {
        Event::Entry {
            entry: _,
            position: _,
            phase: _,
        } => {}
        Event::Sync(_) => {}
        Event::Broken(_) => {}
    }
}

fn fault(value: &Fault) {
    match value {
        Fault::Caller => {}
        Fault::Unknown => {}
        Fault::Busy => {}
        Fault::Local => {}
    }
}

fn figure(value: &Figure) {
    let Figure {
        name: _,
        help: _,
        value: _,
    } = value;
}

fn fork_proof(value: &ForkProof) {
    let ForkProof {
        author: _,
        seq: _,
        first: _,
        second: _,
    } = value;
}

fn forks(value: &Forks) {
    let Forks { shown: _, more: _ } = value;
}

fn id_text_invalid(value: &IdTextInvalid) {
    let IdTextInvalid {
        what: _,
        expected_bytes: _,
        got: _,
    } = value;
}

fn item(value: &Item) {
    match value {
        Item::Held(_) => {}
        Item::Dropped(_) => {}
        Item::Gone(_, _) => {}
    }
}

fn mode(value: &Mode) {
    match value {
        Mode::Equal => {}
        Mode::Empty => {}
        Mode::Resume => {}
        Mode::Heads => {}
        Mode::Ranges => {}
    }
}

fn node_metrics(value: &NodeMetrics) {
    let NodeMetrics {
        sessions_opened: _,
        sessions_granted: _,
        sessions_refused: _,
        sessions_crashed: _,
        session_received_bytes: _,
        session_sent_bytes: _,
        streams_without_hello: _,
        connections_dialed: _,
        dials_failed: _,
        connections_accepted: _,
        connections_refused: _,
        connections_unproven: _,
        connections_replaced: _,
        disk_transactions: _,
        disk_commits: _,
        disk_entries: _,
        disk_failures: _,
        gossip_received: _,
        gossip_sent: _,
        gossip_dropped: _,
        gossip_oversize: _,
        gossip_lagged: _,
        gossip_restarts: _,
        watcher_events_missed: _,
        ephemeral_sent: _,
        ephemeral_heard: _,
        ephemeral_missed: _,
    } = value;
}

fn order(value: &Order) {
    match value {
        Order::Arrival { after: _ } => {}
        Order::Time { after: _ } => {}
        Order::Causal { after: _ } => {}
    }
}

fn page(value: &Page) {
    let Page {
        entries: _,
        next: _,
        done: _,
    } = value;
}

fn passed_on(value: &PassedOn) {
    match value {
        PassedOn::Sent => {}
        PassedOn::Alone => {}
        PassedOn::TooLarge => {}
        PassedOn::TooMany => {}
    }
}

fn provider_outcome(value: &ProviderOutcome) {
    match value {
        ProviderOutcome::Unasked => {}
        ProviderOutcome::Streaming => {}
        ProviderOutcome::Drained => {}
        ProviderOutcome::Cut => {}
        ProviderOutcome::Refused => {}
        ProviderOutcome::Silent => {}
        ProviderOutcome::Lost => {}
        ProviderOutcome::Overtaken => {}
        ProviderOutcome::Superseded => {}
    }
}

fn provider_state(value: &ProviderState) {
    let ProviderState {
        node: _,
        trusted: _,
        rank: _,
        role: _,
        connected: _,
        outcome_kind: _,
        session_phase: _,
        outcome: _,
        detail: _,
        caveat: _,
        session: _,
        received: _,
        expected: _,
        session_age_ms: _,
        deadline_ms: _,
        retry_ms: _,
        addresses: _,
    } = value;
}

fn restored(value: &Restored) {
    let Restored {
        bytes: _,
        before: _,
    } = value;
}

fn restored_topic(value: &RestoredTopic) {
    let RestoredTopic { .. } = value;
}

fn role(value: &Role) {
    match value {
        Role::Archive => {}
        Role::Replay => {}
        Role::Peer => {}
    }
}

fn rule(value: &Rule) {
    match value {
        Rule::StorageFirst => {}
        Rule::FirstTrusted => {}
        Rule::StrictMajority => {}
        Rule::Quorum { n: _, role: _ } => {}
    }
}

fn rule_text_invalid(value: &RuleTextInvalid) {
    let RuleTextInvalid { got: _ } = value;
}

fn run_file(value: &RunFile) {
    let RunFile {
        pid: _,
        node: _,
        addresses: _,
        p2p: _,
        api: _,
        relay: _,
    } = value;
}

fn session_phase(value: &SessionPhase) {
    match value {
        SessionPhase::Hello => {}
        SessionPhase::Finding => {}
        SessionPhase::Sending => {}
        SessionPhase::Crawling => {}
        SessionPhase::Parked => {}
    }
}

fn space_event(value: &SpaceEvent) {
    match value {
        SpaceEvent::State(_) => {}
        SpaceEvent::Synced {
            version: _,
            topics: _,
            degraded: _,
        } => {}
        SpaceEvent::Withdrawn(_) => {}
        SpaceEvent::Broken(_) => {}
    }
}

fn space_member(value: &SpaceMember) {
    let SpaceMember {
        id: _,
        name: _,
        state: _,
    } = value;
}

fn space_standing(value: &SpaceStanding) {
    match value {
        SpaceStanding::Pending => {}
        SpaceStanding::Synced => {}
        SpaceStanding::Degraded => {}
    }
}

fn space_state(value: &SpaceState) {
    let SpaceState {
        version: _,
        control: _,
        topics: _,
        verdict: _,
    } = value;
}

fn space_verdict(value: &SpaceVerdict) {
    match value {
        SpaceVerdict::ControlPending => {}
        SpaceVerdict::ControlDegraded => {}
        SpaceVerdict::NoManifest => {}
        SpaceVerdict::Pending {
            version: _,
            waiting: _,
        } => {}
        SpaceVerdict::Synced {
            version: _,
            topics: _,
            degraded: _,
        } => {}
    }
}

fn sync_event(value: &SyncEvent) {
    match value {
        SyncEvent::State(_) => {}
        SyncEvent::Appended {
            from: _,
            upto: _,
            phase: _,
        } => {}
        SyncEvent::SyncStarted {
            provider: _,
            session: _,
            mode: _,
            resumed: _,
        } => {}
        SyncEvent::Progress {
            provider: _,
            session: _,
            received: _,
            expected: _,
        } => {}
        SyncEvent::SyncEnded {
            provider: _,
            session: _,
            outcome: _,
        } => {}
        SyncEvent::HistorySynced(_) => {}
        SyncEvent::HistorySyncDegraded {
            provider: _,
            session: _,
            reason: _,
            still_pending: _,
        } => {}
        SyncEvent::HistorySyncFailed { reasons: _ } => {}
        SyncEvent::HistoryTruncated {
            provider: _,
            coverage: _,
        } => {}
        SyncEvent::Diverged { camps: _ } => {}
        SyncEvent::Behind {
            cause: _,
            lag_entries: _,
        } => {}
        SyncEvent::CaughtUp { state_hash: _ } => {}
        SyncEvent::AuthorForked {
            author: _,
            one: _,
            other: _,
        } => {}
        SyncEvent::Withdrawn { entries: _ } => {}
        SyncEvent::ProviderUp { provider: _ } => {}
        SyncEvent::ProviderDown { provider: _ } => {}
        SyncEvent::Lagged { missed: _ } => {}
    }
}

fn synced(value: &Synced) {
    let Synced {
        provider: _,
        session: _,
        still_pending: _,
        coverage: _,
        convergence: _,
        entries: _,
        state_hash: _,
        dangling: _,
        away: _,
        as_of: _,
    } = value;
}

fn ticket_invalid(value: &TicketInvalid) {
    match value {
        TicketInvalid::Prefix => {}
        TicketInvalid::Damaged => {}
        TicketInvalid::Malformed(_) => {}
    }
}

fn ticket_kind(value: &TicketKind) {
    match value {
        TicketKind::Topic => {}
        TicketKind::Space => {}
    }
}

fn topic_info(value: &TopicInfo) {
    let TopicInfo {
        id: _,
        name: _,
        owner: _,
        owned: _,
        writing: _,
        may_write: _,
        role: _,
        rule: _,
        entries: _,
        authors: _,
        holes: _,
        state_hash: _,
        coverage: _,
        end: _,
        own_seq: _,
        state: _,
    } = value;
}

fn topic_label(value: &TopicLabel) {
    let TopicLabel {
        id: _,
        name: _,
        owned: _,
        yields: _,
    } = value;
}

fn topic_phase(value: &TopicPhase) {
    match value {
        TopicPhase::Syncing => {}
        TopicPhase::Synced => {}
        TopicPhase::Behind => {}
        TopicPhase::Diverged => {}
        TopicPhase::Failed => {}
    }
}

fn topic_state(value: &TopicState) {
    let TopicState {
        phase: _,
        role: _,
        rule: _,
        entries: _,
        authors: _,
        holes: _,
        state_hash: _,
        coverage: _,
        synced: _,
        providers: _,
        waiting: _,
        search_ms: _,
        behind: _,
        camps: _,
        upto: _,
        has_everything: _,
        declared: _,
        forks: _,
        buckets: _,
    } = value;
}

fn trusted(value: &Trusted) {
    let Trusted {
        node: _,
        rank: _,
        role: _,
        source: _,
    } = value;
}

fn unresolved(value: &Unresolved<'_>) {
    match value {
        Unresolved::Unknown => {}
        Unresolved::Ambiguous(_) => {}
    }
}

fn withdraw_reason(value: &WithdrawReason) {
    match value {
        WithdrawReason::ManifestGrew {
            from: _,
            to: _,
            waiting: _,
        } => {}
        WithdrawReason::TopicsBehind { waiting: _ } => {}
        WithdrawReason::ControlBehind => {}
    }
}

fn writing(value: &Writing) {
    match value {
        Writing::Open => {}
        Writing::Granted => {}
    }
}
