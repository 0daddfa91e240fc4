//! The sequencer's side: asks for what it has neither in its log nor set aside.

use osier_core::{EntryHash, Head, Instant, KeyCache, authenticate};

use super::Offer;
use crate::{
    Entries, Fault, Hello, Ingest, Lsn, Message, Moved, ProviderConfig, ProviderEnd, Refuse,
    Session, SessionOutput, ViewError, Violation, Want,
    channel::Channel,
    intake::Intake,
    limit::{DELIVERY_ENTRIES_MAX, WANT_HASHES_MAX},
    session::Interruption,
};

/// It ends with [`ProviderEnd::Answered`] once it has all that was offered.
pub struct OfferProvider {
    config: ProviderConfig,
    state: State,
    /// Whether the roster has turned entries away for now, as those of a join that is yet to be carried.
    has_turned_away: bool,
    channel: Channel,
}

enum State {
    Listening,
    Storing,
    Over,
}

impl OfferProvider {
    /// Checks the client's proof, or returns the refusal to send.
    pub fn accept(config: ProviderConfig, hello: &Hello, now: Instant) -> Result<Self, Refuse> {
        config.require_proof(hello)?;
        Ok(Self {
            config,
            state: State::Listening,
            has_turned_away: false,
            channel: Channel::new(now),
        })
    }

    fn on_message(&mut self, message: Message, now: Instant) -> Result<(), Fault> {
        match (&self.state, message) {
            (State::Listening, Message::Offer(offer)) => {
                self.answer(self.lacking(offer)?, false, now);
            }
            (State::Listening, Message::Entries(batch)) => self.store(batch)?,
            (State::Listening, Message::UploadEnd) => {
                self.answer(Vec::new(), !self.has_turned_away, now);
                if !self.has_turned_away {
                    self.end(ProviderEnd::Answered);
                }
            }
            (_, other) => return Err(Fault::unexpected(other.name(), "taking an offer")),
        }
        Ok(())
    }

    fn lacking(&self, Offer { author, entries }: Offer) -> Result<Vec<EntryHash>, Fault> {
        if entries.len() > WANT_HASHES_MAX {
            return Err(Violation::TooManyEntries.into());
        }
        let view = self.config.source.view(self.config.topic)?;
        if entries.is_empty() {
            let textless = view.missing_text_after(Lsn::START, WANT_HASHES_MAX)?;
            return Ok(textless.into_iter().map(|(_, hash)| hash).collect());
        }
        let mut lacking = Vec::new();
        for (seq, hash) in entries {
            if !view.holds(&hash)?
                && view
                    .quarantined_entry(&Head { author, seq, hash })?
                    .is_none()
            {
                lacking.push(hash);
            }
        }
        Ok(lacking)
    }

    fn store(&mut self, batch: Entries) -> Result<(), Fault> {
        if batch.entries.len() > DELIVERY_ENTRIES_MAX {
            return Err(Violation::TooManyEntries.into());
        }
        let parsed = Intake::new(self.config.topic, None).parse(batch.entries)?;
        let entries = authenticate(parsed, &mut KeyCache::new(), &|_, _| false).verified;
        self.state = State::Storing;
        self.channel.push(SessionOutput::Ingest(Ingest {
            batch: 0,
            entries,
            token: None,
        }));
        Ok(())
    }

    fn answer(&mut self, hashes: Vec<EntryHash>, last: bool, now: Instant) {
        self.channel.send(Message::Want(Want { hashes, last }), now);
    }

    fn end(&mut self, end: ProviderEnd) {
        if !self.is_over() {
            self.state = State::Over;
            self.channel.push(SessionOutput::ProviderEnded(end));
        }
    }
}

impl Session for OfferProvider {
    fn handle(&mut self, message: Message, now: Instant) {
        self.channel.liveness.on_message(false, now);
        if let Err(fault) = self.on_message(message, now) {
            self.fault(fault, now);
        }
    }

    fn withheld(&mut self, entries: Vec<EntryHash>) {
        self.has_turned_away |= !entries.is_empty();
    }

    fn durable(&mut self, _batch: u64, ok: bool, now: Instant) {
        if !ok {
            self.fault(ViewError::not_stored().into(), now);
        } else if matches!(self.state, State::Storing) {
            self.state = State::Listening;
            self.channel.liveness.on_message(false, now);
            self.answer(Vec::new(), false, now);
        }
    }

    fn wants_input(&self) -> bool {
        matches!(self.state, State::Listening)
    }

    fn stream_moved(&mut self, bytes: Moved, now: Instant) {
        self.channel.liveness.on_bytes(bytes, now);
    }

    fn interrupt(&mut self, why: Interruption, _now: Instant) {
        self.end(why.into());
    }

    fn deadline(&self) -> Option<Instant> {
        (!self.is_over()).then(|| self.channel.liveness.timeout_at(false))
    }

    fn poll(&mut self) -> Option<SessionOutput> {
        self.channel.pop()
    }

    fn has_output(&self) -> bool {
        !self.channel.is_empty()
    }

    fn is_over(&self) -> bool {
        matches!(self.state, State::Over)
    }
}

impl std::fmt::Debug for OfferProvider {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("OfferProvider").finish_non_exhaustive()
    }
}
