//! What the roster of a closed space means for one of its topics (`specs/23-closed-spaces.md`).

use std::{collections::BTreeSet, sync::Arc};

use osier_core::{Instant, NodeId, RecordHash, Role, TopicId, WriteAccess};
use osier_policy::{Rank, Standing};
use osier_roster::{Halt, Log, Roster};
use osier_session::OfferScope;
use osier_status::RosterError;

use crate::{
    audience::Audience,
    context::Context,
    input::TopicSetup,
    output::Output,
    reason,
    topic::authority::{doubt::DoubtedCuts, intake::Intake},
};

#[derive(Debug)]
pub(crate) struct RosterAuthority {
    pub(super) space: TopicId,
    /// The durable roster. `None` until this node has any record.
    pub(super) log: Option<Arc<Log>>,
    pub(super) audience: Audience,
    /// When a roster last took something away, or the topic was opened.
    pub(super) narrowed_at: Instant,
    /// Whether a term has dropped records that applications still see, because other topics are storing the change.
    pub(super) is_ahead_of_applications: bool,
    pub(super) intake: Intake,
    pub(super) doubt: DoubtedCuts,
}

/// Whose entries a sequencer must not take for now. It would confirm one that its next record then cuts off.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Freeze {
    pub(crate) devices: BTreeSet<NodeId>,
    /// Everybody's, because another node is about to become the sequencer.
    pub(crate) is_total: bool,
}

/// Counts the retractions whose targets the sequencer may have erased, and wants again (`CLO-17`). It collects them before a
/// person decides, because the member with the last copy may leave.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Disputes {
    pub(super) named: usize,
    pub(super) rejected: usize,
}

/// What a new roster means for the other parts.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct RosterChange {
    pub(crate) before: Option<Arc<Log>>,
    /// Whether it has another decision or halt, and not only further joins.
    pub(crate) is_decided: bool,
    pub(crate) was_barred: bool,
    pub(crate) has_new_archives: bool,
    pub(crate) has_own_access_changed: bool,
}

impl RosterAuthority {
    pub(super) fn new(setup: &mut TopicSetup, me: NodeId, now: Instant) -> Option<Box<Self>> {
        let space = setup.ticket.closed_space()?;
        let log = setup.roster.take();
        Some(Box::new(Self {
            space,
            audience: Audience::new(setup.ticket.topic(), me, log.as_ref()),
            log,
            narrowed_at: now,
            is_ahead_of_applications: false,
            intake: Intake::new(&mut setup.notes),

            doubt: DoubtedCuts::new(std::mem::take(&mut setup.notes.partial_chains), now),
        }))
    }

    /// The archives that the topic trusts. A node that may not have the topic trusts none, so it proves nothing.
    pub(super) fn archives(&self) -> Vec<(NodeId, Standing)> {
        let standing = Standing {
            rank: Rank::DEFAULT,
            role: Role::Archive,
        };
        let listed = self
            .log
            .iter()
            .flat_map(|log| log.roster().archives().keys());
        let admitted = listed.filter(|node| self.audience.admits(**node));
        admitted.map(|node| (*node, standing)).collect()
    }

    /// `None` for a node that the roster has never listed as a device or a stray.
    pub(super) fn write_access(&self, node: NodeId) -> Option<WriteAccess> {
        let log = self.log.as_ref()?;
        log.roster().author_of(node)?;
        Some(log.write_access(self.audience.topic(), node))
    }

    pub(super) fn write_refusal(&self, me: NodeId) -> Option<RosterError> {
        if let Some(refusal) = self.halt_or_removal() {
            return Some(refusal);
        }
        let why = match self.write_access(me) {
            Some(WriteAccess::All) => return None,
            _ if self.audience.topic() == self.space => {
                "a closed space has no messages of its own; write in one of its topics"
            }
            None => "this node is an archive of the space and no member, so it cannot write",
            Some(WriteAccess::UpTo(_) | WriteAccess::Erased) => {
                "this member may not write in the topic; ask an admin"
            }
        };
        Some(RosterError::NotPermitted(why.to_owned()))
    }

    /// Why this node must send nothing of its own, not even an ephemeral item.
    pub(crate) fn halt_or_removal(&self) -> Option<RosterError> {
        if let Some(halt) = self.log.as_ref().and_then(|log| log.halt()) {
            return Some(reason::halted(halt));
        }
        let why = "this device has no access to the topic: it was removed, or the topic was; ask an admin";
        self.audience
            .is_empty()
            .then(|| RosterError::NotPermitted(why.to_owned()))
    }

    /// The sequencer, what it takes from this node, and its term.
    pub(crate) fn wanted_offer(
        &self,
        me: NodeId,
    ) -> Option<(NodeId, OfferScope, Option<RecordHash>)> {
        let topic = self.audience.topic();
        let log = self
            .log
            .as_ref()
            .filter(|log| topic != self.space && log.fork().is_none())?;
        let roster = log.roster();
        let sequencer = log.latest_sequencer().node;
        // One that is no longer listed gets no record that would tell it.
        let may_be_awaited = if roster.lists(me) && log.halt() != Some(Halt::Superseded) {
            roster
                .topics()
                .get(&topic)
                .is_some_and(|topic| topic.loss.awaits(me))
        } else {
            log.was_sequencer(me)
        };
        let scope = if may_be_awaited {
            OfferScope::Everything
        } else if !roster.is_upgraded()
            || !self.audience.admits(sequencer)
            || log.halt() == Some(Halt::LostRemoval)
        {
            return None;
        } else if self.disputes() != Disputes::default() {
            OfferScope::Text
        } else {
            OfferScope::SetAside
        };
        Some((sequencer, scope, Some(log.latest_term().hash())))
    }

    pub(crate) const fn disputes(&self) -> Disputes {
        self.intake.disputes()
    }

    pub(crate) fn sequencer_addresses(&self) -> Vec<String> {
        self.log
            .as_ref()
            .map_or_default(|log| log.latest_sequencer().addresses.clone())
    }

    pub(crate) fn follow(&mut self, log: &Arc<Log>, cx: &mut Context<'_>) -> RosterChange {
        let own_access = self.write_access(cx.me);
        let archives = self.archives();
        let was_barred = self.audience.is_empty();
        self.audience = Audience::new(cx.topic, cx.me, Some(log));
        let before = self.log.replace(Arc::clone(log));
        self.guard_gossip(cx);
        self.is_ahead_of_applications |= before
            .as_ref()
            .is_some_and(|before| !log.contains(before.roster().head()));
        let is_decided = before.as_ref().is_none_or(|before| {
            before.roster().last_decision() != log.roster().last_decision()
                || before.halt() != log.halt()
        });
        RosterChange {
            before,
            is_decided,
            was_barred,
            has_new_archives: self.archives() != archives,
            has_own_access_changed: self.write_access(cx.me) != own_access,
        }
    }

    /// Tells the driver with whom it may exchange gossip.
    pub(crate) fn guard_gossip(&self, cx: &mut Context<'_>) {
        cx.push(Output::Audience(self.audience.clone()));
    }

    /// Applications have been told of the present roster.
    pub(crate) const fn note_published(&mut self) {
        self.is_ahead_of_applications = false;
    }

    /// The archives whose answers a step from `before` to `log` voids. Another archive may have taken entries from a device
    /// whose removal it had not heard of. The sequencer cannot have, unless it is a new one. An erasure voids its answers
    /// too (`CLO-8`).
    pub(crate) fn narrow(&mut self, before: &Log, log: &Log, now: Instant) -> BTreeSet<NodeId> {
        let is_same_term = before.terms().last() == log.terms().last();
        if is_same_term && before.roster().last_removal() == log.roster().last_removal() {
            return BTreeSet::new();
        }
        self.narrowed_at = now;
        let mut doubted: BTreeSet<NodeId> = before.roster().archives().keys().copied().collect();
        if is_same_term && before.roster().erasures() == log.roster().erasures() {
            doubted.remove(&log.roster().sequencer());
        }
        doubted
    }

    /// Whether a client that has `named` this record is neither ahead of the store nor too far behind it.
    pub(crate) fn is_level_with(&self, named: Option<RecordHash>) -> bool {
        let (Some(log), Some(named)) = (self.intake.applied(), named) else {
            return false;
        };
        if self.audience.topic() == self.space {
            log.roster().last_decision() == named
        } else {
            log.is_after_exclusions(named)
        }
    }

    pub(crate) const fn narrowed_at(&self) -> Instant {
        self.narrowed_at
    }
}

impl Disputes {
    pub(super) fn of(roster: &Roster, topic: TopicId) -> Self {
        let of_admins = roster
            .proposed_retractions()
            .filter(|(_, of, _)| *of == topic)
            .count();
        let of_devices: usize = roster
            .erasers(topic)
            .map(|(_, beyond, _)| beyond.erases.len())
            .sum();
        Self {
            named: of_admins + of_devices,
            rejected: roster.rejected_retractions(topic),
        }
    }
}
