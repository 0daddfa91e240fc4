//! What a change of trust does to the ledger (`CMP-224`).
//!
//! The checkpoints of an archive that loses trust count for nothing. They are kept all the same, so
//! that revoking it and granting it again neither hides a loss nor forgets a departure.

use osier_core::NodeId;
use serde::{Deserialize, Serialize};

use super::{
    Change, Heard, Ledger,
    answers::Answers,
    stores::{Presence, Store},
};
use crate::limit::DORMANT_CHECKPOINTS_MAX;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Dormant {
    heard: Heard,
    contact: Contact,
}

/// What was last seen of a store, before or after it stopped counting. A start has seen nothing, so the disk has only
/// whether it has left.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "bool", into = "bool")]
enum Contact {
    Unknown,
    InReach,
    Left,
}

impl Contact {
    fn of(store: &Store) -> Self {
        if store.has_ended() {
            Self::Left
        } else if store.is_in_reach() {
            Self::InReach
        } else {
            Self::Unknown
        }
    }
}

impl From<bool> for Contact {
    fn from(has_left: bool) -> Self {
        if has_left { Self::Left } else { Self::Unknown }
    }
}

impl From<Contact> for bool {
    fn from(contact: Contact) -> Self {
        contact == Contact::Left
    }
}

impl Ledger {
    /// Says which nodes are trusted as archives from now on.
    pub fn retain(&mut self, counts: impl Fn(NodeId) -> bool) {
        self.wake(&counts);
        self.set_aside(&counts);
        let had_stores = self.stores.retain(&counts);
        let had_hints = self.hints.retain(&counts);
        self.handshakes.retain(&counts);
        self.announcements.retain(&counts);
        self.text.retain(&counts);
        self.note_if(had_stores || had_hints, Change::Standing);
        if had_stores {
            self.forget_claims_about_the_future();
        }
    }

    /// Records that a node which is not trusted as an archive has presented a checkpoint. It may have been one.
    pub fn meet_untrusted(&mut self, heard: &Heard) {
        let mut all = self.dormant.iter_mut();
        if let Some(dormant) = all.find(|dormant| dormant.heard.key() == heard.key()) {
            let before = std::mem::replace(&mut dormant.contact, Contact::InReach);
            self.note_if(before == Contact::Left, Change::Standing);
        }
    }

    /// Whether a node was trusted as an archive, and is not any more.
    pub fn has_lost_trust(&self, node: NodeId) -> bool {
        self.dormant
            .iter()
            .any(|dormant| dormant.heard.node == node)
    }

    /// Returns whether a store of the node had been in reach.
    pub(super) fn leave_dormant(&mut self, node: NodeId) -> bool {
        let mut all = self.dormant.iter_mut();
        let Some(dormant) =
            all.find(|dormant| dormant.heard.node == node && dormant.contact == Contact::InReach)
        else {
            return false;
        };
        dormant.contact = Contact::Left;
        true
    }

    pub(super) fn lose_contact_with_dormant(&mut self) {
        for dormant in &mut self.dormant {
            if dormant.contact == Contact::InReach {
                dormant.contact = Contact::Unknown;
            }
        }
    }

    fn wake(&mut self, counts: impl Fn(NodeId) -> bool) {
        let woken = self
            .dormant
            .extract_if(.., |dormant| counts(dormant.heard.node));
        for Dormant { heard, contact } in woken.collect::<Vec<_>>() {
            self.learn(&heard);
            if contact == Contact::Left {
                self.stores
                    .set_presence(&Presence::Left, |store| store.newest.key() == heard.key());
            }
        }
    }

    fn set_aside(&mut self, counts: impl Fn(NodeId) -> bool) {
        for store in self.stores.all().filter(|store| !counts(store.newest.node)) {
            self.dormant.push(Dormant {
                heard: store.newest.heard.clone(),
                contact: Contact::of(store),
            });
        }
        for statement in self.announcements.statements() {
            if !counts(statement.node) && !statement.is_settled(&self.vector) {
                self.dormant.push(Dormant {
                    heard: statement.heard.clone(),
                    contact: Contact::Unknown,
                });
            }
        }
        let surplus = self.dormant.len().saturating_sub(DORMANT_CHECKPOINTS_MAX);
        self.dormant.drain(..surplus);
    }

    /// An archive may have claimed to hold entries that another has yet to write.
    fn forget_claims_about_the_future(&mut self) {
        self.answers = Answers::default();
        for newest in self
            .stores
            .newest()
            .filter(|newest| newest.node != self.own.node())
        {
            let row = self
                .announcements
                .announced_part(newest.point, &self.vector);
            self.vector.set(row);
        }
    }
}
