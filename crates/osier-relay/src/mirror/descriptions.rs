//! Asks the other relay which groups are private, before their events are stored while groups are off (`GRP-215`).
//!
//! A filter may leave the descriptions out, and otherwise they come in any order.

use std::collections::BTreeSet;

use osier_nostr::{Filter, SubscriptionId, UnverifiedEvent, groups};

use super::{MirrorError, Result, Transfer, request::Page};
use crate::limit;

const ACTION: &str = "to describe its groups";

impl Transfer<'_> {
    pub(super) async fn ask_about_groups(&mut self, events: &[&UnverifiedEvent]) -> Result<()> {
        let importer = &self.mirror.importer;
        if !importer.would_publish_groups(self.link.event_source(self.is_live)) {
            return Ok(());
        }
        let mut unknown = BTreeSet::new();
        for event in events {
            // A forged event can only cause a needless question.
            let event = (*event).clone().trust_stored();
            let id = groups::group_of(&event).filter(|id| !self.asked_groups.contains(*id));
            unknown.extend(
                id.filter(|id| id.len() <= limit::GROUP_ID_BYTES_MAX)
                    .map(str::to_owned),
            );
        }

        let unknown = Vec::from_iter(unknown);
        for ids in unknown.chunks(limit::MIRROR_IDS) {
            let page = self.read_descriptions(ids).await?;
            importer.note_private_groups(page.events.iter().map(|event| event.json().as_bytes()));
        }
        // Forgetting them only repeats the questions.
        if self.asked_groups.len() >= groups::limit::GROUPS_MAX {
            self.asked_groups.clear();
        }
        self.asked_groups.extend(unknown);
        Ok(())
    }

    /// Subscribes to new descriptions, because a group that was public can turn private.
    pub(super) async fn follow_descriptions(&mut self) -> Result<Option<SubscriptionId>> {
        if !self
            .mirror
            .importer
            .would_publish_groups(self.link.event_source(true))
        {
            return Ok(None);
        }
        let filter = Filter::default()
            .with_kinds(groups::kind::DESCRIPTIONS)
            .with_limit(Some(1));
        match self
            .link
            .subscribe(ACTION, &filter, &mut Page::default())
            .await
        {
            Ok((id, _)) => Ok(Some(id)),
            Err(MirrorError::Refused { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn read_descriptions(&mut self, ids: &[String]) -> Result<Page> {
        let filter = groups::descriptions_filter(ids.iter().map(String::as_str));
        let mut page = Page::default();
        let end = if self.is_live {
            // A request on this link would pass over the live events that arrive meanwhile.
            let mut link = Self::open_link(self.mirror, self.options).await?;
            let end = link.read(ACTION, &filter, &mut page).await;
            link.close().await;
            end
        } else {
            self.link.read(ACTION, &filter, &mut page).await
        };
        match end {
            // A relay without groups may take only the kinds that it serves.
            Ok(_) | Err(MirrorError::Refused { .. }) => Ok(page),
            Err(error) => Err(error),
        }
    }
}
