//! One peer of a topic: whether it can be reached, the session that this node has open with it, and
//! what that came to.

use osier_core::{Bucket, Instant, Role, SessionId, Timestamp};
use osier_policy::{Backoff, Outcome, UNTRUSTED_MARKER_KEPT};
use osier_proto::{Evidence, Gossip, GossipMessage, Summary};

use super::{compare::Comparison, outbound::OutboundSession};
use crate::{input::BatchId, proof::Drained, sequence::Latest};

/// Whether sessions reach a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Link {
    /// Not tried since the topic was opened.
    Untried,
    /// The last session was answered, and the connection has not closed since.
    Up,
    /// The last try failed, or the connection has closed.
    Down {
        /// Whether watchers know that it cannot be reached: further tries are no news.
        told: bool,
    },
}

/// What a session with a provider is at.
#[derive(Debug)]
pub(crate) enum Stage {
    /// Asked for; no answer yet.
    Dialing {
        /// Whether a token was shown.
        with_token: bool,
    },
    /// Granted.
    Streaming(Granted),
    /// Drained, and over once this batch is durable: watchers see entries before the evidence for
    /// them (`CMP-30`).
    Settling(Granted, BatchId, Box<Evidence>),
}

/// What a provider said when it granted a session.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Granted {
    /// Its name for the session.
    pub(crate) session: SessionId,
    /// What its snapshot holds.
    pub(crate) snapshot: Summary,
    /// Whether it keeps everything, and has it from the beginning.
    pub(crate) keeps_all: bool,
}

/// How far the present or last session got, for people.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct SessionProgress {
    pub(crate) session: Option<SessionId>,
    pub(crate) received: u64,
    pub(crate) expected: Option<u64>,
}

/// A peer, trusted or not.
#[derive(Debug)]
pub(crate) struct Peer {
    /// Where it may be, in text form, the address that worked last first.
    pub(crate) addresses: Vec<String>,
    /// When it was last reached, by the wall clock, by this node or by whoever told of it.
    pub(crate) reached: Timestamp,
    /// [`Peer::reached`] as it is on disk.
    pub(crate) reached_kept: Timestamp,
    /// Of an archive that is away: until when this node is known to have held all that it held
    /// (`POL-5`).
    pub(crate) in_sync_until: Option<Timestamp>,
    /// Whether it was known before the topic was opened, and has not been compared with since: it
    /// may have accepted entries meanwhile.
    pub(crate) may_have_news: bool,
    /// Whether it is a gossip neighbour.
    pub(crate) neighbor: bool,
    pub(crate) link: Link,
    pub(crate) outcome: Outcome<Drained>,
    /// Since when it is asked without an answer: sessions that give way to its own and are opened
    /// again do not put off its deadline (`POL-17`).
    pub(crate) unanswered: Option<Instant>,
    /// The session that this node has open with it as client.
    pub(crate) session: Option<OutboundSession>,
    pub(crate) progress: SessionProgress,
    /// The role that it says it has.
    pub(crate) role_said: Role,
    /// Its last word on what it holds, and on its role.
    said: [Latest; 2],
    pub(crate) backoff: Backoff,
    /// Not to be asked before this.
    pub(crate) retry_at: Option<Instant>,
    pub(crate) comparison: Comparison,
    /// How much of its share of ephemeral items is used.
    pub(crate) ephemeral: Bucket,
    /// When it was last heard of; the peer unheard of for longest is forgotten first.
    pub(crate) heard: Instant,
}

impl Peer {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            addresses: Vec::new(),
            reached: Timestamp::default(),
            reached_kept: Timestamp::default(),
            in_sync_until: None,
            may_have_news: false,
            neighbor: false,
            link: Link::Untried,
            outcome: Outcome::Unasked,
            unanswered: None,
            session: None,
            progress: SessionProgress::default(),
            role_said: Role::Peer,
            said: [Latest::default(); 2],
            backoff: Backoff::new(),
            retry_at: None,
            comparison: Comparison::new(now),
            ephemeral: Bucket::default(),
            heard: now,
        }
    }

    /// The proof of its last session, while it stands.
    pub(crate) fn proof(&self) -> Option<&Drained> {
        match &self.outcome {
            Outcome::Drained(proof) => Some(proof),
            _ => None,
        }
    }

    /// Whether this node holds everything that the peer is known to hold.
    pub(crate) fn is_in_sync(&self) -> bool {
        self.in_sync_until.is_some() || self.comparison.in_sync && self.comparison.claim.is_none()
    }

    /// A marker whose signer was not trusted is kept for a while only (`POL-2`), and not over a
    /// reason to be behind (`CMP-33`): after that it is as if the peer had not been asked.
    pub(crate) fn drop_old_marker(&mut self, now: Instant, doubted: Option<Instant>) {
        let is_old = self.proof().is_some_and(|proof| {
            now > proof.ended.after(UNTRUSTED_MARKER_KEPT)
                || doubted.is_some_and(|doubted| proof.began < doubted)
        });
        if is_old {
            self.outcome = Outcome::Unasked;
            self.retry_at = None;
        }
    }

    /// Whether a gossip message is an old one of this signer: it has said something later since, of
    /// what passes (`GOS-4`). Entries prove themselves, and what is of the moment has a rate.
    pub(crate) fn has_said_since(&mut self, message: &GossipMessage, now: Instant) -> bool {
        let [holdings, role] = &mut self.said;
        let latest = match message.body {
            Gossip::Watermark(_) | Gossip::Announce { .. } => holdings,
            Gossip::Provider { .. } => role,
            Gossip::Live(_) | Gossip::Ephemeral { .. } => return false,
        };
        !latest.takes(message.sequence, now)
    }

    /// The peer may have restarted, with another clock: reset its sequence filter.
    pub(crate) fn reset_sequences(&mut self) {
        self.said = [Latest::default(); 2];
    }

    /// Whether it can be reached as far as is known. A peer that has not been tried counts until
    /// its deadline says otherwise; one that was lost counts again when it answers, not when it is
    /// dialed: what is synced must not be taken back for each try.
    pub(crate) fn is_connected(&self) -> bool {
        self.neighbor || !matches!(self.link, Link::Down { .. })
    }

    /// Whether it has been reached and not lost since.
    pub(crate) fn is_reached(&self) -> bool {
        self.neighbor || self.link == Link::Up
    }

    /// It cannot be reached: what it vouched for does not stand, nor when it comes back.
    pub(crate) fn invalidate_evidence(&mut self) {
        if self.proof().is_some() {
            self.outcome = Outcome::Lost;
        }
    }

    /// Whether it may be asked now.
    pub(crate) fn may_ask(&self, now: Instant) -> bool {
        self.session.is_none() && self.retry_at.is_none_or(|at| at <= now)
    }

    /// Whether a session with it is open, and it has not fallen silent.
    pub(crate) fn is_answering(&self) -> bool {
        self.session.is_some() && !matches!(self.outcome, Outcome::Silent { .. })
    }

    /// Forgets how the last session ended and any backoff, unless a session is open.
    pub(crate) fn ask_afresh(&mut self) {
        if self.session.is_none() {
            self.outcome = Outcome::Unasked;
            self.retry_at = None;
        }
    }
}
