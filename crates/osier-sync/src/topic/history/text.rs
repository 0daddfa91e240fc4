//! Makes sure that the archives are asked for text that arrived missing (`CMP-209`).

use osier_core::NodeId;
use osier_policy::TextSource;
use osier_session::{Evidence, Lsn, TextRequest, limit::WANT_HASHES_MAX};

use crate::topic::{base::Base, history::History};

impl History {
    /// What a session with `provider` should ask for.
    pub(crate) fn text_request(&self, base: &Base, provider: NodeId) -> TextRequest {
        TextRequest {
            after: Lsn::new(self.ledger.text_asked(provider, TextSource::Node)),
            asks: base.authority.is_archive(provider),
        }
    }

    /// Records how far a drained provider was asked. Returns whether it must be asked for more.
    pub(crate) fn note_text_asked(&mut self, base: &Base, provider: NodeId, upto: Lsn) -> bool {
        if base.authority.is_archive(provider) {
            self.ledger
                .set_text_asked(provider, TextSource::Node, upto.get());
        }
        self.may_have_missing_text(base, provider)
    }

    /// A provider that lacked entries may be getting them from another node, with their text. It is
    /// asked again until it lacks none, or as many as before: it may also reject them.
    pub(crate) fn was_asked_too_soon(
        &self,
        base: &mut Base,
        provider: NodeId,
        evidence: &Evidence,
    ) -> bool {
        let lacked = if self.may_have_missing_text(base, provider) {
            evidence.surplus()
        } else {
            0
        };
        base.peers
            .get_mut(&provider)
            .is_some_and(|peer| peer.comparison.note_lack(lacked))
    }

    pub(crate) fn may_have_missing_text(&self, base: &Base, node: NodeId) -> bool {
        // Every refresh of a cache asks for its missing text.
        base.mode.compares()
            && base.authority.is_archive(node)
            && self.text_request(base, node).after < base.commits.held().missing_text.last
    }

    /// Records that a bucket's whole snapshot was read, with all of its text (`POL-224`).
    pub(crate) fn note_text_read(&mut self, base: &Base, writer: NodeId) {
        let upto = base.commits.held().missing_text.last.get();
        self.ledger.set_text_asked(writer, TextSource::Bucket, upto);
    }

    pub(crate) fn forget_text_asked(&mut self) {
        self.ledger.forget_text_asked();
    }

    /// Tells the ledger whether more text is missing than one session can ask for.
    pub(crate) fn follow_missing_text(&mut self, base: &Base) {
        let missing = base.commits.held().missing_text.items;
        self.ledger
            .set_lacks_much_text(missing > WANT_HASHES_MAX as u64);
    }
}
