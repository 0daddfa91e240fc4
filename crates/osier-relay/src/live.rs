//! Delivery of new events to open subscriptions.
//!
//! | module | purpose |
//! | --- | --- |
//! | `feed` | reads new events from the log once they are durable |
//! | `hub` | finds the matching subscriptions, and posts the event to their connections |
//! | `postponed` | group events that must wait for earlier entries |
//! | `observers` | parts of the relay itself that follow new events |

pub(crate) mod feed;
pub(crate) mod hub;
pub(crate) mod observers;
pub(crate) mod postponed;
