//! Finds the best candidates for one filter, by BM25 with constant statistics (`NOS-235`).
//!
//! With real ones, the order of public events would tell which words occur in private ones.

use std::{cmp::Reverse, collections::BTreeSet};

use osier_nostr::{Event, EventId, Filter, SearchText, Seconds};
use tantivy::{
    DocSet, Score, SegmentReader, TERMINATED, Term,
    fieldnorm::FieldNormReader,
    query::{
        Bm25StatisticsProvider, Bm25Weight, EmptyWeight, EnableScoring, Query, Scorer, Weight,
    },
    schema::Field,
};

use crate::fulltext::{
    error::Result,
    index::SearchIndex,
    limit, schema,
    search::{Loader, StepBudget},
    segment::Columns,
};

pub(super) struct Ranking {
    /// Events that are not indexed yet.
    backlog: Vec<EventId>,
    /// Scores the backlog as the index would: one per phrase.
    bm25: Vec<Bm25Weight>,
    segments: Vec<SegmentReader>,
    weight: Box<dyn Weight>,
    best: Best,
    is_caught_up: bool,
}

struct Best {
    ranks: BTreeSet<Rank>,
    capacity: usize,
    is_truncated: bool,
}

/// Higher is better.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// The bits of a positive float, which sort like its value.
    score: u32,
    time: u64,
    id: Reverse<EventId>,
}

impl Ranking {
    /// Covers the views opened before this call.
    pub(super) fn new(index: &SearchIndex, filter: &Filter, capacity: usize) -> Result<Self> {
        // In this order, because events move from the backlog to the snapshot.
        let (backlog, is_whole) = index.journal().backlog(limit::BACKLOG_EVENTS_MAX);
        let snapshot = index.snapshot();
        let weigh = |phrase: &String| Bm25Weight::for_terms(&Constant, &schema::words(phrase));
        let bm25: tantivy::Result<_> = schema::phrases(filter).iter().map(weigh).collect();
        let mut ranking = Self {
            backlog,
            bm25: bm25?,
            segments: Vec::new(),
            weight: Box::new(EmptyWeight),
            best: Best {
                ranks: BTreeSet::new(),
                capacity,
                is_truncated: false,
            },
            is_caught_up: is_whole && snapshot.as_ref().is_some_and(|snapshot| snapshot.is_swept),
        };
        if let Some(searcher) = snapshot
            .map(|snapshot| snapshot.searcher)
            .filter(|searcher| searcher.num_docs() > 0)
        {
            let scoring = EnableScoring::enabled_from_statistics_provider(&Constant, &searcher);
            ranking.weight = schema::query(filter).weight(scoring)?;
            ranking.segments = searcher.segment_readers().to_vec();
        }
        Ok(ranking)
    }

    /// Ranks one segment and part of the backlog. Returns whether everything is ranked.
    pub(super) fn step(&mut self, filter: &Filter, loader: &mut Loader) -> Result<bool> {
        if let Some(segment) = self.segments.pop() {
            self.rank_segment(filter, &segment, loader)?;
        }
        let mut budget = StepBudget::default();
        while budget.has_room()
            && let Some(id) = self.backlog.pop()
        {
            if let Some(event) = loader.load(&id, filter, &mut budget)? {
                let score = self.score(filter, &event);
                self.best.offer(score, event.created_at().get(), || id);
            }
        }
        Ok(self.segments.is_empty() && self.backlog.is_empty())
    }

    /// The best remaining candidate. One that was being indexed meanwhile may come twice.
    pub(super) fn pop(&mut self) -> Option<EventId> {
        self.best.ranks.pop_last().map(|rank| rank.id.0)
    }

    /// Whether every match was among the candidates.
    pub(super) fn is_exhaustive(&self) -> bool {
        self.is_caught_up && !self.best.is_truncated
    }

    fn rank_segment(
        &mut self,
        filter: &Filter,
        segment: &SegmentReader,
        loader: &mut Loader,
    ) -> Result<()> {
        let columns = Columns::open(segment)?;
        let since = filter.since().map_or(0, Seconds::get);
        let until = filter.until().map_or(u64::MAX, Seconds::get);
        let mut scorer = self.weight.scorer(segment, 1.0)?;
        while let doc @ ..TERMINATED = scorer.doc() {
            let time = columns.time(doc);
            let id = || columns.id(doc);
            if (since..=until).contains(&time)
                && !segment.is_deleted(doc)
                && loader.is_in_audience(columns.audience(doc), id)?
            {
                self.best.offer(scorer.score(), time, id);
            }
            scorer.advance();
        }
        Ok(())
    }

    fn score(&self, filter: &Filter, event: &Event) -> Score {
        let narrow = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        let text = SearchText::of(event);
        let length = FieldNormReader::fieldnorm_to_id(narrow(text.word_count()));
        let phrases = self.bm25.iter().zip(schema::phrases(filter));
        phrases
            .map(|(bm25, phrase)| bm25.score(length, narrow(text.occurrences(phrase))))
            .sum()
    }
}

impl Best {
    fn offer(&mut self, score: Score, time: u64, id: impl FnOnce() -> EventId) {
        let score = score.to_bits();
        if self.ranks.len() == self.capacity {
            self.is_truncated = true;
            let worst = self.ranks.first().map(|rank| (rank.score, rank.time));
            if Some((score, time)) < worst {
                return;
            }
        }
        let id = Reverse(id());
        self.ranks.insert(Rank { score, time, id });
        if self.ranks.len() > self.capacity {
            self.ranks.pop_first();
        }
    }
}

/// The statistics of an index in which all words are equally rare, and texts are of typical length.
struct Constant;

impl Bm25StatisticsProvider for Constant {
    fn total_num_tokens(&self, _: Field) -> tantivy::Result<u64> {
        Ok(TEXTS * TYPICAL_WORDS)
    }

    fn total_num_docs(&self) -> tantivy::Result<u64> {
        Ok(TEXTS)
    }

    fn doc_freq(&self, _: &Term) -> tantivy::Result<u64> {
        Ok(1)
    }
}

const TEXTS: u64 = 1_000;
const TYPICAL_WORDS: u64 = 30;
