//! Signs this node's checkpoints, and takes in those of others (`CMP-42`, `SES-23`).

use std::{collections::VecDeque, sync::Arc};

use osier_core::{
    Checkpoint, Completeness, Currency, Instant, NodeId, NodeSecret, Note, Role, Sequel, Signed,
    Timestamp,
};
use osier_policy::{Heard, RunStart};
use osier_session::{Checkpoints, Gossip, Lsn, Summary, limit::CHECKPOINTS_PASSED_ON_MAX};
use osier_status::BehindCause;

use crate::{context::Context, limit, topic::Topic};

/// The state of signing and exchanging checkpoints that a restart forgets.
#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) id: u64,
    /// Earlier runs of this store used no greater sequence number, if they could store theirs.
    pub(crate) base_sequence: u64,
    pub(crate) started: Timestamp,
    /// The end of the log at the start.
    pub(crate) start: Lsn,
    /// What the store held then.
    pub(crate) start_summary: Summary,
    /// Whether the stored ledger names this run (`CMP-221`).
    pub(crate) is_stored: bool,
    /// When the node last woke up. Sessions that began earlier do not show who is in reach.
    pub(crate) awake_since: Instant,
    /// Whether a peer has given this node's connection to another with the same key.
    pub(crate) was_replaced: bool,
    /// Checkpoints of nodes that are not trusted yet. Their grants may be among the next entries.
    pub(crate) untrusted: VecDeque<Signed<Checkpoint>>,
    /// The last checkpoint that was gossiped, and when.
    gossiped: Option<(Instant, News)>,
}

/// What makes a checkpoint worth gossiping at once: its position, currency and sequels.
type News = (u64, Currency, Vec<Sequel>);

/// The last checkpoint that a peer presented as its own.
#[derive(Debug, Clone)]
pub(crate) struct Presented {
    pub(crate) heard: Arc<Heard>,
    pub(crate) is_covered: bool,
    /// Whether the peer has been in reach, and this node awake, ever since.
    pub(crate) is_in_reach: bool,
}

impl Run {
    pub(crate) const fn new(
        id: u64,
        base_sequence: u64,
        started: Timestamp,
        start: Lsn,
        start_summary: Summary,
    ) -> Self {
        Self {
            id,
            base_sequence,
            started,
            start,
            start_summary,
            is_stored: false,
            awake_since: Instant::START,
            was_replaced: false,
            untrusted: VecDeque::new(),
            gossiped: None,
        }
    }

    pub(crate) const fn as_start(&self) -> RunStart {
        RunStart {
            run: self.id,
            position: self.start.get(),
        }
    }
}

pub(crate) const fn currency(completeness: &Completeness) -> Currency {
    match completeness {
        Completeness::Partial => Currency::Partial,
        Completeness::Outdated { .. } => Currency::Outdated,
        Completeness::Complete { .. } => Currency::Current,
    }
}

impl Topic {
    /// Describes what is durable now (`SES-208`). A snapshot that is taken afterwards holds all of
    /// it.
    pub(crate) fn sign_checkpoint(
        &mut self,
        completeness: &Completeness,
        secret: &NodeSecret,
        wall: Timestamp,
    ) -> Signed<Checkpoint> {
        let time = self.reported_until(wall);
        let complete_until = if completeness.is_complete() {
            Some(self.ledger.proven_until(time))
        } else {
            self.complete_until()
        };
        let checkpoint = Checkpoint {
            topic: self.id(),
            store: self.ledger.store(),
            run: self.run.id,
            run_start: self.run.start.get(),
            version: osier_core::Version {
                position: self.held.last.get(),
                sequence: self.ledger.next_sequence(),
            },
            time,
            set: self.held.summary.set,
            state: self.held.summary.state,
            tips: self.tips.list(self.held.last),
            currency: currency(completeness),
            complete_until,
            covers: self
                .ledger
                .covers_and_runs(secret.node_id(), self.run.as_start()),
        };
        Signed::sign(secret, &checkpoint)
    }

    /// The ledger to store with a batch of entries, until one such batch is durable (`CMP-221`).
    ///
    /// It costs a full transaction, so only archives begin a lineage. Nobody may skip a run after
    /// that, or its entries would pass for those of the run before.
    pub(crate) fn ledger_naming_run(&mut self, me: NodeId) -> Option<Note> {
        let is_archive = self.role == Role::Archive || self.is_archive(me);
        if self.run.is_stored || !(is_archive || self.ledger.has_lineage()) {
            return None;
        }
        self.ledger.begin_writing(self.run.as_start());
        Some(Note::Ledger(self.ledger.encode()))
    }

    /// The checkpoints to send in a session with `peer`.
    pub(crate) fn checkpoints_for(
        &mut self,
        peer: NodeId,
        completeness: &Completeness,
        cx: &Context<'_>,
    ) -> Checkpoints {
        let own = self.sign_checkpoint(completeness, cx.secret, cx.wall);
        // This tells any node that it was rolled back, or that its key is in use elsewhere.
        let presented = self
            .peers
            .get(&peer)
            .and_then(|known| known.presented.as_ref());
        let echo = presented.and_then(|presented| presented.heard.signed.as_ref());
        let echo = echo.filter(|signed| !self.ledger.knows(signed));
        let passed_on = echo.into_iter().chain(self.ledger.to_pass_on());
        Checkpoints {
            own,
            passed_on: passed_on.take(CHECKPOINTS_PASSED_ON_MAX).cloned().collect(),
        }
    }

    /// Gossips a checkpoint if this node is an archive and has news, or has been quiet for long
    /// (`GOS-205`).
    pub(crate) fn gossip_checkpoint(&mut self, cx: &mut Context<'_>) {
        // What a node holds while it is still filling up is of no use to others.
        let is_archive = self.role == Role::Archive || self.is_archive(cx.me);
        if !is_archive || !self.has_everything() || self.neighbors() == 0 {
            return;
        }
        let completeness = self.completeness_for(NodeId::NOBODY, cx.me, cx.now);
        let sequels = self
            .ledger
            .covers()
            .iter()
            .map(|cover| cover.sequel)
            .collect();
        let news = (self.held.last.get(), currency(&completeness), sequels);
        let is_known = self.run.gossiped.as_ref().is_some_and(|(at, last)| {
            *last == news && cx.now.since(*at) < limit::CHECKPOINT_REPEATED_AFTER
        });
        if is_known && !self.stopping {
            return;
        }
        self.run.gossiped = Some((cx.now, news));
        let signed = self.sign_checkpoint(&completeness, cx.secret, cx.wall);
        self.broadcast(Gossip::Checkpoint(signed), cx);
    }

    /// Handles the checkpoints of a session that began at `opened`, and returns the peer's own.
    pub(crate) fn on_checkpoints(
        &mut self,
        peer: NodeId,
        opened: Instant,
        checkpoints: Checkpoints,
        cx: &mut Context<'_>,
    ) -> Option<Arc<Heard>> {
        // These first: one of them may show that the peer's own is from a rolled-back copy.
        for signed in checkpoints.passed_on {
            self.on_checkpoint(signed, cx);
        }
        let own = self.verify(checkpoints.own, cx)?;
        // A peer must not present another node's checkpoint as its own.
        if own.node != peer {
            return None;
        }
        let own = Arc::new(own);
        self.present(&own, opened, cx);
        Some(own)
    }

    /// Handles a checkpoint that came by gossip, from a bucket or through a third node.
    pub(crate) fn on_checkpoint(&mut self, signed: Signed<Checkpoint>, cx: &mut Context<'_>) {
        let signer = signed.claimed_signer();
        if signer != cx.me && !self.is_archive(signer) {
            return self.keep_untrusted(signed);
        }
        if self.ledger.knows(&signed) {
            return;
        }
        let Some(heard) = self.verify(signed, cx) else {
            return;
        };
        if signer == cx.me {
            self.on_own_checkpoint(&heard, cx);
        } else {
            self.ledger.learn(&heard);
            self.confirm_by_tips(&heard);
            self.notice_new_currency(&heard);
            self.ask_for_text_again(signer, cx);
        }
        self.on_ledger_news();
    }

    /// Records that a peer has described itself in a session that began at `opened`.
    pub(crate) fn present(&mut self, heard: &Arc<Heard>, opened: Instant, cx: &mut Context<'_>) {
        let is_fresh = opened >= self.run.awake_since;
        let peer = self.peer_mut(heard.node, cx.now);
        let is_reached = peer.is_reached();
        let store = peer
            .presented
            .as_ref()
            .map(|presented| presented.heard.checkpoint.store);
        let is_void =
            peer.proof().is_some() && store.is_some_and(|store| store != heard.checkpoint.store);
        peer.comparison.exchanged = cx.now;
        peer.presented = Some(Presented {
            heard: Arc::clone(heard),
            is_covered: false,
            is_in_reach: is_fresh && is_reached,
        });
        if !self.is_archive(heard.node) {
            return;
        }
        self.confirm_by_tips(heard);
        if is_void {
            // It came back with another store before its link could time out.
            self.fall_behind(BehindCause::NewProvider, cx);
        }
        if is_fresh {
            self.ledger.meet(heard);
        } else {
            self.ledger.learn(heard);
        }
        // The connection can close before the session's events are through.
        if !is_reached && !self.stopping {
            self.ledger.leave(heard.node);
        }
        self.on_ledger_news();
    }

    /// Brings the ledger in line with the trust list.
    pub(crate) fn update_ledger_trust(&mut self, new_archives: &[NodeId], cx: &mut Context<'_>) {
        let trust = &self.trust;
        self.ledger
            .retain(|node| node == cx.me || crate::topic::access::is_archive(trust, node));
        if new_archives.is_empty() {
            return;
        }
        for signed in std::mem::take(&mut self.run.untrusted) {
            self.on_checkpoint(signed, cx);
        }
        for node in new_archives {
            let Some(presented) = self.peer_mut(*node, cx.now).presented.clone() else {
                continue;
            };
            // A node that is gone was no archive while it was here, so nobody waits for it.
            if presented.is_in_reach {
                self.ledger.meet(&presented.heard);
                if presented.is_covered {
                    self.cover(&presented.heard);
                }
            }
        }
        self.on_ledger_news();
    }

    pub(crate) fn verify(&self, signed: Signed<Checkpoint>, cx: &mut Context<'_>) -> Option<Heard> {
        let verified = signed.clone().verify(cx.keys).ok()?;
        let is_valid = verified.topic == self.id() && verified.is_well_formed();
        is_valid.then(|| Heard {
            node: verified.signer(),
            checkpoint: verified.into_inner(),
            signed: Some(signed),
            at: cx.wall,
        })
    }

    fn keep_untrusted(&mut self, signed: Signed<Checkpoint>) {
        let waiting = &mut self.run.untrusted;
        if waiting.contains(&signed) {
            return;
        }
        if waiting.len() >= limit::UNTRUSTED_CHECKPOINTS_MAX {
            waiting.pop_front();
        }
        waiting.push_back(signed);
    }

    /// An archive that has become complete, or has stopped being so, needs another session.
    fn notice_new_currency(&mut self, heard: &Heard) {
        let Some(peer) = self.peers.get_mut(&heard.node) else {
            return;
        };
        let Some(presented) = &peer.presented else {
            return;
        };
        let old = &presented.heard.checkpoint;
        let new = &heard.checkpoint;
        if new.store == old.store && new.version > old.version && new.currency != old.currency {
            peer.comparison.has_new_currency = true;
        }
    }
}
