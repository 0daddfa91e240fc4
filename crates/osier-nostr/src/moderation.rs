//! Moderation records, and the rule that a subject's records add up to (`MOD-1`, `MOD-2`).

mod lists;
mod pasted;
mod subject;

use osier_core::Kind;
use serde_json::{Value, json};
use strum::{Display, EnumString, FromRepr};

pub use self::{
    lists::Lists,
    pasted::Pasted,
    subject::{Category, Subject},
};
use crate::{Event, EventId, EventKind, PublicKey, UnverifiedEvent, groups};

/// The kind of entries that hold records. The entry's signature is the record's.
pub const ENTRY_KIND: Kind = Kind::MODERATION;

/// Bytes of a reason. Records are kept forever. Over it: the action is refused.
pub const REASON_BYTES_MAX: usize = 1_024;

/// Bytes of a record: enough for a reason of nothing but escapes. Over it: the item is ignored.
const RECORD_BYTES_MAX: usize = 8 * REASON_BYTES_MAX;

/// The latest time of a peer's record (the year 10889), so that a local one can always be later.
const SHARED_TIME_MS_MAX: u64 = 1 << 48;

/// The discriminants are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Display, EnumString, FromRepr)]
#[strum(serialize_all = "lowercase")]
#[repr(u8)]
pub enum Verb {
    /// Ends the subject's rule.
    Clear = 0,
    /// Closes the reports so far, and leaves the rule as it is.
    Dismiss = 1,
    Allow = 2,
    /// Applies a node's records here.
    Follow = 3,
    /// Refuses new events or connections.
    Ban = 4,
    /// Erases events, whenever and however they arrive.
    Remove = 5,
}

impl Verb {
    /// Whether this replaces the earlier verb as a subject's rule. Banning a key after removing it
    /// is natural, and must not let its events return.
    pub fn supersedes(self, earlier: Option<Self>) -> bool {
        self != Self::Dismiss && (self, earlier) != (Self::Ban, Some(Self::Remove))
    }

    fn applies_to(self, category: Category) -> bool {
        use Category::{Address, Event, Key, Kind, Node};
        match self {
            Self::Clear => true,
            Self::Remove | Self::Dismiss => matches!(category, Event | Key),
            Self::Allow | Self::Ban => matches!(category, Key | Kind | Address),
            Self::Follow => category == Node,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ActionInvalid {
    #[error("{text:?} is not {expected}")]
    Subject {
        text: String,
        expected: &'static str,
    },
    #[error("`{0}` does not apply to the type `{1}`")]
    Mismatch(Verb, Category),
    #[error("the reason is longer than {REASON_BYTES_MAX} bytes")]
    ReasonTooLong,
}

/// A verb, and a subject that it applies to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Action {
    verb: Verb,
    subject: Subject,
    reason: String,
}

impl Action {
    pub fn new(verb: Verb, subject: Subject, reason: &str) -> Result<Self, ActionInvalid> {
        if !verb.applies_to(subject.category()) {
            return Err(ActionInvalid::Mismatch(verb, subject.category()));
        }
        if reason.len() > REASON_BYTES_MAX {
            return Err(ActionInvalid::ReasonTooLong);
        }
        Ok(Self {
            verb,
            subject,
            reason: reason.to_owned(),
        })
    }

    /// Removes an event. Truncates a long reason.
    pub fn remove_event(id: EventId, reason: &str) -> Self {
        Self {
            verb: Verb::Remove,
            subject: Subject::Event(id),
            reason: reason.chars().take(REASON_BYTES_MAX / 4).collect(),
        }
    }

    pub fn verb(&self) -> Verb {
        self.verb
    }

    pub fn subject(&self) -> Subject {
        self.subject
    }

    pub fn reason(&self) -> &str {
        &self.reason
    }
}

/// An action as it is logged and shared.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    pub action: Action,
    pub time_ms: u64,
    /// The Nostr key that asked for it; `None` for the node's operator.
    pub by: Option<PublicKey>,
}

impl Record {
    pub fn to_json(&self) -> String {
        let Self { action, .. } = self;
        let record = json!({
            "action": action.verb.to_string(),
            "by": self.by.map(|key| key.to_string()),
            "reason": action.reason,
            "subject": action.subject.to_string(),
            "time_ms": self.time_ms,
            "type": action.subject.category().to_string(),
        });
        record.to_string()
    }

    pub fn parse(bytes: &[u8]) -> Option<Self> {
        if bytes.len() > RECORD_BYTES_MAX {
            return None;
        }
        let record: Value = serde_json::from_slice(bytes).ok()?;
        let text = |name: &str| record.get(name)?.as_str();
        let subject = Subject::parse(text("type")?.parse().ok()?, text("subject")?).ok()?;
        Some(Self {
            action: Action::new(text("action")?.parse().ok()?, subject, text("reason")?).ok()?,
            time_ms: record.get("time_ms")?.as_u64()?,
            by: text("by").and_then(PublicKey::from_hex),
        })
    }

    /// Whether it may travel in a topic (`MOD-201`). Addresses are personal data, and each operator
    /// alone chooses whom to follow.
    pub fn is_shareable(&self) -> bool {
        !matches!(self.action.subject, Subject::Address(_) | Subject::Node(_))
            && self.time_ms <= SHARED_TIME_MS_MAX
    }
}

/// The subjects whose removal takes this event with it (`MOD-3`). A repost holds a full copy of its
/// original, and counts if it has the tag by which the index can find it.
pub fn subjects_of(event: &Event) -> Vec<Subject> {
    // It may be all that keeps a node with groups off from serving a lost key's private groups (`GRP-213`).
    if groups::is_groupless_record(event) {
        return Vec::new();
    }
    let mut subjects = vec![Subject::Event(event.id()), Subject::Key(event.pubkey())];
    if matches!(event.kind(), EventKind::REPOST | EventKind::GENERIC_REPOST)
        && let Ok(original) = UnverifiedEvent::parse(event.content())
    {
        // Unverified, since a forged copy harms only the repost itself.
        let original = original.trust_stored();
        for (tag, subject) in [
            ("e", Subject::Event(original.id())),
            ("p", Subject::Key(original.pubkey())),
        ] {
            let value = subject.to_string();
            if event.values(tag).any(|named| named == value) {
                subjects.push(subject);
            }
        }
    }
    subjects
}

#[cfg(test)]
mod tests {
    use super::*;

    const VECTOR: &str =
        r#"{"action":"ban","by":null,"reason":"spam","subject":"7","time_ms":9,"type":"kind"}"#;

    /// MOD-1.
    #[test]
    fn a_record_has_the_text_of_the_spec() {
        let record = Record {
            action: Action::new(Verb::Ban, Subject::Kind(EventKind::REACTION), "spam").unwrap(),
            time_ms: 9,
            by: None,
        };
        assert_eq!(record.to_json(), VECTOR);
        assert_eq!(Record::parse(VECTOR.as_bytes()), Some(record));
        for (valid, invalid) in [
            ("ban", "remove"),
            ("ban", "mute"),
            ("7", "70000"),
            ("9", "-9"),
            ("spam", &"x".repeat(REASON_BYTES_MAX + 1)),
        ] {
            let text = VECTOR.replace(valid, invalid);
            assert_eq!(Record::parse(text.as_bytes()), None, "{text}");
        }
    }
}
