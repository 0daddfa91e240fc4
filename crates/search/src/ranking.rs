//! Finds the best candidates for one filter, by BM25.

use std::{cmp::Reverse, collections::BTreeSet};

use osier_nostr::{Event, EventId, Filter, SearchText, Seconds};
use tantivy::{
    DocSet, Score, SegmentReader, TERMINATED,
    fieldnorm::FieldNormReader,
    query::{Bm25Weight, EmptyWeight, EnableScoring, Query, Scorer, Weight},
};

use crate::{
    error::Result,
    index::SearchIndex,
    limit, schema,
    search::{Loader, StepBudget},
    segment::Columns,
};

pub(crate) struct Ranking {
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
    pub(crate) fn new(index: &SearchIndex, filter: &Filter, capacity: usize) -> Result<Self> {
        // In this order, because events move from the backlog to the snapshot.
        let (backlog, is_whole) = index.journal().backlog(limit::BACKLOG_EVENTS_MAX);
        let snapshot = index.snapshot();
        let phrases = schema::phrases(filter);
        let mut ranking = Self {
            backlog,
            bm25: vec![Bm25Weight::for_one_term(0, 0, TYPICAL_WORDS); phrases.len()],
            segments: Vec::new(),
            weight: Box::new(EmptyWeight),
            best: Best {
                ranks: BTreeSet::new(),
                capacity,
                is_truncated: false,
            },
            is_caught_up: is_whole && snapshot.as_ref().is_some_and(|it| it.is_swept),
        };
        if let Some(searcher) = snapshot
            .map(|it| it.searcher)
            .filter(|it| it.num_docs() > 0)
        {
            let scoring = EnableScoring::enabled_from_searcher(&searcher);
            ranking.weight = schema::query(filter).weight(scoring)?;
            ranking.segments = searcher.segment_readers().to_vec();
            for (bm25, phrase) in ranking.bm25.iter_mut().zip(phrases) {
                *bm25 = Bm25Weight::for_terms(&searcher, &schema::words(phrase))?;
            }
        }
        Ok(ranking)
    }

    /// Ranks one segment and part of the backlog. Returns whether everything is ranked.
    pub(crate) fn step(&mut self, filter: &Filter, loader: &mut Loader) -> Result<bool> {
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
    pub(crate) fn pop(&mut self) -> Option<EventId> {
        self.best.ranks.pop_last().map(|rank| rank.id.0)
    }

    /// Whether every match was among the candidates.
    pub(crate) fn is_exhaustive(&self) -> bool {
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
            let (time, id) = (columns.time(doc), || columns.id(doc));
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
            let worst = self.ranks.first().map(|it| (it.score, it.time));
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

/// Stands in for the average length of a text while the index is empty.
const TYPICAL_WORDS: Score = 30.0;
