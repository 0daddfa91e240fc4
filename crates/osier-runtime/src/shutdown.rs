//! Shutdown: notify peers, finish pending writes, then release the socket and store (`IR-10`).
//!
//! A failure of the disk, the driver or the network also shuts the node down, so that callers get
//! an error and do not hang.

use std::{
    panic::AssertUnwindSafe,
    sync::{Arc, OnceLock},
};

use futures_util::FutureExt;
use osier_session::CloseCode;
use osier_sync::Input;
use osier_task::{Instant, JoinHandle, sleep_until, timeout};
use tokio::sync::mpsc::WeakSender;

use crate::{
    disk::DiskThread,
    driver::{Driver, DriverQueues},
    driver_event::Command,
    error::NodeError,
    gossip::Swarms,
    limit::SHUTDOWN_TIMEOUT,
};

/// Set only if the node stopped because of a failure.
pub(crate) type StopReason = Arc<OnceLock<NodeError>>;

/// Runs the task that accepts connections, and stops the node if that or gossip ends. iroh does not
/// bind a failed socket again, so the node would be deaf while it seems to run.
pub(crate) async fn stop_after(
    accepting: impl Future<Output = ()>,
    swarms: Swarms,
    stop_reason: StopReason,
    commands: WeakSender<Command>,
) {
    let error = tokio::select! {
        ended = AssertUnwindSafe(accepting).catch_unwind() => match ended {
            Ok(()) => NodeError::SocketLost,
            Err(_) => NodeError::Failed,
        },
        () = swarms.failed() => NodeError::Failed,
    };
    tracing::error!(%error, "stopping the node after a failure");
    let _ = stop_reason.set(error);
    if let Some(commands) = commands.upgrade() {
        // If the driver is gone, the node is stopping already.
        let _ = commands.send(Command::Stop).await;
    }
}

/// Runs the driver, then shuts the node down.
pub(crate) async fn run_to_end(
    mut driver: Driver,
    mut queues: DriverQueues,
    acceptor: JoinHandle<()>,
    stop_reason: StopReason,
) {
    let ran = AssertUnwindSafe(driver.run(&mut queues))
        .catch_unwind()
        .await;
    acceptor.abort();
    if ran.is_ok() {
        end_sessions(&mut driver, &mut queues).await;
        driver.connections.close_all(CloseCode::Cancelled).await;
        drain_disk(&mut driver, &mut queues).await;
    } else {
        // The engine may be inconsistent after a panic, so it gets no more input.
        tracing::error!("the driver failed: this is a bug");
        let _ = stop_reason.set(NodeError::Failed);
    }
    close(driver, queues, acceptor, &stop_reason).await;
}

/// Releases the store and the socket. iroh closes the socket with the endpoint's last clone.
async fn close(
    mut driver: Driver,
    mut queues: DriverQueues,
    acceptor: JoinHandle<()>,
    stop_reason: &OnceLock<NodeError>,
) {
    // Unblock the disk thread if it is waiting to send a result.
    queues.disk.close();
    let thread = driver.disk.close();
    driver.swarms.close().await;
    let connections = driver.connections.clone();
    connections.endpoint().close().await;
    let tasks = &connections.net().tasks;
    tasks.close();
    let _ = timeout(SHUTDOWN_TIMEOUT, tasks.wait()).await;
    if let Some(error) = join(thread).await {
        tracing::error!(%error, "the node has stopped");
        let _ = stop_reason.set(error);
    }
    let _ = acceptor.await;
    drop((driver, connections));
    // Must be last: handles treat the closed command channel as the end of shutdown.
    drop(queues);
}

/// Waits for the disk thread and returns its failure, if any.
async fn join(thread: Option<DiskThread>) -> Option<NodeError> {
    match thread?.join().await {
        Some(failure) => failure.map(|cause| NodeError::StoreUnusable {
            doing: "writing",
            cause,
        }),
        None => Some(NodeError::Failed),
    }
}

/// Cancels all sessions and processes their remaining events.
async fn end_sessions(driver: &mut Driver, queues: &mut DriverQueues) {
    // Stop the engine first, so that it neither blames peers nor opens new sessions.
    driver.input(Input::Stop);
    let net = driver.connections.net().clone();
    net.closing.cancel();
    driver.cancel_sessions();
    net.sessions.close();
    let until = Instant::now() + SHUTDOWN_TIMEOUT;
    loop {
        tokio::select! {
            biased;
            () = net.sessions.wait() => return,
            Some(input) = queues.disk.recv() => driver.on_disk(input),
            Some(event) = queues.network.recv() => driver.on_network(event),
            () = sleep_until(until) => return,
        }
    }
}

/// Waits for pending commits, so that every write gets its reply.
async fn drain_disk(driver: &mut Driver, queues: &mut DriverQueues) {
    while driver.disk.in_flight() > 0 {
        match queues.disk.recv().await {
            Some(input) => driver.on_disk(input),
            None => return,
        }
    }
}
