//! The client side of an excerpt: asks, collects the entries in memory, and verifies the marker.

use std::collections::BTreeSet;

use osier_core::{Authenticity, Instant, KeyCache, SignedEntry, WireEntry, authenticate};
use osier_view::ViewError;

use super::{
    answer::Answer,
    query::{Counts, Query},
    verify::{End, verify},
};
use crate::{
    channel::Channel,
    client::ClientConfig,
    fault::{Fault, Violation},
    intake::Intake,
    limit::EXCERPT_BYTES_MAX,
    liveness::Moved,
    message::{Entries, Hello, Message},
    output::{ClientEnd, CutReason, SessionOutput},
    session::{Interruption, Session},
    successors::{self, Links},
    version::RequestKind,
};

/// Ends with [`ClientEnd::Excerpted`] if the marker holds.
pub struct ExcerptSession {
    config: ClientConfig,
    query: Query,
    /// What the local store has for the request.
    held: Answer,
    /// Only checks the form and the topic of each batch.
    intake: Intake,
    received: Vec<SignedEntry>,
    received_bytes: usize,
    /// `None` in a wire version without them.
    counts: Option<Vec<Counts>>,
    /// The marker, while the successors of some entries are awaited.
    marker: Option<End>,
    channel: Channel,
    is_over: bool,
}

impl ExcerptSession {
    /// Queues the request. It does not wait for the provider's answer to `Hello`, so an excerpt
    /// takes one round trip. `kind` is that of the query, or an earlier one for an earlier release.
    pub fn new(
        config: ClientConfig,
        query: Query,
        kind: RequestKind,
        now: Instant,
    ) -> Result<Self, ViewError> {
        let view = config.source.view(config.topic)?;
        // The provider can stand in for what this node fails to read, as from its bucket.
        let held = query
            .extent()
            .map(|extent| Answer::select(&*view, query.message_set(), extent));
        let held = held.and_then(Result::ok).unwrap_or_default();
        let request = match &query {
            Query::Messages(extent) => Message::Extent(*extent),
            other => Message::Query(Box::new(other.clone())),
        };
        let hello = Hello {
            versions: vec![kind.number()],
            token: held.token(),
            ..config.request(view.summary())
        };
        let mut channel = Channel::new(now);
        channel.send(Message::Hello(hello), now);
        channel.send(request, now);
        Ok(Self {
            intake: Intake::new(config.topic, None),
            config,
            query,
            held,
            received: Vec::new(),
            received_bytes: 0,
            counts: (kind == RequestKind::Values).then(Vec::new),
            marker: None,
            channel,
            is_over: false,
        })
    }

    fn on_message(&mut self, message: Message) -> Result<(), Fault> {
        if let Some(marker) = self.marker.take() {
            let Message::Entries(headers) = message else {
                return Err(Fault::unexpected(message.name(), "awaiting successors"));
            };
            let judged = self.authenticate(&Links::of(headers, self.config.topic)?);
            return self.finish(marker, judged);
        }
        let is_plain = matches!(self.query, Query::Messages(_));
        match message {
            Message::Checkpoints(checkpoints) => self.channel.on_checkpoints(checkpoints)?,
            Message::Entries(batch) => self.on_entries(batch)?,
            Message::ExcerptEnd(signed) if is_plain => self.on_end(End::Excerpt(signed))?,
            Message::Counts(batch) if self.counts.is_some() => {
                self.note_received(batch.iter().map(Counts::size).sum())?;
                self.counts.get_or_insert_default().extend(batch);
            }
            Message::QueryEnd(end) if !is_plain => {
                let counts = self.counts.take();
                self.on_end(End::Query(end, counts))?;
            }
            Message::Refuse(refuse) if refuse.request == self.config.request => {
                self.end(ClientEnd::Refused {
                    reason: refuse.reason,
                    retry_after_ms: refuse.retry_after_ms,
                });
            }
            other => return Err(Fault::unexpected(other.name(), "fetching an excerpt")),
        }
        Ok(())
    }

    fn on_end(&mut self, marker: End) -> Result<(), Fault> {
        let judged = self.authenticate(&Links::default());
        if judged.waiting.is_empty() {
            return self.finish(marker, judged);
        }
        let request = successors::request(&judged.waiting);
        self.channel.push(SessionOutput::Send(request));
        self.marker = Some(marker);
        Ok(())
    }

    fn finish(&mut self, marker: End, judged: Authenticity) -> Result<(), Fault> {
        let end = verify(&self.config, &self.query, &self.held, marker, judged)?;
        self.end(end);
        Ok(())
    }

    /// A held message needs no second check, which spares a returning node most signatures.
    fn authenticate(&self, links: &Links) -> Authenticity {
        let held: BTreeSet<_> = self
            .held
            .messages
            .values()
            .map(|entry| entry.hash())
            .collect();
        authenticate(
            self.received.clone(),
            &mut KeyCache::new(),
            &|hash, author| links.contains(hash, author) || held.contains(hash),
        )
    }

    fn on_entries(&mut self, batch: Entries) -> Result<(), Fault> {
        self.note_received(batch.entries.iter().map(WireEntry::size).sum())?;
        self.received.extend(self.intake.parse(batch.entries)?);
        Ok(())
    }

    fn note_received(&mut self, bytes: usize) -> Result<(), Fault> {
        self.received_bytes += bytes;
        if self.received_bytes > EXCERPT_BYTES_MAX {
            return Err(Violation::TooManyEntries.into());
        }
        Ok(())
    }

    fn report_progress(&mut self, now: Instant) {
        if !self.is_over && self.channel.liveness.should_report(now) {
            self.channel.push(SessionOutput::Progress {
                received: self.received.len() as u64,
                expected: None,
            });
        }
    }

    fn end(&mut self, end: ClientEnd) {
        if !std::mem::replace(&mut self.is_over, true) {
            self.channel.push(SessionOutput::ClientEnded(end));
        }
    }
}

impl Session for ExcerptSession {
    fn handle(&mut self, message: Message, now: Instant) {
        if self.is_over {
            return;
        }
        self.channel.liveness.on_message(false, now);
        match self.on_message(message) {
            Ok(()) => self.report_progress(now),
            Err(fault) => self.fault(fault, now),
        }
    }

    fn stream_moved(&mut self, bytes: Moved, now: Instant) {
        if self.channel.liveness.on_bytes(bytes, now) {
            self.report_progress(now);
        }
    }

    fn interrupt(&mut self, why: Interruption, _now: Instant) {
        match why {
            // An earlier release does not know the request.
            Interruption::Closed if self.marker.is_some() => self.end(ClientEnd::Cut {
                reason: CutReason::Unauthentic,
            }),
            why => self.end(why.into()),
        }
    }

    fn deadline(&self) -> Option<Instant> {
        (!self.is_over).then(|| self.channel.liveness.timeout_at(true))
    }

    fn poll(&mut self) -> Option<SessionOutput> {
        self.channel.pop()
    }

    fn has_output(&self) -> bool {
        !self.channel.is_empty()
    }

    fn is_over(&self) -> bool {
        self.is_over
    }
}

impl std::fmt::Debug for ExcerptSession {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "ExcerptSession({:?}, {:?})", self.config, self.query)
    }
}
