//! Tests of the whole index, over a store in memory.

mod case;
mod cold;
mod covered;
mod crash;
mod deferred;
mod drop;
mod generate;
mod moderation;
mod postdated;
mod property;
mod request;
mod small;
mod support;
mod text;
mod turn;
mod vector;
