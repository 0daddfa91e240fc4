//! A topic's completeness record, ledger and known peers (`STO-22`).
//!
//! Completeness cannot be derived from the stored entries. A joined, restored or copied topic is
//! incomplete until a session proves otherwise.

use std::{
    collections::BTreeSet,
    hash::{BuildHasher, RandomState},
};

use osier_core::{
    CompletenessRecord, KnownPeer, NodeId, Note, RunId, RunRecord, StoreId, Timestamp, TopicId,
    TopicNotes,
};
use osier_view::limit::{ADDRESS_BYTES_MAX, ADDRESSES_PER_PEER_MAX};
use redb::ReadableTable;

use crate::{
    acl::{access, set_aside},
    error::{Cause, Result, StoreError},
    schema::{
        ReadTables, Tables, codec,
        codec::{Field, fixed},
        key,
        key::TopicNo,
        table::{Scan, remove_each},
    },
    store::Store,
};

/// Peers kept per topic, more than joining ever needs. The least recently reached is evicted.
pub const KNOWN_PEERS_MAX: usize = 512;

/// A row of `meta`.
const P2P_PORT: &str = "p2p port";

/// A row of `meta`: [`TopicNotes::restored_id`].
const RESTORED_ID: &str = "restored id";

impl Store {
    /// A topic's completeness record, ledger and known peers.
    pub fn notes(&self, topic: TopicId) -> Result<TopicNotes, StoreError> {
        self.read_topic("read the notes of a topic in", topic, |tables, no| {
            Ok(TopicNotes {
                replaced: super::replaced::read(tables, topic)?,
                ..read(tables, no)?
            })
        })
    }

    /// Only the known peers of [`Self::notes`].
    pub fn known_peers(&self, topic: TopicId) -> Result<Vec<KnownPeer>, StoreError> {
        self.read_topic("read the peers of a topic in", topic, |tables, no| {
            tables.known_peer.rows(no, decode_peer)
        })
    }

    /// Only the ledger of [`Self::notes`], without its runs, which can be many.
    pub fn ledger(&self, topic: TopicId) -> Result<Option<Vec<u8>>, StoreError> {
        self.read_topic("read the ledger of a topic in", topic, read_ledger)
    }

    /// The UDP port at which members last reached this node. A backup keeps it.
    pub fn p2p_port(&self) -> Result<Option<u16>, StoreError> {
        self.read("read the port of", |txn| {
            let meta = txn.open_table(crate::schema::meta)?;
            let row = meta.get(P2P_PORT)?;
            row.map(|row| codec::decode(P2P_PORT, row.value()))
                .transpose()
        })
    }

    pub fn set_p2p_port(&self, port: u16) -> Result<(), StoreError> {
        if self.p2p_port()? == Some(port) {
            return Ok(());
        }
        self.write("keep the port in", |txn| {
            txn.tables
                .meta
                .insert(P2P_PORT, port.to_be_bytes().as_slice())?;
            Ok(())
        })
    }

    /// Leaves the same marks as a restore.
    #[cfg(any(test, feature = "testing"))]
    pub fn mark_restored(&self, id: StoreId) -> Result<(), StoreError> {
        self.write("restore", |txn| mark_restored(&mut txn.tables, id))
    }

    /// Marks topics as incomplete because entries may have been lost.
    pub fn lose_completeness(&self, of: &BTreeSet<TopicId>) -> Result<(), StoreError> {
        if of.is_empty() {
            return Ok(());
        }
        self.write("record lost entries in", |txn| {
            for topic in of {
                if let Some(no) = txn.tables.number(topic)? {
                    record_loss(&mut txn.tables, no)?;
                }
            }
            Ok(())
        })
    }
}

/// Without [`TopicNotes::replaced`], which is not stored under the topic's number.
pub(crate) fn read(tables: &ReadTables, no: TopicNo) -> Result<TopicNotes> {
    let row = tables.completeness.get(&key::topic(no))?;
    let restored = tables.meta.get(RESTORED_ID)?;
    let restored = restored.map(|row| codec::decode(RESTORED_ID, row.value()));
    let is_closed = tables
        .ticket(no)?
        .is_some_and(|ticket| ticket.closed_space().is_some());
    let (access, partial_chains, retracted) = if is_closed {
        let access = access::of_roster(tables, no)?;
        let partial_chains = access::partial_chains(tables, no, &access)?;
        (access, partial_chains, tables.retracted_by_roster(no)?)
    } else {
        Default::default()
    };
    Ok(TopicNotes {
        has_set_aside: !set_aside::read(tables, no)?.is_empty(),
        access,
        partial_chains,
        retracted,
        restored_id: restored.transpose()?.map(StoreId::from_bytes),
        replaced: Vec::new(),
        completeness: row.map(|row| decode(*row.value())).transpose()?,
        peers: tables.known_peer.rows(no, decode_peer)?,
        ledger: read_ledger(tables, no)?,
        runs: tables.ledger_run.rows(no, decode_run)?,
        has_lost_entries: tables.loss.contains(&key::topic(no))?,
    })
}

fn read_ledger(tables: &ReadTables, no: TopicNo) -> Result<Option<Vec<u8>>> {
    let row = tables.ledger.get(&key::topic(no))?;
    Ok(row.map(|row| row.value().to_vec()))
}

fn decode_run((node, number): (NodeId, u64), bytes: &[u8; 24]) -> Result<(RunId, RunRecord)> {
    let (held, given_up, revision) = codec::decode("ledger_run row", bytes)?;
    let record = RunRecord {
        held,
        given_up,
        revision,
    };
    Ok((RunId { node, number }, record))
}

pub(crate) fn put(tables: &mut Tables<'_>, no: TopicNo, note: &Note) -> Result<()> {
    match note {
        Note::Completeness(record) => {
            tables
                .completeness
                .insert(&key::topic(no), &encode(record))?;
        }
        Note::Peer(peer) => {
            let key = key::node(no, &peer.node);
            let row = encode_peer(peer);
            if tables.known_peer.insert(&key, &*row)?.is_none() {
                evict_peer(tables, no)?;
            }
        }
        // These change the log, or depend on what becomes of its entries.
        Note::Written(_)
        | Note::Access(..)
        | Note::DropUnlinked
        | Note::SetAside
        | Note::Spare(_)
        | Note::Retracted(_)
        | Note::Reinstated(_)
        | Note::Dismissed(_) => {}
        Note::Roster(step) => super::roster::put(tables, no, step)?,
        Note::Runs(changes) => {
            for (run, change) in changes {
                let key = key::run(no, run);
                if let Some(record) = change {
                    let row = fixed(&(record.held, record.given_up, record.revision));
                    tables.ledger_run.insert(&key, &row)?;
                } else {
                    tables.ledger_run.remove(&key)?;
                }
            }
        }
        Note::Ledger(ledger) => {
            tables.ledger.insert(&key::topic(no), ledger.as_slice())?;
            // The engine has taken the loss into account.
            tables.loss.remove(&key::topic(no))?;
        }
    }
    Ok(())
}

/// Marks a backup, or a store that is being restored.
pub(crate) fn mark_as_copy(txn: &redb::WriteTransaction) -> Result<()> {
    // A store id need not be secret, so the random keys of a hash map will do.
    let [high, low] = [0, 1].map(|half| u128::from(RandomState::new().hash_one(half)));
    let id = StoreId::from_bytes((high << 64 | low).to_be_bytes());
    mark_restored(&mut Tables::open(txn)?, id)
}

/// Marks every topic incomplete. A copy of a store lacks whatever was written after it.
///
/// It may also lack whole topics. If those are joined again, they must not answer for the store that
/// had them, so they get `id`.
fn mark_restored(tables: &mut Tables<'_>, id: StoreId) -> Result<()> {
    tables.meta.insert(RESTORED_ID, id.as_bytes().as_slice())?;
    for (_, no) in tables.numbers()? {
        record_loss(tables, no)?;
    }
    Ok(())
}

fn record_loss(tables: &mut Tables<'_>, no: TopicNo) -> Result<()> {
    tables.loss.insert(&key::topic(no), ())?;
    clear_completeness(tables, no)
}

/// Drops the completeness record and the resume tokens, which would hide that entries are missing.
pub(crate) fn forget_evidence(tables: &mut Tables<'_>, no: TopicNo) -> Result<()> {
    clear_completeness(tables, no)?;
    remove_each(&mut tables.token, key::prefix(no))
}

pub(crate) fn clear_completeness(tables: &mut Tables<'_>, no: TopicNo) -> Result<()> {
    let row = tables.completeness.get(&key::topic(no))?;
    let kept = row.map(|row| decode(*row.value())).transpose()?;
    let mut record = kept.unwrap_or(INCOMPLETE);
    record.has_everything = false;
    // Having been in sync before the loss says nothing about what remains.
    let peers: Vec<_> = tables.known_peer.rows(no, decode_peer)?;
    for mut peer in peers {
        if peer.in_sync_until.take().is_some() {
            put(tables, no, &Note::Peer(peer))?;
        }
    }
    put(tables, no, &Note::Completeness(record))
}

pub(crate) const INCOMPLETE: CompletenessRecord =
    CompletenessRecord::new(false, Timestamp::from_millis(0));

fn evict_peer(tables: &mut Tables<'_>, no: TopicNo) -> Result<()> {
    let peers: Vec<_> = tables.known_peer.rows(no, decode_peer)?;
    if peers.len() <= KNOWN_PEERS_MAX {
        return Ok(());
    }
    // Peers that left while in sync or write a bucket go last, because completion depends on them.
    let oldest = peers.iter().min_by_key(|peer| {
        (
            peer.in_sync_until.or(peer.checkpoint).is_some(),
            peer.reached,
        )
    });
    if let Some(oldest) = oldest {
        tables.known_peer.remove(&key::node(no, &oldest.node))?;
    }
    Ok(())
}

pub(crate) fn encode(record: &CompletenessRecord) -> [u8; 17] {
    let declared = record.declared.map_or(0, Timestamp::as_millis);
    fixed(&(record.has_everything, record.complete_until, declared))
}

pub(crate) fn decode(bytes: [u8; 17]) -> Result<CompletenessRecord> {
    let (has_everything, complete_until, declared): (_, _, u64) =
        codec::decode("completeness row", &bytes)?;
    Ok(CompletenessRecord {
        has_everything,
        complete_until,
        declared: (declared > 0).then_some(Timestamp::from_millis(declared)),
    })
}

pub(crate) fn encode_peer(peer: &KnownPeer) -> Vec<u8> {
    let mut addresses = peer.addresses.clone();
    addresses.retain(|address| address.len() <= ADDRESS_BYTES_MAX);
    addresses.truncate(ADDRESSES_PER_PEER_MAX);
    let mut out = Vec::new();
    (peer.reached, peer.in_sync_until, addresses).write(&mut out);
    if let Some(checkpoint) = peer.checkpoint {
        checkpoint.write(&mut out);
    }
    out
}

pub(crate) fn decode_peer(node: NodeId, mut bytes: &[u8]) -> Result<KnownPeer> {
    const WHAT: &str = "known_peer row";
    let (reached, in_sync_until, addresses) =
        Field::read(&mut bytes).ok_or(Cause::Damaged(WHAT))?;
    let checkpoint = (!bytes.is_empty()).then(|| codec::decode(WHAT, bytes));
    Ok(KnownPeer {
        node,
        addresses,
        reached,
        in_sync_until,
        checkpoint: checkpoint.transpose()?,
    })
}
