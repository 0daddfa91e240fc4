//! The frontier tree: a radix tree over author ids whose root gives the state hash (`STO-2`).
//!
//! Each row is a branch. Leaves are only hashes in their parent; the `head` table identifies their
//! authors. A transaction writes each changed branch once.

use std::collections::BTreeMap;

use bytes::BufMut;
use osier_core::{AuthorTips, NodeId, frontier_branch, frontier_leaf, frontier_root, state_hash};

use crate::{
    commit::topic_txn::TopicTxn,
    error::{Cause, Result, ensure},
    schema::{
        Blob,
        codec::{Field, Row},
        key,
        key::TopicNo,
        row::HeadRow,
        table::{Scan, remove_each},
    },
};

/// An id has 64 nibbles. This also bounds the recursion below.
const DEPTH_MAX: u8 = 63;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Leaf {
    pub(crate) author: NodeId,
    pub(crate) hash: [u8; 32],
    /// Whether the author has no row in `head` yet.
    pub(crate) new: bool,
}

impl Leaf {
    pub(crate) fn of(author: &AuthorTips) -> Self {
        Self {
            author: author.author,
            hash: frontier_leaf(&author.author, &author.tips),
            new: true,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Subtree {
    Empty,
    Leaf([u8; 32]),
    Branch([u8; 32]),
}

impl Subtree {
    fn hash(self) -> [u8; 32] {
        match self {
            Self::Empty => [0; 32],
            Self::Leaf(hash) | Self::Branch(hash) => hash,
        }
    }
}

/// The children of a branch by nibble.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Branch([Subtree; 16]);

impl Branch {
    const EMPTY: Self = Self([Subtree::Empty; 16]);

    fn hash(&self) -> [u8; 32] {
        frontier_branch(&self.0.map(Subtree::hash))
    }
}

/// A bitmap of the children present, a bitmap of those that are branches, then their hashes.
impl Field for Branch {
    fn write(&self, out: &mut impl BufMut) {
        let mask = |wanted: fn(&Subtree) -> bool| {
            let bits = self.0.iter().enumerate().filter(|(_, child)| wanted(child));
            bits.fold(0_u16, |mask, (at, _)| mask | 1 << at)
        };
        mask(|child| *child != Subtree::Empty).write(out);
        mask(|child| matches!(child, Subtree::Branch(_))).write(out);
        for child in self.0.iter().filter(|child| **child != Subtree::Empty) {
            child.hash().write(out);
        }
    }

    fn read(bytes: &mut &[u8]) -> Option<Self> {
        let (present, branches): (u16, u16) = Field::read(bytes)?;
        let mut branch = Self::EMPTY;
        for (at, child) in branch.0.iter_mut().enumerate() {
            *child = match (present >> at & 1, branches >> at & 1) {
                (0, 0) => Subtree::Empty,
                (1, 0) => Subtree::Leaf(Field::read(bytes)?),
                (1, 1) => Subtree::Branch(Field::read(bytes)?),
                _ => return None,
            };
        }
        Some(branch)
    }
}

impl Row for Branch {
    const NAME: &'static str = "frontier row";
}

/// The branches from the root to one author's leaf, each with the child to follow.
pub(crate) struct MerklePath(Vec<(Branch, usize)>);

impl MerklePath {
    pub(crate) fn load(table: &impl Scan<37, Blob>, no: TopicNo, author: &NodeId) -> Result<Self> {
        let branches = (0..=DEPTH_MAX).map_while(|depth| {
            let branch = table
                .row(&key::frontier(no, depth, &prefix(author, depth)))
                .transpose()?;
            Some(branch.map(|branch| (branch, nibble(author, depth))))
        });
        branches.collect::<Result<_>>().map(Self)
    }

    /// The root's hash if the leaf had this one.
    pub(crate) fn root(&self, leaf: [u8; 32]) -> [u8; 32] {
        self.0.iter().rfold(leaf, |hash, (branch, child)| {
            let mut children = branch.0.map(Subtree::hash);
            children[*child] = hash;
            frontier_branch(&children)
        })
    }
}

/// Updates the tree, author count and state hash from the changed tips. Must run before the authors
/// are saved, because it reads their old `head` rows.
pub(crate) fn update(topic: &mut TopicTxn<'_, '_>) -> Result<()> {
    let leaves: Vec<_> = topic
        .authors
        .iter()
        .filter_map(|(id, author)| author.leaf(*id))
        .collect();
    if leaves.is_empty() {
        return Ok(());
    }
    // Only the kind of the old root matters, not its hash.
    let old = match topic.stats.authors {
        0 => Subtree::Empty,
        1 => Subtree::Leaf([0; 32]),
        _ => Subtree::Branch([0; 32]),
    };
    let added = leaves.iter().filter(|leaf| leaf.new).count();
    let authors = u64::from(topic.stats.authors) + added as u64;
    let root = update_subtree(topic, 0, old, &leaves)?;
    topic.stats.authors = authors.try_into().map_err(Cause::invalid)?;
    topic.stats.state = frontier_root(authors, &root.hash());
    Ok(())
}

/// Rebuilds the tree, author count and state hash from the `head` table.
pub(crate) fn rebuild(topic: &mut TopicTxn<'_, '_>) -> Result<()> {
    let mut authors = Vec::new();
    for (author, HeadRow { tips, .. }) in topic.tables.heads(topic.no)? {
        authors.push(AuthorTips { author, tips });
    }
    let leaves: Vec<Leaf> = authors.iter().map(Leaf::of).collect();
    remove_each(&mut topic.tables.frontier, key::prefix(topic.no))?;
    for (key, row) in rows_of(topic.no, &leaves) {
        topic.tables.frontier.insert(&key, row.as_slice())?;
    }
    topic.stats.authors = authors.len().try_into().map_err(Cause::invalid)?;
    topic.stats.state = state_hash(&authors);
    Ok(())
}

/// `leaves` are sorted and share their first `depth` nibbles.
fn update_subtree(
    topic: &mut TopicTxn<'_, '_>,
    depth: u8,
    old: Subtree,
    leaves: &[Leaf],
) -> Result<Subtree> {
    match (old, leaves) {
        (Subtree::Empty, [one]) => return Ok(Subtree::Leaf(one.hash)),
        (Subtree::Leaf(_), [one]) if !one.new => return Ok(Subtree::Leaf(one.hash)),
        _ => ensure(depth <= DEPTH_MAX, "the frontier tree")?,
    }
    let prefix = prefix(&leaves[0].author, depth);
    let key = key::frontier(topic.no, depth, &prefix);
    let mut branch = match old {
        Subtree::Empty => Branch::EMPTY,
        Subtree::Leaf(_) => {
            let merged = with_old_leaf(topic, prefix, leaves)?;
            return update_subtree(topic, depth, Subtree::Empty, &merged);
        }
        Subtree::Branch(_) => topic
            .tables
            .frontier
            .row(&key)?
            .ok_or(Cause::Damaged(Branch::NAME))?,
    };
    for group in leaves.chunk_by(|a, b| nibble(&a.author, depth) == nibble(&b.author, depth)) {
        let at = nibble(&group[0].author, depth);
        branch.0[at] = update_subtree(topic, depth + 1, branch.0[at], group)?;
    }
    topic.tables.frontier.insert(&key, &*branch.encode())?;
    Ok(Subtree::Branch(branch.hash()))
}

/// Adds the one existing author under `prefix`, whose leaf is being split into a branch.
fn with_old_leaf(topic: &TopicTxn<'_, '_>, prefix: [u8; 32], leaves: &[Leaf]) -> Result<Vec<Leaf>> {
    let from_prefix = key::between((topic.no, prefix), topic.no);
    let first = topic.tables.head.scan(from_prefix)?.next();
    let (key, row) = first.ok_or(Cause::Damaged("the author of a frontier leaf"))??;
    let author = key::fields(key.value())?;
    let tips = HeadRow::decode(row.value())?.tips;
    let mut merged = leaves.to_vec();
    if let Err(at) = merged.binary_search_by_key(&author, |leaf| leaf.author) {
        merged.insert(at, Leaf::of(&AuthorTips { author, tips }));
    }
    Ok(merged)
}

/// The nibble of an id at a depth, high half first.
fn nibble(author: &NodeId, depth: u8) -> usize {
    let byte = author.as_bytes()[usize::from(depth / 2)];
    let shift = if depth.is_multiple_of(2) { 4 } else { 0 };
    usize::from(byte >> shift & 15)
}

/// The nibbles before a depth, zero-filled.
fn prefix(author: &NodeId, depth: u8) -> [u8; 32] {
    let mut prefix = [0; 32];
    let whole = usize::from(depth / 2);
    prefix[..whole].copy_from_slice(&author.as_bytes()[..whole]);
    if !depth.is_multiple_of(2) {
        prefix[whole] = author.as_bytes()[whole] & 0xf0;
    }
    prefix
}

/// Computes all rows from scratch. `leaves` must be sorted by author.
pub(crate) fn rows_of(no: TopicNo, leaves: &[Leaf]) -> BTreeMap<[u8; 37], Vec<u8>> {
    let mut rows = BTreeMap::new();
    build(no, 0, leaves, &mut rows);
    rows
}

fn build(
    no: TopicNo,
    depth: u8,
    leaves: &[Leaf],
    rows: &mut BTreeMap<[u8; 37], Vec<u8>>,
) -> Subtree {
    match leaves {
        [] => Subtree::Empty,
        [one] => Subtree::Leaf(one.hash),
        [first, ..] => {
            let mut branch = Branch::EMPTY;
            for group in
                leaves.chunk_by(|a, b| nibble(&a.author, depth) == nibble(&b.author, depth))
            {
                branch.0[nibble(&group[0].author, depth)] = build(no, depth + 1, group, rows);
            }
            rows.insert(
                key::frontier(no, depth, &prefix(&first.author, depth)),
                branch.encode(),
            );
            Subtree::Branch(branch.hash())
        }
    }
}
