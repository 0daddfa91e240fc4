//! Nodes that sync with each other, also through outages and mishaps.

pub(crate) mod cleanup;
pub(crate) mod clock;
mod closed;
mod closed_bucket;
mod closed_limits;
mod closed_removal;
mod closed_undo;
pub(crate) mod complete;
mod conservation;
#[cfg(unix)]
mod deleted_store;
mod devices;
pub(crate) mod false_alarm;
pub(crate) mod iroh_relay;
pub(crate) mod kill;
pub(crate) mod light;
pub(crate) mod local_network;
pub(crate) mod lost_server;
mod members;
mod names;
mod offline;
pub(crate) mod outage;
mod relay_proxy;
pub(crate) mod replay;
pub(crate) mod resume;
pub(crate) mod retract;
pub(crate) mod rollback;
pub(crate) mod shared_history;
pub(crate) mod situation;
pub(crate) mod space;
pub(crate) mod ticket;
mod value;
pub(crate) mod walk;
