//! Control records: the owner's grants, revocations, buckets and space manifests (`ENT-33`).

mod wire;

use serde::{Deserialize, Serialize};

use crate::{
    codec::{Malformed, decode_canonical, encode_canonical},
    coverage::Role,
    cut::Cut,
    entry::{Entry, Kind, Seq},
    id::{EntryHash, NodeId, TopicId},
    limit,
    ticket::{ClosedTopic, Ticket, TicketInvalid, TopicSecret, check_bucket_url},
    writing::{WriteAccess, Writing},
};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "wire::Record", into = "wire::Record")]
pub enum Control {
    /// Trusts a node as a provider and, in a granted topic, lets it write.
    Grant {
        node: NodeId,
        /// Lower is asked first.
        rank: u16,
        role: Role,
    },
    /// Withdraws trust and write access.
    Revoke {
        node: NodeId,
        /// The node's last entry that still counts in a granted topic. `None` discards them all.
        last: Option<(Seq, EntryHash)>,
    },
    /// Makes this topic the control topic of a space.
    Space(Manifest),
    /// Says where a node keeps the history in object storage. This confers no trust.
    Bucket {
        writer: NodeId,
        /// `None` withdraws the bucket, also if a ticket names it.
        url: Option<String>,
    },
    /// Says that this space shares its grants with its topics, and that the owner has copied all
    /// those that precede this record (`ENT-230`).
    GrantsShared,
    /// Says exactly what the revocation in the owner's next entry keeps (`ENT-241`). Release 0.3.0 reads only that one.
    Cut { node: NodeId, cut: Cut },
}

/// The last entry of a revocation that keeps nothing and discards nothing. No entry has this hash.
const NO_ENTRY: (Seq, EntryHash) = (Seq::FIRST, EntryHash::MIN);

/// The topics of a space. Each version replaces the whole list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Manifest {
    version: u64,
    topics: Vec<SpaceTopic>,
}

/// A topic of a space. Includes the secret, so the manifest grants read access.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SpaceTopic {
    /// The topic's owner, which need not be the space's.
    pub owner: NodeId,
    /// The topic's secret.
    pub secret: TopicSecret,
    /// 1 to 128 bytes.
    pub name: String,
    /// Who may write in it.
    pub writing: Writing,
    /// The list of a closed space comes from its roster, and is in no control record.
    #[serde(skip)]
    closed: Option<ClosedTopic>,
}

impl SpaceTopic {
    pub fn of(ticket: &Ticket) -> Self {
        Self {
            owner: ticket.owner(),
            secret: ticket.secret().clone(),
            name: ticket.name().to_owned(),
            writing: ticket.writing(),
            closed: ticket.closed_topic(),
        }
    }

    /// Builds a ticket without addresses. Fails like [`Ticket::of`].
    pub fn ticket(&self) -> Result<Ticket, TicketInvalid> {
        let secret = self.secret.clone();
        match self.closed {
            Some(closed) => Ticket::of_closed(closed, secret, &self.name),
            None => Ticket::of(self.writing, self.owner, secret, &self.name),
        }
    }
}

impl Manifest {
    /// Lists the topics in order, without duplicates. Fails if there are more than 1,024.
    pub fn new(version: u64, tickets: &[Ticket]) -> Result<Self, Malformed> {
        let mut topics: Vec<SpaceTopic> = Vec::new();
        for topic in tickets.iter().map(SpaceTopic::of) {
            if !topics.contains(&topic) {
                topics.push(topic);
            }
        }
        let manifest = Self { version, topics };
        manifest.check()?;
        Ok(manifest)
    }

    /// The manifest with the greatest version wins.
    pub const fn version(&self) -> u64 {
        self.version
    }

    /// The topics, in the owner's order.
    pub fn topics(&self) -> &[SpaceTopic] {
        &self.topics
    }

    fn check(&self) -> Result<(), Malformed> {
        let rule = |rule| Malformed::rule("space manifest", rule);
        if self.topics.len() > limit::SPACE_TOPICS_MAX {
            return Err(rule("ENT-33: at most 1,024 topics"));
        }
        let mut ids: Vec<TopicId> = Vec::with_capacity(self.topics.len());
        for topic in &self.topics {
            let ticket = topic.ticket();
            ids.push(
                ticket
                    .map_err(|_| rule("ENT-33: topics that a ticket can be for"))?
                    .topic(),
            );
        }
        ids.sort_unstable();
        if ids.windows(2).any(|pair| pair[0] == pair[1]) {
            return Err(rule("ENT-33: each topic once"));
        }
        Ok(())
    }
}

impl Control {
    /// With the role `peer`, this rank grants write access and no trust.
    pub const WRITER_RANK: u16 = u16::MAX;

    /// The records that end a node's write access in a granted topic. They must be consecutive entries.
    pub fn revocation(node: NodeId, cut: Cut) -> Vec<Self> {
        let last = Some(cut.tips().max().unwrap_or(NO_ENTRY));
        let revocation = Self::Revoke { node, last };
        if cut.is_plain() {
            vec![revocation]
        } else {
            vec![Self::Cut { node, cut }, revocation]
        }
    }

    /// The cut that this record gives to the revocation after it. The owner's chain may have forked between the two.
    pub fn cut_for(&self, revocation: &Self) -> Option<&Cut> {
        let Self::Cut { node, cut } = self else {
            return None;
        };
        let last = Some(cut.tips().max()?);
        (*revocation == Self::Revoke { node: *node, last }).then_some(cut)
    }

    /// The bytes of a control entry's only item.
    pub fn to_bytes(&self) -> Vec<u8> {
        encode_canonical(self)
    }

    /// Parses a control entry's item. An entry that fails stays in the history but has no effect.
    pub fn parse(bytes: &[u8]) -> Result<Self, Malformed> {
        let control: Self = decode_canonical("control entry", bytes, limit::CONTROL_BYTES_MAX)?;
        match &control {
            Self::Space(manifest) => manifest.check()?,
            Self::Bucket { url: Some(url), .. } => check_bucket_url(url)?,
            _ => {}
        }
        Ok(control)
    }

    /// The affected node and its resulting write access (`ENT-40`), if it affects any.
    pub fn leave(&self) -> Option<(NodeId, WriteAccess)> {
        match self {
            Self::Grant { node, .. } => Some((*node, WriteAccess::All)),
            Self::Revoke { node, last } => {
                let last = last.filter(|last| *last != NO_ENTRY);
                Some((*node, WriteAccess::UpTo(Cut::plain(last))))
            }
            Self::Space(_) | Self::Bucket { .. } | Self::GrantsShared | Self::Cut { .. } => None,
        }
    }

    /// The node whose entries this record is about.
    pub const fn writer(&self) -> Option<NodeId> {
        match self {
            Self::Grant { node, .. } | Self::Revoke { node, .. } | Self::Cut { node, .. } => {
                Some(*node)
            }
            Self::Space(_) | Self::Bucket { .. } | Self::GrantsShared => None,
        }
    }

    /// Returns the record in a valid control entry (`ENT-33`). The caller must check the author.
    pub fn of(entry: &Entry) -> Option<Self> {
        if entry.header().kind() != Kind::CONTROL {
            return None;
        }
        let [item] = entry.items() else {
            return None;
        };
        Self::parse(item.bytes()?).ok()
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::testing::secret;

    fn ticket(name: &str) -> Ticket {
        let owner = secret(1).node_id();
        Ticket::new(owner, TopicSecret::from_bytes([7; 32]), name).unwrap()
    }

    #[test]
    fn a_manifest_round_trips_and_joins() {
        let tickets = [ticket("a"), ticket("b"), ticket("a")];
        let manifest = Manifest::new(3, &tickets).unwrap();
        assert_eq!(manifest.topics().len(), 2, "each topic once");
        let control = Control::Space(manifest.clone());
        assert_eq!(Control::parse(&control.to_bytes()), Ok(control));
        let joined = manifest.topics()[1].ticket().unwrap();
        assert_eq!(joined.topic(), ticket("b").topic());
    }

    /// `ENT-33`.
    #[test]
    fn a_manifest_with_a_topic_twice_is_refused() {
        let topic = SpaceTopic::of(&ticket("a"));
        let topics = vec![topic.clone(), topic];
        let twice = Control::Space(Manifest { version: 1, topics });
        assert_matches!(
            Control::parse(&twice.to_bytes()),
            Err(Malformed::Rule { .. })
        );
    }

    #[test]
    fn more_topics_than_fit_are_refused() {
        let tickets: Vec<_> = (0..=limit::SPACE_TOPICS_MAX)
            .map(|n| ticket(&format!("{n}")))
            .collect();
        assert!(Manifest::new(1, &tickets).is_err());
        assert!(Manifest::new(1, &tickets[1..]).is_ok());
    }
}
