//! Spaces: several topics under one owner, complete when all of them are (`POL-6`).
//!
//! A space is a control topic in which the owner lists topics. Members join every listed topic.

mod completion;
mod watch;

pub use completion::{IncompleteTopic, SpaceCompletion};
use osier_core::{Control, Manifest, Ticket, TopicId, Writing};
use osier_policy::{SpaceManifest, TopicHistory};
use osier_runtime::is_space;
pub use watch::{SpaceEvent, SpaceMember, SpaceState, SpaceWatch};

use self::completion::{Observed, PENDING, history_in};
use crate::{
    error::{Error, Result},
    node::{JoinOptions, Osier},
    topic::Topic,
};

/// Several topics that are joined with one ticket, like the channels of a server. The handle is cheap
/// to clone.
///
/// A space is a topic of its own, the *control topic*, in which the owner lists the others. Members
/// join each listed topic while [`Space::watch`] or [`Space::follow`] runs. Call one of them again
/// after a restart, for each of [`Osier::spaces`].
///
/// ```
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let dir = tempfile::tempdir()?;
/// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
/// # let member = osier::Osier::builder().data_dir(dir.path().join("member")).open().await?;
/// use osier::SpaceEvent;
///
/// let space = node.create_space("our club").await?;
/// for name in ["general", "random"] {
///     space.add(&node.create_topic(name).await?).await?;
/// }
///
/// let joined = member.join_space(&space.ticket()?).await?;
/// let mut watch = joined.watch().await?;
/// while let Some(event) = watch.next().await {
///     if let SpaceEvent::Synced { topics, degraded, .. } = event {
///         assert_eq!((topics, degraded.len()), (2, 0));
///         break;
///     }
/// }
/// for listed in joined.state().await?.topics {
///     let topic = member.topic(listed.id)?;
///     topic.publish(format!("hello, {}", listed.name)).await?;
/// }
/// # node.shutdown().await;
/// # member.shutdown().await;
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone)]
pub struct Space {
    node: Osier,
    control: Topic,
}

impl Osier {
    /// Creates an empty space that this node owns.
    ///
    /// # Errors
    /// If the name is empty or longer than 128 bytes, or the store cannot be written.
    pub async fn create_space(&self, name: &str) -> Result<Space> {
        let ticket = self.new_ticket(Writing::Open, name)?;
        let options = JoinOptions {
            is_space: true,
            ..JoinOptions::CREATE
        };
        let control = self.join_with(&ticket, options).await?;
        let space = Space::new(self, control);
        let empty = Manifest::new(1, &[])?;
        space
            .control
            .publish_control(&Control::Space(empty))
            .await?;
        Ok(space)
    }

    /// Joins a space. [`Space::follow`] and [`Space::watch`] join the topics that it lists.
    ///
    /// # Errors
    /// If the store cannot be written.
    pub async fn join_space(&self, ticket: &Ticket) -> Result<Space> {
        let options = JoinOptions {
            is_space: true,
            ..JoinOptions::default()
        };
        let control = self.join_with(ticket, options).await?;
        Ok(Space::new(self, control))
    }

    /// All joined spaces, sorted by name.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn spaces(&self) -> Result<Vec<Space>> {
        let mut spaces = Vec::new();
        for topic in self.topics()? {
            let record = topic.inner.store()?.topic(topic.id())?;
            if record.is_some_and(|record| is_space(&record)) {
                spaces.push(Space::new(self, topic));
            }
        }
        Ok(spaces)
    }

    /// Looks up a space by the id of its control topic.
    ///
    /// # Errors
    /// If the space is unknown or the store cannot be read.
    pub fn space(&self, id: TopicId) -> Result<Space> {
        self.spaces()?
            .into_iter()
            .find(|space| space.id() == id)
            .ok_or(Error::NoSpace(id))
    }

    pub(crate) fn listed_in(&self, topic: TopicId) -> Result<Option<Space>> {
        for space in self.spaces()? {
            for listed in space.manifest()?.iter().flat_map(Manifest::topics) {
                if listed.ticket()?.topic() == topic {
                    return Ok(Some(space));
                }
            }
        }
        Ok(None)
    }
}

impl Space {
    fn new(node: &Osier, control: Topic) -> Self {
        let node = node.clone();
        Self { node, control }
    }

    /// The id of its control topic, which names the space.
    pub fn id(&self) -> TopicId {
        self.control.id()
    }

    /// The display name.
    pub fn name(&self) -> &str {
        self.control.name()
    }

    /// Its control topic.
    pub fn control(&self) -> &Topic {
        &self.control
    }

    /// A ticket that lets its holder read the space and all its topics.
    ///
    /// # Errors
    /// As [`Topic::ticket`].
    pub fn ticket(&self) -> Result<Ticket> {
        self.control.ticket()
    }

    /// The newest known list of topics. `None` until one arrives.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn manifest(&self) -> Result<Option<Manifest>> {
        Ok(self.control.access_list()?.manifest().cloned())
    }

    /// Lists a topic, unless it is listed already. Returns the list's version.
    ///
    /// # Errors
    /// If this node does not own the space, the list is full, or the disk fails.
    pub async fn add(&self, topic: &Topic) -> Result<u64> {
        let ticket = topic.ticket.clone();
        self.change(move |topics| {
            if topics.iter().all(|known| known.topic() != ticket.topic()) {
                topics.push(ticket);
            }
        })
        .await
    }

    /// Takes a topic off the list. Nodes that have joined it keep it.
    ///
    /// # Errors
    /// As [`Space::add`].
    pub async fn remove(&self, topic: TopicId) -> Result<u64> {
        self.change(move |topics| topics.retain(|known| known.topic() != topic))
            .await
    }

    async fn change(&self, edit: impl FnOnce(&mut Vec<Ticket>) + Send + 'static) -> Result<u64> {
        let space = self.clone();
        // Spawned so that cancellation cannot release the lock before the edit is durable.
        let changing = async move {
            let _guard = space.node.inner.manifest_lock.lock().await;
            space.publish_edited(edit).await
        };
        tokio::spawn(changing).await.map_err(|_| Error::Stopped)?
    }

    async fn publish_edited(&self, edit: impl FnOnce(&mut Vec<Ticket>)) -> Result<u64> {
        let now = self.manifest()?;
        let listed = now.as_ref().map_or(&[][..], Manifest::topics);
        let mut topics = listed
            .iter()
            .map(|topic| topic.ticket().map_err(Error::from))
            .collect::<Result<Vec<_>>>()?;
        let before = topics.len();
        edit(&mut topics);
        let version = now.as_ref().map_or(0, Manifest::version);
        if topics.len() == before && now.is_some() {
            return Ok(version);
        }
        let next = Manifest::new(version + 1, &topics)?;
        self.control.publish_control(&Control::Space(next)).await?;
        Ok(version + 1)
    }

    /// Takes a snapshot of the space.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub async fn state(&self) -> Result<SpaceState> {
        Ok(self.observe().await?.state(self))
    }

    /// Whether all of the space's history is here, and which topics fall short.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub async fn completion(&self) -> Result<SpaceCompletion> {
        Ok(self.observe().await?.completion(self))
    }

    /// [`Space::state`] and [`Space::completion`] of the same moment.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub async fn state_with_completion(&self) -> Result<(SpaceState, SpaceCompletion)> {
        let observed = self.observe().await?;
        Ok((observed.state(self), observed.completion(self)))
    }

    async fn observe(&self) -> Result<Observed> {
        let mut observed = Observed::default();
        // Before the list is read, so that the list is at least as new as this verdict.
        let control = history_of(&self.control).await?;
        let manifest = self.manifest()?;
        for listed in manifest.iter().flat_map(Manifest::topics) {
            let id = listed.ticket()?.topic();
            observed.names.insert(id, listed.name.clone());
            if let Ok(topic) = self.node.topic(id) {
                observed.histories.insert(id, history_of(&topic).await?);
            }
        }
        observed.histories.insert(self.id(), control);
        observed.manifest = manifest.map(|manifest| SpaceManifest {
            version: manifest.version(),
            topics: observed.names.keys().copied().collect(),
        });
        Ok(observed)
    }

    /// Joins topics as the owner lists them, until the space is left or the node is shut down.
    ///
    /// # Errors
    /// As [`Space::watch`].
    pub async fn follow(&self) -> Result<()> {
        let watch = self.watch().await?;
        tokio::spawn(watch.run());
        Ok(())
    }

    /// Joins the listed topics that are new, using the space's bootstrap addresses and buckets.
    async fn join_listed(&self, manifest: &Manifest) -> Result<Vec<Topic>> {
        let mut topics = Vec::new();
        for listed in manifest.topics() {
            let mut ticket = listed.ticket()?;
            let topic = match self.node.topic(ticket.topic()) {
                Ok(known) => known,
                Err(Error::UnknownTopic(_)) => {
                    for (node, address) in self.control.ticket.bootstrap() {
                        ticket = ticket.with_address(node, address);
                    }
                    self.node.join(&self.control.with_buckets(ticket)?).await?
                }
                Err(error) => return Err(error),
            };
            topics.push(topic);
        }
        Ok(topics)
    }
}

async fn history_of(topic: &Topic) -> Result<TopicHistory> {
    let state = topic.info().await?.state;
    Ok(state.as_ref().map_or(PENDING, history_in))
}

#[cfg(test)]
mod tests;
