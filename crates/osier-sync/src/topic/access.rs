//! Trust and write access, from the local trust list and the owner's control records.

use osier_core::{
    Control, Entry, Kind, NodeId, Note, Retraction, Role, Seq, Verified, WriteAccess, Writing,
};
use osier_policy::{Outcome, Rank, TrustList};
use osier_status::{CommandError, NotGranted, NotGrantedBecause};

use super::{Topic, ingest::Origin};
use crate::{
    call::Revocation,
    context::Context,
    input::CommandId,
    inspection::{Inspection, Question},
    output::{ControlRecord, Output, Reply},
    own_chain::Write,
    review::Reviewed,
    schedule::TopicTimer,
    space::CAN_SEQUENCE,
};

/// A row of the local trust list. `None` distrusts the node.
type OwnEntry = Option<(Rank, Role)>;

pub(super) type TrustChange = (NodeId, OwnEntry);

pub(super) fn is_archive(trust: &TrustList, node: NodeId) -> bool {
    let standing = trust.trusted(node);
    standing.is_some_and(|standing| standing.role == Role::Archive)
}

fn list_full_error() -> CommandError {
    let cause = "the trust list is full: take a node off it first";
    CommandError::Invalid(cause.to_owned())
}

impl Topic {
    pub(super) fn trusts(&self, node: NodeId) -> bool {
        self.trust.trusted(node).is_some()
    }

    pub(super) fn is_archive(&self, node: NodeId) -> bool {
        is_archive(&self.trust, node)
    }

    /// Whether this node both acts as an archive and is trusted as one.
    pub(super) fn is_trusted_archive(&self, me: NodeId) -> bool {
        self.role == Role::Archive && self.is_archive(me)
    }

    /// Returns why `node` lacks write access, if it does (`ENT-213`).
    pub(super) fn write_denial(&self, node: NodeId) -> Option<NotGranted> {
        let owner = self.ticket.owner();
        let why = match self.grant_of(node) {
            _ if self.ticket.writing() == Writing::Open || owner == node => return None,
            Some(true) => return None,
            Some(false) => NotGrantedBecause::Revoked,
            None => NotGrantedBecause::NeverGranted,
        };
        Some(NotGranted::new(self.id(), owner, node, why))
    }

    /// `Some(true)` if a node is granted, `Some(false)` if it is revoked, and `None` if nothing is known of it.
    pub(super) fn grant_of(&self, node: NodeId) -> Option<bool> {
        match &self.closed {
            Some(closed) => Some(closed.write_access(node)? == WriteAccess::All),
            None => self.access.grant(node),
        }
    }

    /// The last entry that stays of a node without write access.
    pub(super) fn revoked_after(&self, node: NodeId) -> Option<Seq> {
        let Some(closed) = &self.closed else {
            return self.access.revoked_after(node);
        };
        match closed.write_access(node)? {
            WriteAccess::UpTo(cut) => cut.last().map(|(seq, _)| seq),
            WriteAccess::All => None,
        }
    }

    /// Why this node must not write now.
    pub(super) fn write_refusal(&self, me: NodeId) -> Option<CommandError> {
        match &self.closed {
            Some(closed) => closed.write_refusal(me).map(CommandError::Roster),
            None => self.write_denial(me).map(CommandError::MayNotWrite),
        }
    }

    /// Edits the local trust list. The edit takes effect once it is durable.
    pub(super) fn change_trust(&mut self, id: CommandId, edit: TrustChange, cx: &mut Context<'_>) {
        if !self.trust.has_room_for(edit.0) {
            return cx.reply(id, Err(list_full_error()));
        }
        self.commit(Vec::new(), Origin::Trust(id, edit), cx);
    }

    pub(super) fn trust_stored(&mut self, id: CommandId, edit: TrustChange, cx: &mut Context<'_>) {
        let before = self.trust.clone();
        let changed = self.trust.mark(edit.0, edit.1.into());
        self.trust_changed(&before, cx);
        self.confine_trust(cx);
        cx.reply(
            id,
            changed.map(|()| Reply::Done).map_err(|_| list_full_error()),
        );
    }

    /// Extracts the owner's control records (`ENT-33`).
    pub(super) fn control_records(&self, entries: &[Verified<Entry>]) -> Vec<ControlRecord> {
        let owner = self.ticket.owner();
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

    /// Applies the records among entries that the store has yet to get. Those about this node wait
    /// for it, because they change which of its own entries the log has.
    pub(super) fn apply_unstored_control(
        &mut self,
        entries: &[Verified<Entry>],
        cx: &mut Context<'_>,
    ) {
        let mut records = self.control_records(entries);
        records.retain(|record| !record.is_about(cx.me));
        self.apply_control(records, cx);
    }

    /// Applies grants and revocations, which also affect running sessions (`POL-202`).
    pub(super) fn apply_control(&mut self, records: Vec<ControlRecord>, cx: &mut Context<'_>) {
        if !records.is_empty() && self.may_have_branches(cx.me) {
            self.reviews.plan(cx.now);
        }
        let mut changed = false;
        for record in records {
            let is_revocation = matches!(record.control, Control::Revoke { .. });
            let is_about_me = record.is_about(cx.me);
            if self.access.note(record.seq, record.hash, record.control) {
                changed = true;
                if is_about_me {
                    self.on_own_access_changed(cx);
                }
                if is_revocation {
                    self.timelines.revoked_at = Some(cx.now);
                }
                // A cache keeps its own entries in quarantine, and no commit reports that.
                if is_revocation && (is_about_me || self.offers.has_set_aside()) {
                    self.on_set_aside(cx.now);
                }
            }
        }
        if changed {
            self.reviews.note_access_changed();
            let before = self.trust.clone();
            self.trust.set_grants(self.access.grants());
            self.update_buckets(cx);
            self.trust_changed(&before, cx);
        }
    }

    /// Whether this node's control records may be on several branches (`ENT-243`). A gap can hide the fork.
    pub(super) fn may_have_branches(&self, me: NodeId) -> bool {
        CAN_SEQUENCE && self.ticket.owner() == me && (self.has_forks || self.held.holes > 0)
    }

    /// An order to erase that was lost for a while may meet entries that were delivered since (`ENT-212`).
    pub(super) fn spared_writers(&self, arriving: &[Verified<Entry>], me: NodeId) -> Vec<Note> {
        let owner = self.ticket.owner();
        let mut notes = Vec::new();
        for entry in arriving.iter().filter(|entry| entry.signer() == owner) {
            if let Some(Control::Revoke { node, last: None }) = Control::of(entry)
                && node != me
                && (owner == me || self.last_declaration() > Some(entry.header().time()))
            {
                notes.push(Note::Spare(node));
            }
        }
        notes
    }

    /// An owner that may lack one of its own records could undo that by a revision (`ENT-242`).
    fn may_revise(&self, me: NodeId) -> bool {
        (self.revokes(me) || self.may_have_branches(me))
            && self.completion.is_synced()
            && !self.holds_writes()
            && !self.is_light()
            && !self.stopping
            && !self.own.has_waiting_record()
            && !self.is_storing_records()
    }

    /// Runs after every event.
    pub(super) fn review_revocations(&mut self, cx: &mut Context<'_>) {
        let Some(at) = self.reviews.due_at().filter(|_| self.may_revise(cx.me)) else {
            return;
        };
        if cx.now < at {
            return cx.wake_at(TopicTimer::Review, at);
        }
        let id = cx.random_u64();
        self.reviews.begin(id);
        cx.push(Output::Inspect(Inspection(Question::Records {
            topic: cx.topic,
            owner: cx.me,
            writing: self.ticket.writing(),
            id,
        })));
    }

    pub(super) fn on_reviewed(
        &mut self,
        id: u64,
        revision: Option<Reviewed>,
        cx: &mut Context<'_>,
    ) {
        let is_current = self.reviews.end(id) && self.may_revise(cx.me);
        let Some(reviewed) = revision.filter(|_| is_current) else {
            return self.reviews.plan(cx.now);
        };
        self.own.date_records_from(reviewed.latest_record);
        let Revocation { retracted, records } = reviewed.revision;
        let retractions: Vec<_> = retracted
            .into_iter()
            .map(|target| Retraction::new(target).to_bytes())
            .collect();
        let records = records.iter().map(Control::to_bytes).collect();
        for (kind, items) in [(Kind::RETRACTION, retractions), (Kind::CONTROL, records)] {
            if items.is_empty() {
                continue;
            }
            let entries = items.into_iter().map(|item| vec![item.into()]).collect();
            self.publish(
                Write {
                    command: CommandId::INTERNAL,
                    kind,
                    entries,
                    key: None,
                },
                cx,
            );
            // The next review repeats a write that has failed.
            self.reviews.plan(cx.now);
        }
    }

    /// Counts the existing evidence of newly trusted providers, unless it is too old (`POL-203`).
    pub(super) fn trust_changed(&mut self, before: &TrustList, cx: &mut Context<'_>) {
        let mut new_archives = Vec::new();
        let last_loss = self.completion.last_loss;
        self.facts_changed = true;
        for (standing, node) in self.trust.entries() {
            let role_before = before.trusted(node).map(|standing| standing.role);
            if node == cx.me || role_before == Some(standing.role) {
                continue;
            }
            let is_light = self.is_light();
            let peer = self.peer_mut(node, cx.now);
            if is_light && matches!(peer.outcome, Outcome::Refused { .. } | Outcome::Lost) {
                // Its refresh was of no use while it was not trusted.
                peer.reset_outcome();
            }
            if role_before.is_none() {
                peer.drop_old_marker(cx.now, last_loss);
            }
            let text_asked = peer.proof().map(|proof| proof.evidence.text_asked());
            if text_asked.is_some_and(|upto| self.note_text_asked(node, upto)) {
                self.peer_mut(node, cx.now).reset_outcome();
            }
            if standing.role == Role::Archive {
                new_archives.push(node);
            }
        }
        self.update_ledger_trust(&new_archives, cx);
        self.recheck_cache_after_distrust(before, cx);
    }
}
