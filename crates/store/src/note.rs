//! What is kept of a topic besides its history (`STO-22`): whether the node has all of it, and where
//! other nodes were reached.
//!
//! Whether a node has the whole history cannot be told from what it holds, so nothing here may say
//! so by chance: what was joined, restored or copied does not have it until a session proves it.

use std::collections::BTreeSet;

use osier_core::{CompletenessRecord, KnownPeer, NodeId, Note, Timestamp, TopicId, TopicNotes};
use osier_proto::limit::{ADDRESS_BYTES_MAX, ADDRESSES_PER_PEER_MAX};
use redb::{ReadableTable, WriteTransaction};

use crate::{
    error::{Cause, StoreError},
    key::{self, TopicNo},
    row::RowReader,
    schema::{COMPLETENESS_BYTES, ReadTables, Tables},
    store::Store,
    topic,
};

/// Nodes that are kept of a topic: more than it ever joins through. Over it: the one that was not
/// reached for longest goes.
pub const KNOWN_PEERS_MAX: usize = 512;

impl Store {
    /// What is kept of a topic besides its history.
    ///
    /// # Errors
    /// Our disk is at fault.
    pub fn notes(&self, topic: TopicId) -> Result<TopicNotes, StoreError> {
        self.read("read what is known of a topic in", |txn| {
            let tables = ReadTables::open(txn)?;
            let Some(no) = topic::number(&tables.topic_number, &topic)? else {
                return Ok(TopicNotes::default());
            };
            read(&tables, no)
        })
    }

    /// Entries of these topics may be lost: this node does not have everything of them any more.
    ///
    /// # Errors
    /// Our disk is at fault.
    pub fn lose_completeness(&self, of: &BTreeSet<TopicId>) -> Result<(), StoreError> {
        if of.is_empty() {
            return Ok(());
        }
        self.write("keep that entries are lost in", |writing| {
            let mut tables = Tables::open(writing.txn)?;
            for topic in of {
                if let Some(no) = topic::number(&tables.topic_number, topic)? {
                    clear_completeness(&mut tables, no)?;
                }
            }
            Ok(())
        })
    }
}

pub(crate) fn read(tables: &ReadTables, no: TopicNo) -> Result<TopicNotes, Cause> {
    let row = tables.completeness.get(&key::topic(no))?;
    Ok(TopicNotes {
        completeness: row.map(|row| decode(*row.value())).transpose()?,
        peers: peers(&tables.known_peer, no)?,
    })
}

pub(crate) fn put(tables: &mut Tables<'_>, no: TopicNo, note: &Note) -> Result<(), Cause> {
    match note {
        Note::Completeness(record) => {
            tables
                .completeness
                .insert(&key::topic(no), &encode(record))?;
        }
        Note::Peer(peer) => {
            let row = encode_peer(peer);
            let before = tables
                .known_peer
                .insert(&key::node(no, &peer.node), row.as_slice())?;
            let is_new = before.is_none();
            drop(before);
            if is_new {
                drop_oldest(tables, no)?;
            }
        }
    }
    Ok(())
}

/// A store that was copied may miss what came since: in no topic of it may the node say that it has
/// everything.
pub(crate) fn clear_all_completeness(txn: &WriteTransaction) -> Result<(), Cause> {
    let mut tables = Tables::open(txn)?;
    for (_, no) in topic::numbers(&tables.topic_number)? {
        clear_completeness(&mut tables, no)?;
    }
    Ok(())
}

fn clear_completeness(tables: &mut Tables<'_>, no: TopicNo) -> Result<(), Cause> {
    let row = tables.completeness.get(&key::topic(no))?;
    let kept = row.map(|row| decode(*row.value())).transpose()?;
    let mut record = kept.unwrap_or(INCOMPLETE);
    record.has_everything = false;
    // What was in sync with the store before the loss need not be with what is left.
    for mut peer in peers(&tables.known_peer, no)? {
        if peer.in_sync_until.take().is_some() {
            put(tables, no, &Note::Peer(peer))?;
        }
    }
    put(tables, no, &Note::Completeness(record))
}

/// Of a topic that was joined.
pub(crate) const INCOMPLETE: CompletenessRecord =
    CompletenessRecord::new(false, Timestamp::from_millis(0));

fn peers(
    table: &impl ReadableTable<&'static [u8; 36], &'static [u8]>,
    no: TopicNo,
) -> Result<Vec<KnownPeer>, Cause> {
    let from = key::node(no, &NodeId::NOBODY);
    let to = key::node(no, &NodeId::from_bytes([0xff; 32]));
    let mut peers = Vec::new();
    for row in table.range::<&[u8; 36]>(&from..=&to)? {
        let (key, value) = row?;
        peers.push(decode_peer(key::node_of(key.value()), value.value())?);
    }
    Ok(peers)
}

fn drop_oldest(tables: &mut Tables<'_>, no: TopicNo) -> Result<(), Cause> {
    let peers = peers(&tables.known_peer, no)?;
    if peers.len() <= KNOWN_PEERS_MAX {
        return Ok(());
    }
    // What was in sync with this node when it left decides whether history is complete.
    let oldest = peers
        .iter()
        .min_by_key(|peer| (peer.in_sync_until.is_some(), peer.reached));
    if let Some(oldest) = oldest {
        tables.known_peer.remove(&key::node(no, &oldest.node))?;
    }
    Ok(())
}

/// Whether it has everything, until when it was complete, when a person declared it so.
pub(crate) fn encode(record: &CompletenessRecord) -> [u8; COMPLETENESS_BYTES] {
    let declared = record.declared.map_or(0, Timestamp::as_millis);
    let mut out = [0; COMPLETENESS_BYTES];
    out[0] = u8::from(record.has_everything);
    out[1..9].copy_from_slice(&record.complete_until.as_millis().to_be_bytes());
    out[9..].copy_from_slice(&declared.to_be_bytes());
    out
}

pub(crate) fn decode(bytes: [u8; COMPLETENESS_BYTES]) -> Result<CompletenessRecord, Cause> {
    let mut reader = RowReader::new("completeness row", &bytes);
    let has_everything = reader.flag()?;
    let complete_until = Timestamp::from_millis(reader.u64()?);
    let declared = reader.u64()?;
    Ok(CompletenessRecord {
        has_everything,
        complete_until,
        declared: (declared > 0).then_some(Timestamp::from_millis(declared)),
    })
}

/// When it was reached, whether and until when it was in sync, then each address with its length.
#[expect(
    clippy::cast_possible_truncation,
    reason = "the limits fit their bytes"
)]
pub(crate) fn encode_peer(peer: &KnownPeer) -> Vec<u8> {
    let mut out = peer.reached.as_millis().to_be_bytes().to_vec();
    out.push(u8::from(peer.in_sync_until.is_some()));
    if let Some(until) = peer.in_sync_until {
        out.extend(until.as_millis().to_be_bytes());
    }
    let fits = |address: &&String| address.len() <= ADDRESS_BYTES_MAX;
    let addresses = peer.addresses.iter().filter(fits);
    let addresses: Vec<_> = addresses.take(ADDRESSES_PER_PEER_MAX).collect();
    out.push(addresses.len() as u8);
    for address in addresses {
        out.extend_from_slice(&(address.len() as u16).to_be_bytes());
        out.extend_from_slice(address.as_bytes());
    }
    out
}

pub(crate) fn decode_peer(node: NodeId, bytes: &[u8]) -> Result<KnownPeer, Cause> {
    const WHAT: &str = "row of a known peer";
    let mut reader = RowReader::new(WHAT, bytes);
    let reached = Timestamp::from_millis(reader.u64()?);
    let until_ms = reader.flag()?.then(|| reader.u64()).transpose()?;
    let mut addresses = Vec::new();
    for _ in 0..reader.byte()? {
        let length = usize::from(reader.u16()?);
        let address = std::str::from_utf8(reader.bytes(length)?);
        addresses.push(address.map_err(|_| Cause::damaged(WHAT))?.to_owned());
    }
    reader.end()?;
    Ok(KnownPeer {
        node,
        addresses,
        reached,
        in_sync_until: until_ms.map(Timestamp::from_millis),
    })
}
