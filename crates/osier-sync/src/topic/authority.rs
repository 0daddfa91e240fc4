//! Who is trusted, who may write, and who may receive a topic. The store applies grants to the entries that arrive.
//!
//! It owns the trust list, and either the owner's control records or the roster of a closed space. In a closed topic, every
//! trusted node is one that the roster admits, unless that admits nobody, as on a node without a roster.

mod doubt;
pub(super) mod intake;
pub(crate) mod roster;

use std::sync::{Arc, LazyLock};

use osier_core::{
    Completeness, Control, Cut, Entry, EntryHash, Instant, NodeId, Role, Seq, TopicId, Verified,
    WriteAccess, Writing,
};
use osier_policy::{AccessList, Rank, TrustList};
use osier_roster::{Halt, Log};
use osier_session::limit::EXCERPT_GRANTS_MAX;
use osier_status::{CommandError, NotGranted, NotGrantedBecause};

use crate::{
    authors::Authors,
    input::TopicSetup,
    limit,
    output::{ControlRecord, Request},
    timeline::TimelineVerdict,
    topic::authority::roster::RosterAuthority,
};

#[derive(Debug)]
pub(crate) struct Authority {
    me: NodeId,
    topic: TopicId,
    owner: NodeId,
    writing: Writing,
    trust: TrustList,
    source: AuthoritySource,
}

/// A node's rank and role in the local trust list. `None` distrusts the node.
type LocalStanding = Option<(Rank, Role)>;

pub(crate) type TrustChange = (NodeId, LocalStanding);

#[derive(Debug)]
enum AuthoritySource {
    /// The owner's control records (`ENT-33`).
    Grants(Box<AccessList>),
    /// The roster of a closed space. Such a topic has no owner, and so no control records.
    Roster(Box<RosterAuthority>),
}

impl Authority {
    pub(super) fn new(setup: &mut TopicSetup, me: NodeId, now: Instant) -> Self {
        let owner = setup.ticket.owner();
        let mut trust = TrustList::read(owner, std::mem::take(&mut setup.trust), &setup.access);
        let source = match RosterAuthority::new(setup, me, now) {
            Some(roster) => {
                assert_eq!(owner, NodeId::NOBODY, "a closed topic has no owner");
                trust.set_grants(roster.archives());
                AuthoritySource::Roster(roster)
            }
            None => AuthoritySource::Grants(Box::new(setup.access.clone())),
        };
        Self {
            me,
            topic: setup.ticket.topic(),
            owner,
            writing: setup.ticket.writing(),
            trust,
            source,
        }
    }

    pub(super) const fn trust(&self) -> &TrustList {
        &self.trust
    }

    pub(super) fn trusts(&self, node: NodeId) -> bool {
        self.trust.trusted(node).is_some()
    }

    pub(super) fn is_archive(&self, node: NodeId) -> bool {
        let standing = self.trust.trusted(node);
        standing.is_some_and(|standing| standing.role == Role::Archive)
    }

    /// Returns why `node` lacks write access, if it does (`ENT-213`).
    pub(super) fn write_denial(&self, node: NodeId) -> Option<NotGranted> {
        let owner = self.owner;
        let why = match self.grant_of(node) {
            _ if self.writing == Writing::Open || owner == node => return None,
            Some(true) => return None,
            Some(false) => NotGrantedBecause::Revoked,
            None => NotGrantedBecause::NeverGranted,
        };
        Some(NotGranted::new(self.topic, owner, node, why))
    }

    /// `Some(true)` if a node is granted, `Some(false)` if it is revoked, and `None` if nothing is known of it.
    pub(super) fn grant_of(&self, node: NodeId) -> Option<bool> {
        match &self.source {
            AuthoritySource::Grants(records) => records.grant(node),
            AuthoritySource::Roster(roster) => Some(roster.write_access(node)? == WriteAccess::All),
        }
    }

    /// The last entry that stays of a node without write access.
    pub(super) fn revoked_after(&self, node: NodeId) -> Option<Seq> {
        if self.roster().is_none() {
            return self.records().revoked_after(node);
        }
        let (seq, _) = self.cut_of(node)?.last()?;
        Some(seq)
    }

    /// What the roster still counts of a device without write access.
    pub(super) fn cut_of(&self, node: NodeId) -> Option<Cut> {
        self.roster()?.write_access(node)?.into_cut()
    }

    /// Why this node must not write now.
    pub(super) fn write_refusal(&self) -> Option<CommandError> {
        match self.roster() {
            Some(closed) => closed.write_refusal(self.me).map(CommandError::Roster),
            None => self.write_denial(self.me).map(CommandError::MayNotWrite),
        }
    }

    /// Extracts the owner's control records (`ENT-33`).
    pub(super) fn control_records(&self, entries: &[Verified<Entry>]) -> Vec<ControlRecord> {
        let owner = self.owner;
        let by_owner = entries.iter().filter(|entry| entry.signer() == owner);
        let records = by_owner.filter_map(|entry| {
            Some(ControlRecord {
                seq: entry.header().seq(),
                hash: entry.hash(),
                control: Control::of(entry)?,
            })
        });
        records.collect()
    }

    pub(super) fn closed_space(&self) -> Option<TopicId> {
        Some(self.roster()?.space)
    }

    pub(super) fn is_ahead_of_applications(&self) -> bool {
        let closed = self.roster();
        closed.is_some_and(|closed| closed.is_ahead_of_applications)
    }

    pub(super) fn upgraded_log(&self) -> Option<&Arc<Log>> {
        self.log().filter(|log| log.roster().is_upgraded())
    }

    /// Whether an entry that this node holds is safe from a cut. Only the sequencer's chains count (`CLO-10`).
    pub(super) fn decides_cuts(&self, node: NodeId) -> bool {
        self.roster().is_none_or(|closed| {
            let log = closed.log.as_ref();
            log.is_some_and(|log| log.roster().sequencer() == node)
        })
    }

    pub(super) fn is_barred(&self) -> bool {
        let closed = self.roster();
        closed.is_some_and(|closed| closed.audience.is_empty())
    }

    /// Whether the space may go on without this node, so that what it holds proves nothing.
    pub(super) fn is_cut_off(&self) -> bool {
        self.is_barred() || self.is_superseded()
    }

    /// Whether it has heard of a term whose records it lacks. The archives that it trusts may be none any more (`ROS-19`).
    pub(super) fn is_superseded(&self) -> bool {
        self.log()
            .is_some_and(|log| log.halt() == Some(Halt::Superseded))
    }

    /// What the roster leaves of any timeline's verdict.
    pub(super) fn verdict_of_roster(&self) -> Option<TimelineVerdict> {
        if self.is_cut_off() {
            return Some(TimelineVerdict::Barred);
        }
        let intake = &self.roster()?.intake;
        if intake.has_failed() {
            return Some(TimelineVerdict::RosterNotStored);
        }
        let is_changing = intake.is_behind() || self.is_ahead_of_applications();
        is_changing.then(|| TimelineVerdict::Pending {
            waiting: Vec::new(),
        })
    }

    pub(super) fn authors(&self) -> Authors {
        let closed = self.roster();
        match closed.and_then(|closed| closed.intake.applied().or(closed.log.as_ref())) {
            Some(log) => Authors::Members(Arc::clone(log)),
            None => Authors::Nodes(self.owner),
        }
    }

    /// Whether anything of the topic may go to a node.
    pub(super) fn admits(&self, node: NodeId) -> bool {
        let closed = self.roster();
        closed.is_none_or(|closed| closed.audience.admits(node))
    }

    /// Whether a node decides the cuts of a granted topic.
    pub(super) fn revokes(&self, node: NodeId) -> bool {
        self.owner == node && self.writing == Writing::Granted && self.records().has_revocations()
    }

    pub(super) fn may_offer_to(&self, node: NodeId) -> bool {
        self.roster().is_none_or(|closed| {
            closed
                .wanted_offer(self.me)
                .is_some_and(|(collector, ..)| collector == node)
        })
    }

    /// The first own entry that no archive will take, if this node has lost write access.
    pub(super) fn first_undelivered(&self) -> Option<Seq> {
        self.write_denial(self.me)
            .filter(|_| self.grant_of(self.me) == Some(false))?;
        self.revoked_after(self.me)
            .map_or(Some(Seq::FIRST), Seq::next)
    }

    /// Whether a window may unite the answers of providers that know different revocations (`TML-18`).
    pub(super) fn may_differ_in_revocations(&self) -> bool {
        !self.is_closed() && self.writing == Writing::Granted && self.trust.entries().len() > 1
    }

    pub(super) fn excerpt_records(&self, completeness: &Completeness) -> Vec<EntryHash> {
        let mut records = self.records().provider_records();
        records.truncate(EXCERPT_GRANTS_MAX);
        if self.may_differ_in_revocations() {
            let is_level = completeness.is_complete() && completeness.away().is_empty();
            let most = if is_level {
                limit::EXCERPT_REVOCATIONS
            } else {
                limit::EXCERPT_REVOCATIONS_MAX
            };
            let latest = self.records().revocation_records().take(most);
            let further: Vec<_> = latest.filter(|record| !records.contains(record)).collect();
            records.extend(further);
        }
        records
    }

    pub(super) fn is_closed(&self) -> bool {
        self.roster().is_some()
    }

    pub(super) fn roster(&self) -> Option<&RosterAuthority> {
        match &self.source {
            AuthoritySource::Grants(_) => None,
            AuthoritySource::Roster(roster) => Some(roster),
        }
    }

    pub(super) fn roster_mut(&mut self) -> Option<&mut RosterAuthority> {
        match &mut self.source {
            AuthoritySource::Grants(_) => None,
            AuthoritySource::Roster(roster) => Some(roster),
        }
    }

    /// The owner's control records.
    pub(super) fn records(&self) -> &AccessList {
        static NONE: LazyLock<AccessList> = LazyLock::new(AccessList::default);
        match &self.source {
            AuthoritySource::Grants(records) => records,
            AuthoritySource::Roster(_) => &NONE,
        }
    }

    /// Returns whether the record changes anything. Trust follows with [`Self::trust_granted`].
    pub(super) fn note_record(&mut self, record: ControlRecord) -> bool {
        match &mut self.source {
            AuthoritySource::Grants(records) => {
                records.note(record.seq, record.hash, record.control)
            }
            AuthoritySource::Roster(_) => false,
        }
    }

    /// Trusts the providers that the records or the roster name now. Returns the earlier list.
    pub(super) fn trust_granted(&mut self) -> TrustList {
        let before = self.trust.clone();
        match &self.source {
            AuthoritySource::Grants(records) => self.trust.set_grants(records.grants()),
            AuthoritySource::Roster(roster) => self.trust.set_grants(roster.archives()),
        };
        before
    }

    /// Applies an edit of the local trust list.
    pub(super) fn edit_trust(&mut self, (node, entry): TrustChange) -> Result<(), CommandError> {
        self.trust
            .mark(node, entry.into())
            .map_err(|_| list_full_error())
    }

    /// A node that is trusted locally, and then removed, would be waited for and never asked. Returns the earlier list if
    /// there was such a node.
    pub(super) fn distrust_removed(&mut self) -> Option<TrustList> {
        let AuthoritySource::Roster(roster) = &self.source else {
            return None;
        };
        let before = self.trust.clone();
        self.trust
            .confine(|node| roster.audience.admits(node))
            .then_some(before)
    }

    /// The durable roster, once this node has any record.
    pub(super) fn log(&self) -> Option<&Arc<Log>> {
        self.roster()?.log.as_ref()
    }

    /// Whether a request may go to a node. Sessions upload too, so opening one can leak (`CLO-6`).
    pub(super) fn may_send(&self, to: NodeId, request: &Request) -> bool {
        match request {
            // An offer goes to the sequencer, which may have every topic. A roster stream has none of the topic's entries.
            Request::Offer { .. } | Request::Roster(_) => true,
            Request::Sync(_)
            | Request::Slice(_)
            | Request::Excerpt(..)
            | Request::Runs(_)
            | Request::Subscription(..)
            | Request::Refresh(_)
            | Request::Standby(_)
            | Request::Delivery(_) => self.admits(to),
        }
    }

    pub(super) fn assert_invariants(&self) {
        for (_, node) in self.trust.entries() {
            assert!(
                self.admits(node) || self.is_barred(),
                "a trusted node is admitted"
            );
        }
    }
}

pub(super) fn list_full_error() -> CommandError {
    let cause = "the trust list is full: take a node off it first";
    CommandError::Invalid(cause.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{Fixture, MEMBER, OWNER, node};

    #[test]
    fn a_grant_gives_access_and_trust_until_a_later_record_revokes_it() {
        let mut fixture = Fixture::new(OWNER, Writing::Granted);
        let mut authority = fixture.base().authority;
        let member = node(MEMBER);
        let grant = Control::Grant {
            node: member,
            rank: 1,
            role: Role::Archive,
        };
        let revoke = Control::Revoke {
            node: member,
            last: None,
        };
        for (seq, control, is_granted) in [
            (1, grant.clone(), true),
            (3, revoke, false),
            (2, grant, false),
        ] {
            authority.note_record(ControlRecord {
                seq: Seq::new(seq).unwrap(),
                hash: EntryHash::MIN,
                control,
            });
            authority.trust_granted();
            assert_eq!(authority.write_denial(member).is_none(), is_granted);
            assert_eq!(authority.is_archive(member), is_granted);
        }
    }

    #[test]
    fn without_a_roster_not_even_a_locally_trusted_node_counts() {
        let mut authority = Fixture::closed().base().authority;
        authority
            .edit_trust((node(OWNER), Some((Rank::DEFAULT, Role::Archive))))
            .unwrap();
        assert!(authority.distrust_removed().is_some());
        assert!(!authority.trusts(node(OWNER)) && !authority.admits(node(OWNER)));
        assert!(authority.write_refusal().is_some());
    }
}
