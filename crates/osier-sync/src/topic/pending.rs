//! Finds out whether a trusted archive has this node's own entries (`CMP-219`, `CMP-220`).
//!
//! Most of the evidence comes anyway: an archive gossips a checkpoint and a watermark within about
//! a second of a change. A session is opened only for what those leave pending.

use std::{
    collections::{BTreeSet, VecDeque},
    ops::RangeInclusive,
};

use osier_core::{Currency, Duration, EntryHash, Instant, NodeId, Role, Seq};
use osier_policy::{Archived, Heard, Outcome};
use osier_session::{Appended, Evidence, Lsn, Summary};

use super::{
    Topic,
    peers::{claim::agree, peer::Peer},
    sessions::outbound::OutboundSession,
};
use crate::{context::Context, limit, schedule::TopicTimer, tips::ChainLink};

#[derive(Debug, Default)]
pub(super) struct Pending {
    /// A store that may be evicted archives nothing, even if this node is trusted as an archive.
    is_evictable: bool,
    /// The latest entries that were written here, to recognise them among an archive's tips.
    recent: VecDeque<(Seq, EntryHash)>,
    /// When the own chain last changed other than by a write. Earlier sessions compared another.
    changed: Option<Instant>,
    /// A session has said all that it can of the chain up to here. What it left pending was pruned.
    asked_upto: Option<Seq>,
    wait: Option<Wait>,
    /// The deadline for which the timer is set.
    timer: Option<Instant>,
}

impl Pending {
    pub(super) fn new(is_evictable: bool) -> Self {
        Self {
            is_evictable,
            ..Self::default()
        }
    }
}

/// The wait for evidence of the chain up to `upto`. Later writes do not prolong it.
#[derive(Debug, Clone, Copy)]
struct Wait {
    upto: Seq,
    since: Instant,
    /// The sessions that were opened for it.
    attempts: u32,
}

/// What is known.
impl Topic {
    pub(crate) fn archived(&self, me: NodeId) -> Archived {
        if self.archives_own_entries(me) {
            return Archived::everything();
        }
        let archived = self.ledger.archived();
        // A cut ends before the first gap (`CLO-10`).
        if self.closed.is_some() {
            return archived.before_first_gap();
        }
        archived.clone()
    }

    pub(super) fn pending_entries(&self, me: NodeId) -> u64 {
        // A cache keeps and shows them after a revocation too (`LGT-9`).
        let last = if self.is_light() {
            self.own.last()
        } else {
            self.last_allowed_own(me)
        };
        self.archived(me).pending(last)
    }

    fn archives_own_entries(&self, me: NodeId) -> bool {
        let keeps_all = self.role != Role::Replay || self.acts_as_archive(me);
        keeps_all
            && !self.pending.is_evictable
            && self.is_archive(me)
            && self.is_whole()
            && self.decides_cuts(me)
    }

    /// The first own entry that no archive will take, if this node has lost write access.
    pub(crate) fn first_undelivered(&self, me: NodeId) -> Option<Seq> {
        self.write_denial(me)
            .filter(|_| self.grant_of(me) == Some(false))?;
        self.revoked_after(me).map_or(Some(Seq::FIRST), Seq::next)
    }

    /// Whether an entry stops being pending once this node has it.
    pub(super) fn confirms_entries(&self, node: NodeId) -> bool {
        self.keeps_entries(node) && self.decides_cuts(node)
    }

    /// The last own entry that no revocation has removed.
    pub(super) fn last_allowed_own(&self, me: NodeId) -> Option<Seq> {
        match self.write_denial(me) {
            None => self.own.last(),
            Some(_) => self.own.last().min(self.revoked_after(me)),
        }
    }
}

/// Changes of the own chain.
impl Topic {
    /// `tip` is the last own entry in the store.
    pub(super) fn load_pending(&mut self, tip: Option<(Seq, EntryHash)>, me: NodeId) {
        if !self.has_forks {
            self.pending.recent.extend(tip);
        }
        // A damaged store may have lost the end of the chain. Its positions will be used again.
        self.ledger.forget_archived_after(self.last_allowed_own(me));
    }

    /// Handles a durable batch. `is_written_here` says that it comes from a publish command.
    pub(super) fn note_own_entries(
        &mut self,
        links: &[ChainLink],
        appended: &[(Lsn, EntryHash)],
        is_written_here: bool,
        cx: &Context<'_>,
    ) {
        let submitted: BTreeSet<EntryHash> = links.iter().map(|link| link.hash).collect();
        if appended.iter().any(|(_, hash)| !submitted.contains(hash)) {
            // Entries have left the quarantine, and some may be this node's.
            self.on_own_chain_changed(cx.now);
        }
        let mut own = links.iter().filter(|link| link.author == cx.me).peekable();
        if own.peek().is_none() {
            return;
        }
        if is_written_here {
            let recent = &mut self.pending.recent;
            recent.extend(own.map(|link| (link.seq, link.hash)));
            recent.drain(
                ..recent
                    .len()
                    .saturating_sub(limit::OWN_ENTRIES_RECOGNISED_MAX),
            );
            return;
        }
        // A peer has returned an entry that this store had lost. It may fill a gap or be a fork, so
        // what is known of its position may be about no entry or another one.
        let mut appended: Vec<EntryHash> = appended.iter().map(|(_, hash)| *hash).collect();
        appended.sort_unstable();
        for link in own.filter(|link| appended.binary_search(&link.hash).is_ok()) {
            self.ledger.forget_archived(link.seq..=link.seq);
            self.pending.recent.retain(|(seq, _)| *seq != link.seq);
            self.on_own_chain_changed(cx.now);
        }
    }

    /// A revocation removes own entries, and a later grant brings them back.
    pub(super) fn on_own_access_changed(&mut self, cx: &Context<'_>) {
        self.ledger
            .forget_archived_after(self.last_allowed_own(cx.me));
        self.on_own_chain_changed(cx.now);
    }

    fn on_own_chain_changed(&mut self, now: Instant) {
        self.pending.changed = Some(now);
        self.pending.asked_upto = None;
    }
}

/// The evidence.
impl Topic {
    /// Handles a trusted archive's checkpoint. A tip proves only itself, because the archive may
    /// lack its predecessors.
    pub(super) fn confirm_by_tips(&mut self, heard: &Heard, me: NodeId) {
        // A node that prunes is partial.
        if heard.checkpoint.currency == Currency::Partial || !self.confirms_entries(heard.node) {
            return;
        }
        let tips = &heard.checkpoint.tips.hashes;
        let recent = self.pending.recent.iter();
        let mut listed = recent.filter(|(_, hash)| tips.contains(hash));
        if let Some((seq, _)) = listed.next_back().copied() {
            self.confirm(seq..=seq, me);
        }
    }

    /// Handles the entries that a provider has appended to its log.
    pub(super) fn confirm_by_subscription(
        &mut self,
        node: NodeId,
        appended: &Appended,
        me: NodeId,
    ) {
        if !self.confirms_entries(node) {
            return;
        }
        for entry in &appended.entries {
            let seq = entry.header().seq();
            if self.pending.recent.contains(&(seq, entry.hash())) {
                self.confirm(seq..=seq, me);
            }
        }
    }

    /// Handles the summary in a watermark or a handshake.
    pub(super) fn confirm_by_summary(&mut self, node: NodeId, theirs: &Summary, me: NodeId) {
        // A replay node's state hash can be equal although the archive lacks the start of a chain.
        let are_whole = self.is_whole() && theirs.coverage.is_complete();
        if are_whole
            && !self.is_store_behind_roster()
            && self.confirms_entries(node)
            && agree(&self.held.summary, theirs)
        {
            self.confirm_upto(self.last_allowed_own(me), me);
        }
    }

    pub(super) fn confirm_by_session(
        &mut self,
        node: NodeId,
        session: &OutboundSession,
        evidence: &Evidence,
        cx: &Context<'_>,
    ) {
        if !self.confirms_entries(node) || self.archives_own_entries(cx.me) {
            return;
        }
        // The session's uploads get the same time to show up in a checkpoint as gossip does.
        if let Some(wait) = &mut self.pending.wait {
            wait.since = cx.now;
        }
        if Some(session.opened) <= self.pending.changed || self.is_store_behind_roster() {
            return;
        }
        for range in evidence.own_entries_held() {
            self.confirm(range.clone(), cx.me);
        }
        // A session that began before the first prune lists no entries, so another must.
        let has_pruned_meanwhile =
            evidence.coverage().is_complete() && !self.is_whole() && !self.is_light();
        if evidence.surplus() > 0 || !has_whole_snapshot(session) || has_pruned_meanwhile {
            return;
        }
        let last = match self.write_denial(cx.me) {
            None => session.own,
            Some(_) => self.last_allowed_own(cx.me),
        };
        self.pending.asked_upto = self.pending.asked_upto.max(last);
        // In a closed topic, one entry that stayed pending would keep all later ones so. This node has pruned only
        // what the sequencer had (`CLO-10`).
        let has_compared_all = self.is_whole() && evidence.coverage().is_complete();
        if has_compared_all || self.closed.is_some() && !self.is_light() {
            self.confirm_upto(last, cx.me);
        }
    }

    fn confirm_upto(&mut self, last: Option<Seq>, me: NodeId) {
        if let Some(last) = last
            && !self.archives_own_entries(me)
        {
            self.confirm(Seq::FIRST..=last, me);
        }
    }

    pub(super) fn confirm(&mut self, mut range: RangeInclusive<Seq>, me: NodeId) {
        // An archive that has yet to hear of a revocation takes entries that it will then remove.
        if self.grant_of(me) == Some(false) {
            let Some(last) = self.revoked_after(me).filter(|last| last >= range.start()) else {
                return;
            };
            range = *range.start()..=last.min(*range.end());
        }
        if self.ledger.mark_archived(range) && self.timelines.is_any_open() {
            // A browser's reload is a crash, and must not make its messages pending again.
            self.ledger_file.hurry();
        }
    }
}

/// Asking.
impl Topic {
    pub(super) const fn pending_due(&mut self) {
        self.pending.timer = None;
    }

    /// Runs after every event. `has_news` says that an archive may have become free to ask.
    pub(super) fn ask_about_pending(&mut self, has_news: bool, cx: &mut Context<'_>) {
        let Some(wait) = self.update_wait(cx) else {
            if self.pending.timer.take().is_some() {
                cx.cancel(TopicTimer::Pending);
            }
            return;
        };
        let due = wait.since.after(self.delay(wait));
        let is_new_deadline = self.pending.timer.replace(due) != Some(due);
        if due > cx.now {
            if is_new_deadline {
                cx.wake_at(TopicTimer::Pending, due);
            }
            return;
        }
        if !is_new_deadline && !has_news {
            return;
        }
        let Some(archive) = self.archive_to_ask(cx.now) else {
            return;
        };
        let next = Wait {
            since: cx.now,
            attempts: wait.attempts.saturating_add(1),
            ..wait
        };
        self.pending.wait = Some(next);
        let due = cx.now.after(self.delay(next));
        self.pending.timer = Some(due);
        cx.wake_at(TopicTimer::Pending, due);
        self.open_quiet_session(archive, cx);
    }

    /// Ends a wait that is over, and begins one if any entry is left to ask about.
    fn update_wait(&mut self, cx: &Context<'_>) -> Option<Wait> {
        let last = self.last_allowed_own(cx.me);
        let old = self.pending.wait.take();
        let last = last.filter(|last| self.is_worth_asking(*last))?;
        if self.stopping || self.is_light() || self.archives_own_entries(cx.me) {
            return None;
        }
        let old = old.filter(|wait| self.is_worth_asking(wait.upto.min(last)));
        self.pending.wait = old.or(Some(Wait {
            upto: last,
            since: cx.now,
            attempts: 0,
        }));
        self.pending.wait
    }

    fn is_worth_asking(&self, upto: Seq) -> bool {
        let from = self.pending.asked_upto.map_or(Some(Seq::FIRST), Seq::next);
        from.is_some_and(|from| self.ledger.archived().pending_in(from..=upto) > 0)
    }

    /// Only an open timeline shows each entry's fate, so only then is a prompt answer worth it.
    fn delay(&self, wait: Wait) -> Duration {
        if !self.timelines.is_any_open() {
            return limit::PENDING_ASKED_EVERY;
        }
        let doubled = limit::PENDING_ASKED_AFTER.times(1 << wait.attempts.min(8));
        doubled.min(limit::PENDING_ASKED_EVERY)
    }

    /// The trusted archives take turns. One that has failed is retried anyway.
    fn archive_to_ask(&self, now: Instant) -> Option<NodeId> {
        // Under some rules an archive is never asked. It must not duplicate a running download.
        let is_idle = self.peers.values().all(|peer| !peer.is_answering());
        let is_useful = |peer: &Peer| match &peer.outcome {
            Outcome::Drained(_) => true,
            Outcome::Unasked => is_idle && !self.completion.is_behind(),
            _ => false,
        };
        let archives =
            self.peers_where(|node, peer| self.confirms_entries(node) && is_useful(peer));
        archives
            .into_iter()
            .filter(|node| self.has_room_to_ask(*node, now))
            .min_by_key(|node| self.peers[node].comparison.asked)
    }
}

fn has_whole_snapshot(session: &OutboundSession) -> bool {
    let granted = session.granted();
    granted.is_some_and(|granted| granted.snapshot.coverage.is_complete())
}
