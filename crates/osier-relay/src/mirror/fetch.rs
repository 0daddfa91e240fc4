//! Fetches events by id and stores them.

use std::collections::BTreeSet;

use bytes::Bytes;
use osier_nostr::{EventId, Filter, UnverifiedEvent};

use super::{Result, Transfer, request::Page};
use crate::limit;

const ACTION: &str = "to send events by id";

impl Transfer<'_> {
    pub(super) async fn fetch(&mut self, need: &[EventId]) -> Result<()> {
        // Each round of a run offers them again.
        self.report.withheld = 0;
        for ids in need.chunks(limit::MIRROR_IDS) {
            let mut wanted: BTreeSet<EventId> = ids.iter().copied().collect();
            // A relay may cap its answer, so ask again for the rest.
            while !wanted.is_empty() {
                let before = wanted.len();
                let filter = Filter::default().with_ids(wanted.iter().copied());
                let mut page = Page::default();
                let end = self.link.read(ACTION, &filter, &mut page).await;
                page.events
                    .retain(|event| wanted.remove(&event.claimed_id()));
                self.store(&page.events).await?;
                page.unreadable
                    .retain(|(id, _)| id.as_ref().is_none_or(|id| wanted.remove(id)));
                self.report.refuse(&page.unreadable);
                end?;
                if wanted.len() == before {
                    self.report.withheld += wanted.len() as u64;
                    for id in wanted {
                        self.report
                            .reason(id, "the relay offers it, but does not serve it");
                    }
                    break;
                }
            }
        }
        Ok(())
    }

    pub(super) async fn store(
        &mut self,
        received: impl IntoIterator<Item = &UnverifiedEvent>,
    ) -> Result<()> {
        let mut events = Vec::new();
        for event in received {
            self.report.received += 1;
            // A request by id does not carry the filter, and a relay may offer any id.
            if event.claims_to_match(&self.options.filter) {
                events.push(event);
            } else {
                self.report.refused += 1;
                self.report
                    .reason(event.claimed_id(), "does not match the filter");
            }
        }
        if events.is_empty() {
            return Ok(());
        }
        self.ask_about_groups(&events).await?;
        let lines: Vec<&str> = events.iter().map(|event| event.json()).collect();
        let lines = Bytes::from(lines.join("\n"));
        let imported = self
            .mirror
            .importer
            .import(self.target, &lines, self.link.event_source(self.is_live))
            .await?;
        self.report.stored += imported.stored;
        self.report.held += imported.held;
        self.report.refused += imported.refused;
        self.report.unhosted_groups = self.report.unhosted_groups.max(imported.unhosted_groups);
        let event_at = |at: &u64| usize::try_from(*at).ok().and_then(|at| events.get(at));
        for event in imported.deleted.iter().filter_map(event_at) {
            // The importer verifies an event before it checks for deletion.
            let address = (*event).clone().trust_stored().address();
            self.report
                .deleted
                .extend(address.map(|address| address.to_string()));
        }
        for (at, why) in &imported.reasons {
            if let Some(event) = event_at(at) {
                self.report.reason(event.claimed_id(), why);
            }
        }
        Ok(())
    }
}
