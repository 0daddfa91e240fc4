//! The client decides whether to ask for its saved screen, and applies the answer (`LGT-20`).

use std::collections::BTreeMap;

use osier_core::{
    Authenticity, Entry, KeyCache, Label, NodeId, SetSum, SubjectId, Timestamp, TopicId, Verified,
    authenticate, encode_canonical,
};
use osier_view::{Mark, ScreenEdit, ScreenPart, View, ViewError, is_message};

use super::{
    Fingerprint, Purpose, ScreenChange, ScreenGoal, ScreenRequest, choose::screen_bytes,
    saved_entries,
};
use crate::{
    fault::{Fault, Violation},
    intake::Intake,
    limit::{PLACEHOLDER_BYTES_MAX, SCREEN_MESSAGES_MAX, SCREEN_VIEWS_MAX},
    refresh::Digest,
    successors::Links,
    value::{Labelled, ValueQuery, ValueSet},
};

/// What a refresh has shown of its provider.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ScreenSource {
    pub(crate) node: NodeId,
    /// Release 0.3.0 does not.
    pub(crate) takes_requests: bool,
    pub(crate) is_complete: bool,
    /// The later of its time and the client's.
    pub(crate) present: Timestamp,
    pub(crate) floor: Option<Timestamp>,
    /// Its entries outside the new cache.
    pub(crate) outside: SetSum,
    /// Whether some of those have never passed through the cache (`LGT-14`).
    pub(crate) has_skipped: bool,
    /// The messages in the new cache that are not dated in the future.
    pub(crate) cached_messages: u64,
}

#[derive(Debug)]
pub(crate) enum Step {
    Ask(Box<Question>),
    /// `None` if the saved screen is right.
    Store(Option<ScreenEdit>),
}

#[derive(Debug)]
pub(crate) struct Question {
    pub(crate) request: ScreenRequest,
    held: Vec<Verified<Entry>>,
    purpose: Purpose,
    is_provider_complete: bool,
}

impl ScreenGoal {
    /// The next step, and the views that are saved after it.
    pub(crate) fn plan(
        &self,
        view: &dyn View,
        provider: &ScreenSource,
    ) -> Result<(Step, Vec<ValueQuery>), ViewError> {
        let stored = Purpose::read(view)?;
        let mut views = self.views.clone();
        let earlier = stored.views.iter();
        views.extend(earlier.filter(|view| !self.views.contains(view)).cloned());
        views.truncate(SCREEN_VIEWS_MAX);
        // Their order alone is worth no commit.
        if views.len() == stored.views.len() && views.iter().all(|view| stored.views.contains(view))
        {
            views.clone_from(&stored.views);
        }
        let mut purpose = Purpose {
            views: views.clone(),
            ..Purpose::default()
        };
        let messages = self.messages.saturating_sub(provider.cached_messages);
        let floor = provider.floor.unwrap_or_default();
        if floor == Timestamp::default() || messages == 0 && views.is_empty() {
            let edit = (purpose != stored).then(|| purpose.edit(Vec::new()));
            return Ok((Step::Store(edit), views));
        }
        let asked = (
            provider.node,
            provider.outside,
            messages,
            self.bytes,
            &views,
        );
        let source = Digest::of_bytes(&[&encode_canonical(&asked)]);
        if stored.source == Some(source) {
            return Ok((Step::Store(None), views));
        }
        let mut held = saved_entries(view, ScreenPart::All)?;
        if !provider.takes_requests {
            // A retraction may be among the skipped entries.
            let is_doubted = provider.has_skipped && !held.is_empty();
            held.retain(|_| !is_doubted);
            let edit = (is_doubted || purpose != stored).then(|| purpose.edit(held));
            return Ok((Step::Store(edit), views));
        }
        purpose.source = provider.is_complete.then_some(source);
        purpose.present = Some(provider.present);
        let fingerprint = |entry: &Verified<Entry>| Fingerprint::of(&entry.hash(), entry.items());
        let request = ScreenRequest {
            floor,
            horizon: provider.present,
            messages,
            bytes: self.bytes,
            views: views.clone(),
            held: held.iter().map(fingerprint).collect(),
        };
        let question = Question {
            request,
            held,
            purpose,
            is_provider_complete: provider.is_complete,
        };
        Ok((Step::Ask(Box::new(question)), views))
    }
}

impl ScreenChange {
    pub(crate) fn authenticate(
        &self,
        topic: TopicId,
        keys: &mut KeyCache,
        links: &Links,
    ) -> Result<Authenticity, Fault> {
        if self.added.is_empty() {
            return Ok(Authenticity::default());
        }
        let parsed = Intake::new(topic, None).parse(self.added.clone())?;
        Ok(authenticate(parsed, keys, &|hash, author| {
            links.contains(hash, author)
        }))
    }
}

impl Question {
    /// Applies a [`ScreenChange`], of whose entries `added` are the authentic ones.
    pub(crate) fn on_answer(
        self,
        dropped: &[usize],
        added: Vec<Verified<Entry>>,
    ) -> Result<ScreenEdit, Fault> {
        let is_held = |place: &usize| *place < self.held.len();
        if !dropped.is_sorted() || !dropped.iter().all(is_held) {
            return Err(Violation::RefreshForm.into());
        }
        if !added
            .iter()
            .all(|entry| is_message(entry) || Label::of(entry).is_some())
        {
            return Err(Violation::RefreshForm.into());
        }
        let mut chosen = added;
        for (place, entry) in self.held.iter().enumerate() {
            if dropped.binary_search(&place).is_err() {
                chosen.push(entry.clone());
            }
        }
        if !self.has_room_for(&chosen) {
            return Err(Violation::TooManyEntries.into());
        }
        let chosen = with_erasures(chosen, &self.held);
        if self.is_provider_complete {
            return Ok(self.purpose.edit(chosen));
        }
        // A provider that is still filling up lacks entries that the screen rightly has.
        let held = with_erasures(self.held.clone(), &chosen);
        let both = self.newest_of(held.iter().chain(&chosen));
        let newest =
            |entries: &[Verified<Entry>]| entries.iter().map(|entry| Mark::of(entry)).max();
        let entries = if self.has_room_for(&both) {
            both
        } else if newest(&chosen) >= newest(&held) {
            chosen
        } else {
            held
        };
        Ok(self.purpose.edit(entries))
    }

    fn has_room_for(&self, entries: &[Verified<Entry>]) -> bool {
        let bytes: usize = entries.iter().map(|entry| entry.to_wire().size()).sum();
        bytes <= screen_bytes(self.request.bytes) + SCREEN_MESSAGES_MAX * PLACEHOLDER_BYTES_MAX
    }

    /// The newest messages among `entries`, and the latest values of those and of the views.
    fn newest_of<'a>(
        &self,
        entries: impl Iterator<Item = &'a Verified<Entry>>,
    ) -> Vec<Verified<Entry>> {
        let mut messages = BTreeMap::new();
        let mut values: BTreeMap<SubjectId, ValueSet> = BTreeMap::new();
        for entry in entries {
            match Labelled::new(entry.clone()) {
                Some(value) => values
                    .entry(value.label().subject)
                    .or_default()
                    .merge(value),
                None => _ = messages.entry(Mark::of(entry)).or_insert(entry),
            }
        }
        let count = usize::try_from(self.request.messages).unwrap_or(usize::MAX);
        let mut kept: Vec<_> = messages.into_values().rev().take(count).cloned().collect();
        let mut subjects: Vec<_> = self.request.views.iter().map(|view| view.subject).collect();
        subjects.extend(kept.iter().map(|kept| SubjectId::of_message(kept.hash())));
        for set in subjects.iter().filter_map(|subject| values.remove(subject)) {
            kept.extend(set.slots.values().map(|value| value.entry().clone()));
        }
        kept
    }
}

impl Purpose {
    fn edit(&self, entries: Vec<Verified<Entry>>) -> ScreenEdit {
        let is_needed = *self != Self::default() || !entries.is_empty();
        ScreenEdit {
            outline: is_needed.then(|| encode_canonical(self)),
            entries,
        }
    }
}

/// Takes those copies from `others` that are erased. An archive that lags must not bring text back.
fn with_erasures(
    mut entries: Vec<Verified<Entry>>,
    others: &[Verified<Entry>],
) -> Vec<Verified<Entry>> {
    let is_erased =
        |entry: &&Verified<Entry>| entry.items().iter().any(|item| item.reason().is_some());
    for erased in others.iter().filter(is_erased) {
        for entry in &mut entries {
            if entry.hash() == erased.hash() {
                entry.clone_from(erased);
            }
        }
    }
    entries
}
