//! The client's message handlers, from the handshake to the marker.

use osier_core::{EntryHash, Head, Instant, SetSum};
use osier_reconcile::{FrameLimit, Responder, Split};
use osier_view::View;

use super::{
    ClientConfig, Granted,
    verify::{ParkedMarker, Repair},
};
use crate::{
    channel::Channel,
    fault::{Fault, Violation},
    heads::{self, TailsWalk, WalkStep},
    limit::{
        HOLES_MAX, PLANNED_HASHES_MAX, RANGE_FRAME_BYTES_MAX, RANGE_ROUNDS_MAX, WANT_HASHES_MAX,
        WORK_SLICE,
    },
    marker::SignedMarker,
    message::{Entries, Expect, Heads, Message, Mode, RangeFrame, Want},
    output::SessionOutput,
    version::WIRE_VERSION_1,
    window,
};

/// The stage of finding the difference.
#[derive(Debug)]
pub(super) enum Finding {
    /// Waiting for the provider's heads.
    HeadsAwaited,
    /// Computing what the provider lacks.
    HeadsCompared(Box<TailsWalk>),
    /// Our heads are sent. The provider replies with `Expect`, or falls back to ranges.
    HeadsAnswered,
    /// The provider drives a range exchange.
    Ranges(Responder),
    Done,
}

impl Finding {
    pub(super) fn begin(mode: Mode) -> Self {
        match mode {
            Mode::Equal | Mode::Empty | Mode::Resume => Self::Done,
            Mode::Heads => Self::HeadsAwaited,
            Mode::Ranges => Self::Ranges(responder()),
        }
    }

    pub(super) fn awaits_provider(&self) -> bool {
        !matches!(self, Self::HeadsCompared(_) | Self::Done)
    }
}

fn responder() -> Responder {
    let limit = FrameLimit::new(RANGE_FRAME_BYTES_MAX).expect("the bound is large enough");
    Responder::with_rounds_max(limit, RANGE_ROUNDS_MAX).with_split(Split::FrugalResponder)
}

/// What the provider has sent besides entries and the marker.
#[derive(Debug, Default)]
pub(super) struct Remote {
    /// Its heads, if they were exchanged.
    pub(super) heads: Vec<Head>,
    /// Its holes, sent before the marker.
    pub(super) holes: Vec<EntryHash>,
    /// Whether its side of the stream has ended.
    pub(super) closed: bool,
}

impl Granted {
    pub(super) fn on_message(
        &mut self,
        message: Message,
        config: &ClientConfig,
        view: &dyn View,
        channel: &mut Channel,
        now: Instant,
    ) -> Result<(), Fault> {
        match message {
            Message::Heads(heads) => {
                if let Some(reply) = self.on_heads(heads, view)? {
                    channel.send(reply, now);
                }
            }
            Message::Range(frame) => channel.send(self.on_range(&frame, view)?, now),
            Message::Want(want) => self.on_want(want, view)?,
            Message::Expect(expect) => self.on_expect(expect)?,
            Message::Entries(entries) => channel.push(self.on_entries(entries, now)?),
            Message::Holes(holes) => self.on_holes(holes)?,
            Message::CompleteV1(marker) => {
                self.on_complete(SignedMarker::V1(marker), config, now)?;
            }
            Message::Complete(marker) => self.on_complete(SignedMarker::V2(marker), config, now)?,
            Message::Peers(peers) => channel.on_peers(peers)?,
            Message::Checkpoints(checkpoints) => channel.on_checkpoints(checkpoints)?,
            other => return Err(self.unexpected(other.name())),
        }
        Ok(())
    }

    fn unexpected(&self, message: &'static str) -> Fault {
        Fault::unexpected(message, self.state_name())
    }

    fn on_heads(&mut self, theirs: Heads, view: &dyn View) -> Result<Option<Message>, Fault> {
        if !matches!(self.finding, Finding::HeadsAwaited) {
            return Err(self.unexpected("Heads"));
        }
        heads::check_form(&theirs.heads)?;
        let stated = (self.ack.summary.state, self.ack.summary.authors);
        if heads::state_of(&theirs.heads) != stated {
            return Err(Violation::HeadsState.into());
        }
        self.remote.heads.clone_from(&theirs.heads);
        let Some(ours) = heads::all_heads(view)? else {
            // We have too many heads. An empty reply makes the provider fall back to ranges.
            return Ok(Some(self.answer_heads(Vec::new(), SetSum::EMPTY)));
        };
        self.finding = Finding::HeadsCompared(Box::new(TailsWalk::new(ours, theirs.heads)));
        Ok(None)
    }

    /// Runs one slice of the heads comparison. Returns `false` if there is none to run.
    pub(super) fn compare(
        &mut self,
        view: &dyn View,
        channel: &mut Channel,
        now: Instant,
    ) -> Result<bool, Fault> {
        let Finding::HeadsCompared(walk) = &mut self.finding else {
            return Ok(false);
        };
        match walk.step(view, WORK_SLICE)? {
            WalkStep::More => return Ok(true),
            WalkStep::Tails(tails) => self.upload.plan_tails(tails, view)?,
            WalkStep::TooMuch => {}
        }
        let ours = walk.ours().to_vec();
        channel.send(self.answer_heads(ours, self.upload.planned()), now);
        channel.liveness.on_progress(now);
        Ok(true)
    }

    fn answer_heads(&mut self, heads: Vec<Head>, surplus: SetSum) -> Message {
        self.finding = Finding::HeadsAnswered;
        Message::Heads(Heads { heads, surplus })
    }

    fn on_range(&mut self, frame: &RangeFrame, view: &dyn View) -> Result<Message, Fault> {
        if self.parked.is_some() {
            return Err(self.unexpected("Range"));
        }
        if frame.0.len() > RANGE_FRAME_BYTES_MAX {
            return Err(Violation::RangeLong.into());
        }
        if matches!(self.finding, Finding::HeadsAnswered) {
            // The provider fell back to ranges, so discard the plan based on heads.
            self.finding = Finding::Ranges(responder());
            self.mode = Mode::Ranges;
            self.upload.restart();
        }
        let floor = self.floor();
        let Finding::Ranges(responder) = &mut self.finding else {
            return Err(self.unexpected("Range"));
        };
        let storage = window::above(view, floor)?;
        let answer = responder.answer(&storage, &frame.0)?;
        Ok(Message::Range(RangeFrame(answer.into())))
    }

    fn on_want(&mut self, want: Want, view: &dyn View) -> Result<(), Fault> {
        if !matches!(self.finding, Finding::Ranges(_)) || self.parked.is_some() {
            return Err(self.unexpected("Want"));
        }
        // Empty non-final requests could keep the session alive forever.
        if want.hashes.is_empty() && !want.last {
            return Err(Violation::Want.into());
        }
        if want.hashes.len() > WANT_HASHES_MAX || !want.hashes.is_sorted_by(|a, b| a < b) {
            return Err(Violation::Want.into());
        }
        for hash in &want.hashes {
            if !view.holds(hash)? {
                return Err(Violation::Want.into());
            }
        }
        self.upload.plan_wanted(want.hashes, view)?;
        // An honest provider pauses at half of this limit.
        let is_too_much = self.upload.outstanding() > PLANNED_HASHES_MAX;
        if self.upload.wanted() > self.ours.set.count() || is_too_much {
            return Err(Violation::Want.into());
        }
        if want.last {
            self.finding = Finding::Done;
            self.upload.open();
        }
        Ok(())
    }

    fn on_expect(&mut self, expect: Expect) -> Result<(), Fault> {
        let is_expected = match self.mode {
            Mode::Equal | Mode::Empty => false,
            Mode::Resume | Mode::Ranges => matches!(self.finding, Finding::Done),
            Mode::Heads => matches!(self.finding, Finding::HeadsAnswered),
        };
        if !is_expected || self.expected.is_some() || self.parked.is_some() {
            return Err(self.unexpected("Expect"));
        }
        let possible = self.intake.arrived().count()..=self.ack.summary.set.count();
        if !possible.contains(&expect.entries) {
            return Err(Violation::Expect.into());
        }
        self.expected = Some(expect.entries);
        if self.mode == Mode::Heads {
            self.finding = Finding::Done;
            self.upload.open();
        }
        Ok(())
    }

    fn on_entries(&mut self, batch: Entries, now: Instant) -> Result<SessionOutput, Fault> {
        let is_expected = match self.mode {
            Mode::Equal => false,
            Mode::Empty | Mode::Resume | Mode::Ranges => true,
            Mode::Heads => matches!(self.finding, Finding::Done),
        };
        let repairing = matches!(self.repair, Repair::Asked { .. });
        if !is_expected && !repairing {
            return Err(self.unexpected("Entries"));
        }
        let has_token = matches!(self.mode, Mode::Empty | Mode::Resume) && !repairing;
        if batch.token.is_some() != has_token {
            return Err(Violation::TokenForm.into());
        }
        let entries = self.intake.parse(batch.entries)?;
        if repairing {
            self.repair.check(&entries)?;
        } else {
            let most = self.expected.unwrap_or(self.ack.summary.set.count());
            let room = most.saturating_sub(self.intake.arrived().count());
            if entries.len() as u64 > room {
                return Err(Violation::TooManyEntries.into());
            }
        }
        if let Some(parked) = &mut self.parked {
            parked.on_entries(&entries, now);
        }
        self.text.note(&entries);
        self.intake.buffer(entries, batch.token, now)?;
        Ok(SessionOutput::Progress {
            received: self.intake.arrived().count(),
            expected: self.expected,
        })
    }

    fn on_holes(&mut self, holes: Vec<EntryHash>) -> Result<(), Fault> {
        if holes.len() > WANT_HASHES_MAX || !holes.is_sorted_by(|a, b| a < b) {
            return Err(Violation::HolesForm.into());
        }
        if self.parked.is_some() {
            let provider_has_pruned = !self.ack.summary.coverage.is_complete();
            return Ok(self.repair.answered(holes, provider_has_pruned)?);
        }
        if !matches!(self.finding, Finding::Done) {
            return Err(self.unexpected("Holes"));
        }
        let known = &mut self.remote.holes;
        let follows = match (known.last(), holes.first()) {
            (Some(last), Some(first)) => last < first,
            (None, Some(_)) => true,
            (_, None) => false,
        };
        if !follows || known.len() + holes.len() > HOLES_MAX {
            return Err(Violation::HolesForm.into());
        }
        known.extend(holes);
        Ok(())
    }

    fn on_complete(
        &mut self,
        marker: SignedMarker,
        config: &ClientConfig,
        now: Instant,
    ) -> Result<(), Fault> {
        let is_version_1 = self.ack.version == WIRE_VERSION_1;
        if is_version_1 != matches!(marker, SignedMarker::V1(_)) {
            return Err(self.unexpected("Complete"));
        }
        if let Some(parked) = &self.parked {
            // An identical repeat is harmless.
            return if parked.is(&marker) {
                Ok(())
            } else {
                Err(Violation::MarkerTwice.into())
            };
        }
        if !matches!(self.finding, Finding::Ranges(_) | Finding::Done) {
            return Err(self.unexpected("Complete"));
        }
        let verified = self.open_marker(&marker, config)?;
        let last = self.intake.arrived().last();
        self.parked = Some(Box::new(ParkedMarker::new(marker, verified, last, now)));
        Ok(())
    }
}
