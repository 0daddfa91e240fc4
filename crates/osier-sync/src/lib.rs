//! Decides which sessions to open and grant, when history is complete, what to gossip.
//!
//! The engine is pure: it takes [`Input`]s and the time, and returns [`Output`]s for the node or
//! the simulator to execute. A write leaves as [`Output::Commit`] and returns as
//! [`Input::Durable`], so the engine never blocks and acknowledges nothing early.
//!
//! | module | what it decides |
//! | --- | --- |
//! | `engine` | which topic an input is for |
//! | `input`, `output` | the contract with the driver; the events for applications are in `osier-status` |
//! | `session_driver` | how a session machine connects to the engine |
//! | `topic` | everything about one topic, in the parts that `docs/architecture.md` lists |
//! | `space` | a closed space's roster: fetching, storing and sequencing it |
//! | `standby` | which topics share a stream while nothing changes in them |
//! | `own_chain` | how the node's own writes are linked and signed |
//! | `sequence`, `trickle`, `unauthentic` | the order, pace and authenticity of gossip |
//! | `proof`, `tips`, `inspection` | what sessions and checkpoints prove |
//! | `timeline` | what a window shows |
//! | `pace`, `budget`, `sleep` | when a download is slow, how caches share space, and whether the node was suspended |
//! | `audience`, `authors` | who may receive and retract under a roster |
//! | `chains`, `cuts`, `review` | which entries of a former writer count, and when that is looked at again |
//! | `branches` | what an owner signs again when its own chain has forked |
//! | `log` | how a range of the local log is read |
//! | `call` | the steps of a revocation, of overwriting a value and of replacing a server |
//! | `reason` | the texts that explain an outcome to people |
//! | `context`, `routes`, `schedule` | what a topic shares with others: names, timers, outputs |
//! | `limit` | every bound |
//!
//! Deliberately absent: clocks, sockets, disks and threads. No topic reads the state of another. They share limits,
//! the counts of open streams and the budget of caches, and a closed space looks at its topics.

mod audience;
mod authors;
mod branches;
mod budget;
mod call;
mod chains;
mod context;
mod cuts;
mod engine;
#[cfg(test)]
mod fixture;
mod input;
mod inspection;
pub mod limit;
mod log;
mod output;
mod outranked;
mod own_chain;
mod pace;
mod proof;
mod reason;
mod review;
mod routes;
mod schedule;
mod sequence;
mod session_driver;
mod shares;
mod sleep;
mod space;
mod standby;
mod timeline;
mod tips;
mod topic;
mod trickle;
mod unauthentic;

pub use audience::{Audience, GossipFilter};
pub use authors::Authors;
pub use branches::latest_record_time;
pub use call::{
    Overwrite, Replacement, ReplacementStep, Restoration, Revocation, change_to_add_archive,
    has_joined,
};
pub use chains::retracted_beyond_cut;
pub use engine::{BucketStatement, Engine, EngineConfig, Now};
pub use input::{
    AskId, BatchId, CommandId, DiskError, Input, LightSetup, PruneReport, SessionEvent, SessionKey,
    TopicReport, TopicSetup,
};
pub use inspection::{Inspected, Inspection};
// The driver and the application's library name these without depending on the policy.
pub use osier_policy::{AccessList, Archived};
pub use osier_policy::{Rank, Rule, RuleTextInvalid};
pub use output::{
    AdmitSession, Commit, ControlRecord, OpenSession, Output, Pruning, ReadBucket, Reply, Request,
};
pub use outranked::Outranked;
pub use reason::roster_refusal;
pub use review::Reviewed;
pub use session_driver::{Capacity, SessionAction, SessionCommand, SessionDriver, SessionInput};
pub use sleep::has_slept;
pub use space::{RosterCommand, TermPlan, carry_roster, further_devices};
pub use timeline::{
    Composer, Composition, Message, Messages, News, Reaction, Removal, RevokedWriters, Scope,
    TimelineId, TimelineState, TimelineVerdict, Unproven, Value, Values, ValuesDue, Wanted,
    horizon,
};
pub use trickle::Trickle;
