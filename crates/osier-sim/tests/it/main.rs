//! Scripted runs and model checking.

mod groups;
mod model;
mod scenarios;
mod storage;
