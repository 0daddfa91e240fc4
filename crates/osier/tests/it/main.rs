//! Tests through the public interface.

mod released;
mod space;
mod topic_limit;
