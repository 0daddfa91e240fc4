//! The handle through which one topic's buckets are used.

use std::sync::Arc;

use bytes::Bytes;
use osier_core::{Control, Kind, NodeId, Role, Ticket, TopicId};
use osier_policy::AccessList;
use osier_runtime::{Node, topic_ticket};
use osier_status::CompletionDetail;
use osier_store::{ControlRow, Store, TopicRecord};

use super::{Buckets, error::Result};

/// One topic's buckets: the one that this node writes, and those that it may read.
#[derive(Debug, Clone)]
pub struct TopicBuckets {
    pub(super) buckets: Arc<Buckets>,
    pub(super) ticket: Ticket,
    id: TopicId,
    role: Role,
}

impl Buckets {
    pub fn topic(self: &Arc<Self>, ticket: Ticket, role: Role) -> TopicBuckets {
        TopicBuckets {
            buckets: Arc::clone(self),
            id: ticket.topic(),
            ticket,
            role,
        }
    }

    pub(super) fn stored_topic(self: &Arc<Self>, record: &TopicRecord) -> Result<TopicBuckets> {
        Ok(self.topic(topic_ticket(record)?, record.role))
    }
}

impl TopicBuckets {
    pub(super) fn id(&self) -> TopicId {
        self.id
    }

    pub(super) fn role(&self) -> Role {
        self.role
    }

    pub(super) fn owner(&self) -> NodeId {
        self.ticket.owner()
    }

    pub(super) fn store(&self) -> Result<Store> {
        self.buckets.store()
    }

    pub(super) async fn node(&self) -> Result<Node> {
        self.buckets.node().await
    }

    pub(super) fn access_list(&self) -> Result<AccessList> {
        let rows = self.store()?.control(self.id)?;
        Ok(AccessList::read(rows.iter().map(ControlRow::parts)))
    }

    /// `None` if the topic is not open.
    pub(super) async fn completion(&self) -> Result<Option<CompletionDetail>> {
        let state = self.node().await?.state_in_detail(self.id).await;
        Ok(state.map(|(_, completion)| completion))
    }

    /// Tells the members where this node keeps the history. Only the topic's owner may call this.
    pub(super) async fn announce(&self, url: Option<String>) -> Result<()> {
        let writer = self.buckets.me;
        let record = Bytes::from(Control::Bucket { writer, url }.to_bytes());
        let node = self.node().await?;
        node.publish(self.id, Kind::CONTROL, vec![vec![record]])
            .await?;
        Ok(())
    }
}
