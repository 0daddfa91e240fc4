//! The node's endpoint, which may be replaced while the node runs (see `outage`).

use std::net::{SocketAddr, UdpSocket};

use iroh::{Endpoint, EndpointAddr, EndpointId};
use osier_task::{sleep, timeout};
use tokio::sync::watch;

use super::socket;
use crate::limit::{ENDPOINT_CLOSE_TIMEOUT, PORT_POLL_EVERY, SHUTDOWN_TIMEOUT};

#[derive(Debug, Clone)]
pub(crate) struct SharedEndpoint {
    id: EndpointId,
    slot: watch::Sender<Slot>,
}

#[derive(Debug)]
enum Slot {
    Open(Endpoint),
    /// The next endpoint will have these addresses and sockets again.
    Replacing(EndpointAddr, Vec<SocketAddr>),
    Lost,
}

impl SharedEndpoint {
    pub(super) fn new(endpoint: Endpoint) -> Self {
        Self {
            id: endpoint.id(),
            slot: watch::Sender::new(Slot::Open(endpoint)),
        }
    }

    pub(crate) const fn id(&self) -> EndpointId {
        self.id
    }

    /// A clone keeps the ports in use, so it must not be held across an `await`.
    pub(crate) fn current(&self) -> Option<Endpoint> {
        match &*self.slot.borrow() {
            Slot::Open(endpoint) => Some(endpoint.clone()),
            Slot::Replacing(..) | Slot::Lost => None,
        }
    }

    pub(crate) fn addr(&self) -> EndpointAddr {
        match &*self.slot.borrow() {
            Slot::Open(endpoint) => endpoint.addr(),
            Slot::Replacing(addr, _) => addr.clone(),
            Slot::Lost => EndpointAddr::new(self.id),
        }
    }

    /// The bound socket of the same IP family as `listen`. Its IP may be unspecified.
    pub(super) fn socket_for(&self, listen: SocketAddr) -> Option<SocketAddr> {
        let mut sockets = self.sockets().into_iter();
        sockets.find(|socket| socket.is_ipv4() == listen.is_ipv4())
    }

    fn sockets(&self) -> Vec<SocketAddr> {
        match &*self.slot.borrow() {
            Slot::Open(endpoint) => socket::bound(endpoint),
            Slot::Replacing(_, sockets) => sockets.clone(),
            Slot::Lost => Vec::new(),
        }
    }

    /// Runs `work` on the endpoint, and starts it over on each successor. Returns `None` if one could
    /// not be bound.
    pub(crate) async fn with<F: Future>(
        &self,
        mut work: impl FnMut(Endpoint) -> F,
    ) -> Option<F::Output> {
        let mut changes = self.slot.subscribe();
        loop {
            let endpoint = match &*changes
                .wait_for(|slot| !matches!(slot, Slot::Replacing(..)))
                .await
                .ok()?
            {
                Slot::Open(endpoint) => endpoint.clone(),
                Slot::Replacing(..) | Slot::Lost => return None,
            };
            tokio::select! {
                biased;
                _ = changes.changed() => {}
                output = work(endpoint) => {
                    // The work may have ended only because its endpoint was closed just now.
                    if !changes.has_changed().ok()? {
                        return Some(output);
                    }
                }
            }
        }
    }

    /// Closes the endpoint, and then awaits `next` to take its place. This runs in a task of its own,
    /// since a shutdown halfway through would leave the callers of [`Self::with`] waiting.
    pub(super) fn replace(&self, next: impl Future<Output = Option<Endpoint>> + Send + 'static) {
        let Some(old) = self.current() else {
            return;
        };
        let sockets = socket::bound(&old);
        self.slot
            .send_replace(Slot::Replacing(old.addr(), sockets.clone()));
        let closed = osier_task::spawn(close(old));
        let slot = self.slot.clone();
        osier_task::spawn(async move {
            // A browser has no port to wait for.
            if !sockets.is_empty() {
                let _ = closed.await;
                until_free(sockets).await;
            }
            slot.send_replace(next.await.map_or(Slot::Lost, Slot::Open));
        });
    }

    pub(crate) async fn close(&self) {
        self.with(close).await;
    }

    /// Drops the closed endpoint, and waits until its ports are free.
    pub(super) async fn release(self) {
        let sockets = self.sockets();
        self.slot.send_replace(Slot::Lost);
        until_free(sockets).await;
    }
}

/// iroh waits for every peer to acknowledge the close.
async fn close(endpoint: Endpoint) {
    let _ = timeout(ENDPOINT_CLOSE_TIMEOUT, endpoint.close()).await;
}

/// iroh closes its sockets on another thread, and does not report when that is done.
async fn until_free(sockets: Vec<SocketAddr>) {
    let are_free = async {
        for socket in sockets {
            while UdpSocket::bind(socket).is_err() {
                sleep(PORT_POLL_EVERY).await;
            }
        }
    };
    // Another program may have taken a port in the meantime.
    let _ = timeout(SHUTDOWN_TIMEOUT, are_free).await;
}
