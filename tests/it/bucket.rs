//! End-to-end tests of bucket.
