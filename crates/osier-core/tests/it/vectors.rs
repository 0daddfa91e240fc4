//! The golden vectors of the vocabulary: `{control,entry,envelope,ticket,frontier,retraction}.json`
//! of `specs/vectors`.
//!
//! Generated inputs and computed results are compared with the file. `OSIER_BLESS=1` rewrites the
//! file instead.

mod closed;
mod control;
mod crafted;
mod entry;
mod envelope;
mod frontier;
mod retraction;
mod support;
mod ticket;
mod value;
