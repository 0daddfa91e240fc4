//! The messages of a range as one provider has them: its excerpts, and what it has appended since.

use std::{collections::BTreeSet, sync::Arc};

use osier_core::{
    Control, Entry, EntryHash, Instant, NodeId, Retraction, Seq, Timestamp, Verified,
};
use osier_policy::Heard;
use osier_session::{
    Anchor, Appended, Excerpt, Extent, LogEnd, LogPrefix, Mark, MarkRange, Summary, UnreadCount,
};

use crate::{
    limit::{STALE_PROOF_MAX, TIMELINE_BYTES_MAX, TIMELINE_SURPLUS_MAX},
    timeline::{Messages, Scope, Wanted},
    topic::{
        subscriptions::Upkeep,
        timelines::{
            inquiry::{ExcerptRequest, Purpose},
            values::{Follower, ValueEvidence},
            verdict::RangeProof,
        },
    },
};

/// One excerpt, or several that adjoin.
#[derive(Debug)]
pub(crate) struct RangeEvidence {
    /// When the first of them was requested.
    pub(super) began: Instant,
    /// The first own entry that was pending then.
    pub(super) first_pending: Seq,
    /// Signed before the first snapshot was taken.
    pub(super) checkpoint: Arc<Heard>,
    pub(super) summary: Summary,
    pub(super) proof: RangeProof,
    /// `None` if the provider lacks the message that the anchor names.
    pub(super) range: Option<MarkRange>,
    pub(super) messages: Messages,
    /// `None` if none were asked for, or the provider cannot say.
    pub(super) values: Option<ValueEvidence>,
    pub(super) unread: Option<UnreadCount>,
    pub(super) upkeep: Upkeep,
    /// The revocations that the provider has sent, each with its writer. Their size counts like that of messages.
    pub(super) revocations: BTreeSet<(NodeId, EntryHash)>,
    /// How far the subscription has brought it.
    pub(super) followed_to: Option<LogEnd>,
    /// [`Self::certain_to`] before the last update.
    was_certain_to: Option<LogEnd>,
    /// Since when it is known that it must be fetched again.
    pub(super) stale_since: Option<Instant>,
    pub(super) bytes: usize,
    /// Entries that came after the first snapshot are taken to be dated later than this.
    pub(super) reaches: Timestamp,
}

impl RangeEvidence {
    pub(super) fn new(
        request: &ExcerptRequest,
        excerpt: &Excerpt,
        checkpoint: Arc<Heard>,
        upkeep: Upkeep,
    ) -> Self {
        let marker = excerpt.marker();
        let messages = excerpt.messages();
        let newest = messages.range(..request.horizon).next_back();
        let newest = newest.map_or_default(|(mark, _)| mark.time());
        let signed = checkpoint.checkpoint.time.min(checkpoint.at);
        Self {
            began: request.began,
            first_pending: request.first_pending,
            checkpoint,
            upkeep,
            followed_to: None,
            revocations: excerpt.controls().iter().filter_map(revocation).collect(),
            was_certain_to: None,
            // The provider may have changed while the excerpt was on its way.
            stale_since: (upkeep == Upkeep::Interrupted).then_some(request.began),
            summary: marker.summary,
            proof: RangeProof {
                session: marker.session,
                coverage: marker.summary.coverage,
                state: marker.summary.state,
                completeness: marker.completeness.clone(),
            },
            range: marker.range,
            bytes: messages.values().map(|entry| entry.size()).sum(),
            // With the floor among them, wrong clocks cannot make it expire as soon as it arrives.
            reaches: newest.max(signed).max(request.floor),
            messages: Arc::new(messages.clone()),
            values: excerpt.subjects().map(ValueEvidence::new),
            unread: excerpt.unread(),
        }
    }

    pub(super) fn extend(&mut self, purpose: Purpose, excerpt: &Excerpt) {
        let marker = excerpt.marker();
        if let (Some(range), Some(added)) = (&mut self.range, marker.range) {
            match purpose {
                Purpose::Older => range.from = added.from,
                Purpose::Newer | Purpose::Start => range.until = added.until,
                Purpose::Values => {}
            }
        }
        match (&mut self.values, excerpt.subjects()) {
            (Some(values), Some(subjects)) => values.adopt(subjects),
            (values, _) => *values = None,
        }
        // The whole is only as well proven as its weakest part.
        if !marker.completeness.is_complete() {
            self.proof.completeness = marker.completeness.clone();
        }
        for (mark, entry) in excerpt.messages() {
            self.bytes += entry.size();
            Arc::make_mut(&mut self.messages).insert(*mark, entry.clone());
        }
    }

    pub(super) fn follow(&mut self, update: &Appended, follower: Follower<'_>) {
        self.was_certain_to = self.certain_to();
        self.append(&update.entries, follower);
        self.followed_to = Some(update.end);
    }

    /// How far the subscription has brought it without leaving a value in doubt.
    pub(super) fn certain_to(&self) -> Option<LogEnd> {
        if self.values.as_ref().is_some_and(ValueEvidence::has_doubts) {
            return self.was_certain_to;
        }
        self.followed_to
    }

    /// Takes in entries of the subscription. It does no harm if an excerpt had them already.
    pub(super) fn append(&mut self, entries: &[Verified<Entry>], follower: Follower<'_>) {
        let set = follower.scope.message_set();
        for entry in entries.iter().filter(|entry| set.contains(entry)) {
            let mark = Mark::of(entry);
            if self.lacks(mark) {
                self.bytes += entry.size();
                Arc::make_mut(&mut self.messages).insert(mark, entry.clone());
                if let Some(values) = &mut self.values {
                    values.add_message(mark, follower.me);
                }
            }
        }
        if let Some(values) = &mut self.values {
            values.append(entries, follower);
        }
        for record in entries {
            if revocation(record).is_some_and(|found| self.revocations.insert(found)) {
                self.bytes += record.size();
            }
            let Some(target) = Retraction::of(record).map(|found| found.target()) else {
                continue;
            };
            let found = self.messages.values().find(|entry| entry.hash() == target);
            if let Some(entry) = found
                && follower
                    .authors
                    .may_retract(record.signer(), entry.signer())
            {
                let entry = Retraction::erase(entry);
                Arc::make_mut(&mut self.messages).insert(Mark::of(&entry), entry);
            }
        }
    }

    /// Whether a message would be in its range, and is not.
    pub(super) fn lacks(&self, mark: Mark) -> bool {
        self.range.is_some_and(|range| range.contains(&mark)) && !self.messages.contains_key(&mark)
    }

    /// Whether the subscription has added so much that a new excerpt would be far smaller.
    pub(super) fn has_outgrown(&self, wanted: &Wanted) -> bool {
        let (older, newer) = wanted.sides();
        self.messages.len() > older as usize + newer as usize + TIMELINE_SURPLUS_MAX
            || self.bytes() > 2 * TIMELINE_BYTES_MAX
    }

    fn bytes(&self) -> usize {
        self.bytes + self.values.as_ref().map_or(0, |values| values.bytes)
    }

    /// Whether the provider has answered all that the timeline asks.
    pub(super) const fn covers(&self, scope: &Scope) -> bool {
        match scope {
            Scope::Messages => true,
            Scope::MessagesWithValues | Scope::Replies(_) | Scope::Values(_) => {
                self.values.is_some()
            }
            Scope::Unread(_) => self.unread.is_some(),
        }
    }

    /// Whether a proven window takes from it. A provider that has pruned only votes on a window with values, because it
    /// may have pruned the entry that replaces one.
    pub(super) fn is_shown_in(&self, scope: &Scope) -> bool {
        self.summary.coverage.is_complete() || !scope.has_values()
    }

    /// The part of the provider's log that it reflects. The snapshot may be a few entries past its checkpoint.
    pub(super) fn log_prefix(&self) -> LogPrefix {
        let mut prefix = LogPrefix::from(&self.checkpoint.checkpoint);
        let appended = self.summary.set.count().saturating_sub(prefix.set.count());
        prefix.position = prefix.position.saturating_add(appended);
        prefix.set = self.summary.set;
        let followed = self.followed_to.as_ref().map(LogPrefix::from);
        followed
            .filter(|end| prefix.is_within(end))
            .unwrap_or(prefix)
    }

    /// When it stops counting, unless it has been replaced by then.
    pub(super) fn expires_at(&self) -> Option<Instant> {
        let stale = self.stale_since.map(|since| since.after(STALE_PROOF_MAX));
        let doubted = self.values.as_ref().and_then(ValueEvidence::expires_at);
        stale.into_iter().chain(doubted).min()
    }

    /// Whether the timeline may have missed something that came after this evidence.
    pub(super) fn is_overtaken(&self, wanted: &Wanted, horizon: Mark, floor: Timestamp) -> bool {
        // It relies on the store for later messages and retractions, and the store has pruned some
        // of those. The floor can rise to one millisecond past the newest entry (`STO-221`).
        let is_pruned = self.upkeep == Upkeep::Polled
            && floor.as_millis() > self.reaches.as_millis().saturating_add(1);
        let until = self.range.and_then(|range| range.until);
        let ends_in_the_past = until.is_some_and(|until| until < horizon);
        is_pruned || (wanted.anchor.is_none() && ends_in_the_past)
    }

    /// The request that continues it, if it has fewer messages than are wanted.
    pub(super) fn continuation(&self, wanted: &Wanted, horizon: Mark) -> Option<(Purpose, Extent)> {
        let range = self.range.filter(|_| self.bytes() < TIMELINE_BYTES_MAX)?;
        let anchor = match wanted.anchor {
            None => horizon,
            Some(Anchor::At(mark)) => mark,
            Some(Anchor::Message(hash)) => {
                let mut messages = self.messages.iter();
                *messages.find(|(_, entry)| entry.hash() == hash)?.0
            }
        };
        let newer_held = self.messages.range(anchor..).count();
        let older_held = self.messages.len() - newer_held;
        let missing = |wanted: u32, held: usize| {
            wanted.saturating_sub(u32::try_from(held).unwrap_or(u32::MAX))
        };
        let extent = |mark, older, newer| Extent {
            anchor: Anchor::At(mark),
            older,
            newer,
            with_grants: false,
        };
        let older = missing(wanted.older, older_held);
        let newer = missing(wanted.newer, newer_held);
        match (range.from, range.until) {
            (Some(from), _) if older > 0 => Some((Purpose::Older, extent(from, older, 0))),
            (_, Some(until)) if newer > 0 => Some((Purpose::Newer, extent(until, 0, newer))),
            _ => None,
        }
    }
}

fn revocation(entry: &Verified<Entry>) -> Option<(NodeId, EntryHash)> {
    match Control::of(entry)? {
        Control::Revoke { node, .. } => Some((node, entry.hash())),
        _ => None,
    }
}
