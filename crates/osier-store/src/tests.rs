//! Tests that need more than one module: against a naive model, and against crashes and bad files.

mod backup;
mod crash;
mod deferred;
mod failure;
mod file;
mod forget;
mod fork;
mod granted;
mod history;
mod missing_text;
mod model;
mod note;
mod property;
mod restore;
mod ring;
mod small;
mod vector;
mod wal;
