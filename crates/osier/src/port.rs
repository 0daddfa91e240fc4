//! The peer port that a node keeps across restarts, so that tickets and members still find it.
//!
//! It is in `DATA/p2p.port`. The store has a copy, which backups and buckets carry along.

use std::{
    fs,
    net::{SocketAddr, UdpSocket},
    path::PathBuf,
};

use osier_store::Store;

use crate::{error::Result, home::Home};

/// Replaces port 0 by the last port, if that is free.
pub(crate) fn with_last(wanted: SocketAddr, home: &Home, store: &Store) -> Result<SocketAddr> {
    if wanted.port() != 0 {
        return Ok(wanted);
    }
    let text = fs::read_to_string(path(home)).unwrap_or_default();
    let last = text.trim().parse().ok().or(store.p2p_port()?);
    let last = last.map(|port| SocketAddr::new(wanted.ip(), port));
    Ok(last
        .filter(|last| UdpSocket::bind(last).is_ok())
        .unwrap_or(wanted))
}

/// A node that cannot remember its port still works.
pub(crate) fn remember(port: u16, home: &Home, store: &Store) {
    let in_file = fs::write(path(home), port.to_string()).map_err(|error| error.to_string());
    let in_store = store.set_p2p_port(port).map_err(|error| error.to_string());
    if let Err(error) = in_file.and(in_store) {
        tracing::warn!(%error, "cannot remember the port: tickets may go stale at a restart");
    }
}

fn path(home: &Home) -> PathBuf {
    home.dir().join("p2p.port")
}
