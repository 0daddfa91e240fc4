//! End-to-end tests of compression.
