//! What two nodes say to each other about a roster (`CLO-5`). Both sides send the same messages.

use osier_core::{
    Domain, EnvelopeError, KeyCache, LinkKey, Malformed, NodeSecret, Payload, RecordHash, Signed,
    decode_canonical, encode_canonical,
};
use serde::{Deserialize, Serialize};

use crate::{
    change::link_key,
    journal::encode_all,
    limit::{EXCHANGE_BYTES_MAX, SAMPLES_MAX},
    log::Position,
    record::Record,
    refusal::Refusal,
    request::Request,
    term::Term,
};

const WHAT: &str = "roster message";

/// The last sample of a node that can read an upgraded roster. Release 0.3.0 takes it for a record that it lacks.
const READS_UPGRADES: RecordHash = RecordHash::from_bytes([12; 32]);

/// All its signatures are valid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Exchange {
    /// The sender holds a link. It comes before its position.
    Link(LinkProof),
    /// What the sender has. It follows the records that the sender has for the peer.
    Position {
        position: Position,
        /// Why the peer's link gets no records.
        link: Option<Refusal>,
    },
    /// Consecutive records. A branch may take several messages, and counts only as a whole.
    Records {
        records: Vec<Record>,
        is_last: bool,
    },
    /// Asks the sequencer for a record. The answer is that record, or `Refused`.
    Submit {
        id: u64,
        submission: Submission,
    },
    Refused {
        id: u64,
        refusal: Refusal,
    },
    /// The server that this term names asks the sequencer to stop taking entries and requests (`CLO-11`).
    Resign(Term),
    /// The answer. The sequencer has stopped for as long as this stream lasts, unless it refuses.
    Resigned(Result<(), Refusal>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Submission {
    Request(Request),
    Term(Term, Handover),
}

/// How a term's sequencer gets what the one before had. The order of variants is the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Handover {
    /// It drains the one before, or refuses the term.
    Drained,
    /// It begins without. Its topics are incomplete until another archive confirms them.
    Skipped,
    /// It also declares lost all that it does not have.
    DeclaredLost,
}

/// A link's signature over the channel binding of one connection (`SES-2`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkProof {
    signed: Signed<Binding>,
    binding: Binding,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Binding([u8; 32]);

/// The order of variants and fields is the wire format.
#[derive(Serialize, Deserialize)]
enum Wire {
    Link(Signed<Binding>),
    Position {
        terms: Vec<Vec<u8>>,
        count: u64,
        samples: Vec<RecordHash>,
        link: Option<Refusal>,
    },
    Records(Vec<Vec<u8>>, bool),
    Request(u64, Vec<u8>),
    Term(u64, Vec<u8>, Handover),
    Refused(u64, Refusal),
    Resign(Vec<u8>),
    Resigned(Result<(), Refusal>),
}

impl Exchange {
    pub fn to_bytes(&self) -> Vec<u8> {
        let wire = match self {
            Self::Link(proof) => Wire::Link(proof.signed.clone()),
            Self::Position { position, link } => Wire::Position {
                terms: encode_all(&position.terms),
                count: position.count,
                samples: position
                    .samples
                    .iter()
                    .copied()
                    .chain((!position.is_outdated).then_some(READS_UPGRADES))
                    .collect(),
                link: link.clone(),
            },
            Self::Records { records, is_last } => Wire::Records(encode_all(records), *is_last),
            Self::Submit { id, submission } => match submission {
                Submission::Request(request) => Wire::Request(*id, request.to_bytes()),
                Submission::Term(term, handover) => Wire::Term(*id, term.to_bytes(), *handover),
            },
            Self::Refused { id, refusal } => Wire::Refused(*id, refusal.clone()),
            Self::Resign(term) => Wire::Resign(term.to_bytes()),
            Self::Resigned(result) => Wire::Resigned(result.clone()),
        };
        encode_canonical(&wire)
    }

    pub fn parse(bytes: &[u8], keys: &mut KeyCache) -> Result<Self, EnvelopeError> {
        Ok(match decode_canonical(WHAT, bytes, EXCHANGE_BYTES_MAX)? {
            Wire::Link(signed) => {
                let binding = signed.clone().verify(keys)?.into_inner();
                Self::Link(LinkProof { signed, binding })
            }
            Wire::Position {
                terms,
                count,
                mut samples,
                link,
            } => {
                let terms = parse_all(&terms, keys)?;
                if samples.len() > SAMPLES_MAX || terms.iter().any(|term| term.term().is_none()) {
                    let rule = "CLO-5: a position has terms, and at most 64 samples";
                    return Err(Malformed::rule(WHAT, rule).into());
                }
                let is_outdated = samples.pop_if(|last| *last == READS_UPGRADES).is_none();
                let position = Position {
                    terms,
                    count,
                    samples,
                    is_outdated,
                };
                Self::Position { position, link }
            }
            Wire::Records(records, is_last) => {
                let records = parse_all(&records, keys)?;
                Self::Records { records, is_last }
            }
            Wire::Request(id, request) => {
                let submission = Submission::Request(Request::parse(&request, keys)?);
                Self::Submit { id, submission }
            }
            Wire::Term(id, term, handover) => {
                let submission = Submission::Term(Term::parse(&term, keys)?, handover);
                Self::Submit { id, submission }
            }
            Wire::Refused(id, refusal) => Self::Refused { id, refusal },
            Wire::Resign(term) => Self::Resign(Term::parse(&term, keys)?),
            Wire::Resigned(result) => Self::Resigned(result),
        })
    }
}

fn parse_all(records: &[Vec<u8>], keys: &mut KeyCache) -> Result<Vec<Record>, EnvelopeError> {
    let records = records.iter();
    records.map(|bytes| Record::parse(bytes, keys)).collect()
}

impl LinkProof {
    pub fn sign(link: &NodeSecret, binding: [u8; 32]) -> Self {
        let binding = Binding(binding);
        let signed = Signed::sign(link, &binding);
        Self { signed, binding }
    }

    /// Whether it was made for this connection. A peer could otherwise pass it on.
    pub fn is_for(&self, binding: &[u8; 32]) -> bool {
        self.binding.0 == *binding
    }

    pub fn link(&self) -> LinkKey {
        link_key(self.signed.claimed_signer())
    }
}

impl Payload for Binding {
    const DOMAIN: Domain = Domain::LinkProof;
    const WHAT: &'static str = "link proof";
}
