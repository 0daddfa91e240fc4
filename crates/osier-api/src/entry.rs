//! Entries: as they are read, and as they are written.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Hex, hex};

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Entry {
    pub hash: Hex,
    pub author: Hex,
    /// In a closed space: the member whose device `author` is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub member: Option<Hex>,
    /// The sequence number in the author's chain, from 1.
    pub seq: u64,
    /// The author's entry before it.
    pub prev: Option<Hex>,
    /// Referenced entries of other authors.
    pub deps: Vec<Hex>,
    /// The author's clock, in milliseconds since 1970.
    pub time_ms: u64,
    pub kind: u64,
    pub items: Vec<Item>,
    /// The hash of the message that it replies to, unless it has lost its content.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reply_to: Option<Hex>,
    /// The log position. Present only in order of arrival.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub position: Option<String>,
}

/// A piece of an entry's body.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Item {
    /// UTF-8.
    Text(String),
    /// Other bytes.
    Base64(String),
    /// The hash of an item that was dropped without a reason.
    Dropped(Hex),
    Gone(Gone),
}

/// An item that was dropped for a known reason.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Gone {
    pub hash: Hex,
    /// `deleted`, `vanished`, `replaced` or `expired`.
    pub why: String,
}

impl Entry {
    pub fn new(entry: &osier::Entry, at: Option<osier::Position>) -> Self {
        let header = entry.header();
        let reply_to = entry.reply_to();
        // Programs take every item for content.
        let content = &entry.items()[..entry.items().len() - usize::from(reply_to.is_some())];
        Self {
            hash: hex(entry.hash()),
            author: hex(header.author()),
            member: None,
            seq: header.seq().get(),
            prev: header.prev().map(hex),
            deps: header.deps().iter().map(hex).collect(),
            time_ms: header.time().as_millis(),
            kind: header.kind().get().into(),
            items: content.iter().map(Item::new).collect(),
            reply_to: reply_to.map(hex),
            position: at.map(|at| at.to_string()),
        }
    }

    /// Shows an item of `entry` without its content.
    pub fn hide(&mut self, entry: &osier::Entry, index: usize, reason: Option<osier::DropReason>) {
        if let Some(item) = self.items.get_mut(index) {
            *item = Item::dropped(&entry.items()[index], reason);
        }
        self.reply_to = None;
    }
}

impl Item {
    fn new(item: &osier::Item) -> Self {
        let Some(bytes) = item.bytes() else {
            return Self::dropped(item, item.reason());
        };
        Self::of_bytes(bytes)
    }

    /// Text if the bytes are UTF-8, and else base64.
    pub fn of_bytes(bytes: &[u8]) -> Self {
        match str::from_utf8(bytes) {
            Ok(text) => Self::Text(text.to_owned()),
            Err(_) => Self::Base64(data_encoding::BASE64.encode(bytes)),
        }
    }

    /// The item without its content.
    pub fn dropped(item: &osier::Item, reason: Option<osier::DropReason>) -> Self {
        let hash = hex(item.hash());
        match reason.map(|reason| reason.as_str().to_owned()) {
            Some(why) => Self::Gone(Gone { hash, why }),
            None => Self::Dropped(hash),
        }
    }

    /// None if the item was dropped.
    pub fn bytes(&self) -> Option<Vec<u8>> {
        match self {
            Self::Text(text) => Some(text.as_bytes().to_vec()),
            Self::Base64(text) => data_encoding::BASE64.decode(text.as_bytes()).ok(),
            Self::Dropped(_) | Self::Gone(_) => None,
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct EntryPage {
    pub entries: Vec<Entry>,
    /// Pass this as `after` for the next page.
    pub next: String,
    /// In order of arrival: like `next`, but refused with `start_over` after a restore.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub cursor: Option<String>,
    /// Whether nothing follows now.
    pub done: bool,
}

/// Entries to append, in order.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Publish {
    /// At most 8,192.
    pub entries: Vec<Draft>,
    /// Makes the request safe to repeat: with the same key, it returns the first one's hashes and writes
    /// nothing. 1 to 128 bytes. It lasts for this node's next 16,384 entries in the topic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub key: Option<String>,
}

/// An entry of one item: text, or bytes in base64.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(untagged)]
pub enum Draft {
    Plain(String),
    Text { text: String },
    Base64 { base64: String },
}

/// The result of a durable write.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(untagged)]
pub enum Written {
    /// For a JSON or binary body.
    Hashes { hashes: Vec<Hex> },
    /// For a body of lines.
    Lines {
        entries: u64,
        /// Hash of the last; null if there was none.
        last: Option<Hex>,
        /// The end of the log now.
        position: String,
    },
}

/// This node's messages and values that no archive had when it lost write access.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Undelivered {
    /// Oldest first.
    pub entries: Vec<Entry>,
}
