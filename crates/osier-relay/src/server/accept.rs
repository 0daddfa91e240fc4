//! Accepts TCP connections and limits concurrent handshakes (`NOS-47`).

use std::{
    net::IpAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

use crate::{
    access::quota::ClientAddr,
    server::{Frontend, connection_limiter::LimitReached, http},
};

const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Overload tends to last, so its warnings are throttled.
const WARN_EVERY: Duration = Duration::from_mins(1);

pub(crate) async fn run(listener: TcpListener, frontend: Arc<Frontend>, stop: CancellationToken) {
    let mut warned = None;
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = stop.cancelled() => return,
        };
        match accepted {
            Ok((stream, from)) => {
                if let Err(LimitReached::All) = spawn_handshake(&frontend, &stop, stream, from.ip())
                    && is_due(&mut warned)
                {
                    tracing::warn!("too many handshakes at once: new connections are closed");
                }
            }
            Err(error) => {
                // Most likely out of file descriptors: wait for connections to close.
                if is_due(&mut warned) {
                    tracing::warn!(%error, "cannot accept a connection; check `ulimit -n`");
                }
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }
}

/// Spawns the HTTP handshake, or closes the connection if too many are in progress.
fn spawn_handshake(
    frontend: &Arc<Frontend>,
    stop: &CancellationToken,
    stream: TcpStream,
    from: IpAddr,
) -> Result<(), LimitReached> {
    // A trusted proxy carries many clients, so it has no per-address limit.
    let is_shared = frontend.relay.settings().server.proxies.contains(from);
    let address = if is_shared {
        ClientAddr::LOOPBACK
    } else {
        ClientAddr::of(from)
    };
    let permit = frontend.handshakes.acquire(address)?;
    let own = Arc::clone(frontend);
    let stop = stop.clone();
    frontend.tasks.spawn(async move {
        // An unfinished handshake must not delay shutdown.
        stop.run_until_cancelled(http::serve(own, stream, from))
            .await;
        drop(permit);
    });
    Ok(())
}

fn is_due(warned: &mut Option<Instant>) -> bool {
    let due = warned.is_none_or(|at| at.elapsed() >= WARN_EVERY);
    if due {
        *warned = Some(Instant::now());
    }
    due
}
