//! Scripted runs and model checking.

mod matrix;
mod model;
mod scenarios;
mod storage;
