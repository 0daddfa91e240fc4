//! Finds the own values that a rollback has left without effect (`VAL-18`).
//!
//! A store that was copied back uses sequence numbers again. Within a slot the greatest one counts, so a value that it
//! writes offline can lose to one that it has forgotten.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use osier_core::{Entry, EntryHash, Label, NodeId, Retraction, Seq, Thread, Timestamp, Verified};
use osier_session::{View, ViewError, quarantined_entry, stored_entry, tips_of};

use crate::limit::OUTRANKED_SEARCHED_MAX;

/// In chain order.
type OwnEntries = BTreeMap<(Seq, EntryHash), Verified<Entry>>;

/// A value to write again.
#[derive(Debug, Clone)]
pub struct Outranked {
    pub(crate) time: Timestamp,
    pub(crate) items: Vec<Bytes>,
}

/// Searches the own chain from a position on.
pub(crate) fn find(view: &dyn View, me: NodeId, from: Seq) -> Result<Vec<Outranked>, ViewError> {
    let own = own_entries(view, me, from)?;
    let mut outranked = Vec::new();
    // A pointer has its slot to itself, and a copy would take it away from its reply (`THR-2`).
    let may_repeat = |entry: &&Verified<Entry>| entry.has_all_text() && !Thread::is_pointer(entry);
    for value in own.values().filter(may_repeat) {
        if is_outranked(value, &own) && !view.is_retracted(value)? {
            let items = value.items().iter();
            outranked.push(Outranked {
                time: value.header().time(),
                items: items.filter_map(|item| item.bytes().cloned()).collect(),
            });
        }
    }
    Ok(outranked)
}

/// Whether it is the last value of its slot, and an earlier entry of another branch has no smaller sequence number.
fn is_outranked(value: &Entry, own: &OwnEntries) -> bool {
    let slot_of = |entry: &Entry| Label::of(entry).map(|label| (label.subject, label.slot));
    let (slot, time) = (slot_of(value), value.header().time());
    let following = own.range((value.header().seq(), EntryHash::MIN)..);
    let following = following.map(|(_, entry)| entry);
    let is_earlier = |entry: &Entry| entry.header().time() < time;
    if slot.is_none() || !following.clone().any(|entry| is_earlier(entry)) {
        return false;
    }
    let mut branch = BTreeSet::from([value.hash()]);
    let mut has_rival = false;
    for entry in following.filter(|entry| entry.hash() != value.hash()) {
        if entry
            .header()
            .prev()
            .is_none_or(|prev| !branch.contains(&prev))
        {
            has_rival |= is_earlier(entry);
        } else if slot_of(entry) == slot {
            return false;
        } else {
            branch.insert(entry.hash());
        }
    }
    let is_later = |entry: &Verified<Entry>| entry.header().time() > time && slot_of(entry) == slot;
    has_rival && !own.values().any(is_later)
}

/// A light node may have moved some to the quarantine by now (`LGT-17`).
fn own_entries(view: &dyn View, me: NodeId, from: Seq) -> Result<OwnEntries, ViewError> {
    let mut logged = view.chain(&me, Seq::new(from.get() - 1), OUTRANKED_SEARCHED_MAX)?;
    logged.extend(tips_of(view, me)?.iter().map(|tip| (tip.seq, tip.hash)));
    let mut own = BTreeMap::new();
    for (seq, hash) in logged.into_iter().filter(|(seq, _)| *seq >= from) {
        own.extend(stored_entry(view, &hash)?.map(|entry| ((seq, hash), brief(&entry))));
    }
    for place in view
        .quarantined_chain(&me, from)?
        .iter()
        .take(OUTRANKED_SEARCHED_MAX)
    {
        own.extend(
            quarantined_entry(view, place)?.map(|entry| ((place.seq, place.hash), brief(&entry))),
        );
    }
    Ok(own)
}

/// Only a value's content is needed, and a message's can be large.
fn brief(entry: &Verified<Entry>) -> Verified<Entry> {
    if entry.header().kind().is_message() {
        Retraction::erase(entry)
    } else {
        entry.clone()
    }
}

#[cfg(test)]
mod tests {
    use osier_core::{
        ValueContent,
        testing::{Chain, secret, topic},
    };
    use osier_session::{Source, testing::MemorySource};

    use super::*;

    fn texts(stored: &[Verified<Entry>]) -> Vec<Bytes> {
        let view = MemorySource::with(1, stored).view(topic()).unwrap();
        let found = find(&*view, secret(1).node_id(), Seq::FIRST).unwrap();
        let content = |value: &Outranked| ValueContent::parse(&value.items[1]).unwrap().bytes;
        found.iter().map(content).collect()
    }

    /// `VAL-18`.
    #[test]
    fn only_a_value_that_is_later_than_the_other_branch_is_written_again() {
        let mut forgotten = Chain::new(1);
        let before = [
            forgotten.at(1_000).next(b"text"),
            forgotten.set("profile", "name", Some("old")),
        ];
        let new = Chain::new(1).at(9_000).set("profile", "name", Some("new"));
        let earlier = Chain::new(1).at(500).set("profile", "name", Some("new"));
        assert_eq!(
            texts(&[new.clone(), before[0].clone(), before[1].clone()]),
            ["new"]
        );
        assert_eq!(texts(&[new, before[1].clone()]), ["new"]);
        assert_eq!(texts(&[earlier, before[1].clone()]), [""; 0]);
    }

    /// `VAL-18`.
    #[test]
    fn the_branches_may_begin_within_the_search() {
        let [mut forgotten, mut restored] = [Chain::new(1), Chain::new(1)];
        let common = forgotten.at(500).next(b"text");
        assert_eq!(restored.at(500).next(b"text"), common);
        let old = forgotten.set("profile", "name", Some("old"));
        let new =
            ["newer", "newest"].map(|name| restored.at(9_000).set("profile", "name", Some(name)));
        let stored = [[common, old, forgotten.next(b"text")].as_slice(), &new].concat();
        assert_eq!(texts(&stored), ["newest"]);
    }

    /// `VAL-18`: the first was dated after a value of somebody whose clock is ahead.
    #[test]
    fn a_value_that_its_own_branch_has_replaced_stays_replaced() {
        let mut chain = Chain::new(1);
        let first = chain.at(9_000).set("todo", "milk", Some("done"));
        let second = chain.at(1_000).set("todo", "milk", Some("open"));
        assert_eq!(texts(&[first, second]), [""; 0]);
    }
}
