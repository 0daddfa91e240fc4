//! End-to-end tests of moderation.
