//! Finds out why a node has no iroh relay, and brings it back soon after a long outage.
//!
//! iroh doubles its pause between attempts up to 32 s, and no call or change of network cuts that
//! short. So a node that is cut off tries its relays itself. Once one answers again, it replaces its
//! endpoint, which has no connection to lose.

use std::{collections::BTreeMap, sync::Arc};

use iroh::{Endpoint, RelayUrl, Watcher, endpoint::RelayStatus};
use osier_task::{sendable, sleep, timeout};

use super::{Connections, endpoint::open, relay_access};
use crate::{
    config::{Discovery, NodeConfig},
    limit::{DIAL_TIMEOUT, RELAY_PROBE_EVERY, RELAY_PROBES_FAILED_MIN},
};

/// Ends only if the endpoint is lost.
pub(crate) async fn watch_outages(connections: Arc<Connections>, mut config: NodeConfig) {
    let endpoint = connections.endpoint();
    // Tickets name the port that the system has chosen.
    config.listen = endpoint.socket_for(config.listen).unwrap_or(config.listen);
    let outage = |current| {
        sendable(until_relay_returns(
            current,
            &connections,
            &config.discovery,
        ))
    };
    while endpoint.with(outage).await.is_some() {
        tracing::info!("the iroh relay answers again; reconnecting");
        let config = config.clone();
        let book = connections.book().clone();
        endpoint.replace(sendable(async move {
            let opened = open(&config, &book).await;
            opened
                .inspect_err(|error| tracing::error!(%error, "cannot reconnect"))
                .ok()
        }));
    }
}

async fn until_relay_returns(endpoint: Endpoint, connections: &Connections, discovery: &Discovery) {
    let relays = connections.book().relays();
    let mut added = relays.changes();
    let mut home = endpoint.home_relay_status();
    let is_cut_off = || !has_home(&endpoint) && !connections.is_any_open();
    let mut failures = BTreeMap::<RelayUrl, u32>::new();
    loop {
        let urls = relays.remote_homes();
        if urls.is_empty() || has_home(&endpoint) {
            failures.clear();
            tokio::select! {
                Ok(()) = added.changed() => continue,
                Ok(_) = home.updated() => continue,
            }
        }
        for url in urls {
            sleep(RELAY_PROBE_EVERY).await;
            if !is_cut_off() {
                break;
            }
            if let Err(cause) = probe(&endpoint, url.clone(), discovery).await {
                relays.note_unreachable(&url, &cause);
                *failures.entry(url).or_default() += 1;
            } else if failures.remove(&url) >= Some(RELAY_PROBES_FAILED_MIN) && is_cut_off() {
                return;
            } else {
                // The relay delivers to a node's newest connection, so a probe can take its packets.
                sleep(RELAY_PROBE_EVERY * RELAY_PROBES_FAILED_MIN).await;
            }
        }
    }
}

fn has_home(endpoint: &Endpoint) -> bool {
    endpoint
        .home_relay_status()
        .get()
        .iter()
        .any(RelayStatus::is_connected)
}

/// Connects to a relay and leaves again. The error is a message for the user.
async fn probe(endpoint: &Endpoint, url: RelayUrl, discovery: &Discovery) -> Result<(), String> {
    let client = relay_access::client(endpoint, url, discovery)?;
    let client = client.tls_client_config(endpoint.tls_config().clone());
    match timeout(DIAL_TIMEOUT, client.connect()).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(error)) => Err(format!("{error:#}")),
        Err(_) => Err(format!("no answer for {DIAL_TIMEOUT:?}")),
    }
}
