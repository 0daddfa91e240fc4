//! What a sequencer records on its own word in an upgraded space (`ROS-22`). None of it admits anybody. The order of
//! variants and fields is the wire format.

use std::collections::BTreeSet;

use osier_core::{Cut, EntryHash, MemberId, NodeId, RecordHash, TopicId, limit::CUT_SPANS_MAX};
use serde::{Deserialize, Serialize};

use crate::{change::NewTopic, grant::Grant, limit::DISPUTED_MAX, record::DeviceCut};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Amendment {
    /// The sequencer holds more or less of some removed devices than it did.
    Revise(Vec<Revision>),
    /// A dropped record has removed these. They give nothing until the owner accepts its loss.
    Suspend {
        removal: RecordHash,
        grants: BTreeSet<Grant>,
        cuts: Vec<DeviceCut>,
    },
    /// A person has given up what the sequencer lacked of these topics at the record's time.
    Loss {
        topics: BTreeSet<TopicId>,
        /// The replaced sequencer, which may still have it.
        former: Option<NodeId>,
    },
    /// That node has handed over all of a topic.
    Return { topic: TopicId, former: NodeId },
    /// A listed node has connected with a release that cannot read this roster, or with one that can after that.
    Release { node: NodeId, is_outdated: bool },
    /// *Strays*: devices that a dropped branch has admitted, and this one cannot. They get nothing, but an admin can take
    /// what they have written.
    Strays(BTreeSet<NodeId>),
    /// A dropped record has done this, and nothing on this branch shows that its signer might.
    Propose {
        dropped: RecordHash,
        proposal: Proposal,
    },
    /// The erasure in this record stops counting, because a dropped record had removed its signer.
    Reinstate(RecordHash),
}

/// What waits for a person, because a thief may have asked for it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Proposal {
    /// The topic begins suspended, so that the archives collect its messages.
    Topic { maker: MemberId, topic: NewTopic },
    /// It is listed for the admins, and erases nothing.
    Retraction { topic: TopicId, message: EntryHash },
    /// The same for a retraction of this branch, whose signer a dropped record had removed. It stops counting.
    Disputed { topic: TopicId, message: EntryHash },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revision {
    pub topic: TopicId,
    pub device: NodeId,
    pub cut: Cut,
    pub beyond: Option<Beyond>,
}

/// Entries that the sequencer has set aside, because nothing shows whether they precede their author's removal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Beyond {
    pub entries: u64,
    /// The cut if an admin takes them.
    pub cut: Cut,
    /// What they retract of other devices, up to [`DISPUTED_MAX`].
    pub erases: BTreeSet<EntryHash>,
}

impl Beyond {
    /// What two sequencers have set aside. Only one that holds it all can tell the number.
    #[must_use]
    pub fn union(&self, other: &Self) -> Self {
        let mut spans = other.cut.spans().to_vec();
        // An unchanged result keeps a dismissal in force.
        spans.retain(|span| !self.cut.contains(span));
        spans.extend(self.cut.spans());
        Self {
            entries: self.entries.max(other.entries),
            cut: Cut::new(spans, CUT_SPANS_MAX),
            erases: self
                .erases
                .union(&other.erases)
                .copied()
                .take(DISPUTED_MAX)
                .collect(),
        }
    }

    /// For a device whose cut keeps all that is held.
    pub fn nothing(cut: &Cut) -> Self {
        Self {
            entries: 0,
            cut: cut.clone(),
            erases: BTreeSet::new(),
        }
    }
}

impl Revision {
    /// What is set aside, if it has disputed retractions (`CLO-17`).
    pub(crate) fn dispute(&self) -> Option<&Beyond> {
        self.beyond
            .as_ref()
            .filter(|beyond| !beyond.erases.is_empty())
    }
}
