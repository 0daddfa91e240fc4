//! Makes sure that the archives are asked for text that arrived missing (`CMP-209`).

use osier_core::NodeId;
use osier_policy::TextSource;
use osier_session::{Evidence, Lsn, MissingText, TextRequest};
use osier_status::BehindCause;

use crate::{context::Context, topic::Topic};

impl Topic {
    /// What a session with `provider` should ask for.
    pub(crate) fn text_request(&self, provider: NodeId) -> TextRequest {
        TextRequest {
            after: Lsn::new(self.ledger.text_asked(provider, TextSource::Node)),
            asks: self.is_archive(provider),
        }
    }

    /// Records how far a drained provider was asked. Returns whether it must be asked for more.
    pub(crate) fn note_text_asked(&mut self, provider: NodeId, upto: Lsn) -> bool {
        if self.is_archive(provider) {
            self.ledger
                .set_text_asked(provider, TextSource::Node, upto.get());
        }
        self.may_have_missing_text(provider)
    }

    /// A provider that lacked entries may be getting them from another node, with their text. It is
    /// asked again until it lacks none, or as many as before: it may also reject them.
    pub(crate) fn was_asked_too_soon(&mut self, provider: NodeId, evidence: &Evidence) -> bool {
        let lacked = if self.may_have_missing_text(provider) {
            evidence.surplus()
        } else {
            0
        };
        self.peers.get_mut(&provider).is_some_and(|peer| {
            let before = std::mem::replace(&mut peer.comparison.lacked_with_text, lacked);
            lacked > 0 && lacked != before
        })
    }

    /// Handles a commit's report. `sender` is the provider whose session supplied the batch.
    pub(crate) fn set_missing_text(
        &mut self,
        missing: MissingText,
        sender: Option<NodeId>,
        cx: &mut Context<'_>,
    ) {
        let has_grown = missing.last > self.held.missing_text.last;
        self.held.missing_text = missing;
        if !has_grown {
            return;
        }
        // An archive that has yet to drain is asked in that session.
        let drained = self.peers_where(|node, peer| {
            Some(node) != sender && peer.proof().is_some() && self.may_have_missing_text(node)
        });
        if !drained.is_empty() {
            self.fall_behind(BehindCause::Gap, cx);
        }
    }

    /// Asks a drained archive again if its new checkpoint shows that it may have gained text.
    pub(crate) fn ask_for_text_again(&mut self, archive: NodeId, cx: &mut Context<'_>) {
        let is_drained = self
            .peers
            .get(&archive)
            .is_some_and(|peer| peer.proof().is_some());
        if is_drained && self.may_have_missing_text(archive) {
            self.fall_behind(BehindCause::Gap, cx);
        }
    }

    pub(crate) fn may_have_missing_text(&self, node: NodeId) -> bool {
        // Every refresh of a cache asks for its missing text.
        !self.is_light()
            && self.is_archive(node)
            && self.text_request(node).after < self.held.missing_text.last
    }
}
