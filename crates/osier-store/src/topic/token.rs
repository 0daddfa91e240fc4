//! Providers' resume tokens, committed with the entries that they cover (`CMP-205`).

use osier_core::{NodeId, TopicId};
use osier_view::{Token, limit::TOKEN_BYTES_MAX};
use redb::ReadableTable;

use crate::{
    error::{Result, StoreError},
    schema::{Tables, key, key::TopicNo, table::Scan},
    store::Store,
    topic::check_size,
};

impl Store {
    /// The token of the last session with a provider.
    pub fn token(&self, topic: TopicId, provider: NodeId) -> Result<Option<Token>, StoreError> {
        self.read_topic("read a token of", topic, |tables, no| {
            let row = tables.token.get(&key::node(no, &provider))?;
            Ok(row.map(|row| Token(row.value().to_vec())))
        })
    }

    /// All tokens of a topic, sorted by provider.
    pub fn tokens(&self, topic: TopicId) -> Result<Vec<(NodeId, Token)>, StoreError> {
        self.read_topic("read the tokens of", topic, |tables, no| {
            tables
                .token
                .rows(no, |provider, row| Ok((provider, Token(row.to_vec()))))
        })
    }

    /// Removes a token that its provider no longer accepts.
    pub fn remove_token(&self, topic: TopicId, provider: NodeId) -> Result<(), StoreError> {
        self.write("remove a token from", |txn| {
            let no = txn.tables.number_or_unknown(&topic)?;
            txn.tables.token.remove(&key::node(no, &provider))?;
            Ok(())
        })
    }
}

pub(crate) fn put(
    tables: &mut Tables<'_>,
    no: TopicNo,
    provider: &NodeId,
    token: &Token,
) -> Result<()> {
    check_size("the resume token", token.0.len(), TOKEN_BYTES_MAX)?;
    tables.token.insert(&key::node(no, provider), &*token.0)?;
    Ok(())
}
