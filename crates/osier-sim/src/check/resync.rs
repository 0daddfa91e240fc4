//! After `Behind`, only a session that starts later can make a topic synced again (`CMP-216`).

use std::collections::BTreeSet;

use osier_core::SessionId;
use osier_status::{ProviderOutcome, SyncEvent};

#[derive(Debug, Default)]
pub(super) struct ResyncCheck {
    /// Open sessions, and whether each started after the last `Behind`.
    begun: BTreeSet<(SessionId, bool)>,
    behind: bool,
    /// A session that started after the last `Behind` has drained.
    asked: bool,
    /// `CaughtUp` was emitted, so `HistorySynced` must follow.
    unvouched: bool,
}

impl ResyncCheck {
    /// Returns the violation that `event` commits, if any.
    pub(super) fn observe(&mut self, event: &SyncEvent) -> Option<&'static str> {
        let is_verdict = matches!(
            event,
            SyncEvent::HistorySynced(_) | SyncEvent::HistoryTruncated { .. }
        );
        if self.unvouched && !is_verdict {
            return Some("CaughtUp without HistorySynced");
        }
        match event {
            SyncEvent::Behind { .. } => {
                let under_way = std::mem::take(&mut self.begun);
                self.begun = under_way
                    .into_iter()
                    .map(|(session, _)| (session, false))
                    .collect();
                self.behind = true;
                self.asked = false;
            }
            SyncEvent::SyncStarted { session, .. } => {
                self.begun.insert((*session, true));
            }
            SyncEvent::SyncEnded {
                session, outcome, ..
            } => {
                let since = self.begun.remove(&(*session, true));
                self.begun.remove(&(*session, false));
                self.asked |= since && *outcome == <&str>::from(ProviderOutcome::Drained);
            }
            SyncEvent::CaughtUp { .. } => self.unvouched = true,
            SyncEvent::HistorySynced(synced) => {
                // A checkpoint speaks of the past, which no later loss affects.
                let alone = synced.session.is_none() || synced.as_of.is_some();
                if self.behind && !self.asked && !alone {
                    return Some("HistorySynced without a new session after Behind");
                }
                self.behind = false;
                self.unvouched = false;
            }
            _ => {}
        }
        None
    }
}
