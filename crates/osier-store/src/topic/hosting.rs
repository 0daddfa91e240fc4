//! The server tokens that this node has issued, and the topics that each pays for (`CLO-3`).

use std::{collections::BTreeMap, sync::atomic::Ordering};

use osier_core::{Ticket, Timestamp, TokenId, TopicId, decode_canonical, encode_canonical};
use redb::ReadableTable;

use super::roster::SpaceNote;
use crate::{
    Store, StoreError,
    error::{Result, ensure},
};

/// Precedes a token's id in the table `meta`, whose unknown rows earlier releases leave alone.
const ROW_PREFIX: &str = "server token ";

const ROW_BYTES_MAX: usize = 64;

/// What a server keeps about a token. It knows neither `spaces` nor `until` of one that release 0.3.0 has issued.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TokenRecord {
    pub spaces: Option<u32>,
    pub until: Option<Timestamp>,
    pub bytes_max: Option<u64>,
    pub is_withdrawn: bool,
}

impl TokenRecord {
    fn encode(self) -> Vec<u8> {
        encode_canonical(&(self.spaces, self.until, self.bytes_max, self.is_withdrawn))
    }

    fn decode(row: &[u8]) -> Option<Self> {
        let (spaces, until, bytes_max, is_withdrawn) =
            decode_canonical("server token row", row, ROW_BYTES_MAX).ok()?;
        Some(Self {
            spaces,
            until,
            bytes_max,
            is_withdrawn,
        })
    }
}

impl Store {
    pub fn server_tokens(&self) -> Result<BTreeMap<TokenId, TokenRecord>, StoreError> {
        self.read_records("list the server tokens of", |tables| {
            let mut tokens = BTreeMap::new();
            for row in tables.meta.range(ROW_PREFIX..)? {
                let (key, row) = row?;
                let Some(id) = key.value().strip_prefix(ROW_PREFIX) else {
                    break;
                };
                let token = id
                    .parse::<TokenId>()
                    .ok()
                    .zip(TokenRecord::decode(row.value()));
                ensure(token.is_some(), "server token row")?;
                tokens.extend(token);
            }
            Ok(tokens)
        })
    }

    /// Changes a token's record, or an empty one.
    pub fn edit_server_token(
        &self,
        id: TokenId,
        edit: impl FnOnce(&mut TokenRecord),
    ) -> Result<(), StoreError> {
        let key = format!("{ROW_PREFIX}{id}");
        self.write("keep a server token in", |txn| {
            let stored = txn
                .tables
                .meta
                .get(key.as_str())?
                .and_then(|row| TokenRecord::decode(row.value()));
            let mut record = stored.unwrap_or_default();
            edit(&mut record);
            txn.tables
                .meta
                .insert(key.as_str(), record.encode().as_slice())?;
            Ok(())
        })?;
        self.note_hosting_changed();
        Ok(())
    }

    /// The token with which this server has taken a topic's space.
    pub fn token_of(&self, topic: TopicId) -> Result<Option<TokenId>, StoreError> {
        let ticket = self.read_records("read a ticket in", |tables| {
            tables.ticket(tables.number_or_unknown(&topic)?)
        })?;
        let Some(space) = ticket.as_ref().and_then(Ticket::closed_space) else {
            return Ok(None);
        };
        let note = self.space_note(space, SpaceNote::Hosting)?;
        Ok(note
            .and_then(|id| id.try_into().ok())
            .map(TokenId::from_bytes))
    }

    /// As [`Store::topic_bytes`], for all topics of a token's spaces. Removed ones count until they are deleted.
    pub fn token_bytes(&self, token: TokenId) -> Result<u64, StoreError> {
        let mut bytes = 0;
        for (topic, _) in self.topics()? {
            if self.token_of(topic)? == Some(token) {
                bytes += self.topic_bytes(topic)?;
            }
        }
        Ok(bytes)
    }

    /// Grows whenever a token's record or a space's token may have changed, so that a commit need not read them.
    pub fn hosting_version(&self) -> u64 {
        self.inner.hosting_version.load(Ordering::SeqCst)
    }

    pub(super) fn note_hosting_changed(&self) {
        self.inner.hosting_version.fetch_add(1, Ordering::SeqCst);
    }
}
