//! Reads a relay by pages, newest first. [`Pages`] makes the decisions.

use osier_nostr::{Filter, UnverifiedEvent};

use super::{
    Extent, Link, Mirror, MirrorError, Mirrored, Target,
    pages::{Next, Pages},
    reading::Reading,
    request::Page,
};

const DOING: &str = "to send stored events";

impl Mirror {
    /// Reads the time ranges not yet covered, saving progress after each page.
    pub(super) async fn pages(
        &self,
        link: &mut Link,
        target: &Target,
        (filter, reading): (&Filter, &Reading),
        done: &mut Mirrored,
    ) -> Result<(), MirrorError> {
        done.resumed = reading.is_resumed();
        let mut pages = Pages::new(filter, reading.settled());
        for gap in reading.gaps() {
            if !pages.begin(gap) {
                break;
            }
            self.gap(link, target, (&mut pages, reading), done).await?;
        }
        done.extent = pages.doubt().map_or(Extent::Everything, Extent::Part);
        Ok(())
    }

    async fn gap(
        &self,
        link: &mut Link,
        target: &Target,
        (pages, reading): (&mut Pages, &Reading),
        done: &mut Mirrored,
    ) -> Result<(), MirrorError> {
        loop {
            let mut page = Page::default();
            let end = link.read(DOING, &pages.filter(), &mut page).await;
            let fresh = |event: &&UnverifiedEvent| !pages.knows(event);
            let fresh: Vec<_> = page.events.iter().filter(fresh).collect();
            self.take((link, target), &fresh, done).await?;
            done.refuse(&page.unreadable);
            let end = end?;
            if page.events.is_empty() && !page.unreadable.is_empty() {
                // Without a timestamp there is no `until` for the next page.
                pages.stop_at_unreadable();
                return Ok(());
            }
            let (mut next, mut drained) = pages.read(&page.events, end);
            if let Next::Weigh(events) = next {
                (next, drained) = pages.weighed(weigh(link, events).await?);
            }
            if let Some(span) = drained {
                reading.cover(span)?;
            }
            if next == Next::End {
                return Ok(());
            }
        }
    }
}

/// Probes the relay's page cap by asking for any `events + 1` events. A refusal counts as zero.
async fn weigh(link: &mut Link, events: u64) -> Result<u64, MirrorError> {
    let filter = Filter::default().with_limit(Some(events + 1));
    let mut page = Page::default();
    match link.read(DOING, &filter, &mut page).await {
        Err(error @ MirrorError::Lost { .. }) => Err(error),
        _ => Ok(page.events.len() as u64),
    }
}
