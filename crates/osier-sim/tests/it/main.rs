//! Random runs, scripted runs and model checking.

mod groups;
mod model;
mod scenarios;
mod seeds;
mod storage;
