//! Conversion to and from a topic's stored record.

use osier_core::{Role, Ticket};
use osier_policy::Rule;
use osier_runtime::{topic_record, topic_rule, topic_ticket};
use osier_store::{Retention, TopicRecord};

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

#[cfg(test)]
mod tests {
    use osier_core::{NodeId, TopicSecret};

    use super::*;

    #[test]
    fn a_topic_record_round_trips() {
        let owner = NodeId::from_bytes([1; 32]);
        let ticket = Ticket::new(owner, TopicSecret::from_bytes([2; 32]), "lobby").unwrap();
        let record = encode(&ticket, Role::Replay, Rule::FirstTrusted, 7);
        assert_eq!(record.retention, Retention::Newest { entries: 7 });
        assert_eq!(decode(&record).unwrap(), (ticket, Rule::FirstTrusted));
    }
}
