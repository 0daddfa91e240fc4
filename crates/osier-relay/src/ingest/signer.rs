//! Publishes events under the relay's own key, which NIP-11 shows as `self`.

use std::sync::OnceLock;

use osier_nostr::{Event, EventDraft, EventKey, Prefix, Reason};
use tokio::sync::watch;

use crate::{
    ingest::{
        import::{EventSource, Importer},
        target::Target,
    },
    settings::Settings,
};

#[derive(Debug)]
pub(crate) struct Signer {
    /// A reload may supply the key, but never changes it.
    key: OnceLock<EventKey>,
    importer: Importer,
    target: watch::Receiver<Target>,
}

impl Signer {
    pub(crate) fn new(importer: Importer, target: watch::Receiver<Target>) -> Self {
        Self {
            key: OnceLock::new(),
            importer,
            target,
        }
    }

    pub(crate) fn configure(&self, settings: &Settings) {
        if let Some(key) = &settings.key {
            self.key.get_or_init(|| key.clone());
        }
    }

    pub(crate) fn key(&self) -> Result<&EventKey, Reason> {
        let message = "this node lacks the relay's secret key (relay.key_file); use another node";
        self.key
            .get()
            .ok_or_else(|| Reason::new(Prefix::Error, message))
    }

    /// Signs, routes and durably stores an event. Signing is deterministic, so equal drafts of
    /// several nodes become one event.
    pub(crate) async fn publish(&self, draft: &EventDraft) -> Result<Event, Reason> {
        let event = draft.sign(self.key()?);
        let target = self.target.borrow().clone();
        let line = event.to_bytes();
        match self.importer.import(&target, &line, EventSource::Own).await {
            Ok(imported) => match imported.reasons.first() {
                Some((_, why)) => Err(Reason::new(
                    Prefix::Error,
                    &format!("the relay's own event was refused ({why})"),
                )),
                None => Ok(event),
            },
            Err(error) => {
                tracing::error!(%error, "the relay's own event cannot be stored");
                Err(Reason::new(
                    Prefix::Error,
                    "the relay cannot store events now; try again",
                ))
            }
        }
    }
}
