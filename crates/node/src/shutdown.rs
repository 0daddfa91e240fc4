//! How a node ends: goodbyes within a time limit, then everything that was handed to the disk is
//! written and answered, then nothing is left open (`IR-10`).
//!
//! A node whose disk or driver has failed ends too, and says why: nobody should wait for one that
//! does nothing.

use std::{
    panic::AssertUnwindSafe,
    sync::{Arc, OnceLock},
};

use futures_util::FutureExt;
use osier_engine::Input;
use osier_proto::CloseCode;
use tokio::{
    task::{JoinHandle, spawn_blocking},
    time::{Instant, sleep_until, timeout},
};

use crate::{
    disk::DiskThread,
    driver::{Driver, DriverQueues},
    error::NodeError,
    limit::GOODBYE_WITHIN,
};

/// Why a node has ended by itself; nothing while it runs, or when it was told to end.
pub(crate) type Why = Arc<OnceLock<NodeError>>;

/// Runs the driver until it is told to stop, every handle is gone or it cannot go on, then ends the
/// node.
pub(crate) async fn run_to_end(
    mut driver: Driver,
    mut arrivals: DriverQueues,
    acceptor: JoinHandle<()>,
    why: Why,
) {
    let ran = AssertUnwindSafe(driver.run(&mut arrivals)).catch_unwind();
    let ran = ran.await;
    acceptor.abort();
    if ran.is_ok() {
        say_goodbye(&mut driver, &mut arrivals).await;
    } else {
        // Its engine may be half way through a change: it is asked nothing more.
        tracing::error!("the driver failed: this is a bug");
        let _ = why.set(NodeError::Failed);
    }
    close(driver, arrivals, acceptor, &why).await;
    if let Ok(Some(answer)) = ran {
        let _ = answer.send(());
    }
}

/// Ends sessions and connections, and waits for what is on its way to disk.
async fn say_goodbye(driver: &mut Driver, arrivals: &mut DriverQueues) {
    end_sessions(driver, arrivals).await;
    driver.connections.close_all(CloseCode::Cancelled);
    drain_disk(driver, arrivals).await;
}

/// Closes everything that the node has opened. On return nothing of it holds the socket, which iroh
/// closes with the last clone of its endpoint, or the store.
async fn close(
    mut driver: Driver,
    mut arrivals: DriverQueues,
    acceptor: JoinHandle<()>,
    why: &OnceLock<NodeError>,
) {
    // Nobody takes answers any more; the thread must not wait for that.
    arrivals.disk.close();
    let thread = driver.disk.close();
    driver.swarms.close().await;
    let connections = driver.connections.clone();
    // iroh waits until every peer has confirmed the end.
    let _ = timeout(GOODBYE_WITHIN, connections.endpoint().close()).await;
    let tasks = &connections.net().tasks;
    tasks.close();
    let _ = timeout(GOODBYE_WITHIN, tasks.wait()).await;
    if let Some(error) = join(thread).await {
        tracing::error!(%error, "the node has stopped");
        let _ = why.set(error);
    }
    let _ = acceptor.await;
    drop((driver, connections));
    // Last: another caller takes the end of commands for the end of all this.
    drop(arrivals);
}

/// Waits until everything is written; why the disk thread has ended by itself, if it has.
async fn join(thread: Option<DiskThread>) -> Option<NodeError> {
    let thread = thread?;
    match spawn_blocking(move || thread.join()).await {
        Ok(Ok(failure)) => failure.map(|cause| NodeError::Store {
            doing: "writing",
            cause,
        }),
        _ => Some(NodeError::Failed),
    }
}

/// Tells every session's peer, and takes what sessions still say.
async fn end_sessions(driver: &mut Driver, arrivals: &mut DriverQueues) {
    // First: what ends from here on is nobody's fault, and nothing new is begun.
    driver.input(Input::Stop);
    let net = driver.connections.net().clone();
    net.closing.cancel();
    driver.cancel_sessions();
    net.sessions.close();
    let until = Instant::now() + GOODBYE_WITHIN;
    loop {
        tokio::select! {
            biased;
            () = net.sessions.wait() => return,
            arrival = driver.next_of_peers(arrivals) => driver.take(arrival),
            () = sleep_until(until) => return,
        }
    }
}

/// Waits until nothing is on its way to disk, so that every write is answered.
async fn drain_disk(driver: &mut Driver, arrivals: &mut DriverQueues) {
    while driver.disk.in_flight() > 0 {
        match arrivals.disk.recv().await {
            Some(arrival) => driver.take(arrival),
            None => return,
        }
    }
}
