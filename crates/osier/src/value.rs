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
use osier_core::{DropReason, Entry, EntryHash, SubjectId, ValueDraft, Verified};
use osier_runtime::wall_clock;
use osier_session::{Mark, Members, stored_entry};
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
        self.write_value(subject.into(), key, Some(bytes.into()))
            .await
    }

    /// Clears this member's own value for a subject and a key. The earlier values of this node stay in the history,
    /// unless they are [retracted](Topic::retract).
    ///
    /// Views show it at once. In a closed space that is not [upgraded](crate::Space::upgrade), the call then asks an archive
    /// for the values of the member's other devices, which takes some seconds if none answers.
    ///
    /// # Errors
    /// As [`Topic::set`], except that the message may be retracted.
    pub async fn unset(&self, subject: impl Into<Subject>, key: &str) -> Result<EntryHash> {
        let subject = subject.into();
        let hash = self.write_value(subject.clone(), key, None).await?;
        self.retract_from_other_devices(subject.id()?, key).await?;
        Ok(hash)
    }

    async fn retract_from_other_devices(&self, subject: SubjectId, key: &str) -> Result<()> {
        let me = self.inner.id();
        if !self.authors()?.clears_by_retraction(me) {
            return Ok(());
        }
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
        let message = self.named_message(&subject).await?;
        if let Some(message) = message.as_ref().filter(|_| bytes.is_some()) {
            self.require_not_retracted(message.clone()).await?;
        }
        let named_author = subject.mark().map(|mark| mark.author());
        let draft = ValueDraft {
            topic: self.id(),
            subject: id,
            // A label names it, so that every node can judge a retraction of the message (`VAL-5`).
            message_author: named_author.or(message.map(|message| message.signer())),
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

    /// Every node would erase the value at once (`VAL-5`). An archive's copy shows a retraction that this node lacks.
    async fn require_not_retracted(&self, message: Verified<Entry>) -> Result<()> {
        let hash = message.hash();
        let is_erased = message
            .items()
            .first()
            .is_some_and(|item| item.reason() == Some(DropReason::Deleted));
        if is_erased
            || self
                .read(move |view| view.is_retracted(&message).map_err(Error::read))
                .await?
        {
            return Err(Error::invalid(format!(
                "the message {hash} was retracted, so it can have no values; publish a new message instead"
            )));
        }
        Ok(())
    }

    /// `None` for a name, and for the mark of a message that is not stored.
    async fn named_message(&self, subject: &Subject) -> Result<Option<Verified<Entry>>> {
        let hash = match subject.0 {
            subject::Form::Name(_) => return Ok(None),
            subject::Form::Mark(mark) => return self.check_mark(mark).await,
            subject::Form::Hash(hash) => hash,
        };
        match self.entry(hash).await? {
            Some(entry) if entry.header().kind().is_message() => Ok(Some(entry)),
            Some(_) => Err(Error::invalid(format!(
                "the entry {hash} is no message, so it can have no values"
            ))),
            None => Err(Error::UnknownSubject(hash)),
        }
    }

    /// A value that names another author would outlive the retraction of its message. Only the store is asked,
    /// because a mark must work offline. Returns the message if it is there.
    pub(crate) async fn check_mark(&self, mark: Mark) -> Result<Option<Verified<Entry>>> {
        let stored = self.read(move |view| stored_entry(view, &mark.hash()).map_err(Error::read));
        match stored.await? {
            Some(entry) if Mark::of(&entry) != mark || !entry.header().kind().is_message() => {
                Err(Error::invalid(format!(
                    "{mark} is not the mark of a message; take it from a timeline or a page"
                )))
            }
            stored => Ok(stored),
        }
    }
}
