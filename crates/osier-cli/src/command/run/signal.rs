//! The signals that stop a node or reload its settings.

use std::{future::pending, io, sync::Arc, thread};

use osier_daemon::Running;
use tokio::sync::oneshot;

/// Handles SIGHUP from now on. Ends if the signal came from a terminal that was closed.
#[cfg(unix)]
pub(super) fn reload_on_hangup(running: Arc<Running>) -> impl Future<Output = ()> {
    use std::io::{IsTerminal, stderr};

    use tokio::signal::unix::{SignalKind, signal};

    let had_terminal = stderr().is_terminal();
    let hangups = signal(SignalKind::hangup());
    async move {
        let Ok(mut hangups) = hangups else {
            return pending().await;
        };
        while hangups.recv().await.is_some() && had_terminal == stderr().is_terminal() {
            // The outcome is printed.
            let _ = running.reload();
        }
    }
}

#[cfg(not(unix))]
pub(super) fn reload_on_hangup(_: Arc<Running>) -> impl Future<Output = ()> {
    pending()
}

/// Waits for Ctrl-C or SIGTERM. They are caught from the call on, not only once it is awaited.
#[cfg(unix)]
pub(super) fn interrupted() -> impl Future<Output = ()> {
    use tokio::signal::unix::{SignalKind, signal};
    let handlers = [SignalKind::interrupt(), SignalKind::terminate()].map(signal);
    async {
        let [Ok(mut interrupt), Ok(mut terminate)] = handlers else {
            // Without a handler the process ends at once, which the store survives.
            let _ = tokio::signal::ctrl_c().await;
            return;
        };
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    }
}

#[cfg(not(unix))]
pub(super) async fn interrupted() {
    let _ = tokio::signal::ctrl_c().await;
}

/// Waits for the end of standard input. The system closes a pipe however its writer ends, so this
/// works where a signal from the parent would not: after a kill, and on every platform.
pub(super) async fn stdin_closed() {
    let (closed, has_closed) = oneshot::channel();
    // Not on a thread of the runtime, whose shutdown would wait for the read.
    thread::spawn(move || {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        let _ = closed.send(());
    });
    let _ = has_closed.await;
}
