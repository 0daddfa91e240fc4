//! The steps by which an owner replaces a lost sequencer (`CLO-11`).

use std::time::Duration;

use osier_core::NodeSecret;
use osier_roster::{Handover, Server};
use osier_status::{ProviderOutcome, TopicState};

use crate::space::RosterCommand;

/// How long the members in reach have to bring a new server what they hold, before the rest is declared lost. What
/// comes later still counts, but a reader may have seen a proven window without it.
const GATHERING: Duration = Duration::from_secs(5);

/// The longest that it lasts while this node itself is still uploading.
const GATHERING_MAX: Duration = Duration::from_secs(30);

const GATHERING_POLL: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub struct Replacement {
    owner_key: NodeSecret,
    server: Server,
    stage: Stage,
}

/// A step that fails ends the replacement.
#[derive(Debug)]
pub enum ReplacementStep {
    /// Have the new server open the space.
    Host,
    Command(Box<RosterCommand>),
    /// Join with the recovery link, unless this node [has joined](crate::has_joined), and open the listed topics.
    Join,
    /// Wait, then pass the state of each listed topic to [`Replacement::observe`].
    Wait(Duration),
}

#[derive(Debug, Clone, Copy)]
enum Stage {
    New,
    Hosted,
    Named,
    Joined,
    Gathering { until: Duration, is_uploading: bool },
    Upgraded,
    Declared,
}

impl Replacement {
    pub const fn new(owner_key: NodeSecret, server: Server) -> Self {
        Self {
            owner_key,
            server,
            stage: Stage::New,
        }
    }

    /// The step that follows a successful one. `elapsed` counts from any fixed moment.
    pub fn next(&mut self, elapsed: Duration) -> Option<ReplacementStep> {
        let gathering = |until| Stage::Gathering {
            until,
            is_uploading: false,
        };
        let (step, stage) = match self.stage {
            Stage::New => (ReplacementStep::Host, Stage::Hosted),
            Stage::Hosted => (self.term(Handover::Skipped), Stage::Named),
            Stage::Named => (ReplacementStep::Join, Stage::Joined),
            Stage::Joined => (
                ReplacementStep::Wait(GATHERING),
                gathering(elapsed + GATHERING_MAX),
            ),
            Stage::Gathering {
                until,
                is_uploading,
            } if is_uploading && elapsed < until => {
                (ReplacementStep::Wait(GATHERING_POLL), gathering(until))
            }
            // Members of release 0.3.0 have brought what they could. The term that follows halts them.
            Stage::Gathering { .. } => (
                ReplacementStep::Command(Box::new(RosterCommand::UPGRADE)),
                Stage::Upgraded,
            ),
            Stage::Upgraded => (self.term(Handover::DeclaredLost), Stage::Declared),
            Stage::Declared => return None,
        };
        self.stage = stage;
        Some(step)
    }

    pub fn observe(&mut self, topic: &TopicState) {
        if let Stage::Gathering { is_uploading, .. } = &mut self.stage {
            *is_uploading |= topic.providers.iter().any(|provider| {
                provider.node == self.server.node
                    && provider.outcome_kind == ProviderOutcome::Streaming
            });
        }
    }

    fn term(&self, handover: Handover) -> ReplacementStep {
        let command =
            RosterCommand::name_sequencer(self.owner_key.clone(), self.server.clone(), handover);
        ReplacementStep::Command(Box::new(command))
    }
}
