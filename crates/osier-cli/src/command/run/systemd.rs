//! What `osier run` does as a service of systemd.

/// `systemctl start` returns only after this, so the next command finds the node.
#[cfg(target_os = "linux")]
pub(super) fn notify_ready() {
    if let Err(error) = sd_notify::notify(&[sd_notify::NotifyState::Ready]) {
        tracing::warn!("cannot tell systemd that the node runs: {error}; check NOTIFY_SOCKET");
    }
}

#[cfg(not(target_os = "linux"))]
pub(super) const fn notify_ready() {}

/// More people can read systemd's journal than the data directory. A program that a service starts inherits the
/// variable, which therefore names the stream.
#[cfg(unix)]
pub(super) fn is_stdout_the_journal() -> bool {
    use std::os::{fd::AsFd, unix::fs::MetadataExt};

    let stdout = std::io::stdout().as_fd().try_clone_to_owned();
    let stream = stdout.and_then(|stdout| std::fs::File::from(stdout).metadata());
    let name = stream.map(|stream| format!("{}:{}", stream.dev(), stream.ino()));
    name.is_ok_and(|name| std::env::var("JOURNAL_STREAM") == Ok(name))
}

#[cfg(not(unix))]
pub(super) const fn is_stdout_the_journal() -> bool {
    false
}
