//! Tests that need more than one module: against a naive model, and against crashes and bad files.

mod api;
mod backup;
mod crash;
mod cut;
mod deferred;
mod failure;
mod file;
mod fork;
mod granted;
mod history;
mod kept;
mod missing_text;
mod model;
mod note;
mod property;
mod remove_topic;
mod restore;
mod retention;
mod retraction;
mod screen;
mod value;
mod vector;
mod wal;
