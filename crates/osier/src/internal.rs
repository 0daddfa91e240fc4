//! The types that hidden items name, for the `osier` command and its Nostr relay.
//!
//! Applications do not need them. What is reachable only through this module may change in any
//! release.

pub use osier_bucket::service::Advice;
pub use osier_core as core;
pub use osier_runtime::{Health, RelayUse, random_bytes};
pub use osier_session as session;
pub use osier_store as store;
pub use osier_sync::{
    Authors,
    limit::{AWAKE_CHECK_EVERY, SLEEP_MIN},
};
pub use redb;

pub use crate::{
    leftover::LastCopies,
    light::{JoinRole, JoinRoleTextInvalid},
    resolve::FIRST_TOPIC,
    rest::Rest,
    space::RosterAccess,
};
