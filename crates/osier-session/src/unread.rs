//! Counts the messages that have arrived since a read mark (`VAL-12`).
//!
//! A date cannot say what is new, because a message that was written offline arrives with an old one. A
//! position in a log can, but only in the store that it comes from.

use std::{collections::BTreeSet, fmt, str::FromStr};

use osier_core::{EntryHash, NodeId, Seq, StoreId, Timestamp, TopicId};
use osier_reconcile::Bound;
use osier_view::{Lsn, Members, Outline, OutlineAuthor, View, ViewError, tips_of};
use serde::{Deserialize, Serialize};

use crate::limit::{READ_MARK_POSITIONS_MAX, UNREAD_COUNTED_MAX, UNREAD_EXAMINED_MAX};

/// Entries that are read at a time.
const PAGE_ENTRIES: usize = 128;

/// How far a person has read a topic. Save it as text, and pass it to `Topic::unread`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadMark {
    /// The date of the newest message that was shown.
    time: Timestamp,
    /// Where the logs ended whose messages were shown.
    positions: Vec<(StoreId, Lsn)>,
    /// The start of its topic's id. A store has the same id in all topics, so a position alone would fit any. Release 0.3.0
    /// names none, and a query needs none.
    #[serde(skip)]
    topic: Option<StoreId>,
}

/// The text is not a [`ReadMark`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a read mark; use the `read_mark` of a timeline")]
pub struct ReadMarkTextInvalid(String);

/// The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnreadQuery {
    pub since: ReadMark,
    /// Where to stop counting.
    pub limit: u32,
}

/// The field order is the wire format.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnreadCount {
    pub count: u32,
    /// Whether the count stopped early.
    pub has_more: bool,
    /// Whether the mark has no position in the log, so that only later dates were counted.
    pub is_by_date: bool,
}

impl UnreadCount {
    /// Of several answers, the greatest by this stands. Even a count by date can, because the provider that counts
    /// by position may lag.
    pub const fn precedence(self) -> (u32, bool, bool) {
        (self.count, !self.is_by_date, self.has_more)
    }
}

#[deny(missing_docs)]
impl ReadMark {
    /// Before the first message.
    pub const START: Self = Self {
        time: Timestamp::from_millis(0),
        positions: Vec::new(),
        topic: None,
    };

    #[doc(hidden)]
    pub fn new(time: Timestamp, mut positions: Vec<(StoreId, Lsn)>) -> Self {
        positions.truncate(READ_MARK_POSITIONS_MAX);
        Self {
            time,
            positions,
            topic: None,
        }
    }

    /// In the text, the topic takes the place of one log, so that release 0.3.0 can read it.
    #[doc(hidden)]
    #[must_use]
    pub fn in_topic(mut self, topic: TopicId) -> Self {
        self.positions.truncate(READ_MARK_POSITIONS_MAX - 1);
        self.topic = Some(short_id(topic));
        self
    }

    #[doc(hidden)]
    pub fn may_be_of(&self, topic: TopicId) -> bool {
        self.topic.is_none_or(|own| own == short_id(topic))
    }

    /// For a window that does not show how far any log has been read. Even an empty one does not say that nothing has.
    #[doc(hidden)]
    pub fn by_date(time: Timestamp) -> Self {
        Self::new(time.max(Timestamp::from_millis(1)), Vec::new())
    }

    #[doc(hidden)]
    pub const fn has_position(&self) -> bool {
        !self.positions.is_empty()
    }

    /// How far both together have read (`VAL-16`). The earlier one's position in another log is of no use, since it would
    /// count what the later one has shown.
    #[doc(hidden)]
    #[must_use]
    pub fn merge(&self, other: &Self) -> Self {
        if !other.has_position() && other.time <= Self::by_date(self.time).time {
            return self.clone();
        }
        let time = self.time.max(other.time);
        let mut positions: Vec<(StoreId, Lsn)> = Vec::new();
        for mark in [other, self].into_iter().filter(|mark| mark.time == time) {
            for &(log, position) in &mark.positions {
                if positions.iter().all(|(known, _)| *known != log) {
                    let known = [self, other].map(|mark| mark.position_in(Some(log)));
                    positions.push((log, known.into_iter().flatten().fold(position, Lsn::max)));
                }
            }
        }
        Self::new(time, positions)
    }

    fn position_in(&self, store: Option<StoreId>) -> Option<Lsn> {
        if *self == Self::START {
            return Some(Lsn::START);
        }
        let found = self.positions.iter().find(|(of, _)| Some(*of) == store);
        found.map(|(_, position)| *position)
    }
}

fn short_id(topic: TopicId) -> StoreId {
    StoreId::from_bytes(*topic.as_bytes().first_chunk().expect("an id is longer"))
}

impl Default for ReadMark {
    fn default() -> Self {
        Self::START
    }
}

impl UnreadQuery {
    /// Counts the messages of others than `reader` and its member. `store` names the log of `view`, if its positions last.
    pub fn count(
        &self,
        view: &dyn View,
        store: Option<StoreId>,
        reader: NodeId,
    ) -> Result<UnreadCount, ViewError> {
        let members = view.linked_devices()?;
        let mut tally = Tally {
            own: members.devices(members.member(reader)),
            own_entries: None,
            limit: self.limit.min(UNREAD_COUNTED_MAX),
            examined: 0,
            found: UnreadCount::default(),
        };
        let position = self.since.position_in(store);
        match position.filter(|position| *position <= view.point().last) {
            Some(position) => tally.count_arrivals(view, position)?,
            None => tally.count_by_date(view, self.since.time)?,
        }
        Ok(tally.found)
    }

    /// Whether a count has stopped short of the limit, so that it says little of how many there are.
    pub fn was_given_up(&self, found: UnreadCount) -> bool {
        found.has_more && found.count < self.limit.min(UNREAD_COUNTED_MAX)
    }
}

/// The newest entries of the reader's devices, by which it recognises its offloaded messages.
struct OwnEntries {
    hashes: BTreeSet<EntryHash>,
    /// It has all from this position on.
    from: Lsn,
}

impl OwnEntries {
    fn read(view: &dyn View, devices: &[NodeId]) -> Result<Self, ViewError> {
        let mut own = Self {
            hashes: BTreeSet::new(),
            from: Lsn::START,
        };
        for device in devices {
            let last = tips_of(view, *device)?
                .iter()
                .map(|tip| tip.seq.get())
                .max();
            let after = Seq::new(last.unwrap_or(0).saturating_sub(UNREAD_EXAMINED_MAX.into()));
            let chain = view.chain(device, after, UNREAD_EXAMINED_MAX as usize)?;
            if let (Some(_), Some((_, first))) = (after, chain.first()) {
                own.from = own.from.max(view.place(first)?.unwrap_or_default());
            }
            own.hashes.extend(chain.into_iter().map(|(_, hash)| hash));
        }
        Ok(own)
    }
}

struct Tally {
    /// The reader's devices.
    own: Vec<NodeId>,
    /// Read when the first offloaded message is met.
    own_entries: Option<OwnEntries>,
    limit: u32,
    examined: u32,
    found: UnreadCount,
}

impl Tally {
    fn count_arrivals(&mut self, view: &dyn View, mut after: Lsn) -> Result<(), ViewError> {
        while !self.found.has_more {
            let page = view.outlines(after, PAGE_ENTRIES)?;
            let Some(last) = page.last() else { break };
            after = last.position;
            for outline in &page {
                self.add(view, outline)?;
            }
        }
        Ok(())
    }

    fn count_by_date(&mut self, view: &dyn View, time: Timestamp) -> Result<(), ViewError> {
        self.found.is_by_date = true;
        let order = view.order();
        let end = order.len()?;
        let mut start = order.rank(&Bound::at_time(time.as_millis().saturating_add(1)))?;
        while !self.found.has_more && start < end {
            let page = start..end.min(start + PAGE_ENTRIES as u64);
            start = page.end;
            let mut hashes = Vec::new();
            order.items(page, &mut |item| {
                hashes.push(EntryHash::from_bytes(item.id));
            })?;
            for hash in &hashes {
                let Some(position) = view.place(hash)? else {
                    continue;
                };
                for outline in &view.outlines(Lsn::new(position.get() - 1), 1)? {
                    self.add(view, outline)?;
                }
            }
        }
        Ok(())
    }

    fn add(&mut self, view: &dyn View, outline: &Outline) -> Result<(), ViewError> {
        self.examined += 1;
        self.found.has_more |= self.examined > UNREAD_EXAMINED_MAX;
        if self.found.has_more || !outline.is_readable {
            return Ok(());
        }
        match self.is_own(view, outline)? {
            Some(true) => {}
            Some(false) if self.found.count < self.limit => self.found.count += 1,
            Some(false) | None => self.found.has_more = true,
        }
        Ok(())
    }

    /// `None` if finding out would take too long.
    fn is_own(&mut self, view: &dyn View, outline: &Outline) -> Result<Option<bool>, ViewError> {
        let hash = match outline.author {
            OutlineAuthor::Known(author) => return Ok(Some(self.own.contains(&author))),
            OutlineAuthor::Offloaded(hash) => hash,
        };
        let own = match &mut self.own_entries {
            Some(own) => own,
            unread => unread.insert(OwnEntries::read(view, &self.own)?),
        };
        Ok((outline.position >= own.from).then(|| own.hashes.contains(&hash)))
    }
}

impl fmt::Display for ReadMark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}{:016x}", self.time.as_millis())?;
        let topic = self.topic.map(|topic| (topic, TOPIC_POSITION));
        for (store, position) in self.positions.iter().chain(&topic) {
            let store = u128::from_be_bytes(*store.as_bytes());
            write!(f, "_{store:032x}.{:016x}", position.get())?;
        }
        Ok(())
    }
}

impl FromStr for ReadMark {
    type Err = ReadMarkTextInvalid;

    fn from_str(text: &str) -> Result<Self, ReadMarkTextInvalid> {
        parse(text).ok_or_else(|| ReadMarkTextInvalid(text.chars().take(100).collect()))
    }
}

/// Tells the text apart from a number, a hash and a message's mark.
const PREFIX: &str = "read-";

/// No log is that long, so it tells the topic from the logs.
const TOPIC_POSITION: Lsn = Lsn::new(u64::MAX);

fn parse(text: &str) -> Option<ReadMark> {
    let mut parts = text.strip_prefix(PREFIX)?.split('_');
    let time = Timestamp::from_millis(u64::from_str_radix(parts.next()?, 16).ok()?);
    let mut positions = Vec::new();
    for part in parts {
        let (store, position) = part.split_once('.')?;
        let store = StoreId::from_bytes(u128::from_str_radix(store, 16).ok()?.to_be_bytes());
        positions.push((store, Lsn::new(u64::from_str_radix(position, 16).ok()?)));
    }
    let topic = positions.pop_if(|(_, position)| *position == TOPIC_POSITION);
    let mark = ReadMark {
        topic: topic.map(|(topic, _)| topic),
        ..ReadMark::new(time, positions)
    };
    // A number that was cut short would name another position.
    (mark.to_string() == text).then_some(mark)
}

#[cfg(test)]
mod tests {
    use osier_core::testing::{Chain, secret, topic};
    use osier_view::Source;

    use super::*;
    use crate::testing::{MemorySource, without_text};

    const STORE: StoreId = StoreId::from_bytes([7; 16]);

    #[test]
    fn a_marks_text_names_its_topic_in_a_form_that_release_0_3_reads() {
        let positions = vec![(STORE, Lsn::new(9)); READ_MARK_POSITIONS_MAX];
        let earlier = ReadMark::new(Timestamp::from_millis(5), positions);
        let text = earlier.clone().in_topic(topic()).to_string();
        assert_eq!(text.len(), earlier.to_string().len());
        let mark: ReadMark = text.parse().unwrap();
        let other = TopicId::from_bytes([0xee; 32]);
        assert!(mark.may_be_of(topic()) && !mark.may_be_of(other));
        assert!(earlier.may_be_of(other));
    }

    /// `VAL-16`.
    #[test]
    fn a_merged_mark_is_behind_neither_and_counts_nothing_that_either_has_shown() {
        let mark = |time_ms, positions: &[(u8, u64)]| {
            let positions = positions
                .iter()
                .map(|(log, position)| (StoreId::from_bytes([*log; 16]), Lsn::new(*position)));
            ReadMark::new(Timestamp::from_millis(time_ms), positions.collect())
        };
        let saved = mark(50, &[(1, 9)]);
        let empty_screen = ReadMark::by_date(Timestamp::default());
        for (new, expected) in [
            (empty_screen.clone(), saved.clone()),
            (mark(40, &[(1, 7), (2, 3)]), saved.clone()),
            // The newest message was revoked.
            (mark(40, &[(1, 11)]), mark(50, &[(1, 11)])),
            (mark(50, &[(2, 3)]), mark(50, &[(2, 3), (1, 9)])),
            (mark(60, &[(2, 3)]), mark(60, &[(2, 3)])),
            // It was read offline.
            (mark(60, &[]), mark(60, &[])),
        ] {
            assert_eq!(saved.merge(&new), expected);
        }
        assert_eq!(ReadMark::START.merge(&empty_screen), ReadMark::START);
        assert_eq!(ReadMark::START.merge(&saved), saved);
    }

    /// Node 1 has read the first message. Since then have come a back-dated message, a new one, its own, one
    /// without text, and a reaction.
    fn count(since: ReadMark, limit: u32) -> UnreadCount {
        let mut other = Chain::new(2);
        let read = other.at(5_000).next(b"read");
        let entries = [
            read.clone(),
            Chain::new(3).at(1_000).next(b"written offline"),
            other.next(b"new"),
            Chain::new(1).at(7_000).next(b"own"),
            without_text(&other.next(b"retracted")),
            other.set_on(&read, "reaction", Some("yes")),
        ];
        let view = MemorySource::with(9, &entries).view(topic()).unwrap();
        let query = UnreadQuery { since, limit };
        query
            .count(&*view, Some(STORE), secret(1).node_id())
            .unwrap()
    }

    fn mark(store: StoreId, position: u64) -> ReadMark {
        ReadMark::new(
            Timestamp::from_millis(5_000),
            vec![(store, Lsn::new(position))],
        )
    }

    /// `VAL-12`.
    #[test]
    fn the_messages_of_others_count_whatever_their_dates() {
        let found = count(mark(STORE, 1), 2);
        assert_eq!(
            (found.count, found.has_more, found.is_by_date),
            (2, false, false)
        );
        assert_eq!(count(ReadMark::START, 10).count, 3);
        let found = count(mark(STORE, 1), 1);
        assert_eq!((found.count, found.has_more), (1, true));
    }

    #[test]
    fn a_mark_of_another_log_counts_by_date_and_says_so() {
        for since in [mark(StoreId::from_bytes([8; 16]), 1), mark(STORE, 7)] {
            let found = count(since, 10);
            assert_eq!((found.count, found.is_by_date), (1, true));
        }
    }

    #[test]
    fn a_marks_text_parses() {
        for mark in [ReadMark::START, mark(STORE, 300)] {
            assert_eq!(mark.to_string().parse(), Ok(mark));
        }
        for text in ["", "17", "read-", "read-1_07", "read-1_x.1"] {
            assert!(text.parse::<ReadMark>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_mark_that_was_cut_short_names_no_other_position() {
        let text = mark(STORE, 300).to_string();
        let prefixes = (0..text.len()).map(|end| &text[..end]);
        let parsed: Vec<ReadMark> = prefixes.filter_map(|cut| cut.parse().ok()).collect();
        let by_date = ReadMark::new(Timestamp::from_millis(5_000), Vec::new());
        assert_eq!(parsed, [by_date]);
    }
}
