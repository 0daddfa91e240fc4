//! The light node's side: verifies the marker, hands over what the provider lacks, and has the result
//! stored. Nothing leaves the cache before the provider has it, or has been offered it.

pub(super) mod rehearsal;

use std::collections::BTreeSet;

use osier_core::{
    Checkpoint, EntryHash, Head, Instant, KeyCache, NodeId, Seq, Signed, SignedEntry, Timestamp,
    authenticate, limit::FUTURE_SLACK_MS,
};
use osier_view::{ScreenEdit, Summary, View, ViewError};

use super::{
    Receipt, RefreshMarker, RefreshOrder, Refreshed,
    audit::{self, Audit},
    inventory::{Difference, Inventory, Matched},
    listing::ChainPage,
    select::Listed,
    upload::{Answered, Upload},
};
use crate::{
    channel::Channel,
    client::{ClientConfig, Evidence},
    fault::{Fault, Violation},
    intake::Intake,
    limit::REFRESH_BYTES_MAX,
    liveness::Moved,
    message::{Entries, Hello, Message, Mode},
    output::{ClientEnd, CutReason, SessionOutput, Started},
    screen::{Question, ScreenChange, ScreenGoal, ScreenSource, Step},
    session::{Interruption, Session},
    successors::{self, Links},
    version::{CAPABILITY_AUDIT, RequestKind},
};

/// A refresh ends with [`ClientEnd::Drained`], and a delivery with [`ClientEnd::Delivered`].
pub struct RefreshClient {
    config: ClientConfig,
    view: Box<dyn View>,
    outbox: Seq,
    screen: ScreenGoal,
    page: Option<ChainPage>,
    state: State,
    /// The entries received, and those expected.
    progress: (u64, Option<u64>),
    keys: KeyCache,
    channel: Channel,
}

enum State {
    Asked(Box<Inventory>),
    Receiving(Box<Incoming>),
    AwaitingSuccessors(Box<Incoming>),
    Listing(ChainPage, Box<Auditing>),
    Auditing(Box<Auditing>),
    /// With what to store afterwards, unless this is a delivery.
    Uploading(Upload, Option<Box<Conclusion>>),
    AwaitingScreen(Box<Question>, Box<Conclusion>),
    AwaitingScreenSuccessors(Box<Question>, ScreenChange, Box<Conclusion>),
    Storing(Box<RefreshMarker>, Matched),
    /// Between two of the others.
    Changing,
    Over,
}

struct Incoming {
    inventory: Inventory,
    marker: RefreshMarker,
    takes_audits: bool,
    /// The time in the provider's checkpoint, once that is here.
    providers_time: Option<Timestamp>,
    omits_store: bool,
    entries: Vec<SignedEntry>,
    bytes: usize,
}

struct Auditing {
    audit: Audit,
    marker: RefreshMarker,
    difference: Difference,
    provider: ScreenSource,
    omits_store: bool,
}

struct Conclusion {
    marker: RefreshMarker,
    matched: Matched,
    refreshed: Refreshed,
    provider: ScreenSource,
    /// The cached entries that the owner has discarded.
    discarded: BTreeSet<EntryHash>,
    /// The offered entries that are outside the new cache.
    outside: BTreeSet<EntryHash>,
}

impl RefreshClient {
    pub fn new(config: ClientConfig, order: RefreshOrder, now: Instant) -> Result<Self, ViewError> {
        let hello = Hello {
            versions: vec![RequestKind::Refresh.number()],
            token: order.goal.map(|_| audit::version_token()),
            ..config.request(Summary::empty())
        };
        let me = config.me;
        let mut client = Self {
            view: config.source.view(config.topic)?,
            config,
            outbox: order.outbox,
            screen: order.screen.clone(),
            page: order.page,
            state: State::Changing,
            progress: (0, None),
            keys: KeyCache::new(),
            channel: Channel::new(now),
        };
        client.channel.send(Message::Hello(hello), now);
        if let Some(goal) = order.goal {
            let inventory = Inventory::take(&*client.view, me, order, goal)?;
            let request = Box::new(inventory.request.clone());
            client.channel.send(Message::Refresh(request), now);
            client.state = State::Asked(Box::new(inventory));
        } else {
            let upload = Upload::of_outbox(&*client.view, me, &order)?;
            client.upload(upload, None, now)?;
        }
        Ok(client)
    }

    fn on_message(&mut self, message: Message, now: Instant) -> Result<(), Fault> {
        match (std::mem::replace(&mut self.state, State::Changing), message) {
            (_, Message::Refuse(refuse)) if refuse.request == self.config.request => {
                self.end(ClientEnd::Refused {
                    reason: refuse.reason,
                    retry_after_ms: refuse.retry_after_ms,
                });
                Ok(())
            }
            (State::Asked(inventory), Message::RefreshMarker(signed)) => {
                self.on_marker(*inventory, signed)
            }
            (State::Receiving(mut incoming), Message::Version(CAPABILITY_AUDIT))
                if !incoming.takes_audits =>
            {
                incoming.takes_audits = true;
                self.receive(incoming, now)
            }
            (State::Receiving(incoming), Message::Peers(peers)) => {
                self.channel.on_peers(peers)?;
                self.receive(incoming, now)
            }
            (State::Receiving(mut incoming), Message::Checkpoints(checkpoints)) => {
                incoming.omits_store = self.omits_known_store(&checkpoints.own);
                let own = checkpoints.own.clone().trust_stored();
                incoming.providers_time = Some(own.map_or_default(|own| own.time));
                self.channel.on_checkpoints(checkpoints)?;
                self.receive(incoming, now)
            }
            (State::Receiving(mut incoming), Message::Entries(batch)) => {
                for entry in Intake::new(self.config.topic, None).parse(batch.entries)? {
                    incoming.bytes += entry.size();
                    incoming.entries.push(entry);
                }
                self.receive(incoming, now)
            }
            (State::AwaitingSuccessors(incoming), Message::Entries(headers)) => {
                let links = Links::of(headers, self.config.topic)?;
                self.verify(incoming, Some(&links), now)
            }
            (State::Listing(page, mut auditing), Message::Audited(answer)) => {
                auditing.difference.refreshed.page = Some((page, Some(page.listing(&answer))));
                Ok(self.audit(auditing, now)?)
            }
            (State::Auditing(mut auditing), Message::Audited(differing)) => {
                auditing.audit.on_answer(differing)?;
                self.report_progress();
                Ok(self.audit(auditing, now)?)
            }
            (State::Uploading(upload, conclusion), Message::Receipt(signed)) => {
                self.on_receipt(upload, conclusion, signed, now)
            }
            (State::AwaitingScreen(question, conclusion), Message::ScreenChange(change)) => {
                let added =
                    change.authenticate(self.config.topic, &mut self.keys, &Links::default())?;
                if added.waiting.is_empty() {
                    let edit = question.on_answer(&change.dropped, added.verified)?;
                    self.store_with_screen(*conclusion, Some(edit));
                } else {
                    self.channel.send(successors::request(&added.waiting), now);
                    self.state = State::AwaitingScreenSuccessors(question, change, conclusion);
                }
                Ok(())
            }
            (
                State::AwaitingScreenSuccessors(question, change, conclusion),
                Message::Entries(headers),
            ) => {
                let links = Links::of(headers, self.config.topic)?;
                let added = change.authenticate(self.config.topic, &mut self.keys, &links)?;
                let edit = question.on_answer(&change.dropped, added.verified)?;
                self.store_with_screen(*conclusion, Some(edit));
                Ok(())
            }
            (_, other) => Err(Fault::unexpected(other.name(), "refreshing a cache")),
        }
    }

    fn on_marker(
        &mut self,
        inventory: Inventory,
        signed: Signed<RefreshMarker>,
    ) -> Result<(), Fault> {
        let marker = self.config.open(signed, &mut self.keys)?;
        self.config
            .check_binding(marker.topic, marker.requester, marker.request)?;
        let request = &inventory.request;
        let may_deepen = request.goal.may_deepen && marker.completeness.is_complete();
        let is_too_deep = marker.floor < request.floor && !may_deepen;
        if is_too_deep
            || !marker.is_consistent(request.digests.len())
            || !marker.completeness.is_well_formed()
            || !marker.summary.coverage.is_complete()
        {
            return Err(Violation::MarkerContent.into());
        }
        self.report_start(&marker);
        self.state = State::Receiving(Box::new(Incoming {
            inventory,
            marker,
            takes_audits: false,
            providers_time: None,
            omits_store: false,
            entries: Vec::new(),
            bytes: 0,
        }));
        Ok(())
    }

    /// Waits for the rest of the answer, or verifies it.
    fn receive(&mut self, incoming: Box<Incoming>, now: Instant) -> Result<(), Fault> {
        let received = incoming.entries.len() as u64;
        if received > incoming.marker.entries || incoming.bytes > REFRESH_BYTES_MAX {
            return Err(Violation::TooManyEntries.into());
        }
        if std::mem::replace(&mut self.progress.0, received) < received {
            self.report_progress();
        }
        if received < incoming.marker.entries || incoming.providers_time.is_none() {
            self.state = State::Receiving(incoming);
            return Ok(());
        }
        self.verify(incoming, None, now)
    }

    fn verify(
        &mut self,
        incoming: Box<Incoming>,
        links: Option<&Links>,
        now: Instant,
    ) -> Result<(), Fault> {
        let view = &self.view;
        let is_vouched_for = |hash: &EntryHash, author: &NodeId| {
            view.holds(hash) == Ok(true)
                || view.links(author, hash) == Ok(true)
                || links.is_some_and(|links| links.contains(hash, author))
        };
        let judged = authenticate(incoming.entries.clone(), &mut self.keys, &is_vouched_for);
        if !judged.waiting.is_empty() && links.is_none() {
            self.channel.send(successors::request(&judged.waiting), now);
            self.state = State::AwaitingSuccessors(incoming);
            return Ok(());
        }
        let Incoming {
            inventory,
            marker,
            takes_audits,
            providers_time,
            omits_store,
            ..
        } = *incoming;
        // The sum would not reveal one that lies below the floor.
        if !judged.waiting.is_empty() {
            let reason = CutReason::Unauthentic;
            self.end(ClientEnd::Cut { reason });
            return Ok(());
        }
        let Some(difference) = inventory.compare(&marker, judged.verified) else {
            let reason = CutReason::Set;
            self.end(ClientEnd::Cut { reason });
            return Ok(());
        };
        let mut audit = Audit::new(&*self.view, self.config.me, self.outbox, &difference.doubts)?;
        if !takes_audits {
            audit.infer_from(&marker);
        }
        // The horizon lies ahead of the client's clock, which may be slow.
        let present = providers_time.unwrap_or_default().as_millis();
        let present = Timestamp::from_millis(present.saturating_add(FUTURE_SLACK_MS));
        let present = present.max(inventory.request.goal.horizon);
        let mut outside = marker.summary.set;
        let mut cached_messages = 0;
        // A provider that has compared nothing seems to have this node's pending entries too.
        let is_theirs = |listed: &&Listed| {
            listed.author != self.config.me || Some(listed.seq) <= marker.own_last
        };
        for listed in difference.cached.iter().filter(is_theirs) {
            outside.remove(&listed.hash);
            cached_messages += u64::from(listed.kind.is_message() && listed.time <= present);
        }
        let uncached = difference.refreshed.uncached;
        let provider = ScreenSource {
            node: self.config.provider,
            takes_requests: takes_audits,
            is_complete: marker.completeness.is_complete(),
            present,
            floor: marker.floor,
            outside,
            has_skipped: uncached.is_some_and(|uncached| uncached.has_skipped),
            cached_messages,
        };
        let can_list = takes_audits && provider.is_complete;
        let mut auditing = Box::new(Auditing {
            audit,
            marker,
            difference,
            provider,
            omits_store,
        });
        auditing.difference.refreshed.page = self.page.map(|page| (page, None));
        if let Some(page) = self.page.filter(|_| can_list) {
            self.channel.send(Message::Audit(page.question()), now);
            self.state = State::Listing(page, auditing);
            return Ok(());
        }
        Ok(self.audit(auditing, now)?)
    }

    /// Asks the next question, or hands over what the provider lacks.
    fn audit(&mut self, mut auditing: Box<Auditing>, now: Instant) -> Result<(), ViewError> {
        if let Some(spans) = auditing.audit.next_question() {
            self.channel.send(Message::Audit(spans), now);
            self.state = State::Auditing(auditing);
            return Ok(());
        }
        let Auditing {
            audit,
            marker,
            difference,
            provider,
            omits_store,
        } = *auditing;
        let findings = audit.findings;
        let in_cache: BTreeSet<EntryHash> =
            difference.surplus.iter().map(|place| place.hash).collect();
        let mut lacking = findings.lacking;
        lacking.retain(|listed| !in_cache.contains(&listed.hash));
        // A grant must precede the entries that rest on it.
        lacking.sort_by_key(|listed| (!listed.is_control(), listed.time));
        let outside = lacking.iter().map(|listed| listed.hash).collect();
        let lacking: Vec<Head> = lacking
            .iter()
            .map(Listed::place)
            .chain(difference.surplus)
            .collect();
        if !lacking.is_empty() || omits_store {
            // A provider that lacks what it once announced must find out that it was rolled back.
            let checkpoints = self.config.checkpoints.take();
            self.channel
                .send_checkpoints(checkpoints, RequestKind::Refresh.number(), now);
        }
        let conclusion = Conclusion {
            marker,
            matched: difference.matched,
            refreshed: Refreshed {
                quarantine: findings.edit,
                ..difference.refreshed
            },
            provider,
            discarded: findings.discarded,
            outside,
        };
        self.upload(Upload::of(lacking), Some(Box::new(conclusion)), now)
    }

    /// Whether this node knows a store of the provider that its checkpoint does not mention. The provider
    /// must hear of that store, which counts as away until it is listed as replaced (`POL-207`).
    fn omits_known_store(&mut self, presented: &Signed<Checkpoint>) -> bool {
        let Some(known) = &self.config.checkpoints else {
            return false;
        };
        let Ok(presented) = presented.clone().verify(&mut self.keys) else {
            return false;
        };
        let provider = self.config.provider;
        let is_mentioned = |store| {
            let mut covers = presented.covers.iter();
            store == presented.store
                || covers.any(|cover| cover.node == provider && cover.store == store)
        };
        known
            .passed_on
            .iter()
            .filter(|signed| signed.claimed_signer() == provider)
            .filter_map(|signed| signed.clone().trust_stored().ok())
            .any(|earlier| !is_mentioned(earlier.store))
    }

    /// Sends the next batch, or finishes.
    fn upload(
        &mut self,
        mut upload: Upload,
        conclusion: Option<Box<Conclusion>>,
        now: Instant,
    ) -> Result<(), ViewError> {
        if let Some(entries) = upload.next_batch(&*self.view)? {
            self.channel.send(
                Message::Entries(Entries {
                    entries,
                    token: None,
                }),
                now,
            );
            self.state = State::Uploading(upload, conclusion);
        } else if let Some(conclusion) = conclusion {
            self.update_screen(conclusion, now)?;
        } else {
            self.end(ClientEnd::Delivered);
        }
        Ok(())
    }

    /// It comes last, so that the provider has this node's retractions by then.
    fn update_screen(
        &mut self,
        mut conclusion: Box<Conclusion>,
        now: Instant,
    ) -> Result<(), ViewError> {
        let (step, views) = self.screen.plan(&*self.view, &conclusion.provider)?;
        conclusion.refreshed.saved_views = views;
        match step {
            Step::Ask(question) => {
                let request = Box::new(question.request.clone());
                self.channel.send(Message::Screen(request), now);
                self.state = State::AwaitingScreen(question, conclusion);
            }
            Step::Store(edit) => self.store_with_screen(*conclusion, edit),
        }
        Ok(())
    }

    fn store_with_screen(&mut self, mut conclusion: Conclusion, screen: Option<ScreenEdit>) {
        conclusion.refreshed.screen = screen;
        self.channel
            .push(SessionOutput::Refreshed(Box::new(conclusion.refreshed)));
        self.state = State::Storing(Box::new(conclusion.marker), conclusion.matched);
    }

    fn on_receipt(
        &mut self,
        mut upload: Upload,
        mut conclusion: Option<Box<Conclusion>>,
        signed: Signed<Receipt>,
        now: Instant,
    ) -> Result<(), Fault> {
        let receipt = self.config.open(signed, &mut self.keys)?;
        if receipt.request != self.config.request {
            return Err(Violation::MarkerRequest.into());
        }
        let answered = upload.on_receipt(&receipt)?;
        let me = self.config.me;
        if let Some(conclusion) = &mut conclusion {
            conclusion.note(&answered, me, &*self.view)?;
        }
        self.channel
            .push(SessionOutput::Archived(upload.archived(&answered, me)));
        self.report_progress();
        Ok(self.upload(upload, conclusion, now)?)
    }

    fn report_start(&mut self, marker: &RefreshMarker) {
        self.progress = (0, Some(marker.entries));
        self.channel.push(SessionOutput::Started(Started {
            session: marker.session,
            mode: marker.mode(),
            role: marker.role,
            summary: marker.summary,
            token_unserviceable: false,
        }));
    }

    fn report_progress(&mut self) {
        let (received, expected) = self.progress;
        self.channel
            .push(SessionOutput::Progress { received, expected });
    }

    fn end(&mut self, end: ClientEnd) {
        if !self.is_over() {
            self.state = State::Over;
            self.channel.push(SessionOutput::ClientEnded(end));
        }
    }
}

impl Conclusion {
    fn note(&mut self, answered: &Answered, me: NodeId, view: &dyn View) -> Result<(), ViewError> {
        let refreshed = &mut self.refreshed;
        for place in &answered.rejected {
            // An own entry stays whatever the provider says of it (`LGT-9`).
            if place.author == me {
                refreshed.own_rejected.push(place.seq);
            } else if view.holds(&place.hash)? {
                refreshed.rejected.push(place.hash);
                if !self.discarded.contains(&place.hash) {
                    refreshed.quarantine.rejected.push(place.hash);
                }
            }
        }
        // The sum is that of the marker's snapshot. If it stayed so, a second restore from the same backup would look
        // like no change.
        if let Some(uncached) = refreshed
            .uncached
            .as_mut()
            .filter(|uncached| uncached.has_skipped)
        {
            for place in &answered.taken {
                if self.outside.contains(&place.hash) {
                    uncached.set.insert(&place.hash);
                }
            }
        }
        Ok(())
    }
}

impl RefreshMarker {
    /// Whether only compared ranges differ, and the cache fits in the snapshot (`LGT-6`).
    fn is_consistent(&self, ranges: usize) -> bool {
        match self.cached {
            Some(cached) => {
                self.differing >> ranges == 0 && cached.count() <= self.summary.set.count()
            }
            None => self.differing == 0,
        }
    }

    pub(crate) const fn mode(&self) -> Mode {
        if self.entries == 0 {
            Mode::Equal
        } else {
            Mode::Ranges
        }
    }
}

impl Session for RefreshClient {
    fn handle(&mut self, message: Message, now: Instant) {
        if self.is_over() {
            return;
        }
        self.channel.liveness.on_message(false, now);
        if let Err(fault) = self.on_message(message, now) {
            self.fault(fault, now);
        }
    }

    fn stream_moved(&mut self, bytes: Moved, now: Instant) {
        let is_transferring = matches!(
            self.state,
            State::Receiving(_)
                | State::Listing(..)
                | State::Auditing(_)
                | State::Uploading(..)
                | State::AwaitingScreen(..)
        );
        let liveness = &mut self.channel.liveness;
        if liveness.on_bytes(bytes, now) && is_transferring && liveness.should_report(now) {
            self.report_progress();
        }
    }

    fn durable(&mut self, _batch: u64, ok: bool, now: Instant) {
        let State::Storing(marker, matched) = &self.state else {
            return;
        };
        match self.config.source.view(self.config.topic) {
            Ok(view) if ok => {
                let evidence = Evidence::of_refresh(*matched, marker, &*view);
                self.end(ClientEnd::Drained(Box::new(evidence)));
            }
            Ok(_) => self.fault(ViewError::not_stored().into(), now),
            Err(error) => self.fault(error.into(), now),
        }
    }

    fn interrupt(&mut self, why: Interruption, _now: Instant) {
        self.end(why.into());
    }

    fn deadline(&self) -> Option<Instant> {
        // A batch may sit in the buffers of a slow link for long after it was written.
        let expects_message = matches!(
            self.state,
            State::Asked(_) | State::Receiving(_) | State::AwaitingSuccessors(_)
        );
        (!self.is_over()).then(|| self.channel.liveness.timeout_at(expects_message))
    }

    fn poll(&mut self) -> Option<SessionOutput> {
        self.channel.pop()
    }

    fn has_output(&self) -> bool {
        !self.channel.is_empty()
    }

    fn wants_input(&self) -> bool {
        !matches!(self.state, State::Storing(..) | State::Over)
    }

    fn is_over(&self) -> bool {
        matches!(self.state, State::Over)
    }
}

impl std::fmt::Debug for RefreshClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "RefreshClient({:?})", self.config)
    }
}
