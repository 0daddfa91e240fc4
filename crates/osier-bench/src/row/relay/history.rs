//! The events that the relays have been given, to check their answers against.

use anyhow::Result;
use osier_nostr::Event;
use osier_reconcile::Item;

use super::ingest::publish;
use crate::{corpus::Corpus, relay::Relay};

/// Events generated at a time, to bound memory.
const PART: u64 = 50_000;

#[derive(Debug)]
pub(crate) struct History {
    pub(super) corpus: Corpus,
    /// Oldest first.
    pub(super) items: Vec<Item>,
    /// Events from outside the corpus.
    pub(super) others: Vec<Item>,
}

impl History {
    pub(super) fn new() -> Self {
        Self {
            corpus: Corpus::new(),
            items: Vec::new(),
            others: Vec::new(),
        }
    }

    pub(super) fn len(&self) -> u64 {
        self.items.len() as u64
    }

    /// The next events, which the caller must publish.
    pub(super) fn extend(&mut self, count: u64) -> Vec<Event> {
        let events = self.corpus.notes(self.len()..self.len() + count);
        self.items.extend(events.iter().map(item));
        events
    }

    pub(super) async fn fill(&mut self, relays: &[Relay], size: u64) -> Result<()> {
        while self.len() < size {
            let events = self.extend(PART.min(size - self.len()));
            for relay in relays {
                publish(relay, &events, 10).await?;
            }
        }
        Ok(())
    }
}

pub(super) fn item(event: &Event) -> Item {
    Item::new(event.created_at().get(), *event.id().as_bytes())
}
