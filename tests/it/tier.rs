//! End-to-end tests of tier.
