//! How the sequencer answers a request or a term (`ROS-20`, `CLO-10`).

use osier_core::{Duration, Instant, NodeId, TopicId};
use osier_roster::{
    Change, Halt, Handover, Log, Record, Refusal, Request, Sequenced, Sequencer, Staged,
    Submission, Term,
};

use super::{
    CAN_SEQUENCE, Space, SpaceContext,
    inbox::{Effects, Item},
};
use crate::{
    chains::ChainEnds,
    context::Context,
    limit::EXPIRY_CHECK_MAX,
    topic::{Topic, closed::Directive},
};

/// What has been done for a submission since it first came up.
#[derive(Debug)]
pub(super) enum Preparation {
    None,
    /// The chains were read, and their devices are frozen.
    Cuts(ChainEnds),
    /// The former sequencer has resigned, and was drained.
    Drained,
    /// The owner has sent the side of a fork that its term continues.
    Branch(Vec<Record>),
}

#[derive(Debug)]
pub(super) enum Decision {
    /// It is a retry.
    Known,
    Append(Vec<Record>),
    /// These chains must be read first.
    Cut(Request, Vec<(TopicId, NodeId)>),
    /// The present sequencer must be drained first.
    TakeOver(Term),
}

impl Space {
    pub(super) fn decide(
        &self,
        log: Option<&Log>,
        (submission, preparation): (&Submission, Preparation),
        effects: &mut Effects,
        sx: &SpaceContext<'_>,
    ) -> Result<Decision, Refusal> {
        let me = sx.cx.me;
        if !CAN_SEQUENCE || !sx.all_are([sx.cx.topic], |control| control.acts_as_archive(me)) {
            return Err(Refusal::NotSequencer(me));
        }
        match (submission, log) {
            (Submission::Term(term, _), None) => self.found(term, effects, &sx.cx),
            (Submission::Request(_), None) => Err(Refusal::NotSequencer(me)),
            (Submission::Request(request), Some(log)) => {
                self.decide_request(log, (request, preparation), effects, sx)
            }
            (Submission::Term(term, handover), Some(log)) => {
                self.decide_term(log, (term, *handover, preparation), effects, sx)
            }
        }
    }

    fn found(
        &self,
        term: &Term,
        effects: &mut Effects,
        cx: &Context<'_>,
    ) -> Result<Decision, Refusal> {
        let record = Record::of_term(cx.secret, term.clone());
        if record.hash() != self.first_record() || Log::found(record.clone()).is_err() {
            return Err(Refusal::NotSequencer(cx.me));
        }
        effects.created.push(cx.topic);
        effects.directives.push((cx.topic, Directive::Found));
        Ok(Decision::Append(vec![record]))
    }

    fn decide_request(
        &self,
        log: &Log,
        (request, preparation): (&Request, Preparation),
        effects: &mut Effects,
        sx: &SpaceContext<'_>,
    ) -> Result<Decision, Refusal> {
        let sequencer = sequencer(log, &sx.cx);
        let ends = match preparation {
            Preparation::Cuts(ends) => ends,
            Preparation::None | Preparation::Drained | Preparation::Branch(_) => ChainEnds::new(),
        };
        let end_of = |topic, device| ends.get(&(topic, device)).copied().flatten();
        let sequenced = sequencer.sequence(request, &end_of);
        if matches!(sequenced, Ok(Sequenced::Known(_))) {
            return Ok(Decision::Known);
        }
        // Any other refusal may be due to the records that a restore has lost.
        if !matches!(sequenced, Err(Refusal::NotSequencer(_) | Refusal::Forked)) {
            self.require_office(log, sx)?;
        }
        let (Sequenced::New(record) | Sequenced::Known(record)) = sequenced?;
        let writers = sequencer.writers_ended_by(request);
        if writers.iter().any(|writer| !ends.contains_key(writer)) {
            require_complete(writers.iter().map(|(topic, _)| *topic), sx)?;
            return Ok(Decision::Cut(request.clone(), writers));
        }
        effects
            .cut_devices
            .extend(writers.iter().map(|(_, device)| *device));
        if let (Change::CreateTopic(topic), Some(maker)) =
            (request.change(), log.roster().member_of(request.signer()))
        {
            effects.created.push(topic.id(self.first_record(), maker));
        }
        Ok(Decision::Append(vec![record]))
    }

    fn decide_term(
        &self,
        log: &Log,
        (term, handover, preparation): (&Term, Handover, Preparation),
        effects: &mut Effects,
        sx: &SpaceContext<'_>,
    ) -> Result<Decision, Refusal> {
        let sequencer = sequencer(log, &sx.cx);
        let is_drained = matches!(preparation, Preparation::Drained);
        let records = match preparation {
            Preparation::Branch(branch) if handover == Handover::Skipped => {
                sequencer.begin_term_on(branch, term)?
            }
            _ => match sequencer.begin_term(term)? {
                Sequenced::New(record) => vec![record],
                Sequenced::Known(_) => return Ok(Decision::Known),
            },
        };
        if self.takeover.is_some() || self.resignation.is_some() {
            return Err(Refusal::Busy);
        }
        let control = sx.cx.topic;
        let topics = || log.roster().topics().keys().copied().chain([control]);
        match handover {
            Handover::Drained if log.roster().sequencer() == sx.cx.me => {
                require_complete([control], sx)?;
            }
            Handover::Drained if is_drained => {}
            Handover::Drained => {
                // The old sequencer takes no entries meanwhile, so the bulk must be here already.
                if !sx.all_are(topics(), Topic::has_everything) {
                    return Err(Refusal::Busy);
                }
                return Ok(Decision::TakeOver(term.clone()));
            }
            Handover::Skipped => effects.directives.push((control, Directive::Declare)),
            Handover::DeclaredLost => {
                if !sx.all_are(topics(), |_| true) {
                    return Err(Refusal::Busy);
                }
                effects
                    .directives
                    .extend(topics().map(|topic| (topic, Directive::Declare)));
            }
        }
        Ok(Decision::Append(records))
    }

    /// A sequencer that may have lost records would sign a second one for their position.
    fn require_office(&self, log: &Log, sx: &SpaceContext<'_>) -> Result<(), Refusal> {
        if self.resignation.is_some() || log.halt() == Some(Halt::Superseded) {
            return Err(Refusal::Busy);
        }
        require_complete([sx.cx.topic], sx)
    }

    pub(super) fn queue_expiry(&mut self, sx: &SpaceContext<'_>) {
        let is_due = self.next_expiry(&sx.cx).is_some_and(|at| at <= sx.cx.now);
        if is_due
            && self
                .log
                .as_ref()
                .is_some_and(|log| self.require_office(log, sx).is_ok())
        {
            self.inbox.push_back(Item::Expiry);
        }
    }

    pub(super) fn record_expiry(staged: &mut Staged<'_>, cx: &Context<'_>) {
        if let Some(record) = staged.log().and_then(|log| sequencer(log, cx).expire()) {
            let appended = staged.offer(&[record]);
            assert!(appended.is_ok(), "a sequencer writes only valid records");
        }
    }

    /// When to look whether a link has expired, if this node is the sequencer.
    pub(super) fn next_expiry(&self, cx: &Context<'_>) -> Option<Instant> {
        let log = self.log.as_ref()?;
        if log.roster().sequencer() != cx.me || log.fork().is_some() || self.is_stopping {
            return None;
        }
        let lifetimes = log
            .roster()
            .links()
            .values()
            .filter_map(|link| link.lifetime.as_ref());
        let waits = lifetimes.map(|lifetime| {
            let left_ms = lifetime.end.as_millis().saturating_sub(cx.wall.as_millis());
            if lifetime.contains(&cx.wall) {
                left_ms
            } else {
                0
            }
        });
        let wait = Duration::from_millis(waits.min()?.min(EXPIRY_CHECK_MAX.as_millis()));
        Some(cx.now.after(wait).max(self.expiry_paused_until))
    }
}

pub(super) const fn sequencer<'a>(log: &'a Log, cx: &Context<'a>) -> Sequencer<'a> {
    Sequencer {
        log,
        secret: cx.secret,
        now: cx.wall,
    }
}

/// A cut made from part of a topic would withdraw entries that were confirmed.
fn require_complete(
    topics: impl IntoIterator<Item = TopicId>,
    sx: &SpaceContext<'_>,
) -> Result<(), Refusal> {
    for id in topics {
        // A new topic is opened a moment after its record.
        let topic = sx.topics.get(&id).ok_or(Refusal::Busy)?;
        if !topic.vouches_for_itself(sx.cx.me) {
            return Err(Refusal::Incomplete);
        }
    }
    Ok(())
}
