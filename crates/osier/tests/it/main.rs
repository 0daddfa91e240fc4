//! Tests through the public interface.

mod error_kind;
mod key;
mod released;
mod space;
mod topic_limit;
