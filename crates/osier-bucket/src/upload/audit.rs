//! Compares the stored segments with the log, in steps that survive a restart (`BKT-205`).
//!
//! It replaces the segments that are missing, and those with bodies that the log has dropped.

use std::collections::{BTreeMap, BTreeSet};

use osier_session::{Lsn, StoreId};
use serde::{Deserialize, Serialize};

use super::{Audit, Job, log::Survey, publish::Published};
use crate::{
    error::Result,
    limit::AUDITED_DROPS_MAX,
    seal::{Hash, Purpose},
    segment::Segment,
};

const AUDIT: &str = "audit";

/// What the audits so far have established. The field order is the stored format.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Progress {
    /// The store that `after` refers to.
    store: StoreId,
    /// The present audit has compared the segments up to this position.
    after: Lsn,
    /// For each segment with dropped items, how many the log had when the two were last equal.
    /// Offloaded entries need to be fetched only if that number has changed.
    dropped_items: BTreeMap<Hash, u64>,
}

/// The result of an upload's share of an audit.
#[derive(Debug, Default)]
pub(super) struct Outcome {
    pub(super) is_finished: bool,
    /// Whether it has looked at garbage that was due.
    pub(super) has_collected: bool,
    pub(super) stranded: Option<String>,
}

impl Job<'_> {
    /// Runs the next step, or with [`Audit::Now`] all from the start.
    pub(super) async fn audit(&self, published: &mut Published, audit: Audit) -> Result<Outcome> {
        let mut saved = self.load_progress().await?;
        let mut progress = saved.clone();
        let mut outcome = Outcome::default();
        if audit == Audit::Now {
            progress.after = Lsn::START;
        }
        loop {
            if self.compare_next(published, &mut progress).await? {
                self.conclude(published, &mut progress, &mut outcome)
                    .await?;
            }
            if progress != saved {
                let sealed = self.copy.keys.seal(Purpose::Audit, &progress);
                self.copy.bucket.put(AUDIT, sealed.into()).await?;
                saved = progress.clone();
            }
            if outcome.is_finished || audit != Audit::Now {
                return Ok(outcome);
            }
        }
    }

    /// Returns whether all segments have been compared.
    async fn compare_next(
        &self,
        published: &mut Published,
        progress: &mut Progress,
    ) -> Result<bool> {
        let stored = &published.manifest.segments;
        let start = stored.partition_point(|segment| segment.span.last <= progress.after);
        let end = stored.len().min(start + self.copy.sizes.audit_segments);
        let mut segments = stored[..start].to_vec();
        for segment in &stored[start..end] {
            segments.extend(self.compare(segment, progress).await?);
            progress.after = segment.span.last;
        }
        segments.extend_from_slice(&stored[end..]);
        let is_last = end == stored.len();
        let audited = published.manifest.audited();
        self.republish(published, segments, audited).await?;
        Ok(is_last)
    }

    /// Returns the segment, or what replaces it.
    async fn compare(&self, segment: &Segment, progress: &mut Progress) -> Result<Vec<Segment>> {
        // Every upload tries to repair these.
        if segment.is_placeholder() {
            return Ok(vec![segment.clone()]);
        }
        let survey = self.log.survey(self.range_of(segment)).await?;
        let bucket = &self.copy.bucket;
        let path = segment.path();
        let is_sound =
            progress.is_equal(segment, &survey) && bucket.has(&path, segment.bytes()).await?;
        let current = if is_sound {
            vec![segment.clone()]
        } else {
            self.replace(segment).await?
        };
        if let [only] = &current[..] {
            progress.record(only, &survey);
        }
        Ok(current)
    }

    /// Collects garbage, and ends the audit once there is no more.
    async fn conclude(
        &self,
        published: &mut Published,
        progress: &mut Progress,
        outcome: &mut Outcome,
    ) -> Result<()> {
        match self.collect_garbage(&published.manifest).await {
            Ok(collected) => {
                outcome.has_collected |= collected.has_looked;
                outcome.stranded = collected.stranded.or(outcome.stranded.take());
                if collected.has_more {
                    return Ok(());
                }
            }
            // A writer that may not delete still keeps its history.
            Err(error) => tracing::warn!(%error, "cannot delete replaced segments"),
        }
        self.repair_lists(&published.manifest).await?;
        let segments = published.manifest.segments.clone();
        let listed: BTreeSet<Hash> = segments.iter().map(|segment| segment.name).collect();
        progress
            .dropped_items
            .retain(|name, _| listed.contains(name));
        progress.after = Lsn::START;
        self.republish(published, segments, self.now()).await?;
        outcome.is_finished = true;
        Ok(())
    }

    /// Without a usable record, the audit starts again.
    async fn load_progress(&self) -> Result<Progress> {
        let store = self.statement.point.store;
        let saved: Option<Progress> = match self.copy.bucket.get(AUDIT, None).await {
            Ok((sealed, _)) => self.copy.keys.open(Purpose::Audit, &sealed).ok(),
            Err(error) if error.is_damage() => None,
            Err(error) => return Err(error),
        };
        let fresh = Progress {
            store,
            after: Lsn::START,
            dropped_items: BTreeMap::new(),
        };
        Ok(saved
            .filter(|progress| progress.store == store)
            .unwrap_or(fresh))
    }
}

impl Progress {
    /// Whether a segment is known to have what the log has.
    fn is_equal(&self, segment: &Segment, survey: &Survey) -> bool {
        if let Some(content) = survey.content {
            return content == segment.content;
        }
        let dropped_before = self.dropped_items.get(&segment.name).copied();
        segment.is_fully_described()
            && survey.set == segment.span.set
            && survey.dropped_items == dropped_before.unwrap_or(0)
    }

    fn record(&mut self, segment: &Segment, survey: &Survey) {
        self.dropped_items.remove(&segment.name);
        if survey.dropped_items > 0 && self.dropped_items.len() < AUDITED_DROPS_MAX {
            self.dropped_items
                .insert(segment.name, survey.dropped_items);
        }
    }
}
