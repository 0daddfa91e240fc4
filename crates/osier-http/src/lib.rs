//! The routes of the local API that need only a node: topics, spaces, entries, timelines and trust.
//!
//! The daemon serves them on loopback, beside its own. In a browser, `osier-web` calls them for the
//! messages that its worker gets. So the SDKs meet the same behaviour in both.
//!
//! | module | purpose |
//! | --- | --- |
//! | `route` | the routing table and the handlers: **start here** |
//! | `shared` | the handlers' state |
//! | `extract`, `media_type`, `resolve`, `pasted`, `span` | what a request names and carries |
//! | `visible` | entries without their retracted or deleted text |
//! | `error`, [`advice`], `limit` | refusals, and what to do about them |

pub mod advice;
mod code;
mod error;
mod extract;
mod finish;
mod limit;
mod media_type;
mod pasted;
mod resolve;
mod route;
mod shared;
mod span;
mod visible;

pub use self::{
    error::{ApiError, ApiResult, invalid},
    extract::{Body, NodeParam, Params, TopicParam},
    finish::finish_changes,
    limit::REQUEST_BYTES_MAX,
    media_type::has_lines,
    route::{Routes, routes},
    shared::Shared,
    visible::{HiddenItems, NostrRemovals},
};
