//! The client decides whether to ask for its saved screen, and applies the answer (`LGT-20`).

use osier_core::{
    Entry, KeyCache, Label, NodeId, SetSum, Timestamp, TopicId, Verified, authenticate,
    encode_canonical,
};
use osier_view::{ScreenEdit, ScreenPart, View, ViewError, is_message};

use super::{
    Fingerprint, Purpose, ScreenChange, ScreenGoal, ScreenRequest, choose::screen_bytes,
    saved_entries,
};
use crate::{
    fault::{Fault, Violation},
    intake::Intake,
    limit::{PLACEHOLDER_BYTES_MAX, SCREEN_MESSAGES_MAX, SCREEN_VIEWS_MAX},
    refresh::Digest,
    value::ValueQuery,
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
    outline: Purpose,
    may_drop: bool,
}

impl ScreenGoal {
    /// The next step, and the views that are saved after it.
    pub(crate) fn plan(
        &self,
        view: &dyn View,
        archive: &ScreenSource,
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
        let mut outline = Purpose {
            views: views.clone(),
            ..Purpose::default()
        };
        let messages = self.messages.saturating_sub(archive.cached_messages);
        let floor = archive.floor.unwrap_or_default();
        if floor == Timestamp::default() || messages == 0 && views.is_empty() {
            let edit = (outline != stored).then(|| outline.edit(Vec::new()));
            return Ok((Step::Store(edit), views));
        }
        let asked = (archive.node, archive.outside, messages, self.bytes, &views);
        let source = Digest::of_bytes(&[&encode_canonical(&asked)]);
        if stored.source == Some(source) {
            return Ok((Step::Store(None), views));
        }
        let mut held = saved_entries(view, ScreenPart::All)?;
        if !archive.takes_requests {
            // A retraction may be among the skipped entries.
            let is_doubted = archive.has_skipped && !held.is_empty();
            held.retain(|_| !is_doubted);
            let edit = (is_doubted || outline != stored).then(|| outline.edit(held));
            return Ok((Step::Store(edit), views));
        }
        // A provider that is still filling up lacks entries that the screen rightly has.
        let may_drop = archive.is_complete || held.is_empty();
        outline.source = archive.is_complete.then_some(source);
        outline.present = Some(archive.present);
        let fingerprint = |entry: &Verified<Entry>| Fingerprint::of(&entry.hash(), entry.items());
        let request = ScreenRequest {
            floor,
            horizon: archive.present,
            messages,
            bytes: self.bytes,
            views: views.clone(),
            held: held.iter().map(fingerprint).collect(),
        };
        let question = Question {
            request,
            held,
            outline,
            may_drop,
        };
        Ok((Step::Ask(Box::new(question)), views))
    }
}

impl Question {
    pub(crate) fn on_answer(
        self,
        change: ScreenChange,
        topic: TopicId,
        keys: &mut KeyCache,
    ) -> Result<ScreenEdit, Fault> {
        let is_held = |place: &usize| *place < self.held.len();
        if !change.dropped.is_sorted() || !change.dropped.iter().all(is_held) {
            return Err(Violation::RefreshForm.into());
        }
        let mut added = Vec::new();
        if !change.added.is_empty() {
            let parsed = Intake::new(topic, None).parse(change.added)?;
            added = authenticate(parsed, keys, &|_, _| false).verified;
        }
        if !added
            .iter()
            .all(|entry| is_message(entry) || Label::of(entry).is_some())
        {
            return Err(Violation::RefreshForm.into());
        }
        let mut chosen = added;
        for (place, entry) in self.held.iter().enumerate() {
            if change.dropped.binary_search(&place).is_err() {
                chosen.push(entry.clone());
            }
        }
        let bytes: usize = chosen.iter().map(|entry| entry.to_wire().size()).sum();
        if bytes > screen_bytes(self.request.bytes) + SCREEN_MESSAGES_MAX * PLACEHOLDER_BYTES_MAX {
            return Err(Violation::TooManyEntries.into());
        }
        let entries = if self.may_drop {
            with_erasures(chosen, &self.held)
        } else {
            with_erasures(self.held, &chosen)
        };
        Ok(self.outline.edit(entries))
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
