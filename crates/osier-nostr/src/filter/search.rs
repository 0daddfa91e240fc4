//! The `search` condition of NIP-50: <https://github.com/nostr-protocol/nips/blob/master/50.md>.
//!
//! This module defines what matches (`NOS-50`), for live events and for the search index alike.
//! Changing the text of an event needs a new format of that index.

use std::cell::OnceCell;

use serde_json::Value;

use super::words::words;
use crate::{event::Event, kind::EventKind, limit};

/// Phrases that must all occur.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchQuery {
    source: Box<str>,
    phrases: Vec<String>,
}

/// The searchable words of an event, each followed by a space.
#[derive(Debug)]
pub struct SearchText {
    words: String,
    /// The offsets of the words, ordered by the text from there on. With this suffix array, a long
    /// event is not read once per subscription.
    suffixes: OnceCell<Vec<usize>>,
}

impl SearchQuery {
    /// `None` if the text is blank or has only NIP-50's extensions, and so restricts nothing.
    pub(super) fn parse(source: &str) -> Option<Self> {
        let mut terms = Vec::new();
        let start = &source[..source.floor_char_boundary(QUERY_BYTES_MAX)];
        // Phone keyboards type curly quotes.
        for (n, part) in start.split(['"', '\u{201c}', '\u{201d}']).enumerate() {
            if n % 2 == 1 {
                terms.push(part);
            } else {
                terms.extend(part.split_whitespace().filter(|term| !is_extension(term)));
            }
        }
        if terms.is_empty() {
            // On its own, "error:timeout" is more likely text than an unknown extension.
            let is_standard = |term: &str| EXTENSIONS.iter().any(|key| term.starts_with(key));
            terms.extend(start.split_whitespace().filter(|term| !is_standard(term)));
        }
        if terms.is_empty() {
            return None;
        }
        let mut phrases: Vec<String> = terms.into_iter().filter_map(phrase).collect();
        phrases.truncate(PHRASES_MAX);
        let source = source.into();
        Some(Self { source, phrases })
    }

    pub(super) fn source(&self) -> &str {
        &self.source
    }

    /// Each has one or more words, in the form of [`SearchText`]. Without any, nothing matches.
    pub fn phrases(&self) -> &[String] {
        &self.phrases
    }

    pub(super) fn weight(&self) -> usize {
        WEIGHT + self.source.len() / limit::VALUE_BYTES
    }

    pub(super) fn matches(&self, text: &SearchText) -> bool {
        !self.phrases.is_empty()
            && self
                .phrases
                .iter()
                .all(|phrase| text.occurrences(phrase) > 0)
    }
}

/// Whether a term is a `key:value` pair, as opposed to a link or a time of day.
fn is_extension(term: &str) -> bool {
    term.split_once(':').is_some_and(|(key, value)| {
        let is_name = !key.is_empty() && key.bytes().all(|byte| byte.is_ascii_lowercase());
        is_name && key != "nostr" && value.starts_with(char::is_alphanumeric)
    })
}

fn phrase(term: &str) -> Option<String> {
    let words = words(term);
    let end = words[..words.floor_char_boundary(PHRASE_BYTES_MAX)].rfind(' ')?;
    Some(words[..=end].to_owned())
}

impl SearchText {
    /// Whether events of this kind can be found. Unknown kinds cannot, as they may be private.
    pub fn covers(kind: EventKind) -> bool {
        PROSE_KINDS.contains(&kind.get()) || PROFILE_KINDS.contains(&kind.get())
    }

    pub fn of(event: &Event) -> Self {
        let mut text = Self {
            words: String::new(),
            suffixes: OnceCell::new(),
        };
        if PROFILE_KINDS.contains(&event.kind().get()) {
            text.push_profile(&serde_json::from_str(event.content()).unwrap_or_default());
        } else {
            text.words = words(event.content());
        }
        for tag in event.tags().iter().filter(|tag| TAGS.contains(&tag.name())) {
            text.words += &words(tag.value().unwrap_or_default());
        }
        text
    }

    fn push_profile(&mut self, profile: &Value) {
        let field = |key: &str| words(profile[key].as_str().unwrap_or_default());
        let names = ["name", "display_name"].map(field).concat();
        self.words += &names;
        self.words += &["nip05", "about", "description"].map(field).concat();
        // Clients look people up while the user types, so prefixes count as words. The last one
        // repeats the name, which ranks it above longer names and mentions.
        for name in names.split_terminator(' ').take(NAME_WORDS_MAX) {
            for (at, c) in name.char_indices() {
                self.words.extend([&name[..at + c.len_utf8()], " "]);
            }
        }
    }

    pub fn as_str(&self) -> &str {
        &self.words
    }

    pub fn word_count(&self) -> usize {
        self.suffixes().len()
    }

    /// How often one of [`SearchQuery::phrases`] occurs.
    pub fn occurrences(&self, phrase: &str) -> usize {
        let all = self.suffixes();
        let phrase = phrase.as_bytes();
        let first = all.partition_point(|at| self.suffix(*at) < phrase);
        all[first..].partition_point(|at| self.suffix(*at).starts_with(phrase))
    }

    fn suffixes(&self) -> &[usize] {
        self.suffixes.get_or_init(|| {
            let mut starts = vec![0];
            starts.extend(self.words.match_indices(' ').map(|(at, _)| at + 1));
            starts.pop();
            starts.sort_unstable_by_key(|at| self.suffix(*at));
            starts
        })
    }

    fn suffix(&self, at: usize) -> &[u8] {
        &self.words.as_bytes()[at..self.words.len().min(at + PHRASE_BYTES_MAX)]
    }
}

/// Kinds whose content is plain text: notes, chat, media captions, comments, articles, listings.
const PROSE_KINDS: &[u16] = &[
    1, 9, 11, 20, 21, 22, 42, 1063, 1068, 1111, 1311, 1621, 9802, 30_023, 30_311, 30_402, 30_617,
    30_818, 31_922, 31_923, 34_235, 34_236, 34_550, 39_000, 39_089,
];

/// Kinds whose content is a JSON object with a name: users, channels, stalls, products, apps.
const PROFILE_KINDS: &[u16] = &[0, 40, 41, 30_017, 30_018, 31_990];

const TAGS: &[&str] = &[
    "title",
    "subject",
    "summary",
    "name",
    "about",
    "description",
    "t",
];

const EXTENSIONS: &[&str] = &["include:", "domain:", "language:", "sentiment:", "nsfw:"];

// These bound the work for one query or profile. What lies beyond is ignored.
const QUERY_BYTES_MAX: usize = 512;
const PHRASE_BYTES_MAX: usize = 256;
const PHRASES_MAX: usize = 16;
const NAME_WORDS_MAX: usize = 8;

/// Allows a connection some 60 open searches. The fan-out tries each on every new event.
const WEIGHT: usize = limit::OPEN_VALUES_MAX / 64;

#[cfg(test)]
mod tests {
    use crate::{ClientMessage, Fanout, Filter, testing};

    fn finds(query: &str, kind: u16, content: &str) -> bool {
        let event = testing::event(1, 1, kind, &[&["title", "Heading"]], content);
        let filter = Filter::default().with_search(query);
        let mut fanout = Fanout::new();
        fanout.insert((), [filter.clone()]);
        assert_eq!(fanout.matching(&event) == [()], filter.matches(&event));
        filter.matches(&event)
    }

    /// NOS-50.
    #[test]
    fn search_queries_match_the_expected_events() {
        for (query, found, missed) in [
            ("red FOX", "A fox, Red.", "red foxes"),
            ("\"red fox\"", "a red\nfox", "fox red"),
            ("heading fox language:en", "#fox", "language:en"),
            (
                "https://a.example/b",
                "(https://a.example/b)",
                "b.example/a",
            ),
            ("error:timeout", "error: timeout", "error"),
            ("12:30", "at 12:30", "30 of 12"),
            ("creme strasse", "CRÈME Straße", "cream strasse"),
            ("οδος", "ΟΔΌΣ", "οδο"),
            ("東京", "今日は東京へ行く", "京都の東"),
            ("猫 nostr", "Ｎｏｓｔｒの黒猫です", "Nostrの犬"),
            ("ガス", "ｶﾞｽｺﾝﾛ", "カス"),
            ("서울", "서울에서", "서우"),
            ("ข้าว", "ฉันกินข้าวแล้ว", "ฉันอ่านข่าว"),
            ("काम", "मेरा काम", "कम"),
            ("كتب", "كَتَبَ", "كاتب"),
            ("⚡", "zap⚡\u{fe0f}⚡", "zap"),
        ] {
            assert!(finds(query, 1, found), "{query} in {found}");
            assert!(!finds(query, 1, missed), "{query} in {missed}");
        }
        assert!(finds(" include:spam ", 7, "") && !finds("?!", 1, "?!"));
        let long = "語".repeat(9_999);
        assert!(finds(&long, 1, &long));
    }

    #[test]
    fn profiles_are_found_by_the_start_of_a_name() {
        let profile = r#"{"name":"Alice Smith","about":"weaver","picture":"photo"}"#;
        assert!(finds("alice sm", 0, profile) && finds("weaver", 0, profile));
        assert!(!finds("name", 0, profile) && !finds("photo", 0, profile));
        assert!(!finds("alice", 0, "[\"alice\"]") && !finds("alice", 0, "alice"));
    }

    /// NOS-50.
    #[test]
    fn private_kinds_are_never_found() {
        for kind in [4, 13, 14, 15, 1059, 21_059, 24_133, 30_024, 30_078] {
            assert!(!finds("secret", kind, "secret"), "{kind}");
        }
    }

    #[test]
    fn a_search_is_written_as_it_was_read() {
        let text = r#"["REQ","s",{"kinds":[1],"search":"\"A b\" c:d"}]"#;
        assert_eq!(ClientMessage::parse(text).unwrap().to_json(), text);
    }
}
