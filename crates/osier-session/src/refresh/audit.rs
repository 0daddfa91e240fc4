//! Audits: what a provider lacks or has erased of the entries that no marker covers (`LGT-18`).
//!
//! Those are the entries that are about to leave a cache, and those that a light node keeps outside it. The client
//! sends a digest for each span of a chain, and the provider lists the spans that differ.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use osier_core::{Completeness, EntryHash, Head, NodeId, Seq, decode_canonical, encode_canonical};
use osier_view::{QuarantineEdit, Revoked, Token, View, ViewError};
use serde::{Deserialize, Serialize};

use super::{Digest, RefreshMarker, select::Listed, upload::quarantined_entry};
use crate::{
    fault::{Fault, Violation},
    limit::{AUDIT_ENTRIES_MAX, AUDIT_SPAN_ENTRIES_MAX, TOKEN_BYTES_MAX},
    message::Hello,
    version::CAPABILITY_AUDIT,
};

/// Consecutive entries of one author. The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChainSpan {
    pub author: NodeId,
    pub first: Seq,
    pub count: u16,
    pub digest: Digest,
}

/// What a provider has at the positions of a span. The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpanContent {
    /// The span's number in the audit, from 0.
    pub span: usize,
    pub held: Vec<HeldEntry>,
    pub revoked: Option<Revoked>,
}

/// The field order is the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldEntry {
    pub hash: EntryHash,
    pub erased_items: usize,
}

/// What a refresh has to ask about.
#[derive(Debug, Default)]
pub(super) struct Doubts {
    pub(super) cached: Vec<Listed>,
    /// Whether the provider may lack own entries that have left the cache, or may have erased some.
    pub(super) includes_own: bool,
}

/// The client's side.
#[derive(Debug)]
pub(super) struct Audit {
    me: NodeId,
    /// Own entries from here on are pending, so a delivery sends them.
    outbox: Seq,
    quarantined: BTreeSet<EntryHash>,
    unasked: VecDeque<Vec<Listed>>,
    asked: Vec<Vec<Listed>>,
    pub(super) findings: Findings,
}

#[derive(Debug, Default)]
pub(super) struct Findings {
    pub(super) lacking: Vec<Listed>,
    /// Cached entries that need not be set aside if they are rejected.
    pub(super) discarded: BTreeSet<EntryHash>,
    pub(super) edit: QuarantineEdit,
}

impl Audit {
    pub(super) fn new(
        view: &dyn View,
        me: NodeId,
        outbox: Seq,
        doubts: &Doubts,
    ) -> Result<Self, ViewError> {
        let mut entries: BTreeMap<Head, Listed> = BTreeMap::new();
        entries.extend(doubts.cached.iter().map(|listed| (listed.place(), *listed)));
        let mut authors = view.quarantined_authors()?;
        authors.retain(|author| *author != me || doubts.includes_own);
        let mut quarantined = BTreeSet::new();
        for author in authors {
            for place in view.quarantined_chain(&author, Seq::FIRST)? {
                if let Some(entry) = quarantined_entry(view, &place)? {
                    quarantined.insert(place.hash);
                    entries.insert(place, Listed::of(&entry));
                }
            }
        }
        let entries: Vec<Listed> = entries.into_values().collect();
        let runs = entries
            .chunk_by(|one, next| one.author == next.author && one.seq.next() == Some(next.seq));
        let spans = runs.flat_map(|run| run.chunks(AUDIT_SPAN_ENTRIES_MAX.into()));
        Ok(Self {
            me,
            outbox,
            quarantined,
            unasked: spans.map(<[Listed]>::to_vec).collect(),
            asked: Vec::new(),
            findings: Findings::default(),
        })
    }

    /// `None` once all spans are answered.
    pub(super) fn next_question(&mut self) -> Option<Vec<ChainSpan>> {
        let mut room = AUDIT_ENTRIES_MAX;
        while let Some(span) = self.unasked.pop_front_if(|span| span.len() <= room) {
            room -= span.len();
            self.asked.push(span);
        }
        let spans = self.asked.iter().map(|span| ChainSpan::of(span));
        (!self.asked.is_empty()).then(|| spans.collect())
    }

    pub(super) fn on_answer(&mut self, differing: Vec<SpanContent>) -> Result<(), Violation> {
        let mut differing = VecDeque::from(differing);
        for (number, span) in std::mem::take(&mut self.asked).into_iter().enumerate() {
            let Some(content) = differing.pop_front_if(|content| content.span == number) else {
                for listed in &span {
                    self.note_held(listed, listed.dropped_items);
                }
                continue;
            };
            let held = content.held.iter();
            let held: BTreeMap<EntryHash, usize> =
                held.map(|held| (held.hash, held.erased_items)).collect();
            for listed in &span {
                match held.get(&listed.hash) {
                    Some(erased_items) => self.note_held(listed, *erased_items),
                    None => self.note_lacking(listed, content.revoked),
                }
            }
        }
        if differing.is_empty() {
            Ok(())
        } else {
            Err(Violation::RefreshForm)
        }
    }

    /// Does without the answers, which release 0.3.0 cannot give. Its marker shows a restore, and where it has lost the
    /// end of the own chain.
    pub(super) fn infer_from(&mut self, marker: &RefreshMarker) {
        for listed in std::mem::take(&mut self.unasked).iter().flatten() {
            let is_beyond_last = listed.author == self.me && Some(listed.seq) > marker.own_last;
            if is_beyond_last || marker.completeness == Completeness::Partial {
                self.note_lacking(listed, None);
            }
        }
    }

    fn note_held(&mut self, listed: &Listed, erased_items: usize) {
        let edit = &mut self.findings.edit;
        if listed.author == self.me && erased_items > listed.dropped_items {
            edit.erased.push(listed.place());
        } else if listed.author != self.me && self.quarantined.contains(&listed.hash) {
            edit.dropped.push(listed.place());
        }
    }

    fn note_lacking(&mut self, listed: &Listed, revoked: Option<Revoked>) {
        let findings = &mut self.findings;
        if listed.author == self.me {
            findings
                .lacking
                .extend((listed.seq < self.outbox).then_some(listed));
            return;
        }
        let is_quarantined = self.quarantined.contains(&listed.hash);
        // A later entry may rest on a new grant that the provider has missed.
        let is_discarded = revoked.and_then(|revoked| revoked.discarded_at) >= Some(listed.time);
        let is_cut_off = revoked.is_some_and(|revoked| Some(listed.seq) > revoked.last);
        if is_discarded {
            findings.discarded.insert(listed.hash);
            findings
                .edit
                .dropped
                .extend(is_quarantined.then(|| listed.place()));
        } else if !(is_quarantined && is_cut_off) {
            findings.lacking.push(*listed);
        }
    }
}

impl ChainSpan {
    fn of(span: &[Listed]) -> Self {
        let held = |listed: &Listed| HeldEntry {
            hash: listed.hash,
            erased_items: listed.dropped_items,
        };
        Self {
            author: span[0].author,
            first: span[0].seq,
            count: u16::try_from(span.len()).expect("a span is short"),
            digest: digest(&span.iter().map(held).collect::<Vec<_>>()),
        }
    }

    /// A fork can put any number of entries at one position. The client sends those that are not listed.
    fn read(&self, view: &dyn View) -> Result<Vec<HeldEntry>, ViewError> {
        let before = self.first.get() - 1;
        let last = before.saturating_add(self.count.into());
        let mut chain = view.chain(&self.author, Seq::new(before), 2 * usize::from(self.count))?;
        chain.retain(|(seq, _)| seq.get() <= last);
        let mut held = Vec::new();
        for (_, hash) in chain {
            let mut erased_items = view.dropped_items(&hash)?;
            // Text that has never arrived was not erased here (`CMP-43`).
            if erased_items > 0 {
                erased_items = erased_items.saturating_sub(view.missing_items(&hash)?.len());
            }
            held.push(HeldEntry { hash, erased_items });
        }
        Ok(held)
    }
}

/// The provider's side.
pub(super) fn answer(view: &dyn View, spans: &[ChainSpan]) -> Result<Vec<SpanContent>, Fault> {
    let entries: usize = spans.iter().map(|span| usize::from(span.count)).sum();
    let is_sized = |span: &ChainSpan| (1..=AUDIT_SPAN_ENTRIES_MAX).contains(&span.count);
    if entries > AUDIT_ENTRIES_MAX || !spans.iter().all(is_sized) {
        return Err(Violation::RefreshForm.into());
    }
    let mut differing = Vec::new();
    for (number, span) in spans.iter().enumerate() {
        let held = span.read(view)?;
        if digest(&held) != span.digest {
            differing.push(SpanContent {
                span: number,
                held,
                revoked: view.revoked(&span.author)?,
            });
        }
    }
    Ok(differing)
}

/// Release 0.3.0 takes a `Hello` for a refresh only if that lists one version, and does not read its token.
pub(super) fn version_token() -> Token {
    Token(encode_canonical(&CAPABILITY_AUDIT))
}

pub(super) fn is_offered_in(hello: &Hello) -> bool {
    let decode = |token: &Token| decode_canonical::<u16>("version", &token.0, TOKEN_BYTES_MAX).ok();
    hello.token.as_ref().and_then(decode) >= Some(CAPABILITY_AUDIT)
}

pub(super) fn digest(held: &[HeldEntry]) -> Digest {
    Digest::of_bytes(&[&encode_canonical(held)])
}
