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
    time: Timestamp,
    body: Body,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Body {
    Term(Term),
    Change {
        request: Request,
        /// Ascending. A device that loses write access without a cut has no entries that count.
        cuts: Vec<Cut>,
    },
    /// Closes the links that have expired by the record's time.
    Expiry,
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
    /// The term names the record before it.
    Term {
        time: Timestamp,
        term: Signed<TermDraft>,
    },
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
    /// The sequencer's consent to a term. A [`Sequencer`](crate::Sequencer) writes all but the first.
    pub fn of_term(sequencer: &NodeSecret, time: Timestamp, term: Term) -> Self {
        let step = Step::Term {
            time,
            term: term.signed().clone(),
        };
        let prev = term.draft().continues;
        Self::new(Signed::sign(sequencer, &step), prev, time, Body::Term(term))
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
        let body = Body::Change { request, cuts };
        Self::new(Signed::sign(sequencer, &step), Some(prev), time, body)
    }

    pub(crate) fn of_expiry(sequencer: &NodeSecret, prev: RecordHash, time: Timestamp) -> Self {
        let signed = Signed::sign(sequencer, &Step::Expiry { prev, time });
        Self::new(signed, Some(prev), time, Body::Expiry)
    }

    fn new(signed: Signed<Step>, prev: Option<RecordHash>, time: Timestamp, body: Body) -> Self {
        let hash = RecordHash::from_bytes(Domain::RecordHash.hash(&[&encode_canonical(&signed)]));
        Self(Arc::new(Parts {
            hash,
            signed,
            prev,
            time,
            body,
        }))
    }

    /// A record of a later release fails as undecodable. It may be a removal, so it must not be skipped.
    pub fn parse(bytes: &[u8], keys: &mut KeyCache) -> Result<Self, EnvelopeError> {
        let (signed, cuts): (Signed<Step>, Vec<Cut>) =
            decode_canonical(Step::WHAT, bytes, RECORD_BYTES_MAX)?;
        let step = signed.clone().verify(keys)?.into_inner();
        if step.cuts_digest() != digest(&cuts) {
            let rule = "ROS-2: its cuts match their digest";
            return Err(Malformed::rule(Step::WHAT, rule).into());
        }
        Ok(match step {
            Step::Term { time, term } => {
                let term = Term::verify(term, keys)?;
                Self::new(signed, term.draft().continues, time, Body::Term(term))
            }
            Step::Change {
                prev,
                time,
                request,
                ..
            } => {
                let request = Request::verify(request, keys)?;
                Self::new(signed, Some(prev), time, Body::Change { request, cuts })
            }
            Step::Expiry { prev, time } => Self::new(signed, Some(prev), time, Body::Expiry),
        })
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        let cuts = match self.body() {
            Body::Change { cuts, .. } => cuts.as_slice(),
            Body::Term(_) | Body::Expiry => &[],
        };
        encode_canonical(&(&self.0.signed, cuts))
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

    /// By the sequencer's clock, which may go back.
    pub fn time(&self) -> Timestamp {
        self.0.time
    }

    pub fn body(&self) -> &Body {
        &self.0.body
    }

    pub fn term(&self) -> Option<&Term> {
        match self.body() {
            Body::Term(term) => Some(term),
            Body::Change { .. } | Body::Expiry => None,
        }
    }
}

impl Step {
    const fn cuts_digest(&self) -> Option<[u8; 32]> {
        match self {
            Self::Change { cuts_digest, .. } => *cuts_digest,
            Self::Term { .. } | Self::Expiry { .. } => None,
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
