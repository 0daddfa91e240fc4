//! End-to-end tests of groups.
