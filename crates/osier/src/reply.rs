//! Replies: messages that belong to the thread of another (`specs/24-threads.md`).

use bytes::Bytes;
use osier_core::{EntryHash, Kind, Thread};

use crate::{
    error::{Error, Result},
    timeline::Place,
    topic::Topic,
};

impl Topic {
    /// Publishes a message that replies to another, given by its hash or mark, and returns its hash.
    ///
    /// It is a message like any other: it is announced, counts as unread, and can have values or be retracted. The
    /// topic's timelines have it, and so has [its thread's](crate::Window::in_thread).
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
    /// use osier::Window;
    ///
    /// let topic = node.create_topic("chat").await?;
    /// let question = topic.publish("Monday or Friday?").await?;
    /// topic.reply(question, "Friday").await?;
    ///
    /// let channel = topic.timeline(Window::newest(50).with_values()).await?;
    /// assert_eq!(channel.loaded().await?.messages[0].replies, Some(1));
    ///
    /// let thread = topic.timeline(Window::newest(50).in_thread(question)).await?;
    /// assert_eq!(thread.loaded().await?.messages[0].text(), Some("Friday"));
    /// # node.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If the topic has no such message, and as for [`Topic::publish`].
    pub async fn reply(&self, to: impl Into<Place>, bytes: impl Into<Bytes>) -> Result<EntryHash> {
        let hashes = self.reply_many(to.into(), vec![bytes.into()], None).await?;
        hashes.first().copied().ok_or(Error::Stopped)
    }

    /// Like [`Topic::publish_many`], or with a key like [`Topic::publish_once`].
    #[doc(hidden)]
    pub async fn reply_many(
        &self,
        to: Place,
        replies: Vec<Bytes>,
        key: Option<&str>,
    ) -> Result<Vec<EntryHash>> {
        self.check_parent(to).await?;
        let parent = Thread(to.hash()).item();
        let entries = replies.into_iter().map(|bytes| vec![bytes, parent.clone()]);
        match key {
            Some(key) => self.publish_items_once(key, entries.collect()).await,
            None => {
                self.publish_entries(Kind::APPLICATION, entries.collect())
                    .await
            }
        }
    }

    /// What no archive can be asked about is taken on trust, so that a person can reply offline.
    async fn check_parent(&self, parent: Place) -> Result<()> {
        if let Some(mark) = parent.mark() {
            self.check_mark(mark).await?;
            // A mark comes from a timeline, so it is not worth a request.
            if !self.info().await?.coverage.is_complete() {
                return Ok(());
            }
        }
        let hash = parent.hash();
        match self.entry(hash).await {
            Ok(Some(entry)) if entry.header().kind().is_message() => Ok(()),
            Ok(Some(_)) => Err(Error::invalid(format!(
                "the entry {hash} is no message, so it can have no replies"
            ))),
            Ok(None) => Err(Error::UnknownEntry(hash)),
            Err(Error::EntryOutOfReach(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }
}
