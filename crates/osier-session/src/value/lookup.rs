//! Chooses which of a subject's values an answer has (`VAL-7`).
//!
//! A provider, a complete node and a reader who combines several answers all choose here, so they agree.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use osier_core::{EntryHash, Item, MemberId, NodeId, SetSum, SubjectId, ValueContent, WireEntry};
use osier_view::{Mark, Members, ValueRow, View, ViewError};
use serde::{Deserialize, Serialize};

use super::{
    Labelled, ValueSet,
    reactions::count_omitted,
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

/// The latest entries of a subject's slots, newest first.
struct Slots<'a> {
    rows: &'a [ValueRow],
    read: Read<'a>,
    /// Spares a second read of the entries that are chosen. It has no more bytes than an answer.
    kept: Vec<Option<Labelled>>,
    kept_bytes: usize,
}

/// The candidates that share one quota.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    /// The place of their member among the favoured.
    favoured: Option<usize>,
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

    #[must_use]
    pub(crate) fn within(mut self, bytes: usize) -> Self {
        self.quota.bytes = self.quota.bytes.min(bytes);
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
        let (mut set, omitted) = self.divide(rows, members, &mut |row| read_value(view, row))?;
        if self.message_author.is_some() {
            set.omitted_reactions = count_omitted(view, &set, &omitted)?;
        }
        Ok(set)
    }

    /// Takes those of `rows` that fit.
    pub fn choose(
        &self,
        rows: Vec<ValueRow>,
        members: &dyn Members,
        read: Read<'_>,
    ) -> Result<ValueSet, ViewError> {
        Ok(self.divide(rows, members, read)?.0)
    }

    /// Also returns the current values that it leaves out.
    fn divide(
        &self,
        mut rows: Vec<ValueRow>,
        members: &dyn Members,
        read: Read<'_>,
    ) -> Result<(ValueSet, Vec<ValueRow>), ViewError> {
        rows.sort_unstable_by_key(|row| Reverse(row.mark));
        let mut candidates = Vec::new();
        for (rank, row) in rows.iter().enumerate() {
            let member = members.member(row.mark.author());
            candidates.push(Candidate { rank, member });
        }
        let mut slots = Slots::new(&rows, read);
        let successors = successors_on_other_devices(&candidates, &mut slots)?;
        let is_current = |rank: usize| rows[rank].is_standing && !successors.contains_key(&rank);
        let fits = self.fit(&candidates, members, &is_current, &mut slots)?;

        let mut set = self.nothing();
        let mut omitted = Vec::new();
        let mut outdated = None;
        for (rank, row) in rows.iter().enumerate() {
            // Without its successor, a replaced value would seem to be current.
            if fits[rank]
                && successors
                    .get(&rank)
                    .is_none_or(|successor| fits[*successor])
            {
                set.merge(slots.read(rank)?);
            } else if is_current(rank) {
                omitted.push(*row);
                if set.older.is_none() && self.is_on_page(row) {
                    set.older = Some(row.mark);
                }
            } else if outdated.is_none() {
                outdated = Some(self.upto.map_or(row.mark, |upto| upto.min(row.mark)));
            }
        }
        let sum: SetSum = omitted.iter().map(|row| row.mark.hash()).collect();
        set.omitted = sum.count();
        if set.omitted == 0 {
            set.older = outdated;
        }
        set.omitted_digest = (!set.is_whole()).then(|| Digest::of(&sum));
        Ok((set, omitted))
    }

    /// Whether each candidate has room.
    fn fit(
        &self,
        candidates: &[Candidate],
        members: &dyn Members,
        is_current: &dyn Fn(usize) -> bool,
        slots: &mut Slots<'_>,
    ) -> Result<Vec<bool>, ViewError> {
        let favoured: Vec<MemberId> = self
            .favoured
            .iter()
            .map(|node| members.member(*node))
            .collect();
        let mut groups: BTreeMap<Group, Vec<Candidate>> = BTreeMap::new();
        for candidate in candidates {
            if self.is_on_page(&slots.rows[candidate.rank]) {
                let group = Group {
                    favoured: favoured
                        .iter()
                        .position(|member| *member == candidate.member),
                    is_current: is_current(candidate.rank),
                };
                groups.entry(group).or_default().push(*candidate);
            }
        }
        let mut fits = vec![false; candidates.len()];
        for (group, mut candidates) in groups {
            let mut quota = group.favoured.map_or(self.quota, |_| FAVOURED_VALUES);
            if !group.is_current {
                quota.bytes /= OUTDATED_BYTES_DIVISOR;
            }
            if self.wants_only_the_newest() {
                candidates.truncate(self.limit());
            }
            let mut size_of = |candidate: Candidate| Ok(self.size_of(&slots.read(candidate.rank)?));
            for chosen in share(&candidates, quota, &mut size_of)? {
                fits[chosen.rank] = true;
            }
        }
        Ok(fits)
    }

    /// An application that sets a limit pages through a list, and expects no gaps in a page.
    const fn wants_only_the_newest(&self) -> bool {
        self.message_author.is_none() && self.quota.values < SUBJECT_VALUES.values
    }

    fn is_on_page(&self, row: &ValueRow) -> bool {
        self.upto.is_none_or(|upto| row.mark <= upto)
    }
}

impl<'a> Slots<'a> {
    fn new(rows: &'a [ValueRow], read: Read<'a>) -> Self {
        Self {
            rows,
            read,
            kept: Vec::new(),
            kept_bytes: 0,
        }
    }

    fn read(&mut self, rank: usize) -> Result<Labelled, ViewError> {
        if let Some(Some(kept)) = self.kept.get(rank) {
            return Ok(kept.clone());
        }
        let value = (self.read)(&self.rows[rank])?;
        if self.kept_bytes < SUBJECT_VALUES.bytes {
            self.kept_bytes += value.size();
            self.kept.resize(self.kept.len().max(rank + 1), None);
            self.kept[rank] = Some(value.clone());
        }
        Ok(value)
    }
}

/// For each entry whose key its member has set or cleared later in another slot, the rank of the latest such entry
/// (`CLO-9`). Slots differ between devices, so this reads the keys, but only of the members that have written on several.
fn successors_on_other_devices(
    candidates: &[Candidate],
    slots: &mut Slots<'_>,
) -> Result<BTreeMap<usize, usize>, ViewError> {
    let with_several = members_with_several_devices(candidates, slots.rows);
    let mut latest = BTreeMap::new();
    let mut successors = BTreeMap::new();
    for Candidate { rank, member } in candidates {
        if with_several.contains(member)
            && let Some(content) = slots.read(*rank)?.content()
        {
            let successor = *latest.entry((*member, content.key)).or_insert(*rank);
            if successor != *rank {
                successors.insert(*rank, successor);
            }
        }
    }
    Ok(successors)
}

fn members_with_several_devices(candidates: &[Candidate], rows: &[ValueRow]) -> BTreeSet<MemberId> {
    let written = || {
        let authors = rows.iter().map(|row| row.mark.author());
        candidates
            .iter()
            .map(|candidate| candidate.member)
            .zip(authors)
    };
    // Most entries are from a first device, which has its member's id. A map of those would be most of the work.
    let linked: BTreeMap<MemberId, NodeId> = written()
        .filter(|(member, device)| member.as_bytes() != device.as_bytes())
        .collect();
    let others =
        written().filter(|(member, device)| linked.get(member).is_some_and(|one| one != device));
    others.map(|(member, _)| member).collect()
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
