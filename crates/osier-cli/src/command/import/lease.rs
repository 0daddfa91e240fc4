//! Tells a running node that an import is under way, so that its relay withholds `finish`.
//!
//! A thread renews the lease, because the input may be silent for longer than a lease lasts.

use std::{
    sync::mpsc::{self, RecvTimeoutError, SyncSender},
    thread::{self, JoinHandle},
};

use data_encoding::HEXLOWER;
use osier_api::ImportLease;
use osier_relay::limit;
use serde_json::json;

use crate::{
    client::topic_path,
    command::Context,
    exit::Exit,
    failure::{Failure, Result},
};

/// Ends the lease when it is dropped.
pub(super) struct Lease {
    stop: SyncSender<()>,
    renewer: Option<JoinHandle<()>>,
}

impl Lease {
    /// Returns `None` if no node is running, or if it is of a release without leases.
    pub(super) fn take(context: &Context, topic: &str) -> Result<Option<Self>> {
        // The import itself reports why a node cannot be reached.
        let Ok(node) = context.connect_running() else {
            return Ok(None);
        };
        let topic = topic_path(node.topic(topic)?.id.as_str());
        let name = HEXLOWER.encode(&osier::random_bytes::<8>().map_err(osier::Error::from)?);
        let path = format!("{topic}/nostr/imports/{name}");
        match node.put::<ImportLease>(&path, &json!({})) {
            Ok(_) => {}
            Err(failure) if failure.exit == Exit::NotFound => return Ok(None),
            Err(failure) => return Err(failure),
        }
        let (stop, stopped) = mpsc::sync_channel(1);
        let renew = move || {
            // Failures are ignored: a node that is gone fails the next batch, and a lease that is
            // not ended runs out.
            while stopped.recv_timeout(limit::IMPORT_LEASE / 5) == Err(RecvTimeoutError::Timeout) {
                let _ = node.put::<ImportLease>(&path, &json!({}));
            }
            let _ = node.delete::<ImportLease>(&path);
        };
        let renewer = thread::Builder::new()
            .spawn(renew)
            .map_err(|error| Failure::other("cannot start a thread").because(error))?;
        Ok(Some(Self {
            stop,
            renewer: Some(renewer),
        }))
    }
}

impl Drop for Lease {
    /// Waits for the node, so that a query right after the command gets `finish`.
    fn drop(&mut self) {
        let _ = self.stop.send(());
        if let Some(renewer) = self.renewer.take() {
            let _ = renewer.join();
        }
    }
}
