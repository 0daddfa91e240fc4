//! Unread counts (`VAL-12`), and the read marks that the node keeps (`VAL-16`).

use std::{collections::BTreeMap, sync::Arc};

use futures_util::future::join_all;
use osier_core::{Away, TopicId};
use osier_session::{ReadMark, UnreadQuery, limit::UNREAD_COUNTED_MAX};
use osier_sync::{Scope, Unproven, Wanted};

use crate::{
    error::{Error, Result},
    page::blocking,
    space::Space,
    topic::Topic,
};

/// Topics that are counted at once. An archive serves a few more requests than this to one node.
pub(crate) const TOPICS_AT_ONCE: usize = 32;

/// The messages of others that have arrived since a [`ReadMark`], without the retracted ones. In a closed
/// space, those of this member's other devices do not count either.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Unread {
    /// How many, whatever their dates.
    pub count: u32,
    /// Whether there may be more, because the count has stopped at its limit or after 50,000 entries.
    pub has_more: bool,
    /// Whether it has only the messages that are dated after the mark, and so lacks back-dated ones. That is
    /// so if the mark is from a window that was not proven, or from another archive than the one that counts.
    pub is_by_date: bool,
    /// Why the count may be wrong. `None` if it is proven: it is then exact, or has reached its limit.
    pub unproven: Option<Unproven>,
    /// The archives that are out of reach. A proof leaves out what they took after their `since`.
    pub away: Vec<Away>,
}

impl Topic {
    /// Counts up to `limit` unread messages, without downloading them. It answers once the count is proven, or
    /// the node has found that it cannot prove it now.
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
    /// # let member = osier::Osier::builder().data_dir(dir.path().join("member")).open().await?;
    /// # let owners = node.create_topic("chat").await?;
    /// # let topic = member.join_with(&owners.ticket()?, osier::JoinOptions::new().light()).await?;
    /// let timeline = topic.timeline(osier::Window::newest(50)).await?;
    /// let read = timeline.loaded().await?.read_mark;
    /// drop(timeline);
    ///
    /// owners.publish("while you were away").await?;
    /// assert_eq!(topic.unread(&read, 100).await?.count, 1);
    /// # node.shutdown().await;
    /// # member.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If `limit` exceeds 10,000 or the mark is of another topic, and as for [`Topic::timeline`].
    pub async fn unread(&self, since: &ReadMark, limit: u32) -> Result<Unread> {
        check_limit(limit)?;
        self.check_read_mark(since)?;
        let since = since.clone();
        let scope = Scope::Unread(Arc::new(UnreadQuery { since, limit }));
        let update = self
            .timeline_without_messages(Wanted::without_messages(scope))
            .await?
            .loaded()
            .await?;
        Ok(Unread {
            count: update.unread.count,
            has_more: update.unread.has_more,
            is_by_date: update.unread.is_by_date,
            unproven: update.status.unproven,
            away: update.status.away,
        })
    }

    /// Saves that the person has read up to `mark`, and returns how far that is in all. The saved mark never moves back, so
    /// pass any [`read_mark`](crate::TimelineUpdate::read_mark) of this topic that was seen, also on another device.
    ///
    /// # Errors
    /// If the mark is of another topic, or the store cannot be written.
    pub async fn mark_read(&self, mark: &ReadMark) -> Result<ReadMark> {
        self.check_read_mark(mark)?;
        let _turn = self.inner.lock_topic(self.id()).await;
        let saved = self.read_mark().await?;
        let (store, id) = (self.inner.store()?, self.id());
        let merged = saved.merge(mark).in_topic(id);
        if merged == saved.clone().in_topic(id) {
            return Ok(saved);
        }
        let row = merged.to_string();
        blocking(move || Ok(store.set_read_mark(id, row.as_bytes())?)).await?;
        let marks = &self.inner.read_marks;
        marks.send_modify(|moves| *moves.entry(id).or_default() += 1);
        Ok(merged)
    }

    /// Its positions would give a wrong count that looks exact.
    fn check_read_mark(&self, mark: &ReadMark) -> Result<()> {
        if mark.may_be_of(self.id()) {
            return Ok(());
        }
        Err(Error::invalid(format!(
            "the read mark is of another topic than {:?}, which may have had that name before; use one of this topic's timelines",
            self.name()
        )))
    }

    /// What [`Topic::mark_read`] has saved, or else [`ReadMark::START`].
    ///
    /// # Errors
    /// If the store cannot be read.
    pub async fn read_mark(&self) -> Result<ReadMark> {
        let (store, id) = (self.inner.store()?, self.id());
        let row = blocking(move || Ok(store.read_mark(id)?)).await?;
        // One that cannot be read counts as none, because the next mark replaces it.
        let mark = row.and_then(|row| str::from_utf8(&row).ok()?.parse().ok());
        Ok(mark.unwrap_or_default())
    }
}

pub(crate) fn check_limit(limit: u32) -> Result<()> {
    if limit > UNREAD_COUNTED_MAX {
        return Err(Error::invalid(format!(
            "at most {UNREAD_COUNTED_MAX} unread messages are counted, not {limit}"
        )));
    }
    Ok(())
}

impl Space {
    /// Like [`Topic::unread`], for all listed topics that this node has joined. One without a mark is counted
    /// from its [saved one](Topic::read_mark). Marks of other topics, such as one that has left the list, are ignored.
    ///
    /// # Errors
    /// As [`Topic::unread`].
    pub async fn unread(
        &self,
        marks: &BTreeMap<TopicId, ReadMark>,
        limit: u32,
    ) -> Result<Vec<(Topic, Unread)>> {
        let mut counted = Vec::new();
        for topics in self.all_topics().await?.chunks(TOPICS_AT_ONCE) {
            let mut counting = Vec::new();
            for topic in topics {
                let since = match marks.get(&topic.id()) {
                    Some(mark) => mark.clone(),
                    None => topic.read_mark().await?,
                };
                counting.push(async move { topic.unread(&since, limit).await });
            }
            for (topic, unread) in topics.iter().zip(join_all(counting).await) {
                counted.push((topic.clone(), unread?));
            }
        }
        Ok(counted)
    }
}
