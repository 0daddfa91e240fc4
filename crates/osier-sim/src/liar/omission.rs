//! Lies of omission. The marker matches the censored snapshot, so only another provider can expose
//! them.

use std::{collections::BTreeSet, sync::Arc};

use osier_core::{Entry, NodeId, Verified};
use osier_session::{Lsn, Source, StoreId, View};
use osier_store::Batch;

use super::Lie;
use crate::{
    disk::{Storage, read_log},
    relay::Indexing,
};

impl Lie {
    /// Whether the liar serves part of its history as the whole.
    pub const fn omits(self) -> bool {
        matches!(self, Self::Stale | Self::HidesAuthor | Self::Equivocates)
    }
}

/// Builds a separate store with the entries that `client` is allowed to see.
pub(crate) fn censored(lie: Lie, view: &dyn View, client: NodeId, id: StoreId) -> Arc<dyn Source> {
    let mut shadow = Storage::new(id, Indexing::Nothing);
    let mut batch = Batch::new();
    let all = read_log(view, Lsn::START).into_values().collect();
    batch.extend(part(lie, all, client));
    shadow.put(&batch);
    shadow.source()
}

fn part(lie: Lie, mut all: Vec<Verified<Entry>>, client: NodeId) -> Vec<Verified<Entry>> {
    let authors: BTreeSet<NodeId> = all.iter().map(Verified::signer).collect();
    let hidden = match lie {
        Lie::HidesAuthor => authors.last().copied(),
        Lie::Equivocates => {
            let at = usize::from(client.as_bytes()[0]) % authors.len().max(1);
            authors.iter().nth(at).copied()
        }
        _ => {
            all.truncate(all.len() / 2);
            None
        }
    };
    all.retain(|entry| Some(entry.signer()) != hidden);
    all
}
