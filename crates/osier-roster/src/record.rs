//! One step of a roster, signed by its sequencer (`ROS-2`).

use std::sync::Arc;

use osier_core::{
    Cut, Domain, EntryHash, EnvelopeError, KeyCache, Malformed, NodeId, NodeSecret, Payload,
    RecordHash, Seq, Signed, Timestamp, TopicId, decode_canonical, decode_canonical_prefix,
    encode_canonical,
};
use serde::{Deserialize, Serialize};

use crate::{
    amendment::{Amendment, Proposal},
    change::Change,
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
    /// What follows the envelope, encoded.
    trailer: Vec<u8>,
    is_extended: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Body {
    Term(Term),
    Change {
        /// By the sequencer's clock, which may go back.
        time: Timestamp,
        request: Request,
        /// Ascending. A device that loses write access without a cut has no entries that count.
        cuts: Vec<DeviceCut>,
    },
    /// Closes the links that have expired by this time.
    Expiry {
        time: Timestamp,
    },
    /// A request of a dropped branch, with the time that it had there (`ROS-23`).
    Carried {
        time: Timestamp,
        request: Request,
    },
    Amendment {
        time: Timestamp,
        amendment: Amendment,
    },
}

/// The entries of a device that still count in a topic (`ROS-12`). The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviceCut {
    pub topic: TopicId,
    pub device: NodeId,
    pub cut: Cut,
}

/// A plain [`DeviceCut`], in the form of release 0.3.0.
type PlainCut = (TopicId, NodeId, (Seq, EntryHash));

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
    /// Its [`Extension`] follows the envelope.
    Extended {
        prev: RecordHash,
        time: Timestamp,
        digest: [u8; 32],
    },
}

/// What only an upgraded space records. The order of variants is the wire format.
#[derive(Serialize, Deserialize)]
enum Extension {
    Change(Signed<RequestPayload>, Vec<DeviceCut>),
    Carried(Signed<RequestPayload>),
    Amendment(Amendment),
}

impl Record {
    /// The sequencer's consent to a term. It is for the first one, and for one that drops records which a person has
    /// declared lost. [`Sequencer::begin_term`](crate::Sequencer::begin_term) makes sure that a term drops none.
    pub fn of_term(sequencer: &NodeSecret, term: Term) -> Self {
        let step = Step::Term(term.signed().clone());
        Self::sign(sequencer, &step, Body::Term(term), no_cuts())
    }

    pub(crate) fn hash_of_term(term: &Term) -> RecordHash {
        Step::Term(term.signed().clone()).hash()
    }

    /// Checks nothing. A [`Sequencer`](crate::Sequencer) writes only records that every node accepts.
    pub fn of_change(
        sequencer: &NodeSecret,
        (prev, time): (RecordHash, Timestamp),
        request: Request,
        cuts: Vec<DeviceCut>,
    ) -> Self {
        let signed = request.signed().clone();
        let plain: Option<Vec<PlainCut>> = cuts.iter().map(DeviceCut::to_plain).collect();
        let body = Body::Change {
            time,
            request,
            cuts: cuts.clone(),
        };
        let Some(plain) = plain else {
            return Self::extended(
                sequencer,
                (prev, time),
                &Extension::Change(signed, cuts),
                body,
            );
        };
        let step = Step::Change {
            prev,
            time,
            request: signed,
            cuts_digest: digest(&plain),
        };
        Self::sign(sequencer, &step, body, encode_canonical(&plain))
    }

    pub(crate) fn of_expiry(sequencer: &NodeSecret, prev: RecordHash, time: Timestamp) -> Self {
        Self::sign(
            sequencer,
            &Step::Expiry { prev, time },
            Body::Expiry { time },
            no_cuts(),
        )
    }

    /// Checks nothing, like [`Record::of_change`].
    pub fn of_carried(
        sequencer: &NodeSecret,
        (prev, time): (RecordHash, Timestamp),
        request: Request,
    ) -> Self {
        let extension = Extension::Carried(request.signed().clone());
        Self::extended(
            sequencer,
            (prev, time),
            &extension,
            Body::Carried { time, request },
        )
    }

    /// Checks nothing, like [`Record::of_change`].
    pub fn of_amendment(
        sequencer: &NodeSecret,
        (prev, time): (RecordHash, Timestamp),
        amendment: Amendment,
    ) -> Self {
        let extension = Extension::Amendment(amendment.clone());
        Self::extended(
            sequencer,
            (prev, time),
            &extension,
            Body::Amendment { time, amendment },
        )
    }

    fn extended(
        sequencer: &NodeSecret,
        (prev, time): (RecordHash, Timestamp),
        extension: &Extension,
        body: Body,
    ) -> Self {
        let trailer = encode_canonical(extension);
        let digest = Domain::RecordExtension.hash(&[&trailer]);
        Self::sign(
            sequencer,
            &Step::Extended { prev, time, digest },
            body,
            trailer,
        )
    }

    fn sign(sequencer: &NodeSecret, step: &Step, body: Body, trailer: Vec<u8>) -> Self {
        Self::new(Signed::sign(sequencer, step), step, body, trailer)
    }

    /// The hash leaves out the sequencer's signature, of which it could make many.
    fn new(signed: Signed<Step>, step: &Step, body: Body, trailer: Vec<u8>) -> Self {
        let hash = step.hash();
        let prev = match (step, &body) {
            (
                Step::Change { prev, .. } | Step::Expiry { prev, .. } | Step::Extended { prev, .. },
                _,
            ) => Some(*prev),
            (Step::Term(_), body) => body.term().and_then(|term| term.draft().continues),
        };
        Self(Arc::new(Parts {
            hash,
            signed,
            prev,
            body,
            trailer,
            is_extended: matches!(step, Step::Extended { .. }),
        }))
    }

    /// A record of a later release fails as undecodable. It may be a removal, so it must not be skipped.
    pub fn parse(bytes: &[u8], keys: &mut KeyCache) -> Result<Self, EnvelopeError> {
        Self::decode(bytes, &mut Signatures::Checked(keys))
    }

    pub(crate) fn decode(bytes: &[u8], keys: &mut Signatures<'_>) -> Result<Self, EnvelopeError> {
        let (signed, trailer): (Signed<Step>, &[u8]) =
            decode_canonical_prefix(Step::WHAT, bytes, RECORD_BYTES_MAX)?;
        let step = keys.open(signed.clone())?.into_inner();
        let mut plain: Vec<PlainCut> = Vec::new();
        if !matches!(step, Step::Extended { .. }) {
            plain = decode_canonical(Step::WHAT, trailer, RECORD_BYTES_MAX)?;
        }
        if !step.vouches_for(trailer) {
            let rule = "ROS-2: its cuts match their digest";
            return Err(Malformed::rule(Step::WHAT, rule).into());
        }
        let body = match step.clone() {
            Step::Term(term) => Body::Term(Term::verify(term, keys)?),
            Step::Change { time, request, .. } => {
                let cuts = plain.into_iter().map(DeviceCut::of_plain).collect();
                Extension::Change(request, cuts).open(time, keys)?
            }
            Step::Expiry { time, .. } => Body::Expiry { time },
            Step::Extended { time, .. } => {
                decode_canonical::<Extension>(Step::WHAT, trailer, RECORD_BYTES_MAX)?
                    .open(time, keys)?
            }
        };
        Ok(Self::new(signed, &step, body, trailer.to_vec()))
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = encode_canonical(&self.0.signed);
        bytes.extend(&self.0.trailer);
        bytes
    }

    /// About the length of [`Self::to_bytes`].
    pub fn size(&self) -> usize {
        size_of::<Signed<Step>>() + self.0.signed.payload_bytes() + self.0.trailer.len()
    }

    /// Whether only an upgraded space can have it.
    pub(crate) fn is_extended(&self) -> bool {
        self.0.is_extended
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
            Body::Change { request, .. } | Body::Carried { request, .. } => Some(request),
            Body::Term(_) | Body::Expiry { .. } | Body::Amendment { .. } => None,
        }
    }

    pub fn amendment(&self) -> Option<&Amendment> {
        match self.body() {
            Body::Amendment { amendment, .. } => Some(amendment),
            _ => None,
        }
    }
}

impl Body {
    pub(crate) const fn time(&self) -> Option<Timestamp> {
        match self {
            Self::Term(_) => None,
            Self::Change { time, .. }
            | Self::Expiry { time }
            | Self::Carried { time, .. }
            | Self::Amendment { time, .. } => Some(*time),
        }
    }

    const fn term(&self) -> Option<&Term> {
        match self {
            Self::Term(term) => Some(term),
            _ => None,
        }
    }
}

impl Step {
    fn hash(&self) -> RecordHash {
        RecordHash::from_bytes(Domain::RecordHash.hash(&[&encode_canonical(self)]))
    }

    fn vouches_for(&self, trailer: &[u8]) -> bool {
        match self {
            Self::Change {
                cuts_digest: Some(digest),
                ..
            } => trailer != no_cuts() && *digest == Domain::Cuts.hash(&[trailer]),
            Self::Extended { digest, .. } => *digest == Domain::RecordExtension.hash(&[trailer]),
            Self::Term(_) | Self::Change { .. } | Self::Expiry { .. } => trailer == no_cuts(),
        }
    }
}

impl Extension {
    fn open(self, time: Timestamp, keys: &mut Signatures<'_>) -> Result<Body, EnvelopeError> {
        Ok(match self {
            Self::Change(request, cuts) => Body::Change {
                time,
                request: Request::verify(request, keys)?,
                cuts,
            },
            Self::Carried(request) => Body::Carried {
                time,
                request: Request::verify(request, keys)?,
            },
            Self::Amendment(amendment) => {
                if let Amendment::Propose {
                    proposal: Proposal::Topic { topic, .. },
                    ..
                } = &amendment
                {
                    Change::CreateTopic(topic.clone()).check()?;
                }
                Body::Amendment { time, amendment }
            }
        })
    }
}

impl DeviceCut {
    fn of_plain((topic, device, last): PlainCut) -> Self {
        Self {
            topic,
            device,
            cut: Cut::plain(Some(last)),
        }
    }

    fn to_plain(&self) -> Option<PlainCut> {
        let last = self.cut.last().filter(|_| self.cut.is_plain())?;
        Some((self.topic, self.device, last))
    }
}

impl Payload for Step {
    const DOMAIN: Domain = Domain::RosterRecord;
    const WHAT: &'static str = "roster record";
}

fn no_cuts() -> Vec<u8> {
    encode_canonical::<[PlainCut]>(&[])
}

fn digest(cuts: &[PlainCut]) -> Option<[u8; 32]> {
    (!cuts.is_empty()).then(|| Domain::Cuts.hash(&[&encode_canonical(cuts)]))
}
