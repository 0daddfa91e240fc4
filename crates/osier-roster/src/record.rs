//! One step of a roster, signed by its sequencer (`ROS-2`).

use std::sync::Arc;

use osier_core::{
    Domain, EntryHash, EnvelopeError, KeyCache, Malformed, NodeId, NodeSecret, Payload, RecordHash,
    Seq, Signed, Timestamp, TopicId, decode_canonical, encode_canonical,
};
use serde::{Deserialize, Serialize};

use crate::{
    limit::RECORD_BYTES_MAX,
    request::{Request, RequestPayload},
    signatures::Signatures,
    term::{Term, TermDraft},
};

/// All its signatures are valid. A [`Roster`](crate::Roster) decides whether it may follow. Cheap to clone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record(Arc<Parts>);

#[derive(Debug, PartialEq, Eq)]
struct Parts {
    hash: RecordHash,
    signed: Signed<Step>,
    prev: Option<RecordHash>,
    body: Body,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Body {
    Term(Term),
    Change {
        /// By the sequencer's clock, which may go back.
        time: Timestamp,
        request: Request,
        /// Ascending. A device that loses write access without a cut has no entries that count.
        cuts: Vec<Cut>,
    },
    /// Closes the links that have expired by this time.
    Expiry {
        time: Timestamp,
    },
}

/// The last entry of a device that still counts in a topic (`ROS-12`). The field order is the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cut {
    pub topic: TopicId,
    pub device: NodeId,
    pub last: (Seq, EntryHash),
}

/// What the sequencer signs. The order of variants and fields is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Step {
    /// The term names the record before it. A sequencer adds nothing, so one term has only one record.
    Term(Signed<TermDraft>),
    Change {
        prev: RecordHash,
        time: Timestamp,
        request: Signed<RequestPayload>,
        /// The cuts follow the envelope, in which they need not fit.
        cuts_digest: Option<[u8; 32]>,
    },
    Expiry {
        prev: RecordHash,
        time: Timestamp,
    },
}

impl Record {
    /// The sequencer's consent to a term. It is for the first one, and for one that drops records which a person has
    /// declared lost. [`Sequencer::begin_term`](crate::Sequencer::begin_term) makes sure that a term drops none.
    pub fn of_term(sequencer: &NodeSecret, term: Term) -> Self {
        let step = Step::Term(term.signed().clone());
        Self::sign(sequencer, &step, Body::Term(term))
    }

    pub(crate) fn hash_of_term(term: &Term) -> RecordHash {
        Step::Term(term.signed().clone()).hash()
    }

    /// Checks nothing. A [`Sequencer`](crate::Sequencer) writes only records that every node accepts.
    pub fn of_change(
        sequencer: &NodeSecret,
        (prev, time): (RecordHash, Timestamp),
        request: Request,
        cuts: Vec<Cut>,
    ) -> Self {
        let step = Step::Change {
            prev,
            time,
            request: request.signed().clone(),
            cuts_digest: digest(&cuts),
        };
        Self::sign(
            sequencer,
            &step,
            Body::Change {
                time,
                request,
                cuts,
            },
        )
    }

    pub(crate) fn of_expiry(sequencer: &NodeSecret, prev: RecordHash, time: Timestamp) -> Self {
        Self::sign(
            sequencer,
            &Step::Expiry { prev, time },
            Body::Expiry { time },
        )
    }

    fn sign(sequencer: &NodeSecret, step: &Step, body: Body) -> Self {
        Self::new(Signed::sign(sequencer, step), step, body)
    }

    /// The hash leaves out the sequencer's signature, of which it could make many.
    fn new(signed: Signed<Step>, step: &Step, body: Body) -> Self {
        let hash = step.hash();
        let prev = match (step, &body) {
            (Step::Change { prev, .. } | Step::Expiry { prev, .. }, _) => Some(*prev),
            (Step::Term(_), body) => body.term().and_then(|term| term.draft().continues),
        };
        Self(Arc::new(Parts {
            hash,
            signed,
            prev,
            body,
        }))
    }

    /// A record of a later release fails as undecodable. It may be a removal, so it must not be skipped.
    pub fn parse(bytes: &[u8], keys: &mut KeyCache) -> Result<Self, EnvelopeError> {
        Self::decode(bytes, &mut Signatures::Checked(keys))
    }

    pub(crate) fn decode(bytes: &[u8], keys: &mut Signatures<'_>) -> Result<Self, EnvelopeError> {
        let (signed, cuts): (Signed<Step>, Vec<Cut>) =
            decode_canonical(Step::WHAT, bytes, RECORD_BYTES_MAX)?;
        let step = keys.open(signed.clone())?.into_inner();
        if step.cuts_digest() != digest(&cuts) {
            let rule = "ROS-2: its cuts match their digest";
            return Err(Malformed::rule(Step::WHAT, rule).into());
        }
        let body = match step.clone() {
            Step::Term(term) => Body::Term(Term::verify(term, keys)?),
            Step::Change { time, request, .. } => {
                let request = Request::verify(request, keys)?;
                Body::Change {
                    time,
                    request,
                    cuts,
                }
            }
            Step::Expiry { time, .. } => Body::Expiry { time },
        };
        Ok(Self::new(signed, &step, body))
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        encode_canonical(&(&self.0.signed, self.cuts()))
    }

    /// About the length of [`Self::to_bytes`].
    pub fn size(&self) -> usize {
        size_of::<Signed<Step>>() + self.0.signed.payload_bytes() + size_of_val(self.cuts())
    }

    fn cuts(&self) -> &[Cut] {
        match self.body() {
            Body::Change { cuts, .. } => cuts,
            Body::Term(_) | Body::Expiry { .. } => &[],
        }
    }

    pub fn hash(&self) -> RecordHash {
        self.0.hash
    }

    /// `None` for the first record of a space.
    pub fn prev(&self) -> Option<RecordHash> {
        self.0.prev
    }

    pub fn signer(&self) -> NodeId {
        self.0.signed.claimed_signer()
    }

    pub fn body(&self) -> &Body {
        &self.0.body
    }

    pub fn term(&self) -> Option<&Term> {
        self.body().term()
    }

    pub fn request(&self) -> Option<&Request> {
        match self.body() {
            Body::Change { request, .. } => Some(request),
            Body::Term(_) | Body::Expiry { .. } => None,
        }
    }
}

impl Body {
    const fn term(&self) -> Option<&Term> {
        match self {
            Self::Term(term) => Some(term),
            Self::Change { .. } | Self::Expiry { .. } => None,
        }
    }
}

impl Step {
    fn hash(&self) -> RecordHash {
        RecordHash::from_bytes(Domain::RecordHash.hash(&[&encode_canonical(self)]))
    }

    const fn cuts_digest(&self) -> Option<[u8; 32]> {
        match self {
            Self::Change { cuts_digest, .. } => *cuts_digest,
            Self::Term(_) | Self::Expiry { .. } => None,
        }
    }
}

impl Payload for Step {
    const DOMAIN: Domain = Domain::RosterRecord;
    const WHAT: &'static str = "roster record";
}

fn digest(cuts: &[Cut]) -> Option<[u8; 32]> {
    (!cuts.is_empty()).then(|| Domain::Cuts.hash(&[&encode_canonical(cuts)]))
}
