//! What the driver asks of a timeline, and what the engine reports of it (`specs/15-timeline.md`).
//!
//! A timeline's messages come from two places: the store, which the engine never reads, and the
//! excerpts that it has fetched. The engine says in which range the two together are proven whole.
//! A [`Composer`] then chooses what the application sees. It reads the store, so it runs outside the
//! engine.
//!
//! A view on values, or an unread count, is a timeline without messages (`specs/21-values.md`).

mod compose;
pub(crate) mod message;
mod reactions;
mod replies;
mod stored;
mod unread;
mod value;
mod values;

use std::{collections::BTreeMap, sync::Arc};

use osier_core::{
    Away, Duration, Entry, Instant, NodeId, Seq, StoreId, Thread, Timestamp, Verified,
};
use osier_policy::Archived;
use osier_session::{
    Anchor, Lsn, Mark, MarkRange, MessageSet, Subjects, UnreadCount, UnreadQuery, ValueQuery,
};
use osier_status::DegradedReason;

pub use self::{
    compose::{Composer, Composition, News},
    message::{Message, Removal, Unproven},
    value::{Reaction, Value, Values},
};
use crate::{authors::Authors, limit::TIMELINE_CLOCK_TOLERANCE};

/// The driver's id for an open timeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TimelineId(pub u64);

/// The messages that a timeline shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wanted {
    pub scope: Scope,
    /// `None` follows the present: its anchor is the [`horizon`].
    pub anchor: Option<Anchor>,
    /// The number of messages before the anchor.
    pub older: u32,
    /// The number of messages at or after the anchor.
    pub newer: u32,
    /// How many more it shows because they arrived live: before the horizon, or after any other
    /// anchor. They are in the store, so they matter only when a provider is asked from the start.
    pub grown: u32,
    /// The own messages that it shows although no excerpt has them, if it wants values. An archive may have
    /// values about them all the same (`VAL-10`).
    pub unfetched: BTreeMap<Mark, ValuesDue>,
    /// Whether the library has opened it for a step of its own, so that nobody will miss it offline.
    pub is_lookup: bool,
}

/// When the archives must have said which values a message has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ValuesDue {
    /// It may be older than the proof, and they have not said so yet.
    BeforeProof,
    Soon,
}

/// What a timeline is about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    Messages,
    MessagesWithValues,
    /// Only the messages of a thread, with their values.
    Replies(Thread),
    Values(Arc<ValueQuery>),
    /// Counted once, and not kept current.
    Unread(Arc<UnreadQuery>),
}

impl Scope {
    pub const fn has_values(&self) -> bool {
        matches!(
            self,
            Self::MessagesWithValues | Self::Replies(_) | Self::Values(_)
        )
    }

    pub const fn has_messages(&self) -> bool {
        matches!(
            self,
            Self::Messages | Self::MessagesWithValues | Self::Replies(_)
        )
    }

    pub const fn message_set(&self) -> MessageSet {
        match self {
            Self::Replies(thread) => MessageSet::Thread(*thread),
            _ => MessageSet::Topic,
        }
    }
}

impl Wanted {
    pub fn without_messages(scope: Scope) -> Self {
        Self {
            scope,
            anchor: MarkRange::empty().from.map(Anchor::At),
            older: 0,
            newer: 0,
            grown: 0,
            unfetched: BTreeMap::new(),
            is_lookup: false,
        }
    }

    /// The numbers of messages on the two sides of the anchor, with those that arrived live.
    pub const fn sides(&self) -> (u32, u32) {
        match self.anchor {
            None => (self.older.saturating_add(self.grown), self.newer),
            Some(_) => (self.older, self.newer.saturating_add(self.grown)),
        }
    }
}

pub type Messages = Arc<BTreeMap<Mark, Verified<Entry>>>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimelineState {
    pub verdict: TimelineVerdict,
    /// The last excerpt of each trusted provider, even if it proves nothing any more.
    pub excerpts: Vec<Messages>,
    /// The values that came with them.
    pub subjects: Vec<Arc<Subjects>>,
    /// What the providers have counted.
    pub unread: Vec<UnreadCount>,
    /// The log of this node's store, unless its positions do not last, as in a cache.
    pub own_log: Option<StoreId>,
    /// Where the logs of the providers end that have all that the excerpts have.
    pub log_ends: Vec<(StoreId, Lsn)>,
    /// Whether it is proven, and subscriptions keep the excerpts current. They then have every
    /// message that counts, apart from this node's pending ones.
    pub is_subscribed: bool,
    /// How far the archives' clocks are ahead of this node's, in whole minutes.
    pub clock_lag: Duration,
    /// This node's own messages that are not pending.
    pub archived: Archived,
    /// The first one that the excerpts may lack although it is archived, because they were asked for before its receipt.
    pub own_awaited: Seq,
    /// The first one that no archive will take.
    pub first_undelivered: Option<Seq>,
    /// The store has applied this roster.
    pub authors: Authors,
    pub revoked: RevokedWriters,
    /// When an archive has declared a loss that no roster records.
    pub lost_before: Option<Timestamp>,
}

/// The last entry that counts of each writer that one of a timeline's providers has revoked. Another may not know yet.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RevokedWriters(pub(crate) BTreeMap<NodeId, Option<Seq>>);

impl RevokedWriters {
    pub fn excludes(&self, entry: &Entry) -> bool {
        let header = entry.header();
        self.0
            .get(&header.author())
            .is_some_and(|last| Some(header.seq()) > *last)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TimelineVerdict {
    /// The store and the excerpts hold every message of the range (`TML-7`).
    Proven {
        /// `None` if no archive has the message that the anchor names.
        range: Option<MarkRange>,
        away: Vec<Away>,
        /// When the first of the providers was asked. `None` if the whole topic is complete.
        began: Option<Instant>,
    },
    Pending {
        /// Best first. Empty while waiting for a provider to connect or to finish its own sync.
        waiting: Vec<NodeId>,
    },
    /// The rule asks for agreement, and the providers hold different histories.
    Diverged,
    /// The topic's closed space does not admit this node, or has forked.
    Barred,
    /// The store could not be brought in line with the space's roster.
    RosterNotStored,
    Failed {
        /// One for each provider that was needed, best first.
        reasons: Vec<(NodeId, DegradedReason)>,
    },
}

/// The place from which on messages count as dated in the future (`TML-9`).
pub fn horizon(wall: Timestamp, clock_lag: Duration) -> Mark {
    let ahead_ms = clock_lag
        .as_millis()
        .saturating_add(TIMELINE_CLOCK_TOLERANCE.as_millis());
    Mark::at(Timestamp::from_millis(
        wall.as_millis().saturating_add(ahead_ms),
    ))
}
