//! A space's stream with the messages of all its topics.

use osier_core::{Entry, EntryHash, Verified};
use osier_status::EntryPhase;

use super::{Space, SpaceCompletion, SpaceCursor, SpaceEvent, SpaceWatch};
use crate::{error::Result, position::Position, topic::Topic};

/// The stream of a space, with its messages.
#[derive(Debug)]
pub struct SpaceMessageWatch(SpaceWatch);

/// An item of a [`SpaceMessageWatch`].
#[derive(Debug)]
#[non_exhaustive]
pub enum SpaceUpdate {
    /// What a [`SpaceWatch`] reports.
    Event(SpaceEvent),
    /// A message has arrived in a listed topic.
    Message(Box<SpaceMessage>),
    /// This message of this topic was retracted. It can be reported more than once.
    Retracted(Box<Topic>, EntryHash),
    /// Messages of this topic may have been skipped, as [`Watch::follows_gap`](crate::Watch::follows_gap)
    /// explains, or while it was off the list, or because this node does not keep its first ones. It also
    /// follows a revocation that has removed some.
    Gap(Box<Topic>),
}

/// An entry with application data or Nostr events, in a topic of a space.
#[derive(Debug)]
#[non_exhaustive]
pub struct SpaceMessage {
    /// The topic.
    pub topic: Topic,
    /// The entry.
    pub entry: Verified<Entry>,
    /// Its place in the topic's log.
    pub position: Position,
    /// Whether it was backfilled or arrived live.
    pub phase: EntryPhase,
}

impl SpaceUpdate {
    pub(super) fn topic_mut(&mut self) -> Option<&mut Topic> {
        match self {
            Self::Event(_) => None,
            Self::Message(message) => Some(&mut message.topic),
            Self::Retracted(topic, _) | Self::Gap(topic) => Some(topic),
        }
    }
}

impl Space {
    /// Like [`Space::watch`], and also delivers each message that arrives from now on in any listed
    /// topic. A topic that is listed later is delivered from its first message.
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
    /// use osier::{SpaceUpdate, Writing};
    ///
    /// let space = node.create_space("our club").await?;
    /// let mut watch = space.watch_messages().await?;
    ///
    /// let general = space.create_topic(Writing::Open, "general").await?;
    /// general.publish("hello").await?;
    ///
    /// while let Some(update) = watch.next().await {
    ///     if let SpaceUpdate::Message(message) = update {
    ///         assert_eq!(message.topic.name(), "general");
    ///         break;
    ///     }
    /// }
    /// # node.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// As [`Space::watch`].
    pub async fn watch_messages(&self) -> Result<SpaceMessageWatch> {
        let mut now = SpaceCursor::START;
        for topic in self.joined_topics()? {
            now.set(topic.id(), topic.cursor(topic.before_last(0).await?).await?);
        }
        self.resume_messages(now).await
    }

    /// Like [`Space::watch_messages`], with the messages after an earlier [`SpaceMessageWatch::cursor`].
    ///
    /// # Errors
    /// As [`Topic::resume`] and [`Space::watch`].
    pub async fn resume_messages(&self, from: SpaceCursor) -> Result<SpaceMessageWatch> {
        Ok(SpaceMessageWatch(
            SpaceWatch::start(self, Some(from)).await?,
        ))
    }
}

impl SpaceMessageWatch {
    /// The next update; none when the space was left or the node was shut down. A slow reader misses
    /// no message that the node still holds.
    pub async fn next(&mut self) -> Option<SpaceUpdate> {
        self.0.next_update().await
    }

    /// The point from which a later stream neither repeats nor misses an update.
    pub fn cursor(&self) -> &SpaceCursor {
        &self.0.delivered
    }

    /// Whether the space was complete at the last event.
    pub fn completion(&self) -> &SpaceCompletion {
        self.0.completion()
    }
}
