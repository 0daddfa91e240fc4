//! Why the daemon cannot start, cannot apply its settings, or has stopped.

use std::{io, net::SocketAddr, path::PathBuf};

use osier::TopicId;
use osier_relay::RelayError;

use crate::{ApiServerError, advice, config::ConfigError};

pub(crate) type Result<T, E = DaemonError> = std::result::Result<T, E>;

#[derive(Debug, thiserror::Error)]
pub enum DaemonError {
    #[error(transparent)]
    Node(#[from] osier::Error),
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error("cannot write {}: {cause}", path.display())]
    RelayKey { path: PathBuf, cause: io::Error },
    #[error("cannot use the list of gated kinds in {}: {cause}", path.display())]
    GatedKinds { path: PathBuf, cause: io::Error },
    #[error("the index of Nostr events cannot be used: {0}")]
    EventIndex(#[source] RelayError),
    #[error("the Nostr relay cannot be served: {0}")]
    Relay(#[source] RelayError),
    #[error("the iroh relay cannot listen on {listen}: {cause}")]
    IrohRelay {
        listen: SocketAddr,
        cause: io::Error,
    },
    #[error("cannot read the relay's members: {0}")]
    Members(#[source] RelayError),
    #[error("the local API cannot be served: {0}")]
    Api(#[from] ApiServerError),
    /// A setting names no single topic.
    #[error("{key} is {wanted:?}: {why}")]
    NoTopic {
        key: &'static str,
        wanted: String,
        why: &'static str,
    },
    #[error("events go to the topic {name:?}, which is not served: relay.topics lacks it")]
    TopicNotServed { name: String, id: TopicId },
    /// The daemon then exits, so that its service manager starts it again.
    #[error("{part} has stopped: {cause}")]
    Stopped { part: &'static str, cause: String },
}

impl DaemonError {
    /// What to do next. May be empty.
    pub fn hint(&self) -> String {
        match self {
            Self::Node(error) => advice::for_error(error),
            Self::Config(error) => error.hint().to_owned(),
            Self::Relay(RelayError::Bind { .. }) => {
                "choose another port with --listen-relay, or `off` for no relay".to_owned()
            }
            Self::IrohRelay { .. } => "stop what uses the port, or choose another with \
                --listen-relay or iroh_relay.listen"
                .to_owned(),
            Self::NoTopic { key, .. } => format!(
                "`osier topic ls` lists the topics; set {key} to one, or listen_relay to \"off\""
            ),
            Self::TopicNotServed { id, .. } => format!("add {id} to relay.topics"),
            Self::GatedKinds { .. } => {
                "start the node with its settings, which writes that file".to_owned()
            }
            Self::Stopped { .. } => "start the node again, and report this with its log".to_owned(),
            Self::RelayKey { .. }
            | Self::EventIndex(_)
            | Self::Relay(_)
            | Self::Members(_)
            | Self::Api(_) => String::new(),
        }
    }

    /// The error and its hint, as sentences.
    pub fn paragraph(&self) -> String {
        osier_api::paragraph(&self.to_string(), &self.hint())
    }
}
