//! What this node says of its own history, and a person's declaration (`CMP-3`, `POL-5`).

use osier_core::{
    Completeness, CompletenessRecord, Instant, NodeId, NodeSecret, Timestamp,
    limit::AWAY_LISTED_MAX,
};
use osier_policy::{Facts, ProviderWait};
use osier_session::Summary;
use osier_status::{BehindCause, CommandError};

use crate::{
    context::Context,
    engine::{BucketStatement, Now},
    input::CommandId,
    proof::Drained,
    topic::{
        base::Base,
        commits::{Declaration, Origin},
        completion::Completion,
        peers::{claim::Claim, peer::Peer},
    },
};

impl Completion {
    pub(crate) fn bucket_statement(
        &mut self,
        base: &Base,
        secret: &NodeSecret,
        now: Now,
    ) -> BucketStatement {
        let completeness = self.completeness_at_rest(base, now.at);
        BucketStatement {
            checkpoint: self
                .history
                .sign_checkpoint(base, &completeness, secret, now.wall),
            completeness,
            time: now.wall,
            runs: self.history.ledger().runs_to_upload(),
        }
    }

    /// The completeness to state in a marker for `client`.
    pub(crate) fn completeness_for(
        &self,
        base: &Base,
        client: NodeId,
        now: Instant,
    ) -> Completeness {
        if !self.history.has_everything(base) {
            return Completeness::Partial;
        }
        self.completeness_given(base, &self.facts(base, now), client)
    }

    /// The completeness to state in a bucket. It ignores the comparisons that follow a start, which
    /// a command on a stopped node does not outlive. They guard against a rollback, and an upload
    /// refuses to replace what this node lacks anyway.
    fn completeness_at_rest(&self, base: &Base, now: Instant) -> Completeness {
        if !self.history.has_everything(base) {
            return Completeness::Partial;
        }
        let mut facts = self.facts(base, now);
        facts.provider_wait = ProviderWait::Over;
        facts.me.is_checking_bucket = false;
        self.completeness_given(base, &facts, NodeId::NOBODY)
    }

    fn completeness_given(
        &self,
        base: &Base,
        facts: &Facts<Drained>,
        client: NodeId,
    ) -> Completeness {
        let complete_until = self.history.complete_until(base).unwrap_or_default();
        // Draining other nodes would not make up for these, so the list stays empty.
        if self.history.has_lost_entries()
            || facts.me.is_checking_bucket
            || base.doubts_cut()
            || base.authority.is_superseded()
        {
            return Completeness::Outdated {
                complete_until,
                unseen: Vec::new(),
            };
        }
        let mut unseen = osier_policy::unseen(base.rule(), facts);
        // A member that is only awaited after a start cannot be missing its own entries. An archive
        // can, and finds out from the checkpoint whether it is the store that was not seen.
        unseen.retain(|node| *node != client || base.authority.is_archive(client));
        if unseen.is_empty() {
            let is_away = |node, peer: &Peer| node != client && !peer.is_reached();
            return Completeness::Complete {
                away: self
                    .history
                    .list_away(base, &[], is_away)
                    .into_iter()
                    .take(AWAY_LISTED_MAX)
                    .collect(),
            };
        }
        Completeness::Outdated {
            complete_until,
            unseen: unseen.into_iter().take(AWAY_LISTED_MAX).collect(),
        }
    }

    /// Handles the summary in a session's handshake. An archive that arrives with more entries ends
    /// "synced" immediately, since gossip will not deliver them.
    pub(crate) fn on_session_summary(
        &mut self,
        base: &mut Base,
        node: NodeId,
        theirs: Summary,
        opened: Timestamp,
        cx: &mut Context<'_>,
    ) {
        self.history.note_summary(base, node, &theirs, cx.now);
        self.history.await_checkpoint(base, node, &theirs, opened);
        self.history.confirm_by_summary(base, node, &theirs);
        let has_more = theirs.set.count() > base.commits.entries();
        let peer = base.peer_mut(node, cx.now);
        peer.comparison.forget_stale();
        let is_news = has_more && peer.proof().is_none() && base.commits.is_whole();
        if is_news && base.authority.is_archive(node) && self.is_synced() {
            self.record_claim(base, node, Claim::all(cx.now, theirs), cx);
            self.fall_behind(base, BehindCause::Watermark, cx);
        }
        base.peers.settle_claims(&base.commits);
    }

    pub(crate) fn declare_complete(
        &mut self,
        base: &mut Base,
        command: Option<CommandId>,
        time: Timestamp,
        cx: &mut Context<'_>,
    ) {
        let what = Declaration::Complete(Box::new(self.history.ledger().owed()));
        self.declare(base, command, what, time, cx);
    }

    /// Handles a person's declaration. It takes effect once it is durable. That of a closed space's owner comes
    /// with a term, and has no command.
    pub(crate) fn declare(
        &mut self,
        base: &mut Base,
        command: Option<CommandId>,
        what: Declaration,
        time: Timestamp,
        cx: &mut Context<'_>,
    ) {
        let mut record = CompletenessRecord::new(true, self.history.completeness().complete_until);
        record.declared = Some(time);
        let is_restored = matches!(what, Declaration::Restored);
        let refusal = if !base.acts_as_archive() || !base.commits.is_whole() {
            "only an archive that has dropped nothing can be declared complete; join the topic \
             with the role archive, or declare it on a node that did"
        } else if base.commits.is_unreadable() {
            "this node's bucket has lost offloaded entries; repair the bucket first"
        } else if is_restored && !base.is_only_archive() {
            "another archive can confirm this history"
        } else if is_restored && !self.buckets.has_complete_bucket(cx.me) {
            "this node's bucket does not have the whole history"
        } else {
            return self.history.commit(
                base,
                Vec::new(),
                Origin::Declared(command, record, what),
                cx,
            );
        };
        if let Some(command) = command {
            cx.reply(command, Err(CommandError::Invalid(refusal.to_owned())));
        }
    }
}
