//! Which of a space's grants and revocations its owner must copy into a topic (`ENT-231`).

use std::collections::BTreeMap;

use osier_core::{Control, NodeId};

use crate::{
    access_list::{Access, AccessList},
    trust::{Rank, Standing},
};

/// The grants and revocations of a space's control topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SpaceGrants {
    is_shared: bool,
    latest: BTreeMap<NodeId, Access>,
    /// The nodes with a record after the last finished copy, and what those records replaced.
    replaced: BTreeMap<NodeId, Vec<Access>>,
    /// What the records before that copy replaced.
    replaced_earlier: BTreeMap<NodeId, Vec<Access>>,
    is_forked: bool,
}

impl SpaceGrants {
    /// Reads the control topic's records, which must be in the order of the owner's chain.
    pub fn read(records: impl IntoIterator<Item = Control>) -> Self {
        let mut grants = Self::default();
        for record in records {
            match record {
                Control::Grant { node, rank, role } => {
                    let rank = Rank::new(rank);
                    grants.note(node, Access::Granted(Standing { rank, role }));
                }
                Control::Revoke { node, .. } => grants.note(node, Access::Revoked),
                Control::GrantsShared => {
                    grants.is_shared = true;
                    for (node, replaced) in std::mem::take(&mut grants.replaced) {
                        grants
                            .replaced_earlier
                            .entry(node)
                            .or_default()
                            .extend(replaced);
                    }
                }
                Control::Cut { .. } | Control::Space(_) | Control::Bucket { .. } => {}
            }
        }
        grants
    }

    /// The owner's chain has forked. The topics of one branch have missed the copies of the other, so a revocation
    /// replaces all that the space has ever granted the node (`ENT-243`).
    pub fn note_fork(&mut self) {
        self.is_forked = true;
        for (node, replaced) in &mut self.replaced {
            if self.latest.get(node) == Some(&Access::Revoked) {
                replaced.extend(self.replaced_earlier.get(node).into_iter().flatten());
            }
        }
    }

    /// Whether a topic may lack a copy that was finished on another branch.
    pub fn has_forked_copies(&self) -> bool {
        self.is_shared && self.is_forked
    }

    fn note(&mut self, node: NodeId, access: Access) {
        let before = self.latest.insert(node, access);
        // Nothing was copied before the space shared its grants, so what its topics had was their own.
        if self.is_shared {
            self.replaced.entry(node).or_default().extend(before);
        }
    }

    /// Whether the space shares its grants with its topics (`ENT-230`).
    pub fn is_shared(&self) -> bool {
        self.is_shared
    }

    /// Whether some record may not have reached every topic.
    pub fn is_copy_unfinished(&self) -> bool {
        !self.replaced.is_empty()
    }

    /// The space's latest record about a node, if there is any.
    pub fn access(&self, node: NodeId) -> Option<Access> {
        self.latest.get(&node).copied()
    }

    /// The records that a topic lacks. Where the topic has never agreed with the space, or has ceased
    /// to since the last copy, it has a record of its own and keeps it.
    pub fn missing_in(&self, topic: &AccessList) -> Vec<(NodeId, Access)> {
        let mut missing = Vec::new();
        for (&node, &wanted) in &self.latest {
            let is_missing = match topic.access(node) {
                None => true,
                Some(held) if held == wanted => false,
                Some(held) => self
                    .replaced
                    .get(&node)
                    .is_some_and(|replaced| replaced.contains(&held)),
            };
            if is_missing {
                missing.push((node, wanted));
            }
        }
        missing
    }
}

#[cfg(test)]
mod tests {
    use osier_core::{Control::GrantsShared, EntryHash, Role, Seq, testing::secret};

    use super::*;

    fn grant(rank: u16) -> Control {
        let node = secret(5).node_id();
        let role = Role::Archive;
        Control::Grant { node, rank, role }
    }

    fn revoke() -> Control {
        let node = secret(5).node_id();
        Control::Revoke { node, last: None }
    }

    fn is_copied(space: &[Control], topic: Option<Control>) -> bool {
        let mut list = AccessList::default();
        if let Some(record) = topic {
            list.note(Seq::new(1).unwrap(), EntryHash::MIN, record);
        }
        !SpaceGrants::read(space.to_vec())
            .missing_in(&list)
            .is_empty()
    }

    /// `ENT-231`.
    #[test]
    fn a_topic_follows_its_space_unless_it_has_a_record_of_its_own() {
        let space = [GrantsShared, grant(1), GrantsShared, revoke()];
        assert!(is_copied(&space, None));
        assert!(is_copied(&space, Some(grant(1))));
        assert!(!is_copied(&space, Some(revoke())));
        assert!(!is_copied(&space, Some(grant(2))));
    }

    /// `ENT-231`: the same records in a topic mean an unfinished copy, or an exception made after it.
    #[test]
    fn a_finished_copy_is_not_repeated() {
        let mut space = vec![GrantsShared, grant(1), GrantsShared, grant(2), revoke()];
        assert!(SpaceGrants::read(space.clone()).is_copy_unfinished());
        assert!(is_copied(&space, Some(grant(1))));
        assert!(is_copied(&space, Some(grant(2))));
        space.push(GrantsShared);
        assert!(!SpaceGrants::read(space.clone()).is_copy_unfinished());
        assert!(!is_copied(&space, Some(grant(1))));
    }

    /// `ENT-230`.
    #[test]
    fn a_space_that_starts_to_share_replaces_nothing() {
        let space = [grant(1), revoke()];
        let grants = SpaceGrants::read(space.clone());
        assert!(!grants.is_shared() && !grants.is_copy_unfinished());
        assert!(!is_copied(&space, Some(grant(1))));
        assert!(is_copied(&space, None));
    }
}
