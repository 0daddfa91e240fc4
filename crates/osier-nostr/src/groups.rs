//! NIP-29, relay-based groups: <https://github.com/nostr-protocol/nips/blob/master/29.md>.
//!
//! ```text
//!  request -> forward -> decide, on one node -> records, signed by the relay -> log -> observe
//!                           ^                                       (on every node)       |
//!                           '------------ who may write and read; lists <----- state <----'
//! ```
//!
//! The state comes from the relay's records and not from the moderation events, which their authors
//! can backdate or delete. The rules are in `specs/11-groups.md`.
//!
//! | module | purpose |
//! | --- | --- |
//! | `record`, `change` | the signed events that hold the state, and how a request yields them |
//! | `group`, `branch` | the state of one group, and how conflicting copies of it are combined |
//! | `decide` | whether a message or request is accepted |
//! | `decider`, `forward` | which node decides, and the messages by which other nodes ask it |
//! | `read` | who may read an event |
//! | `accepted`, `held`, `foreign` | why an event can be hidden even from members |
//! | `elsewhere` | what a node with groups off hides, and how it learns that it must |
//! | `list` | the events that describe a group to clients |
//! | `kind`, `limit` | constants |

mod accepted;
mod branch;
mod change;
mod decide;
mod decider;
mod elsewhere;
mod foreign;
pub mod forward;
mod group;
mod held;
pub mod kind;
pub mod limit;
mod list;
mod read;
mod record;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard},
};

pub use decide::{Facts, Policy, check_size, only_removes, references};
pub(crate) use elsewhere::is_groupless_record;
pub use elsewhere::{HostedElsewhere, groupless_records};
use group::Flag;
pub use held::HeldBack;
pub use list::ListUpdate;
pub use record::{Removal, is_any_record};

use self::{
    accepted::Acceptance, decider::Term, foreign::ForeignRecords, group::Group, record::Record,
};
use crate::{
    event::Event,
    filter::Filter,
    key::PublicKey,
    kind::EventKind,
    nip::nip70,
    tag::{Letter, Tag},
};

const D: Letter = Letter::new(b'd').expect("a letter");
const H: Letter = Letter::new(b'h').expect("a letter");

/// The groups of one relay. Clones share the state, so a removed member's open subscriptions lose
/// access at once.
#[derive(Debug, Clone)]
pub struct Groups(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    relay: PublicKey,
    state: RwLock<GroupsState>,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct GroupsState {
    groups: BTreeMap<Box<str>, Group>,
    /// The sum of [`Group::records`].
    records: usize,
    changed: BTreeSet<Box<str>>,
    removals: BTreeSet<Removal>,
    foreign: ForeignRecords,
    term: Option<Term>,
    has_own_record: bool,
}

impl GroupsState {
    fn merge(&mut self, record: &Record<'_>) {
        let group = self.groups.entry(record.group.into()).or_default();
        self.records -= group.records();
        if group.merge(record) {
            self.changed.insert(record.group.into());
        }
        self.records += group.records();
    }
}

impl Groups {
    /// Starts without groups, and so hides all group events.
    pub fn new(relay: PublicKey) -> Self {
        let state = RwLock::default();
        Self(Arc::new(Shared { relay, state }))
    }

    pub fn relay(&self) -> PublicKey {
        self.0.relay
    }

    /// Matches the stored events that rebuild the state.
    pub fn record_filter(&self) -> Filter {
        let own = Filter::default().with_authors([self.relay()]);
        own.with_kinds([kind::RECORD])
    }

    pub fn is_record(&self, event: &Event) -> bool {
        event.kind() == kind::RECORD && event.pubkey() == self.relay()
    }

    /// Applies an event if it is a record. Order and repetition do not matter (`GRP-1`).
    pub fn observe(&self, event: &Event) {
        if event.pubkey() != self.relay() {
            return self.observe_foreign(event);
        }
        let state = &mut *self.write();
        if kind::is_list(event.kind()) {
            // It may come from a node that no longer decides, and be wrong.
            let id = group_of(event).filter(|id| state.groups.contains_key(*id));
            state.changed.extend(id.map(Box::from));
        }
        if event.kind() != kind::RECORD {
            return;
        }
        state.has_own_record |= is_any_record(event);
        state.term = state.term.max(Term::parse(event));
        state.removals.extend(Removal::parse(event));
        if let Some(acceptance) = Acceptance::parse(event) {
            let group = state.groups.entry(acceptance.group.into()).or_default();
            group.accepted.insert(&acceptance);
        }
        if let Some(record) = Record::parse(event) {
            state.merge(&record);
        }
    }

    /// The ids of the groups that changed since the last call.
    pub fn take_changed(&self) -> BTreeSet<Box<str>> {
        std::mem::take(&mut self.write().changed)
    }

    /// The removals observed since the last call, for the driver to carry out.
    pub fn take_removals(&self) -> BTreeSet<Removal> {
        std::mem::take(&mut self.write().removals)
    }

    pub fn is_deleted(&self, id: &str) -> bool {
        self.read().groups.get(id).is_some_and(Group::is_deleted)
    }

    /// Whether the event stays on disk when its group is deleted. An earlier branch's metadata does
    /// not, because it has the group's name.
    pub fn outlives_group(&self, event: &Event) -> bool {
        if !self.is_record(event) {
            return event.kind() == kind::DELETE_GROUP;
        }
        Record::parse(event).is_none_or(|record| !record.describes_group())
    }

    /// Whether the event names a group that exists here.
    pub(crate) fn hosts(&self, event: &Event) -> bool {
        let state = self.read();
        event.values("h").any(|id| state.groups.contains_key(id))
    }

    fn read(&self) -> RwLockReadGuard<'_, GroupsState> {
        self.0.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, GroupsState> {
        self.0.state.write().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Compares identity, as part of the settings.
impl PartialEq for Groups {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for Groups {}

/// Whether the rules of groups apply to an event. Depends on no state, so an index can rely on it.
pub fn is_group_event(event: &Event) -> bool {
    let kind = event.kind();
    kind::is_list(kind) || kind::is_management(kind) || event.values("h").next().is_some()
}

/// Whether a group event asks for a change, which only the deciding node makes (`GRP-3`). Chachi
/// revokes an invite with a deletion request that names its code.
pub fn is_request(event: &Event) -> bool {
    let revokes_invite = event.kind() == EventKind::DELETION && has_code(event);
    kind::is_management(event.kind()) || revokes_invite
}

/// Whether the event has an invite code, which only a group's admins may read.
pub fn has_code(event: &Event) -> bool {
    event.values("code").next().is_some()
}

/// The groups of the event that a repost embeds.
fn reposted_groups(repost: &Event) -> Vec<Box<str>> {
    let Some(inner) = nip70::reposted(repost) else {
        return Vec::new();
    };
    let tags = inner.claimed_tags().iter().filter(|tag| tag.name() == "h");
    tags.filter_map(Tag::value).map(Box::from).collect()
}

/// The id of the event's group, if it names exactly one.
pub fn group_of(event: &Event) -> Option<&str> {
    let is_list = kind::is_list(event.kind());
    let mut ids = event.values(if is_list { "d" } else { "h" });
    ids.next().filter(|first| ids.all(|id| id == *first))
}

/// The id of the group that the event creates, edits or lists as one that only members may see.
pub fn described_as_private(event: &Event) -> Option<&str> {
    let mut names = event.tags().iter().map(Tag::name);
    let is_private = kind::DESCRIPTIONS.contains(&event.kind())
        && names.any(|name| matches!(name.parse(), Ok(Flag::Private | Flag::Hidden)));
    group_of(event).filter(|_| is_private)
}

/// Whether the filter is confined to certain groups.
pub(crate) fn names_groups(filter: &Filter) -> bool {
    read::named_groups(filter).is_some()
}

/// Matches a group's events, except its lists.
pub fn timeline_filter(id: &str) -> Filter {
    Filter::default().with_tag(H, [id])
}

/// Matches the lists that say whether these groups are private.
pub fn descriptions_filter<'i>(ids: impl IntoIterator<Item = &'i str>) -> Filter {
    Filter::default()
        .with_kinds([kind::METADATA])
        .with_tag(D, ids)
}

fn group_tag(id: &str) -> Tag {
    tag("h", &[id])
}

fn tag(name: &str, values: &[&str]) -> Tag {
    Tag::new([name].iter().chain(values).copied()).expect("it has a name")
}

#[cfg(test)]
mod tests;
