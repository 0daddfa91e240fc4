//! Who may read a message, from what each node knew when it accepted an event.
//!
//! A *restriction* is a request that makes the group private or removes a user. Take those that the
//! accepting node knew when it took a message, and those that the serving node knows now. Each
//! binds the reader until it is lifted by a request that knew of it, and whose author was not being
//! removed at the same time.

use std::{collections::BTreeSet, sync::LazyLock};

use osier_nostr::{Event, EventId, PublicKey, Seconds, nip::nip17::Viewer, testing};
use osier_nostr_db::{Admission, EventIndex, EventView};

use super::USERS;
use crate::rng::Rng;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Meaning {
    Message,
    Create { is_private: bool },
    Edit { is_private: bool },
    Add { user: u8, is_admin: bool },
    Remove { user: u8 },
}

#[derive(Debug)]
struct Accepted {
    event: Event,
    meaning: Meaning,
    /// The events that the accepting node had.
    past: BTreeSet<EventId>,
}

#[derive(Debug, Default)]
pub(super) struct Oracle {
    accepted: Vec<Accepted>,
}

/// Nobody ever adds this user.
const OUTSIDER: u8 = 5;

impl Oracle {
    pub(super) fn accepted(&mut self, index: &EventIndex, event: &Event, meaning: Meaning) {
        let past = self.stored(&view(index));
        self.accepted.push(Accepted {
            event: event.clone(),
            meaning,
            past,
        });
    }

    pub(super) fn some_request(&self, rng: &mut Rng) -> Option<(Event, Meaning)> {
        let chosen = self.accepted.get(rng.index(self.accepted.len().max(1)))?;
        (chosen.meaning != Meaning::Message).then(|| (chosen.event.clone(), chosen.meaning))
    }

    /// Describes a message that the node shows to somebody who must not read it.
    pub(super) fn leak(&self, index: &EventIndex) -> Option<String> {
        let view = view(index);
        let stored = self.stored(&view);
        for message in self.messages(&stored) {
            let known: BTreeSet<EventId> = stored.union(&message.past).copied().collect();
            if self.is_public(&known) {
                continue;
            }
            let mut readers = readers_of(&message.event, index, &view).into_iter();
            if let Some(user) = readers.find(|user| !self.is_member(*user, &known)) {
                let id = message.event.id();
                return Some(format!("user {user} reads the private message {id:?}"));
            }
        }
        None
    }

    /// For each stored message, the users whom the node shows it to.
    pub(super) fn readers(&self, index: &EventIndex) -> Vec<Vec<u8>> {
        let view = view(index);
        let stored = self.stored(&view);
        let messages = self.messages(&stored);
        messages
            .map(|message| readers_of(&message.event, index, &view))
            .collect()
    }

    fn is_public(&self, known: &BTreeSet<EventId>) -> bool {
        let privacy = |accepted: &Accepted| match accepted.meaning {
            Meaning::Create { is_private } | Meaning::Edit { is_private } => Some(is_private),
            _ => None,
        };
        self.is_granted(
            known,
            |accepted| privacy(accepted) == Some(false),
            |accepted| privacy(accepted) == Some(true),
        )
    }

    fn is_member(&self, reader: u8, known: &BTreeSet<EventId>) -> bool {
        let adds = |accepted: &Accepted| match accepted.meaning {
            Meaning::Add { user, .. } => user == reader,
            Meaning::Create { .. } => accepted.event.pubkey() == key(reader),
            _ => false,
        };
        self.is_granted(known, adds, |accepted| {
            accepted.meaning == Meaning::Remove { user: reader }
        })
    }

    /// Whether there is a valid grant, and for each known restriction one that knew of it.
    fn is_granted(
        &self,
        known: &BTreeSet<EventId>,
        grants: impl Fn(&Accepted) -> bool,
        restricts: impl Fn(&Accepted) -> bool,
    ) -> bool {
        let all = || self.accepted.iter();
        let valid: Vec<_> = all()
            .filter(|accepted| grants(accepted) && self.had_right(accepted, known))
            .collect();
        let mut restrictions =
            all().filter(|accepted| restricts(accepted) && known.contains(&accepted.event.id()));
        let is_lifted = |restriction: &Accepted| {
            let id = restriction.event.id();
            valid.iter().any(|grant| grant.past.contains(&id))
        };
        !valid.is_empty() && restrictions.all(is_lifted)
    }

    /// Whether no known removal of a request's author is concurrent with it.
    fn had_right(&self, request: &Accepted, known: &BTreeSet<EventId>) -> bool {
        let removes_author = |accepted: &Accepted| matches!(accepted.meaning, Meaning::Remove { user } if key(user) == request.event.pubkey());
        let mut removals = self
            .accepted
            .iter()
            .filter(|accepted| known.contains(&accepted.event.id()) && removes_author(accepted));
        removals.all(|removal| {
            removal.past.contains(&request.event.id()) || request.past.contains(&removal.event.id())
        })
    }

    fn messages(&self, stored: &BTreeSet<EventId>) -> impl Iterator<Item = &Accepted> {
        let messages = self
            .accepted
            .iter()
            .filter(|accepted| accepted.meaning == Meaning::Message);
        messages.filter(|message| stored.contains(&message.event.id()))
    }

    fn stored(&self, view: &EventView) -> BTreeSet<EventId> {
        let events = self.accepted.iter().map(|accepted| &accepted.event);
        let is_stored = |event: &&Event| {
            view.admit(event, Seconds::ZERO)
                .expect("memory can be read")
                == Admission::Duplicate
        };
        events.filter(is_stored).map(Event::id).collect()
    }
}

fn readers_of(message: &Event, index: &EventIndex, view: &EventView) -> Vec<u8> {
    let reads = |user: &u8| {
        let mut viewer = Viewer::new(index.db().settings().gate.clone());
        viewer.authenticate(key(*user));
        let found = view.get(&message.id(), &viewer, Seconds::ZERO);
        found.expect("memory can be read").is_some()
    };
    USERS.into_iter().chain([OUTSIDER]).filter(reads).collect()
}

/// Deriving a key costs more than all else in a check.
fn key(user: u8) -> PublicKey {
    static KEYS: LazyLock<Vec<PublicKey>> =
        LazyLock::new(|| (0..=OUTSIDER).map(testing::pubkey).collect());
    KEYS[usize::from(user)]
}

fn view(index: &EventIndex) -> EventView {
    index.view().expect("memory can be read")
}
