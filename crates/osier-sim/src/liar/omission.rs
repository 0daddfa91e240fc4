//! Lies of omission. The marker matches the censored snapshot, so only another provider can expose
//! them.

use std::{collections::BTreeSet, sync::Arc};

use osier_core::{Entry, NodeId, Note, RosterStep, Ticket, TopicId, Verified};
use osier_session::{Lsn, Source, StoreId};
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
pub(crate) fn censored(
    lie: Lie,
    (real, topic): (&Storage, TopicId),
    client: NodeId,
    id: StoreId,
) -> Arc<dyn Source> {
    let mut shadow = Storage::new(id, Indexing::Nothing);
    let mut batch = Batch::new();
    let all = read_log(&*real.view(topic), Lsn::START)
        .into_values()
        .collect();
    batch.extend(part(lie, all, client));
    shadow.put(&batch);
    copy_devices(real, topic, &mut shadow);
    shadow.source()
}

/// Without them, an answer about a member would also leave out the values of its further devices.
fn copy_devices(real: &Storage, topic: TopicId, shadow: &mut Storage) {
    let record = real.store.topic(topic).expect("memory can be read");
    if let Some(record) = record
        && let Ok(ticket) = String::from_utf8_lossy(&record.ticket).parse::<Ticket>()
        && let Some(space) = ticket.closed_space()
    {
        let set = shadow.store.set_topic(topic, &record);
        set.expect("memory can be written");
        let linked = real.view(topic).linked_devices();
        let step = RosterStep {
            devices: Vec::from_iter(linked.expect("memory can be read").0),
            ..RosterStep::default()
        };
        let mut batch = Batch::new();
        batch.keep_note(space, Note::Roster(step));
        shadow.put(&batch);
    }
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
