//! Numbered Nostr notes of about 550 bytes, one second apart.
//!
//! One of 1,000 authors writes a tenth of them. Every third is a reply with an `e` and a `p` tag.

use std::{
    ops::Range,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use osier_nostr::{Event, EventKey, PublicKey, testing};

const AUTHORS: u64 = 1_000;
/// One note in this many is by the prolific author.
pub(crate) const PROLIFIC_EVERY: u64 = 10;
/// The number of notes with the `t` tag `rare`.
pub(crate) const RARE: u64 = 13;
const YEAR_S: u64 = 365 * 86_400;

#[derive(Debug)]
pub(crate) struct Corpus {
    /// None of them writes live events.
    authors: Vec<EventKey>,
    /// When the corpus was created. This is part of each note, because a relay that the user
    /// started still holds the notes of earlier rounds, and would drop equal ones as duplicates.
    begun: Duration,
}

impl Corpus {
    pub(crate) fn new() -> Self {
        Self {
            authors: (0..AUTHORS).map(|n| author(u64::MAX / 2 + n)).collect(),
            begun: SystemTime::now()
                .duration_since(UNIX_EPOCH)
                .unwrap_or_default(),
        }
    }

    pub(crate) fn prolific_author(&self) -> PublicKey {
        self.authors[0].pubkey()
    }

    pub(crate) fn notes(&self, numbers: Range<u64>) -> Vec<Event> {
        let mut notes: Vec<Event> = Vec::new();
        for n in numbers {
            let parent = if n % 3 == 0 { notes.last() } else { None };
            notes.push(self.note(n, parent));
        }
        notes
    }

    fn note(&self, n: u64, parent: Option<&Event>) -> Event {
        let parent = parent.map(|event| (event.id().to_string(), event.pubkey().to_string()));
        let tags: &[&[&str]] = match &parent {
            _ if n < RARE => &[&["t", "rare"]],
            Some((id, author)) => &[&["e", id], &["p", author]],
            None => &[],
        };
        let author = if n.is_multiple_of(PROLIFIC_EVERY) {
            0
        } else {
            1 + n % (AUTHORS - 1)
        };
        let content = format!(
            "{n} {} {}",
            self.begun.subsec_nanos(),
            "words of a note ".repeat(9)
        );
        testing::draft(self.begun.as_secs() - YEAR_S + n, 1, tags, &content)
            .sign(&self.authors[author as usize])
    }
}

pub(crate) fn author(n: u64) -> EventKey {
    let mut bytes = [9; 32];
    bytes[..8].copy_from_slice(&n.to_be_bytes());
    EventKey::from_bytes(&bytes).expect("below the order of the curve")
}
