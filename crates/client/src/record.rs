//! Conversion to and from a topic's stored record.

use osier_core::{NodeId, Role, Ticket, TopicId};
use osier_engine::Rule;
use osier_node::{topic_record, topic_rule, topic_ticket, trust_entry};
use osier_policy::Rank;
use osier_store::{Retention, Store, TopicRecord};

use crate::error::Result;

pub(crate) fn encode(ticket: &Ticket, role: Role, rule: Rule, replay_entries: u64) -> TopicRecord {
    let retention = match role {
        Role::Replay => Retention::Newest {
            entries: replay_entries,
        },
        Role::Archive | Role::Peer => Retention::All,
    };
    topic_record(ticket, role, retention, rule)
}

pub(crate) fn decode(record: &TopicRecord) -> Result<(Ticket, Rule)> {
    let ticket = topic_ticket(record)?;
    // A rule from a newer version reads as the default here; the node refuses it on start.
    Ok((ticket, topic_rule(record).unwrap_or_default()))
}

/// A node's standing in this node's own list; none if it is distrusted.
type Standing = Option<(Rank, Role)>;

/// This node's own trust list.
pub(crate) fn trust(store: &Store, topic: TopicId) -> Result<Vec<(NodeId, Standing)>> {
    Ok(store.trust(topic)?.into_iter().map(trust_entry).collect())
}

#[cfg(test)]
mod tests {
    use osier_core::TopicSecret;

    use super::*;

    #[test]
    fn a_record_returns() {
        let owner = NodeId::from_bytes([1; 32]);
        let ticket = Ticket::new(owner, TopicSecret::from_bytes([2; 32]), "lobby").unwrap();
        let record = encode(&ticket, Role::Replay, Rule::FirstTrusted, 7);
        assert_eq!(record.retention, Retention::Newest { entries: 7 });
        assert_eq!(decode(&record).unwrap(), (ticket, Rule::FirstTrusted));
    }
}
