//! Decides which sessions to open and grant, when history is complete, what to gossip.
//!
//! The engine is pure: it takes [`Input`]s and the time, and returns [`Output`]s for the node or
//! the simulator to execute. A write leaves as [`Output::Commit`] and returns as
//! [`Input::Durable`], so the engine never blocks and acknowledges nothing early.
//!
//! | module | what it decides |
//! | --- | --- |
//! | `engine` | which topic an input is for |
//! | `input`, `output`, `event` | the contract with the driver and with applications |
//! | `session_driver` | how a session machine connects to the engine |
//! | `topic` | everything about one topic; `Topic::handle` is its only entry |
//! | `topic::local`, `own_chain` | the node's own writes |
//! | `topic::ingest`, `topic::replicated` | entries on their way to disk, and which are elsewhere |
//! | `topic::access` | whom this node trusts, who may write |
//! | `topic::gossip`, `sequence`, `trickle`, `unauthentic` | hints out and in |
//! | `topic::outbound`, `topic::inbound`, `topic::session_result`, `pace` | sessions |
//! | `topic::split` | a long download from several members |
//! | `topic::peer`, `topic::link`, `topic::known_peer` | each peer, its link and its addresses |
//! | `topic::compare`, `topic::claim`, `topic::behind` | when to compare again, and why |
//! | `topic::completion`, `topic::completeness`, `proof` | facts, verdict, what watchers are told |
//! | `topic::checkpoint`, `tips` | checkpoints out and in |
//! | `topic::covering`, `inspection`, `topic::text` | which checkpoints are held, with their text |
//! | `topic::recovery`, `topic::own_bucket`, `sleep` | what this node has lost or missed |
//! | `topic::bucket`, `topic::as_of` | when to read a bucket, and what it proves |
//! | `topic::status`, `topic::next_step`, `detail`, `word` | a topic at one moment; reasons for people |
//! | `context`, `routes`, `schedule` | what a topic shares with others: names, timers, outputs |
//! | `limit` | every bound |
//!
//! Deliberately absent: clocks, sockets, disks, threads, and any way for one topic to look at
//! another.

mod context;
mod engine;
mod input;
mod inspection;
pub mod limit;
mod output;
mod own_chain;
mod pace;
mod proof;
mod reason;
mod routes;
mod schedule;
mod sequence;
mod session_driver;
mod sleep;
mod tips;
mod topic;
mod trickle;
mod unauthentic;

pub use engine::{Engine, EngineConfig, Now};
pub use input::{
    AskId, BatchId, CommandId, DiskError, Input, RingReport, SessionEvent, SessionKey, TopicReport,
    TopicSetup,
};
pub use inspection::{Inspected, Inspection};
// The driver and the application's library name these without depending on the policy.
pub use osier_policy::AccessList;
pub use osier_policy::{Rank, Rule, RuleTextInvalid};
pub use output::{AdmitSession, Commit, ControlRecord, OpenSession, Output, ReadBucket, Reply};
pub use session_driver::{Capacity, SessionAction, SessionCommand, SessionDriver, SessionInput};
pub use sleep::has_slept;
pub use trickle::Trickle;
