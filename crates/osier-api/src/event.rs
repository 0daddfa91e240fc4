//! The messages of a topic's stream.

use osier::{CompletionDetail, Cursor, NodeId, SyncEvent, TopicState};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    Away, BehindCause, BehindState, Camp, Completion, Coverage, DegradedReason, Entry, EntryPhase,
    Fork, Hex, Phase, Provider, ProviderOutcome, Role, Status, Synced, Tone, TopicContext, camps,
    forks, hex, wording,
};

/// One message of a stream.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Message {
    pub topic: Hex,
    /// The place in this node's log. A restore gives it another meaning.
    pub position: String,
    /// The resume point, for `from` or `Last-Event-ID`. After a restore it is refused with the code
    /// `start_over`.
    #[serde(default)]
    #[schema(required)]
    pub cursor: String,
    /// The event in words; empty for entries.
    #[serde(default)]
    #[schema(required)]
    pub text: String,
    #[serde(default)]
    #[schema(required)]
    pub tone: Tone,
    #[serde(flatten)]
    pub event: Event,
}

impl Message {
    /// The best point to resume from. An older node sends no cursor.
    pub fn resume_point(&self) -> &str {
        if self.cursor.is_empty() {
            return &self.position;
        }
        &self.cursor
    }

    /// Describes an event of a watch on the node `me`, given that watch's cursor and completion.
    /// A failure also says how far the history is proven, and what the user can do.
    pub async fn read(
        topic: &osier::Topic,
        me: NodeId,
        at: Cursor,
        detail: &CompletionDetail,
        event: &osier::Event,
    ) -> Self {
        let detail = match event {
            osier::Event::Sync(_) => detail.clone(),
            _ => CompletionDetail::default(),
        };
        let mut context = TopicContext::new(topic, me, detail);
        if matches!(event, osier::Event::Sync(SyncEvent::State(_))) {
            context = context.with_undelivered(topic);
        }
        let mut message = Self::new(&context, at, event);
        if let (osier::Event::Sync(SyncEvent::HistorySynced(_)), Some(before)) =
            (event, context.lost_before)
        {
            message.text = format!("{}. {}", message.text, wording::roster::loss(before));
        }
        if let Event::HistorySyncFailed { .. } = message.event
            && let Some(state) = topic.info().await.ok().and_then(|info| info.state)
            && let Some(advice) = wording::topic::after_failure(&context, &state)
        {
            message.text = format!("{}. {advice}", message.text);
        }
        message
    }

    pub fn new(context: &TopicContext, at: Cursor, event: &osier::Event) -> Self {
        Self::of(context.topic, at, Event::new(context, event))
    }

    pub fn of(topic: osier::TopicId, at: Cursor, event: Event) -> Self {
        Self {
            topic: hex(topic),
            position: at.position().to_string(),
            cursor: at.to_string(),
            text: event.to_string(),
            tone: event.tone(),
            event,
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema, strum::IntoStaticStr)]
#[serde(tag = "type", rename_all = "snake_case")]
#[schema(as = Told)]
pub enum Event {
    /// The present state; always first.
    State(Box<State>),
    /// An entry, each exactly once.
    Entry {
        entry: Box<Entry>,
        phase: EntryPhase,
    },
    /// A range of entries was stored; they follow as `entry`.
    Appended {
        from: u64,
        upto: u64,
        phase: EntryPhase,
    },
    /// A session has begun.
    SyncStarted {
        provider: Hex,
        session: Hex,
        mode: Mode,
        resumed: bool,
    },
    /// Never decreases within a session.
    Progress {
        provider: Hex,
        session: Hex,
        received: u64,
        expected: Option<u64>,
    },
    /// That session is over.
    SyncEnded {
        provider: Hex,
        session: Hex,
        #[schema(value_type = ProviderOutcome)]
        outcome: String,
    },
    /// History is complete to the extent stated.
    HistorySynced {
        #[serde(flatten)]
        synced: Synced,
        #[serde(flatten)]
        completion: Completion,
    },
    /// One provider cannot be counted on now.
    HistorySyncDegraded {
        provider: Hex,
        session: Option<Hex>,
        reason: DegradedReason,
        still_pending: u32,
    },
    /// No trusted provider is left that could complete history.
    HistorySyncFailed {
        /// Why, for each provider; empty when there is none.
        reasons: Vec<(Hex, DegradedReason)>,
        #[serde(flatten)]
        completion: Completion,
        /// The archives whose entries are proven only up to a time before `complete_until`.
        #[serde(default)]
        #[schema(required)]
        away: Vec<Away>,
    },
    /// A provider's history does not reach the beginning.
    HistoryTruncated {
        provider: Hex,
        coverage: Coverage,
    },
    /// Trusted providers disagree.
    Diverged {
        /// Each state with those who hold it, the followed one first.
        camps: Vec<(Hex, Vec<Hex>)>,
        #[serde(flatten)]
        completion: Completion,
        /// The archives whose entries are proven only up to a time before `complete_until`.
        #[serde(default)]
        #[schema(required)]
        away: Vec<Away>,
    },
    /// The topic is no longer known to be synced.
    Behind {
        cause: BehindCause,
        lag_entries: u64,
        #[serde(flatten)]
        completion: Completion,
        /// The archives whose entries are proven only up to a time before `complete_until`.
        #[serde(default)]
        #[schema(required)]
        away: Vec<Away>,
    },
    /// Synced again after being behind.
    CaughtUp {
        state_hash: Hex,
        #[serde(flatten)]
        completion: Completion,
        /// The archives whose entries are proven only up to a time before `complete_until`.
        #[serde(default)]
        #[schema(required)]
        away: Vec<Away>,
    },
    /// An author signed two entries with one sequence number.
    AuthorForked {
        author: Hex,
        one: Hex,
        other: Hex,
    },
    /// A revocation removed entries that were already delivered. Read the topic again.
    Withdrawn {
        entries: u64,
    },
    /// An admin of a closed space has retracted this message. A resumed stream repeats these.
    Retracted {
        hash: Hex,
    },
    ProviderUp {
        provider: Hex,
    },
    ProviderDown {
        provider: Hex,
    },
    /// The reader was too slow and missed events, but no entries. A `state` follows.
    Lagged {
        missed: u64,
    },
    /// This node keeps only recent entries, and some may have been skipped before the next message.
    Gap,
    /// The log could not be read; always last.
    Broken {
        error: String,
    },
}

/// A topic at one moment.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct State {
    pub phase: Phase,
    #[serde(default)]
    #[schema(required)]
    pub status: Status,
    pub role: Role,
    pub rule: String,
    pub entries: u64,
    pub authors: u64,
    pub holes: u64,
    pub state_hash: Hex,
    pub coverage: Coverage,
    pub synced: Option<Synced>,
    pub providers: Vec<Provider>,
    pub waiting: Vec<Hex>,
    pub search_ms: Option<u64>,
    pub behind: Option<BehindState>,
    pub camps: Vec<Camp>,
    #[serde(default)]
    pub has_everything: bool,
    /// In milliseconds since 1970.
    pub declared_complete: Option<u64>,
    #[serde(default)]
    pub forks: Vec<Fork>,
    #[serde(default)]
    pub more_forks: u64,
    /// The end of the log.
    pub upto: u64,
}

/// How a session finds the difference.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Mode {
    Equal,
    Empty,
    Resume,
    Heads,
    Ranges,
}

impl Event {
    /// The variant's name, such as `HistorySynced`.
    pub fn name(&self) -> &'static str {
        self.into()
    }

    fn new(context: &TopicContext, event: &osier::Event) -> Self {
        match event {
            osier::Event::Entry { entry, phase, .. } => Self::Entry {
                entry: Box::new(Entry::new(entry, None)),
                phase: *phase,
            },
            osier::Event::Sync(event) => Self::sync(context, event),
            osier::Event::Broken(error) => Self::Broken {
                error: error.to_string(),
            },
        }
    }

    fn sync(context: &TopicContext, event: &SyncEvent) -> Self {
        match event {
            SyncEvent::State(state) => Self::State(Box::new(State::new(context, state))),
            SyncEvent::Appended { from, upto, phase } => Self::Appended {
                from: from.get(),
                upto: upto.get(),
                phase: *phase,
            },
            SyncEvent::SyncStarted {
                provider,
                session,
                mode,
                resumed,
            } => Self::SyncStarted {
                provider: hex(provider),
                session: hex(session),
                mode: (*mode).into(),
                resumed: *resumed,
            },
            SyncEvent::Progress {
                provider,
                session,
                received,
                expected,
            } => Self::Progress {
                provider: hex(provider),
                session: hex(session),
                received: *received,
                expected: *expected,
            },
            SyncEvent::SyncEnded {
                provider,
                session,
                outcome,
            } => Self::SyncEnded {
                provider: hex(provider),
                session: hex(session),
                outcome: (*outcome).to_owned(),
            },
            SyncEvent::HistorySynced(synced) => Self::HistorySynced {
                synced: Synced::new(synced),
                completion: context.completion(),
            },
            SyncEvent::HistorySyncDegraded {
                provider,
                session,
                reason,
                still_pending,
            } => Self::HistorySyncDegraded {
                provider: hex(provider),
                session: session.map(hex),
                reason: reason.clone(),
                still_pending: *still_pending,
            },
            SyncEvent::HistorySyncFailed { reasons } => Self::HistorySyncFailed {
                reasons: reasons
                    .iter()
                    .map(|(id, why)| (hex(id), why.clone()))
                    .collect(),
                completion: context.completion(),
                away: context.away(),
            },
            SyncEvent::HistoryTruncated { provider, coverage } => Self::HistoryTruncated {
                provider: hex(provider),
                coverage: (*coverage).into(),
            },
            SyncEvent::Diverged { camps } => Self::Diverged {
                camps: camps.iter().map(camp).collect(),
                completion: context.completion(),
                away: context.away(),
            },
            SyncEvent::Behind { cause, lag_entries } => Self::Behind {
                cause: *cause,
                lag_entries: *lag_entries,
                completion: context.completion(),
                away: context.away(),
            },
            SyncEvent::CaughtUp { state_hash } => Self::CaughtUp {
                state_hash: hex(state_hash),
                completion: context.completion(),
                away: context.away(),
            },
            SyncEvent::AuthorForked { author, one, other } => Self::AuthorForked {
                author: hex(author),
                one: hex(one),
                other: hex(other),
            },
            SyncEvent::Withdrawn { entries } => Self::Withdrawn { entries: *entries },
            SyncEvent::ProviderUp { provider } => Self::ProviderUp {
                provider: hex(provider),
            },
            SyncEvent::ProviderDown { provider } => Self::ProviderDown {
                provider: hex(provider),
            },
            SyncEvent::Lagged { missed } => Self::Lagged { missed: *missed },
        }
    }
}

fn camp((state, members): &(osier::StateHash, Vec<NodeId>)) -> (Hex, Vec<Hex>) {
    (hex(state), members.iter().map(hex).collect())
}

impl State {
    fn new(context: &TopicContext, state: &TopicState) -> Self {
        Self {
            phase: state.phase.into(),
            status: Status::new(context, state),
            role: state.role.into(),
            rule: state.rule.to_string(),
            entries: state.entries,
            authors: state.authors,
            holes: state.holes,
            state_hash: hex(state.state_hash),
            coverage: state.coverage.into(),
            synced: state.synced.as_ref().map(Synced::new),
            providers: Provider::all(state),
            waiting: state.waiting.iter().map(hex).collect(),
            search_ms: state.search_ms,
            behind: state.behind,
            camps: camps(&state.camps),
            has_everything: state.has_everything,
            declared_complete: state.declared.map(osier::Timestamp::as_millis),
            forks: forks(&state.forks),
            more_forks: state.forks.more,
            upto: state.upto.get(),
        }
    }
}

impl From<osier::Mode> for Mode {
    fn from(mode: osier::Mode) -> Self {
        match mode {
            osier::Mode::Equal => Self::Equal,
            osier::Mode::Empty => Self::Empty,
            osier::Mode::Resume => Self::Resume,
            osier::Mode::Heads => Self::Heads,
            osier::Mode::Ranges => Self::Ranges,
        }
    }
}
