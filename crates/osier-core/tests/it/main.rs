//! Tests through the public interface.

mod authentic;
mod corpus;
mod cuts;
mod entry;
mod frontier;
mod ticket;
mod vectors;
