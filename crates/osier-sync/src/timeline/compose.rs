//! Puts a timeline's stored and fetched messages together, and says what is proven of the result.

use std::{
    borrow::Borrow,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use osier_core::{Away, EntryHash, NodeId, Retraction, Seq, SubjectId, Timestamp, TopicId};
use osier_policy::Archived;
use osier_session::{
    Anchor, Lookup, Lsn, Mark, MarkRange, Members, MessageSet, ReadMark, ScreenPart, Subjects,
    UnreadCount, View, ViewError, saved_entries, withheld_labels,
};

use super::{
    Messages, RevokedWriters, Scope, TimelineState, TimelineVerdict, ValuesDue, Wanted, horizon,
    message::{Message, Removal, Unproven},
    stored::{NEW_ENTRIES_MAX, Stored, stored_message},
    unread::{self, own_log_id},
    value::Values,
    values::{OwnEntries, Sources, StoredValues},
};
use crate::{authors::Authors, limit::TIMELINE_MESSAGES_MAX, log::read_log};

/// What has happened since the last composition.
#[derive(Debug, Default)]
pub struct News {
    /// The ranges of the log that arrived live, each as (after, up to).
    pub live: Vec<(Lsn, Lsn)>,
    /// Whether entries may have left the store by a revocation, or their text by a discard.
    pub has_removals: bool,
}

#[derive(Debug, Default)]
pub struct Composition {
    pub messages: Vec<Message>,
    pub live: Vec<Message>,
    pub place: Option<Mark>,
    pub unproven: Option<Unproven>,
    pub away: Vec<Away>,
    pub has_older: bool,
    pub has_newer: bool,
    pub read_mark: ReadMark,
    /// For [`Scope::Values`].
    pub values: Values,
    /// The topic's values that have come without their label.
    pub withheld_labels: u64,
    /// For [`Scope::Unread`].
    pub unread: UnreadCount,
}

#[derive(Debug)]
pub struct Composer {
    me: NodeId,
    /// Each state replaces it.
    authors: Authors,
    /// Whether the roster has changed the store since the last composition, which leaves no trace in the log.
    is_roster_new: bool,
    revoked: RevokedWriters,
    lost_before: Option<Timestamp>,
    pub wanted: Wanted,
    /// Where the anchor stands, once it is known. Never set for the newest messages.
    place: Option<Mark>,
    stored: Option<Stored>,
    excerpts: Vec<Messages>,
    /// The messages of `excerpts`.
    fetched: BTreeMap<Mark, Message>,
    /// The range of the last proof.
    proven: Option<MarkRange>,
    /// The range that the last composition showed.
    shown: Option<MarkRange>,
    /// The messages that it showed, in order.
    shown_marks: Vec<Mark>,
    /// As [`TimelineState::is_subscribed`], in the last state.
    is_subscribed: bool,
    /// This node's own entries that are not pending. Each state replaces it.
    pub archived: Archived,
    /// Likewise, the first one that no archive will take.
    pub first_undelivered: Option<Seq>,
    /// As [`TimelineState::own_awaited`], in the last state.
    own_awaited: Seq,
    /// The entry after the last own message in `excerpts`. The subscription has brought the earlier ones.
    after_own_fetched: Seq,
    /// Live messages that gossip has brought before the subscription, and that are not shown yet.
    early: Vec<Message>,
    /// The values of the last state.
    subjects: Vec<Arc<Subjects>>,
    stored_values: StoredValues,
    read_mark: ReadMark,
    /// Whether the store's index of values was not whole at the last composition.
    was_indexing: bool,
}

impl Composer {
    /// As of the last composition.
    pub fn lost_before(&self, topic: TopicId) -> Option<Timestamp> {
        self.authors.lost_before(topic).or(self.lost_before)
    }

    pub fn new(me: NodeId, authors: Authors, wanted: Wanted) -> Self {
        Self {
            me,
            authors,
            is_roster_new: false,
            revoked: RevokedWriters::default(),
            lost_before: None,
            wanted,
            place: None,
            stored: None,
            excerpts: Vec::new(),
            fetched: BTreeMap::new(),
            proven: None,
            shown: None,
            shown_marks: Vec::new(),
            is_subscribed: false,
            archived: Archived::default(),
            first_undelivered: None,
            own_awaited: Seq::FIRST,
            after_own_fetched: Seq::FIRST,
            early: Vec::new(),
            subjects: Vec::new(),
            stored_values: StoredValues::default(),
            read_mark: ReadMark::by_date(Timestamp::default()),
            was_indexing: false,
        }
    }

    /// `state` must have been taken before `view`, so that the snapshot holds all that it relies
    /// on. Without one the node is offline. Blocks on the disk.
    pub fn compose(
        &mut self,
        view: &dyn View,
        state: Option<&TimelineState>,
        news: &News,
        wall: Timestamp,
    ) -> Result<Composition, ViewError> {
        let has_new_excerpts = state.is_some_and(|state| state.excerpts != self.excerpts);
        let was_subscribed = self.take_in(view, state)?;
        let mut composition = Composition::default();
        let bounds = self.judge(state, &mut composition);
        match self.wanted.scope.clone() {
            Scope::Messages | Scope::MessagesWithValues | Scope::Replies(_) => {
                let clock_lag = state.map_or_default(|state| state.clock_lag);
                let horizon = horizon(wall, clock_lag);
                composition.live = read_live(view, self.set(), news)?;
                self.hold_back_early(view, &mut composition.live)?;
                self.grow(
                    &composition.live,
                    was_subscribed && self.is_subscribed,
                    horizon,
                );
                let shown_before = self.shown_marks.clone();
                let range_before = self.shown;
                self.add_messages(view, news, (bounds, horizon), &mut composition)?;
                if self.wanted.scope.has_values() {
                    self.list_unfetched(range_before, &mut composition);
                }
                let is_news = has_new_excerpts
                    || shown_before != self.shown_marks
                    || !composition.live.is_empty();
                // Otherwise every reaction and record would wake the reader.
                let mark = read_mark(view, state, &composition);
                let is_due = is_news || mark.has_position() != self.read_mark.has_position();
                // A thread's reader has not seen the rest of the topic.
                if is_due && self.set() == MessageSet::Topic {
                    self.read_mark = mark;
                }
                composition.read_mark = self.read_mark.clone();
            }
            Scope::Unread(query) => {
                composition.unread = unread::count(view, state, &query, self.me)?;
                if composition.unproven.is_none() {
                    composition.unproven = unread::inexactness(&query, composition.unread);
                }
            }
            Scope::Values(_) => {}
        }
        if self.wanted.scope.has_values() {
            self.add_values(view, &mut composition)?;
        }
        Ok(composition)
    }

    /// Returns whether the last state was subscribed.
    fn take_in(
        &mut self,
        view: &dyn View,
        state: Option<&TimelineState>,
    ) -> Result<bool, ViewError> {
        if let Some(state) = state {
            let has_new_loss = self.lost_before != state.lost_before;
            self.lost_before = state.lost_before;
            self.archived.clone_from(&state.archived);
            self.own_awaited = state.own_awaited;
            self.first_undelivered = state.first_undelivered;
            if state.authors != self.authors {
                self.authors = state.authors.clone();
                self.is_roster_new = true;
                self.stored_values = StoredValues::default();
            }
            self.subjects.clone_from(&state.subjects);
            if has_new_loss || state.excerpts != self.excerpts || state.revoked != self.revoked {
                self.revoked = state.revoked.clone();
                self.adopt(view, &state.excerpts)?;
            }
        }
        let is_subscribed = state.is_some_and(|state| state.is_subscribed);
        Ok(std::mem::replace(&mut self.is_subscribed, is_subscribed))
    }

    fn add_messages(
        &mut self,
        view: &dyn View,
        news: &News,
        (bounds, horizon): (MarkRange, Mark),
        composition: &mut Composition,
    ) -> Result<(), ViewError> {
        for message in &mut composition.live {
            self.flag(message, horizon);
        }
        let mut saved = Vec::new();
        if self.shows_saved(composition) {
            let entries = saved_entries(view, ScreenPart::Messages)?;
            let in_set = entries
                .into_iter()
                .filter(|entry| self.set().contains(entry));
            saved.extend(in_set.map(Message::saved));
        }
        composition.place = self.find_place(view, &saved)?;
        let anchor = match (self.wanted.anchor, composition.place) {
            (None, _) => horizon,
            (Some(_), Some(place)) => {
                // A revocation may remove the message, and its place remains.
                self.wanted.anchor = Some(Anchor::At(place));
                place
            }
            (Some(_), None) => {
                composition.unproven.get_or_insert(Unproven::NoSuchMessage);
                return Ok(());
            }
        };
        let stored = self.read_store(view, anchor, news)?;
        self.select((&stored, &saved), anchor, bounds, composition);
        self.stored = Some(stored);
        for message in &mut composition.messages {
            self.flag(message, horizon);
        }
        // Such a placeholder would stay below every new message until its date arrives (`TML-9`).
        if self.wanted.anchor.is_none() {
            let has_text = |mark| {
                self.excerpts
                    .iter()
                    .any(|excerpt| excerpt.get(&mark).is_some_and(|entry| entry.has_all_text()))
            };
            composition.messages.retain(|message| {
                !message.is_future || message.removed.is_none() || has_text(message.mark)
            });
        }
        Ok(())
    }

    fn flag(&self, message: &mut Message, horizon: Mark) {
        message.is_future = message.mark >= horizon;
        message.is_pending = self.own().is_pending(&message.entry);
        message.is_undelivered = self.own().is_undelivered(&message.entry);
        message.member = self.authors.member_of(message.author());
        message.is_own = self.authors.are_one_member(message.author(), self.me);
        if message.removed.is_none() && self.authors.disputes(&message.entry) {
            message.withhold();
        }
    }

    /// The engine never reads the store, so it must be told which own messages are shown (`VAL-10`).
    fn list_unfetched(&mut self, range_before: Option<MarkRange>, composition: &mut Composition) {
        let mut unfetched = BTreeMap::new();
        for message in &composition.messages {
            let mark = message.mark;
            if !self.own().is_awaited(&message.entry) || self.fetched.contains_key(&mark) {
                continue;
            }
            let subject = SubjectId::of_message(mark.hash());
            let mut answers = self.subjects.iter();
            let is_answered = answers.any(|answer| answer.sets.contains_key(&subject));
            // A proof that waited for each new message might never catch up with a busy writer.
            let is_new = range_before.is_some_and(|range| range.contains(&mark));
            let due = match self.wanted.unfetched.get(&mark) {
                _ if is_answered => ValuesDue::Soon,
                Some(due) => *due,
                None if is_new => ValuesDue::Soon,
                None => ValuesDue::BeforeProof,
            };
            // The engine has yet to hear of it.
            if due == ValuesDue::BeforeProof && self.is_subscribed {
                composition.unproven = Some(Unproven::Waiting(Vec::new()));
            }
            unfetched.insert(mark, due);
        }
        self.wanted.unfetched = unfetched;
    }

    fn add_values(
        &mut self,
        view: &dyn View,
        composition: &mut Composition,
    ) -> Result<(), ViewError> {
        let is_indexing = view.has_unindexed_values()?;
        // Indexing appends nothing to the log, which is how changes are noticed.
        if std::mem::replace(&mut self.was_indexing, is_indexing) {
            self.stored_values = StoredValues::default();
        }
        if is_indexing && self.subjects.is_empty() {
            composition.unproven.get_or_insert(Unproven::Indexing);
        }
        let counts = self.subjects.iter().map(|found| found.withheld_labels);
        composition.withheld_labels = match counts.max() {
            Some(count) => count,
            None => withheld_labels(view)?,
        };
        let shows_saved = self.shows_saved(composition);
        let mut stored = std::mem::take(&mut self.stored_values);
        let sources = Sources {
            view,
            fetched: &self.subjects,
            own: self.own(),
            authors: &self.authors,
            revoked: &self.revoked,
            is_subscribed: self.is_subscribed,
            shows_saved,
        };
        if let Scope::Values(query) = &self.wanted.scope {
            let lookup = Lookup::of_query(&query.with_all_devices(&self.authors));
            composition.values = stored.of_subject(lookup, &sources)?;
        } else {
            stored.add_to(&mut composition.messages, &sources)?;
        }
        self.stored_values = stored;
        Ok(())
    }

    const fn set(&self) -> MessageSet {
        self.wanted.scope.message_set()
    }

    fn own(&self) -> OwnEntries<'_> {
        OwnEntries {
            me: self.me,
            archived: &self.archived,
            awaited: self.own_awaited.max(self.after_own_fetched),
            first_undelivered: self.first_undelivered,
        }
    }

    /// Announces a live message together with the window that shows it.
    fn hold_back_early(
        &mut self,
        view: &dyn View,
        live: &mut Vec<Message>,
    ) -> Result<(), ViewError> {
        let mut all = Vec::new();
        for mut message in std::mem::take(&mut self.early) {
            if let Some(fetched) = self.fetched.get(&message.mark) {
                message = fetched.clone();
            } else if !view.holds(&message.hash())? {
                continue;
            }
            if view.is_retracted(&message.entry)? {
                message.retract();
            }
            all.push(message);
        }
        all.append(live);
        for message in all {
            let is_in_window = self
                .shown
                .is_some_and(|shown| shown.contains(&message.mark));
            if !is_in_window || self.shows_stored(&message) {
                live.push(message);
            } else if (self.early.len() as u64) < NEW_ENTRIES_MAX {
                self.early.push(message);
            }
        }
        Ok(())
    }

    /// Makes room for the new messages that continue the window. Each may come by gossip and by
    /// subscription, in either order.
    fn grow(&mut self, live: &[Message], with_fetched: bool, horizon: Mark) {
        let Some(shown) = self.shown else {
            return;
        };
        let live = live.iter().filter(|message| self.shows_stored(message));
        let mut arrived: BTreeSet<Mark> = live.map(|message| message.mark).collect();
        if with_fetched {
            arrived.extend(self.fetched.keys());
        }
        arrived.retain(|mark| self.shown_marks.binary_search(mark).is_err());
        for mark in &arrived {
            let is_on_growing_side = match self.place {
                Some(place) => *mark >= place,
                None => *mark < horizon,
            };
            let (older, newer) = self.wanted.sides();
            if is_on_growing_side
                && shown.contains(mark)
                && older.max(newer) < TIMELINE_MESSAGES_MAX
            {
                self.wanted.grown += 1;
            }
        }
    }

    /// The archives decide which messages count, because this node may lack the chains and records
    /// that it takes (`TML-12`).
    fn shows_stored(&self, message: &Message) -> bool {
        !self.is_subscribed
            || self.own().is_awaited(&message.entry)
            || self.fetched.contains_key(&message.mark)
    }

    /// Nothing vouches for the saved screen, so what is proven has none of it (`LGT-19`).
    const fn shows_saved(&self, composition: &Composition) -> bool {
        composition.unproven.is_some() && !self.is_subscribed
    }

    fn adopt(&mut self, view: &dyn View, excerpts: &[Messages]) -> Result<(), ViewError> {
        let mut earlier = std::mem::take(&mut self.fetched);
        self.after_own_fetched = Seq::FIRST;
        for (mark, entry) in excerpts.iter().flat_map(|excerpt| excerpt.iter()) {
            if entry.signer() == self.me
                && let Some(next) = entry.header().seq().next()
            {
                self.after_own_fetched = self.after_own_fetched.max(next);
            }
            if self.revoked.excludes(entry) {
                continue;
            }
            // Excerpts come from trusted providers only.
            merge(&mut self.fetched, Message::new(entry.clone(), true));
            if let Some(known) = earlier.remove(mark) {
                // The record of its retraction may have been pruned since.
                if known.removed == Some(Removal::Retracted) {
                    self.fetched.insert(*mark, known);
                }
            } else if view.is_retracted(entry)? {
                self.fetched.entry(*mark).and_modify(Message::retract);
            }
        }
        self.excerpts = excerpts.to_vec();
        self.repeat_lost_retractions(view)
    }

    /// An archive that has lost a retraction sends the text again. The saved screen remembers that it was erased (`TML-12`).
    fn repeat_lost_retractions(&mut self, view: &dyn View) -> Result<(), ViewError> {
        let Some(topic) = self
            .fetched
            .values()
            .next()
            .map(|message| message.entry.header().topic())
        else {
            return Ok(());
        };
        if self.lost_before(topic).is_none() || self.authors.has_rejected_retractions(topic) {
            return Ok(());
        }
        for saved in saved_entries(view, ScreenPart::Messages)?
            .into_iter()
            .map(Message::saved)
        {
            if saved.removed == Some(Removal::Retracted) {
                self.fetched.entry(saved.mark).and_modify(Message::retract);
            }
        }
        Ok(())
    }

    /// Reads the engine's verdict, and returns the range to which the window is confined.
    fn judge(&mut self, state: Option<&TimelineState>, composition: &mut Composition) -> MarkRange {
        let unproven = match state.map(|state| &state.verdict) {
            Some(TimelineVerdict::Proven { range, away, .. }) => {
                composition.away.clone_from(away);
                self.proven = *range;
                if let Some(range) = range {
                    return *range;
                }
                Unproven::NoSuchMessage
            }
            Some(TimelineVerdict::Pending { waiting }) => {
                composition.unproven = Some(Unproven::Waiting(waiting.clone()));
                // During a first sync, the stored messages before the window may be years older than
                // the page that is on its way. They must not stand in for it.
                let mut bounds = self.proven.unwrap_or(MarkRange::ALL);
                if self.wanted.anchor.is_none() {
                    bounds.until = None;
                }
                return bounds;
            }
            Some(TimelineVerdict::Diverged) => Unproven::Diverged,
            Some(TimelineVerdict::Barred) => Unproven::NoAccess,
            Some(TimelineVerdict::RosterNotStored) => Unproven::RosterNotStored,
            Some(TimelineVerdict::Failed { reasons }) => Unproven::Failed(reasons.clone()),
            None => Unproven::Offline,
        };
        composition.unproven = Some(unproven);
        MarkRange::ALL
    }

    fn find_place(
        &mut self,
        view: &dyn View,
        saved: &[Message],
    ) -> Result<Option<Mark>, ViewError> {
        if self.place.is_none() {
            self.place = match self.wanted.anchor {
                None => None,
                Some(Anchor::At(mark)) => Some(mark),
                Some(Anchor::Message(hash)) => {
                    let mut others = self.fetched.values().chain(saved);
                    let other = others.find(|message| message.hash() == hash);
                    self.set()
                        .mark_of(view, &hash)?
                        .or(other.map(|found| found.mark))
                }
            };
        }
        Ok(self.place)
    }

    /// Brings the stored messages up to date, and applies the new retractions to all copies.
    fn read_store(
        &mut self,
        view: &dyn View,
        anchor: Mark,
        news: &News,
    ) -> Result<Stored, ViewError> {
        if news.has_removals {
            self.stored_values = StoredValues::default();
        }
        let known = self.stored.take();
        let has_changed = std::mem::take(&mut self.is_roster_new) || news.has_removals;
        let known = known.filter(|known| !has_changed && known.can_follow(view, anchor));
        let mut stored = if let Some(mut stored) = known {
            for record in stored.follow(view)? {
                let Some(target) = Retraction::of(&record).map(|found| found.target()) else {
                    continue;
                };
                for copies in [&mut stored.messages, &mut self.fetched] {
                    if let Some(message) = find(copies, target)
                        && self.authors.may_retract(record.signer(), message.author())
                    {
                        message.retract();
                    }
                }
            }
            stored
        } else {
            // The log was skipped, and any retractions in it.
            for message in self.fetched.values_mut() {
                if message.removed.is_none() && view.is_retracted(&message.entry)? {
                    message.retract();
                }
            }
            Stored::at(view, self.set(), anchor)
        };
        let (older, newer) = self.wanted.sides();
        let sides = (older as usize, newer as usize);
        stored.resize(view, anchor, sides)?;
        Ok(stored)
    }

    /// Takes the messages nearest to the anchor, within `bounds`.
    fn select(
        &mut self,
        (stored, saved): (&Stored, &[Message]),
        anchor: Mark,
        bounds: MarkRange,
        composition: &mut Composition,
    ) {
        let mut range = bounds;
        if !self.is_subscribed {
            range = range.intersection(stored.range);
        }
        // A message is large, so it is copied only once it is chosen.
        let mut all: BTreeMap<Mark, &Message> = stored
            .messages
            .values()
            .filter(|message| self.shows_stored(message))
            .map(|message| (message.mark, message))
            .collect();
        for message in self.fetched.values().chain(saved) {
            merge(&mut all, message);
        }
        let mut messages: Vec<&Message> = all.into_values().collect();
        messages.retain(|message| range.contains(&message.mark));
        let (older, newer) = self.wanted.sides();
        let middle = messages.partition_point(|message| message.mark < anchor);
        if let Some(beyond) = messages.get(middle + newer as usize) {
            range.until = Some(beyond.mark);
            messages.truncate(middle + newer as usize);
        }
        if middle > older as usize {
            messages.drain(..middle - older as usize);
            range.from = Some(messages.first().map_or(anchor, |first| first.mark));
        }
        // Only a proof shows that a side has reached its end.
        let is_open = composition.unproven.is_some();
        composition.has_older = range.from.is_some() || is_open;
        composition.has_newer = range.until.is_some() || (is_open && self.place.is_some());
        self.shown_marks = messages.iter().map(|message| message.mark).collect();
        composition.messages = messages.into_iter().cloned().collect();
        self.shown = Some(range);
    }
}

/// Only a proven window that reaches the end has shown all that its logs have brought (`VAL-12`).
fn read_mark(view: &dyn View, state: Option<&TimelineState>, shown: &Composition) -> ReadMark {
    let newest = shown.messages.iter().rfind(|message| !message.is_future);
    let time = newest.map_or_default(|newest| newest.mark.time());
    let Some(state) = state.filter(|_| shown.unproven.is_none() && !shown.has_newer) else {
        return ReadMark::by_date(time);
    };
    let mut positions = state.log_ends.clone();
    if let (TimelineVerdict::Proven { began: None, .. }, Some(own)) =
        (&state.verdict, state.own_log)
    {
        // Another device asks for this log by its plain id.
        for log in [own, own_log_id(own, view)] {
            positions.push((log, view.point().last));
        }
        positions.dedup();
    }
    ReadMark::new(time, positions)
}

/// Reads the messages that arrived live.
fn read_live(view: &dyn View, set: MessageSet, news: &News) -> Result<Vec<Message>, ViewError> {
    let mut live = Vec::new();
    let oldest = Lsn::new(view.point().last.get().saturating_sub(NEW_ENTRIES_MAX));
    for (after, upto) in &news.live {
        read_log(view, oldest.max(*after), *upto, |entry| {
            if set.contains(&entry) {
                live.push(stored_message(view, entry)?);
            }
            Ok(())
        })?;
    }
    Ok(live)
}

/// Keeps the better of two copies. One that was removed for a reason beats one with content: a
/// light node may never get the record of a retraction, and learns of it from an archive's excerpt.
fn merge<M: Borrow<Message>>(messages: &mut BTreeMap<Mark, M>, new: M) {
    let rank = |message: &Message| match message.removed {
        Some(Removal::NotSaved) => 0,
        Some(Removal::Withheld) => 1,
        None => 2,
        Some(Removal::Dropped(_)) => 3,
        Some(Removal::Retracted) => 4,
    };
    let mark = new.borrow().mark;
    let known = messages.get(&mark);
    if known.is_none_or(|known| rank(known.borrow()) < rank(new.borrow())) {
        messages.insert(mark, new);
    }
}

fn find(messages: &mut BTreeMap<Mark, Message>, hash: EntryHash) -> Option<&mut Message> {
    messages.values_mut().find(|message| message.hash() == hash)
}

#[cfg(test)]
mod tests {
    use osier_core::testing::Chain;

    use super::*;

    /// The timeline read the text from the store, which has pruned it since. The node slept through
    /// the retraction.
    #[test]
    fn a_retracted_copy_beats_one_with_text_in_either_order() {
        let with_text = Message::new(Chain::new(1).next(b"text"), true);
        let mut retracted = with_text.clone();
        retracted.retract();
        let withheld = Message::new(retracted.entry.clone(), false);
        for (worse, better) in [(&with_text, &retracted), (&withheld, &with_text)] {
            for copies in [[worse, better], [better, worse]] {
                let mut messages = BTreeMap::new();
                for copy in copies {
                    merge(&mut messages, copy.clone());
                }
                assert_eq!(messages[&better.mark], *better);
            }
        }
    }
}
