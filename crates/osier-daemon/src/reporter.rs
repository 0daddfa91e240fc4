//! How the daemon talks to the person who has started it.

/// Shows what the operator should know at once. Everything else goes to the log.
pub trait Reporter: Send + Sync {
    /// Shows one message.
    fn note(&self, message: &str);

    /// Starts a progress display for the event index. It is called with the entries done and their
    /// total, and dropped at the end.
    fn index_progress(&self) -> Box<dyn FnMut(u64, u64)>;
}
