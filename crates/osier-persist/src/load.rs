//! Reads a topic's initial state without scanning its log.

use std::sync::Arc;

use osier_core::{
    Head, NodeId, Note, ReplacedStore, Role, Ticket, Timestamp, TopicId, Writing,
    limit::CHECKPOINT_TIPS_MAX,
};
use osier_roster::Log;
use osier_session::{Keep, Source, View, ViewError};
use osier_store::{Batch, ControlRow, Retention, Store, StoreError, TopicRecord};
use osier_sync::{AccessList, LightSetup, Rule, TopicSetup, carry_roster, latest_record_time};

use crate::trust::trust_entry;

#[derive(Debug)]
pub enum LoadError {
    Store {
        doing: &'static str,
        cause: StoreError,
    },
    Unusable(ViewError),
}

/// `ticket` and `rule` are those of the record. The store does not know the node's own bucket.
pub fn load(
    store: &Store,
    me: NodeId,
    record: &TopicRecord,
    ticket: Ticket,
    rule: Rule,
) -> Result<TopicSetup, LoadError> {
    let topic = ticket.topic();
    // Earlier releases left the floor when a replay node took another role, and so may a crash.
    if record.retention == Retention::All
        && let Err(error) = store.lift_floor(topic)
    {
        tracing::warn!(?topic, %error, "cannot accept older history until the next start");
    }
    let light =
        light_setup(store, me, topic, record).map_err(failed("reading a topic's settings"))?;
    if ticket.closed_space().is_none() && ticket.writing() == Writing::Granted {
        store
            .apply_unread_cuts(topic)
            .map_err(failed("applying revocations"))?;
    }
    let trust = store.trust(topic).map_err(failed("reading trust"))?;
    let control = store.control(topic).map_err(failed("reading grants"))?;
    let access = AccessList::read(control.iter().map(ControlRow::parts));
    let tokens = store
        .tokens(topic)
        .map_err(failed("reading resume tokens"))?;
    let view = store.snapshot(topic).map_err(failed("reading a topic"))?;
    // ENT-214: our chain continues after revoked entries too, or it would fork.
    let cut_off = store
        .cut_off_tip(topic, me)
        .map_err(failed("reading revoked entries"))?;
    let heads = read_heads(&view).map_err(LoadError::Unusable)?;
    let mut latest_record = Timestamp::default();
    if ticket.owner() == me {
        latest_record = latest_record_time(&view, me).map_err(LoadError::Unusable)?;
    }
    let notes = store
        .notes(topic)
        .map_err(failed("reading a topic's notes"))?;
    let mut roster = None;
    if ticket.closed_space() == Some(topic) {
        carry_rosters(store, topic, &notes.replaced)?;
        roster = stored_roster(store, topic)?;
    }
    let mut has_unjudged = false;
    if ticket.closed_space().is_none() && ticket.writing() == Writing::Granted {
        let authors = view.quarantined_authors().map_err(LoadError::Unusable)?;
        has_unjudged = authors
            .iter()
            .any(|author| *author != me && access.grant(*author).is_none());
    }
    Ok(TopicSetup {
        has_unjudged,
        roster,
        heads,
        missing_text: view.missing_text().map_err(LoadError::Unusable)?,
        own_bucket: None,
        role: record.role,
        keep: keep(record.retention),
        light,
        rule,
        trust: trust.into_iter().map(trust_entry).collect(),
        tokens,
        access,
        latest_record,
        summary: view.summary(),
        point: view.point(),
        holes: view.hole_count(),
        newest: view.newest().map_err(LoadError::Unusable)?,
        own_tip: view.last_of(&me).map_err(LoadError::Unusable)?.max(cut_off),
        notes,
        forks: store.forks(topic).map_err(failed("reading forks"))?,
        ticket,
    })
}

/// All heads, or none if a checkpoint has no room for so many authors.
pub(crate) fn read_heads(view: &dyn View) -> Result<Vec<Head>, ViewError> {
    if view.summary().authors > CHECKPOINT_TIPS_MAX as u64 {
        return Ok(Vec::new());
    }
    view.heads(None, CHECKPOINT_TIPS_MAX)
}

/// Comes before the space opens, so that the node never admits a device that it had removed (`STO-233`).
fn carry_rosters(
    store: &Store,
    space: TopicId,
    replaced: &[ReplacedStore],
) -> Result<(), LoadError> {
    for earlier in replaced {
        let stored = stored_roster(store, space)?;
        if let Some(step) = carry_roster(space, stored.as_deref(), &earlier.roster) {
            let mut batch = Batch::new();
            batch.keep_note(space, Note::Roster(step));
            store
                .commit(&batch)
                .map_err(failed("keeping the roster from before a restore"))?;
        }
    }
    Ok(())
}

/// `None` if the store has no record of this closed space.
pub fn stored_roster(store: &Store, space: TopicId) -> Result<Option<Arc<Log>>, LoadError> {
    let rows = store
        .roster_journal(space)
        .map_err(failed("reading a roster"))?;
    Ok(replay_roster(&rows)?.map(Arc::new))
}

pub fn replay_roster(journal: &[Vec<u8>]) -> Result<Option<Log>, LoadError> {
    Log::replay(journal).map_err(|damage| {
        LoadError::Unusable(ViewError {
            doing: "reading a roster",
            cause: damage.to_string(),
        })
    })
}

/// Also turns the cache of a topic that has taken another role into a replica.
fn light_setup(
    store: &Store,
    me: NodeId,
    topic: TopicId,
    record: &TopicRecord,
) -> Result<Option<LightSetup>, StoreError> {
    match store.settings(topic)?.and_then(|settings| settings.light) {
        Some(demand) if record.role == Role::Replay && !store.offloads(topic) => {
            Ok(Some(LightSetup {
                demand,
                is_cache: store.is_cache(topic)?,
                can_read_buckets: true,
            }))
        }
        _ => store.end_cache(topic, me).map(|()| None),
    }
}

/// A retention, as the engine knows it.
const fn keep(retention: Retention) -> Option<Keep> {
    match retention {
        Retention::All => None,
        Retention::Newest { entries } => Some(Keep::Newest { entries }),
        Retention::Within { ms } => Some(Keep::Within { ms }),
    }
}

fn failed(doing: &'static str) -> impl Fn(StoreError) -> LoadError {
    move |cause| LoadError::Store { doing, cause }
}
