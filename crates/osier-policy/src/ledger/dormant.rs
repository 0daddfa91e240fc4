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
    /// Whether its store had left, or was in reach until it stopped counting.
    has_left: bool,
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

    /// Whether a node was trusted as an archive, and is not any more.
    pub fn has_lost_trust(&self, node: NodeId) -> bool {
        self.dormant
            .iter()
            .any(|dormant| dormant.heard.node == node)
    }

    fn wake(&mut self, counts: impl Fn(NodeId) -> bool) {
        let woken = self
            .dormant
            .extract_if(.., |dormant| counts(dormant.heard.node));
        for Dormant { heard, has_left } in woken.collect::<Vec<_>>() {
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
                has_left: store.presence != Presence::Unknown,
            });
        }
        for statement in self.announcements.statements() {
            if !counts(statement.node) && !statement.is_settled(&self.vector) {
                self.dormant.push(Dormant {
                    heard: statement.heard.clone(),
                    has_left: false,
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
