//! Byzantine providers: an honest session machine behind a filter that corrupts its messages.
//!
//! A liar can sign anything with its own key, but cannot sign for others.

mod forgery;
mod marker;
mod omission;
mod stream;

use bytes::Bytes;
pub(crate) use omission::censored;
use osier_core::{NodeSecret, Signed};
use osier_session::{HistorySyncComplete, Message};
use strum::{EnumIter, IntoEnumIterator};

use crate::{clock::Time, rng::Rng};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, EnumIter)]
pub enum Lie {
    /// Sends its marker before its entries.
    EarlyMarker,
    /// Leaves entries out and vouches for them.
    Withholds,
    /// Leaves entries out, counts only what it sent, and vouches for all.
    WithholdsAndCounts,
    /// Counts one entry more than it sent; the last one is right.
    CountsOneMore,
    /// Counts one entry less than it sent; the last one is right.
    CountsOneLess,
    /// Names the wrong last entry; the count is right.
    WrongLast,
    /// Vouches for heads that it does not hold.
    WrongHeads,
    /// Vouches for a different state hash than it announced.
    WrongState,
    /// Sends the marker of an earlier session.
    Replays,
    OtherRequest,
    OtherRequester,
    OtherSession,
    OtherSigner,
    OtherTopic,
    /// Takes the request and never answers.
    NeverAnswers,
    /// Sends half a batch, then nothing.
    Stalls,
    /// Sends half a batch and a marker that counts it.
    Truncates,
    /// Sends malformed frames.
    Garbage,
    /// Sends entries with invalid signatures.
    BadSignatures,
    /// Sends its marker twice.
    MarkerTwice,
    /// Sends one entry each 400 ms; otherwise honest.
    Drips,
    /// Sends its marker eight seconds late.
    LateMarker,
    NoMarker,
    /// Leaves a whole batch out and vouches for it.
    DropsBatch,
    /// Streams fabricated entries instead of a marker.
    NeverEnds,
    /// Sends hundreds of markers, in many versions.
    FloodsMarkers,
    /// Serves only the first half of its history, with a matching marker.
    Stale,
    /// Hides one author, with a matching marker.
    HidesAuthor,
    /// Hides another author from each client.
    Equivocates,
    /// Sends a flood of keep-alives instead of a marker.
    FloodsKeepAlives,
}

impl Lie {
    /// The lies of random runs. [`Lie::FloodsKeepAlives`] is left to scenarios: its 7,500 messages
    /// per session would use up the event budget that detects livelocks.
    pub(crate) fn random_pool() -> impl Iterator<Item = Self> + Clone {
        Self::iter().filter(|lie| *lie != Self::FloodsKeepAlives)
    }
}

#[derive(Debug)]
pub(crate) enum Outgoing {
    Message(Message),
    /// A marker on which no client may rely.
    Forged(Message),
    Raw(Bytes),
    /// A message with an extra delay.
    Later(Message, Time),
}

/// State that a liar keeps across sessions.
#[derive(Debug, Default)]
pub(crate) struct LiarState {
    marker: Option<Signed<HistorySyncComplete>>,
}

/// Applies a lie to one session.
#[derive(Debug)]
pub(crate) struct Liar {
    lie: Lie,
    secret: NodeSecret,
    /// Messages held back until after the marker.
    held: Vec<Message>,
    /// Entries sent so far.
    sent: u64,
    last: Option<osier_core::EntryHash>,
    batches: u64,
    silent: bool,
}

impl Liar {
    pub(crate) fn new(lie: Lie, secret: NodeSecret) -> Self {
        Self {
            lie,
            secret,
            held: Vec::new(),
            sent: 0,
            last: None,
            batches: 0,
            silent: false,
        }
    }

    /// Returns what to send instead of the honest `message`.
    pub(crate) fn corrupt(
        &mut self,
        message: Message,
        memory: &mut LiarState,
        rng: &mut Rng,
    ) -> Vec<Outgoing> {
        if self.silent {
            return Vec::new();
        }
        if let Some(forged) = self.forge(&message, rng) {
            return vec![Outgoing::Forged(forged)];
        }
        let corrupted = match self.lie {
            Lie::EarlyMarker => self.marker_first(message),
            Lie::Withholds
            | Lie::WithholdsAndCounts
            | Lie::NeverAnswers
            | Lie::Stalls
            | Lie::Truncates
            | Lie::NoMarker
            | Lie::DropsBatch
            | Lie::BadSignatures => self.corrupt_stream(message, rng),
            Lie::Drips => return Self::drip(message),
            Lie::LateMarker => return Self::late(message),
            Lie::FloodsKeepAlives => return Self::flood_keep_alives(message),
            Lie::NeverEnds => return self.never_ends(message),
            Lie::Garbage => return self.garbage(message, rng),
            _ => vec![message],
        };
        let mut outgoing = Vec::new();
        for message in corrupted {
            self.count(&message);
            for message in self.corrupt_marker(message, memory, rng) {
                outgoing.push(Outgoing::Message(message));
            }
        }
        outgoing
    }

    fn count(&mut self, message: &Message) {
        if let Message::Entries(entries) = message {
            self.sent += entries.entries.len() as u64;
            self.last = entries.entries.last().map(osier_core::WireEntry::hash);
        }
    }
}
