//! What ends the evidence of a provider's session or refresh, apart from a later session (`CMP-33`).

use osier_core::Instant;
use osier_policy::{Outcome, Phase, UNTRUSTED_MARKER_TTL};

use crate::{proof::Drained, topic::peers::peer::Peer};

/// Why the outcome of a provider's last session may no longer hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Invalidation {
    /// The provider is out of reach, or its log is no longer followed. It must be drained again after it returns.
    Lost,
    /// It is back. A session that has outlasted its absence must not keep the evidence from before it alive (`POL-202`).
    Returned { now: Instant },
    /// It has become trusted. Evidence from before counts unless it has expired (`POL-203`) or predates a sign of loss
    /// (`CMP-216`).
    Trusted {
        now: Instant,
        last_loss: Option<Instant>,
    },
    /// There is a sign that entries are missing (`CMP-216`).
    SignOfLoss { now: Instant, ask_at: Instant },
    /// The cache reaches further back than the session has compared.
    CacheDeepened,
    /// The circumstances have changed, so a failure and its backoff say nothing either.
    Obsolete,
}

impl Peer {
    /// Ends whatever `cause` voids of the outcome, and sets when the provider is asked again.
    pub(crate) fn invalidate(&mut self, cause: Invalidation) {
        match cause {
            Invalidation::Obsolete => {
                self.retrying = None;
                if self.session.is_none() {
                    self.ask_again_at(None);
                }
            }
            Invalidation::SignOfLoss { now, ask_at } if self.is_connected() => {
                self.resync(now, ask_at);
            }
            _ if self.proof().is_none() => {}
            Invalidation::Lost | Invalidation::SignOfLoss { .. } => self.outcome = Outcome::Lost,
            Invalidation::CacheDeepened => self.outcome = Outcome::Unasked,
            Invalidation::Returned { now } => {
                if let Some(session) = &mut self.session {
                    session.verifies = false;
                    session.is_quiet = false;
                    self.await_session(now, Phase::Hello);
                }
            }
            Invalidation::Trusted { now, last_loss } => {
                let is_old = |proof: &Drained| {
                    now > proof.ended.after(UNTRUSTED_MARKER_TTL) || Some(proof.began) < last_loss
                };
                if self.proof().is_some_and(is_old) {
                    self.ask_again_at(None);
                }
            }
        }
    }

    fn resync(&mut self, now: Instant, ask_at: Instant) {
        let due = self.retry_at.filter(|due| *due > now);
        match (&self.outcome, &self.session) {
            // It may have refused a verification, of which watchers were not told. They must not wait out that pause.
            (Outcome::Drained(_), None) => {
                self.ask_again_at(Some(due.map_or(ask_at, |due| due.min(ask_at))));
            }
            // Keep an existing deadline, or a stream of losses would postpone it forever.
            (Outcome::Unasked | Outcome::Streaming { .. }, None) => {
                self.ask_again_at(due.or(Some(ask_at)));
            }
            // Promote a running verification to a normal session, so that it can be hedged.
            (Outcome::Drained(_), Some(_)) => self.await_session(now, Phase::Sending),
            // A failed provider keeps its backoff and is not waited for.
            _ => {}
        }
    }

    fn ask_again_at(&mut self, at: Option<Instant>) {
        self.outcome = Outcome::Unasked;
        self.retry_at = at;
    }

    fn await_session(&mut self, now: Instant, phase: Phase) {
        self.outcome = Outcome::Streaming {
            since: now,
            last_progress: now,
            phase,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{at, drained};

    #[test]
    fn each_cause_ends_the_evidence_that_it_concerns() {
        let now = at(3);
        for (cause, survives) in [
            (Invalidation::Lost, false),
            (Invalidation::Obsolete, false),
            (Invalidation::CacheDeepened, false),
            (Invalidation::SignOfLoss { now, ask_at: now }, false),
            (
                Invalidation::Trusted {
                    now,
                    last_loss: Some(at(1)),
                },
                true,
            ),
            (
                Invalidation::Trusted {
                    now,
                    last_loss: Some(now),
                },
                false,
            ),
            (
                Invalidation::Trusted {
                    now: now.after(UNTRUSTED_MARKER_TTL),
                    last_loss: None,
                },
                false,
            ),
        ] {
            let mut peer = Peer::new(at(0));
            peer.conclude(Outcome::Drained(drained(at(2))));
            peer.invalidate(cause);
            assert_eq!(peer.proof().is_some(), survives, "{cause:?}");
        }
    }

    #[test]
    fn a_stream_of_losses_does_not_postpone_the_next_session() {
        let mut peer = Peer::new(at(0));
        for second in 1..4 {
            peer.invalidate(Invalidation::SignOfLoss {
                now: at(second),
                ask_at: at(second + 5),
            });
        }
        assert_eq!(peer.retry_at(), Some(at(6)));
    }
}
