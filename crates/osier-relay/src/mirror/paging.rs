//! Reads a relay by pages, newest first. [`Pager`] makes the decisions.

use osier_nostr::Filter;

use super::{
    Extent, MirrorError, RelayLink, Result, Transfer,
    pager::{Next, Pager},
    request::{Page, PageEnd},
};
use crate::mirror::progress::Progress;

const ACTION: &str = "to send stored events";

impl Transfer<'_> {
    /// Reads the time ranges not yet covered, saving progress after each page.
    pub(super) async fn pull_pages(&mut self, progress: &Progress) -> Result<()> {
        self.report.resumed = progress.is_resumed();
        let mut pager = Pager::new(&self.options.filter, progress.settled());
        for gap in progress.gaps() {
            if !pager.begin(gap) {
                break;
            }
            self.pull_range(&mut pager, progress).await?;
        }
        self.report.extent = pager.incomplete().map_or(Extent::Everything, Extent::Part);
        Ok(())
    }

    async fn pull_range(&mut self, pager: &mut Pager, progress: &Progress) -> Result<()> {
        // A range is saved one page late, in case the next shows that the relay cannot be paged.
        let mut unsaved = None;
        loop {
            let mut page = Page::default();
            let end = self.link.read(ACTION, &pager.filter(), &mut page).await;
            let fresh: Vec<_> = page
                .events
                .iter()
                .filter(|event| !pager.is_repeat(event))
                .collect();
            self.store(fresh).await?;
            self.report.refuse(&page.unreadable);
            if page.exceeds_until && matches!(end, Ok(PageEnd::Truncated { .. })) {
                if pager.until_ignored() == Next::End {
                    return Ok(());
                }
                continue;
            }
            progress.cover(unsaved)?;
            let end = end?;
            if page.events.is_empty() && !page.unreadable.is_empty() {
                // Without a timestamp there is no `until` for the next page.
                pager.stop_at_unreadable();
                return Ok(());
            }
            let (mut next, mut drained) = pager.read(&page.events, end);
            if let Next::Probe(events) = next {
                (next, drained) = pager.probed(probe(&mut self.link, events).await?);
            }
            if next == Next::End {
                return Ok(progress.cover(drained)?);
            }
            unsaved = drained;
        }
    }
}

/// Probes the relay's page cap by asking for any `events + 1` events. A refusal counts as zero.
async fn probe(link: &mut RelayLink, events: u64) -> Result<u64> {
    let filter = Filter::default().with_limit(Some(events + 1));
    let mut page = Page::default();
    match link.read(ACTION, &filter, &mut page).await {
        Err(error @ MirrorError::Lost { .. }) => Err(error),
        _ => Ok(page.events.len() as u64),
    }
}
