//! The provider's bulk output, in order: entries, holes, the marker, at most one repair.

use std::collections::VecDeque;

use osier_core::{EntryHash, SetSum, Signed};
use osier_view::{Lsn, Token, ViewError};

use super::{
    ProviderSession,
    finding::{Finding, held},
};
use crate::{
    fault::{Fault, Violation},
    heads,
    limit::{BATCH_BYTES_TARGET, BATCH_ENTRIES_MAX, HOLES_MAX, MARKER_HEADS_MAX, WANT_HASHES_MAX},
    marker::{HistorySyncComplete, Vouched, holes_digest, lists_holes},
    message::{Entries, Message, Want},
    token::ResumePoint,
    transfer::{SendQueue, Tally},
    version::WIRE_VERSION_1,
};

/// The source of the entries to send.
#[derive(Debug)]
pub(super) enum Flow {
    Nothing,
    Log(LogFlow),
    Hashes(SendQueue),
}

/// A cursor over the log.
#[derive(Debug)]
pub(super) struct LogFlow {
    at: Lsn,
    last: Lsn,
    /// What the client holds once it has everything up to `at`.
    prefix: SetSum,
    /// Those of the entries after `at`, as far as the token's check has computed them.
    hashes: VecDeque<(Lsn, EntryHash)>,
    done: bool,
}

impl LogFlow {
    pub(super) fn new(
        after: Lsn,
        last: Lsn,
        prefix: SetSum,
        hashes: Vec<(Lsn, EntryHash)>,
    ) -> Self {
        Self {
            at: after,
            last,
            prefix,
            hashes: hashes.into(),
            done: false,
        }
    }
}

/// The client's single chance to request missing entries after the marker (`CMP-203`).
#[derive(Debug)]
pub(super) enum Repair {
    Unused,
    Serving {
        queue: SendQueue,
        lacking: Vec<EntryHash>,
    },
    Done,
}

impl ProviderSession {
    /// The next message to send. The marker comes only after every planned entry (`CMP-201`).
    pub(super) fn next_bulk(&mut self) -> Result<Option<Message>, Fault> {
        if let Some(batch) = self.next_flow()? {
            return Ok(Some(Message::Entries(batch)));
        }
        if !matches!(self.finding, Finding::Done) {
            return Ok(None);
        }
        if self.marker_sent {
            return self.next_repair();
        }
        if self.holes.is_none() {
            self.holes = Some(self.read_holes()?);
        }
        if let Some(part) = self
            .holes
            .as_mut()
            .and_then(|holes| holes.parts.pop_front())
        {
            return Ok(Some(Message::Holes(part)));
        }
        self.check_sent()?;
        let me = &self.config.me;
        let marker = self.marker()?;
        let signed = if self.version > WIRE_VERSION_1 {
            Message::Complete(Signed::sign(me, &marker))
        } else {
            Message::CompleteV1(Signed::sign(me, &marker.into()))
        };
        self.marker_sent = true;
        Ok(Some(signed))
    }

    fn next_flow(&mut self) -> Result<Option<Entries>, Fault> {
        match &mut self.flow {
            Flow::Nothing => Ok(None),
            Flow::Hashes(queue) => {
                let batch = queue.next_batch(&*self.view, &mut self.sent)?;
                Ok(batch.map(|entries| Entries {
                    entries,
                    token: None,
                }))
            }
            Flow::Log(_) => self.next_log_batch(),
        }
    }

    fn next_log_batch(&mut self) -> Result<Option<Entries>, Fault> {
        let Flow::Log(log) = &mut self.flow else {
            return Ok(None);
        };
        if log.done || log.at >= log.last {
            return Ok(None);
        }
        let page = self
            .view
            .log(log.at, BATCH_ENTRIES_MAX, BATCH_BYTES_TARGET)?;
        let Some((at, _)) = page.entries.last() else {
            log.done = true;
            return Ok(None);
        };
        if *at <= log.at {
            return Err(log_damaged().into());
        }
        log.at = *at;
        log.done = page.done;
        let mut entries = Vec::with_capacity(page.entries.len());
        for (lsn, entry) in page.entries {
            let hash = match log.hashes.pop_front() {
                Some((at, hash)) if at == lsn => hash,
                _ => entry.hash(),
            };
            log.prefix.insert(&hash);
            self.sent.note(&hash);
            entries.push(entry);
        }
        let at = log.at;
        let prefix = log.prefix;
        let token = Some(self.token(at, prefix));
        Ok(Some(Entries { entries, token }))
    }

    fn token(&self, lsn: Lsn, prefix: SetSum) -> Token {
        let point = self.view.point();
        self.config.seal.seal(&ResumePoint {
            store: point.store,
            topic: self.config.topic,
            lsn,
            prefix,
            pruned: point.pruned,
        })
    }

    /// Refuses to sign a marker if the log contradicts its summary, which means corruption.
    fn check_sent(&self) -> Result<(), ViewError> {
        match &self.flow {
            Flow::Log(log) if log.prefix != self.ours.set => Err(log_damaged()),
            _ => Ok(()),
        }
    }

    fn marker(&self) -> Result<HistorySyncComplete, ViewError> {
        let holes = self.holes.as_ref().expect("read before the marker");
        Ok(HistorySyncComplete {
            topic: self.config.topic,
            session: self.config.session,
            requester: self.config.client,
            request: self.request,
            streamed: self.sent.streamed(),
            covers: Vouched {
                set: self.ours.set,
                state: self.ours.state,
                authors: self.ours.authors,
                heads: self.inline_heads()?,
                coverage: self.ours.coverage,
                hole_count: holes.count,
                holes: holes.few.clone(),
                holes_digest: holes.digest,
                window: self.window,
            },
            resume: self.token(self.view.point().last, self.ours.set),
            completeness: self.config.completeness.clone(),
        })
    }

    fn inline_heads(&self) -> Result<Vec<osier_core::Head>, ViewError> {
        if self.ours.authors > MARKER_HEADS_MAX as u64 {
            return Ok(Vec::new());
        }
        let heads = heads::all_heads(&*self.view)?;
        Ok(heads
            .filter(|heads| heads.len() <= MARKER_HEADS_MAX)
            .unwrap_or_default())
    }

    fn read_holes(&self) -> Result<Holes, ViewError> {
        let count = self.view.hole_count();
        if !lists_holes(count, self.mode, &self.ours.coverage) {
            return Ok(Holes {
                count,
                few: Vec::new(),
                digest: [0; 32],
                parts: VecDeque::new(),
            });
        }
        let all = self.view.holes(None, HOLES_MAX)?;
        let digest = holes_digest(&all);
        let (few, parts) = if all.len() <= MARKER_HEADS_MAX {
            (all, VecDeque::new())
        } else {
            let parts = all.chunks(WANT_HASHES_MAX).map(<[EntryHash]>::to_vec);
            (Vec::new(), parts.collect())
        };
        Ok(Holes {
            count,
            few,
            digest,
            parts,
        })
    }

    /// Handles the client's repair request.
    pub(super) fn on_want(&mut self, want: &Want) -> Result<(), Fault> {
        let fresh = matches!(self.repair, Repair::Unused);
        if !self.marker_sent || !fresh || self.received.is_some() {
            return Err(self.unexpected("Want"));
        }
        let ascending = want.hashes.is_sorted_by(|a, b| a < b);
        if want.hashes.len() > WANT_HASHES_MAX || !ascending || !want.last {
            return Err(Violation::Want.into());
        }
        let (found, lacking) = held(&*self.view, &want.hashes)?;
        let mut queue = SendQueue::default();
        queue.plan(found, &*self.view)?;
        self.repair = Repair::Serving { queue, lacking };
        Ok(())
    }

    fn next_repair(&mut self) -> Result<Option<Message>, Fault> {
        let Repair::Serving { queue, lacking } = &mut self.repair else {
            return Ok(None);
        };
        // The marker is already signed, so repairs are not counted.
        let mut uncounted = Tally::default();
        if let Some(entries) = queue.next_batch(&*self.view, &mut uncounted)? {
            let token = None;
            return Ok(Some(Message::Entries(Entries { entries, token })));
        }
        let lacking = std::mem::take(lacking);
        self.repair = Repair::Done;
        Ok(Some(Message::Holes(lacking)))
    }
}

fn log_damaged() -> ViewError {
    ViewError {
        doing: "streaming the log",
        cause: "it does not add up to its summary: run `osier check`".to_owned(),
    }
}

/// The provider's holes, as the marker states them.
#[derive(Debug)]
pub(super) struct Holes {
    count: u64,
    few: Vec<EntryHash>,
    digest: [u8; 32],
    /// The `Holes` messages to send before the marker.
    parts: VecDeque<Vec<EntryHash>>,
}
