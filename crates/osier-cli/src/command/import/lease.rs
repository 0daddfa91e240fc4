//! Announces an import, so that the relays of its topic withhold `finish` until it has ended (`NOS-262`).

use std::{
    sync::mpsc::{self, RecvTimeoutError, SyncSender},
    thread::{self, JoinHandle},
};

use data_encoding::HEXLOWER;
use osier_api::ImportLease;
use osier_relay::limit;
use serde_json::json;

use super::{BATCH_BYTES, saved_progress::fnv1a};
use crate::{
    client::{Client, escape, topic_path},
    command::Context,
    exit::Exit,
    failure::{Failure, Result},
};

/// An import that is dropped without [`Lease::end`] stays unfinished.
pub(super) struct Lease<'a> {
    context: &'a Context,
    path: String,
    /// `None` for a pipe, until it has ended.
    input_bytes: Option<u64>,
    first: Option<u64>,
    event_bytes: usize,
    is_announced: bool,
    renewer: Option<Renewer>,
}

/// The input may be silent for longer than a lease lasts.
struct Renewer {
    stop: SyncSender<()>,
    thread: JoinHandle<()>,
}

impl<'a> Lease<'a> {
    pub(super) fn new(context: &'a Context, topic: &str, input_bytes: Option<u64>) -> Result<Self> {
        let name = HEXLOWER.encode(&osier::random_bytes::<8>().map_err(osier::Error::from)?);
        Ok(Self {
            context,
            path: path(topic, &name),
            input_bytes,
            first: None,
            event_bytes: 0,
            is_announced: false,
            renewer: None,
        })
    }

    /// Call it before the event is sent. An import of one request needs no record.
    pub(super) fn note_event(&mut self, node: &Client, json: &[u8]) -> Result {
        let is_first = self.first.is_none();
        self.first
            .get_or_insert_with(|| fnv1a(&String::from_utf8_lossy(json)));
        self.event_bytes = self.event_bytes.saturating_add(json.len() + 1);
        let is_due = if self.is_announced {
            is_first
        } else {
            self.event_bytes >= BATCH_BYTES
        };
        if is_due {
            self.announce(node)?;
        }
        Ok(())
    }

    /// Call it when nothing more is read. Without its length, a pipe would pass for the repetition of a longer input.
    pub(super) fn note_read(&mut self, bytes: u64) {
        self.input_bytes.get_or_insert(bytes);
    }

    pub(super) fn announce(&mut self, node: &Client) -> Result {
        unless_unknown(node.put(&self.described_path(), &json!({})))?;
        self.is_announced = true;
        if self.renewer.is_none() && node.is_running() {
            self.renewer = Some(Renewer::start(
                self.context.connect_running()?,
                self.path.clone(),
            )?);
        }
        Ok(())
    }

    pub(super) fn end(mut self, node: &Client) -> Result {
        if let Some(Renewer { stop, thread }) = self.renewer.take() {
            // A renewal after the end would begin the import again.
            drop(stop);
            let _ = thread.join();
        }
        unless_unknown(node.delete(&self.described_path()))
    }

    /// Leaves the import unfinished, unless it has found no event. The caller has a failure to report already.
    pub(super) fn fail(mut self, node: &Client) {
        if self.first.is_none() {
            let _ = self.end(node);
        } else if self.announce(node).is_ok() {
            let status = self.context.command("status");
            self.context.out.note(format!("the relay sends no `finish` until this import is repeated or given up; see {status}"));
        }
    }

    fn described_path(&self) -> String {
        let path = &self.path;
        match (self.first, self.input_bytes) {
            (None, _) => format!("{path}?bytes=0"),
            (Some(first), None) => format!("{path}?first={first:x}"),
            (Some(first), Some(bytes)) => format!("{path}?first={first:x}&bytes={bytes}"),
        }
    }
}

impl Renewer {
    fn start(node: Client, path: String) -> Result<Self> {
        let (stop, stopped) = mpsc::sync_channel(1);
        let renew = move || {
            while stopped.recv_timeout(limit::IMPORT_LEASE / 5) == Err(RecvTimeoutError::Timeout) {
                // A node that is gone fails the next batch.
                let _ = node.put::<ImportLease>(&path, &json!({}));
            }
        };
        let thread = thread::Builder::new()
            .spawn(renew)
            .map_err(|error| Failure::other("cannot start a thread").because(error))?;
        Ok(Self { stop, thread })
    }
}

pub(super) fn give_up(context: &Context, topic: &str, id: &str) -> Result {
    let lease: ImportLease = context.connect()?.delete(&path(topic, id))?;
    if lease.ended == 0 {
        let what = format!("the topic has no unfinished import {id:?}");
        return Err(Failure::new(Exit::NotFound, what).hint("`osier status` has the id"));
    }
    context.out.print(
        &lease,
        format!("gave up the import {id}; what it has stored stays"),
    )
}

fn path(topic: &str, name: &str) -> String {
    format!("{}/nostr/imports/{}", topic_path(topic), escape(name))
}

/// The node may be of a release without these routes. The import itself reports an unknown topic.
fn unless_unknown(result: Result<ImportLease>) -> Result {
    match result {
        Err(failure) if failure.exit != Exit::NotFound => Err(failure),
        _ => Ok(()),
    }
}
