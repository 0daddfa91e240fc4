//! The encoding of control records. Only append variants; old versions ignore unknown ones.

use serde::{Deserialize, Serialize};

use super::{Control, Manifest, SpaceTopic};
use crate::{
    coverage::Role,
    cut::Cut,
    entry::Seq,
    id::{EntryHash, NodeId},
    ticket::TopicSecret,
    writing::Writing,
};

/// Each record has one encoding: the earliest variant that can express it (`ENT-33`).
#[derive(Serialize, Deserialize)]
pub(super) enum Record {
    Grant {
        node: NodeId,
        rank: u16,
        role: Role,
    },
    Revoke {
        node: NodeId,
    },
    /// All topics are open.
    Space(List<OpenTopic>),
    RevokeAfter {
        node: NodeId,
        after_seq: u64,
        head: EntryHash,
    },
    /// At least one topic is granted.
    SpaceOfAny(List<SpaceTopic>),
    Bucket {
        writer: NodeId,
        url: Option<String>,
    },
    GrantsShared,
    Cut {
        node: NodeId,
        cut: Cut,
    },
}

#[derive(Serialize, Deserialize)]
pub(super) struct List<T> {
    version: u64,
    topics: Vec<T>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct OpenTopic {
    owner: NodeId,
    secret: TopicSecret,
    name: String,
}

impl From<Control> for Record {
    fn from(control: Control) -> Self {
        match control {
            Control::Grant { node, rank, role } => Self::Grant { node, rank, role },
            Control::Revoke { node, last: None } => Self::Revoke { node },
            Control::Revoke {
                node,
                last: Some((seq, head)),
            } => Self::RevokeAfter {
                node,
                after_seq: seq.get(),
                head,
            },
            Control::Bucket { writer, url } => Self::Bucket { writer, url },
            Control::GrantsShared => Self::GrantsShared,
            Control::Cut { node, cut } => Self::Cut { node, cut },
            Control::Space(Manifest { version, topics }) => {
                let all_open = topics.iter().all(|topic| topic.writing == Writing::Open);
                if !all_open {
                    return Self::SpaceOfAny(List { version, topics });
                }
                let open = |topic: SpaceTopic| OpenTopic {
                    owner: topic.owner,
                    secret: topic.secret,
                    name: topic.name,
                };
                let topics = topics.into_iter().map(open).collect();
                Self::Space(List { version, topics })
            }
        }
    }
}

impl TryFrom<Record> for Control {
    type Error = &'static str;

    fn try_from(record: Record) -> Result<Self, Self::Error> {
        Ok(match record {
            Record::Grant { node, rank, role } => Self::Grant { node, rank, role },
            Record::Revoke { node } => Self::Revoke { node, last: None },
            Record::RevokeAfter {
                node,
                after_seq,
                head,
            } => {
                let seq = Seq::new(after_seq).ok_or("a chain starts at 1")?;
                let last = Some((seq, head));
                Self::Revoke { node, last }
            }
            Record::Bucket { writer, url } => Self::Bucket { writer, url },
            Record::GrantsShared => Self::GrantsShared,
            Record::Cut { node, cut } => Self::Cut { node, cut },
            Record::Space(List { version, topics }) => {
                let any = |topic: OpenTopic| SpaceTopic {
                    owner: topic.owner,
                    secret: topic.secret,
                    name: topic.name,
                    writing: Writing::Open,
                    closed: None,
                };
                let topics = topics.into_iter().map(any).collect();
                Self::Space(Manifest { version, topics })
            }
            Record::SpaceOfAny(List { version, topics }) => {
                Self::Space(Manifest { version, topics })
            }
        })
    }
}
