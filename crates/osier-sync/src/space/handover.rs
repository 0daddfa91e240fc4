//! How a new sequencer takes over from one that is still there (`CLO-11`).
//!
//! The old one has confirmed entries, and the new one's cuts must keep them. So the old one *resigns*: it takes no
//! more entries and requests. The new one then drains it, and only then signs the term.
//!
//! The old one stores that record first, so it alone decides between the term and the end of its resignation. If the new one
//! stored it first and then went away, the old one would go on, and the term would later drop what it had recorded.
//!
//! It owns the takeover or the resignation. A node is in at most one of them, and each has a deadline.

use osier_core::{Instant, NodeId};
use osier_roster::{Exchange, Log, Position, Record, Refusal, Sequenced, Term};

use crate::{
    context::Context,
    input::SessionKey,
    limit::{RESIGNATION_LASTS, TAKEOVER_WAIT},
    space::{
        base::SpaceBase,
        context::{SpaceContext, sequencer},
        inbox::Submitter,
    },
    topic::{Topic, authority::roster::Freeze, closed::Directive},
};

#[derive(Debug, Default)]
pub(crate) struct Handovers {
    takeover: Option<Takeover>,
    resignation: Option<Resignation>,
}

/// The new sequencer's side.
#[derive(Debug)]
struct Takeover {
    from: Submitter,
    term: Term,
    stage: TakeoverStage,
    until: Instant,
}

#[derive(Debug)]
enum TakeoverStage {
    Unasked,
    Asked(SessionKey),
    Answered(SessionKey, Result<(), Refusal>),
    Draining(SessionKey, Instant),
}

/// The old sequencer's side.
#[derive(Debug)]
struct Resignation {
    /// The term's record comes in the stream that has asked.
    stream: SessionKey,
    is_answered: bool,
    until: Instant,
}

impl Handovers {
    pub(super) fn begin_takeover(&mut self, from: Submitter, term: Term, now: Instant) {
        debug_assert!(!self.is_under_way(), "a term is refused during a handover");
        self.takeover = Some(Takeover {
            from,
            term,
            stage: TakeoverStage::Unasked,
            until: now.after(TAKEOVER_WAIT),
        });
    }

    pub(super) fn on_resigned(&mut self, key: SessionKey, result: Result<(), Refusal>) {
        if let Some(takeover) = &mut self.takeover
            && matches!(takeover.stage, TakeoverStage::Asked(asked) if asked == key)
        {
            takeover.stage = TakeoverStage::Answered(key, result);
        }
    }

    pub(super) fn on_resign(
        &mut self,
        base: &SpaceBase,
        key: SessionKey,
        term: &Term,
        cx: &mut Context<'_>,
    ) {
        let (Some(stream), Some(log)) = (base.streams.get(key), base.log()) else {
            return;
        };
        if stream.peer() != term.draft().sequencer.node {
            return;
        }
        let resigns_in_other_stream = self
            .resignation
            .as_ref()
            .is_some_and(|earlier| earlier.stream != key && base.streams.contains(earlier.stream));
        match sequencer(log, cx).check_resignation(term) {
            Ok(()) if resigns_in_other_stream => {
                let answer = Exchange::Resigned(Err(Refusal::Busy));
                base.streams.send(key, answer, cx);
            }
            Ok(()) => {
                self.resignation = Some(Resignation {
                    stream: key,
                    is_answered: false,
                    until: cx.now.after(RESIGNATION_LASTS),
                });
            }
            Err(refusal) => base.streams.send(key, Exchange::Resigned(Err(refusal)), cx),
        }
    }

    /// Ends a resignation that no term has followed. Returns its stream, which must be closed before the term can still come.
    pub(super) fn expire_resignation(&mut self, now: Instant) -> Option<SessionKey> {
        let expired = self
            .resignation
            .take_if(|resignation| resignation.until <= now)?;
        Some(expired.stream)
    }

    /// Runs while no change is under way. Returns the refusal of a takeover that has failed.
    pub(super) fn advance(
        &mut self,
        base: &mut SpaceBase,
        sx: &mut SpaceContext<'_>,
    ) -> Option<(Submitter, Refusal)> {
        let old = base.log()?.roster().sequencer();
        self.resignation.take_if(|_| old != sx.cx.me);
        self.refuse_while_recovering(base, sx);
        if self.resignation.is_some() {
            base.set_freeze(
                Freeze {
                    is_total: true,
                    ..Freeze::default()
                },
                sx,
            );
        }
        if let Some(resignation) = &mut self.resignation
            && !resignation.is_answered
            && sx.all_are(base.topics().iter().copied(), Topic::has_settled_freeze)
        {
            resignation.is_answered = true;
            base.streams
                .send(resignation.stream, Exchange::Resigned(Ok(())), &mut sx.cx);
        }
        let mut takeover = self.takeover.take()?;
        match advance_takeover(base, &mut takeover, old, sx) {
            Ok(false) => self.takeover = Some(takeover),
            // No refusal may follow: the term can take effect even if this node hears no more of it.
            Ok(true) => {}
            Err(refusal) => return Some((takeover.from, refusal)),
        }
        None
    }

    /// Only this node knows that it has lost entries. Its successor would report "complete" without them, and no loss.
    fn refuse_while_recovering(&mut self, base: &mut SpaceBase, sx: &mut SpaceContext<'_>) {
        let Some(Resignation {
            stream: key,
            is_answered: false,
            ..
        }) = self.resignation
        else {
            return;
        };
        let topics = base.topics().iter().copied();
        if !sx.all_are(topics, |topic| !topic.has_lost_entries()) {
            self.resignation = None;
            let answer = Exchange::Resigned(Err(Refusal::Incomplete));
            base.streams.send(key, answer, &mut sx.cx);
        }
    }

    pub(super) fn deadlines(&self) -> impl Iterator<Item = Instant> {
        let takeover = self.takeover.as_ref().map(|takeover| takeover.until);
        let resignation = self
            .resignation
            .as_ref()
            .map(|resignation| resignation.until);
        takeover.into_iter().chain(resignation)
    }

    pub(super) const fn is_under_way(&self) -> bool {
        self.takeover.is_some() || self.resignation.is_some()
    }

    pub(super) const fn has_resigned(&self) -> bool {
        self.resignation.is_some()
    }

    pub(super) fn assert_invariants(&self) {
        assert!(
            self.takeover.is_none() || self.resignation.is_none(),
            "a node is on one side of a handover"
        );
    }
}

/// The term that this node has signed in a takeover, if a peer's position shows that it has taken effect.
pub(super) fn own_term_at<'p>(position: &'p Position, log: &Log, me: NodeId) -> Option<&'p Record> {
    let term = position.terms().last()?;
    (term.signer() == me && term.prev() == Some(log.roster().head())).then_some(term)
}

/// Returns whether the old sequencer is drained, and has been sent the term's record.
fn advance_takeover(
    base: &SpaceBase,
    takeover: &mut Takeover,
    old: NodeId,
    sx: &mut SpaceContext<'_>,
) -> Result<bool, Refusal> {
    let now = sx.cx.now;
    if takeover.until <= now {
        return Err(Refusal::NotHandedOver);
    }
    match &takeover.stage {
        TakeoverStage::Unasked => {
            if let Some(key) = base.streams.level_stream(old) {
                base.streams
                    .send(key, Exchange::Resign(takeover.term.clone()), &mut sx.cx);
                takeover.stage = TakeoverStage::Asked(key);
            }
        }
        // It may have restarted, and forgotten that it has resigned.
        TakeoverStage::Asked(key)
        | TakeoverStage::Answered(key, _)
        | TakeoverStage::Draining(key, _)
            if !base.streams.contains(*key) =>
        {
            return Err(Refusal::NotHandedOver);
        }
        TakeoverStage::Asked(_) => {}
        TakeoverStage::Answered(_, Err(refusal)) => return Err(refusal.clone()),
        TakeoverStage::Answered(key, Ok(())) => {
            takeover.stage = TakeoverStage::Draining(*key, now);
            base.direct_all(&Directive::Resync, sx);
            // A space without topics has no further event to wait for.
            return advance_takeover(base, takeover, old, sx);
        }
        TakeoverStage::Draining(key, since) => {
            let log = base.log().ok_or(Refusal::NotHandedOver)?;
            let listed = log.roster().topics().keys().copied();
            if sx.all_are(listed, |topic| topic.has_drained_since(old, *since)) {
                let (Sequenced::New(record) | Sequenced::Known(record)) =
                    sequencer(log, &sx.cx).begin_term(&takeover.term)?;
                let message = Exchange::Records {
                    records: vec![record],
                    is_last: true,
                };
                base.streams.send(*key, message, &mut sx.cx);
                return Ok(true);
            }
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use osier_roster::Position;

    use super::*;
    use crate::{
        fixture::{Fixture, MEMBER, OWNER, at, founded, node, term},
        space::streams::{Opener, Stream},
    };

    #[test]
    fn a_resignation_counts_only_while_its_stream_is_open() {
        for stays_open in [true, false] {
            let (mut fixture, log, key) = (Fixture::closed(), founded(), SessionKey(1));
            let mut handovers = Handovers::default();
            let from = Submitter {
                stream: None,
                id: 1,
            };
            handovers.begin_takeover(from, term(MEMBER, Some(&log)), at(1));
            let mut stream = Stream::new(node(OWNER), Opener::Own(None), Some(&log), at(1));
            stream.set_position(Position::default());
            let mut base = SpaceBase::new(fixture.setup.ticket.clone(), Some(log.into()));
            base.streams.insert(key, stream);
            let sx = &mut SpaceContext {
                cx: fixture.cx(),
                topics: &mut BTreeMap::new(),
            };
            assert!(handovers.advance(&mut base, sx).is_none());
            assert!(base.inbox.is_empty());

            handovers.on_resigned(key, Ok(()));
            if !stays_open {
                base.streams.remove(key);
            }
            assert_eq!(handovers.advance(&mut base, sx).is_none(), stays_open);

            // The old sequencer stores the term first.
            assert!(base.inbox.is_empty());
            let is_sent = fixture.take_outputs().iter().any(|output| {
                matches!(output, crate::Output::Exchange { message, .. }
                    if matches!(**message, Exchange::Records { .. }))
            });
            assert_eq!(is_sent, stays_open);
        }
    }
}
