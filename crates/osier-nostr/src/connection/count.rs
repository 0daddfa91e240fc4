//! `COUNT`. A failure is a refusal, never a count of zero.

use std::collections::BTreeSet;

use osier_core::{Duration, Instant};

use super::{Connection, Now, Output, send};
use crate::{
    filter::{Filter, FilterInvalid},
    limit,
    message::{CountAnswer, Refusal, RelayMessage, Target},
    nip::nip17::Access,
    reason::{Prefix, Reason},
    subscription::{Generation, SubscriptionId},
};

#[derive(Debug)]
pub(super) struct PendingCount {
    id: SubscriptionId,
    pub(super) weight: usize,
    started_at: Instant,
}

impl Connection {
    pub(super) fn count(
        &mut self,
        now: Now,
        id: SubscriptionId,
        filters: Vec<Filter>,
        out: &mut Vec<Output>,
    ) -> Result<(), Refusal> {
        let refuse = |reason| Target::Request(id.clone()).refuse(reason);
        let weight = self.admit_count(&filters).map_err(refuse)?;
        let generation = self.next_generation();
        let counting = PendingCount {
            id,
            weight,
            started_at: now.instant,
        };
        self.counts.insert(generation, counting);
        let viewer = self.viewer.clone();
        out.push(Output::Count {
            generation,
            filters,
            viewer,
        });
        Ok(())
    }

    /// Checks that the count is allowed, and returns its filters' weight.
    fn admit_count(&self, filters: &[Filter]) -> Result<usize, Reason> {
        if !self.settings.counts {
            let sentence = "COUNT is disabled on this relay";
            return Err(Reason::new(Prefix::Unsupported, sentence));
        }
        // One number covers all filters, so none can be skipped.
        if !self.settings.search && filters.iter().any(|filter| filter.search().is_some()) {
            return Err(FilterInvalid::Search.reason());
        }
        if self.counts.len() >= limit::COUNTS_MAX {
            let sentence = "too many COUNT requests are in progress";
            return Err(Reason::new(Prefix::RateLimited, sentence));
        }
        let access = Access::of_all(filters.iter().map(|filter| self.viewer.access(filter)));
        match access.refusal() {
            Some(reason) => Err(reason),
            None => self.weigh(filters),
        }
    }

    /// Sends the result of a count (`NOS-230`).
    pub(super) fn counted(
        &mut self,
        generation: Generation,
        outcome: Result<CountAnswer, Reason>,
        out: &mut Vec<Output>,
    ) {
        let Some(PendingCount { id, .. }) = self.counts.remove(&generation) else {
            return;
        };
        match outcome {
            Ok(answer) => send(&RelayMessage::Count { id, answer }, out),
            Err(reason) => self.refuse(Target::Request(id).refuse(reason), out),
        }
    }

    /// Cancels the counts with this id (`NOS-217`).
    pub(super) fn stop_counts(&mut self, id: &SubscriptionId, out: &mut Vec<Output>) {
        let stopped = self.counts.extract_if(.., |_, count| count.id == *id);
        out.extend(stopped.map(|(generation, _)| Output::Stop { generation }));
    }

    /// Ends counts that have held their snapshot for too long (`NOS-47`).
    pub(super) fn expire_counts(&mut self, now: Now, out: &mut Vec<Output>) {
        let max_age = Duration::from_millis(limit::SNAPSHOT_MS);
        let is_old = |count: &&PendingCount| now.instant.since(count.started_at) >= max_age;
        let old = self
            .counts
            .values()
            .filter(is_old)
            .map(|count| count.id.clone());
        for id in old.collect::<BTreeSet<_>>() {
            let sentence = "counting took too long; ask for fewer conditions or a shorter time";
            let refusal = Refusal::new(Target::Request(id), Prefix::Error, sentence);
            self.refuse(refusal, out);
        }
    }
}
