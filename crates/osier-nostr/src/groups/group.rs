//! The state of one group (`GRP-1`, `GRP-202`).
//!
//! It is that of its newest branch. Several branches are current only if two nodes both believed
//! that they decide. The more private reading then wins.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::NodeId;
use strum::{AsRefStr, EnumString, VariantArray};

use super::{
    accepted::Accepted,
    branch::{self, Branch},
    kind, limit,
    record::{Record, Slot},
    tag,
};
use crate::{
    event::Event,
    key::{EventId, PublicKey},
    kind::EventKind,
    tag::Tag,
    time::Seconds,
};

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Group {
    /// Replaced ones are kept, because a late record makes them current again.
    branches: BTreeMap<Box<str>, Branch>,
    /// The names of those that no other has replaced, latest generation first.
    heads: Vec<Box<str>>,
    pub(super) accepted: Accepted,
}

/// Each role has the rights of those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, AsRefStr, EnumString)]
#[strum(serialize_all = "lowercase")]
pub(super) enum Role {
    Member,
    Moderator,
    Admin,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, AsRefStr, EnumString, VariantArray)]
#[strum(serialize_all = "lowercase")]
pub(super) enum Flag {
    /// Only members read messages.
    Private,
    /// Only members write.
    Restricted,
    /// Only members read metadata.
    Hidden,
    /// Joining takes an invite.
    Closed,
}

impl Group {
    /// Returns whether the state may have changed.
    pub(super) fn merge(&mut self, record: &Record<'_>) -> bool {
        let branch = self.branches.entry(record.branch.into()).or_default();
        if !branch.merge(record) {
            return false;
        }
        // A reference names a branch as it was at one moment. A late record changes that branch's
        // digest and so makes it current again, which is why all heads are computed afresh.
        self.heads.clear();
        for (name, branch) in &self.branches {
            let is_replaced = self.branches.len() > 1 && {
                let reference = branch.reference(name);
                self.branches
                    .values()
                    .any(|other| other.replaces(&reference))
            };
            if !is_replaced {
                self.heads.push(name.clone());
            }
        }
        true
    }

    fn heads(&self) -> impl Iterator<Item = &Branch> {
        self.heads.iter().filter_map(|name| self.branches.get(name))
    }

    /// The branch that `node` can go on writing: its own, if no other is current and no wrong clock
    /// has dated it ahead.
    pub(super) fn writable(&self, node: NodeId, now: Seconds) -> Option<(&str, &Branch)> {
        let [name] = &self.heads[..] else {
            return None;
        };
        let branch = self.branches.get(name)?;
        let is_ahead = branch.newest() > now.after(2 * limit::RECORD_LEAD_S);
        (branch::is_written_by(name, node) && !is_ahead).then_some((name, branch))
    }

    pub(super) fn next_generation(&self) -> u64 {
        let latest = self.branches.keys().next();
        latest
            .map_or(0, |name| branch::generation(name))
            .saturating_add(1)
    }

    /// The slots of a branch that has this state and replaces all known ones.
    pub(super) fn copy(&self) -> BTreeMap<Slot, Vec<Tag>> {
        let mut slots = BTreeMap::new();
        for slot in self.slots() {
            let value = match slot {
                Slot::Metadata => self.metadata(),
                _ => self.value(slot).map(<[Tag]>::to_vec),
            };
            slots.extend(value.map(|value| (slot.clone(), value)));
        }
        if !self.branches.is_empty() {
            let known = self.branches.iter();
            slots.insert(
                Slot::Base,
                known.map(|(name, branch)| branch.reference(name)).collect(),
            );
        }
        slots
    }

    fn slots(&self) -> BTreeSet<&Slot> {
        self.heads().flat_map(Branch::slots).collect()
    }

    /// What counts towards the limits.
    pub(super) fn records(&self) -> usize {
        if self.is_deleted() {
            return 0;
        }
        let largest = self.heads().map(|head| head.slots().len()).max();
        largest.unwrap_or(0)
    }

    pub(super) fn value(&self, slot: &Slot) -> Option<&[Tag]> {
        let leading = self.heads().next()?.value(slot);
        match slot {
            _ if self.heads.len() == 1 => leading,
            Slot::Member(_) => self.weakest_role(slot, leading),
            // An invite counts only if all current branches agree on it.
            Slot::Invite(_) if self.heads().any(|head| head.value(slot) != leading) => None,
            _ => leading,
        }
    }

    /// A key is a member only if the same request has admitted it in all branches. Otherwise an admin
    /// whom one branch has removed may have added it in another. Public groups that older releases
    /// created twice keep the members that they had.
    fn weakest_role<'g>(&'g self, slot: &Slot, leading: Option<&[Tag]>) -> Option<&'g [Tag]> {
        let known = self.heads().filter_map(|head| head.value(slot));
        let weakest = known.min_by_key(|value| (role_in(value), value.is_empty()))?;
        let is_in_all = self.heads().all(|head| {
            let value = head.value(slot);
            value.is_some_and(|value| field(value, ADMITTED) == field(weakest, ADMITTED))
        });
        let is_kept = leading.is_some() && self.next_generation() == 1 && !self.is_confidential();
        (is_in_all || is_kept || role_in(weakest).is_none()).then_some(weakest)
    }

    /// The value of a member's slot. A change of role keeps the request that admitted the key. The
    /// creator has none, so that creating a group on two nodes does not lock it out.
    pub(super) fn membership(&self, key: PublicKey, role: Role, request: &Event) -> Vec<Tag> {
        let mut value = vec![tag("role", &[role.as_ref()])];
        if self.role(key).is_some() {
            let present = self.value(&Slot::Member(key)).unwrap_or_default();
            value.extend(present.iter().filter(|tag| tag.name() == ADMITTED).cloned());
        } else if request.kind() != kind::CREATE_GROUP {
            value.push(request_tag(ADMITTED, request));
        }
        value
    }

    /// The value of [`Slot::Cleared`] after a request has set this metadata, if that clears a flag.
    pub(super) fn cleared_by(&self, metadata: &[Tag], request: &Event) -> Option<Vec<Tag>> {
        let before = self.value(&Slot::Cleared).unwrap_or_default();
        let mut after = before.to_vec();
        for flag in self.flags() {
            if metadata.iter().all(|tag| tag.name() != flag.name()) {
                after.retain(|tag| tag.name() != flag.name());
                after.push(request_tag(flag.name(), request));
            }
        }
        (after != before).then_some(after)
    }

    /// Whether the branches differ in the request that cleared the flag. The admin who sent one may
    /// have been removed in another branch.
    fn is_disputed(&self, flag: Flag) -> bool {
        let mut requests = self
            .heads()
            .map(|head| field(head.value(&Slot::Cleared)?, flag.as_ref()));
        let first = requests.next();
        requests.any(|request| Some(request) != first)
    }

    pub(super) fn is_deleted(&self) -> bool {
        let mut branches = self.branches.values();
        branches.any(|branch| branch.value(&Slot::Deleted).is_some())
    }

    /// All flags count as set until the metadata has synced (`GRP-202`).
    pub(super) fn is(&self, flag: Flag) -> bool {
        let is_set = |head: &Branch| {
            let metadata = head.value(&Slot::Metadata);
            metadata.is_none_or(|tags| tags.iter().any(|tag| tag.name() == flag.as_ref()))
        };
        if self.heads.is_empty() || self.heads().any(is_set) || self.is_disputed(flag) {
            return true;
        }
        // Clients from before this flag mean it by the other two (`GRP-203`).
        flag == Flag::Restricted && self.is(Flag::Private) && self.is(Flag::Closed)
    }

    pub(super) fn is_confidential(&self) -> bool {
        self.is(Flag::Private) || self.is(Flag::Hidden)
    }

    pub(super) fn flags(&self) -> impl Iterator<Item = Tag> {
        let set = Flag::VARIANTS.iter().filter(|flag| self.is(**flag));
        set.map(|flag| tag(flag.as_ref(), &[]))
    }

    /// The fields, with all flags that apply.
    pub(super) fn metadata(&self) -> Option<Vec<Tag>> {
        let mut tags = self
            .heads()
            .find_map(|head| head.value(&Slot::Metadata))?
            .to_vec();
        for flag in self.flags() {
            if tags.iter().all(|tag| tag.name() != flag.name()) {
                tags.push(flag);
            }
        }
        Some(tags)
    }

    pub(super) fn supports(&self, kind: EventKind) -> bool {
        let metadata = self.value(&Slot::Metadata).unwrap_or_default();
        let kinds = metadata.iter().find(|tag| tag.name() == "supported_kinds");
        kinds.is_none_or(|tag| tag.strings().any(|number| number.parse() == Ok(kind.get())))
    }

    pub(super) fn role(&self, key: PublicKey) -> Option<Role> {
        role_in(self.value(&Slot::Member(key))?)
    }

    pub(super) fn members(&self) -> impl Iterator<Item = (PublicKey, Role)> {
        let slots = self.heads().take(1).flat_map(Branch::slots);
        slots.filter_map(|slot| match slot {
            Slot::Member(key) => Some((*key, self.role(*key)?)),
            _ => None,
        })
    }

    /// The event that created an invite, unless that was revoked, or made before `key` was removed
    /// (`GRP-208`).
    pub(super) fn invite(&self, slot: &Slot, key: PublicKey) -> Option<EventId> {
        let invite = self.value(slot)?;
        let removed_at = self.value(&Slot::Member(key)).and_then(serial_in);
        let is_newer = removed_at < Some(serial_in(invite).unwrap_or(0));
        if !is_newer {
            return None;
        }
        EventId::from_hex(field(invite, "invite")?)
    }

    /// Invites are numbered, which orders them against removals within one second.
    pub(super) fn last_serial(&self) -> u64 {
        let invites = self.heads().flat_map(Branch::invites);
        invites.filter_map(serial_in).max().unwrap_or(0)
    }

    /// Whether an older release may have accepted the request. It kept no record of that.
    pub(super) fn may_predate_records(&self, request: &Event) -> bool {
        let mut old = self
            .branches
            .iter()
            .filter(|(name, _)| branch::generation(name) == 0);
        old.any(|(_, branch)| request.created_at() <= branch.newest().after(limit::RECORD_LEAD_S))
    }
}

pub(super) fn serial_tag(serial: u64) -> Tag {
    tag("serial", &[&serial.to_string()])
}

fn request_tag(name: &str, request: &Event) -> Tag {
    tag(
        name,
        &[&format!("{:032x}", branch::short_id(&request.id()))],
    )
}

fn serial_in(value: &[Tag]) -> Option<u64> {
    field(value, "serial")?.parse().ok()
}

fn role_in(value: &[Tag]) -> Option<Role> {
    field(value, "role")?.parse().ok()
}

fn field<'t>(value: &'t [Tag], name: &str) -> Option<&'t str> {
    value.iter().find(|tag| tag.name() == name)?.value()
}

const ADMITTED: &str = "admitted";
