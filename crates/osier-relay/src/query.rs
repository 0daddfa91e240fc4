//! Answers from stored events, and whether those answers are complete.

pub(crate) mod export;
pub(crate) mod memory_budget;
pub(crate) mod scan;
pub(crate) mod search;
pub(crate) mod stored;
pub(crate) mod suspension;
pub(crate) mod topics;
