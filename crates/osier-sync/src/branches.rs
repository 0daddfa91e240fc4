//! What an owner signs again when its own chain has forked (`ENT-243`).
//!
//! After a loss, the owner signs positions that its lost records also have. Every release applies the record at the
//! greatest position, which can be a lost one that a member brings back. So the owner repeats its later decisions above it.

use std::collections::BTreeMap;

use osier_core::{
    Control, Cut, EntryHash, Manifest, NodeId, Seq, SpaceTopic, Timestamp, Writing,
    limit::SPACE_TOPICS_MAX,
};
use osier_session::{Lsn, View, ViewError, stored_entry, tips_of};

/// The owner's control records in chain order, or none if the chain is one unbroken line.
pub(crate) struct Branches<'a> {
    view: &'a dyn View,
    records: Vec<Record>,
}

struct Record {
    seq: Seq,
    hash: EntryHash,
    prev: Option<EntryHash>,
    time: Timestamp,
    arrival: Option<Lsn>,
    control: Control,
}

type List<'a> = (&'a Record, &'a Manifest);

/// A new record that was dated before this would pass for a lost one.
pub fn latest_record_time(view: &dyn View, owner: NodeId) -> Result<Timestamp, ViewError> {
    Ok(Branches::read(view, owner)?.latest_time())
}

impl<'a> Branches<'a> {
    pub(crate) fn read(view: &'a dyn View, owner: NodeId) -> Result<Self, ViewError> {
        let mut records = Vec::new();
        if tips_of(view, owner)?.len() > 1 {
            for hash in view.control_entries()? {
                if let Some(entry) = stored_entry(view, &hash)?
                    && let Some(control) = Control::of(&entry)
                {
                    let header = entry.header();
                    records.push(Record {
                        seq: header.seq(),
                        hash,
                        prev: header.prev(),
                        time: header.time(),
                        arrival: view.place(&hash)?,
                        control,
                    });
                }
            }
        }
        Ok(Self { view, records })
    }

    pub(crate) fn latest_time(&self) -> Timestamp {
        self.records
            .iter()
            .map(|record| record.time)
            .max()
            .unwrap_or_default()
    }

    /// To be written as consecutive entries.
    pub(crate) fn repeats(&self, writing: Writing) -> Result<Vec<Control>, ViewError> {
        let mut lists = Vec::new();
        let mut by_node: BTreeMap<NodeId, Vec<&Record>> = BTreeMap::new();
        for record in &self.records {
            match &record.control {
                Control::Space(manifest) => lists.push((record, manifest)),
                Control::Grant { node, .. } | Control::Revoke { node, .. } => {
                    by_node.entry(*node).or_default().push(record);
                }
                Control::Bucket { .. } | Control::GrantsShared | Control::Cut { .. } => {}
            }
        }
        let mut repeats = Vec::from_iter(self.merged(&lists)?.map(Control::Space));
        for records in by_node.values() {
            if let Some(record) = self.decision_to_repeat(records, &lists)? {
                repeats.extend(self.copy_of(record, writing));
            }
        }
        Ok(repeats)
    }

    /// `records` are about one node.
    fn decision_to_repeat<'r>(
        &self,
        records: &[&'r Record],
        lists: &[List<'_>],
    ) -> Result<Option<&'r Record>, ViewError> {
        let Some(&in_force) = records.last() else {
            return Ok(None);
        };
        if let Some(rival) = self.rival_of(in_force, records)?
            && rival.outranks(in_force)
        {
            return Ok(Some(rival));
        }
        // A space copies a revocation only into the topics that it has heard of (`ENT-231`).
        for (list, _) in lists {
            if in_force.is_revocation()
                && (self.was_lost_at(list, in_force)? || self.was_lost_at(in_force, list)?)
            {
                return Ok(Some(in_force));
            }
        }
        Ok(None)
    }

    /// The last word of the other branches, unless it has been repeated already.
    fn rival_of<'r>(
        &self,
        in_force: &Record,
        records: &[&'r Record],
    ) -> Result<Option<&'r Record>, ViewError> {
        let mut known = Vec::new();
        let mut rivals = Vec::new();
        for &record in records {
            if self.may_precede(record, in_force)? && !self.was_lost_at(record, in_force)? {
                known.push(record);
            } else {
                rivals.push(record);
            }
        }
        let is_repeated = |rival: &Record| {
            known.iter().any(|record| {
                record.time >= rival.time && record.control.leave() == rival.control.leave()
            })
        };
        Ok(rivals
            .into_iter()
            .max_by_key(|rival| rival.time)
            .filter(|rival| !is_repeated(rival)))
    }

    fn copy_of(&self, record: &Record, writing: Writing) -> Vec<Control> {
        let Control::Revoke { node, last } = record.control else {
            return vec![record.control.clone()];
        };
        // Only a person erases, and the other branch may have let more entries in.
        if last.is_none() && writing == Writing::Granted {
            return Control::revocation(node, Cut::default());
        }
        let cut = self.records.iter().find(|before| {
            Some(before.hash) == record.prev && before.control.cut_for(&record.control).is_some()
        });
        cut.into_iter()
            .chain([record])
            .map(|copied| copied.control.clone())
            .collect()
    }

    /// A space's list with the edits of all branches, unless that is the one in force.
    fn merged(&self, lists: &[List<'_>]) -> Result<Option<Manifest>, ViewError> {
        let Some((_, in_force)) = lists.iter().max_by_key(|(_, manifest)| manifest.version())
        else {
            return Ok(None);
        };
        let mut lists = lists.to_vec();
        lists.sort_by_key(|(record, manifest)| (manifest.version(), record.time));
        let mut listed: Vec<&SpaceTopic> = Vec::new();
        for (index, list) in lists.iter().enumerate() {
            let before = self.base_of(*list, &lists[..index])?;
            let after = list.1.topics();
            for topic in difference(before, after) {
                listed.retain(|kept| *kept != topic);
            }
            for topic in difference(after, before) {
                if !listed.contains(&topic) {
                    listed.push(topic);
                }
            }
        }
        listed.sort_by_cached_key(|topic| {
            in_force
                .topics()
                .iter()
                .position(|other| other == *topic)
                .unwrap_or(usize::MAX)
        });
        listed.truncate(SPACE_TOPICS_MAX);
        if listed.iter().copied().eq(in_force.topics()) {
            return Ok(None);
        }
        let tickets: Vec<_> = listed
            .iter()
            .filter_map(|topic| topic.ticket().ok())
            .collect();
        Ok(in_force
            .version()
            .checked_add(1)
            .and_then(|version| Manifest::new(version, &tickets).ok()))
    }

    /// The topics of the list that this one has edited. An edit changes one topic, so of several lists with the previous
    /// version it is the most similar.
    fn base_of<'r>(
        &self,
        (record, manifest): List<'_>,
        earlier: &[List<'r>],
    ) -> Result<&'r [SpaceTopic], ViewError> {
        let after = manifest.topics();
        for of_one_version in earlier
            .chunk_by(|(_, one), (_, next)| one.version() == next.version())
            .rev()
        {
            let mut bases = Vec::new();
            for (candidate, base) in of_one_version.iter().rev() {
                if base.version() < manifest.version() && self.may_precede(candidate, record)? {
                    bases.push(base.topics());
                }
            }
            let edits = |before: &&[SpaceTopic]| {
                difference(before, after).len() + difference(after, before).len()
            };
            if let Some(base) = bases.into_iter().min_by_key(edits) {
                return Ok(base);
            }
        }
        Ok(&[])
    }

    fn may_precede(&self, record: &Record, later: &Record) -> Result<bool, ViewError> {
        Ok(record.time <= later.time || self.links(later, record)?)
    }

    /// Whether the owner lacked `record` when it signed `later`.
    fn was_lost_at(&self, record: &Record, later: &Record) -> Result<bool, ViewError> {
        Ok(record.time < later.time
            && record.arrival > later.arrival
            && !self.links(later, record)?
            && !self.links(record, later)?)
    }

    fn links(&self, later: &Record, earlier: &Record) -> Result<bool, ViewError> {
        let mut hash = later.hash;
        for _ in earlier.seq.get()..later.seq.get() {
            match self.view.prev(&hash)? {
                Some(prev) => hash = prev,
                None => return Ok(false),
            }
        }
        Ok(hash == earlier.hash)
    }
}

impl Record {
    /// Neither was signed with knowledge of the other, so only a person may loosen a revocation.
    fn outranks(&self, in_force: &Self) -> bool {
        match (self.cut(), in_force.cut()) {
            (Some(own), Some(other)) => own.last() < other.last(),
            (None, Some(_)) => false,
            (_, None) => self.time > in_force.time && self.control != in_force.control,
        }
    }

    fn cut(&self) -> Option<Cut> {
        let (_, access) = self.control.leave()?;
        access.into_cut()
    }

    const fn is_revocation(&self) -> bool {
        matches!(self.control, Control::Revoke { .. })
    }
}

/// The topics that `other` lacks. An edit keeps the order, so few need a search.
fn difference<'t>(topics: &'t [SpaceTopic], other: &[SpaceTopic]) -> Vec<&'t SpaceTopic> {
    let mut next = 0;
    let mut lacking = Vec::new();
    for topic in topics {
        match (next..other.len())
            .chain(0..next)
            .find(|index| other[*index] == *topic)
        {
            Some(index) => next = index + 1,
            None => lacking.push(topic),
        }
    }
    lacking
}
