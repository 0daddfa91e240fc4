//! Decides whose markers count, from the local list, grants and ownership (`POL-2`).

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
};

use osier_core::{Control, NodeId, Role};

use crate::{access_list::AccessList, limit};

/// The trusted nodes of one topic (`POL-2`). Answers do not depend on the order of edits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrustList {
    own: BTreeMap<NodeId, LocalTrust>,
    /// The nodes of `own` that a closed space does not admit.
    barred: BTreeSet<NodeId>,
    grants: BTreeMap<NodeId, Standing>,
    owner: Option<NodeId>,
}

impl TrustList {
    /// Trusts only the owner. For a public topic, owned by [`NodeId::NOBODY`], trusts no node.
    pub fn new(owner: NodeId) -> Self {
        Self {
            own: BTreeMap::new(),
            barred: BTreeSet::new(),
            grants: BTreeMap::new(),
            owner: (owner != NodeId::NOBODY).then_some(owner),
        }
    }

    /// Builds the list from what a store holds. In `own`, `None` distrusts the node.
    pub fn read(
        owner: NodeId,
        own: impl IntoIterator<Item = (NodeId, Option<(Rank, Role)>)>,
        access: &AccessList,
    ) -> Self {
        let mut trust = Self::new(owner);
        for (node, entry) in own {
            // Cannot overflow: the limit was enforced when the list was stored.
            let _ = trust.mark(node, entry.into());
        }
        trust.set_grants(access.grants());
        trust
    }

    /// Every node that the list names, trusted or not, with the source that decides about it.
    pub fn sources(&self) -> Vec<(NodeId, TrustSource)> {
        let own = self.own.keys().map(|node| (*node, TrustSource::Own));
        let grants = self.grants.keys().map(|node| (*node, TrustSource::Grant));
        let owner = self.owner.map(|node| (node, TrustSource::Owner));
        let mut seen = BTreeSet::new();
        let all = own.chain(grants).chain(owner);
        all.filter(|(node, _)| seen.insert(*node)).collect()
    }

    /// Returns `None` if `node` is not trusted (`POL-2`).
    pub fn trusted(&self, node: NodeId) -> Option<Standing> {
        match (self.own.get(&node), self.grants.get(&node)) {
            (Some(LocalTrust::Distrust), _) => None,
            _ if self.barred.contains(&node) => None,
            (Some(LocalTrust::Trust(standing)), _) | (None, Some(standing)) => Some(*standing),
            // Ownership comes last, so an owner can grant itself another rank and role.
            (None, None) => (self.owner == Some(node)).then_some(Standing::OWNER),
        }
    }

    /// Every trusted node, best first.
    pub fn entries(&self) -> BTreeSet<(Standing, NodeId)> {
        let named = self.own.keys().chain(self.grants.keys()).chain(&self.owner);
        named
            .filter_map(|&node| Some((self.trusted(node)?, node)))
            .collect()
    }

    /// Trusts a node locally, overriding any grant.
    pub fn trust(&mut self, node: NodeId, standing: Standing) -> Result<(), TrustListFull> {
        self.mark(node, LocalTrust::Trust(standing))
    }

    /// Distrusts a node despite grants or ownership, until [`Self::forget`] (`POL-2`).
    pub fn distrust(&mut self, node: NodeId) -> Result<(), TrustListFull> {
        self.mark(node, LocalTrust::Distrust)
    }

    /// Sets a node's entry in the local list.
    pub fn mark(&mut self, node: NodeId, mark: LocalTrust) -> Result<(), TrustListFull> {
        if !self.has_room_for(node) {
            return Err(TrustListFull);
        }
        self.own.insert(node, mark);
        Ok(())
    }

    /// Lets the local list count only for these nodes, and returns whether that has changed anything.
    pub fn confine(&mut self, admits: impl Fn(NodeId) -> bool) -> bool {
        let barred = self
            .own
            .keys()
            .copied()
            .filter(|node| !admits(*node))
            .collect();
        std::mem::replace(&mut self.barred, barred) != self.barred
    }

    /// Whether [`Self::mark`] would succeed.
    pub fn has_room_for(&self, node: NodeId) -> bool {
        self.own.len() < limit::TRUST_OWN_MAX || self.own.contains_key(&node)
    }

    /// Removes a node from the local list, so that grants and ownership decide again.
    pub fn forget(&mut self, node: NodeId) {
        self.own.remove(&node);
    }

    /// Replaces all grants and returns how many exceeded the limit. The best standings win, among
    /// duplicates too, so the input order does not matter.
    pub fn set_grants(&mut self, grants: impl IntoIterator<Item = (NodeId, Standing)>) -> usize {
        self.grants.clear();
        let mut best = BTreeSet::new();
        let mut left_out = 0;
        for (node, standing) in grants {
            let known = self.grants.entry(node).or_insert(standing);
            *known = standing.min(*known);
        }
        for (node, standing) in std::mem::take(&mut self.grants) {
            best.insert((standing, node));
            if best.len() > limit::TRUST_GRANTS_MAX {
                best.pop_last();
                left_out += 1;
            }
        }
        let kept = best.into_iter().map(|(standing, node)| (node, standing));
        self.grants = kept.collect();
        left_out
    }
}

/// An entry of the local list, which overrides the owner's grants.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LocalTrust {
    Trust(Standing),
    Distrust,
}

impl From<Option<(Rank, Role)>> for LocalTrust {
    fn from(entry: Option<(Rank, Role)>) -> Self {
        match entry {
            Some((rank, role)) => Self::Trust(Standing { rank, role }),
            None => Self::Distrust,
        }
    }
}

/// What decides whether a node is trusted, in order of precedence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TrustSource {
    /// This node's own list.
    Own,
    /// A grant by the topic's owner.
    Grant,
    /// The node owns the topic.
    Owner,
}

/// A trusted node's rank and role (`POL-201`). Smaller is better, comparing rank first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Standing {
    /// Decides who is asked first and who wins a disagreement.
    pub rank: Rank,
    /// What it is trusted to keep.
    pub role: Role,
}

impl Standing {
    /// An owner without a grant (`POL-2`). The default rank lets it put other archives first.
    pub const OWNER: Self = Self {
        rank: Rank::DEFAULT,
        role: Role::Archive,
    };

    /// A grant of this standing only lets a node write (`ENT-232`). A release that does not know
    /// that reads it as the last peer to ask.
    pub const WRITER: Self = Self {
        rank: Rank::new(Control::WRITER_RANK),
        role: Role::Peer,
    };
}

/// A provider's priority; lower is better.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Rank(u16);

#[deny(missing_docs)]
impl Rank {
    /// The rank used when none is given, with room on both sides.
    pub const DEFAULT: Self = Self(100);

    /// The rank with this number; every value is legal.
    pub const fn new(number: u16) -> Self {
        Self(number)
    }

    /// The number.
    pub const fn get(self) -> u16 {
        self.0
    }
}

impl Default for Rank {
    fn default() -> Self {
        Self::DEFAULT
    }
}

impl fmt::Display for Rank {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for Rank {
    type Err = RankTextInvalid;

    fn from_str(text: &str) -> Result<Self, RankTextInvalid> {
        text.parse().map(Self).map_err(|_| RankTextInvalid)
    }
}

/// The error from parsing a [`Rank`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a rank is a number from 0 (best) to 65535")]
pub struct RankTextInvalid;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the trust list of this topic is full ({} nodes)",
    limit::TRUST_OWN_MAX
)]
pub struct TrustListFull;

#[cfg(test)]
mod tests;
