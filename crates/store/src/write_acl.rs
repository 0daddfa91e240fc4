//! What of a batch counts in a granted topic (`ENT-40`), and what of the log no longer
//! does. Both are functions of the owner's words and of the entries that came, in any order.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Entry, EntryHash, NodeId, OrderKey, RevocationPoint, TopicId, Verified};
use osier_proto::Lsn;
use redb::ReadableTable;

use crate::{
    author::Author,
    batch::{CommittedTopic, InsertOutcome},
    commit::store_topic,
    control::ControlRow,
    cut_off,
    error::Cause,
    key::{self, TopicNo},
    lookup::{hash_at, header_at, lsn_of},
    point, quarantine,
    schema::Tables,
    store::WriteTxn,
    writer,
};

/// Stores what counts, puts the rest to wait, and takes out of the log what no longer counts.
pub(crate) fn store(
    writing: &mut WriteTxn<'_>,
    tables: &mut Tables<'_>,
    topic: TopicId,
    no: TopicNo,
    owner: NodeId,
    entries: &[Verified<Entry>],
    words: &[&ControlRow],
) -> Result<CommittedTopic, Cause> {
    let mut spoken_of = BTreeSet::new();
    for record in words {
        spoken_of.extend(writer::apply_control(tables, no, record)?);
    }
    let mut judged = AclDecision::default();
    for (author, fresh) in by_author(entries, &spoken_of) {
        if author == owner {
            judged.admit(fresh);
        } else {
            let is_news = spoken_of.contains(&author);
            judge(tables, no, author, fresh, is_news, &mut judged)?;
        }
    }
    let removed = cut_off::run(writing, tables, topic, no, &judged.off)?;
    for entry in &judged.kept_back {
        quarantine::put(tables, no, entry)?;
    }
    for entry in &judged.released {
        quarantine::remove(tables, no, entry)?;
    }
    let (batch, released) = judged.in_order(entries);
    let count = batch.len();
    let all: Vec<Verified<Entry>> = batch.into_iter().chain(released).collect();
    let mut done = store_topic(writing, tables, topic, no, &all)?;
    let late = done.entries.split_off(count);
    let mut outcomes = done.entries.into_iter().peekable();
    done.entries = entries
        .iter()
        .map(|entry| {
            let hash = entry.hash();
            let outcome = outcomes.next_if(|(stored, _)| *stored == hash);
            outcome.unwrap_or((hash, InsertOutcome::Withheld))
        })
        .collect();
    done.released = late
        .into_iter()
        .filter_map(|(hash, outcome)| match outcome {
            InsertOutcome::New(lsn) => Some((lsn, hash)),
            InsertOutcome::Duplicate | InsertOutcome::BelowFloor | InsertOutcome::Withheld => None,
        })
        .collect();
    done.released.sort_unstable();
    done.removed = removed;
    done.missed =
        judged.opened && quarantine::share(&tables.waiting_share, no, &NodeId::NOBODY)?.missed;
    Ok(done)
}

/// Whose entries are to be judged: the authors of the batch with what has come of them, and those
/// that the owner has spoken of.
fn by_author(
    entries: &[Verified<Entry>],
    spoken_of: &BTreeSet<NodeId>,
) -> BTreeMap<NodeId, Vec<Verified<Entry>>> {
    let spoken_of = spoken_of.iter().map(|node| (*node, Vec::new()));
    let mut by_author: BTreeMap<NodeId, Vec<Verified<Entry>>> = spoken_of.collect();
    for entry in entries {
        let of_author = by_author.entry(entry.header().author());
        of_author.or_default().push(entry.clone());
    }
    by_author
}

/// What came of judging.
#[derive(Default)]
struct AclDecision {
    /// Entries that count, of the batch and of those that waited.
    admitted: BTreeMap<EntryHash, Verified<Entry>>,
    kept_back: Vec<Verified<Entry>>,
    /// Those of the admitted that waited.
    released: Vec<Verified<Entry>>,
    /// What is in the log and no longer counts.
    off: BTreeMap<NodeId, Vec<Lsn>>,
    /// The owner has spoken: entries may count that did not before.
    opened: bool,
}

impl AclDecision {
    fn admit(&mut self, entries: impl IntoIterator<Item = Verified<Entry>>) {
        let by_hash = entries.into_iter().map(|entry| (entry.hash(), entry));
        self.admitted.extend(by_hash);
    }

    /// The admitted entries: those of the batch in its order, and then the others.
    fn in_order(
        &self,
        entries: &[Verified<Entry>],
    ) -> (Vec<Verified<Entry>>, Vec<Verified<Entry>>) {
        let admitted = entries
            .iter()
            .filter(|e| self.admitted.contains_key(&e.hash()));
        let batch: Vec<_> = admitted.cloned().collect();
        let in_batch: BTreeSet<EntryHash> = batch.iter().map(|entry| entry.hash()).collect();
        let others = self
            .released
            .iter()
            .filter(|e| !in_batch.contains(&e.hash()));
        (batch, others.cloned().collect())
    }
}

/// Judges the entries of one author who does not own the topic.
fn judge(
    tables: &mut Tables<'_>,
    no: TopicNo,
    author: NodeId,
    fresh: Vec<Verified<Entry>>,
    is_news: bool,
    judged: &mut AclDecision,
) -> Result<(), Cause> {
    let Some(mut writer) = writer::read(&tables.writer, no, &author)? else {
        judged.kept_back.extend(fresh);
        return Ok(());
    };
    // Only a word changes what waits.
    let waited = if is_news {
        quarantine::of(tables, no, &author)?
    } else {
        Vec::new()
    };
    judged.opened |= is_news;
    let Some(revoked) = &mut writer.revoked else {
        judged.released.extend(waited.iter().cloned());
        judged.admit(fresh.into_iter().chain(waited));
        return Ok(());
    };
    let chain = Chain::follow(
        tables,
        no,
        author,
        revoked,
        is_news,
        fresh.iter().chain(&waited),
    )?;
    let (mut kept_back, mut released) = (Vec::new(), Vec::new());
    for (entry, has_waited) in fresh
        .into_iter()
        .map(|entry| (entry, false))
        .chain(waited.into_iter().map(|entry| (entry, true)))
    {
        let hash = entry.hash();
        let (seq, is_held) = (entry.header().seq(), is_held(tables, no, &entry)?);
        let counts = chain.walked.contains(&hash)
            || revoked.leaves(seq, hash, chain.dropped)
            || is_held && !chain.off.contains_key(&hash)
            || chain.is_dropped(&entry);
        match (counts, has_waited) {
            (true, waited) => {
                released.extend(waited.then(|| entry.clone()));
                judged.admitted.insert(hash, entry);
            }
            (false, false) => kept_back.push(entry),
            (false, true) => writer.last_withheld = writer.last_withheld.max((seq.get(), hash)),
        }
    }
    for entry in &kept_back {
        writer.last_withheld = writer
            .last_withheld
            .max((entry.header().seq().get(), entry.hash()));
    }
    for (hash, (seq, _)) in &chain.off {
        writer.last_withheld = writer.last_withheld.max((*seq, *hash));
    }
    writer::write(tables, no, &author, &writer)?;
    judged.kept_back.extend(kept_back);
    judged.released.extend(released);
    let places: Vec<Lsn> = chain.off.into_values().map(|(_, lsn)| lsn).collect();
    if !places.is_empty() {
        judged.off.insert(author, places);
    }
    Ok(())
}

fn is_held(tables: &Tables<'_>, no: TopicNo, entry: &Entry) -> Result<bool, Cause> {
    let place: OrderKey = key::clamp(&entry.order_key());
    Ok(tables.order.get(&key::order(no, &place))?.is_some())
}

/// The chain that a revocation leaves, as far as what is held and what has come show it.
struct Chain {
    /// Entries found to be part of it now.
    walked: BTreeSet<EntryHash>,
    /// Held entries that are no part of it, with their seqs and places.
    off: BTreeMap<EntryHash, (u64, Lsn)>,
    /// The greatest seq of the author's that a ring has dropped, and the ring's floor.
    dropped: u64,
    floor: Option<OrderKey>,
}

impl Chain {
    /// Walks down from where the walk stood, or from the end when the word is new.
    fn follow<'e>(
        tables: &Tables<'_>,
        no: TopicNo,
        author: NodeId,
        revoked: &mut RevocationPoint,
        is_news: bool,
        came: impl Iterator<Item = &'e Verified<Entry>>,
    ) -> Result<Self, Cause> {
        let came: BTreeMap<EntryHash, &Verified<Entry>> = came.map(|e| (e.hash(), e)).collect();
        let before = if is_news { u64::MAX } else { revoked.next().0 };
        let mut walked = BTreeSet::new();
        while revoked.next().0 > 0 {
            let (_, hash) = revoked.next();
            let is_next = match came.get(&hash) {
                Some(entry) => revoked.follow(author, hash, entry.header()),
                None => match lsn_of(&tables.by_hash, &tables.log, no, &hash)? {
                    Some(lsn) => {
                        let (header, hash) = header_at(&tables.log, no, lsn)?;
                        revoked.follow(author, hash, &header)
                    }
                    None => false,
                },
            };
            if !is_next {
                break;
            }
            walked.insert(hash);
        }
        let row = Author::load(&tables.head, no, &author)?;
        let mut chain = Self {
            walked,
            off: BTreeMap::new(),
            dropped: row.row.dropped_seq,
            floor: point::read(&tables.point, no)?.floor,
        };
        if !row.new && (is_news || !chain.walked.is_empty()) {
            chain.find_off(tables, no, &row, revoked.next().0, before)?;
        }
        Ok(chain)
    }

    fn find_off(
        &mut self,
        tables: &Tables<'_>,
        no: TopicNo,
        author: &Author,
        from: u64,
        upto: u64,
    ) -> Result<(), Cause> {
        let number = author.row.number;
        let from = key::chain(no, number, from, Lsn::START);
        let to = key::chain(no, number, upto, Lsn::new(u64::MAX));
        for row in tables.chain.range::<&[u8; 24]>(&from..=&to)? {
            let (seq, lsn) = key::seq_lsn_of_chain(row?.0.value());
            let hash = hash_at(&tables.log, no, lsn)?;
            if !self.walked.contains(&hash) {
                self.off.insert(hash, (seq, lsn));
            }
        }
        Ok(())
    }

    /// A ring's floor answers for it (`STO-12`).
    fn is_dropped(&self, entry: &Entry) -> bool {
        let is_below = |floor: OrderKey| key::clamp(&entry.order_key()) < floor;
        self.floor.is_some_and(is_below) && entry.header().seq().get() <= self.dropped
    }
}
