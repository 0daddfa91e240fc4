//! A person's declaration that some history is lost (`CMP-229`).

use osier_core::{CompletenessRecord, NodeId, Note, Timestamp};
use osier_policy::stated_declaration;
use osier_status::CommandError;

use crate::{
    context::Context,
    input::CommandId,
    topic::{
        base::Base,
        commits::{Declaration, Origin},
        history::History,
    },
};

impl History {
    /// The latest declaration that this node or a trusted archive states.
    pub(crate) fn last_declaration(&self, base: &Base) -> Option<Timestamp> {
        let stated = self
            .ledger
            .signers()
            .filter(|node| base.authority.is_archive(*node) && base.peers.contains(node))
            .filter_map(|node| stated_declaration(self.ledger.latest(node)?));
        stated.max().max(self.completeness.declared)
    }

    /// The loss to show, unless a roster records it (`CMP-229`).
    pub(crate) fn lost_before(&self, base: &Base) -> Option<Timestamp> {
        if !shows_declarations(base) {
            return None;
        }
        self.last_declaration(base)
    }

    /// Removes the nodes that are no archives any more from the ledger, and takes over what they have declared.
    pub(crate) fn forget_former_archives(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        let counts = |node| node == cx.me || base.authority.is_archive(node);
        let former = self.ledger.signers().filter(|node| !counts(*node));
        let declared = former
            .filter_map(|node| stated_declaration(self.ledger.latest(node)?))
            .max();
        self.ledger.retain(counts);
        self.inherit_declaration(base, declared, cx);
    }

    /// A store that recovers has forgotten what this node's lost store had declared.
    pub(crate) fn recall_declaration(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        if self.is_recovering() {
            let declared = self.ledger.latest(cx.me).and_then(stated_declaration);
            self.inherit_declaration(base, declared, cx);
        }
    }

    /// Members show a loss only while an archive states it, so it must outlive the store that has declared it.
    fn inherit_declaration(
        &mut self,
        base: &mut Base,
        declared: Option<Timestamp>,
        cx: &mut Context<'_>,
    ) {
        let is_news = declared > self.completeness.declared;
        if is_news && base.acts_as_archive() && shows_declarations(base) {
            self.completeness.declared = declared;
            self.announce_declaration(base, cx);
        }
    }

    pub(crate) fn dismiss_loss(
        &mut self,
        base: &mut Base,
        command: CommandId,
        cx: &mut Context<'_>,
    ) {
        let refusal = if base.authority.upgraded_log().is_some() {
            "a loss in a closed space is dismissed for the whole space, by its owner"
        } else if self.completeness.declared.is_none() && self.lost_before(base).is_some() {
            "another archive has declared this loss; dismiss it there, or here after revoking that archive"
        } else {
            let mut record = self.completeness;
            record.declared = None;
            return self.commit(
                base,
                Vec::new(),
                Origin::Declared(Some(command), record, Declaration::Dismissed),
                cx,
            );
        };
        cx.reply(command, Err(CommandError::Invalid(refusal.to_owned())));
    }

    /// The notes that make a declaration durable.
    pub(super) fn declaration_notes(
        &self,
        record: CompletenessRecord,
        what: &Declaration,
    ) -> [Note; 3] {
        let mut ledger = self.ledger.clone();
        if let Declaration::Complete(owed) = what
            && let Some(now) = record.declared
        {
            ledger.give_up(owed, now);
        }
        let ([ledger, runs], _) = ledger.to_notes();
        [Note::Completeness(record), ledger, runs]
    }

    pub(crate) fn declared(
        &mut self,
        base: &mut Base,
        record: CompletenessRecord,
        what: &Declaration,
        cx: &mut Context<'_>,
    ) {
        if matches!(what, Declaration::Dismissed) {
            self.completeness.declared = None;
        } else {
            self.completeness = record;
        }
        if let Declaration::Complete(owed) = what
            && let Some(now) = record.declared
        {
            self.ledger.give_up(owed, now);
            self.own_bucket.give_up();
        }
        self.announce_declaration(base, cx);
    }

    fn announce_declaration(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        // The next checkpoint tells the members.
        base.reset_trickle(cx);
        // Also after a person's durable declaration, which a note queued behind it may have overwritten with the old record.
        self.save_notes(base, cx);
        base.facts_changed.set();
    }
}

/// A public topic begins with a declaration, which is no loss. An upgraded roster records its space's losses itself.
fn shows_declarations(base: &Base) -> bool {
    let is_public = !base.authority.is_closed() && base.ticket().owner() == NodeId::NOBODY;
    !is_public && base.authority.upgraded_log().is_none()
}
