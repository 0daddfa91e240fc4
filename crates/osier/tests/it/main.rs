//! Tests through the public interface.

mod error_kind;
mod key;
mod light;
mod released;
mod space;
mod timeline;
mod topic_limit;
