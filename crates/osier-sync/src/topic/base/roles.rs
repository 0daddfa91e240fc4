//! What this node and each peer can be counted on for.

use osier_core::{Currency, Domain, NodeId, Role, Seq};
use osier_session::Interest;

use crate::topic::{
    authority::roster::RosterAuthority,
    base::{Base, NamedBuckets},
    peers::peer::Peer,
};

impl Base {
    /// Whether this node both acts as an archive and is trusted as one.
    pub(crate) fn is_trusted_archive(&self) -> bool {
        self.role == Role::Archive && self.authority.is_archive(self.me)
    }

    /// Whether entries that the roster counts may still be in the quarantine.
    pub(crate) fn is_store_behind_roster(&self) -> bool {
        self.authority
            .roster()
            .is_some_and(|closed| closed.is_store_behind() || self.commits.is_applying_roster())
    }

    /// Whether the store may count an entry that is beyond a cut. What the sequencer holds counts by definition, an
    /// archive judges the entries of a cache, and a replay node keeps no unlinked ones.
    pub(crate) fn doubts_cut(&self) -> bool {
        let closed = self.authority.roster();
        closed.is_some_and(|closed| closed.doubted_since().is_some())
            && !self.authority.decides_cuts(self.me)
            && self.mode.judges_entries()
            && !self.drops_unlinked()
    }

    /// A replay node cannot follow a chain from its cut to its start, so it could not tell an entry that a removed
    /// device has signed since (`CLO-8`).
    pub(crate) fn drops_unlinked(&self) -> bool {
        let prunes = !self.commits.is_whole() || self.role == Role::Replay;
        self.authority.is_closed()
            && prunes
            && self.mode.judges_entries()
            && !self.authority.is_archive(self.me)
    }

    /// Whether the store has every entry that was taken before the freeze.
    pub(crate) fn has_settled_freeze(&self) -> bool {
        let last = self
            .authority
            .roster()
            .and_then(RosterAuthority::before_freeze);
        last.is_none_or(|last| self.commits.report_progress().has_reported(last))
    }

    /// A trusted archive stays one when it moves its old entries to its own bucket (`TIE-1`).
    pub(crate) fn acts_as_archive(&self) -> bool {
        match self.role {
            Role::Archive => true,
            Role::Replay => {
                let offloads = self.named_buckets == NamedBuckets::Own
                    || self.uploads && self.commits.is_whole();
                self.authority.is_archive(self.me) && offloads
            }
            Role::Peer => false,
        }
    }

    /// The role that peers are told. The members of a closed space do not know an archive's bucket, so they would take
    /// one that offloads for a node that prunes (`CMP-219`).
    pub(crate) fn stated_role(&self) -> Role {
        if self.authority.is_closed() && self.commits.is_whole() && self.acts_as_archive() {
            return Role::Archive;
        }
        self.role
    }

    /// Whether this node is an archive, or is taken for one whatever its role.
    pub(crate) fn answers_as_archive(&self) -> bool {
        self.role == Role::Archive || self.authority.is_archive(self.me)
    }

    pub(crate) fn is_only_archive(&self) -> bool {
        let others = self
            .peers
            .matching(|node, _| self.authority.is_archive(node));
        others.is_empty() && self.answers_as_archive()
    }

    /// An archive must be able to answer for the others when they are gone.
    pub(crate) fn keeps_all_runs(&self) -> bool {
        self.commits.is_whole() && self.answers_as_archive()
    }

    /// Whether a member has refused this node a cache, as one that prunes does. It has no vote (`POL-216`).
    pub(crate) fn refuses_cache(&self, node: NodeId) -> bool {
        self.mode.light().is_some()
            && !self.authority.is_archive(node)
            && self.peers.get(&node).is_some_and(Peer::serves_nobody)
    }

    /// Whether a failure should name what an absent archive has announced. A cache is meant to lack entries, which
    /// matters only if a provider in reach lacks them too.
    pub(crate) fn reports_lack(&self) -> bool {
        let mut peers = self.peers.iter();
        self.mode.expects_everything()
            || peers.any(|(node, peer)| {
                peer.is_connected() && self.authority.trusts(*node) && !self.refuses_cache(*node)
            })
    }

    /// The providers whose logs keep the cache current.
    pub(crate) fn followed(&self) -> Vec<NodeId> {
        self.peers
            .matching(|node, peer| peer.is_reached() && self.subscriptions.feeds_cache(node))
    }

    /// The archive that sends this node its entries, and takes its writes. Each member orders the
    /// archives differently, and the same in all topics, so they share the work (`LGT-10`).
    pub(crate) fn home(&self) -> Option<NodeId> {
        let mut archives = self.followed();
        archives.retain(|node| self.keeps_entries(*node));
        let order = |node: &NodeId| {
            (
                !self.peers.has_said_complete(*node),
                home_rank(self.me, *node),
            )
        };
        archives.into_iter().min_by_key(order)
    }

    /// Whether this archive is a member's home, if that reaches all archives and they are complete.
    pub(crate) fn is_home_of(&self, member: NodeId) -> bool {
        let mut archives = self.peers.keys().filter(|node| self.keeps_entries(**node));
        archives.all(|other| home_rank(member, self.me) <= home_rank(member, *other))
    }

    pub(crate) fn interest_in(&self, node: NodeId) -> Option<Interest> {
        self.mode.light().is_some().then(|| Interest {
            is_home: self.home().is_none_or(|home| home == node),
            is_shown: self.is_shown(),
        })
    }

    /// Whether an entry stops being pending once this node has it.
    pub(crate) fn confirms_entries(&self, node: NodeId) -> bool {
        self.keeps_entries(node) && self.authority.decides_cuts(node)
    }

    /// The last own entry that no revocation has removed.
    pub(crate) fn last_allowed_own(&self) -> Option<Seq> {
        match self.authority.write_denial(self.me) {
            None => self.own.last(),
            Some(_) => self.own.last().min(self.authority.revoked_after(self.me)),
        }
    }

    /// Records that a session has shown a node that never prunes to hold the chain up to `upto`.
    pub(crate) fn mark_replicated(&mut self, node: NodeId, upto: Option<Seq>) {
        if self.confirms_entries(node) || !self.awaits_archive() {
            self.own.mark_replicated(upto);
        }
    }

    /// Whether the topic has an archive to wait for.
    pub(crate) fn awaits_archive(&self) -> bool {
        self.authority.is_closed() || self.peers.keys().any(|node| self.keeps_entries(*node))
    }

    /// Whether a node is an archive in more than name. A replay node prunes sooner or later, unless it
    /// has a bucket to offload to.
    pub(crate) fn keeps_entries(&self, node: NodeId) -> bool {
        let Some(peer) = self
            .peers
            .get(&node)
            .filter(|_| self.authority.is_archive(node))
        else {
            return false;
        };
        let presented = peer.presented();
        let is_partial = presented
            .is_some_and(|presented| presented.heard.checkpoint.currency == Currency::Partial);
        peer.claimed_role() != Role::Replay || self.knows_buckets() && !is_partial
    }

    /// The last local entry. `None` without write access, since it may be in quarantine.
    pub(crate) fn last_own(&self) -> Option<Seq> {
        if self.authority.write_denial(self.me).is_some() {
            return None;
        }
        self.own.last()
    }
}

fn home_rank(member: NodeId, archive: NodeId) -> [u8; 32] {
    Domain::Home.hash(&[member.as_bytes(), archive.as_bytes()])
}
