//! Entries as they may be shown.
