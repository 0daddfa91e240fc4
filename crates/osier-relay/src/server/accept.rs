//! Accepts TCP connections and limits concurrent handshakes (`NOS-47`).

use std::{
    net::IpAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use hyper::{Request, body::Incoming};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    access::quota::ClientAddr,
    server::{
        connection_limiter::{ConnectionLimiter, LimitReached},
        http::{self, HttpResponse},
    },
};

const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Overload tends to last, so its warnings are throttled.
const WARN_EVERY: Duration = Duration::from_mins(1);

/// What a port serves.
pub(crate) trait Site: Send + Sync + 'static {
    /// Counts the connections that are not yet upgraded.
    fn handshakes(&self) -> &Arc<ConnectionLimiter>;

    fn handshake_timeout(&self) -> Duration;

    /// Whether this is a trusted reverse proxy.
    fn is_proxy(&self, ip: IpAddr) -> bool;

    fn tasks(&self) -> &TaskTracker;

    fn answer(
        self: Arc<Self>,
        request: Request<Incoming>,
        from: IpAddr,
    ) -> impl Future<Output = HttpResponse> + Send;
}

pub(crate) async fn run(listener: TcpListener, site: Arc<impl Site>, stop: CancellationToken) {
    let mut warned = None;
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = stop.cancelled() => return,
        };
        match accepted {
            Ok((stream, from)) => {
                if let Err(LimitReached::All) = spawn_handshake(&site, &stop, stream, from.ip())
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
    site: &Arc<impl Site>,
    stop: &CancellationToken,
    stream: TcpStream,
    from: IpAddr,
) -> Result<(), LimitReached> {
    // A trusted proxy carries many clients, so it has no per-address limit.
    let address = if site.is_proxy(from) {
        ClientAddr::LOOPBACK
    } else {
        ClientAddr::of(from)
    };
    let permit = site.handshakes().acquire(address)?;
    let own = Arc::clone(site);
    let stop = stop.clone();
    site.tasks().spawn(async move {
        // An unfinished handshake must not delay shutdown.
        stop.run_until_cancelled(http::serve(own, stream, from))
            .await;
        drop(permit);
    });
    Ok(())
}

/// Whether to repeat a warning that was last given at `warned`.
pub(crate) fn is_due(warned: &mut Option<Instant>) -> bool {
    let due = warned.is_none_or(|at| at.elapsed() >= WARN_EVERY);
    if due {
        *warned = Some(Instant::now());
    }
    due
}
