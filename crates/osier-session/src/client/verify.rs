//! Verifies a marker against the entries received and stored (`CMP-6`, `CMP-8`).
//!
//! A marker is only the provider's claim that it has sent everything. The client checks that
//! claim against its own store:
//!
//! 1. The marker must belong to this session. It is then *parked* until its entries are durable.
//! 2. *Counted*: the received entries match the marker, and the two sets add up.
//! 3. *Covered*: every head of the provider is stored.
//! 4. *Closed*: the provider shares each of our *holes*. A hole is an entry that we lack although
//!    a stored entry links to it.
//!
//! Only then is [`Evidence`] created. If entries are missing, the client asks for them once.
//!
//! | module | contents |
//! | --- | --- |
//! | `binding` | step 1: signature, session and internal consistency |
//! | `evidence` | the result, and the witnesses of steps 2 to 4 |
//! | `own_entries` | which of this node's own entries the provider has |
//! | `withheld` | entries that arrived but were refused by the write access rules |

mod binding;
mod evidence;
mod own_entries;
mod withheld;

use std::collections::BTreeSet;

pub(super) use evidence::Counted;
pub use evidence::Evidence;
use evidence::{Closed, Covered};
use osier_core::{Coverage, EntryHash, Head, Instant, Role, Seq, SignedEntry};
use osier_view::{View, ViewError};
pub(crate) use withheld::Withheld;

use super::{ClientConfig, Granted};
use crate::{
    fault::{Fault, Violation},
    limit::{MARKER_PARKED, WANT_HASHES_MAX},
    marker::{HistorySyncComplete, SignedMarker, Streamed, lists_holes},
    message::{Message, Mode, Want, Window},
    output::CutReason,
    window,
};

/// A marker that belongs to this session and awaits verification (`CMP-202`).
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
            Streamed::Entries { last: stated, .. } => last == Some(stated),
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
        // Each batch extends the deadline, so a slow link is not mistaken for missing entries.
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

/// The client's single chance to request missing entries after the marker (`CMP-203`).
#[derive(Debug)]
pub(super) enum Repair {
    Unused,
    Asked {
        outstanding: BTreeSet<EntryHash>,
        /// The links of the entries received in reply.
        links: BTreeSet<EntryHash>,
        /// Whether the counts already matched when we asked.
        was_counted: bool,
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
    pub(super) fn check(&mut self, entries: &[SignedEntry]) -> Result<(), Violation> {
        let Self::Asked {
            outstanding, links, ..
        } = self
        else {
            return Err(Violation::NotAsked);
        };
        // These entries can open new holes. Remember their links, to tell those holes from the ones
        // that gossip opens meanwhile.
        links.extend(entries.iter().flat_map(SignedEntry::claimed_links));
        let asked = entries
            .iter()
            .all(|entry| outstanding.remove(&entry.hash()));
        if asked {
            Ok(())
        } else {
            Err(Violation::NotAsked)
        }
    }

    /// Handles the end of the reply, which lists the requested entries that the provider lacks.
    pub(super) fn answered(
        &mut self,
        holes: Vec<EntryHash>,
        provider_has_pruned: bool,
    ) -> Result<(), Violation> {
        let Self::Asked {
            outstanding,
            links,
            was_counted,
        } = self
        else {
            return Err(Violation::HolesForm);
        };
        let lacking: BTreeSet<EntryHash> = holes.into_iter().collect();
        if !lacking.is_subset(outstanding) {
            return Err(Violation::HolesForm);
        }
        let owed = if *was_counted {
            let mut owed: BTreeSet<EntryHash> = outstanding.difference(&lacking).copied().collect();
            // A replay node may have pruned the entries that its reply links to.
            if !provider_has_pruned {
                owed.extend(links.iter().copied());
            }
            Some(owed)
        } else {
            // Entries of the stream itself were still missing, so a later hole may be the
            // provider's doing too. None is excused.
            None
        };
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
    /// A revocation has removed entries here meanwhile, so the provider is not to blame for the holes.
    Outdated,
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
        let Some(parked) = self.parked.as_deref() else {
            return Ok(Verification::Wait);
        };
        // Evidence must survive a crash, so entries that are only buffered or queued do not count.
        if !self.intake.is_settled() {
            return Ok(Verification::Wait);
        }
        let closed = self.remote.closed;
        // Until the answer has ended, a missing entry may still arrive or be disclaimed. A stream
        // that breaks first is a lost connection, and says nothing against the provider.
        if matches!(self.repair, Repair::Asked { .. }) {
            return Ok(if closed {
                Verification::Lost
            } else {
                Verification::Wait
            });
        }
        // Keep a successful count. A repair adds entries that the marker did not count, so counting
        // again after it would fail.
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
        self.check_heads_and_holes(counted, config, view)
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
            // An evicted entry was counted but never stored. The limit that evicted it is our
            // own, so this is a cut and not the provider's fault.
            return Ok(Count::Mismatch(CutReason::Unauthentic));
        }
        if self.intake.has_waiting() && self.withheld.is_any() {
            // The successor that authenticates them may be among the withheld entries.
            return Ok(Count::Mismatch(CutReason::Withheld));
        }
        if self.intake.has_waiting() {
            // All counted entries are here, so no successor will come to authenticate the waiting
            // ones. That is a violation, unless a replay node is involved: the successor may be
            // pruned or outside the window.
            let sides = [
                (config.role, self.ours.coverage),
                (self.ack.role, self.ack.summary.coverage),
            ];
            let keeps_all = |(role, coverage): &(Role, Coverage)| {
                *role != Role::Replay && coverage.is_complete()
            };
            if sides.iter().all(keeps_all) {
                return Err(Violation::Unauthentic.into());
            }
            return Ok(Count::Mismatch(CutReason::Unauthentic));
        }
        if !parked.last_seen {
            return Ok(Count::Mismatch(CutReason::Last));
        }
        // The count and the last entry do not show which entries came in between: a provider could
        // send one entry twice in place of another. The set sum does.
        Ok(if self.adds_up(view)? {
            Count::Match(Counted::new())
        } else {
            Count::Mismatch(CutReason::Set)
        })
    }

    /// Whether `ours + received - uploads` equals the provider's set, within the compared window.
    fn adds_up(&self, view: &dyn View) -> Result<bool, ViewError> {
        // Start from the snapshot that `Hello` described. The live store would also have the
        // entries that gossip and other sessions have added since.
        let mut total;
        let theirs;
        if let Some(window) = self.compared() {
            total = window::set_above(view, &window.floor)?;
            total.add(&self.intake.counted());
            theirs = window.set;
        } else {
            total = self.ours.set;
            total.add(&self.intake.arrived().set());
            theirs = self.ack.summary.set;
        }
        total.subtract(&self.upload.planned());
        Ok(total == theirs)
    }

    /// Handles a short count: requests the entries that we can identify, if still possible.
    fn repair_or_cut(&self, config: &ClientConfig) -> Result<Verification, Fault> {
        if self.remote.closed || !matches!(self.repair, Repair::Unused) {
            return Ok(cut_short(self));
        }
        let view = config.source.view(config.topic)?;
        // A count does not name the missing entries. We know only the hashes of heads, and of the
        // holes that the received entries point to.
        let mut missing = uncovered(&*view, self.vouched_heads())?;
        missing.extend(holes(&*view, self)?.open);
        if missing.is_empty() || missing.len() > WANT_HASHES_MAX {
            return Ok(cut_short(self));
        }
        Ok(Verification::Ask(missing.into_iter().collect()))
    }

    /// Checks on a fresh snapshot that we have the provider's heads and no extra holes (`CMP-8`),
    /// and asks for missing text on the way (`CMP-209`).
    fn check_heads_and_holes(
        &mut self,
        counted: Counted,
        config: &ClientConfig,
        compared: &dyn View,
    ) -> Result<Verification, Fault> {
        let view = config.source.view(config.topic)?;
        // Withheld entries were counted on arrival, so the sums match although they are not stored.
        if self.withheld.is_open(&*view)? {
            return Ok(Verification::Cut(CutReason::Withheld));
        }
        let asked = !matches!(self.repair, Repair::Unused);
        let heads = uncovered(&*view, self.vouched_heads())?;
        let Holes { open, dangling } = holes(&*view, self)?;
        let mut missing: BTreeSet<EntryHash> = heads.union(&open).copied().collect();
        // There is only one request. Heads and holes come first, and missing text gets the room
        // that they leave.
        let may_ask = !asked && !self.remote.closed;
        let room = if may_ask {
            WANT_HASHES_MAX.saturating_sub(missing.len())
        } else {
            0
        };
        missing.extend(self.text.take_wanted(&*view, room)?);
        let parked = self.parked.as_deref().expect("a marker is being verified");
        if missing.is_empty() {
            let local = view.summary();
            let covers = &parked.marker.covers;
            // Set sums can be forged by mining, but the state hash cannot. Replay nodes are
            // exempt: they remember pruned links, so equal sets can have different tips.
            let whole = covers.coverage.is_complete() && local.coverage.is_complete();
            if whole && local.set == covers.set && local.state != covers.state {
                return Ok(Verification::Cut(CutReason::Set));
            }
            let proofs = (counted, Covered::new(), Closed::new(dangling));
            let own = own_entries::held_by_provider(self, covers, config.me, compared)?;
            let evidence = Evidence::new(proofs, self, &parked.marker, local.state, own);
            return Ok(Verification::Drained(Box::new(evidence)));
        }
        if may_ask && missing.len() <= WANT_HASHES_MAX {
            return Ok(Verification::Ask(missing.into_iter().collect()));
        }
        if !asked && self.remote.closed {
            // The provider never had the chance to send them or to disclaim them.
            return Ok(Verification::Lost);
        }
        if heads.is_empty() && view.point().pruned != self.pruned {
            return Ok(Verification::Outdated);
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
            links: BTreeSet::new(),
            was_counted: self.counted.is_some(),
        };
        Message::Want(Want { hashes, last: true })
    }

    /// The window that ranges compared; `None` if the whole set was compared.
    pub(super) fn compared(&self) -> Option<Window> {
        if self.mode == Mode::Ranges {
            self.ack.window
        } else {
            None
        }
    }

    /// The provider's heads, from the exchange and from the marker.
    fn vouched_heads(&self) -> impl Iterator<Item = Head> + '_ {
        let carried = self
            .parked
            .iter()
            .flat_map(|parked| &parked.marker.covers.heads);
        self.remote.heads.iter().chain(carried).copied()
    }

    /// Whether the provider says that it lacks the entry, too.
    fn is_shared(&self, hole: &EntryHash) -> bool {
        // The provider can say so in three places: in the marker, in its answer to our request, or
        // in the `Holes` messages before the marker (`CMP-5`).
        let listed = |holes: &[EntryHash]| holes.binary_search(hole).is_ok();
        let carried = self
            .parked
            .as_ref()
            .is_some_and(|parked| listed(&parked.marker.covers.holes));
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
        // If the sums add up and we had nothing to upload, we hold exactly the provider's set.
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
    // `Count::Short` has two causes. If the entries are all here, it was the other one: the
    // provider has not finished requesting our uploads.
    Verification::Cut(if received == said {
        CutReason::Wants
    } else {
        CutReason::Count { said, received }
    })
}

/// The heads that we lack. A replay node may have pruned one, so for such a node an equally late
/// entry by the same author suffices.
fn uncovered(
    view: &dyn View,
    heads: impl Iterator<Item = Head>,
) -> Result<BTreeSet<EntryHash>, ViewError> {
    let has_pruned = !view.summary().coverage.is_complete();
    let mut missing = BTreeSet::new();
    for head in heads {
        if view.holds(&head.hash)? {
            continue;
        }
        let before = Seq::new(head.seq.get().saturating_sub(1));
        if !has_pruned || view.chain(&head.author, before, 1)?.is_empty() {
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

/// Classifies the local holes. Those of a replay node lie below its floor and are ignored.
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
