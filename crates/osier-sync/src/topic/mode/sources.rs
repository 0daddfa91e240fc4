//! Notices when a cache may have the last copy of an entry, because the provider that had it is lost (`LGT-7`).

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Instant, NodeId, SetSum};

#[derive(Debug, Default)]
pub(crate) struct Sources {
    /// Each provider's whole set when it last fed the cache.
    sets: BTreeMap<NodeId, SetSum>,
    /// The archives that have confirmed own entries before their logs showed them. Those are not delivered again.
    recipients: BTreeSet<NodeId>,
    /// The latest loss that no refresh has made up for.
    lost_at: Option<Instant>,
}

impl Sources {
    pub(crate) fn note_set(&mut self, provider: NodeId, set: SetSum) {
        self.sets.insert(provider, set);
    }

    pub(crate) fn note_recipient(&mut self, archive: NodeId) {
        self.recipients.insert(archive);
    }

    /// Forgets the providers that are lost, and notes whether `heir` may lack an entry of theirs.
    pub(super) fn forget_lost(
        &mut self,
        heir: NodeId,
        is_lost: impl Fn(&NodeId) -> bool,
        now: Instant,
    ) {
        let mut may_lack = self.recipients.extract_if(.., &is_lost).count() > 0;
        let known = self.sets.get(&heir).copied();
        for (_, set) in self.sets.extract_if(.., |node, _| is_lost(node)) {
            may_lack |= Some(set) != known;
        }
        if may_lack {
            self.lost_at = Some(now);
        }
    }

    /// A refresh has offered the whole cache. One that began before the loss may not have seen the entries.
    pub(crate) fn note_offered(&mut self, began: Instant) {
        self.lost_at.take_if(|lost_at| *lost_at <= began);
    }

    pub(super) const fn may_have_last_copy(&self) -> bool {
        self.lost_at.is_some()
    }
}

#[cfg(test)]
mod tests {
    use osier_core::testing::Chain;

    use super::*;
    use crate::fixture::{at, node};

    #[test]
    fn only_a_lost_provider_that_differs_leaves_a_last_copy() {
        let (heir, lost) = (node(1), node(2));
        let more = [Chain::new(3).next(b"text").hash()].into_iter().collect();
        for (set, expected) in [(SetSum::EMPTY, false), (more, true)] {
            let mut sources = Sources::default();
            sources.note_set(heir, SetSum::EMPTY);
            sources.note_set(lost, set);
            sources.forget_lost(heir, |node| *node == lost, at(5));
            assert_eq!(sources.may_have_last_copy(), expected);
        }
    }

    #[test]
    fn a_refresh_that_began_before_the_loss_does_not_make_up_for_it() {
        let (heir, lost) = (node(1), node(2));
        let mut sources = Sources::default();
        sources.note_recipient(lost);
        sources.forget_lost(heir, |node| *node == lost, at(5));
        sources.note_offered(at(4));
        assert!(sources.may_have_last_copy());
        sources.note_offered(at(6));
        assert!(!sources.may_have_last_copy());
    }
}
