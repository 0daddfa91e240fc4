//! The local trust list: the providers whose markers count in a topic.

use osier_core::{NodeId, Role, TopicId};

use crate::{
    error::{Cause, Result, StoreError},
    schema::{Tables, codec, codec::fixed, key, key::TopicNo, table::Scan},
    store::Store,
    topic::number_or_create,
};

/// A node on the trust list of a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TrustRow {
    pub node: NodeId,
    /// Lower is asked first.
    pub rank: u32,
    /// The role that it is trusted for.
    pub role: Role,
}

impl Store {
    /// Adds or replaces a node on a topic's trust list.
    pub fn set_trust(&self, topic: TopicId, row: TrustRow) -> Result<(), StoreError> {
        self.write("keep a trusted node in", |txn| {
            let no = number_or_create(&mut txn.tables, &topic)?;
            put(&mut txn.tables, no, &row)
        })
    }

    /// Removes a node from the trust list and returns whether it was listed.
    pub fn remove_trust(&self, topic: TopicId, node: NodeId) -> Result<bool, StoreError> {
        self.write("remove a trusted node from", |txn| {
            let no = txn.tables.number_or_unknown(&topic)?;
            Ok(txn.tables.trust.remove(&key::node(no, &node))?.is_some())
        })
    }

    /// The trust list of a topic, by node id.
    pub fn trust(&self, topic: TopicId) -> Result<Vec<TrustRow>, StoreError> {
        self.read_topic("read the trust list of", topic, |tables, no| {
            tables.trust.rows(no, |node, row| decode(node, row))
        })
    }
}

pub(crate) fn put(tables: &mut Tables<'_>, no: TopicNo, row: &TrustRow) -> Result<()> {
    let key = key::node(no, &row.node);
    tables.trust.insert(&key, &encode(row))?;
    Ok(())
}

pub(crate) fn encode(row: &TrustRow) -> [u8; 5] {
    let role: u8 = match row.role {
        Role::Archive => 0,
        Role::Replay => 1,
        Role::Peer => 2,
    };
    fixed(&(row.rank, role))
}

fn decode(node: NodeId, bytes: &[u8]) -> Result<TrustRow> {
    let (rank, role): (u32, u8) = codec::decode("trust row", bytes)?;
    let role = match role {
        0 => Role::Archive,
        1 => Role::Replay,
        2 => Role::Peer,
        _ => return Err(Cause::Damaged("trust row")),
    };
    Ok(TrustRow { node, rank, role })
}
