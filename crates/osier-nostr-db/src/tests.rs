//! Tests of the whole index, over a store in memory.

mod case;
mod check;
mod covered;
mod crash;
mod deferred;
mod drop;
mod follow_log;
mod generate;
mod missing_text;
mod moderation;
mod offload;
mod postdated;
mod property;
mod query;
mod request;
mod retraction;
mod support;
mod vector;
mod work_budget;
