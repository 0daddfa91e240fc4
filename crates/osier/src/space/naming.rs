//! What a space knows of the names of its topics, beyond those that it lists for this node.

use osier_core::{Control, TopicId};
use osier_roster::{Change, Record};
use osier_session::stored_entry;

use super::{Space, tickets_in};
use crate::{
    error::{Error, Result},
    page,
    topic::Topic,
};

impl Space {
    /// Whether the space has a topic of this name, also one that this member does not read.
    pub(crate) fn has_topic_named(&self, name: &str) -> Result<bool> {
        let log = self.control.roster_log()?;
        Ok(log.is_some_and(|log| {
            log.roster()
                .topics()
                .values()
                .any(|topic| topic.name == name)
        }))
    }

    /// Whether the roster has ever given a topic this name.
    pub(crate) fn has_ever_named(&self, name: &str) -> Result<bool> {
        let Some(log) = self.control.roster_log()? else {
            return Ok(false);
        };
        let mut requests = log.records().iter().filter_map(Record::request);
        Ok(requests.any(|request| match request.change() {
            Change::CreateTopic(topic) => topic.name == name,
            Change::RenameTopic { name: new, .. } => new == name,
            _ => false,
        }))
    }

    /// Whether an earlier list had the topic. A light node may not have that list.
    pub(crate) fn has_ever_listed(&self, topic: &Topic) -> Result<bool> {
        if self.is_closed() {
            return Ok(topic.ticket.closed_space() == Some(self.id()) && topic.id() != self.id());
        }
        let view = page::view(&self.node.store()?, self.id())?;
        for hash in view.control_entries().map_err(Error::read)? {
            let entry = stored_entry(&*view, &hash).map_err(Error::read)?;
            if let Some(Control::Space(manifest)) = entry.and_then(|entry| Control::of(&entry))
                && tickets_in(Some(&manifest))?
                    .iter()
                    .any(|listed| listed.topic() == topic.id())
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// A handle with the present name, where a closed space has renamed a joined topic.
    pub(super) async fn with_present_name(&self, topic: Topic, listed_as: &str) -> Result<Topic> {
        if !self.is_closed() || topic.name() == listed_as {
            return Ok(topic);
        }
        self.store_name(topic.id()).await?;
        self.node.topic(topic.id())
    }

    /// The engine does not use the name, so the topic stays open.
    async fn store_name(&self, id: TopicId) -> Result<()> {
        let _guard = self.node.inner.lock_topic(id).await;
        let store = self.node.inner.store()?;
        // Read under the lock, so that a caller with an older list does not bring an older name back.
        let log = self.control.roster_log()?;
        let listed = log.as_ref().and_then(|log| log.roster().topics().get(&id));
        let (Some(mut record), Some(listed)) = (store.topic(id)?, listed) else {
            return Ok(());
        };
        let renamed = osier_runtime::topic_ticket(&record)?.sibling(id, &listed.name)?;
        record.ticket = renamed.to_string().into_bytes();
        page::blocking(move || Ok(store.set_topic(id, &record)?)).await?;
        self.node.inner.topics_changed();
        Ok(())
    }
}
