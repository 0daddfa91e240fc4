//! Why something was refused: a machine-readable prefix and a sentence for people (NIP-01).

use strum::{IntoStaticStr, VariantArray};

use crate::limit;

/// The standardised first word of a reason, and what a client may do about it (`NOS-216`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Prefix {
    /// The event is already stored.
    Duplicate,
    /// Not enough proof of work: mine more.
    Pow,
    /// Refused for every client: give up.
    Blocked,
    /// Too much at once: come back later.
    RateLimited,
    /// Malformed: fix the message.
    Invalid,
    /// The authenticated keys do not suffice: authenticate as someone else.
    Restricted,
    /// Nobody received the ephemeral event.
    Mute,
    /// An internal error: try again.
    Error,
    /// Authenticate and ask again.
    AuthRequired,
    /// The relay does not offer this.
    Unsupported,
    /// A negentropy session has ended (NIP-77): open a new one.
    Closed,
}

impl Prefix {
    pub const COUNT: usize = Self::VARIANTS.len();
    pub const ALL: [Self; Self::COUNT] = *Self::VARIANTS.first_chunk().expect("same length");

    /// Its position in [`Prefix::ALL`].
    pub const fn index(self) -> usize {
        self as usize
    }

    /// The word before the colon.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Parses the prefix of a reason, if it is a known one.
    pub fn of(reason: &str) -> Option<Self> {
        let (word, _) = reason.split_once(':')?;
        Self::ALL.into_iter().find(|prefix| prefix.as_str() == word)
    }
}

/// The message in `OK`, `CLOSED`, `NEG-ERR` and `NOTICE`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reason(Box<str>);

/// Enough for a sentence that echoes truncated input.
const REASON_CHARS_MAX: usize = 8 * limit::ECHO_CHARS_MAX;

impl Reason {
    /// Truncates a long sentence.
    pub fn new(prefix: Prefix, sentence: &str) -> Self {
        let cut: String = sentence.chars().take(REASON_CHARS_MAX).collect();
        Self(format!("{}: {cut}", prefix.as_str()).into())
    }

    /// Takes text from another relay, node or plugin without adding a prefix. Truncates it.
    pub fn verbatim(text: &str) -> Self {
        Self(text.chars().take(REASON_CHARS_MAX).collect())
    }

    /// A caveat on a success. NIP-01 requires a prefix but defines none for this.
    pub fn warning(sentence: &str) -> Self {
        Self::verbatim(&format!("warning: {sentence}"))
    }

    /// The empty reason of a plain success.
    pub fn none() -> Self {
        Self(Box::default())
    }

    pub fn text(&self) -> &str {
        &self.0
    }

    pub fn prefix(&self) -> Option<Prefix> {
        Prefix::of(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// NOS-216.
    #[test]
    fn prefixes_round_trip_through_text() {
        for (index, prefix) in Prefix::ALL.into_iter().enumerate() {
            assert_eq!(prefix.index(), index);
            let reason = Reason::new(prefix, "why: because");
            assert_eq!(reason.prefix(), Some(prefix));
            assert!(reason.text().ends_with(": why: because"));
        }
        for text in ["", "blocked", "Blocked: x", "what: x"] {
            assert_eq!(Prefix::of(text), None, "{text}");
        }
        let long = Reason::new(Prefix::Error, &"x".repeat(1_000_000));
        assert!(long.text().len() < 1_000);
    }
}
