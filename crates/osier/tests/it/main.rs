//! Tests through the public interface.

mod closed;
mod error_kind;
mod key;
mod keyed;
mod light;
mod released;
mod replay;
mod space;
mod timeline;
mod topic_limit;
mod value;
