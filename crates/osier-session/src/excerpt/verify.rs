//! Checks an excerpt's marker against the entries that arrived (`TML-6`).

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{
    Authenticity, Control, Entry, EntryHash, KeyCache, NodeId, SetSum, Signed, Verified,
};
use osier_view::{Mark, MarkRange};

use super::{
    Anchor, ExcerptMarker, Extent, MessageSet,
    answer::Answer,
    query::{Counts, Query, QueryEnd, QueryMarker, ValueFindings},
    values,
};
use crate::{
    client::ClientConfig,
    fault::{Fault, Violation},
    output::{ClientEnd, CutReason},
    unread::UnreadCount,
    value::{Labelled, Subjects},
};

/// Evidence that these are all the messages that a provider has in a range. Only verifying a marker
/// creates it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Excerpt {
    marker: ExcerptMarker,
    messages: BTreeMap<Mark, Verified<Entry>>,
    controls: Vec<Verified<Entry>>,
    subjects: Option<Subjects>,
    unread: Option<UnreadCount>,
}

/// The last message of an answer.
pub(super) enum End {
    Excerpt(Signed<ExcerptMarker>),
    /// With the counts that came before it.
    Query(Box<QueryEnd>, Option<Vec<Counts>>),
}

/// What the provider has signed for this request.
struct Statement {
    marker: ExcerptMarker,
    values: Option<ValueFindings>,
    counts: Option<Vec<Counts>>,
    unread: Option<UnreadCount>,
}

impl Excerpt {
    pub const fn marker(&self) -> &ExcerptMarker {
        &self.marker
    }

    pub const fn messages(&self) -> &BTreeMap<Mark, Verified<Entry>> {
        &self.messages
    }

    /// The authentic control records that came with it. The caller must check their author.
    pub fn controls(&self) -> &[Verified<Entry>] {
        &self.controls
    }

    /// The values of every subject that was asked about. `None` if the provider has not looked for any.
    pub const fn subjects(&self) -> Option<&Subjects> {
        self.subjects.as_ref()
    }

    pub const fn unread(&self) -> Option<UnreadCount> {
        self.unread
    }
}

pub(super) fn verify(
    config: &ClientConfig,
    query: &Query,
    held: &Answer,
    end: End,
    judged: Authenticity,
) -> Result<ClientEnd, Fault> {
    let statement = match end {
        End::Excerpt(signed) => open(config, signed)?,
        End::Query(end, counts) => open_query(config, query, *end, counts)?,
    };
    let marker = statement.marker;
    if !judged.waiting.is_empty() {
        return Ok(cut(CutReason::Unauthentic));
    }
    let set = query.message_set();
    let mut shown = BTreeSet::new();
    let mut messages = BTreeMap::new();
    let mut controls = Vec::new();
    let mut labelled = Vec::new();
    for entry in judged.verified {
        shown.insert(entry.hash());
        let mark = Mark::of(&entry);
        if set.contains(&entry) && marker.range.is_some_and(|range| range.contains(&mark)) {
            messages.insert(mark, entry);
        } else if Control::of(&entry).is_some() {
            controls.push(entry);
        } else {
            labelled.extend(Labelled::new(entry));
        }
    }
    // The provider sends none if it has the same as this node (`TML-16`).
    if messages.is_empty() && marker.messages.count() > 0 {
        messages.clone_from(&held.messages);
        messages.retain(|mark, _| marker.range.is_some_and(|range| range.contains(mark)));
    }
    let arrived = sum_of(&messages);
    if arrived.count() != marker.messages.count() {
        return Ok(cut(CutReason::Count {
            said: marker.messages.count(),
            received: arrived.count(),
        }));
    }
    if arrived != marker.messages {
        return Ok(cut(CutReason::Set));
    }
    if let Some(extent) = query.extent() {
        check_range(extent, marker.range, &messages)?;
    }
    let mut open = gaps(set, &messages);
    open.retain(|hash| !shown.contains(hash) && !marker.holes.contains(hash));
    if !open.is_empty() {
        let open = open.len() as u64;
        return Ok(cut(CutReason::Holes { open }));
    }
    let mut subjects = None;
    if let Some(findings) = &statement.values {
        let lookups = values::lookups(query, messages.keys(), config.me);
        subjects = values::verify(&lookups, labelled, findings, statement.counts)?;
        if subjects.is_none() {
            return Ok(cut(CutReason::Set));
        }
    }
    Ok(ClientEnd::Excerpted(Box::new(Excerpt {
        marker,
        messages,
        controls,
        subjects,
        unread: statement.unread,
    })))
}

pub(super) fn sum_of(messages: &BTreeMap<Mark, Verified<Entry>>) -> SetSum {
    let mut sum = SetSum::EMPTY;
    for entry in messages.values() {
        sum.insert(&entry.hash());
    }
    sum
}

/// The predecessors that the range skips between two messages of one author (`TML-5`). A thread skips most of
/// a chain, so its gaps show nothing.
pub(super) fn gaps(
    set: MessageSet,
    messages: &BTreeMap<Mark, Verified<Entry>>,
) -> BTreeSet<EntryHash> {
    if set != MessageSet::Topic {
        return BTreeSet::new();
    }
    let held: BTreeSet<EntryHash> = messages.values().map(|entry| entry.hash()).collect();
    let mut lowest: BTreeMap<NodeId, u64> = BTreeMap::new();
    for entry in messages.values() {
        let seq = entry.header().seq().get();
        let known = lowest.entry(entry.signer()).or_insert(seq);
        *known = seq.min(*known);
    }
    let mut gaps = BTreeSet::new();
    for entry in messages.values() {
        let header = entry.header();
        if header.seq().get() > lowest[&entry.signer()]
            && let Some(prev) = header.prev()
            && !held.contains(&prev)
        {
            gaps.insert(prev);
        }
    }
    gaps
}

const fn cut(reason: CutReason) -> ClientEnd {
    ClientEnd::Cut { reason }
}

/// Verifies the signature, and that the marker answers this very request (`CMP-6`).
fn open(config: &ClientConfig, signed: Signed<ExcerptMarker>) -> Result<Statement, Violation> {
    let marker = config.open(signed, &mut KeyCache::new())?;
    config.check_binding(marker.topic, marker.requester, marker.request)?;
    if !marker.completeness.is_well_formed() {
        return Err(Violation::MarkerContent);
    }
    Ok(Statement {
        marker,
        values: None,
        counts: None,
        unread: None,
    })
}

/// The same for a query, whose marker also binds the query itself (`VAL-8`).
fn open_query(
    config: &ClientConfig,
    query: &Query,
    end: QueryEnd,
    counts: Option<Vec<Counts>>,
) -> Result<Statement, Violation> {
    let QueryEnd {
        mut findings,
        marker,
    } = end;
    let marker = config.open(marker, &mut KeyCache::new())?;
    let binding = (config.topic, config.me, config.request);
    let is_answer = findings.messages.is_some() == query.extent().is_some()
        && findings.unread.is_some() == matches!(query, Query::Unread { .. });
    if marker
        != QueryMarker::new(
            binding,
            query,
            &findings,
            counts.as_deref().unwrap_or_default(),
        )
    {
        Err(Violation::MarkerRequest)
    } else if !is_answer || !findings.completeness.is_well_formed() {
        Err(Violation::MarkerContent)
    } else {
        Ok(Statement {
            values: findings.values.take(),
            counts,
            unread: findings.unread,
            marker: ExcerptMarker::new(binding, findings),
        })
    }
}

/// The range must touch the anchor, and each side must bring a message or reach its end. Otherwise
/// a provider could prove some other range, or keep the client asking for ever.
fn check_range(
    extent: &Extent,
    range: Option<MarkRange>,
    messages: &BTreeMap<Mark, Verified<Entry>>,
) -> Result<(), Violation> {
    let (range, anchor) = match (range, extent.anchor) {
        (None, Anchor::Message(_)) => return Ok(()),
        (None, Anchor::At(_)) => return Err(Violation::ExcerptRange),
        (Some(range), Anchor::At(mark)) => (range, mark),
        (Some(range), Anchor::Message(hash)) => {
            let found = messages.iter().find(|(_, entry)| entry.hash() == hash);
            (range, *found.ok_or(Violation::ExcerptRange)?.0)
        }
    };
    let older = messages.range(..anchor).count();
    let newer = messages.len() - older;
    let is_answered = |asked: u32, sent: usize, has_more: bool| {
        sent <= asked as usize && (sent > 0 || asked == 0 || !has_more)
    };
    let is_valid = range.from.is_none_or(|from| from <= anchor)
        && range.until.is_none_or(|until| anchor <= until)
        && is_answered(extent.older, older, range.from.is_some())
        && is_answered(extent.newer, newer, range.until.is_some());
    if is_valid {
        Ok(())
    } else {
        Err(Violation::ExcerptRange)
    }
}
