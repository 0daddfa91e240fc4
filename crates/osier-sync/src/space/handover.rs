//! How a new sequencer takes over from one that is still there (`CLO-11`).
//!
//! The old one has confirmed entries, and the new one's cuts must keep them. So the old one *resigns*: it takes no
//! more entries and requests. The new one then drains it, and only then signs the term.

use osier_core::{Instant, NodeId};
use osier_roster::{Exchange, Handover, Refusal, Submission, Term};

use super::{
    Space, SpaceContext,
    inbox::{Item, Submitter},
    office::{Preparation, sequencer},
};
use crate::{
    context::Context,
    input::SessionKey,
    limit::{RESIGNATION_LASTS, TAKEOVER_WAIT},
    topic::{Topic, closed::Directive},
};

/// The new sequencer's side.
#[derive(Debug)]
pub(super) struct Takeover {
    from: Submitter,
    term: Term,
    stage: Stage,
    until: Instant,
}

#[derive(Debug)]
enum Stage {
    Unasked,
    Asked(SessionKey),
    Answered(SessionKey, Result<(), Refusal>),
    Draining(SessionKey, Instant),
}

/// The old sequencer's side.
#[derive(Debug)]
pub(super) struct Resignation {
    /// The stream that waits for the answer.
    unanswered: Option<SessionKey>,
    until: Instant,
}

impl Space {
    pub(super) fn begin_takeover(&mut self, from: Submitter, term: Term, now: Instant) {
        self.takeover = Some(Takeover {
            from,
            term,
            stage: Stage::Unasked,
            until: now.after(TAKEOVER_WAIT),
        });
    }

    pub(super) fn on_resigned(&mut self, key: SessionKey, result: Result<(), Refusal>) {
        if let Some(takeover) = &mut self.takeover
            && matches!(takeover.stage, Stage::Asked(asked) if asked == key)
        {
            takeover.stage = Stage::Answered(key, result);
        }
    }

    pub(super) fn on_resign(&mut self, key: SessionKey, term: &Term, cx: &mut Context<'_>) {
        let (Some(stream), Some(log)) = (self.streams.get(&key), &self.log) else {
            return;
        };
        if stream.peer != term.draft().sequencer.node {
            return;
        }
        match sequencer(log, cx).check_resignation(term) {
            Ok(()) => {
                self.resignation = Some(Resignation {
                    unanswered: Some(key),
                    until: cx.now.after(RESIGNATION_LASTS),
                });
            }
            Err(refusal) => self.send(key, Exchange::Resigned(Err(refusal)), cx),
        }
    }

    pub(super) fn advance_handover(&mut self, sx: &mut SpaceContext<'_>) {
        let Some(old) = self.log.as_ref().map(|log| log.roster().sequencer()) else {
            return;
        };
        let now = sx.cx.now;
        self.resignation
            .take_if(|resignation| resignation.until <= now || old != sx.cx.me);
        if self.resignation.is_some() {
            self.update_freeze(sx);
        }
        if let Some(resignation) = &mut self.resignation
            && resignation.unanswered.is_some()
            && sx.all_are(self.topics.iter().copied(), Topic::has_settled_freeze)
            && let Some(key) = resignation.unanswered.take()
        {
            self.send(key, Exchange::Resigned(Ok(())), &mut sx.cx);
        }
        let Some(mut takeover) = self.takeover.take() else {
            return;
        };
        match self.advance_takeover(&mut takeover, old, sx) {
            Ok(false) => self.takeover = Some(takeover),
            Ok(true) => {
                let submission = Box::new(Submission::Term(takeover.term, Handover::Drained));
                self.inbox.push_back(Item::Submission(
                    takeover.from,
                    submission,
                    Preparation::Drained,
                ));
            }
            Err(refusal) => self.refuse(takeover.from, refusal, &mut sx.cx),
        }
    }

    /// Returns whether the old sequencer is drained.
    fn advance_takeover(
        &self,
        takeover: &mut Takeover,
        old: NodeId,
        sx: &mut SpaceContext<'_>,
    ) -> Result<bool, Refusal> {
        let now = sx.cx.now;
        if takeover.until <= now {
            return Err(Refusal::NotHandedOver);
        }
        match &takeover.stage {
            Stage::Unasked => {
                if let Some(key) = self.level_stream(old) {
                    self.send(key, Exchange::Resign(takeover.term.clone()), &mut sx.cx);
                    takeover.stage = Stage::Asked(key);
                }
            }
            // It may have restarted, and forgotten that it has resigned.
            Stage::Asked(key) | Stage::Answered(key, _) | Stage::Draining(key, _)
                if !self.streams.contains_key(key) =>
            {
                return Err(Refusal::NotHandedOver);
            }
            Stage::Asked(_) => {}
            Stage::Answered(_, Err(refusal)) => return Err(refusal.clone()),
            Stage::Answered(key, Ok(())) => {
                takeover.stage = Stage::Draining(*key, now);
                self.direct_all(&Directive::Resync, sx);
                // A space without topics has no further event to wait for.
                return self.advance_takeover(takeover, old, sx);
            }
            Stage::Draining(_, since) => {
                let listed = self.log.iter().flat_map(|log| log.roster().topics().keys());
                return Ok(sx.all_are(listed.copied(), |topic| {
                    topic.has_drained_since(old, *since)
                }));
            }
        }
        Ok(false)
    }

    pub(super) fn handover_deadlines(&self) -> impl Iterator<Item = Instant> {
        let takeover = self.takeover.as_ref().map(|takeover| takeover.until);
        let resignation = self
            .resignation
            .as_ref()
            .map(|resignation| resignation.until);
        takeover.into_iter().chain(resignation)
    }
}
