//! The owner's word on who sequences the roster, and who owns it (`ROS-14`).

use osier_core::{
    Domain, EnvelopeError, KeyCache, LinkKey, Malformed, MemberId, NodeSecret, Payload, RecordHash,
    Signed, decode_canonical, encode_canonical, limit::ENVELOPE_PAYLOAD_BYTES_MAX,
};
use serde::{Deserialize, Serialize};

use crate::{
    change::{Server, link_key},
    record::Record,
    signatures::Signatures,
};

/// A term before it is signed. The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TermDraft {
    /// It grows with each term of one owner key, as in `GOS-202`.
    pub number: u64,
    /// The last record that stays. `None` founds a space.
    pub continues: Option<RecordHash>,
    pub sequencer: Server,
    pub owner: MemberId,
    /// The key of the owner's recovery link, which signs the next term.
    pub owner_key: LinkKey,
}

/// Its signature and its shape are valid. A [`Roster`](crate::Roster) decides whether its signer may sign it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Term {
    signed: Signed<TermDraft>,
    draft: TermDraft,
}

impl TermDraft {
    /// `owner_key` is the secret of the key that owns the space up to this term.
    pub fn sign(self, owner_key: &NodeSecret) -> Result<Term, Malformed> {
        self.sequencer.check()?;
        let signed = Signed::sign(owner_key, &self);
        Ok(Term {
            signed,
            draft: self,
        })
    }
}

impl Payload for TermDraft {
    const DOMAIN: Domain = Domain::RosterTerm;
    const WHAT: &'static str = "term";
}

impl Term {
    pub fn parse(bytes: &[u8], keys: &mut KeyCache) -> Result<Self, EnvelopeError> {
        let signed = decode_canonical(TermDraft::WHAT, bytes, ENVELOPE_PAYLOAD_BYTES_MAX)?;
        Self::verify(signed, &mut Signatures::Checked(keys))
    }

    pub(crate) fn verify(
        signed: Signed<TermDraft>,
        keys: &mut Signatures<'_>,
    ) -> Result<Self, EnvelopeError> {
        let draft = keys.open(signed.clone())?.into_inner();
        draft.sequencer.check()?;
        Ok(Self { signed, draft })
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        encode_canonical(&self.signed)
    }

    pub fn signer(&self) -> LinkKey {
        link_key(self.signed.claimed_signer())
    }

    /// The hash of its record, which is the same whoever signs that.
    pub fn record_hash(&self) -> RecordHash {
        Record::hash_of_term(self)
    }

    pub const fn draft(&self) -> &TermDraft {
        &self.draft
    }

    /// Whether it ends its signer's power: for another owner, or for the same one with a new recovery link.
    pub fn is_transfer(&self) -> bool {
        self.draft.owner_key != self.signer()
    }

    pub(crate) const fn signed(&self) -> &Signed<TermDraft> {
        &self.signed
    }
}
