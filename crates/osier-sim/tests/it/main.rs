//! Scripted runs and model checking.

mod groups;
mod matrix;
mod model;
mod scenarios;
mod storage;
