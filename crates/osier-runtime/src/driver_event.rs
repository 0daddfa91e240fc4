//! Messages to the driver.

use osier_core::{NodeId, TopicId};
use osier_roster::Server;
use osier_session::HostRequest;
use osier_status::{CompletionDetail, TopicState};
use osier_sync::{BucketStatement, CommandId, Input, Reply, SessionEvent, SessionKey, Wanted};
use tokio::sync::oneshot;

use crate::{
    ephemeral::EphemeralStream, error::NodeError, net::SessionRequest, timeline::TimelineFeed,
    watch::EventStream,
};

pub(crate) type Responder<T> = oneshot::Sender<Result<T, NodeError>>;

/// From network tasks.
#[derive(Debug)]
pub(crate) enum DriverEvent {
    /// Goes to the engine unchanged.
    Input(Input),
    SessionRequested(SessionRequest),
    Session {
        key: SessionKey,
        event: SessionEvent,
    },
}

/// From handles.
#[derive(Debug)]
pub(crate) enum Command {
    /// Acknowledged as soon as the engine has handled the input.
    Apply(Input, Responder<()>),
    /// Resolved by the engine's `Output::Reply` with this id, which the input also carries.
    Request(CommandId, Input, Responder<Reply>),
    /// Acknowledged once the topic's pending commits are durable.
    Close(TopicId, Responder<()>),
    State(TopicId, Responder<(TopicState, CompletionDetail)>),
    Checkpoint(TopicId, Responder<BucketStatement>),
    Topics(Responder<Vec<TopicId>>),
    Watch(TopicId, Responder<EventStream>),
    Listen(TopicId, Responder<EphemeralStream>),
    Timeline(TopicId, Wanted, Responder<TimelineFeed>),
    AskToHost(Server, HostRequest, Responder<()>),
    Probe(NodeId, Responder<bool>),
    ConnectedPeers(Responder<Vec<NodeId>>),
    /// The command channel closes when shutdown is complete.
    Stop,
}
