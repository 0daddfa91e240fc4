//! What a change of trust does to the ledger (`CMP-224`).
//!
//! The checkpoints of an archive that loses trust count for nothing. They are kept all the same, so
//! that revoking it and granting it again neither hides a loss nor forgets a departure.

use osier_core::NodeId;
use serde::{Deserialize, Serialize};

use super::{Change, Heard, Ledger, answers::Answers, stores::Presence};
use crate::limit::DORMANT_CHECKPOINTS_MAX;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Dormant {
    heard: Heard,
    /// Whether its store was seen to go away, before or after it stopped counting.
    has_left: bool,
    /// A start has seen nothing, so this is not stored.
    #[serde(skip)]
    is_in_reach: bool,
}

impl Ledger {
    /// Says which nodes are trusted as archives from now on.
    pub fn retain(&mut self, counts: impl Fn(NodeId) -> bool) {
        self.wake(&counts);
        self.set_aside(&counts);
        let had_stores = self.stores.retain(&counts);
        let had_hints = self.hints.retain(&counts);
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
            dormant.is_in_reach = true;
            let had_left = std::mem::take(&mut dormant.has_left);
            self.note_if(had_left, Change::Standing);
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
        let Some(dormant) = all.find(|dormant| dormant.heard.node == node && dormant.is_in_reach)
        else {
            return false;
        };
        dormant.is_in_reach = false;
        dormant.has_left = true;
        true
    }

    pub(super) fn lose_contact_with_dormant(&mut self) {
        for dormant in &mut self.dormant {
            dormant.is_in_reach = false;
        }
    }

    fn wake(&mut self, counts: impl Fn(NodeId) -> bool) {
        let woken = self
            .dormant
            .extract_if(.., |dormant| counts(dormant.heard.node));
        for Dormant {
            heard, has_left, ..
        } in woken.collect::<Vec<_>>()
        {
            self.learn(&heard);
            if has_left {
                self.stores
                    .end(&Presence::Left, |store| store.newest.key() == heard.key());
            }
        }
    }

    fn set_aside(&mut self, counts: impl Fn(NodeId) -> bool) {
        for store in self.stores.all().filter(|store| !counts(store.newest.node)) {
            self.dormant.push(Dormant {
                heard: store.newest.heard.clone(),
                has_left: store.has_ended(),
                is_in_reach: store.is_in_reach(),
            });
        }
        for statement in self.announcements.statements() {
            if !counts(statement.node) && !statement.is_settled(&self.vector) {
                self.dormant.push(Dormant {
                    heard: statement.heard.clone(),
                    has_left: false,
                    is_in_reach: false,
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
