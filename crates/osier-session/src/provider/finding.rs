//! The provider's side of finding the difference, by heads (`SES-7`) or ranges (`SES-8`).

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{
    Control, Entry, EntryHash, Head, Instant, NodeId, Seq, SetSum, SignedEntry, Verified,
};
use osier_reconcile::{FrameLimit, Initiator, Opening, Split};
use osier_view::{View, ViewError};

use super::{
    ProviderSession,
    plan::Plan,
    stream::{Flow, LogFlow},
};
use crate::{
    fault::{Fault, Violation},
    heads::{self, Tails, TailsWalk, WalkStep},
    limit::{
        HEADS_MAX, PLANNED_HASHES_MAX, RANGE_BUCKETS, RANGE_FRAME_BYTES_MAX, RANGE_ROUNDS_MAX,
        WORK_SLICE,
    },
    message::{Expect, Heads, Message, Mode, RangeFrame, Want},
    transfer::{SendQueue, damaged},
    version::CAPABILITY_ALL_TIPS,
    window,
};

/// The stage of finding the difference.
#[derive(Debug)]
pub(super) enum Finding {
    Done,
    /// We sent these heads and await the client's.
    Heads(Vec<Head>),
    /// Computing what the client lacks. The sum is its announced upload.
    Comparing(Box<TailsWalk>, SetSum),
    /// The client's range frame is awaited, or ours is held back.
    Ranges(Box<Ranges>),
}

#[derive(Debug)]
pub(super) struct Ranges {
    initiator: Initiator,
    /// The next frame, held back while the transfer queues are too long.
    held: Option<Vec<u8>>,
}

impl ProviderSession {
    pub(super) fn begin(&mut self, plan: Plan, now: Instant) -> Result<(), ViewError> {
        match plan {
            Plan::Equal => {}
            Plan::Log {
                mode,
                after,
                prefix,
                hashes,
            } => {
                let last = self.view.point().last;
                self.flow = Flow::Log(LogFlow::new(after, last, prefix, hashes));
                if mode == Mode::Resume {
                    // We sealed the prefix ourselves, so it should be a subset of our set.
                    let entries = self.ours.set.count().saturating_sub(prefix.count());
                    self.channel.send(Message::Expect(Expect { entries }), now);
                }
            }
            Plan::Heads(ours) => {
                let message = Heads {
                    heads: ours.clone(),
                    surplus: SetSum::EMPTY,
                };
                self.channel.send(Message::Heads(message), now);
                self.finding = Finding::Heads(ours);
            }
            Plan::Ranges => {
                self.plan_without_heads()?;
                self.begin_ranges(now)?;
            }
        }
        Ok(())
    }

    pub(super) fn on_heads(&mut self, theirs: Heads) -> Result<(), Fault> {
        let Finding::Heads(ours) = &mut self.finding else {
            return Err(self.unexpected("Heads"));
        };
        heads::check_form(&theirs.heads)?;
        if theirs.surplus.count() > self.theirs.set.count() {
            return Err(Violation::Uploads.into());
        }
        let walk = TailsWalk::new(std::mem::take(ours), theirs.heads);
        self.finding = Finding::Comparing(Box::new(walk), theirs.surplus);
        Ok(())
    }

    /// Runs one slice of the heads comparison. Returns `false` if there is none to run.
    pub(super) fn compare(&mut self, now: Instant) -> Result<bool, Fault> {
        let Finding::Comparing(walk, surplus) = &mut self.finding else {
            return Ok(false);
        };
        let tails = match walk.step(&*self.view, WORK_SLICE)? {
            WalkStep::More => {
                if self.channel.liveness.compare_alive_due(now) {
                    self.send_alive(now);
                }
                return Ok(true);
            }
            WalkStep::Tails(tails) => Some(tails),
            WalkStep::TooMuch => None,
        };
        let surplus = *surplus;
        let ours = walk.ours().to_vec();
        let theirs = walk.theirs().to_vec();
        self.finding = Finding::Done;
        if let Some(tails) = tails.filter(|tails| self.adds_up(tails, surplus)) {
            let entries = tails.sum.count();
            let mut queue = SendQueue::default();
            queue.plan_tails(tails, &*self.view)?;
            self.flow = Flow::Hashes(queue);
            self.uploads.expect_sum(surplus);
            self.channel.send(Message::Expect(Expect { entries }), now);
            return Ok(true);
        }
        self.plan_low_tips(&ours, &theirs)?;
        self.begin_ranges(now)?;
        Ok(true)
    }

    /// Whether `theirs + tails - surplus` equals our set, meaning that heads found everything.
    fn adds_up(&self, tails: &Tails, surplus: SetSum) -> bool {
        let mut total = self.theirs.set;
        total.add(&tails.sum);
        total.subtract(&surplus);
        total == self.ours.set
    }

    /// With too many authors to exchange heads, a replay node is taken to have all tips, or none if it
    /// states no authors (`SES-209`).
    fn plan_without_heads(&mut self) -> Result<(), ViewError> {
        if self.ours.authors <= HEADS_MAX as u64
            || self.theirs.coverage.is_complete()
            || self.version == CAPABILITY_ALL_TIPS
        {
            return Ok(());
        }
        let ours = self.view.heads(None, PLANNED_HASHES_MAX / 4)?;
        let theirs = if self.theirs.authors == 0 {
            &[]
        } else {
            &ours[..]
        };
        self.plan_low_tips(&ours, theirs)
    }

    /// Whether a replay node keeps this tip beside a later one (`STO-222`).
    fn precedes_gap(&self, head: &Head) -> Result<bool, ViewError> {
        let cut = self.view.cut(&head.author)?;
        Ok(cut.is_some_and(|cut| cut.tips_before_gaps().contains(&(head.seq, head.hash))))
    }

    /// Plans the tips, control records and retractions that the client needs but that lie below the
    /// window (`SES-209`).
    fn plan_low_tips(&mut self, ours: &[Head], theirs: &[Head]) -> Result<(), ViewError> {
        let Some(window) = self.window else {
            return Ok(());
        };
        // Heads are sorted, so each author's latest tip wins.
        let shown: BTreeMap<NodeId, Seq> = theirs.iter().map(|tip| (tip.author, tip.seq)).collect();
        let is_unseen = |head: &&Head| shown.get(&head.author).is_none_or(|seq| *seq < head.seq);
        let unseen: Vec<Head> = ours.iter().filter(is_unseen).copied().collect();
        let mut low = BTreeSet::new();
        for head in &unseen {
            let entry = self.stored(&head.hash)?;
            if !window::contains(Some(&window.floor), &entry.order_key()) {
                low.insert(head.hash);
            }
        }
        // Send a control record if the client lacks the owner's latest entry, or has different tips
        // for the affected author: it may have missed the record but received a later one.
        let held: BTreeSet<&Head> = ours.iter().collect();
        let seen: BTreeSet<&Head> = theirs.iter().collect();
        let differing: BTreeSet<NodeId> = held
            .symmetric_difference(&seen)
            .map(|head| head.author)
            .collect();
        for head in held.difference(&seen) {
            if self.precedes_gap(head)?
                && !window::contains(Some(&window.floor), &self.stored(&head.hash)?.order_key())
            {
                low.insert(head.hash);
            }
        }
        let unseen: BTreeSet<NodeId> = unseen.iter().map(|head| head.author).collect();
        let records = if differing.is_empty() {
            Vec::new()
        } else {
            self.view.control_below(&window.floor)?
        };
        for record in records {
            let entry = self.stored(&record)?;
            let is_unseen = unseen.contains(&entry.signer());
            let about = Control::of(&entry).and_then(|record| record.writer());
            let is_wanted = is_unseen || about.is_some_and(|node| differing.contains(&node));
            if is_wanted && !window::contains(Some(&window.floor), &entry.order_key()) {
                low.insert(record);
            }
        }
        // Heads do not show which of these the client has seen, since it stores none of them.
        if !self.theirs.coverage.is_complete() {
            let tips: Vec<EntryHash> = held.union(&seen).map(|head| head.hash).collect();
            low.extend(self.view.retractions_below(&window.floor, &tips)?);
        }
        let mut queue = SendQueue::default();
        queue.plan(low.into_iter().collect(), &*self.view)?;
        self.flow = Flow::Hashes(queue);
        Ok(())
    }

    fn stored(&self, hash: &EntryHash) -> Result<Verified<Entry>, ViewError> {
        let stored = self.view.entry(hash)?.map(SignedEntry::parse);
        match stored {
            Some(Ok(entry)) => Ok(entry.trust_stored()),
            _ => Err(damaged(hash)),
        }
    }

    fn begin_ranges(&mut self, now: Instant) -> Result<(), ViewError> {
        self.mode = Mode::Ranges;
        let limit = FrameLimit::new(RANGE_FRAME_BYTES_MAX).expect("the bound is large enough");
        let opening = Opening {
            limit,
            buckets: RANGE_BUCKETS,
            split: Split::FrugalInitiator,
            rounds_max: RANGE_ROUNDS_MAX,
        };
        let floor = self.window.map(|window| window.floor);
        let storage = window::above(&*self.view, floor)?;
        let (initiator, frame) =
            Initiator::start_with(&storage, &opening).map_err(|error| match error {
                osier_reconcile::ReconcileError::Storage(error) => error,
                // Opening reads the set and nothing of the peer.
                error => ViewError {
                    doing: "opening a range exchange",
                    cause: error.to_string(),
                },
            })?;
        if matches!(self.flow, Flow::Nothing) {
            self.flow = Flow::Hashes(SendQueue::default());
        }
        self.uploads.expect_hashes();
        self.finding = Finding::Ranges(Box::new(Ranges {
            initiator,
            held: None,
        }));
        self.channel
            .send(Message::Range(RangeFrame(frame.into())), now);
        Ok(())
    }

    pub(super) fn on_range(&mut self, frame: &[u8], now: Instant) -> Result<(), Fault> {
        let floor = self.window.map(|window| window.floor);
        let Finding::Ranges(ranges) = &mut self.finding else {
            return Err(self.unexpected("Range"));
        };
        if ranges.held.is_some() {
            // It was our turn.
            return Err(self.unexpected("Range"));
        }
        if frame.len() > RANGE_FRAME_BYTES_MAX {
            return Err(Violation::RangeLong.into());
        }
        let storage = window::above(&*self.view, floor)?;
        let progress = ranges.initiator.reconcile(&storage, frame)?;
        let done = progress.next.is_none();
        ranges.held = progress.next;
        if done {
            self.finding = Finding::Done;
        }
        let ids = |ids: Vec<[u8; 32]>| ids.into_iter().map(EntryHash::from_bytes).collect();
        self.plan_found(ids(progress.have))?;
        self.want(ids(progress.need), done, now)?;
        if done {
            let entries = self.sent.count() + self.planned() as u64;
            self.channel.send(Message::Expect(Expect { entries }), now);
        }
        Ok(())
    }

    fn plan_found(&mut self, found: Vec<EntryHash>) -> Result<(), Fault> {
        let Flow::Hashes(queue) = &mut self.flow else {
            unreachable!("ranges are sent by hash");
        };
        Ok(queue.plan(found, &*self.view)?)
    }

    /// Requests the entries that we lack. They cannot outnumber the client's summary.
    fn want(&mut self, need: Vec<EntryHash>, last: bool, now: Instant) -> Result<(), Fault> {
        let fresh: BTreeSet<EntryHash> = need.into_iter().collect();
        self.uploads.want(&fresh);
        if self.uploads.wanted() > self.theirs.set.count() {
            return Err(Violation::RangeIds.into());
        }
        let hashes: Vec<EntryHash> = fresh.into_iter().collect();
        let mut parts: Vec<Vec<EntryHash>> = hashes
            .chunks(crate::limit::WANT_HASHES_MAX)
            .map(<[EntryHash]>::to_vec)
            .collect();
        if parts.is_empty() && last {
            parts.push(Vec::new());
        }
        let count = parts.len();
        for (at, hashes) in parts.into_iter().enumerate() {
            let last = last && at + 1 == count;
            self.channel.send(Message::Want(Want { hashes, last }), now);
        }
        Ok(())
    }

    fn planned(&self) -> usize {
        match &self.flow {
            Flow::Hashes(queue) => queue.len(),
            Flow::Nothing | Flow::Log(_) => 0,
        }
    }

    /// Sends the held frame once the queues have room for its results.
    pub(super) fn release_range(&mut self, now: Instant) {
        let room = self.planned() < PLANNED_HASHES_MAX / 2
            && self.uploads.outstanding() < PLANNED_HASHES_MAX / 2;
        let Finding::Ranges(ranges) = &mut self.finding else {
            return;
        };
        if room && let Some(frame) = ranges.held.take() {
            self.channel
                .send(Message::Range(RangeFrame(frame.into())), now);
        }
    }
}

/// Splits `hashes` into stored and missing entries.
pub(super) fn held(
    view: &dyn View,
    hashes: &[EntryHash],
) -> Result<(Vec<EntryHash>, Vec<EntryHash>), ViewError> {
    let mut held = Vec::new();
    let mut lacking = Vec::new();
    for hash in hashes {
        if view.holds(hash)? {
            held.push(*hash);
        } else {
            lacking.push(*hash);
        }
    }
    Ok((held, lacking))
}
