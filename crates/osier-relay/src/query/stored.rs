//! Reads stored events for the relay's own use.

use osier_nostr::{Event, Filter, Page, PublicKey, nip::nip17::Viewer};
use osier_nostr_db::{Budget, EventDbError};

use crate::relay::Relay;

impl Relay {
    /// Visits the matches that `key` or the relay may see, newest first. Blocks on the disk.
    pub(crate) fn for_each_stored(
        &self,
        key: PublicKey,
        filter: Filter,
        mut visit: impl FnMut(&Event),
    ) -> Result<(), EventDbError> {
        let mut viewer = Viewer::new(self.settings().nostr.gate.clone()).local();
        viewer.authenticate(key);
        viewer.authenticate(self.settings().server.identity.relay_key.unwrap_or(key));
        let page = Page {
            events_max: filter.limit().unwrap_or(u64::MAX),
            filter,
            whole_second: false,
        };
        let mut scan = self
            .index
            .view()?
            .scan(vec![page], &viewer, self.clock.now().wall);
        loop {
            let chunk = scan.next(Budget::default())?;
            chunk.events.iter().for_each(|hit| visit(hit.event()));
            if chunk.end.is_some() {
                return Ok(());
            }
        }
    }

    pub(crate) fn newest_stored(
        &self,
        key: PublicKey,
        filter: Filter,
    ) -> Result<Option<Event>, EventDbError> {
        let mut newest = None;
        self.for_each_stored(key, filter.with_limit(Some(1)), |event| {
            newest = Some(event.clone());
        })?;
        Ok(newest)
    }
}
