//! Work on the whole store or a whole topic: backups, checks, removal and erasure.
//!
//! | module | purpose |
//! | --- | --- |
//! | `backup` | copies a running store |
//! | `restore` | restores or compacts a closed store |
//! | `check` | compares the derived rows with the log |
//! | `remove_topic` | deletes a topic in steps |
//! | `scrub` | erases deleted data from the files |

pub(crate) mod backup;
pub(crate) mod check;
pub(crate) mod remove_topic;
pub(crate) mod restore;
pub(crate) mod scrub;
pub(crate) mod scrub_schedule;
