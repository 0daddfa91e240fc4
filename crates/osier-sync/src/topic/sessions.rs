//! The sessions of a topic: those that this node opens, and those that it serves.
//!
//! | module | what it decides |
//! | --- | --- |
//! | `outbound` | the progress, deadline and cancellation of a session that this node opens |
//! | `result` | what the end of such a session means: outcome, events and retry time |
//! | `split` | how other members help with a long download |
//! | `replay` | how a replay node fetches only what it keeps |
//! | `inbound` | whether to serve a request, and what a served session proves |
//! | `respond` | whether to answer a request for an excerpt, for runs or for a subscription |
//! | `subscribers` | when to tell subscribers that the log has grown |

pub(crate) mod inbound;
pub(crate) mod outbound;
mod replay;
mod respond;
pub(crate) mod result;
pub(crate) mod split;
pub(crate) mod subscribers;
