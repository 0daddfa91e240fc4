//! The state that both sides of a session share: pending outputs, liveness, and the exchange of
//! peers and checkpoints.

use std::collections::VecDeque;

use osier_core::Instant;

use crate::{
    checkpoints::Checkpoints,
    fault::Violation,
    liveness::Liveness,
    message::Message,
    output::SessionOutput,
    peer_address::{self, PeerAddress},
    version::{WIRE_VERSION_1, has_checkpoints},
};

pub(crate) struct Channel {
    /// Needs no limit: an input adds only a few outputs, and the driver then drains them.
    queue: VecDeque<SessionOutput>,
    sends: usize,
    pub(crate) liveness: Liveness,
    peers_received: bool,
    checkpoints_received: bool,
}

impl Channel {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            queue: VecDeque::new(),
            sends: 0,
            liveness: Liveness::new(now),
            peers_received: false,
            checkpoints_received: false,
        }
    }

    pub(crate) fn send(&mut self, message: Message, now: Instant) {
        self.liveness.on_sent(now);
        self.push(SessionOutput::Send(message));
    }

    pub(crate) fn send_peers(&mut self, peers: Vec<PeerAddress>, version: u16, now: Instant) {
        if version > WIRE_VERSION_1 && !peers.is_empty() {
            self.send(Message::Peers(peers), now);
        }
    }

    pub(crate) fn on_peers(&mut self, peers: Vec<PeerAddress>) -> Result<(), Violation> {
        if std::mem::replace(&mut self.peers_received, true) {
            return Err(Violation::PeersForm);
        }
        peer_address::check(&peers)?;
        self.push(SessionOutput::Peers(peers));
        Ok(())
    }

    pub(crate) fn send_checkpoints(
        &mut self,
        sent: Option<Checkpoints>,
        version: u16,
        now: Instant,
    ) {
        if has_checkpoints(version)
            && let Some(checkpoints) = sent
        {
            self.send(Message::Checkpoints(checkpoints), now);
        }
    }

    pub(crate) fn on_checkpoints(&mut self, checkpoints: Checkpoints) -> Result<(), Violation> {
        if std::mem::replace(&mut self.checkpoints_received, true) {
            return Err(Violation::CheckpointsForm);
        }
        checkpoints.check()?;
        self.push(SessionOutput::Checkpoints(checkpoints));
        Ok(())
    }

    pub(crate) fn needs_keep_alive(&self, now: Instant) -> bool {
        now >= self.liveness.alive_at() && !self.has_sends()
    }

    pub(crate) fn push(&mut self, output: SessionOutput) {
        self.sends += usize::from(matches!(output, SessionOutput::Send(_)));
        self.queue.push_back(output);
    }

    pub(crate) fn extend(&mut self, outputs: impl IntoIterator<Item = SessionOutput>) {
        outputs.into_iter().for_each(|output| self.push(output));
    }

    pub(crate) fn pop(&mut self) -> Option<SessionOutput> {
        let output = self.queue.pop_front()?;
        if matches!(output, SessionOutput::Send(_)) {
            assert!(self.sends > 0, "every send was counted");
            self.sends -= 1;
        }
        Some(output)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Whether a control message is pending, which must precede bulk data.
    pub(crate) fn has_sends(&self) -> bool {
        self.sends > 0
    }
}
