//! Keeps quiet connections open through proxies, and closes dead ones.

use std::{io, sync::Arc, time::Duration};

use socket2::{SockRef, TcpKeepalive};
use tokio::{net::TcpStream, time::sleep};

use crate::{limit, relay::Relay, server::connection_handle::ConnectionHandle, settings::Settings};

/// One timer for all connections. Waking up costs more than a check, so they are checked together.
pub(crate) async fn run(relay: Arc<Relay>) {
    loop {
        let settings = relay.settings();
        let next = sleep(settings.server.timeout_check_interval);
        sweep(relay.hub.handles(), &settings.server, relay.clock.millis()).await;
        next.await;
    }
}

async fn sweep(handles: Vec<Arc<ConnectionHandle>>, settings: &Settings, now_ms: u64) {
    let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let ping = millis(settings.ping_after);
    let gone = millis(settings.idle_timeout);
    let mut pinged = 0;
    for handle in handles {
        pinged += usize::from(handle.check_timeouts(now_ms, ping, gone));
        if pinged == limit::PINGS_AT_ONCE {
            pinged = 0;
            sleep(limit::PING_PAUSE).await;
        }
    }
}

/// Has the kernel find a dead client when pings are off. While they are on, it never has to probe.
pub(crate) fn enable_tcp(stream: &TcpStream) -> io::Result<()> {
    let keepalive = TcpKeepalive::new().with_time(limit::TCP_KEEPALIVE_AFTER);
    SockRef::from(stream).set_tcp_keepalive(&keepalive)
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use osier_nostr::{ConnectionId, nip::nip17::Viewer};

    use super::*;
    use crate::server::connection_handle::ConnectionEvent;

    #[tokio::test(start_paused = true)]
    async fn pings_go_out_in_groups_before_a_proxy_times_out() {
        let handles: Vec<_> = (0..1_000)
            .map(|n| Arc::new(ConnectionHandle::new(ConnectionId(n), Viewer::default(), 0)))
            .collect();
        let events = || handles.iter().flat_map(|handle| handle.take_events());
        let pings = || {
            events()
                .filter(|event| matches!(event, ConnectionEvent::Ping))
                .count()
        };
        let mut settings = Settings::new(([127, 0, 0, 1], 0).into());
        assert!(settings.ping_after + settings.timeout_check_interval < Duration::from_mins(1));

        assert!(
            sweep(handles.clone(), &settings, 49_000)
                .now_or_never()
                .is_some()
        );
        assert_eq!(events().count(), 0);
        assert!(
            sweep(handles.clone(), &settings, 50_000)
                .now_or_never()
                .is_none()
        );
        assert_eq!(pings(), limit::PINGS_AT_ONCE);
        sweep(handles.clone(), &settings, 50_000).await;
        assert_eq!(pings(), 1_000 - limit::PINGS_AT_ONCE);
        sweep(handles.clone(), &settings, 120_000).await;
        assert_eq!(
            events()
                .filter(|event| matches!(event, ConnectionEvent::Close(_)))
                .count(),
            1_000
        );

        settings.ping_every(Duration::ZERO);
        sweep(handles.clone(), &settings, 1 << 40).await;
        assert_eq!(events().count(), 0);
    }
}
