//! Values: what each member has set for a subject and a key (`specs/21-values.md`).
//!
//! | module | contents |
//! | --- | --- |
//! | this one | writing them |
//! | `subject` | what a value is about |
//! | `view` | reading them, live and with a proof |

mod subject;
mod view;

use bytes::Bytes;
use osier_core::{EntryHash, Kind, NodeId, ValueDraft};
use osier_session::{Mark, stored_entry};
use osier_sync::Overwrite;
pub use osier_sync::{Value, Values};

pub use self::{
    subject::Subject,
    view::{Selection, ValueUpdate, ValueView},
};
use crate::{
    error::{Error, Result},
    topic::Topic,
};

impl Topic {
    /// Sets this node's own value for a subject and a key, and returns the hash of the entry that does it.
    ///
    /// A value replaces the one that this node has set before, and never another node's. The application
    /// decides whose values it believes: an edit from the message's author, a reaction from anybody.
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
    /// use osier::Window;
    ///
    /// let topic = node.create_topic("chat").await?;
    /// let sent = topic.publish("see you on Monday").await?;
    /// topic.set(sent, "edit", "see you on Friday").await?;
    ///
    /// let timeline = topic.timeline(Window::newest(50).with_values()).await?;
    /// let update = timeline.loaded().await?;
    /// let message = &update.messages[0];
    /// let edit = message.values.get(message.author(), "edit");
    /// assert_eq!(edit.and_then(|edit| edit.text()), Some("see you on Friday"));
    /// # node.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If the key is empty or exceeds 256 bytes, the value exceeds 64 KiB, or the [`Subject`] is invalid or
    /// names no message. Otherwise as for [`Topic::publish`].
    pub async fn set(
        &self,
        subject: impl Into<Subject>,
        key: &str,
        bytes: impl Into<Bytes>,
    ) -> Result<EntryHash> {
        let subject = subject.into();
        let bytes = Some(bytes.into());
        let hash = self.write_value(subject.clone(), key, bytes).await?;
        if let Some(overwrite) = Overwrite::new(&self.authors()?, self.inner.id(), key) {
            let overwrite = overwrite.with_value(self.stored_mark(hash).await?);
            self.retract_from_other_devices(&subject, overwrite).await?;
        }
        Ok(hash)
    }

    /// Clears this node's own value for a subject and a key. Its earlier values stay in the history, unless
    /// they are [retracted](Topic::retract).
    ///
    /// # Errors
    /// As [`Topic::set`].
    pub async fn unset(&self, subject: impl Into<Subject>, key: &str) -> Result<EntryHash> {
        let subject = subject.into();
        let hash = self.write_value(subject.clone(), key, None).await?;
        if let Some(overwrite) = Overwrite::new(&self.authors()?, self.inner.id(), key) {
            self.retract_from_other_devices(&subject, overwrite).await?;
        }
        Ok(hash)
    }

    async fn retract_from_other_devices(
        &self,
        subject: &Subject,
        mut overwrite: Overwrite,
    ) -> Result<()> {
        while let Some(devices) = overwrite.devices() {
            let mut view = self
                .values_of_devices(subject.clone(), devices.to_vec())
                .await?;
            let update = if overwrite.awaits_archives() {
                view.loaded().await?
            } else {
                view.next().await.ok_or(Error::Stopped)??
            };
            if let Some(mark) = overwrite.on_read(&update.values) {
                self.retract_at(mark).await?;
            }
        }
        Ok(())
    }

    async fn stored_mark(&self, hash: EntryHash) -> Result<Option<Mark>> {
        let stored = self.read(move |view| stored_entry(view, &hash).map_err(Error::read));
        Ok(stored.await?.map(|entry| Mark::of(&entry)))
    }

    async fn write_value(
        &self,
        subject: Subject,
        key: &str,
        bytes: Option<Bytes>,
    ) -> Result<EntryHash> {
        let draft = ValueDraft {
            topic: self.id(),
            subject: subject.id()?,
            message_author: self.message_author(&subject).await?,
            key: key.to_owned(),
            bytes,
        };
        let items = draft.into_items(self.inner.secret());
        let items = items.map_err(|refusal| Error::invalid(refusal.to_string()))?;
        let hashes = self.publish_entries(Kind::VALUE, vec![items]).await?;
        hashes.first().copied().ok_or(Error::Stopped)
    }

    /// A label names it, so that every node can judge a retraction of the message (`VAL-5`).
    async fn message_author(&self, subject: &Subject) -> Result<Option<NodeId>> {
        let hash = match subject.0 {
            subject::Form::Name(_) => return Ok(None),
            subject::Form::Mark(mark) => {
                self.check_mark(mark).await?;
                return Ok(Some(mark.author()));
            }
            subject::Form::Hash(hash) => hash,
        };
        match self.entry(hash).await? {
            Some(entry) if entry.header().kind().is_message() => Ok(Some(entry.signer())),
            Some(_) => Err(Error::invalid(format!(
                "the entry {hash} is no message, so it can have no values"
            ))),
            None => Err(Error::UnknownSubject(hash)),
        }
    }

    /// A value that names another author would outlive the retraction of its message. Only the store is asked,
    /// because a mark must work offline.
    async fn check_mark(&self, mark: Mark) -> Result<()> {
        let stored = self.read(move |view| stored_entry(view, &mark.hash()).map_err(Error::read));
        match stored.await? {
            Some(entry) if Mark::of(&entry) != mark || !entry.header().kind().is_message() => {
                Err(Error::invalid(format!(
                    "{mark} is not the mark of a message; take it from a timeline or a page"
                )))
            }
            _ => Ok(()),
        }
    }
}
