//! Retracting a message.
