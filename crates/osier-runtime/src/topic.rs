//! Stored topic records, and the setups that the engine gets for them.

use std::{collections::BTreeSet, sync::Arc};

use osier_core::{Completeness, NodeId, Role, Ticket, Timestamp, TopicId};
use osier_persist::LoadError;
use osier_roster::Log;
use osier_session::{BucketMarker, ViewError};
use osier_store::{Retention, Snapshot, Store, StoreError, TopicRecord};
use osier_sync::{Rule, TopicSetup};

use crate::{clock::Clock, error::NodeError, net::BucketSource};

/// Version prefix of a record's settings.
const SETTINGS: &str = "1 ";

/// The suffixes that mark a space's control topic, by the node's role in the space. Releases without
/// such roles know only the first.
const SPACE: [(Role, &str); 3] = [
    (Role::Peer, " space"),
    (Role::Archive, " space:archive"),
    (Role::Replay, " space:replay"),
];

/// The last suffix, if the node uses the iroh relays that the topic's ticket names.
const RELAYS: &str = " relays";

/// Builds the record for [`crate::Node::open`]. Ticket and rule are stored as text.
pub fn topic_record(ticket: &Ticket, role: Role, retention: Retention, rule: Rule) -> TopicRecord {
    TopicRecord {
        ticket: ticket.to_string().into_bytes(),
        role,
        retention,
        policy: settings(rule, None, false),
    }
}

/// Marks a space's control topic, so that the node follows its manifest. The mark is local: the
/// owner of a plain topic cannot make members join others.
pub fn mark_space(record: &mut TopicRecord, role: Role) -> Result<(), NodeError> {
    record.policy = settings(topic_rule(record)?, Some(role), uses_relays(record));
    Ok(())
}

/// Marks a topic, so that the node uses the iroh relays that its ticket names.
pub fn mark_relays(record: &mut TopicRecord) -> Result<(), NodeError> {
    record.policy = settings(topic_rule(record)?, space_role(record), true);
    Ok(())
}

pub fn uses_relays(record: &TopicRecord) -> bool {
    record.policy.ends_with(RELAYS.as_bytes())
}

pub fn is_space(record: &TopicRecord) -> bool {
    space_role(record).is_some()
}

/// The role in which the node joins the listed topics. `None` unless the topic controls a space.
pub fn space_role(record: &TopicRecord) -> Option<Role> {
    let (_, role) = read_settings(record)?;
    role
}

pub fn topic_rule(record: &TopicRecord) -> Result<Rule, NodeError> {
    let settings = read_settings(record);
    settings
        .map(|(rule, _)| rule)
        .ok_or_else(|| damaged("its settings were written by a newer osier"))
}

/// The ticket includes the topic's secret: anyone who reads it can join.
pub fn topic_ticket(record: &TopicRecord) -> Result<Ticket, NodeError> {
    let text =
        std::str::from_utf8(&record.ticket).map_err(|_| damaged("its ticket is not UTF-8"))?;
    text.parse().map_err(damaged)
}

fn settings(rule: Rule, space_role: Option<Role>, uses_relays: bool) -> Vec<u8> {
    let mark = SPACE.iter().find(|(role, _)| Some(*role) == space_role);
    let suffix = mark.map_or("", |(_, suffix)| suffix);
    let relays = if uses_relays { RELAYS } else { "" };
    format!("{SETTINGS}{rule}{suffix}{relays}").into_bytes()
}

/// Returns the rule, and the node's role in the space if the topic controls one.
fn read_settings(record: &TopicRecord) -> Option<(Rule, Option<Role>)> {
    let text = std::str::from_utf8(&record.policy).ok()?;
    let text = text.strip_prefix(SETTINGS)?;
    let text = text.strip_suffix(RELAYS).unwrap_or(text);
    for (role, suffix) in SPACE {
        if let Some(rule) = text.strip_suffix(suffix) {
            return Some((rule.parse().ok()?, Some(role)));
        }
    }
    Some((text.parse().ok()?, None))
}

fn damaged(cause: impl std::fmt::Display) -> NodeError {
    NodeError::StoreUnusable {
        doing: "reading a topic's record",
        cause: cause.to_string(),
    }
}

/// The topics whose record has [`mark_relays`].
pub(crate) fn with_relays(store: &Store) -> Result<BTreeSet<TopicId>, NodeError> {
    let topics = store.topics().map_err(failed("listing topics"))?;
    let marked = topics.iter().filter(|(_, record)| uses_relays(record));
    Ok(marked.map(|(topic, _)| *topic).collect())
}

pub(crate) fn load_all(
    store: &Store,
    me: NodeId,
    buckets: Option<&dyn BucketSource>,
) -> Result<Vec<TopicSetup>, NodeError> {
    let topics = store.topics().map_err(failed("listing topics"))?;
    let records = topics.into_iter().map(|(_, record)| record);
    let setups = records.map(|record| load(store, me, buckets, &record));
    let mut setups = setups.collect::<Result<Vec<_>, _>>()?;
    // A closed topic is opened after its space, whose roster it needs.
    setups.sort_by_key(|setup| setup.roster.is_none());
    Ok(setups)
}

/// Saves a brand-new topic, whose history is therefore complete. [`crate::Node::open`] opens it.
pub fn create_topic(store: &Store, record: &TopicRecord) -> Result<(), NodeError> {
    let now = Clock::start().now().wall;
    let topic = topic_ticket(record)?.topic();
    let created = store.create_topic(topic, record, now);
    created.map_err(failed("making a topic"))
}

/// Saves a topic's record and loads its initial state.
pub(crate) fn save(
    store: &Store,
    me: NodeId,
    buckets: Option<&dyn BucketSource>,
    record: &TopicRecord,
) -> Result<TopicSetup, NodeError> {
    topic_rule(record)?;
    let topic = topic_ticket(record)?.topic();
    store
        .set_topic(topic, record)
        .map_err(failed("saving a topic"))?;
    load(store, me, buckets, record)
}

/// Saves a topic's rule for the next start. On a running node, use [`crate::Node::set_rule`].
pub fn keep_rule(store: &Store, topic: TopicId, rule: Rule) -> Result<(), NodeError> {
    let known = store.topic(topic).map_err(failed("reading a topic"))?;
    let Some(mut record) = known else {
        return Ok(());
    };
    record.policy = settings(rule, space_role(&record), uses_relays(&record));
    store
        .set_topic(topic, &record)
        .map_err(failed("saving a topic's rule"))
}

fn load(
    store: &Store,
    me: NodeId,
    buckets: Option<&dyn BucketSource>,
    record: &TopicRecord,
) -> Result<TopicSetup, NodeError> {
    let ticket = topic_ticket(record)?;
    let own_bucket = buckets.and_then(|buckets| buckets.destination(ticket.topic(), record.role));
    let mut setup =
        osier_persist::load(store, me, record, ticket, topic_rule(record)?).map_err(not_loaded)?;
    setup.own_bucket = own_bucket;
    if let Some(light) = &mut setup.light {
        light.can_read_buckets = buckets.is_some() && !cfg!(target_family = "wasm");
    }
    Ok(setup)
}

/// `None` if the store has no record of this closed space.
pub fn stored_roster(store: &Store, space: TopicId) -> Result<Option<Arc<Log>>, NodeError> {
    osier_persist::stored_roster(store, space).map_err(not_loaded)
}

pub(crate) fn replay(journal: &[Vec<u8>]) -> Result<Option<Log>, NodeError> {
    osier_persist::replay_roster(journal).map_err(not_loaded)
}

pub(crate) fn bucket_marker(
    store: &Store,
    topic: TopicId,
    completeness: Completeness,
    time: Timestamp,
) -> Result<(BucketMarker, Snapshot), NodeError> {
    let view = store.snapshot(topic).map_err(failed("reading a topic"))?;
    let marker = BucketMarker::of(topic, &view, completeness, time).map_err(unreadable)?;
    Ok((marker, view))
}

pub(crate) fn failed(doing: &'static str) -> impl Fn(StoreError) -> NodeError {
    move |error| NodeError::Store {
        doing,
        cause: Arc::new(error),
    }
}

fn not_loaded(error: LoadError) -> NodeError {
    match error {
        LoadError::Store { doing, cause } => failed(doing)(cause),
        LoadError::Unusable(error) => unreadable(error),
    }
}

fn unreadable(error: ViewError) -> NodeError {
    NodeError::StoreUnusable {
        doing: error.doing,
        cause: error.cause,
    }
}

#[cfg(test)]
mod tests {
    use osier_core::{
        TopicSecret,
        testing::{Chain, secret},
    };
    use osier_session::StoreId;
    use osier_store::Batch;

    use super::*;

    fn ticket() -> Ticket {
        let owner = secret(1).node_id();
        Ticket::new(owner, TopicSecret::from_bytes([4; 32]), "lobby").unwrap()
    }

    #[test]
    fn a_topic_starts_from_its_stored_state() {
        let store = Store::in_memory(StoreId::from_bytes([1; 16])).unwrap();
        let me = secret(1).node_id();
        let other = secret(2).node_id();
        let topic = ticket().topic();
        let rule = Rule::FirstTrusted;
        let record = topic_record(&ticket(), Role::Archive, Retention::All, rule);
        let fresh = save(&store, me, None, &record).unwrap();
        assert_eq!((fresh.newest, fresh.own_tip), (None, None));

        let mut batch = Batch::new();
        let mut mine = Chain::in_topic(1, topic);
        let mut theirs = Chain::in_topic(2, topic);
        mine.next(b"a");
        let entries = [mine.clone().next(b"b"), theirs.next(b"c")];
        let mut chain = Chain::in_topic(1, topic);
        batch.extend([chain.next(b"a"), chain.next(b"b"), entries[1].clone()]);
        store.commit(&batch).unwrap();
        store
            .set_trust(topic, osier_persist::trust_row(other, None))
            .unwrap();
        keep_rule(&store, topic, Rule::StrictMajority).unwrap();

        let [setup] = load_all(&store, me, None).unwrap().try_into().unwrap();
        assert_eq!(setup.own_tip.map(|(seq, _)| seq.get()), Some(2));
        assert_eq!(
            setup.newest.map(|key| key.hash),
            entries
                .iter()
                .map(|e| e.order_key())
                .max()
                .map(|key| key.hash)
        );
        assert_eq!(setup.trust, [(other, None)]);
        assert_eq!(setup.rule, Rule::StrictMajority);
        assert_eq!(setup.summary.set.count(), 3);
    }

    #[test]
    fn a_space_keeps_its_role_beside_its_rule() {
        let rule = Rule::FirstTrusted;
        let mut record = topic_record(&ticket(), Role::Archive, Retention::All, rule);
        assert_eq!(space_role(&record), None);
        for role in [Role::Archive, Role::Replay, Role::Peer] {
            mark_space(&mut record, role).unwrap();
            assert_eq!(space_role(&record), Some(role));
            assert_eq!(topic_rule(&record).unwrap(), rule);
        }
        assert_eq!(record.policy, b"1 first-trusted space");
    }

    #[test]
    fn the_mark_for_relays_outlasts_a_change_of_role() {
        let rule = Rule::FirstTrusted;
        let mut record = topic_record(&ticket(), Role::Archive, Retention::All, rule);
        assert!(!uses_relays(&record));
        mark_relays(&mut record).unwrap();
        mark_space(&mut record, Role::Replay).unwrap();
        assert_eq!(record.policy, b"1 first-trusted space:replay relays");
        assert_eq!(space_role(&record), Some(Role::Replay));
        assert_eq!(topic_rule(&record).unwrap(), rule);
    }

    #[test]
    fn an_unknown_record_format_is_refused() {
        let mut record = topic_record(&ticket(), Role::Peer, Retention::All, Rule::default());
        record.policy = b"2 whatever".to_vec();
        assert!(
            topic_rule(&record)
                .unwrap_err()
                .to_string()
                .contains("newer")
        );
        record.ticket = b"osier1abc".to_vec();
        assert!(topic_ticket(&record).is_err());
    }
}
