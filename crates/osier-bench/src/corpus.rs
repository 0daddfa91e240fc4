//! Numbered Nostr notes of about 550 bytes, one second apart.
//!
//! One of 1,000 authors writes a tenth of them. Every third is a reply with an `e` and a `p` tag.

use std::{
    ops::Range,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use osier_nostr::{Event, EventKey, PublicKey, testing};

const AUTHORS: u64 = 1_000;
/// Every such note is by the prolific author.
pub(crate) const PROLIFIC_EVERY: u64 = 10;
/// The number of notes with the `t` tag `rare`.
pub(crate) const RARE: u64 = 13;
const YEAR_S: u64 = 365 * 86_400;

#[derive(Debug)]
pub(crate) struct Corpus {
    /// None of them writes live events.
    authors: Vec<EventKey>,
    /// Also makes corpora differ, since a relay that the user started keeps earlier ones.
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
            let parent = notes.last().filter(|_| n % 3 == 0);
            notes.push(self.note(n, parent));
        }
        notes
    }

    fn note(&self, n: u64, parent: Option<&Event>) -> Event {
        let parent = parent.map(|it| (it.id().to_string(), it.pubkey().to_string()));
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
