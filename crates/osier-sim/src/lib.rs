//! Deterministic simulators that run the real engine, sessions and store.
//!
//! | simulator | nodes | question |
//! | --- | --- | --- |
//! | [`World`] | up to 40 | Do the promises hold under random or scripted faults, in plain topics or a closed space? |
//! | [`crowd`] | thousands | What do load and traffic look like at scale? |
//! | [`model`] | three | Do the promises hold on every possible path? |
//! | [`plot`] | five, in a [`World`] | Does "complete" hold after every combination of mishaps? |
//! | [`groups`] | three relays, in a [`World`] | Does a private group ever reach an outsider? |
//! | [`storage`] | one, and its bucket | Does uploading or offloading ever lose an entry? |
//!
//! The first five build on `driver`, `crowd` and `model` through `memory_node`. None uses threads,
//! real clocks or randomly ordered maps, so a seed replays a failure.
//!
//! In a random run (`run`), the seed draws the [`Knobs`] and a `workload` of writes and faults. The
//! world plays them over its `network`, `gossip`, `disk`, `bucket` and `clock` models, with
//! byzantine providers (`liar`) and hostile authors (`author`). `check` verifies safety at every
//! step, and convergence after the faults stop. In a closed space, `people` also change the roster.
//! `reach` counts what the run has exercised, and [`shrink()`] minimises a failure.

mod author;
mod bucket;
mod check;
mod clock;
pub mod crowd;
mod disk;
mod driver;
mod event;
mod gossip;
pub mod groups;
mod knobs;
mod liar;
mod memory_node;
pub mod model;
mod network;
mod node;
mod owner;
mod people;
pub mod plot;
mod reach;
mod relay;
mod replay;
mod rng;
mod run;
mod shrink;
pub mod storage;
mod trace;
mod workload;
mod world;

pub use bucket::Damage;
pub use check::{Violation, exemption::Exemption};
pub use clock::{MS, SEC, Time};
pub use event::NodeIndex;
pub use knobs::Knobs;
pub use liar::Lie;
pub use node::{NodeSpec, Person};
pub use owner::AccessChange;
pub use people::Deed;
pub use reach::{Fault, Feature, ReachTable, Setting};
pub use replay::run_twice;
pub use run::{Outcome, run_knobs};
pub use shrink::{Shrunk, command, shrink};
pub use trace::TraceMode;
pub use workload::{Action, Mishap};
pub use world::{Flaw, Link, World};
