//! What is known of one store.

use osier_core::{
    Checkpoint, Cover, Currency, NodeId, Sequel, SetSum, Signed, StateHash, StoreId, Timestamp,
    Tips, TopicId, Version,
};
use serde::{Deserialize, Serialize};

use super::{
    Account, Change, StoreKey,
    lineage::{disagree, spans_of},
};
use crate::limit::SIGNED_BEFORE_LEAVING_MS;

/// A verified checkpoint, and when it arrived.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heard {
    pub node: NodeId,
    pub checkpoint: Checkpoint,
    /// For passing it on. `None` if it stands in for a release that signs no checkpoints.
    pub signed: Option<Signed<Checkpoint>>,
    /// By the local clock. It caps the signed times, in case the signer's clock is ahead.
    pub at: Timestamp,
}

impl Heard {
    /// Stands in for the checkpoint of a release that signs none. A session that began at `time`
    /// showed this history.
    pub fn unsigned(
        (topic, node): (TopicId, NodeId),
        (set, state): (SetSum, StateHash),
        currency: Currency,
        time: Timestamp,
    ) -> Self {
        let checkpoint = Checkpoint {
            topic,
            store: StoreId::UNNAMED,
            run: 0,
            run_start: 0,
            // Such a release does not say where its log ends, and the count is the closest thing.
            version: Version {
                position: set.count(),
                sequence: 0,
            },
            time,
            set,
            state,
            tips: Tips {
                after: set.count(),
                hashes: Vec::new(),
            },
            currency,
            complete_until: (currency == Currency::Current).then_some(time),
            covers: Vec::new(),
        };
        Self {
            node,
            checkpoint,
            signed: None,
            at: time,
        }
    }

    pub(super) fn key(&self) -> StoreKey {
        (self.node, self.checkpoint.store)
    }

    /// The same checkpoint, filed under a store id of its own. A copy of a store has the original's
    /// id until it finds out.
    pub(super) fn as_of_a_copy(&self) -> Self {
        let (_, store) = self.key_as_a_copy();
        let mut heard = self.clone();
        heard.checkpoint.store = store;
        heard
    }

    pub(super) fn key_as_a_copy(&self) -> StoreKey {
        (
            self.node,
            copy_id(self.checkpoint.store, self.checkpoint.run),
        )
    }

    /// Whether two checkpoints of one store come from different copies of it (`CMP-208`).
    pub(super) fn diverges_from(&self, other: &Self) -> bool {
        self.checkpoint.diverges_from(&other.checkpoint)
            || disagree(&spans_of(self), &spans_of(other))
    }

    /// What the checkpoint says of other stores.
    pub(super) fn other_stores(&self) -> impl Iterator<Item = &Cover> {
        let covers = self.checkpoint.covers.iter();
        covers.filter(|cover| !self.is_about_own_store(cover))
    }

    /// What it says of the earlier runs of its own store, newest first (`CMP-221`).
    pub(super) fn earlier_runs(&self) -> impl Iterator<Item = &Cover> {
        let covers = self.checkpoint.covers.iter();
        covers.filter(|cover| self.is_about_own_store(cover))
    }

    fn is_about_own_store(&self, cover: &Cover) -> bool {
        cover.node == self.node && have_one_origin(cover.store, self.checkpoint.store)
    }

    pub(super) fn time(&self) -> Timestamp {
        self.checkpoint.time.min(self.at)
    }

    fn version(&self) -> Version {
        self.checkpoint.version
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    newest: Heard,
    /// Kept while `newest` is not covered, so that the history stays provable up to some time.
    earlier: Option<Heard>,
    covered: Option<Covered>,
    /// What the last covered checkpoint said of its own completeness.
    complete_until: Option<Timestamp>,
    /// Set if the store was seen to go away, and has not been met since.
    left: Option<Departure>,
    /// A person gave up everything up to this version, and the store has not been met since.
    lost: Option<Version>,
    /// Not stored: a node that was not running saw nothing.
    #[serde(skip)]
    contact: Contact,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Covered {
    version: Version,
    time: Timestamp,
}

/// The last checkpoint before a store went away.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Departure {
    run: u64,
    time: Timestamp,
}

/// What this node has seen of the store since it last started or woke up.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Contact {
    #[default]
    None,
    /// It is in reach, and first presented this checkpoint.
    Visiting { run: u64, version: Version },
    /// It was in reach, and has been out of reach ever since.
    SawLeave,
}

impl Record {
    pub(super) fn new(newest: Heard) -> Self {
        Self {
            newest,
            earlier: None,
            covered: None,
            complete_until: None,
            left: None,
            lost: None,
            contact: Contact::None,
        }
    }

    pub(super) fn account(&self, is_drained: bool) -> Account {
        if self.is_lost() {
            return Account::Settled;
        }
        // Being in reach counts only once we hold what the store first presented. Until then it may
        // have entries from the time when nobody was watching it.
        let present_run = match self.contact {
            Contact::Visiting { run, version } if self.covers_version(version) => Some(run),
            _ => None,
        };
        if self.newest_covered().is_none() {
            // A busy archive is always slightly ahead. If we have drained this very run, gossip
            // brings the rest (`GOS-8`). After a restart that promise is void.
            let is_on_its_way = is_drained && present_run == Some(self.newest.checkpoint.run);
            return if is_on_its_way {
                Account::Settled
            } else {
                Account::Ahead
            };
        }
        // Everything announced is held. What remains is whether it took more without announcing it.
        if present_run.is_some() || self.has_ended() {
            Account::Settled
        } else {
            Account::Open
        }
    }

    pub(super) fn learn(&mut self, heard: &Heard) -> Change {
        if heard.signed.is_none() {
            return self.learn_unsigned(heard);
        }
        if heard.version() <= self.newest.version() {
            // An older checkpoint is worth keeping as a stepping stone: it may be covered sooner.
            let is_useful = heard.version() < self.newest.version()
                && !self.covers_version(heard.version())
                && self
                    .earlier
                    .as_ref()
                    .is_none_or(|earlier| earlier.version() < heard.version());
            if is_useful {
                self.earlier = Some(heard.clone());
            }
            return Change::None;
        }
        let was_covered = self.newest_covered().is_some();
        let was_lost = self.is_lost();
        let previous = std::mem::replace(&mut self.newest, heard.clone());
        let is_same = previous.version().position == heard.version().position
            && previous.checkpoint.state == heard.checkpoint.state;
        if previous.checkpoint.run != heard.checkpoint.run {
            // It has started again, so what it takes now was not given up.
            self.lost = None;
        } else if was_lost && is_same {
            self.declare_lost();
        }
        // Prefer the last covered checkpoint as `earlier`. It is what we can still prove, and pass
        // on, until the newest is covered.
        if was_covered || self.earlier.is_none() {
            self.earlier = Some(previous);
        }
        // An idle archive keeps signing the same history with later times. No session is needed to
        // cover those.
        if was_covered && is_same {
            self.cover(heard);
        }
        let progress = if is_same {
            Change::None
        } else {
            Change::Progress
        };
        progress.max(self.review_departure())
    }

    /// Only sessions produce these, so the latest one holds. But a partial store that has shrunk
    /// is another store.
    fn learn_unsigned(&mut self, heard: &Heard) -> Change {
        let old = self.newest.version();
        let new = heard.version();
        if new < old && heard.checkpoint.currency == Currency::Partial {
            return Change::None;
        }
        let is_same = new == old && heard.checkpoint.state == self.newest.checkpoint.state;
        self.newest = heard.clone();
        self.covered
            .take_if(|covered| covered.version >= new && !is_same);
        if is_same {
            Change::None
        } else {
            Change::Progress
        }
    }

    /// Decides whether a newer checkpoint shows that the store came back after it left.
    fn review_departure(&mut self) -> Change {
        let Some(left) = self.left else {
            return Change::None;
        };
        if self.contact == Contact::SawLeave {
            // Whatever it has done since, it has been out of this node's reach all along.
            self.mark_left();
            return Change::None;
        }
        // Every session signs a checkpoint, so other nodes often have a slightly later one.
        let Checkpoint { run, time, .. } = self.newest.checkpoint;
        let latest_ms = left
            .time
            .as_millis()
            .saturating_add(SIGNED_BEFORE_LEAVING_MS);
        // If its clock was set back meanwhile, the times say nothing.
        if run == left.run && time.as_millis() <= latest_ms && !left.time.is_far_ahead_of(time) {
            return Change::None;
        }
        self.left = None;
        Change::Standing
    }

    /// The store has presented `heard` in a session.
    pub(super) fn visit(&mut self, heard: &Heard) -> Change {
        let run = heard.checkpoint.run;
        let version = heard.version();
        let is_same_process = heard.signed.is_some() && run == self.newest.checkpoint.run;
        if version.position < self.newest.version().position && !is_same_process {
            // A rolled-back copy does not answer for the store whose id it still has.
            return Change::None;
        }
        if !matches!(self.contact, Contact::Visiting { run: known, .. } if known == run) {
            self.contact = Contact::Visiting { run, version };
        }
        let had_ended = self.has_ended();
        self.left = None;
        self.lost = None;
        if had_ended {
            Change::Standing
        } else {
            Change::None
        }
    }

    pub(super) fn leave(&mut self) -> Change {
        if !self.is_visiting() {
            return Change::None;
        }
        self.contact = Contact::SawLeave;
        self.mark_left();
        Change::Standing
    }

    pub(super) fn mark_left(&mut self) {
        let Checkpoint { run, time, .. } = self.newest.checkpoint;
        self.left = Some(Departure { run, time });
    }

    pub(super) fn lose_contact(&mut self) {
        self.contact = Contact::None;
    }

    pub(super) fn declare_lost(&mut self) {
        self.lost = Some(self.newest.version());
    }

    pub(super) fn cover(&mut self, heard: &Heard) -> Change {
        if self
            .covered
            .is_some_and(|covered| covered.version > heard.version())
        {
            return Change::None;
        }
        let position = self.covered.map(|covered| covered.version.position);
        self.covered = Some(Covered {
            version: heard.version(),
            time: heard.time(),
        });
        if let Some(until) = heard.checkpoint.complete_until {
            // The signer's clock may be ahead. This time may be early, but never late (`CMP-44`).
            self.complete_until = Some(until.min(heard.at));
        }
        if self.newest_covered().is_some() {
            self.earlier = None;
        }
        if position == Some(heard.version().position) {
            Change::None
        } else {
            Change::Progress
        }
    }

    /// Adopts what a covered checkpoint says of this store. Returns `None` if that is nothing new.
    pub(super) fn inherit(&mut self, cover: &Cover) -> Option<Change> {
        let reaches_newest = cover.version >= self.newest.version();
        // Another archive's report that this store left or was lost is stale if we know a later
        // checkpoint, or are in contact with the store ourselves.
        let is_last_word = reaches_newest && !self.is_visiting();
        if cover.sequel == Sequel::Lost {
            if !is_last_word || self.is_lost() {
                return None;
            }
            self.declare_lost();
            return Some(Change::Standing);
        }
        let included = self
            .uncovered()
            .find(|heard| heard.version() <= cover.version);
        let mut change = included.cloned().map(|heard| self.cover(&heard));
        if !reaches_newest && !self.covers_version(cover.version) {
            self.covered = Some(Covered {
                version: cover.version,
                time: cover.time.min(self.newest.at),
            });
            change = Some(Change::Progress);
        }
        if cover.sequel == Sequel::Left && is_last_word && self.left.is_none() {
            self.mark_left();
            change = Some(Change::Standing);
        }
        change
    }

    pub(super) fn forget_future(&mut self, now: Timestamp) {
        for heard in std::iter::once(&mut self.newest).chain(&mut self.earlier) {
            if heard.time().is_far_ahead_of(now) {
                heard.at = Timestamp::default();
            }
        }
        if let Some(covered) = &mut self.covered
            && covered.time.is_far_ahead_of(now)
        {
            covered.time = Timestamp::default();
        }
        self.complete_until
            .take_if(|until| until.is_far_ahead_of(now));
    }

    /// Returns whether anything was covered.
    pub(super) fn forget_coverage(&mut self) -> bool {
        self.complete_until = None;
        self.covered.take().is_some()
    }

    /// What this node's own checkpoint says of the store.
    pub(super) fn covers(&self) -> impl Iterator<Item = Cover> {
        let (node, store) = self.newest.key();
        let has_left = self.has_ended() && self.newest_covered().is_some();
        let held = self.covered.map(|Covered { version, time }| Cover {
            node,
            store,
            version,
            time,
            sequel: if has_left { Sequel::Left } else { Sequel::Open },
        });
        let given_up = self.lost.map(|version| Cover {
            node,
            store,
            version,
            time: Timestamp::default(),
            sequel: Sequel::Lost,
        });
        held.into_iter().chain(given_up)
    }

    /// Whether this store's newest checkpoint knows of `other`.
    pub(super) fn lists(&self, other: &Self) -> bool {
        let mut covers = self.newest.other_stores();
        let (node, store) = other.newest.key();
        covers.any(|cover| cover.node == node && have_one_origin(cover.store, store))
    }

    /// Whether this is a copy of the store that `cover` names, and `cover` describes exactly its
    /// newest checkpoint. A later version would prove nothing, since it may be the original's.
    pub(super) fn is_copy_listed_by(&self, cover: &Cover) -> bool {
        let Checkpoint { store, time, .. } = self.newest.checkpoint;
        // A cover of a lost store has no time.
        let is_same_time = cover.sequel == Sequel::Lost || cover.time == time;
        have_one_origin(cover.store, store)
            && cover.version == self.newest.version()
            && is_same_time
    }

    /// Newest first.
    pub(super) fn checkpoints(&self) -> impl Iterator<Item = &Heard> {
        std::iter::once(&self.newest).chain(&self.earlier)
    }

    pub(super) fn uncovered(&self) -> impl Iterator<Item = &Heard> {
        self.checkpoints()
            .filter(|heard| !self.covers_version(heard.version()))
    }

    pub(super) const fn newest(&self) -> &Heard {
        &self.newest
    }

    pub(super) fn newest_covered(&self) -> Option<&Heard> {
        self.covers_version(self.newest.version())
            .then_some(&self.newest)
    }

    pub(super) fn entries(&self) -> u64 {
        self.newest.checkpoint.set.count()
    }

    /// The log positions that hold no entry. Text that is filled in leaves one (`CMP-43`).
    pub(super) fn vacated(&self) -> u64 {
        self.newest
            .version()
            .position
            .saturating_sub(self.entries())
    }

    pub(super) fn covered_position(&self) -> u64 {
        self.covered.map_or(0, |covered| covered.version.position)
    }

    /// The start of 1970 if nothing is covered.
    pub(super) fn covered_time(&self) -> Timestamp {
        self.covered.map(|covered| covered.time).unwrap_or_default()
    }

    pub(super) const fn complete_until(&self) -> Option<Timestamp> {
        self.complete_until
    }

    pub(super) const fn is_visiting(&self) -> bool {
        matches!(self.contact, Contact::Visiting { .. })
    }

    pub(super) const fn has_ended(&self) -> bool {
        self.left.is_some() || self.lost.is_some()
    }

    /// Whether everything that it has announced was given up.
    pub(super) fn is_lost(&self) -> bool {
        self.lost >= Some(self.newest.version())
    }

    fn covers_version(&self, version: Version) -> bool {
        self.covered
            .is_some_and(|covered| covered.version >= version)
    }
}

/// The id for one run of a store. Every node derives the same. Its first half is the store's.
pub(super) fn copy_id(store: StoreId, run: u64) -> StoreId {
    let mut id = *store.as_bytes();
    id[8..].copy_from_slice(&run.to_be_bytes());
    StoreId::from_bytes(id)
}

/// The run in an id that [`copy_id`] has made.
pub(super) fn run_of_copy(store: StoreId) -> u64 {
    let mut run = [0; 8];
    run.copy_from_slice(&store.as_bytes()[8..]);
    u64::from_be_bytes(run)
}

/// Whether two ids are equal, or one is of a copy of the other ([`Heard::as_of_a_copy`]).
fn have_one_origin(one: StoreId, other: StoreId) -> bool {
    one.as_bytes()[..8] == other.as_bytes()[..8]
}
