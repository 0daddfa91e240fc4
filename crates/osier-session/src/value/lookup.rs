//! Chooses which of a subject's values an answer has (`VAL-7`).
//!
//! A provider, a complete node and a reader who combines several answers all choose here, so they agree.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, btree_map},
};

use osier_core::{EntryHash, Item, MemberId, NodeId, SetSum, SubjectId, ValueContent, WireEntry};
use osier_view::{Mark, Members, ValueRow, View, ViewError};
use serde::{Deserialize, Serialize};

use super::{
    Labelled, ValueSet,
    share::{Candidate, share},
};
use crate::{
    excerpt::trusted,
    limit::{
        FAVOURED_VALUES, MESSAGE_VALUES, OUTDATED_BYTES_DIVISOR, SUBJECT_VALUES, ValueQuota,
        WITHHELD_LABELS_COUNTED_MAX,
    },
    refresh::Digest,
    transfer::damaged,
};

/// The newest values of a subject. The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValueQuery {
    pub subject: SubjectId,
    /// Only the values of these devices' members, ascending. In wire version 9, only those of the devices.
    pub members: Option<Vec<NodeId>>,
    /// Only those at or before this mark.
    pub upto: Option<Mark>,
    pub limit: u32,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lookup {
    pub subject: SubjectId,
    /// The devices whose values are read.
    pub members: Option<Vec<NodeId>>,
    pub upto: Option<Mark>,
    quota: ValueQuota,
    message_author: Option<NodeId>,
    /// The member of each has a quota of its own, so that no crowd hides its values.
    favoured: Vec<NodeId>,
    counts_erased_bytes: bool,
}

type Read<'a> = &'a mut dyn FnMut(&ValueRow) -> Result<Labelled, ViewError>;

/// Spares a second read of the entries that are chosen, and keeps no more than an answer could have.
struct Reader<'a> {
    read: Read<'a>,
    kept: BTreeMap<Mark, Labelled>,
    bytes: usize,
}

/// The candidates that share one quota.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    favoured: Option<MemberId>,
    /// The other entries are cleared, retracted or replaced. They outdate what another archive may send.
    is_current: bool,
}

impl ValueQuery {
    /// The same query, with every device of its members named.
    #[must_use]
    pub fn with_all_devices(&self, members: &dyn Members) -> Self {
        let mut query = self.clone();
        if let Some(named) = &mut query.members {
            let all = named
                .iter()
                .flat_map(|device| members.devices(members.member(*device)));
            let all: BTreeSet<NodeId> = all.collect();
            *named = all.into_iter().collect();
        }
        query
    }
}

impl Lookup {
    pub fn of_query(query: &ValueQuery) -> Self {
        Self {
            subject: query.subject,
            members: query.members.clone(),
            upto: query.upto,
            quota: ValueQuota {
                values: query.limit.min(SUBJECT_VALUES.values),
                bytes: SUBJECT_VALUES.bytes,
            },
            message_author: None,
            favoured: Vec::new(),
            counts_erased_bytes: false,
        }
    }

    /// The values that a timeline shows with a message.
    pub fn of_message(hash: EntryHash, author: NodeId, reader: NodeId) -> Self {
        Self {
            subject: SubjectId::of_message(hash),
            members: None,
            upto: None,
            quota: MESSAGE_VALUES,
            message_author: Some(author),
            favoured: vec![author, reader],
            counts_erased_bytes: false,
        }
    }

    /// The same for only one device, and on all pages.
    #[must_use]
    pub fn only_of(mut self, device: NodeId) -> Self {
        let is_named = self.members.is_none_or(|named| named.contains(&device));
        self.members = Some(Vec::from_iter(is_named.then_some(device)));
        self.upto = None;
        self.quota = SUBJECT_VALUES;
        self
    }

    /// For a client of release 0.3.0, which counts erased content towards the size of an answer that it accepts.
    #[must_use]
    pub(crate) const fn counting_erased_bytes(mut self) -> Self {
        self.counts_erased_bytes = true;
        self
    }

    pub fn admits(&self, author: NodeId, members: &dyn Members) -> bool {
        let is_its = |named: &NodeId| members.are_one_member(*named, author);
        self.members
            .as_ref()
            .is_none_or(|named| named.iter().any(is_its))
    }

    pub fn favours(&self, author: NodeId, members: &dyn Members) -> bool {
        let mut favoured = self.favoured.iter();
        favoured.any(|device| members.are_one_member(*device, author))
    }

    pub const fn limit(&self) -> usize {
        self.quota.values as usize
    }

    pub(crate) fn size_of(&self, value: &Labelled) -> usize {
        if self.counts_erased_bytes {
            value.entry().size()
        } else {
            value.size()
        }
    }

    /// The answer for a subject without values.
    pub fn nothing(&self) -> ValueSet {
        ValueSet {
            message_author: self.message_author,
            ..ValueSet::default()
        }
    }

    /// Scans the index of the subject, and reads only the entries that it needs to choose.
    pub fn read(&self, view: &dyn View, members: &dyn Members) -> Result<ValueSet, ViewError> {
        let mut rows = Vec::new();
        // No name has this hash, and the store lists the entries without a label under it.
        if self.subject == SubjectId::UNKNOWN {
            return Ok(self.nothing());
        }
        let mut collect = |row| {
            rows.push(row);
            true
        };
        match &self.members {
            None => view.values(&self.subject, None, &mut collect)?,
            Some(devices) => {
                for device in devices {
                    view.values(&self.subject, Some(device), &mut collect)?;
                }
            }
        }
        self.choose(rows, members, &mut |row| read_value(view, row))
    }

    /// Takes those of `rows` that fit.
    pub fn choose(
        &self,
        mut rows: Vec<ValueRow>,
        members: &dyn Members,
        read: Read<'_>,
    ) -> Result<ValueSet, ViewError> {
        rows.sort_unstable_by_key(|row| Reverse(row.mark));
        let mut candidates = Vec::new();
        for row in rows {
            let member = members.member(row.mark.author());
            candidates.push(Candidate { row, member });
        }
        let mut reader = Reader::new(read);
        let successors = successors_on_other_devices(&candidates, &mut reader)?;
        let is_current = |row: &ValueRow| row.is_standing && !successors.contains_key(&row.mark);
        let chosen = self.fit(&candidates, members, &is_current, &mut reader)?;

        let mut set = self.nothing();
        let mut omitted = SetSum::EMPTY;
        let mut outdated = None;
        for Candidate { row, .. } in &candidates {
            // Without its successor, a replaced value would seem to be current.
            let successor = successors.get(&row.mark);
            if chosen.contains(&row.mark) && successor.is_none_or(|mark| chosen.contains(mark)) {
                set.merge(reader.read(row)?);
            } else if is_current(row) {
                omitted.insert(&row.mark.hash());
                set.older = set.older.or(self.is_on_page(row).then_some(row.mark));
            } else {
                outdated.get_or_insert(row.mark.min(self.upto.unwrap_or(row.mark)));
            }
        }
        set.omitted = omitted.count();
        if set.omitted == 0 {
            set.older = outdated;
        }
        set.omitted_digest = (!set.is_whole()).then(|| Digest::of(&omitted));
        Ok(set)
    }

    fn fit(
        &self,
        candidates: &[Candidate],
        members: &dyn Members,
        is_current: &dyn Fn(&ValueRow) -> bool,
        reader: &mut Reader<'_>,
    ) -> Result<BTreeSet<Mark>, ViewError> {
        let favoured: Vec<MemberId> = self
            .favoured
            .iter()
            .map(|node| members.member(*node))
            .collect();
        let mut groups: BTreeMap<Group, Vec<Candidate>> = BTreeMap::new();
        for candidate in candidates.iter().filter(|one| self.is_on_page(&one.row)) {
            let group = Group {
                favoured: Some(candidate.member).filter(|member| favoured.contains(member)),
                is_current: is_current(&candidate.row),
            };
            groups.entry(group).or_default().push(*candidate);
        }
        let mut chosen = BTreeSet::new();
        for (group, mut candidates) in groups {
            let mut quota = group.favoured.map_or(self.quota, |_| FAVOURED_VALUES);
            if !group.is_current {
                quota.bytes /= OUTDATED_BYTES_DIVISOR;
            }
            if self.wants_only_the_newest() {
                candidates.truncate(self.limit());
            }
            let mut size_of = |row: &ValueRow| Ok(self.size_of(&reader.read(row)?));
            let fitting = share(&candidates, quota, &mut size_of)?;
            chosen.extend(fitting.iter().map(|candidate| candidate.row.mark));
        }
        Ok(chosen)
    }

    /// An application that sets a limit pages through a list, and expects no gaps in a page.
    const fn wants_only_the_newest(&self) -> bool {
        self.message_author.is_none() && self.quota.values < SUBJECT_VALUES.values
    }

    fn is_on_page(&self, row: &ValueRow) -> bool {
        self.upto.is_none_or(|upto| row.mark <= upto)
    }
}

impl<'a> Reader<'a> {
    fn new(read: Read<'a>) -> Self {
        Self {
            read,
            kept: BTreeMap::new(),
            bytes: 0,
        }
    }

    fn read(&mut self, row: &ValueRow) -> Result<Labelled, ViewError> {
        if let Some(kept) = self.kept.get(&row.mark) {
            return Ok(kept.clone());
        }
        let value = (self.read)(row)?;
        if self.bytes < SUBJECT_VALUES.bytes {
            self.bytes += value.size();
            self.kept.insert(row.mark, value.clone());
        }
        Ok(value)
    }
}

/// For each entry whose key its member has set or cleared later in another slot, the latest such entry (`CLO-9`).
/// Slots differ between devices, so this reads the keys, but only of the members that have written on several.
fn successors_on_other_devices(
    newest_first: &[Candidate],
    reader: &mut Reader<'_>,
) -> Result<BTreeMap<Mark, Mark>, ViewError> {
    let mut devices = BTreeMap::new();
    let mut with_several = BTreeSet::new();
    for Candidate { row, member } in newest_first {
        if *devices.entry(*member).or_insert(row.mark.author()) != row.mark.author() {
            with_several.insert(*member);
        }
    }
    let mut latest = BTreeMap::new();
    let mut successors = BTreeMap::new();
    for Candidate { row, member } in newest_first {
        if with_several.contains(member)
            && let Some(content) = reader.read(row)?.content()
        {
            match latest.entry((*member, content.key)) {
                btree_map::Entry::Vacant(place) => _ = place.insert(row.mark),
                btree_map::Entry::Occupied(later) => _ = successors.insert(row.mark, *later.get()),
            }
        }
    }
    Ok(successors)
}

/// The values that a store holds without their label (`VAL-6`).
pub fn withheld_labels(view: &dyn View) -> Result<u64, ViewError> {
    let mut count = 0;
    view.values(&SubjectId::UNKNOWN, None, &mut |_| {
        count += 1;
        count < WITHHELD_LABELS_COUNTED_MAX
    })?;
    Ok(count)
}

/// Any member can pass an entry on without its content, and give any reason (`CMP-43`). Only the index
/// knows whether it was retracted, so the reason is set from there.
fn read_value(view: &dyn View, row: &ValueRow) -> Result<Labelled, ViewError> {
    let hash = row.mark.hash();
    let mut entry = trusted(view.entry(&hash)?.ok_or_else(|| damaged(&hash))?)?;
    if row.is_standing && !entry.has_all_text() {
        let mut items = entry.items().to_vec();
        if let Some(content) = items.get_mut(usize::from(ValueContent::ITEM)) {
            *content = Item::Dropped(content.hash());
        }
        let header = entry.header_bytes().clone();
        entry = trusted(WireEntry::from_parts(header, &entry.signature(), items))?;
    }
    Labelled::new(entry).ok_or_else(|| damaged(&hash))
}
