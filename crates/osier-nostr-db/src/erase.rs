//! Removing hidden events from the disk, on this node and on the others.
//!
//! | module | purpose |
//! | --- | --- |
//! | `purge` | drops the bodies of permanently hidden events |
//! | `grace` | drops those that still have an effect, once they have had time to spread |
//! | `request` | tracks the copies of deletion and vanish requests |
//! | `outbox` | gets those requests into the topics of their targets |
//! | `repeat` | writes them again for nodes that lack old records |

pub(crate) mod grace;
pub(crate) mod outbox;
pub(crate) mod purge;
pub(crate) mod repeat;
pub(crate) mod request;
