//! What the roster of a closed space means for one of its topics (`specs/23-closed-spaces.md`).
//!
//! The roster takes the place of the owner's control records.
//!
//! | module | what it decides |
//! | --- | --- |
//! | this one | whom the topic trusts, and which evidence a new roster ends |
//! | `doubt` | when its store may count entries that are beyond a cut |
//! | `guard` | whom it serves and asks |
//! | `intake` | whose entries it takes, and what the store must be told |
//! | `collect` | how the sequencer gets entries that no session brings |

mod collect;
mod doubt;
mod guard;
mod intake;

use std::{collections::BTreeSet, sync::Arc};

use osier_core::{CompletenessRecord, Instant, NodeId, Role, Timestamp, TopicId, WriteAccess};
use osier_policy::{Rank, Standing};
use osier_roster::{Halt, Log};
use osier_status::{BehindCause, RosterError};

pub(crate) use self::collect::TopicNews;
pub(super) use self::intake::Screening;
use self::{collect::Collection, doubt::Doubt, intake::Intake};
use crate::{
    audience::Audience,
    authors::Authors,
    context::Context,
    input::TopicSetup,
    output::Output,
    reason,
    timeline::TimelineVerdict,
    topic::{Topic, completion::completeness::Declaration, sessions::result::SessionResult},
};

#[derive(Debug)]
pub(crate) struct Closed {
    space: TopicId,
    /// The durable roster. `None` until this node has any record.
    log: Option<Arc<Log>>,
    audience: Audience,
    /// When a roster last took something away, or the topic was opened.
    narrowed_at: Instant,
    /// Whether a term has dropped records that applications still see, because other topics are storing the change.
    is_ahead_of_applications: bool,
    intake: Intake,
    doubt: Doubt,
    collection: Collection,
}

/// What a space tells its topics.
#[derive(Debug, Clone)]
pub(crate) enum Directive {
    Follow(Arc<Log>),
    /// Applications have been told of that roster.
    Published,
    /// Replaces the last one.
    Freeze(Freeze),
    /// This node has founded the space that the topic controls.
    Found,
    /// The owner has declared lost what this node lacks, at this time.
    Declare(Timestamp),
    /// Drain the archives again.
    Resync,
}

/// Whose entries a sequencer must not take for now. It would confirm one that its next record then cuts off.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Freeze {
    pub(crate) devices: BTreeSet<NodeId>,
    /// Everybody's, because another node is about to become the sequencer.
    pub(crate) is_total: bool,
}

impl Closed {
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
            collection: Collection::default(),
            doubt: Doubt::new(std::mem::take(&mut setup.notes.partial_chains), now),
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
            Some(WriteAccess::UpTo(_)) => "this member may not write in the topic; ask an admin",
        };
        Some(RosterError::NotPermitted(why.to_owned()))
    }

    /// Why this node must send nothing of its own, not even an ephemeral item.
    pub(super) fn halt_or_removal(&self) -> Option<RosterError> {
        if let Some(halt) = self.log.as_ref().and_then(|log| log.halt()) {
            return Some(reason::halted(halt));
        }
        let why = "this device has no access to the topic: it was removed, or the topic was; ask an admin";
        self.audience
            .is_empty()
            .then(|| RosterError::NotPermitted(why.to_owned()))
    }
}

/// What the space reads.
impl Topic {
    pub(crate) fn closed_space(&self) -> Option<TopicId> {
        Some(self.closed.as_ref()?.space)
    }

    /// Whether this node has all that `archive` had at some time after `since`.
    pub(crate) fn has_drained_since(&self, archive: NodeId, since: Instant) -> bool {
        let proof = self.peers.get(&archive).and_then(|peer| peer.proof());
        proof.is_some_and(|proof| proof.began >= since)
    }

    pub(crate) fn is_ahead_of_applications(&self) -> bool {
        let closed = self.closed.as_ref();
        closed.is_some_and(|closed| closed.is_ahead_of_applications)
    }

    /// The peers in reach.
    pub(crate) fn reached_peers(&self) -> Vec<NodeId> {
        self.peers_where(|_, peer| peer.is_reached())
    }
}

impl Topic {
    pub(super) fn start_closed(&mut self, cx: &mut Context<'_>) {
        if let Some(closed) = &self.closed {
            cx.push(Output::Audience(closed.audience.clone()));
            self.locate_archives(cx);
            self.confine_trust(cx);
            self.apply_roster(cx);
        }
    }

    pub(super) fn upgraded_log(&self) -> Option<&Arc<Log>> {
        self.closed
            .as_ref()?
            .log
            .as_ref()
            .filter(|log| log.roster().is_upgraded())
    }

    pub(super) fn on_directive(&mut self, directive: Directive, cx: &mut Context<'_>) {
        match directive {
            Directive::Follow(log) => {
                let swarm = self.swarm();
                if self.upgraded_log().is_none() && log.roster().is_upgraded() {
                    self.end_subscribers(cx);
                }
                self.follow_roster(&log, cx);
                if self.swarm() != swarm && self.is_in_swarm() {
                    cx.push(Output::JoinGossip {
                        topic: cx.topic,
                        swarm: self.swarm(),
                        bootstrap: self.addresses_of(&self.recent_peers()),
                    });
                }
            }
            Directive::Published => {
                if let Some(closed) = &mut self.closed {
                    closed.is_ahead_of_applications = false;
                }
            }
            Directive::Freeze(freeze) => self.freeze(freeze, cx),
            Directive::Found => {
                self.completeness = CompletenessRecord::new(true, cx.wall);
                self.save_notes(cx);
                self.facts_changed = true;
            }
            Directive::Declare(_)
                if self.vouches_for_itself(cx.me) && self.completion.is_complete() => {}
            Directive::Declare(time) => self.declare(None, Declaration::Complete, time, cx),
            Directive::Resync => self.fall_behind(BehindCause::Gap, cx),
        }
    }

    fn follow_roster(&mut self, log: &Arc<Log>, cx: &mut Context<'_>) {
        let Some(closed) = &mut self.closed else {
            return;
        };
        let own_access = closed.write_access(cx.me);
        let archives = closed.archives();
        let was_barred = closed.audience.is_empty();
        closed.audience = Audience::new(cx.topic, cx.me, Some(log));
        let before = closed.log.replace(Arc::clone(log));
        cx.push(Output::Audience(closed.audience.clone()));

        closed.is_ahead_of_applications |= before
            .as_ref()
            .is_some_and(|before| !log.contains(before.roster().head()));
        let has_own_access_changed = closed.write_access(cx.me) != own_access;
        let has_new_archives = closed.archives() != archives;
        if closed.audience.is_empty() && !was_barred {
            // The archives go on where this node cannot see them, so they must not count as having left (`POL-205`).
            self.ledger.sleep();
        }
        let is_decided = before.as_ref().is_none_or(|before| {
            before.roster().last_decision() != log.roster().last_decision()
                || before.halt() != log.halt()
        });
        if is_decided || was_barred {
            self.facts_changed = true;
            self.locate_archives(cx);
            self.timelines.retry_refused(cx.now);
        }
        self.confine_trust(cx);
        if has_new_archives {
            self.trust_archives(cx);
        }
        if let Some(before) = before.filter(|_| is_decided) {
            self.expel(cx);
            if before.roster().last_exclusion() != log.roster().last_exclusion() {
                self.renew_requests(cx);
            }
            self.end_evidence(&before, log, cx);
        }
        self.ask_admitted_again(cx);
        if has_own_access_changed {
            self.on_own_access_changed(cx);
        }
        self.apply_roster(cx);
        self.refetch_turned_away(cx);
    }

    /// A node that is trusted locally, and then removed, would be waited for and never asked.
    pub(super) fn confine_trust(&mut self, cx: &mut Context<'_>) {
        let Some(closed) = &self.closed else {
            return;
        };
        let before = self.trust.clone();
        if self.trust.confine(|node| closed.audience.admits(node)) {
            self.trust_changed(&before, cx);
        }
    }

    fn trust_archives(&mut self, cx: &mut Context<'_>) {
        let before = self.trust.clone();
        let archives = self.closed.iter().flat_map(|closed| closed.archives());
        self.trust.set_grants(archives);
        self.completion.waiting_since = cx.now;
        self.trust_changed(&before, cx);
        let mut new = self.peers_where(|node, _| self.trusts(node));
        new.retain(|node| before.trusted(*node).is_none());
        self.join_through(&new, cx);
    }

    fn locate_archives(&mut self, cx: &Context<'_>) {
        let Some(log) = self.closed.as_ref().and_then(|closed| closed.log.clone()) else {
            return;
        };
        for (node, listed) in log.roster().archives() {
            if *node == cx.me {
                continue;
            }
            let addresses = &mut self.peer_mut(*node, cx.now).addresses;
            for address in listed {
                if !addresses.contains(address) {
                    addresses.push(address.clone());
                }
            }
        }
    }

    /// Another archive may have taken entries from a device whose removal it had not heard of. The sequencer
    /// cannot have, unless it is a new one (`CLO-8`).
    fn end_evidence(&mut self, before: &Log, log: &Log, cx: &mut Context<'_>) {
        let is_same_term = before.terms().last() == log.terms().last();
        if is_same_term && before.roster().last_removal() == log.roster().last_removal() {
            return;
        }
        if let Some(closed) = &mut self.closed {
            closed.narrowed_at = cx.now;
        }
        let mut doubted: BTreeSet<NodeId> = before.roster().archives().keys().copied().collect();
        if is_same_term {
            doubted.remove(&log.roster().sequencer());
        }
        for node in &doubted {
            self.timelines.forget(*node, cx);
            self.forget_matches();
            self.end_subscription(*node, SessionResult::Redundant, cx);
        }
    }

    /// A refusal because of the roster, by either side, says nothing once that has changed.
    fn ask_admitted_again(&mut self, cx: &Context<'_>) {
        let refused =
            self.peers_where(|node, peer| peer.is_refused_by_roster() && self.admits(node));
        for node in refused {
            self.peer_mut(node, cx.now).reset_outcome();
            self.facts_changed = true;
        }
    }

    /// Whether an entry that this node holds is safe from a cut. Only the sequencer's chains count (`CLO-10`).
    pub(super) fn decides_cuts(&self, node: NodeId) -> bool {
        self.closed.as_ref().is_none_or(|closed| {
            let log = closed.log.as_ref();
            log.is_some_and(|log| log.roster().sequencer() == node)
        })
    }

    /// Whether entries that the roster counts may still be in the quarantine.
    pub(super) fn is_store_behind_roster(&self) -> bool {
        self.closed
            .as_ref()
            .is_some_and(|closed| closed.intake.is_behind() || self.is_applying_roster())
    }

    pub(super) fn is_barred(&self) -> bool {
        let closed = self.closed.as_ref();
        closed.is_some_and(|closed| closed.audience.is_empty())
    }

    /// Whether the space may go on without this node, so that what it holds proves nothing.
    pub(super) fn is_cut_off(&self) -> bool {
        self.is_barred() || self.is_superseded()
    }

    /// Whether it has heard of a term whose records it lacks. The archives that it trusts may be none any more (`ROS-19`).
    pub(super) fn is_superseded(&self) -> bool {
        let log = self.closed.as_ref().and_then(|closed| closed.log.as_ref());
        log.is_some_and(|log| log.halt() == Some(Halt::Superseded))
    }

    /// What the roster leaves of any timeline's verdict.
    pub(super) fn verdict_of_roster(&self) -> Option<TimelineVerdict> {
        if self.is_cut_off() {
            return Some(TimelineVerdict::Barred);
        }
        let intake = &self.closed.as_ref()?.intake;
        if intake.has_failed() {
            return Some(TimelineVerdict::RosterNotStored);
        }
        let is_changing = intake.is_behind() || self.is_ahead_of_applications();
        is_changing.then(|| TimelineVerdict::Pending {
            waiting: Vec::new(),
        })
    }

    pub(super) fn authors(&self) -> Authors {
        let closed = self.closed.as_ref();
        match closed.and_then(|closed| closed.intake.applied().or(closed.log.as_ref())) {
            Some(log) => Authors::Members(Arc::clone(log)),
            None => Authors::Nodes(self.ticket.owner()),
        }
    }
}
