//! Verifies a marker against the entries received and stored (`CMP-6`, `CMP-8`).
//!
//! The marker must belong to this session (`binding`). It is then *parked* until its entries are
//! durable. Finally the counts must match, its heads must be stored, and the provider must share
//! our holes. Only then is [`Evidence`] created.

mod binding;
mod evidence;
mod withheld;

use std::collections::BTreeSet;

pub(super) use evidence::Counted;
pub use evidence::Evidence;
use evidence::{Closed, Covered};
use osier_core::{Coverage, EntryHash, Head, Instant, Role, Seq, SignedEntry};
pub(crate) use withheld::Withheld;

use super::{ClientConfig, Granted};
use crate::{
    fault::{Fault, Rule},
    limit::{MARKER_PARKED, WANT_HASHES_MAX},
    marker::{HistorySyncComplete, SignedMarker, Streamed, lists_holes},
    message::{Message, Mode, Want, Window},
    output::CutReason,
    view::{View, ViewError},
    window,
};

/// A marker that belongs to this session and awaits verification.
#[derive(Debug)]
pub(super) struct ParkedMarker {
    signed: SignedMarker,
    marker: HistorySyncComplete,
    /// Whether the marker's last entry arrived last, or after the marker.
    last_seen: bool,
    /// When the marker or the latest entry arrived.
    since: Instant,
}

impl ParkedMarker {
    pub(super) fn new(
        signed: SignedMarker,
        marker: HistorySyncComplete,
        last: Option<EntryHash>,
        now: Instant,
    ) -> Self {
        let last_seen = match marker.streamed {
            Streamed::Nothing => last.is_none(),
            Streamed::Entries { last: said, .. } => last == Some(said),
        };
        Self {
            signed,
            marker,
            last_seen,
            since: now,
        }
    }

    pub(super) fn is(&self, signed: &SignedMarker) -> bool {
        self.signed == *signed
    }

    /// Records entries that arrive after the marker.
    pub(super) fn on_entries(&mut self, entries: &[SignedEntry], now: Instant) {
        self.since = self.since.max(now);
        if let Streamed::Entries { last, .. } = self.marker.streamed {
            self.last_seen |= entries.iter().any(|entry| entry.hash() == last);
        }
    }

    fn deadline(&self) -> Instant {
        self.since.after(MARKER_PARKED)
    }

    fn stated_count(&self) -> u64 {
        match self.marker.streamed {
            Streamed::Nothing => 0,
            Streamed::Entries { count, .. } => count,
        }
    }
}

/// The client's single chance to request missing entries after the marker (`CMP-8`).
#[derive(Debug)]
pub(super) enum Repair {
    Unused,
    Asked {
        outstanding: BTreeSet<EntryHash>,
        /// The links of the entries received in reply.
        named: BTreeSet<EntryHash>,
        /// Whether the counts already matched when we asked.
        whole: bool,
    },
    /// The provider has answered.
    Answered {
        /// Requested entries that it lacks too.
        lacking: BTreeSet<EntryHash>,
        /// Entries that it neither sent nor disclaimed, or that its reply links to. `None` if we
        /// asked before the counts matched; then it owes everything that is missing.
        owed: Option<BTreeSet<EntryHash>>,
    },
}

impl Repair {
    /// Accepts each requested entry once, and no others.
    pub(super) fn check(&mut self, entries: &[SignedEntry]) -> Result<(), Rule> {
        let Self::Asked {
            outstanding, named, ..
        } = self
        else {
            return Err(Rule::NotAsked);
        };
        named.extend(entries.iter().flat_map(SignedEntry::claimed_links));
        let asked = entries
            .iter()
            .all(|entry| outstanding.remove(&entry.hash()));
        if asked { Ok(()) } else { Err(Rule::NotAsked) }
    }

    /// Handles the end of the reply, which lists the requested entries that the provider lacks.
    pub(super) fn answered(&mut self, holes: Vec<EntryHash>, is_ring: bool) -> Result<(), Rule> {
        let Self::Asked {
            outstanding,
            named,
            whole,
        } = self
        else {
            return Err(Rule::HolesForm);
        };
        let lacking: BTreeSet<EntryHash> = holes.into_iter().collect();
        if !lacking.is_subset(outstanding) {
            return Err(Rule::HolesForm);
        }
        // A ring may have pruned the entries that its reply links to.
        let named = named.iter().filter(|_| !is_ring);
        let owed = outstanding.difference(&lacking).chain(named).copied();
        let owed = whole.then(|| owed.collect());
        *self = Self::Answered { lacking, owed };
        Ok(())
    }
}

#[derive(Debug)]
pub(super) enum Verification {
    /// Entries are still in transit or not yet durable.
    Wait,
    /// Request these missing entries.
    Ask(Vec<EntryHash>),
    Drained(Box<Evidence>),
    Cut(CutReason),
    /// The stream ended before a repair was possible; nobody is to blame.
    Lost,
}

enum Count {
    Match(Counted),
    /// Too few so far.
    Short,
    Mismatch(CutReason),
}

impl Granted {
    /// When to stop waiting for the marker's entries. `None` during a commit or a repair.
    pub(super) fn deadline(&self) -> Option<Instant> {
        let parked = self.parked.as_ref()?;
        let waits = self.intake.is_settled() && !matches!(self.repair, Repair::Asked { .. });
        waits.then(|| parked.deadline())
    }

    /// Runs the checks on the parked marker as far as they can go now.
    pub(super) fn verify_marker(
        &mut self,
        config: &ClientConfig,
        view: &dyn View,
        now: Instant,
    ) -> Result<Verification, Fault> {
        let Some(parked) = self.parked.as_deref().filter(|_| self.intake.is_settled()) else {
            return Ok(Verification::Wait);
        };
        let closed = self.remote.closed;
        if matches!(self.repair, Repair::Asked { .. }) {
            return Ok(if closed {
                Verification::Lost
            } else {
                Verification::Wait
            });
        }
        let counted = match self.counted {
            Some(counted) => counted,
            None => match self.count(parked, config, view)? {
                Count::Match(counted) => *self.counted.insert(counted),
                Count::Mismatch(reason) => return Ok(Verification::Cut(reason)),
                Count::Short if !closed && now < parked.deadline() => {
                    return Ok(Verification::Wait);
                }
                Count::Short => return self.repair_or_cut(config),
            },
        };
        self.check_heads_and_holes(counted, config)
    }

    /// Checks the number of entries, the last entry and the set sum (`CMP-8`).
    fn count(
        &self,
        parked: &ParkedMarker,
        config: &ClientConfig,
        view: &dyn View,
    ) -> Result<Count, Fault> {
        let said = parked.stated_count();
        let received = self.intake.arrived().count();
        if received > said {
            return Ok(Count::Mismatch(CutReason::Count { said, received }));
        }
        if received < said || !self.upload.is_complete() {
            return Ok(Count::Short);
        }
        if self.intake.has_evicted() {
            return Ok(Count::Mismatch(CutReason::Unauthentic));
        }
        if self.intake.has_waiting() && self.withheld.is_any() {
            // The successor that authenticates them may be among the withheld entries.
            return Ok(Count::Mismatch(CutReason::Withheld));
        }
        if self.intake.has_waiting() {
            // No successor can arrive now. That is a violation, unless a ring is involved: the
            // successor may be pruned or outside the window.
            let sides = [
                (config.role, self.ours.coverage),
                (self.ack.role, self.ack.summary.coverage),
            ];
            let keeps_all = |(role, coverage): &(Role, Coverage)| {
                *role != Role::Replay && coverage.is_complete()
            };
            if sides.iter().all(keeps_all) {
                return Err(Rule::Unauthentic.into());
            }
            return Ok(Count::Mismatch(CutReason::Unauthentic));
        }
        if !parked.last_seen {
            return Ok(Count::Mismatch(CutReason::Last));
        }
        Ok(if self.adds_up(view)? {
            Count::Match(Counted::new())
        } else {
            Count::Mismatch(CutReason::Set)
        })
    }

    /// Whether `ours + received - uploads` equals the provider's set, within the compared window.
    fn adds_up(&self, view: &dyn View) -> Result<bool, ViewError> {
        let whole = (
            self.ours.set,
            self.intake.arrived().set(),
            self.ack.summary.set,
        );
        let (mut total, received, theirs) = match self.compared() {
            None => whole,
            Some(window) => {
                let before = window::set_above(view, &window.floor)?;
                (before, self.intake.counted(), window.set)
            }
        };
        total.add(&received);
        total.subtract(&self.upload.planned());
        Ok(total == theirs)
    }

    /// Handles a short count: requests the entries that we can identify, if still possible.
    fn repair_or_cut(&self, config: &ClientConfig) -> Result<Verification, Fault> {
        if self.remote.closed || !matches!(self.repair, Repair::Unused) {
            return Ok(cut_short(self));
        }
        let view = config.source.view(config.topic)?;
        let mut missing = uncovered(&*view, self.vouched_heads())?;
        missing.extend(holes(&*view, self)?.open);
        if missing.is_empty() || missing.len() > WANT_HASHES_MAX {
            return Ok(cut_short(self));
        }
        Ok(Verification::Ask(missing.into_iter().collect()))
    }

    /// Checks on a fresh snapshot that we have the provider's heads and no extra holes (`CMP-8`),
    /// and asks for missing text on the way (`CMP-43`).
    fn check_heads_and_holes(
        &mut self,
        counted: Counted,
        config: &ClientConfig,
    ) -> Result<Verification, Fault> {
        let view = config.source.view(config.topic)?;
        if self.withheld.is_open(&*view)? {
            return Ok(Verification::Cut(CutReason::Withheld));
        }
        let asked = !matches!(self.repair, Repair::Unused);
        let heads = uncovered(&*view, self.vouched_heads())?;
        let Holes { open, dangling } = holes(&*view, self)?;
        let mut missing: BTreeSet<EntryHash> = heads.union(&open).copied().collect();
        let may_ask = !asked && !self.remote.closed;
        let room = if may_ask {
            WANT_HASHES_MAX.saturating_sub(missing.len())
        } else {
            0
        };
        missing.extend(self.text.take_wanted(&*view, room)?);
        let parked = self.parked.as_deref().expect("a marker is being verified");
        if missing.is_empty() {
            let now = view.summary();
            let covers = &parked.marker.covers;
            // Set sums can be forged by mining, but the state hash cannot. Rings are exempt: they
            // remember pruned links, so equal sets can have different tips.
            let whole = covers.coverage.is_complete() && now.coverage.is_complete();
            if whole && now.set == covers.set && now.state != covers.state {
                return Ok(Verification::Cut(CutReason::Set));
            }
            let proofs = (counted, Covered::new(), Closed::new(dangling));
            let evidence = Evidence::new(proofs, self, &parked.marker, now.state);
            return Ok(Verification::Drained(Box::new(evidence)));
        }
        let closed = self.remote.closed;
        if !asked && !closed && missing.len() <= WANT_HASHES_MAX {
            return Ok(Verification::Ask(missing.into_iter().collect()));
        }
        if !asked && closed {
            return Ok(Verification::Lost);
        }
        let open = open.len() as u64;
        Ok(Verification::Cut(if heads.is_empty() {
            CutReason::Holes { open }
        } else {
            CutReason::Head
        }))
    }

    pub(super) fn request_repair(&mut self, hashes: Vec<EntryHash>) -> Message {
        self.repair = Repair::Asked {
            outstanding: hashes.iter().copied().collect(),
            named: BTreeSet::new(),
            whole: self.counted.is_some(),
        };
        Message::Want(Want { hashes, last: true })
    }

    /// The window that ranges compared; `None` if the whole set was compared.
    pub(super) fn compared(&self) -> Option<Window> {
        self.ack.window.filter(|_| self.mode == Mode::Ranges)
    }

    /// The provider's heads, from the exchange and from the marker.
    fn vouched_heads(&self) -> impl Iterator<Item = Head> + '_ {
        let carried = self.parked.iter().flat_map(|p| &p.marker.covers.heads);
        self.remote.heads.iter().chain(carried).copied()
    }

    /// Whether the provider says that it lacks the entry, too.
    fn is_shared(&self, hole: &EntryHash) -> bool {
        let listed = |holes: &[EntryHash]| holes.binary_search(hole).is_ok();
        let carried = self
            .parked
            .as_ref()
            .is_some_and(|p| listed(&p.marker.covers.holes));
        let answered =
            matches!(&self.repair, Repair::Answered { lacking, .. } if lacking.contains(hole));
        carried || answered || listed(&self.remote.holes)
    }

    /// Whether gossip opened this hole after the repair request, so the provider does not owe it.
    fn opened_after_repair(&self, hole: &EntryHash) -> bool {
        let Repair::Answered { owed, .. } = &self.repair else {
            return false;
        };
        owed.as_ref().is_some_and(|owed| !owed.contains(hole))
    }

    /// The provider's count of unlisted holes, if both sets, and hence their holes, are equal.
    fn shared_unlisted(&self) -> Option<u64> {
        let parked = self.parked.as_deref()?;
        let covers = &parked.marker.covers;
        let is_same = self.counted.is_some()
            && self.upload.wanted() == 0
            && self.compared().is_none()
            && covers.coverage.is_complete();
        let unlisted = !lists_holes(covers.hole_count, self.mode, &covers.coverage);
        (is_same && unlisted).then_some(covers.hole_count)
    }
}

fn cut_short(granted: &Granted) -> Verification {
    let said = granted
        .parked
        .as_ref()
        .map_or(0, |parked| parked.stated_count());
    let received = granted.intake.arrived().count();
    Verification::Cut(if received == said {
        CutReason::Wants
    } else {
        CutReason::Count { said, received }
    })
}

/// The heads that we lack. A ring may have pruned one, so a later entry by its author suffices.
fn uncovered(
    view: &dyn View,
    heads: impl Iterator<Item = Head>,
) -> Result<BTreeSet<EntryHash>, ViewError> {
    let is_ring = !view.summary().coverage.is_complete();
    let mut missing = BTreeSet::new();
    for head in heads {
        if view.holds(&head.hash)? {
            continue;
        }
        let before = Seq::new(head.seq.get().saturating_sub(1));
        if !is_ring || view.chain(&head.author, before, 1)?.is_empty() {
            missing.insert(head.hash);
        }
    }
    Ok(missing)
}

#[derive(Debug, Default)]
struct Holes {
    /// Holes that the provider may fill. Collection stops once they exceed one `Want`.
    open: BTreeSet<EntryHash>,
    /// The number of holes that both sides have.
    dangling: u64,
}

/// Classifies the local holes. A ring's lie below its floor and are ignored.
fn holes(view: &dyn View, granted: &Granted) -> Result<Holes, ViewError> {
    let mut holes = Holes::default();
    if view.hole_count() == 0 || !view.summary().coverage.is_complete() {
        return Ok(holes);
    }
    if let Some(shared) = granted.shared_unlisted() {
        holes.dangling = shared.min(view.hole_count());
        return Ok(holes);
    }
    let mut after = None;
    loop {
        let page = view.holes(after, WANT_HASHES_MAX)?;
        let Some(last) = page.last() else {
            return Ok(holes);
        };
        after = Some(*last);
        for hole in page {
            if granted.is_shared(&hole) {
                holes.dangling += 1;
            } else if !granted.opened_after_repair(&hole) {
                holes.open.insert(hole);
            }
        }
        if holes.open.len() > WANT_HASHES_MAX {
            return Ok(holes);
        }
    }
}
