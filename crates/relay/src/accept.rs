//! Taking TCP connections. So many may shake hands at once (`NOS-47`): who opens many and says
//! nothing costs itself, and not the others.

use std::{
    net::IpAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

use crate::{connection_limiter::Full, http, quota::Place, server::Front};

/// Time until accepting is tried again after a failure.
const AGAIN_AFTER: Duration = Duration::from_millis(100);

/// Time between two warnings: what is wrong goes on for long, and once is enough to be read.
const WARN_EVERY: Duration = Duration::from_mins(1);

/// Takes connections until told to stop.
pub(crate) async fn run(listener: TcpListener, front: Arc<Front>, stop: CancellationToken) {
    let mut warned = None;
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = stop.cancelled() => return,
        };
        match accepted {
            Ok((stream, from)) => {
                if let Err(Full::All) = greet(&front, &stop, stream, from.ip())
                    && is_due(&mut warned)
                {
                    tracing::warn!("too many handshakes at once: new connections are closed");
                }
            }
            Err(error) => {
                // Out of file descriptors, most likely: those that close make room.
                if is_due(&mut warned) {
                    tracing::warn!(%error, "cannot accept a connection; check `ulimit -n`");
                }
                tokio::time::sleep(AGAIN_AFTER).await;
            }
        }
    }
}

/// Serves a connection up to its upgrade, in a task of its own; closes it if there are too many.
fn greet(
    front: &Arc<Front>,
    stop: &CancellationToken,
    stream: TcpStream,
    from: IpAddr,
) -> Result<(), Full> {
    // A proxy that is believed speaks for many, as this machine does.
    let is_shared = front.proxies.has(from);
    let place = if is_shared {
        Place::HERE
    } else {
        Place::of(from)
    };
    let permit = front.handshakes.enter(place)?;
    let (own, stop) = (Arc::clone(front), stop.clone());
    front.tasks.spawn(async move {
        // Nothing that is half done keeps the relay from stopping.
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
