//! Finds out whether a trusted archive has this node's own entries (`CMP-219`, `CMP-220`).
//!
//! Most of the evidence comes anyway: an archive gossips a checkpoint and a watermark within about
//! a second of a change. A session is opened only for what those leave pending.

use std::{
    collections::{BTreeSet, VecDeque},
    ops::RangeInclusive,
};

use osier_core::{Currency, Duration, Entry, EntryHash, Instant, NodeId, Role, Seq, Verified};
use osier_policy::{Archived, Heard, Outcome};
use osier_session::{Appended, Evidence, Lsn, Summary};

use crate::{
    context::Context,
    limit,
    schedule::TopicTimer,
    tips::ChainLink,
    topic::{
        base::Base,
        history::History,
        peers::{claim::agree, peer::Peer, session::OutboundSession},
    },
};

#[derive(Debug, Default)]
pub(crate) struct Pending {
    /// A store that may be evicted archives nothing, even if this node is trusted as an archive.
    pub(super) is_evictable: bool,
    /// The latest entries that were written here, to recognise them among an archive's tips.
    pub(super) recent: VecDeque<(Seq, EntryHash)>,
    /// When the own chain last changed other than by a write. Earlier sessions compared another.
    pub(super) changed: Option<Instant>,
    /// A session has said all that it can of the chain up to here. What it left pending was pruned.
    pub(super) asked_upto: Option<Seq>,
    pub(super) wait: Option<Wait>,
    /// The deadline for which the timer is set.
    pub(super) timer: Option<Instant>,
}

/// The wait for evidence of the chain up to `upto`. Later writes do not prolong it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Wait {
    pub(super) upto: Seq,
    pub(super) since: Instant,
    /// The sessions that were opened for it.
    pub(super) attempts: u32,
}

impl Pending {
    pub(super) fn new(is_evictable: bool) -> Self {
        Self {
            is_evictable,
            ..Self::default()
        }
    }
}

impl History {
    pub(crate) fn archived(&self, base: &Base) -> Archived {
        if self.archives_own_entries(base) {
            return Archived::everything();
        }
        let archived = self.ledger.archived();
        // A cut ends before the first gap (`CLO-10`).
        if base.authority.is_closed() {
            return archived.before_first_gap();
        }
        archived.clone()
    }

    pub(crate) fn pending_entries(&self, base: &Base) -> u64 {
        // A cache keeps and shows them after a revocation too (`LGT-9`).
        let last = if base.mode.judges_entries() {
            base.last_allowed_own()
        } else {
            base.own.last()
        };
        self.archived(base).pending(last)
    }

    pub(crate) fn first_pending(&self, base: &Base) -> Option<Seq> {
        (self.pending_entries(base) > 0).then(|| self.archived(base).first_pending(Seq::FIRST))
    }

    fn archives_own_entries(&self, base: &Base) -> bool {
        let keeps_all = base.role() != Role::Replay || base.acts_as_archive();
        keeps_all
            && !self.pending.is_evictable
            && base.authority.is_archive(base.me)
            && base.commits.is_whole()
            && base.authority.decides_cuts(base.me)
    }

    /// `tip` is the last own entry in the store.
    pub(super) fn load_pending(&mut self, base: &Base, tip: Option<(Seq, EntryHash)>) {
        if !base.commits.has_forks() {
            self.pending.recent.extend(tip);
        }
        // A damaged store may have lost the end of the chain. Its positions will be used again.
        self.ledger.forget_archived_after(base.last_allowed_own());
        self.confirm_by_cut(base);
    }

    /// Handles a durable batch. `is_written_here` says that it comes from a publish command.
    pub(crate) fn note_own_entries(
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

    /// Handles durable writes, before they extend the own chain. After a rollback, a peer may have returned entries
    /// for the same positions meanwhile, and a receipt for those says nothing of the new ones.
    pub(crate) fn note_reused_positions(
        &mut self,
        base: &mut Base,
        written: &[ChainLink],
        cx: &mut Context<'_>,
    ) {
        let (Some(first), Some(last)) = (written.first(), base.own.last()) else {
            return;
        };
        if first.seq > last {
            return;
        }
        self.ledger.forget_archived(first.seq..=last);
        self.ledger_file.hurry();
        self.on_own_chain_changed(cx.now);
        if let Some(light) = base.mode.light_mut() {
            light.outbox.cancel(cx);
        }
    }

    /// Whether the own chain has changed only by new writes since `session` took its snapshot.
    pub(crate) fn has_seen_own_chain(&self, session: &OutboundSession) -> bool {
        Some(session.opened()) > self.pending.changed
    }

    /// A revocation removes own entries, and a later grant brings them back.
    pub(crate) fn on_own_access_changed(&mut self, base: &Base, cx: &Context<'_>) {
        self.ledger.forget_archived_after(base.last_allowed_own());
        self.on_own_chain_changed(cx.now);
        self.confirm_by_cut(base);
    }

    /// A removed device gets no further evidence, but its cut lists what the sequencer held.
    fn confirm_by_cut(&mut self, base: &Base) {
        let Some(cut) = base.authority.cut_of(base.me) else {
            return;
        };
        for span in cut.spans() {
            if let Some(first) = Seq::new(span.above_seq.saturating_add(1))
                && span.entries() > 0
                && self.pending.recent.contains(&span.tip)
            {
                self.confirm(base, first..=span.tip.0);
            }
        }
    }

    fn on_own_chain_changed(&mut self, now: Instant) {
        self.pending.changed = Some(now);
        self.pending.asked_upto = None;
    }

    /// Handles a trusted archive's checkpoint. A tip proves only itself, because the archive may
    /// lack its predecessors.
    pub(crate) fn confirm_by_tips(&mut self, base: &Base, heard: &Heard) {
        // A node that prunes is partial.
        if heard.checkpoint.currency == Currency::Partial || !base.confirms_entries(heard.node) {
            return;
        }
        let tips = &heard.checkpoint.tips.hashes;
        let recent = self.pending.recent.iter();
        let mut listed = recent.filter(|(_, hash)| tips.contains(hash));
        if let Some((seq, _)) = listed.next_back().copied() {
            self.confirm(base, seq..=seq);
        }
    }

    /// Handles the entries that a provider has appended to its log.
    pub(crate) fn confirm_by_subscription(
        &mut self,
        base: &Base,
        node: NodeId,
        appended: &Appended,
    ) {
        if !base.confirms_entries(node) {
            return;
        }
        for entry in &appended.entries {
            let seq = entry.header().seq();
            if self.pending.recent.contains(&(seq, entry.hash())) {
                self.confirm(base, seq..=seq);
            }
        }
    }

    /// Handles the summary in a watermark or a handshake.
    pub(crate) fn confirm_by_summary(&mut self, base: &Base, node: NodeId, theirs: &Summary) {
        // A replay node's state hash can be equal although the archive lacks the start of a chain.
        let are_whole = base.commits.is_whole() && theirs.coverage.is_complete();
        if are_whole
            && !base.is_store_behind_roster()
            && base.confirms_entries(node)
            && agree(&base.commits.held().summary, theirs)
        {
            self.confirm_upto(base, base.last_allowed_own());
        }
    }

    pub(crate) fn confirm_by_session(
        &mut self,
        base: &Base,
        node: NodeId,
        session: &OutboundSession,
        evidence: &Evidence,
        cx: &Context<'_>,
    ) {
        if !base.confirms_entries(node) || self.archives_own_entries(base) {
            return;
        }
        // The session's uploads get the same time to show up in a checkpoint as gossip does.
        if let Some(wait) = &mut self.pending.wait {
            wait.since = cx.now;
        }
        if !self.has_seen_own_chain(session) || base.is_store_behind_roster() {
            return;
        }
        for range in evidence.own_entries_held() {
            self.confirm(base, range.clone());
        }
        // A session that began before the first prune lists no entries, so another must.
        let has_pruned_meanwhile =
            evidence.coverage().is_complete() && !base.commits.is_whole() && base.mode.compares();
        if evidence.surplus() > 0 || !has_whole_snapshot(session) || has_pruned_meanwhile {
            return;
        }
        let last = match base.authority.write_denial(cx.me) {
            None => session.own(),
            Some(_) => base.last_allowed_own(),
        };
        self.pending.asked_upto = self.pending.asked_upto.max(last);
        // In a closed topic, one entry that stayed pending would keep all later ones so. This node has pruned only
        // what the sequencer had (`CLO-10`).
        let has_compared_all = base.commits.is_whole() && evidence.coverage().is_complete();
        if has_compared_all || base.authority.is_closed() && base.mode.compares() {
            self.confirm_upto(base, last);
        }
    }

    fn confirm_upto(&mut self, base: &Base, last: Option<Seq>) {
        if let Some(last) = last
            && !self.archives_own_entries(base)
        {
            self.confirm(base, Seq::FIRST..=last);
        }
    }

    /// No archive has a new entry. But after a rollback, one may have confirmed another entry at its position. Returns
    /// whether that was so.
    pub(super) fn make_pending(&mut self, written: &[Verified<Entry>]) -> bool {
        let mut was_confirmed = false;
        for seq in written.iter().map(|entry| entry.header().seq()) {
            was_confirmed |= self.ledger.archived().contains(seq);
            self.unconfirm(seq);
        }
        was_confirmed
    }

    /// Makes an own entry pending again.
    pub(crate) fn unconfirm(&mut self, seq: Seq) {
        self.ledger.forget_archived(seq..=seq);
    }

    pub(crate) fn confirm(&mut self, base: &Base, mut range: RangeInclusive<Seq>) {
        // An archive that has yet to hear of a revocation takes entries that it will then remove.
        if let Some(undelivered) = base.authority.first_undelivered() {
            let last = Seq::new(undelivered.get() - 1);
            let Some(last) = last.filter(|last| last >= range.start()) else {
                return;
            };
            range = *range.start()..=last.min(*range.end());
        }
        if self.ledger.mark_archived(range) && base.screens().is_any_open() {
            // A browser's reload is a crash, and must not make its messages pending again.
            self.ledger_file.hurry();
        }
    }

    pub(crate) const fn pending_due(&mut self) {
        self.pending.timer = None;
    }

    /// Returns the archive to ask now about pending entries.
    /// `has_news` says that an archive may have become free to ask.
    pub(crate) fn next_pending_question(
        &mut self,
        base: &Base,
        has_news: bool,
        is_behind: bool,
        cx: &mut Context<'_>,
    ) -> Option<NodeId> {
        let Some(wait) = self.update_wait(base, cx) else {
            if self.pending.timer.take().is_some() {
                cx.cancel(TopicTimer::Pending);
            }
            return None;
        };
        let due = wait.since.after(delay(base, wait));
        let is_new_deadline = self.pending.timer.replace(due) != Some(due);
        if due > cx.now {
            if is_new_deadline {
                cx.wake_at(TopicTimer::Pending, due);
            }
            return None;
        }
        if !is_new_deadline && !has_news {
            return None;
        }
        let archive = archive_to_ask(base, is_behind, cx.now)?;
        let next = Wait {
            since: cx.now,
            attempts: wait.attempts.saturating_add(1),
            ..wait
        };
        self.pending.wait = Some(next);
        let due = cx.now.after(delay(base, next));
        self.pending.timer = Some(due);
        cx.wake_at(TopicTimer::Pending, due);
        Some(archive)
    }

    /// Ends a wait that is over, and begins one if any entry is left to ask about.
    fn update_wait(&mut self, base: &Base, cx: &Context<'_>) -> Option<Wait> {
        let last = base.last_allowed_own();
        let old = self.pending.wait.take();
        let last = last.filter(|last| self.is_worth_asking(*last))?;
        if !base.is_running() || !base.mode.compares() || self.archives_own_entries(base) {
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
}

/// Only an open timeline shows each entry's fate, so only then is a prompt first answer worth it. The next ones show
/// whether the archive refuses it.
fn delay(base: &Base, wait: Wait) -> Duration {
    if wait.attempts == 0 && !base.screens().is_any_open() {
        return limit::PENDING_ASKED_EVERY;
    }
    let doubled = limit::PENDING_ASKED_AFTER.times(1 << wait.attempts.min(8));
    doubled.min(limit::PENDING_ASKED_EVERY)
}

/// The trusted archives take turns. One that has failed is retried anyway.
fn archive_to_ask(base: &Base, is_behind: bool, now: Instant) -> Option<NodeId> {
    // Under some rules an archive is never asked. It must not duplicate a running download.
    let is_idle = base.peers.values().all(|peer| !peer.is_answering());
    let is_useful = |peer: &Peer| match peer.outcome() {
        Outcome::Drained(_) => true,
        Outcome::Unasked => is_idle && !is_behind,
        _ => false,
    };
    let archives = base
        .peers
        .matching(|node, peer| base.confirms_entries(node) && is_useful(peer));
    archives
        .into_iter()
        .filter(|node| base.peers.has_room_to_ask(*node, now))
        .min_by_key(|node| base.peers[node].comparison.asked())
}

fn has_whole_snapshot(session: &OutboundSession) -> bool {
    let granted = session.granted();
    granted.is_some_and(|granted| granted.snapshot.coverage.is_complete())
}
