//! Delivery of new events to open subscriptions.

pub(crate) mod feed;
pub(crate) mod hub;
pub(crate) mod observers;
pub(crate) mod postponed;
