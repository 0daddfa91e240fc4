//! The queue of reported events and keys (`MOD-7`).

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use osier_nostr::{
    Event, EventId, EventKind, PublicKey, Seconds,
    moderation::{Subject, Verb},
    nip::nip56,
};

use crate::{
    error::{Context, EventDbError},
    group::grouped,
    layout::{key, row::damaged},
    limit,
    query::{
        cursor::Window,
        view::{EventView, Snapshot},
    },
};

#[derive(Debug, Clone, Default)]
pub struct Reports {
    /// Those with the most reporters first.
    pub open: Vec<Reported>,
    /// Whether a limit left reports out.
    pub is_truncated: bool,
}

/// A subject's open reports.
#[derive(Debug, Clone)]
pub struct Reported {
    pub subject: Subject,
    /// The reported event; `None` for a key, or if it cannot be fetched from a bucket.
    pub event: Option<Event>,
    pub reporters: BTreeSet<PublicKey>,
    pub types: BTreeSet<String>,
    pub newest: Event,
}

impl EventView {
    pub fn reports(&self) -> Result<Reports, EventDbError> {
        read(self.snapshot()).context("read the reports in")
    }
}

fn read(snapshot: &Snapshot) -> Result<Reports, redb::Error> {
    let lists = snapshot.db.moderation.lists.read().clone();
    let (reports, has_more) = newest_reports(snapshot)?;
    // Only ids are kept until the list is cut, since each report may have 256 KiB.
    let mut tallies = BTreeMap::new();
    for (time, id) in reports {
        let report = snapshot.load(&id)?;
        if let Some((subject, report_type)) = nip56::reported(&report)
            && !lists.bans_key(&report.pubkey())
            && is_open(snapshot, subject, time)?
        {
            let first = (time, id, BTreeSet::new(), BTreeSet::new());
            let (.., reporters, types) = tallies.entry(subject).or_insert(first);
            reporters.insert(report.pubkey());
            types.insert(report_type.to_owned());
        }
    }
    let is_truncated = has_more || tallies.len() > limit::REPORTED_MAX;
    let mut tallies = Vec::from_iter(tallies);
    tallies.sort_by_key(|(_, (time, _, reporters, _))| Reverse((reporters.len(), *time)));
    let mut open = Vec::new();
    for (subject, (_, newest, reporters, types)) in tallies.into_iter().take(limit::REPORTED_MAX) {
        open.push(Reported {
            subject,
            event: match subject {
                // Moderation must go on without the bucket.
                Subject::Event(id) if snapshot.is_offloaded(&id)? => snapshot
                    .load_offloaded(&id, Seconds::ZERO)
                    .unwrap_or_default(),
                Subject::Event(id) => Some(snapshot.load(&id)?),
                _ => None,
            },
            reporters,
            types,
            newest: snapshot.load(&newest)?,
        });
    }
    Ok(Reports { open, is_truncated })
}

/// The newest reports, in groups and outside them, and whether there are more.
fn newest_reports(snapshot: &Snapshot) -> Result<(Vec<(Seconds, EventId)>, bool), redb::Error> {
    let kind = key::kind(EventKind::REPORT);
    let mut reports = Vec::new();
    for facet in [kind, grouped(kind)] {
        let rows = snapshot.tables.facet_rows(Window::ALL.keys(&facet))?;
        for row in rows.take(limit::REPORTS_READ_MAX + 1) {
            reports.push(key::decode_facet(&row?.0).ok_or_else(|| damaged("a facet row"))?);
        }
    }
    reports.sort_by_key(|(time, _)| Reverse(*time));
    let has_more = reports.len() > limit::REPORTS_READ_MAX;
    reports.truncate(limit::REPORTS_READ_MAX);
    Ok((reports, has_more))
}

fn is_open(snapshot: &Snapshot, subject: Subject, time: Seconds) -> Result<bool, redb::Error> {
    let is_settled = match subject {
        Subject::Event(id) => {
            snapshot.row(&id)?.is_none() && snapshot.offloaded_positions(&id)?.is_empty()
        }
        _ => matches!(
            snapshot.tables.rule(subject)?,
            Some(Verb::Ban | Verb::Remove)
        ),
    };
    let history = snapshot.tables.history_of(subject)?;
    let dismissal = history.iter().rfind(|step| step.verb == Verb::Dismiss);
    Ok(!is_settled && dismissal.is_none_or(|dismissal| dismissal.time_ms() / 1_000 < time.get()))
}
