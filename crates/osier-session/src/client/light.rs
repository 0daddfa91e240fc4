//! Where the session of a replay node departs from an ordinary one (`SES-30`).

use osier_core::{Instant, SetSum};

use super::{ClientSession, ClientState, check_mode, receive::Finding};
use crate::{
    fault::Fault,
    light::{LightNext, LightStep, Survey, SurveyAction},
    message::{Heads, HelloAck, Message, Mode},
    output::ClientEnd,
};

impl ClientSession {
    /// Handles a message that the step treats in its own way. Returns `false` for any other.
    pub(super) fn on_light_message(
        &mut self,
        message: &Message,
        now: Instant,
    ) -> Result<bool, Fault> {
        // A survey is never granted: it has no entries to report, and no marker to verify.
        if let Some(survey) = &mut self.survey {
            match survey.on_message(message, &*self.view)? {
                SurveyAction::Wait => {}
                SurveyAction::Send(frame) => self.channel.send(Message::Range(frame), now),
                SurveyAction::End(next) => self.end(ClientEnd::Light(next)),
            }
            return Ok(true);
        }
        match (self.light, &mut self.state, message) {
            (Some(step), ClientState::Asked, Message::HelloAck(ack)) => {
                self.on_light_ack(step, ack)
            }
            (Some(LightStep::Fetch { .. }), ClientState::Granted(granted), Message::Heads(_))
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

    fn on_light_ack(&mut self, step: LightStep, ack: &HelloAck) -> Result<bool, Fault> {
        self.config.check_ack(ack)?;
        check_mode(&self.stated, ack, self.config.token.is_some())?;
        match step {
            LightStep::Guarded(keep) if keep.is_exceeded(ack, &*self.view)? => {
                self.end(ClientEnd::Light(LightNext::Survey));
            }
            LightStep::Guarded(_) | LightStep::Fetch { .. } => return Ok(false),
            LightStep::Survey(request) => {
                if ack.mode == Mode::Ranges && request.keep.is_exceeded(ack, &*self.view)? {
                    let survey = Survey::new(request, ack, &self.config, &*self.view)?;
                    self.survey = Some(Box::new(survey));
                } else {
                    self.end(ClientEnd::Light(LightNext::Ordinary));
                }
            }
        }
        Ok(true)
    }

    /// Whether this is a fetch whose entries are all durable. Its marker is not verified, because
    /// it answers a summary that is not this node's.
    pub(super) fn has_fetched(&self) -> bool {
        matches!(self.light, Some(LightStep::Fetch { .. }))
            && self
                .granted()
                .is_some_and(|granted| granted.parked.is_some() && granted.intake.is_settled())
    }
}
