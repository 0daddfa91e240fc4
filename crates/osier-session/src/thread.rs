//! Finds and counts the replies to a message (`THR-3`).

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{EntryHash, EntryHeader, ItemHash, NodeId, OrderKey, Seq, SetSum, Thread};
use osier_view::{LogRow, Lsn, Mark, Outline, OutlineAuthor, View, ViewError, tips_of};
use serde::{Deserialize, Serialize};

use crate::{
    limit::{FORKED_REPLIES_MAX, GAPS_SEARCHED_MAX},
    refresh::Digest,
    value::has_values_by,
};

/// The threads of one snapshot.
pub struct Threads<'a> {
    view: &'a dyn View,
    strays: Vec<Stray>,
}

/// A reply whose pointer has yet to arrive.
struct Stray {
    /// The hash of the item that names its parent, which outlasts a retraction (`THR-1`).
    parent: ItemHash,
    mark: Mark,
    is_readable: bool,
}

/// The replies to one message that have their content. The field order is the wire format.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplyCount {
    pub count: u64,
    /// Stands for them, unless there are none.
    pub digest: Option<Digest>,
    /// The reader's last reply that the store has. The reader adds those that are still on their way.
    pub own_last: Option<Seq>,
}

impl<'a> Threads<'a> {
    pub fn new(view: &'a dyn View) -> Result<Self, ViewError> {
        let mut strays = Vec::new();
        // Every chain of a pruned store begins after a gap, and nothing that it counts is proven.
        if view.hole_count() > 0 && view.summary().coverage.is_complete() {
            for hash in entries_after_gaps(view)? {
                strays.extend(stored_reply(view, hash)?);
            }
        }
        Ok(Self { view, strays })
    }

    /// The places of a thread's replies, each with whether it has its content. A pointer may lie, so whoever reads
    /// the messages must check them.
    pub fn replies(
        &self,
        thread: Thread,
        author: Option<&NodeId>,
    ) -> Result<BTreeMap<Mark, bool>, ViewError> {
        let mut pointers = Vec::new();
        self.view.values(&thread.subject(), author, &mut |row| {
            pointers.push(row.mark);
            true
        })?;
        let mut replies = BTreeMap::new();
        for pointer in pointers {
            replies.extend(self.pointed_at(pointer, thread)?);
        }
        for stray in self.strays_of(thread) {
            if author.is_none_or(|author| *author == stray.mark.author()) {
                replies.insert(stray.mark, stray.is_readable);
            }
        }
        Ok(replies)
    }

    pub fn count(&self, thread: Thread, reader: NodeId) -> Result<ReplyCount, ViewError> {
        let mut readable = SetSum::EMPTY;
        let mut own_last = None;
        for (mark, is_readable) in self.replies(thread, None)? {
            if is_readable {
                readable.insert(&mark.hash());
            }
            if mark.author() == reader {
                own_last = own_last.max(mark.seq());
            }
        }
        Ok(ReplyCount {
            count: readable.count(),
            digest: (readable.count() > 0).then(|| Digest::of(&readable)),
            own_last,
        })
    }

    /// Whether a reply may have been stored at or before a log position.
    pub(crate) fn has_begun_by(&self, thread: Thread, position: Lsn) -> Result<bool, ViewError> {
        let has_stray = self.strays_of(thread).next().is_some();
        Ok(has_stray || has_values_by(self.view, thread.subject(), position)?)
    }

    fn strays_of(&self, thread: Thread) -> impl Iterator<Item = &Stray> {
        // A window asks this for each of its messages, and there are hardly ever strays.
        let parent = (!self.strays.is_empty()).then(|| thread.item_hash());
        let strays = self.strays.iter();
        strays.filter(move |stray| Some(stray.parent) == parent)
    }

    /// Reads no text, and never waits for a bucket.
    fn pointed_at(&self, pointer: Mark, thread: Thread) -> Result<Option<(Mark, bool)>, ViewError> {
        let view = self.view;
        let (author, time) = (pointer.author(), pointer.time());
        for (seq, hash) in view.chain(&author, pointer.seq(), FORKED_REPLIES_MAX)? {
            if Some(seq) != pointer.seq().and_then(Seq::next) {
                break;
            }
            let Some(position) = view.place(&hash)? else {
                continue;
            };
            let Some(outline) = outline_at(view, position)? else {
                continue;
            };
            let (fits, is_readable) = match outline.author {
                // The outline of a stub without a header does not know that a reply has a second item.
                OutlineAuthor::Offloaded(_) => match view.row(&hash)? {
                    Some(LogRow::Offloaded(stub)) => (
                        stub.key.time == time,
                        stub.gone.len() < usize::from(Thread::ITEMS),
                    ),
                    _ => continue,
                },
                OutlineAuthor::Known(_) => {
                    let header = view.header(&hash)?;
                    let parent = view.small_item(position, Thread::ITEM, Thread::ITEM_BYTES)?;
                    let fits = header.is_some_and(|header| may_be_reply_after(pointer, &header))
                        && parent.is_none_or(|item| Thread::parse(&item) == Some(thread));
                    (fits, outline.is_readable)
                }
            };
            if fits {
                let mark = Mark::from_parts(OrderKey { time, hash }, author, seq.get());
                return Ok(Some((mark, is_readable)));
            }
        }
        Ok(None)
    }
}

impl std::fmt::Debug for Threads<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Threads({:?})", self.view.point())
    }
}

/// A node that has lost its data can get back a pointer without its reply, and continue with any message.
fn may_be_reply_after(pointer: Mark, header: &EntryHeader) -> bool {
    header.prev() == Some(pointer.hash()) && header.time() == pointer.time() && Thread::fits(header)
}

/// Gossip can lose a pointer and deliver its reply, which then stands after a gap in its chain.
fn entries_after_gaps(view: &dyn View) -> Result<BTreeSet<EntryHash>, ViewError> {
    let mut authors = BTreeSet::new();
    for hole in view.holes(None, GAPS_SEARCHED_MAX)? {
        authors.extend(view.linked_by(&hole)?);
    }
    let share = GAPS_SEARCHED_MAX / authors.len().max(1);
    let mut found = BTreeSet::new();
    for author in authors {
        let tips = tips_of(view, author)?;
        let ends = tips.iter().take(share).map(|tip| Some(tip.seq));
        for end in ends.chain([None]) {
            found.extend(view.chain(&author, end, 1)?.pop().map(|(_, hash)| hash));
        }
    }
    Ok(found)
}

/// `None` unless the entry is on disk, and names a parent or may have done so. Reads no text.
fn stored_reply(view: &dyn View, hash: EntryHash) -> Result<Option<Stray>, ViewError> {
    let Some(position) = view.place(&hash)? else {
        return Ok(None);
    };
    let parent = match view.small_item(position, Thread::ITEM, Thread::ITEM_BYTES)? {
        Some(item) => Thread::parse(&item).map(Thread::item_hash),
        None => view.absent_item(position, Thread::ITEM)?,
    };
    let Some(parent) = parent else {
        return Ok(None);
    };
    let Some(header) = view.header(&hash)?.filter(Thread::fits) else {
        return Ok(None);
    };
    Ok(outline_at(view, position)?.map(|outline| Stray {
        parent,
        mark: Mark::of_header(hash, &header),
        is_readable: outline.is_readable,
    }))
}

fn outline_at(view: &dyn View, position: Lsn) -> Result<Option<Outline>, ViewError> {
    let before = Lsn::new(position.get().saturating_sub(1));
    Ok(view.outlines(before, 1)?.pop())
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use osier_core::{
        DropReason, Entry, Kind, Retraction, SignedEntry, Verified,
        testing::{Chain, secret, topic},
    };
    use osier_view::Source;

    use super::*;
    use crate::testing::MemorySource;

    fn count(parent: &Entry, stored: &[Verified<Entry>]) -> ReplyCount {
        let view = MemorySource::with(1, stored).view(topic()).unwrap();
        let threads = Threads::new(&*view).unwrap();
        threads
            .count(Thread(parent.hash()), secret(2).node_id())
            .unwrap()
    }

    /// `THR-3`.
    #[test]
    fn a_reply_counts_while_it_has_its_content_with_or_without_its_pointer() {
        let parent = Chain::new(1).next(b"question");
        let mut reader = Chain::new(2);
        let [first_pointer, first] = reader.reply(&parent, "one");
        let [pointer, reply] = reader.reply(&parent, "two");
        let all = [
            first_pointer.clone(),
            first.clone(),
            pointer.clone(),
            reply.clone(),
        ];
        let whole = count(&parent, &all);
        assert_eq!((whole.count, whole.own_last), (2, Seq::new(4)));
        assert_eq!(count(&parent, &[first.clone(), reply.clone()]), whole);
        assert_eq!(count(&parent, &all[..3]).count, 1);

        let retracted = count(
            &parent,
            &[first_pointer, first, pointer, Retraction::erase(&reply)],
        );
        assert_eq!((retracted.count, retracted.own_last), (1, Seq::new(4)));
        assert_eq!(count(&reply, &all), ReplyCount::default());
    }

    /// `THR-1`.
    #[test]
    fn a_retracted_reply_keeps_its_place_without_its_pointer() {
        let parent = Chain::new(1).next(b"question");
        let [_, reply] = Chain::new(2).reply(&parent, "one");
        let stored = [Retraction::erase(&reply)];
        let view = MemorySource::with(1, &stored).view(topic()).unwrap();
        let threads = Threads::new(&*view).unwrap();
        let replies = |of: &Entry| threads.replies(Thread(of.hash()), None).unwrap();
        assert_eq!(replies(&parent), [(Mark::of(&reply), false)].into());
        assert_eq!(replies(&reply), [].into());
    }

    /// `THR-3`.
    #[test]
    fn a_reply_without_its_second_item_counts_with_or_without_its_pointer() {
        let parent = Chain::new(1).next(b"question");
        let [pointer, reply] = Chain::new(2).reply(&parent, "one");
        let wire = reply.to_wire_without(&[(Thread::ITEM, DropReason::Deleted)].into());
        let reply = SignedEntry::parse(wire).unwrap().trust_stored();
        let with_pointer = count(&parent, &[pointer, reply.clone()]);
        assert_eq!(with_pointer.count, 1);
        assert_eq!(count(&parent, &[reply]), with_pointer);
    }

    /// `THR-3`.
    #[test]
    fn a_message_after_a_pointer_whose_reply_was_lost_is_no_reply() {
        let mut asker = Chain::new(1);
        let [parent, other] = [asker.next(b"question"), asker.next(b"other")];
        let text = Bytes::from_static(b"later");
        let of_another_thread = vec![text.clone(), Thread(other.hash()).item()];
        for (items, later_ms) in [
            (vec![text.clone()], 1),
            (vec![text], 0),
            (of_another_thread, 0),
        ] {
            let mut restored = Chain::new(3);
            let pointer = restored.pointer(&parent);
            restored.at(pointer.header().time().as_millis() + later_ms);
            let stored = [pointer, restored.next_of(Kind::APPLICATION, items)];
            assert_eq!(count(&parent, &stored).count, 0);
        }
    }

    /// `THR-3`.
    #[test]
    fn the_other_side_of_a_fork_is_no_reply() {
        let parent = Chain::new(1).next(b"question");
        let [pointer, _] = Chain::new(3).reply(&parent, "lost");
        let mut restored = Chain::new(3);
        let stored = [pointer, restored.next(b"one"), restored.next(b"two")];
        assert_eq!(count(&parent, &stored).count, 0);
    }
}
