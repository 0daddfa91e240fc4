//! Events as tantivy documents, and filters as tantivy queries.

use osier_nostr::{Event, EventId, EventKind, Filter, Letter, PublicKey, SearchText, Tag, groups};
use tantivy::{
    TantivyDocument, Term,
    query::{BooleanQuery, ConstScoreQuery, PhraseQuery, Query, TermQuery, TermSetQuery},
    schema::{FAST, Field, INDEXED, IndexRecordOption, Schema, TextFieldIndexing, TextOptions},
};

use crate::fulltext::directory::FORMAT;

const TEXT: Field = Field::from_field_id(0);
/// The start of the id, to look a document up.
pub(super) const KEY: Field = Field::from_field_id(1);
/// Hashes of the author, the kind and the tags. A collision only adds a candidate.
const FACET: Field = Field::from_field_id(2);
const FIRST_COLUMN: u32 = 3;

pub(super) const TIME_COLUMN: &str = "time";
/// Equal for group events that have the same readers, and 0 for all other events.
pub(super) const AUDIENCE_COLUMN: &str = "audience";
/// As numbers, because a column of bytes would need a dictionary.
pub(super) const ID_COLUMNS: [&str; 4] = ["id0", "id1", "id2", "id3"];

/// Enough that nobody can mine an id with another event's key.
const KEY_BYTES: usize = 12;

pub(super) fn schema() -> Schema {
    // `SearchText` has already split and folded the words.
    let indexing = TextFieldIndexing::default()
        .set_tokenizer("whitespace")
        .set_index_option(IndexRecordOption::WithFreqsAndPositions);
    let text = TextOptions::default().set_indexing_options(indexing);
    let mut schema = Schema::builder();
    assert_eq!(schema.add_text_field(&format!("text{FORMAT}"), text), TEXT);
    assert_eq!(schema.add_bytes_field("key", INDEXED), KEY);
    assert_eq!(schema.add_bytes_field("facet", INDEXED), FACET);
    for name in ID_COLUMNS.into_iter().chain([TIME_COLUMN, AUDIENCE_COLUMN]) {
        schema.add_u64_field(name, FAST);
    }
    schema.build()
}

pub(super) fn document(event: &Event) -> TantivyDocument {
    let id = *event.id().as_bytes();
    let mut document = TantivyDocument::new();
    document.add_text(TEXT, SearchText::of(event).as_str());
    document.add_bytes(KEY, &id[..KEY_BYTES]);
    document.add_bytes(FACET, &author(&event.pubkey()));
    document.add_bytes(FACET, &kind(event.kind()));
    for (letter, value) in event.tags().iter().filter_map(Tag::indexed) {
        document.add_bytes(FACET, &tag(letter, value));
    }
    let id = id
        .as_chunks()
        .0
        .iter()
        .map(|bytes| u64::from_be_bytes(*bytes));
    let columns = id.chain([event.created_at().get(), audience(event)]);
    for (value, field) in columns.zip(FIRST_COLUMN..) {
        document.add_u64(Field::from_field_id(field), value);
    }
    document
}

fn audience(event: &Event) -> u64 {
    if !groups::is_group_event(event) {
        return 0;
    }
    u64::from_be_bytes(match groups::group_of(event) {
        // The searchable kinds of a group are all messages, apart from its metadata.
        Some(group) if !groups::kind::is_list(event.kind()) => hash(2, group.as_bytes()),
        _ => hash(3, event.id().as_bytes()),
    })
}

/// All conditions but those on time. Only the phrases contribute to the score.
pub(super) fn query(filter: &Filter) -> BooleanQuery {
    let facet = |facet: Facet| Term::from_field_bytes(FACET, &facet);
    let mut all: Vec<_> = phrases(filter).iter().map(|words| phrase(words)).collect();
    all.extend(filter.ids().map(|ids| any_of(ids, key)));
    all.extend(
        filter
            .authors()
            .map(|keys| any_of(keys, |key| facet(author(key)))),
    );
    all.extend(
        filter
            .kinds()
            .map(|kinds| any_of(kinds, |number| facet(kind(*number)))),
    );
    for tags in filter.tags() {
        all.push(any_of(tags.values(), |value| {
            facet(tag(tags.letter(), value))
        }));
    }
    BooleanQuery::intersection(all)
}

pub(super) fn phrases(filter: &Filter) -> &[String] {
    filter.search().map_or(&[], |query| query.phrases())
}

fn phrase(phrase: &str) -> Box<dyn Query> {
    match <[Term; 1]>::try_from(words(phrase)) {
        Ok([word]) => Box::new(TermQuery::new(word, IndexRecordOption::WithFreqs)),
        Err(words) => Box::new(PhraseQuery::new(words)),
    }
}

fn any_of<T>(values: &[T], term: impl Fn(&T) -> Term) -> Box<dyn Query> {
    let set = TermSetQuery::new(values.iter().map(term));
    Box::new(ConstScoreQuery::new(Box::new(set), 0.0))
}

pub(super) fn words(phrase: &str) -> Vec<Term> {
    let words = phrase.split_terminator(' ');
    words
        .map(|word| Term::from_field_text(TEXT, word))
        .collect()
}

pub(super) fn key(id: &EventId) -> Term {
    Term::from_field_bytes(KEY, &id.as_bytes()[..KEY_BYTES])
}

type Facet = [u8; 8];

fn author(key: &PublicKey) -> Facet {
    hash(0, key.as_bytes())
}

fn kind(kind: EventKind) -> Facet {
    hash(1, &kind.get().to_be_bytes())
}

fn tag(letter: Letter, value: &str) -> Facet {
    hash(letter.get(), value.as_bytes())
}

fn hash(domain: u8, value: &[u8]) -> Facet {
    let hash = blake3::Hasher::new()
        .update(&[domain])
        .update(value)
        .finalize();
    std::array::from_fn(|at| hash.as_bytes()[at])
}
