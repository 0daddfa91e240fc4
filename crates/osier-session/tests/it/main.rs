//! Tests through the public interface.

mod corpus;
mod vectors;
