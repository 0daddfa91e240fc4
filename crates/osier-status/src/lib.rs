//! What a node tells applications: events, states, and the results of commands.
//!
//! The crate `osier` exports these types, so released programs match on them and take them apart.
//! **A type without `#[non_exhaustive]` is frozen**: it gets no new field or variant. A new fact goes
//! into a type that has the attribute, such as [`CompletionDetail`], or into a new one.
//!
//! The engine in `osier-sync` fills them in from its own types, which are free to change.

#![deny(missing_docs)]

mod command;
mod detail;
mod event;
mod state;

pub use command::{CommandError, NotGranted, NotGrantedBecause, PassedOn, RosterError};
pub use detail::{CompletionDetail, NextStep};
pub use event::{BehindCause, Convergence, DegradedReason, EntryPhase, SyncEvent, Synced};
pub use state::{
    BehindState, BucketOutcome, BucketState, ProviderOutcome, ProviderState, TopicPhase, TopicState,
};
