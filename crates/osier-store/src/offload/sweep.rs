//! How far a pass over a topic's log has come. After a restart it begins again, and skips what is
//! done.

use osier_view::Lsn;

use crate::retention::Retention;

/// The backlog from which a topic's downloads wait for offloading. A first sync would otherwise
/// outrun it and fill the disk.
const BACKLOG_ENTRIES_MAX: u64 = 1_024;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Sweep {
    pub(super) retention: Retention,
    /// The last position visited.
    pub(super) after: Lsn,
    /// The last position to visit.
    pub(super) due: Lsn,
    retry: Option<Retry>,
    /// Whether the bucket failed in the last step.
    pub(super) has_failed: bool,
}

/// Where to look again once the bucket has changed, because it lacked an entry.
#[derive(Debug, Clone, Copy)]
struct Retry {
    after: Lsn,
    revision: u64,
}

impl Sweep {
    pub(super) const fn new(retention: Retention) -> Self {
        Self {
            retention,
            after: Lsn::START,
            due: Lsn::START,
            retry: None,
            has_failed: false,
        }
    }

    pub(super) const fn pause(&mut self) {
        self.due = self.after;
        self.retry = None;
    }

    /// Whether nothing is left to do, whatever the bucket gains.
    pub(super) fn is_finished(&self) -> bool {
        self.is_at_end() && self.retry.is_none()
    }

    pub(super) fn is_at_end(&self) -> bool {
        self.after >= self.due
    }

    /// Waiting for a bucket that fails would only stop the topic (`TIE-202`).
    pub(super) fn is_backlogged(&self) -> bool {
        let backlog = self.due.get().saturating_sub(self.after.get());
        let is_offloading = self.retention != Retention::All;
        is_offloading && !self.has_failed && backlog >= BACKLOG_ENTRIES_MAX
    }

    /// Records a step up to `reached`, in which the bucket had this revision.
    pub(super) fn advance(&mut self, reached: Lsn, revision: u64, lacked_entries: bool) {
        // The sweep moves on past entries that the bucket lacks, and remembers where the first was.
        if lacked_entries && self.retry.is_none() {
            let after = self.after;
            self.retry = Some(Retry { after, revision });
        }
        self.after = self.after.max(reached);
        self.has_failed = false;
        // Going back is of use only if the bucket has changed since then.
        if self.is_at_end()
            && let Some(retry) = self.retry.take_if(|retry| retry.revision != revision)
        {
            self.after = retry.after;
        }
    }
}
