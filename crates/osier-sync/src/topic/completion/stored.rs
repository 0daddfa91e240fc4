//! Takes in the report of a durable commit, and tells watchers of its entries.

use osier_core::{EntryHash, Head};
use osier_session::Lsn;
use osier_status::{EntryPhase, SyncEvent};

use crate::{
    context::Context,
    input::TopicReport,
    output::Output,
    tips::ChainLink,
    topic::{
        base::Base,
        commits::{Batch, Origin},
        completion::Completion,
    },
};

impl Completion {
    /// Takes in the report of a durable batch. Of a delivery, it leaves only the new entries to gossip.
    pub(crate) fn on_report(
        &mut self,
        base: &mut Base,
        mut report: TopicReport,
        batch: &mut Batch,
        withheld: &[EntryHash],
        cx: &mut Context<'_>,
    ) {
        let is_live = match &batch.origin {
            Origin::Own(..) | Origin::Gossip | Origin::Subscription(..) => true,
            Origin::Delivered(_, to_gossip) => !to_gossip.is_empty(),
            _ => false,
        };
        if let Origin::Delivered(_, to_gossip) = &mut batch.origin {
            to_gossip.retain(|entry| report.appended.iter().any(|(_, new)| *new == entry.hash()));
        }
        let missing_text = report.missing_text;
        let is_chain_partial = std::mem::take(&mut report.is_chain_partial);
        self.apply_report(base, report, is_live, batch, withheld, cx);
        self.note_partial_chains(base, &is_chain_partial, cx);
        if let Some(missing) = missing_text {
            let sender = match batch.origin {
                Origin::Session((peer, key), ..) if !base.peers.serves(key) => Some(peer),
                _ => None,
            };
            self.set_missing_text(base, missing, sender, cx);
        }
    }

    /// Updates the cached store state and announces new entries to watchers.
    fn apply_report(
        &mut self,
        base: &mut Base,
        mut report: TopicReport,
        is_live: bool,
        pending: &Batch,
        withheld: &[EntryHash],
        cx: &mut Context<'_>,
    ) {
        base.commits.advance(&mut report, pending);
        self.history.follow_log(base);
        self.set_store_state(base, report.summary, report.holes);

        let has_removed = !report.removed.is_empty();
        if has_removed {
            base.own.forget_deps();
        }
        let is_written_here = matches!(pending.origin, Origin::Own(..));
        if is_written_here {
            self.history.note_reused_positions(base, &pending.links, cx);
        }
        for ChainLink {
            author, hash, seq, ..
        } in &pending.links
        {
            if withheld.contains(hash) {
                continue;
            }
            if *author == cx.me {
                base.own.advance_tip(*seq, *hash);
            } else {
                base.own.add_dependency(Head {
                    author: *author,
                    seq: *seq,
                    hash: *hash,
                });
            }
        }
        if !matches!(pending.origin, Origin::Edit(..) | Origin::Subscription(..)) {
            self.history
                .note_own_entries(&pending.links, &report.appended, is_written_here, cx);
        }
        if has_removed || !report.appended.is_empty() {
            self.on_history_changed(base, cx);
        }
        if has_removed {
            let entries = report.removed.len() as u64;
            base.emit(SyncEvent::Withdrawn { entries }, cx);
        }
        if report.appended.is_empty() {
            return;
        }
        let is_all_live = is_live && self.is_synced();
        let is_live = |hash: &EntryHash| is_all_live || pending.live.contains(hash);
        emit_appended(base, &report.appended, is_live, cx);
        for fork in report.forked {
            let event = SyncEvent::AuthorForked {
                author: fork.author,
                one: fork.first,
                other: fork.second,
            };
            base.emit(event, cx);
        }
    }
}

/// Tells watchers of new entries, with one event for each run of the same phase.
fn emit_appended(
    base: &Base,
    appended: &[(Lsn, EntryHash)],
    is_live: impl Fn(&EntryHash) -> bool,
    cx: &mut Context<'_>,
) {
    for run in appended.chunk_by(|(_, one), (_, next)| is_live(one) == is_live(next)) {
        let (from, first) = run[0];
        let (upto, _) = run[run.len() - 1];
        let phase = if is_live(&first) {
            EntryPhase::Live
        } else {
            EntryPhase::Backfill
        };
        // The log may go further, but a watcher must not read on before it knows the phases.
        cx.push(Output::Emit {
            topic: base.id(),
            upto,
            event: SyncEvent::Appended { from, upto, phase },
        });
    }
}
