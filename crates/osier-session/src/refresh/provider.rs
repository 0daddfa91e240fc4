//! The archive's side: sends the ranges that differ, and signs for the entries that it is given.

use std::collections::BTreeSet;

use osier_core::{
    Entry, EntryHash, Instant, KeyCache, Label, RequestId, Seq, SetSum, Signed, Verified,
    authenticate,
};
use osier_view::{View, ViewError, cache_coverage, tips_of};

use super::{
    Digest, Receipt, Refresh, RefreshMarker, audit,
    select::{Listed, select, sums},
};
use crate::{
    channel::Channel,
    excerpt::stored_entry,
    fault::{Fault, Violation},
    intake::Intake,
    limit::{CACHE_RANGES_MAX, DELIVERY_ENTRIES_MAX, TEXT_WANTED_MAX},
    liveness::Moved,
    message::{Entries, Hello, Message, Refuse},
    output::{Ingest, ProviderEnd, SessionOutput},
    provider::ProviderConfig,
    screen,
    session::{Interruption, Session},
    successors,
    transfer::{SendQueue, Tally},
    version::{CAPABILITY_AUDIT, RequestKind},
};

/// Serves one refresh or delivery, until the client closes its side.
pub struct RefreshProvider {
    config: ProviderConfig,
    request: RequestId,
    state: State,
    has_sent_successors: bool,
    has_sent_screen: bool,
    /// Whether the client knows audits. An earlier release could not read `Version`.
    offers_audits: bool,
    channel: Channel,
}

enum State {
    Opened,
    Sending(Box<dyn View>, SendQueue),
    /// The client may send a batch.
    Listening,
    Storing(Receipt),
    Over,
}

impl RefreshProvider {
    /// Checks the client's proof, or returns the refusal to send.
    pub fn accept(config: ProviderConfig, hello: &Hello, now: Instant) -> Result<Self, Refuse> {
        config.require_proof(hello)?;
        Ok(Self {
            config,
            request: hello.request,
            state: State::Opened,
            has_sent_successors: false,
            has_sent_screen: false,
            offers_audits: audit::is_offered_in(hello),
            channel: Channel::new(now),
        })
    }

    fn on_message(&mut self, message: Message, now: Instant) -> Result<(), Fault> {
        match (&self.state, message) {
            (State::Opened, Message::Refresh(refresh)) => self.on_refresh(&refresh, now),
            (State::Listening, Message::Checkpoints(checkpoints)) => {
                Ok(self.channel.on_checkpoints(checkpoints)?)
            }
            (State::Listening, Message::Want(want)) if !self.has_sent_successors => {
                self.has_sent_successors = true;
                let view = self.config.source.view(self.config.topic)?;
                self.channel.send(successors::answer(&*view, &want)?, now);
                Ok(())
            }
            (State::Listening, Message::Audit(spans)) => {
                let view = self.config.source.view(self.config.topic)?;
                self.channel
                    .send(Message::Audited(audit::answer(&*view, &spans)?), now);
                Ok(())
            }
            (State::Listening, Message::Screen(request)) if !self.has_sent_screen => {
                self.has_sent_screen = true;
                // The screen's entries may need successors of their own.
                self.has_sent_successors = false;
                let view = self.config.source.view(self.config.topic)?;
                let change = screen::answer(&*view, &request, self.config.client)?;
                self.channel.send(Message::ScreenChange(change), now);
                Ok(())
            }
            (State::Opened | State::Listening, Message::Entries(batch)) => self.on_entries(batch),
            (_, other) => Err(Fault::unexpected(other.name(), "serving a light node")),
        }
    }

    fn on_refresh(&mut self, refresh: &Refresh, now: Instant) -> Result<(), Fault> {
        let is_well_formed = refresh.bounds.len() <= CACHE_RANGES_MAX
            && refresh.bounds.is_sorted()
            && refresh.digests.len() == refresh.bounds.len() + 2
            && refresh.wanted.len() <= TEXT_WANTED_MAX;
        if !is_well_formed {
            return Err(Violation::RefreshForm.into());
        }
        // The snapshot is taken after the checkpoint was signed, and so holds all of it (`SES-208`).
        let view = self.config.source.view(self.config.topic)?;
        let (marker, hashes) = self.answer(&*view, refresh)?;
        let signed = Signed::sign(&self.config.me, &marker);
        self.channel.send(Message::RefreshMarker(signed), now);
        if self.offers_audits {
            self.channel.send(Message::Version(CAPABILITY_AUDIT), now);
        }
        let peers = std::mem::take(&mut self.config.peers);
        self.channel
            .send_peers(peers, RequestKind::Refresh.number(), now);
        let checkpoints = self.config.checkpoints.take();
        self.channel
            .send_checkpoints(checkpoints, RequestKind::Refresh.number(), now);

        self.state = State::Listening;
        if !hashes.is_empty() {
            let mut queue = SendQueue::default();
            queue.plan(hashes.into_iter().collect(), &*view)?;
            self.state = State::Sending(view, queue);
        }
        Ok(())
    }

    /// Returns the marker, and the entries to send.
    fn answer(
        &self,
        view: &dyn View,
        refresh: &Refresh,
    ) -> Result<(RefreshMarker, BTreeSet<EntryHash>), ViewError> {
        let tips = tips_of(view, self.config.client)?;
        let mut marker = RefreshMarker {
            topic: self.config.topic,
            session: self.config.session,
            requester: self.config.client,
            request: self.request,
            role: self.config.role,
            summary: view.summary(),
            completeness: self.config.completeness.clone(),
            floor: refresh.floor,
            cached: None,
            differing: 0,
            entries: 0,
            own_last: tips.iter().map(|tip| tip.seq).max(),
        };
        let mut hashes = BTreeSet::new();
        if refresh.goal.matched != Some(Digest::of(&marker.summary.set)) {
            hashes = compare(view, refresh, &mut marker)?;
            if let Some(floor) = cache_coverage(marker.floor).floor() {
                // What a revocation has set aside here is pending there, and stays in the cache (`LGT-9`).
                let set_aside = view.quarantined_chain(&self.config.client, Seq::FIRST)?;
                let kept: Vec<EntryHash> = tips
                    .iter()
                    .chain(&set_aside)
                    .map(|head| head.hash)
                    .collect();
                hashes.extend(view.retractions_below(&floor, &kept)?);
            }
        }
        // A client that has lost its last entry would fork its chain.
        let lost = tips.iter().filter(|tip| Some(tip.seq) > refresh.own_last);
        hashes.extend(lost.map(|tip| tip.hash));
        // The client keeps that entry below its floor, where it would miss a Nostr deletion.
        for tip in &tips {
            let is_erased = |entry: Verified<Entry>| {
                !entry.has_all_text() && !Listed::of(&entry).is_within(marker.floor)
            };
            if stored_entry(view, &tip.hash)?.is_some_and(is_erased)
                && view.missing_items(&tip.hash)?.is_empty()
            {
                hashes.insert(tip.hash);
            }
        }
        let mut wanted = refresh.wanted.clone();
        if refresh.goal.records != Digest::of_hashes(&self.config.records) {
            wanted.extend(&self.config.records);
        }
        for hash in wanted {
            // A retracted value still has its label, which may be what the client lacks.
            let is_useful =
                |entry: Verified<Entry>| entry.has_all_text() || Label::of(&entry).is_some();
            if stored_entry(view, &hash)?.is_some_and(is_useful) {
                hashes.insert(hash);
            }
        }
        marker.entries = hashes.len() as u64;
        Ok((marker, hashes))
    }

    fn on_entries(&mut self, batch: Entries) -> Result<(), Fault> {
        if batch.entries.len() > DELIVERY_ENTRIES_MAX {
            return Err(Violation::TooManyEntries.into());
        }
        let entries = Intake::new(self.config.topic, None).parse(batch.entries)?;
        let mut sum = SetSum::EMPTY;
        for entry in &entries {
            sum.insert(&entry.hash());
        }
        let judged = authenticate(entries, &mut KeyCache::new(), &|_, _| false);
        self.state = State::Storing(Receipt {
            request: self.request,
            batch: sum,
            rejected: judged
                .waiting
                .iter()
                .map(osier_core::SignedEntry::hash)
                .collect(),
        });
        self.channel.push(SessionOutput::Ingest(Ingest {
            batch: 0,
            entries: judged.verified,
            token: None,
        }));
        Ok(())
    }

    fn end(&mut self, end: ProviderEnd) {
        if !self.is_over() {
            self.state = State::Over;
            self.channel.push(SessionOutput::ProviderEnded(end));
        }
    }
}

/// Describes the cache in `marker`, and returns the entries of the ranges that differ.
pub(super) fn compare(
    view: &dyn View,
    refresh: &Refresh,
    marker: &mut RefreshMarker,
) -> Result<BTreeSet<EntryHash>, ViewError> {
    // To a provider that is still filling up, any topic looks small.
    let may_deepen = refresh.goal.may_deepen && marker.completeness.is_complete();
    let floor_min = if may_deepen { None } else { refresh.floor };
    let selection = select(view, &refresh.goal, floor_min)?;
    let mut cached = SetSum::EMPTY;
    for (range, sum) in sums(&selection.entries, &refresh.bounds).iter().enumerate() {
        cached.add(sum);
        if Digest::of(sum) != refresh.digests[range] {
            marker.differing |= 1 << range;
        }
    }
    marker.floor = selection.floor;
    marker.cached = Some(cached);
    let entries = selection.entries.iter();
    let differing = entries.filter(|listed| listed.is_among(marker.differing, &refresh.bounds));
    Ok(differing.map(|listed| listed.hash).collect())
}

impl Session for RefreshProvider {
    fn handle(&mut self, message: Message, now: Instant) {
        self.channel.liveness.on_message(false, now);
        if let Err(fault) = self.on_message(message, now) {
            self.fault(fault, now);
        }
    }

    fn stream_moved(&mut self, bytes: Moved, now: Instant) {
        self.channel.liveness.on_bytes(bytes, now);
    }

    fn withheld(&mut self, entries: Vec<EntryHash>) {
        if let State::Storing(receipt) = &mut self.state {
            receipt.rejected.extend(entries);
        }
    }

    fn durable(&mut self, _batch: u64, ok: bool, now: Instant) {
        let State::Storing(receipt) = &self.state else {
            return;
        };
        if !ok {
            return self.fault(ViewError::not_stored().into(), now);
        }
        let signed = Signed::sign(&self.config.me, receipt);
        self.channel.send(Message::Receipt(signed), now);
        self.channel.liveness.on_message(false, now);
        self.state = State::Listening;
    }

    fn interrupt(&mut self, why: Interruption, now: Instant) {
        if matches!(why, Interruption::Fault(Fault::Local(_))) && !self.is_over() {
            let refuse = Refuse::store_error(self.request);
            self.channel.send(Message::Refuse(refuse), now);
        }
        if let Some(refuse) = Refuse::if_displaced(self.request, &why).filter(|_| !self.is_over()) {
            self.channel.send(Message::Refuse(refuse), now);
        }
        match why {
            Interruption::Closed => self.end(ProviderEnd::Answered),
            why => self.end(why.into()),
        }
    }

    fn deadline(&self) -> Option<Instant> {
        // The client says nothing until the last entry has arrived, which a slow link can delay.
        let expects_message = matches!(self.state, State::Opened);
        (!self.is_over()).then(|| self.channel.liveness.timeout_at(expects_message))
    }

    fn poll(&mut self) -> Option<SessionOutput> {
        self.channel.pop()
    }

    fn has_output(&self) -> bool {
        !self.channel.is_empty()
    }

    fn poll_bulk(&mut self, now: Instant) -> Option<Message> {
        let State::Sending(view, queue) = &mut self.state else {
            return None;
        };
        if self.channel.has_sends() {
            return None;
        }
        self.channel.liveness.on_message(false, now);
        let batch = queue.next_batch(&**view, &mut Tally::default());
        if queue.len() == 0 {
            self.state = State::Listening;
        }
        match batch {
            Ok(entries) => Some(Message::Entries(Entries {
                entries: entries?,
                token: None,
            })),
            Err(error) => {
                self.fault(error.into(), now);
                None
            }
        }
    }

    fn wants_input(&self) -> bool {
        !matches!(self.state, State::Storing(_) | State::Over)
    }

    fn is_over(&self) -> bool {
        matches!(self.state, State::Over)
    }
}

impl std::fmt::Debug for RefreshProvider {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "RefreshProvider({:?})", self.config)
    }
}
