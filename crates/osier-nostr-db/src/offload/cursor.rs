//! Offloaded candidates for a filter, in result order. Finding them never reads the bucket.

use std::{ops::Bound, sync::Arc, task::Poll};

use osier_nostr::{Filter, nip::nip17::Viewer};
use redb::{ReadTransaction, ReadableTable};

use super::{CopyKey, Fingerprint, OffloadTables, OffloadedCopy, fingerprint, inverted, slot};
use crate::{
    layout::key::{self, concat},
    query::{
        cursor::{Candidate, Cursor},
        plan,
        view::Snapshot,
        work_budget::WorkBudget,
    },
};

type Tables = OffloadTables<ReadTransaction>;

/// The lookups that each copy takes.
const COPY_ROWS: usize = 8;

/// One cursor for each value of one condition. The other conditions are probed per copy.
pub(crate) fn cursors(snapshot: &Snapshot, filter: &Filter, viewer: &Viewer) -> Vec<Cursor> {
    if snapshot.offloaded.is_none() {
        return Vec::new();
    }
    let of_facet = |facet: key::Facet| fingerprint(&facet);
    let mut probed: Vec<Vec<Fingerprint>> = Vec::new();
    for dimension in plan::dimensions(filter) {
        probed.push(dimension.facets.into_iter().map(of_facet).collect());
    }
    // Probing costs a lookup per value, so the longest list leads.
    probed.sort_by_key(Vec::len);
    let mut involved = Vec::new();
    if snapshot
        .db
        .settings()
        .gate
        .kinds()
        .any(|kind| filter.reaches(kind))
    {
        involved.extend(viewer.keys().iter().map(key::involved).map(of_facet));
    }
    let kinds = || {
        Some(
            filter
                .kinds()?
                .iter()
                .copied()
                .map(key::kind)
                .map(of_facet)
                .collect(),
        )
    };
    let leading: Vec<Option<Fingerprint>> = if let Some(ids) = filter.ids() {
        ids.iter()
            .map(|id| Some(fingerprint(id.as_bytes())))
            .collect()
    } else if let Some(values) = probed.pop().or_else(kinds) {
        values.iter().chain(&involved).copied().map(Some).collect()
    } else {
        vec![None]
    };
    let newest = concat(&[&inverted(plan::window(filter).until), &[0; 45]]);
    let conditions = Arc::new(Conditions {
        filter: filter.clone(),
        probed,
        involved,
    });
    let cursor = |leading| {
        Cursor::Offloaded(OffloadedCursor {
            conditions: Arc::clone(&conditions),
            leading,
            at: newest,
        })
    };
    leading.into_iter().map(cursor).collect()
}

#[derive(Debug)]
pub(crate) struct OffloadedCursor {
    conditions: Arc<Conditions>,
    /// `None` visits every copy.
    leading: Option<Fingerprint>,
    /// Copies after this key are unread. No copy's key ends in zeros, as topics count from one.
    at: CopyKey,
}

#[derive(Debug)]
struct Conditions {
    filter: Filter,
    /// An ungated copy needs one fingerprint of each list.
    probed: Vec<Vec<Fingerprint>>,
    /// A gated copy needs one of these.
    involved: Vec<Fingerprint>,
}

impl OffloadedCursor {
    pub(crate) fn next(
        &mut self,
        snapshot: &Snapshot,
        budget: &mut WorkBudget,
    ) -> Poll<Result<Option<Candidate>, redb::Error>> {
        let offloaded = snapshot
            .offloaded
            .as_ref()
            .expect("the cursor was planned on this snapshot");
        while !budget.is_exhausted() {
            budget.charge_rows(COPY_ROWS);
            let since = plan::window(&self.conditions.filter).since;
            let Some(copy) = self
                .advance(offloaded)?
                .filter(|copy| copy.version().created_at >= since)
            else {
                return Poll::Ready(Ok(None));
            };
            let version = copy.version();
            let filter = &self.conditions.filter;
            let is_led = self
                .leading
                .map(|leading| has_any(offloaded, &copy, &[leading], budget))
                .transpose()?;
            if is_led != Some(false)
                && self.conditions.admit(offloaded, &copy, budget)?
                // A later copy on disk is found, and counted, through the other tables.
                && snapshot.row(&version.id)?.is_none()
                && snapshot.items.still_holds(copy.position())?
            {
                let row_decides = filter.authors().is_none() && filter.tags().is_empty();
                return Poll::Ready(Ok(Some(Candidate {
                    version,
                    row: Some(copy.row),
                    is_certain: row_decides && !copy.is_gated && !offloaded.is_marked(&copy)?,
                })));
            }
        }
        Poll::Pending
    }

    /// The next copy from the next posting's slot on. It lies beyond a slot that is used up.
    fn advance(&mut self, offloaded: &Tables) -> Result<Option<OffloadedCopy>, redb::Error> {
        if let Some(leading) = self.leading {
            let [from, to] = [slot(&self.at), [0xff; 6]].map(|slot| concat(&[&leading, &slot]));
            let Some(row) = offloaded.postings.range(&from..=&to)?.next() else {
                return Ok(None);
            };
            self.at = self.at.max(concat(&[&row?.0.value()[4..], &[0; 43]]));
        }
        let copy = offloaded.first(Bound::Excluded(&self.at))?;
        Ok(copy.inspect(|copy| self.at = copy.key))
    }
}

impl Conditions {
    fn admit(
        &self,
        offloaded: &Tables,
        copy: &OffloadedCopy,
        budget: &mut WorkBudget,
    ) -> redb::Result<bool> {
        let is_listed = self
            .filter
            .ids()
            .is_none_or(|ids| ids.contains(&copy.version().id));
        if !is_listed || !self.filter.reaches(copy.row.kind) {
            return Ok(false);
        }
        if copy.is_gated {
            return has_any(offloaded, copy, &self.involved, budget);
        }
        for values in &self.probed {
            if !has_any(offloaded, copy, values, budget)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

fn has_any(
    offloaded: &Tables,
    copy: &OffloadedCopy,
    fingerprints: &[Fingerprint],
    budget: &mut WorkBudget,
) -> redb::Result<bool> {
    for fingerprint in fingerprints {
        budget.charge_rows(1);
        if offloaded
            .postings
            .get(&copy.posting(*fingerprint))?
            .is_some()
        {
            return Ok(true);
        }
    }
    Ok(false)
}
