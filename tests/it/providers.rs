//! End-to-end tests of providers.
