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
//! | `topic` | everything about one topic; `Topic::handle` is its only entry |
//! | `topic::local`, `own_chain` | the node's own writes |
//! | `topic::ingest`, `topic::replicated` | entries on their way to disk, and which are elsewhere |
//! | `topic::pending` | which of the node's own entries no archive has yet |
//! | `topic::live` | which entries are new, and how large ones are fetched without a resync |
//! | `topic::access` | whom this node trusts, who may write |
//! | `topic::gossip`, `sequence`, `trickle`, `unauthentic` | hints out and in |
//! | `topic::sessions`, `pace` | sessions out and in, and long downloads from several members |
//! | `topic::peers` | each peer's link and addresses, and when to compare with it again |
//! | `topic::completion` | the verdict, checkpoints, recovery, and what watchers are told |
//! | `proof`, `tips`, `inspection` | what sessions and checkpoints prove, for `topic::completion` |
//! | `timeline`, `topic::timeline` | which range of messages is proven before the whole topic is |
//! | `topic::light`, `budget` | a light node's cache and outbox |
//! | `space` | a closed space's roster: fetching, storing and sequencing it |
//! | `topic::closed`, `audience`, `authors`, `cuts` | what a roster means for one topic |
//! | `topic::bucket` | when to read a bucket, and what it proves |
//! | `topic::wall_clock`, `sleep` | what to forget after a wrong clock or a suspension |
//! | `chains`, `cuts`, `review` | which entries of a former writer count, and when that is looked at again |
//! | `call` | the steps of a revocation, of overwriting a value and of replacing a server |
//! | `reason` | the texts that explain an outcome to people |
//! | `context`, `routes`, `schedule` | what a topic shares with others: names, timers, outputs |
//! | `limit` | every bound |
//!
//! Deliberately absent: clocks, sockets, disks, threads, and any way for one topic to look at
//! another. Only a closed space looks at its topics.

mod audience;
mod authors;
mod branches;
mod budget;
mod call;
mod chains;
mod context;
mod cuts;
mod engine;
mod input;
mod inspection;
pub mod limit;
mod log;
mod output;
mod own_chain;
mod pace;
mod proof;
mod reason;
mod review;
mod routes;
mod schedule;
mod sequence;
mod session_driver;
mod sleep;
mod space;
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
pub use output::{AdmitSession, Commit, ControlRecord, OpenSession, Output, ReadBucket, Reply};
pub use review::Reviewed;
pub use session_driver::{Capacity, SessionAction, SessionCommand, SessionDriver, SessionInput};
pub use sleep::has_slept;
pub use space::{RosterCommand, TermPlan, further_devices};
pub use timeline::{
    Composer, Composition, Message, Messages, News, Removal, RevokedWriters, Scope, TimelineId,
    TimelineState, TimelineVerdict, Unproven, Value, Values, ValuesDue, Wanted, horizon,
};
pub use trickle::Trickle;
