//! The handlers' state.

use std::{fmt, sync::Arc};

use osier::Osier;
use tokio::sync::{RwLock, Semaphore};
use tokio_util::sync::CancellationToken;

use crate::{route::Pagers, visible::NostrRemovals};

#[derive(Clone)]
pub struct Shared {
    pub(crate) osier: Osier,
    /// A permit for each event stream.
    pub(crate) streams: Arc<Semaphore>,
    streams_max: usize,
    pub(crate) pagers: Pagers,
    pub(crate) nostr: Option<Arc<dyn NostrRemovals>>,
    /// Shared by ordinary writes, and exclusive for those that check `own_seq`.
    pub writes: Arc<RwLock<()>>,
    /// Cancelling it ends all streams.
    pub shutdown: CancellationToken,
}

impl Shared {
    /// Beyond `streams_max` open event streams, a request for one gets status 503.
    pub fn new(osier: Osier, streams_max: usize, nostr: Option<Arc<dyn NostrRemovals>>) -> Self {
        Self {
            osier,
            streams: Arc::new(Semaphore::new(streams_max)),
            streams_max,
            pagers: Arc::default(),
            nostr,
            writes: Arc::default(),
            shutdown: CancellationToken::new(),
        }
    }

    pub fn open_streams(&self) -> usize {
        self.streams_max - self.streams.available_permits()
    }

    pub async fn topics(&self) -> osier::Result<Vec<osier_api::Topic>> {
        let mut topics = Vec::new();
        for topic in self.osier.topics()? {
            topics.push(osier_api::Topic::read(&topic, self.osier.id()).await?);
        }
        Ok(topics)
    }
}

impl AsRef<Osier> for Shared {
    fn as_ref(&self) -> &Osier {
        &self.osier
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Shared(of {})", self.osier.id())
    }
}
