//! The `osier` command, as people and scripts use it.

pub(crate) mod bad_input;
pub(crate) mod command_line;
pub(crate) mod guidance;
pub(crate) mod import;
mod next_step;
mod pending;
pub(crate) mod publish;
pub(crate) mod tail;
mod typed;
