//! Values: what each member has set for a subject and a key (`specs/21-values.md`).
//!
//! | module | contents |
//! | --- | --- |
//! | this one | writing them |
//! | `replaced` | what a retraction must take along |
//! | `subject` | what a value is about |
//! | `view` | reading them, live and with a proof |

mod replaced;
mod subject;
mod view;

use bytes::Bytes;
use osier_core::{EntryHash, NodeId, SubjectId, ValueDraft};
use osier_runtime::wall_clock;
use osier_session::{Mark, Members, View, stored_entry};
use osier_sync::Overwrite;
pub use osier_sync::{Value, Values};

pub(crate) use self::replaced::ShownReplacements;
pub use self::{
    subject::Subject,
    view::{Selection, ValueUpdate, ValueView},
};
use crate::{
    error::{Error, Result},
    topic::Topic,
};

impl Topic {
    /// Sets this member's own value for a subject and a key, and returns the hash of the entry that does it.
    ///
    /// A value replaces the one that this member has set before, on any device, and never another member's. The application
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
    /// let edit = message.value("edit");
    /// assert_eq!(edit.and_then(|edit| edit.text()), Some("see you on Friday"));
    /// # node.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If the key is empty or exceeds 256 bytes, the value exceeds 64 KiB, or the [`Subject`] is invalid, names
    /// no message, or names one that this node knows to be retracted. Otherwise as for [`Topic::publish`].
    pub async fn set(
        &self,
        subject: impl Into<Subject>,
        key: &str,
        bytes: impl Into<Bytes>,
    ) -> Result<EntryHash> {
        let subject = subject.into();
        self.require_not_retracted(&subject).await?;
        self.write_value(subject, key, Some(bytes.into())).await
    }

    /// Clears this member's own value for a subject and a key. The earlier values of this node stay in the history,
    /// unless they are [retracted](Topic::retract).
    ///
    /// Views show it at once. If the member has other devices, the call then asks an archive for their values, which
    /// takes some seconds if none answers.
    ///
    /// # Errors
    /// As [`Topic::set`], except that the message may be retracted.
    pub async fn unset(&self, subject: impl Into<Subject>, key: &str) -> Result<EntryHash> {
        let subject = subject.into();
        let hash = self.write_value(subject.clone(), key, None).await?;
        self.retract_from_other_devices(subject.id()?, key).await?;
        Ok(hash)
    }

    /// Readers of release 0.3.0 let no device clear the value of another (`CLO-9`).
    async fn retract_from_other_devices(&self, subject: SubjectId, key: &str) -> Result<()> {
        if !self.has_other_devices()? {
            return Ok(());
        }
        let me = self.inner.id();
        let view = self.values_of_member(subject, me).await?;
        for mark in view.loaded().await?.values.set_by_others(me, key) {
            self.retract_of(mark.author(), mark.hash()).await?;
        }
        Ok(())
    }

    fn has_other_devices(&self) -> Result<bool> {
        Ok(self.authors()?.has_other_devices(self.inner.id()))
    }

    async fn write_value(
        &self,
        subject: Subject,
        key: &str,
        bytes: Option<Bytes>,
    ) -> Result<EntryHash> {
        let id = subject.id()?;
        let draft = ValueDraft {
            topic: self.id(),
            subject: id,
            message_author: self.message_author(&subject).await?,
            key: key.to_owned(),
            bytes,
        };
        let items = draft.into_items(self.inner.secret());
        let items = items.map_err(|refusal| Error::invalid(refusal.to_string()))?;
        let key = key.to_owned();
        let seen = self
            .read(move |view| Overwrite::read(view, id, &key, wall_clock()).map_err(Error::read));
        let mut overwrite = seen.await?;
        // It stays open until the write is dated (`VAL-15`).
        let mut view = None;
        if overwrite.has_implausible_floor(wall_clock()) && self.has_other_devices()? {
            let view = view.insert(self.values_of_member(id, self.inner.id()).await?);
            if view.loaded().await?.is_proven() {
                overwrite.rely_on_view();
            }
        }
        let hashes = self
            .inner
            .node()
            .await?
            .set_value(self.id(), items, overwrite)
            .await?;
        hashes.first().copied().ok_or(Error::Stopped)
    }

    /// Every node would erase the value at once (`VAL-5`). Only the store is asked, because a write must work offline.
    async fn require_not_retracted(&self, subject: &Subject) -> Result<()> {
        let Some(hash) = subject.message() else {
            return Ok(());
        };
        let is_retracted = move |view: &dyn View| match stored_entry(view, &hash)? {
            Some(message) => view.is_retracted(&message),
            None => Ok(false),
        };
        if self
            .read(move |view| is_retracted(view).map_err(Error::read))
            .await?
        {
            return Err(Error::invalid(format!(
                "the message {hash} was retracted, so it can have no values; publish a new message instead"
            )));
        }
        Ok(())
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
    pub(crate) async fn check_mark(&self, mark: Mark) -> Result<()> {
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
