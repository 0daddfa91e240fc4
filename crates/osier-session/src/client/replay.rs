//! Where the session of a replay node departs from an ordinary one (`SES-30`).

use osier_core::{Instant, SetSum};

use super::{ClientSession, ClientState, check_mode, receive::Finding};
use crate::{
    fault::Fault,
    limit::HEADS_MAX,
    message::{Heads, HelloAck, Message, Mode},
    output::ClientEnd,
    replay::{ReplayNext, ReplayStep, Survey, SurveyAction},
    version::CAPABILITY_ALL_TIPS,
};

impl ClientSession {
    /// Handles a message that the step treats in its own way. Returns `false` for any other.
    pub(super) fn on_replay_message(
        &mut self,
        message: &Message,
        now: Instant,
    ) -> Result<bool, Fault> {
        // A survey is never granted: it has no entries to report, and no marker to verify.
        if let Some(survey) = &mut self.survey {
            match survey.on_message(message, &*self.view)? {
                SurveyAction::Wait => {}
                SurveyAction::Send(frame) => self.channel.send(Message::Range(frame), now),
                SurveyAction::End(next) => self.end(ClientEnd::Replay(next)),
            }
            return Ok(true);
        }
        match (self.replay, &mut self.state, message) {
            (Some(step), ClientState::Asked, Message::HelloAck(ack)) => {
                self.on_replay_ack(step, ack)
            }
            (Some(ReplayStep::Fetch { .. }), ClientState::Granted(granted), Message::Heads(_))
                if matches!(granted.finding, Finding::HeadsAwaited) =>
            {
                // Real heads would add up, and the provider would send whole chains (`SES-7`).
                // Without any, it sends every tip and control record below the floor (`SES-209`).
                granted.finding = Finding::HeadsAnswered;
                let none = Heads {
                    heads: Vec::new(),
                    surplus: SetSum::EMPTY,
                };
                self.channel.send(Message::Heads(none), now);
                Ok(true)
            }
            _ => Ok(false),
        }
    }

    fn on_replay_ack(&mut self, step: ReplayStep, ack: &HelloAck) -> Result<bool, Fault> {
        self.config
            .check_ack(ack, matches!(step, ReplayStep::Survey(_)))?;
        check_mode(&self.stated, ack, self.config.token.is_some())?;
        match step {
            ReplayStep::Guarded(keep) if keep.is_exceeded(ack, &*self.view)? => {
                self.end(ClientEnd::Replay(ReplayNext::Survey));
            }
            ReplayStep::Guarded(_) | ReplayStep::Fetch { .. } => return Ok(false),
            ReplayStep::Survey(request) => {
                // Without heads, an earlier release would send no tips and no control records.
                let sends_tips =
                    ack.version == CAPABILITY_ALL_TIPS || ack.summary.authors <= HEADS_MAX as u64;
                if sends_tips
                    && ack.mode == Mode::Ranges
                    && request.keep.is_exceeded(ack, &*self.view)?
                {
                    let survey = Survey::new(request, ack, &self.config, &*self.view)?;
                    self.survey = Some(Box::new(survey));
                } else {
                    self.end(ClientEnd::Replay(ReplayNext::Ordinary));
                }
            }
        }
        Ok(true)
    }

    /// Whether this is a fetch whose entries are all durable. Its marker is not verified, because
    /// it answers a summary that is not this node's.
    pub(super) fn has_fetched(&self) -> bool {
        matches!(self.replay, Some(ReplayStep::Fetch { .. }))
            && self
                .granted()
                .is_some_and(|granted| granted.parked.is_some() && granted.intake.is_settled())
    }
}
