//! Offers: a node hands a sequencer entries that no session would bring it (`CLO-15`). The client learns only which of
//! its own entries the sequencer lacks, and the hashes of those without text, so it need not be one that may read the topic.
//! In a granted topic, the owner takes the place of the sequencer (`ENT-242`).
//!
//! ```text
//! client                        sequencer
//!   | Hello (version 12 only)       |
//!   | Offer, Entries or UploadEnd   |
//!   |------------------------------>|  until UploadEnd
//!   |                          Want |
//!   |<------------------------------|
//! ```

mod client;
mod provider;

use osier_core::{EntryHash, NodeId, Seq};
use serde::{Deserialize, Serialize};

pub use self::{client::OfferClient, provider::OfferProvider};

/// What a client offers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OfferScope {
    /// The entries in quarantine whose author has a cut.
    SetAside,
    /// Those, and the others in quarantine but its own. A cache does not hear whose grant has ended.
    Unjudged,
    /// Those with a cut, and the text that the sequencer lacks.
    Text,
    /// All that and its log, because it was the sequencer.
    Everything,
    /// What a light node has kept of its own entries, while it makes no audits (`LGT-17`).
    Kept(NodeId),
}

/// Some entries of one author. Without any, it asks which entries lack text. The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    pub author: NodeId,
    pub entries: Vec<(Seq, EntryHash)>,
}
