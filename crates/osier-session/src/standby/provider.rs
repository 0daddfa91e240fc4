//! The archive's side. The engine compares the tags, since it has all that they stand for, so this reads no store.

use osier_core::{Instant, NodeId, NodeSecret, RequestId, Signed};

use super::{StandbyMarker, StandbyNews, TopicDigest};
use crate::{
    channel::Channel,
    fault::{Fault, Violation},
    limit::STANDBY_TOPICS_MAX,
    liveness::Moved,
    marker::FailureReason,
    message::{Hello, Message, Refuse, RefuseReason},
    output::{ProviderEnd, SessionOutput},
    provider::ProviderConfig,
    session::{Interruption, Session},
};

/// Serves one standby, until either side closes it.
pub struct StandbyProvider {
    me: NodeSecret,
    client: NodeId,
    request: RequestId,
    state: State,
    channel: Channel,
}

#[derive(PartialEq, Eq)]
enum State {
    Opened,
    Asked,
    Over,
}

impl StandbyProvider {
    /// Checks the client's proof, or returns the refusal to send.
    pub fn accept(config: ProviderConfig, hello: &Hello, now: Instant) -> Result<Self, Refuse> {
        config.require_proof(hello)?;
        Ok(Self {
            me: config.me,
            client: config.client,
            request: hello.request,
            state: State::Opened,
            channel: Channel::new(now),
        })
    }

    fn on_message(&mut self, message: Message) -> Result<(), Fault> {
        match (&self.state, message) {
            (State::Opened, Message::Standby(standby)) => {
                if standby.tags.len() > STANDBY_TOPICS_MAX {
                    return Err(Violation::StandbyForm.into());
                }
                self.state = State::Asked;
                self.channel
                    .push(SessionOutput::Standby(self.request, standby));
                Ok(())
            }
            (_, other) => Err(Fault::unexpected(other.name(), "serving a standby")),
        }
    }

    fn message_of(&self, news: StandbyNews) -> Message {
        match news {
            StandbyNews::Recall(place) => Message::Recall(place),
            StandbyNews::Answer {
                session,
                time,
                digests,
            } => {
                let recalled = (0..).zip(&digests).filter(|(_, digest)| digest.is_none());
                let marker = StandbyMarker {
                    session,
                    requester: self.client,
                    request: self.request,
                    time,
                    recalled: recalled.map(|(place, _)| place).collect(),
                    digest: TopicDigest::of_all(digests.into_iter().flatten()),
                };
                Message::StandbyMarker(Signed::sign(&self.me, &marker))
            }
        }
    }
}

impl Session for StandbyProvider {
    fn handle(&mut self, message: Message, now: Instant) {
        if let Err(fault) = self.on_message(message) {
            self.fault(fault, now);
        }
    }

    fn announce(&mut self, news: StandbyNews, now: Instant) {
        if self.state == State::Asked {
            self.channel.send(self.message_of(news), now);
        }
    }

    fn may_block(&self) -> bool {
        false
    }

    fn stream_moved(&mut self, bytes: Moved, now: Instant) {
        self.channel.liveness.on_bytes(bytes, now);
    }

    fn interrupt(&mut self, why: Interruption, now: Instant) {
        if self.is_over() {
            return;
        }
        // The cause concerns one topic at most, and the client must not take it for the loss of this node.
        if matches!(why, Interruption::Cancelled(reason) if reason != FailureReason::Restarting) {
            let refuse = Refuse {
                request: self.request,
                reason: RefuseReason::Overloaded,
                retry_after_ms: 0,
            };
            self.channel.send(Message::Refuse(refuse), now);
        }
        self.state = State::Over;
        self.channel.push(SessionOutput::ProviderEnded(match why {
            Interruption::Closed => ProviderEnd::Answered,
            why => why.into(),
        }));
    }

    fn deadline(&self) -> Option<Instant> {
        (self.state == State::Opened).then(|| self.channel.liveness.timeout_at(true))
    }

    fn poll(&mut self) -> Option<SessionOutput> {
        self.channel.pop()
    }

    fn has_output(&self) -> bool {
        !self.channel.is_empty()
    }

    fn is_over(&self) -> bool {
        self.state == State::Over
    }
}

impl std::fmt::Debug for StandbyProvider {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "StandbyProvider(for {:?})", self.client)
    }
}
