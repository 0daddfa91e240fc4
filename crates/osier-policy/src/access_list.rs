//! The combined effect of the owner's control records, independent of arrival order (`ENT-208`).

use std::{cmp::Reverse, collections::BTreeMap};

use osier_core::{Control, EntryHash, Manifest, NodeId, Role, Seq, Ticket, WriteAccess};

use crate::{
    limit,
    trust::{Rank, Standing},
};

/// A record's position in the owner's chain. The later record wins.
type Position = (Seq, EntryHash);

/// What a grant or a revocation says of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    Granted(Standing),
    Revoked,
}

/// Current grants, buckets and manifest (`ENT-208`). Pass in only the owner's records.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccessList {
    /// The latest record for each node; `None` is a revocation.
    standings: BTreeMap<NodeId, (Position, Option<Standing>)>,
    /// The best role in which each node was ever granted as a provider.
    providers: BTreeMap<NodeId, Role>,
    /// The last entry that each node's latest revocation allows.
    cuts: BTreeMap<NodeId, (Position, Option<Seq>)>,
    /// The latest record for each writer; `None` is a withdrawal.
    buckets: BTreeMap<NodeId, (Position, Option<String>)>,
    manifest: Option<(Position, Manifest)>,
    /// The record that makes a space share its grants.
    grants_shared: Option<Position>,
}

impl AccessList {
    /// Rebuilds the list from stored control entries, skipping any that do not parse (`ENT-209`).
    pub fn read<'a>(kept: impl IntoIterator<Item = (Seq, EntryHash, &'a [u8])>) -> Self {
        let mut list = Self::default();
        for (seq, hash, item) in kept {
            if let Ok(control) = Control::parse(item) {
                list.note(seq, hash, control);
            }
        }
        list
    }

    /// Applies a record and returns whether it was newer. Idempotent and commutative.
    pub fn note(&mut self, seq: Seq, hash: EntryHash, control: Control) -> bool {
        let position = (seq, hash);
        match control {
            Control::Grant { node, rank, role } => {
                let rank = Rank::new(rank);
                self.note_provider(node, Standing { rank, role });
                keep_latest(
                    &mut self.standings,
                    node,
                    position,
                    Some(Standing { rank, role }),
                )
            }
            // Only the store tells entries apart so finely.
            Control::Cut { .. } => false,
            Control::Revoke { node, .. } => {
                let last = match control.leave() {
                    Some((_, WriteAccess::UpTo(cut))) => cut.last(),
                    _ => None,
                };
                keep_latest(&mut self.cuts, node, position, last.map(|(seq, _)| seq));
                keep_latest(&mut self.standings, node, position, None)
            }
            Control::Bucket { writer, url } => {
                keep_latest(&mut self.buckets, writer, position, url)
            }
            Control::Space(manifest) => self.set_manifest(position, manifest),
            // Members apply the copies. Only the owner acts on this record.
            Control::GrantsShared => {
                self.grants_shared = self.grants_shared.max(Some(position));
                false
            }
        }
    }

    fn note_provider(&mut self, node: NodeId, standing: Standing) {
        if standing != Standing::WRITER {
            let best = self.providers.entry(node).or_insert(standing.role);
            *best = standing.role.min(*best);
        }
        if self.providers.len() > limit::ACCESS_LIST_MAX {
            self.providers.pop_last();
        }
    }

    /// The latest record about each node that was ever granted as a provider, archives first. Those
    /// about mere writers are left out: there may be thousands, and they decide no proof.
    pub fn provider_records(&self) -> Vec<EntryHash> {
        let mut providers: Vec<_> = self.providers.iter().collect();
        providers.sort_by_key(|(_, role)| **role);
        providers
            .into_iter()
            .filter_map(|(node, _)| self.record_about(*node))
            .collect()
    }

    /// The latest record about each node that was ever revoked, newest first.
    pub fn revocation_records(&self) -> impl Iterator<Item = EntryHash> {
        let standings = self.cuts.keys().filter_map(|node| self.standings.get(node));
        let mut positions: Vec<Position> = standings.map(|(position, _)| *position).collect();
        positions.sort_unstable_by_key(|position| Reverse(*position));
        positions.into_iter().map(|(_, hash)| hash)
    }

    pub fn has_revocations(&self) -> bool {
        !self.cuts.is_empty()
    }

    /// The records that a light node needs: those, its own, and those of buckets and a space (`LGT-6`).
    pub fn records_for(&self, node: NodeId) -> Vec<EntryHash> {
        let mut records = self.provider_records();
        records.extend(self.record_about(node));
        records.extend(self.buckets.values().map(|((_, hash), _)| *hash));
        records.extend(self.manifest.as_ref().map(|((_, hash), _)| *hash));
        records.extend(self.grants_shared.map(|(_, hash)| hash));
        records.sort_unstable();
        records.dedup();
        records
    }

    /// The latest grant or revocation of a node.
    pub fn record_about(&self, node: NodeId) -> Option<EntryHash> {
        self.standings.get(&node).map(|((_, hash), _)| *hash)
    }

    fn set_manifest(&mut self, position: Position, manifest: Manifest) -> bool {
        let rank = |position: &Position, manifest: &Manifest| (manifest.version(), *position);
        let newer = self
            .manifest
            .as_ref()
            .is_none_or(|(at, before)| rank(at, before) < rank(&position, &manifest));
        if newer {
            self.manifest = Some((position, manifest));
        }
        newer
    }

    /// The granted providers, ordered by id (`ENT-208`). A writer is not one (`ENT-232`).
    pub fn grants(&self) -> impl Iterator<Item = (NodeId, Standing)> + '_ {
        let standings = self.standings.iter();
        let granted = standings.filter_map(|(node, (_, standing))| Some((*node, (*standing)?)));
        granted.filter(|(_, standing)| *standing != Standing::WRITER)
    }

    /// The latest record about a node, if there is any.
    pub fn access(&self, node: NodeId) -> Option<Access> {
        let (_, standing) = self.standings.get(&node)?;
        Some(standing.map_or(Access::Revoked, Access::Granted))
    }

    /// `Some(true)` if granted, `Some(false)` if revoked, `None` if never mentioned (`ENT-40`).
    pub fn grant(&self, node: NodeId) -> Option<bool> {
        let (_, standing) = self.standings.get(&node)?;
        Some(standing.is_some())
    }

    /// The last entry of a revoked node that stays in the history, if any does.
    pub fn revoked_after(&self, node: NodeId) -> Option<Seq> {
        let (_, last) = self.cuts.get(&node)?;
        *last
    }

    /// The URL of each writer's bucket. The owner's records override the ticket.
    pub fn buckets(&self, ticket: &Ticket) -> BTreeMap<NodeId, String> {
        let in_ticket = ticket
            .buckets()
            .filter(|(writer, _)| !self.buckets.contains_key(writer));
        let recorded = self
            .buckets
            .iter()
            .filter_map(|(writer, (_, url))| Some((*writer, url.as_deref()?)));
        in_ticket
            .chain(recorded)
            .filter(|(writer, _)| self.grant(*writer) != Some(false))
            .take(limit::BUCKETS_MAX)
            .map(|(writer, url)| (writer, url.to_owned()))
            .collect()
    }

    /// The manifest, if this is a space's control topic.
    pub fn manifest(&self) -> Option<&Manifest> {
        self.manifest.as_ref().map(|(_, manifest)| manifest)
    }
}

/// Stores `value` unless the node has a later record, and returns whether it did.
fn keep_latest<T>(
    records: &mut BTreeMap<NodeId, (Position, T)>,
    node: NodeId,
    position: Position,
    value: T,
) -> bool {
    if records.get(&node).is_some_and(|(at, _)| *at >= position) {
        return false;
    }
    records.insert(node, (position, value));
    if records.len() > limit::ACCESS_LIST_MAX {
        records.pop_last();
    }
    true
}

#[cfg(test)]
mod tests {
    use osier_core::{Role, TopicSecret, testing::secret};

    use super::*;

    fn grant(node: u64, rank: u16) -> Control {
        Control::Grant {
            node: secret(node).node_id(),
            rank,
            role: Role::Archive,
        }
    }

    fn revoke(node: u64) -> Control {
        let node = secret(node).node_id();
        Control::Revoke { node, last: None }
    }

    #[test]
    fn a_light_node_needs_the_latest_records_of_providers_and_its_own() {
        let writer = |node| Control::Grant {
            node: secret(node).node_id(),
            rank: Control::WRITER_RANK,
            role: Role::Peer,
        };
        let list = list(&[
            (1, 1, grant(2, 5)),
            (2, 2, writer(3)),
            (3, 3, writer(4)),
            (4, 4, revoke(2)),
        ]);
        let hash = |byte| EntryHash::from_bytes([byte; 32]);
        assert_eq!(list.provider_records(), [hash(4)]);
        assert_eq!(list.records_for(secret(3).node_id()), [hash(2), hash(4)]);
    }

    fn space(version: u64, name: &str) -> Control {
        let secret = TopicSecret::from_bytes([1; 32]);
        let ticket = Ticket::new(osier_core::testing::secret(1).node_id(), secret, name).unwrap();
        Control::Space(Manifest::new(version, &[ticket]).unwrap())
    }

    fn list(said: &[(u64, u8, Control)]) -> AccessList {
        let mut list = AccessList::default();
        for (seq, hash, control) in said {
            let hash = EntryHash::from_bytes([*hash; 32]);
            list.note(Seq::new(*seq).unwrap(), hash, control.clone());
        }
        list
    }

    /// `ENT-208`: the order of records does not matter.
    #[test]
    fn records_apply_in_any_order() {
        let said = vec![
            (1, 1, grant(5, 10)),
            (2, 2, revoke(5)),
            (3, 3, grant(5, 20)),
            (3, 4, revoke(5)),
            (4, 5, grant(6, 1)),
            (5, 6, space(2, "b")),
            (6, 7, space(1, "a")),
            (7, 8, space(2, "c")),
        ];
        let expected = list(&said);
        let grants: Vec<_> = expected.grants().collect();
        assert_eq!(
            grants.len(),
            1,
            "of a fork the greater hash counts: {grants:?}"
        );
        assert_eq!(expected.manifest().unwrap().topics()[0].name, "c");
        for turn in 0..said.len() {
            let mut other = said.clone();
            other.rotate_left(turn);
            assert_eq!(list(&other), expected);
            other.reverse();
            assert_eq!(list(&other), expected);
            other.extend(said.clone());
            assert_eq!(list(&other), expected);
        }
    }

    /// `ENT-232`.
    #[test]
    fn a_writer_may_write_and_is_no_provider() {
        let node = secret(5).node_id();
        let writer = Control::Grant {
            node,
            rank: u16::MAX,
            role: Role::Peer,
        };
        let list = list(&[
            (1, 1, grant(5, 10)),
            (2, 2, writer),
            (3, 3, grant(6, u16::MAX)),
        ]);
        assert_eq!(list.grant(node), Some(true));
        let providers: Vec<NodeId> = list.grants().map(|(node, _)| node).collect();
        assert_eq!(providers, [secret(6).node_id()]);
    }

    #[test]
    fn a_grant_after_a_revocation_counts_again() {
        let list = list(&[
            (1, 1, grant(5, 10)),
            (2, 2, revoke(5)),
            (3, 3, grant(5, 20)),
        ]);
        let (node, standing) = list.grants().next().unwrap();
        assert_eq!((node, standing.rank.get()), (secret(5).node_id(), 20));
        assert_eq!(list.grant(node), Some(true));
        assert_eq!(list.grant(secret(6).node_id()), None);
    }
}
