//! The path of a published event: verification on worker threads, then a group commit.
//!
//! ```text
//!  connection -> verifiers -> connection (admission) -> appender -> node -> OK
//!                                         (ephemeral) -> passer   -> node, hub -> OK
//! ```

mod append;
mod pass;
mod room;
mod verify;

use std::{io, sync::Arc};

use osier_nostr::{Event, Prefix, Purpose, Reason, UnverifiedEvent};

use self::{
    append::Waiting,
    room::Room,
    verify::{Check, check},
};
pub(crate) use self::{
    append::{Appender, no_topic},
    pass::EphemeralForwarder,
};
use crate::{limit, peer::Peer, workers::Workers};

#[derive(Debug)]
pub(crate) struct Ingest {
    room: Arc<Room>,
    verifiers: Workers<Check>,
    waiting: Arc<Waiting>,
    passing: Arc<Waiting>,
}

impl Ingest {
    /// Starts the verifiers. The caller runs the appender and the forwarder.
    pub(crate) fn start(threads: usize) -> io::Result<Self> {
        let room = Room::of(
            limit::INGEST_BYTES_WAITING_MAX,
            limit::INGEST_BYTES_PER_CLIENT_MAX,
        );
        let secp = secp256k1::Secp256k1::verification_only();
        let run = move |it: Check| {
            check(&secp, it);
            None
        };
        Ok(Self {
            verifiers: Workers::start("osier-verify", threads, limit::VERIFY_EVENTS, run)?,
            waiting: Arc::default(),
            passing: Arc::default(),
            room: Arc::new(room),
        })
    }

    /// Refuses all events under overload.
    pub(crate) fn refusal(&self) -> Option<Reason> {
        let sentence = "too many events wait to be stored; try again";
        let overfull = self.room.is_overfull();
        overfull.then(|| Reason::new(Prefix::RateLimited, sentence))
    }

    /// Whether to read from this client. If not, it is woken when that changes.
    pub(crate) fn has_room(&self, peer: &Arc<Peer>) -> bool {
        self.room.has_room(peer)
    }

    pub(crate) fn verify(&self, peer: &Arc<Peer>, purpose: Purpose, event: UnverifiedEvent) {
        let held = Room::hold(&self.room, peer, event.size());
        self.verifiers.submit(Check {
            peer: Arc::clone(peer),
            purpose,
            event,
            _held: held,
        });
    }

    pub(crate) fn append(&self, peer: &Arc<Peer>, event: Event) {
        let held = Room::hold(&self.room, peer, event.json().len());
        self.waiting.push(peer, event, held);
    }

    pub(crate) fn pass(&self, peer: &Arc<Peer>, event: Event) {
        let held = Room::hold(&self.room, peer, event.json().len());
        self.passing.push(peer, event, held);
    }

    pub(crate) fn passing(&self) -> Arc<Waiting> {
        Arc::clone(&self.passing)
    }

    pub(crate) fn waiting(&self) -> Arc<Waiting> {
        Arc::clone(&self.waiting)
    }
}
