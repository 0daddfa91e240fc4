//! Spaces: several topics under one owner, complete when all of them are (`POL-6`).
//!
//! A space is a control topic in which the owner lists topics. Members join every listed topic.

mod closed;
mod completion;
mod cursor;
mod grants;
mod membership;
mod messages;
mod naming;
mod unread;
mod watch;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

pub(crate) use closed::check_closed_ticket;
pub use closed::{
    Halt, Invite, IssuedToken, LostChange, Member, MemberRole, Membership, Roster, RosterAccess,
    RosterTopic, RosterWatch, SetAside,
};
pub use completion::{IncompleteTopic, SpaceCompletion};
pub use cursor::SpaceCursor;
pub use grants::GrantScope;
pub use messages::{SpaceMessage, SpaceMessageWatch, SpaceUpdate};
use osier_core::{Control, Manifest, Role, Ticket, TopicId, Writing};
use osier_policy::SpaceManifest;
use osier_roster::Appearance;
use osier_runtime::{NodeError, is_space};
use osier_status::CommandError;
use osier_task::AbortHandle;
pub use unread::{UnreadTopic, UnreadUpdate, UnreadWatch};
pub use watch::{SpaceEvent, SpaceMember, SpaceState, SpaceWatch};

use self::completion::{Observed, TopicVerdict};
use crate::{
    error::{Error, Result},
    leftover::LastCopies,
    node::{JoinPlan, Osier},
    topic::Topic,
};

/// Several topics that are joined with one ticket, like the channels of a server. The handle is cheap
/// to clone.
///
/// A space is a topic of its own, the *control topic*, in which the owner lists the others. Members
/// join each listed topic while [`Space::watch`] or [`Space::follow`] runs. Call one of them again
/// after a restart, for each of [`Osier::spaces`].
///
/// The owner's grants ([`Space::grant`]) and a node's role ([`Osier::join_space_with`]) apply to all
/// topics of the space, and [`Space::watch_messages`] follows them all in one stream.
///
/// ```
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let dir = tempfile::tempdir()?;
/// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
/// # let member = osier::Osier::builder().data_dir(dir.path().join("member")).open().await?;
/// use osier::{SpaceEvent, Writing};
///
/// let space = node.create_space("our club").await?;
/// for name in ["general", "random"] {
///     space.create_topic(Writing::Open, name).await?;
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
/// let general = joined.topic("general").await?.expect("the list has arrived");
/// general.publish("hello").await?;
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

/// What the spaces of one node have in common.
#[derive(Debug, Default)]
pub(crate) struct SpaceTasks {
    /// Serialises an owner's changes of lists and grants. It is taken before `membership`.
    ownership: tokio::sync::Mutex<()>,
    /// Serialises joining listed topics, changing their role and leaving them.
    membership: tokio::sync::Mutex<()>,
    /// Serialises entering a closed space, by the start of its id, because a failed try leaves it again. It is taken
    /// before the others.
    entering: [tokio::sync::Mutex<()>; 32],
    /// What the topics of each closed space were last brought in line with: the roster's last decision, and whether it
    /// listed this node. A join of another member changes neither.
    followed: parking_lot::Mutex<BTreeMap<TopicId, (osier_core::RecordHash, bool)>>,
    /// The spaces for which a task is about to copy grants.
    copying: parking_lot::Mutex<BTreeSet<TopicId>>,
    /// The task of [`Space::follow`], for each space.
    followers: parking_lot::Mutex<BTreeMap<TopicId, AbortHandle>>,
}

impl Osier {
    /// Creates an empty space that this node owns. It [shares its grants](Space::shares_grants).
    ///
    /// # Errors
    /// If the name is empty or longer than 128 bytes, or the store cannot be written.
    pub async fn create_space(&self, name: &str) -> Result<Space> {
        let ticket = self.new_ticket(Writing::Open, name)?;
        let options = JoinPlan {
            space_role: Some(Role::Peer),
            ..JoinPlan::CREATE
        };
        let control = self.join_planned(&ticket, options).await?;
        let space = Space::new(self, control);
        let empty = Manifest::new(1, &[])?;
        let records = [Control::Space(empty), Control::GrantsShared];
        space.control.publish_controls(&records).await?;
        Ok(space)
    }

    /// All joined spaces, sorted by name.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn spaces(&self) -> Result<Vec<Space>> {
        let mut spaces = Vec::new();
        for (_, record) in self.inner.store()?.topics()? {
            if is_space(&record) {
                spaces.push(Space::new(self, Topic::new(&self.inner, &record)?));
            }
        }
        spaces.sort_by(|a, b| (a.name(), a.id()).cmp(&(b.name(), b.id())));
        Ok(spaces)
    }

    /// Looks up a space by the id of its control topic.
    ///
    /// # Errors
    /// If the space is unknown or the store cannot be read.
    pub fn space(&self, id: TopicId) -> Result<Space> {
        match self.inner.store()?.topic(id)? {
            Some(record) if is_space(&record) => {
                Ok(Space::new(self, Topic::new(&self.inner, &record)?))
            }
            _ => Err(Error::NoSpace(id)),
        }
    }

    #[doc(hidden)]
    pub fn listed_in(&self, topic: TopicId) -> Result<Option<Space>> {
        for space in self.spaces()? {
            if space.listed()?.iter().any(|listed| listed.topic() == topic) {
                return Ok(Some(space));
            }
        }
        Ok(None)
    }
}

impl Topic {
    /// The space that this topic controls, or else one that lists it, for the wording of a status.
    ///
    /// # Errors
    /// If the store cannot be read.
    #[doc(hidden)]
    pub fn enclosing_space(&self) -> Result<Option<Space>> {
        if let Some(space) = self.as_space()? {
            return Ok(Some(space));
        }
        let inner = Arc::clone(&self.inner);
        Osier { inner }.listed_in(self.id())
    }

    /// The space that this topic controls, if it does.
    pub(crate) fn as_space(&self) -> Result<Option<Space>> {
        let inner = Arc::clone(&self.inner);
        match (Osier { inner }).space(self.id()) {
            Ok(space) => Ok(Some(space)),
            Err(Error::NoSpace(_)) => Ok(None),
            Err(error) => Err(error),
        }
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

    /// A ticket that lets its holder read the space and all its topics. It names this node and the
    /// space's archives, so it also works while this node is away.
    ///
    /// That of a closed space gives no access. It only tells a member where the space is now.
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
        if self.is_closed() {
            return self.manifest_of_roster();
        }
        Ok(self.control.access_list()?.manifest().cloned())
    }

    /// The listed topics, as tickets without addresses.
    pub(crate) fn listed(&self) -> Result<Vec<Ticket>> {
        tickets_in(self.manifest()?.as_ref())
    }

    /// The listed topic of this name, which is joined if it is new. Of several, it is the first on the
    /// list. `None` if there is none, or the list has not arrived yet.
    ///
    /// # Errors
    /// If the store cannot be read or written.
    pub async fn topic(&self, name: &str) -> Result<Option<Topic>> {
        match self.listed()?.iter().find(|listed| listed.name() == name) {
            Some(listed) => Ok(Some(self.join_listed(listed).await?)),
            None => Ok(None),
        }
    }

    /// Creates a topic that this node owns, and lists it.
    ///
    /// In a closed space, any admin can. All members read the topic, and [`Writing::Granted`] lets only admins write.
    ///
    /// # Errors
    /// As [`Space::add`] and [`Osier::create_topic`], or if the space lists a topic whose name looks like this one.
    pub async fn create_topic(&self, writing: Writing, name: &str) -> Result<Topic> {
        if self.is_closed() {
            return self.create_closed_topic(writing, name, None).await;
        }
        let ticket = self.node.new_ticket(writing, name)?;
        self.as_owner(move |space| async move {
            space.require_distinct_name(ticket.name(), &space.listed()?)?;
            let topic = space.node.join_planned(&ticket, JoinPlan::CREATE).await?;
            if let Err(error) = space.list(&topic).await {
                // Nobody knows of the topic, and a second attempt would make a namesake.
                let _ = space.node.leave_and(topic.id(), LastCopies::Delete).await;
                return Err(error);
            }
            Ok(topic)
        })
        .await
    }

    /// Lists a topic, unless it is listed already. Returns the list's version.
    ///
    /// If the space shares its grants and this node owns the topic, the topic gets them first.
    ///
    /// # Errors
    /// If this node does not own the space, the list is full, or the disk fails. Also if the space is closed, or the
    /// topic belongs to one that is, or its name looks like another on the list without being the same.
    pub async fn add(&self, topic: &Topic) -> Result<u64> {
        if self.is_closed() {
            return Err(Error::invalid(
                "a closed space lists only the topics that were created in it; create one there",
            ));
        }
        // The list would give the closed space's secret to all who read it.
        if topic.is_closed() {
            return Err(Error::invalid(format!(
                "the topic {:?} belongs to a closed space, so no other space can list it",
                topic.name()
            )));
        }
        let topic = topic.clone();
        self.as_owner(move |space| async move {
            // Earlier releases list namesakes. Their name is refused as ambiguous wherever it is typed.
            let listed = space.listed()?;
            if listed.iter().all(|other| other.name() != topic.name()) {
                space.require_distinct_name(topic.name(), &listed)?;
            }
            space.list(&topic).await
        })
        .await
    }

    fn require_distinct_name(&self, name: &str, listed: &[Ticket]) -> Result<()> {
        let appearance = Appearance::of(name);
        let Some(other) = listed.iter().find(|other| appearance.is_like(other.name())) else {
            return Ok(());
        };
        let cause = format!(
            "the space {:?} has a topic {:?} already; choose a name that looks different",
            self.name(),
            other.name()
        );
        Err(NodeError::Command(CommandError::Invalid(cause)).into())
    }

    /// Takes a topic off the list. Nodes that have joined it keep it, and it keeps its grants.
    ///
    /// In a closed space, any admin who reads it can. Nodes keep what they have of it, and exchange nothing more.
    ///
    /// # Errors
    /// As [`Space::add`].
    pub async fn remove(&self, topic: TopicId) -> Result<u64> {
        if self.is_closed() {
            return self.remove_closed_topic(topic).await;
        }
        self.as_owner(move |space| async move {
            let (version, next) =
                space.edited(|topics| topics.retain(|known| known.topic() != topic))?;
            space.publish_manifest(next).await?;
            Ok(version)
        })
        .await
    }

    /// Makes a change that only the owner may make, after all earlier ones have ended.
    async fn as_owner<T, F>(&self, change: impl FnOnce(Self) -> F) -> Result<T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T>> + Send + 'static,
    {
        self.control.require_owner()?;
        let node = self.node.clone();
        let change = change(self.clone());
        // Spawned so that cancellation cannot release the lock before the change is durable.
        let changing = async move {
            let _guard = node.inner.spaces.ownership.lock().await;
            change.await
        };
        osier_task::spawn(changing)
            .await
            .map_err(|_| Error::Stopped)?
    }

    async fn list(&self, topic: &Topic) -> Result<u64> {
        let (version, next) = self.edited(|topics| {
            if topics.iter().all(|known| known.topic() != topic.id()) {
                topics.push(topic.ticket.clone());
            }
        })?;
        // The grants come first, so that no member meets the topic without them (`ENT-231`).
        self.share_grants_with(topic).await?;
        self.publish_manifest(next).await?;
        Ok(version)
    }

    /// The list's version after an edit, and the new list unless the edit changes nothing.
    fn edited(&self, edit: impl FnOnce(&mut Vec<Ticket>)) -> Result<(u64, Option<Manifest>)> {
        let now = self.manifest()?;
        let mut topics = tickets_in(now.as_ref())?;
        let before = topics.len();
        edit(&mut topics);
        let version = now.as_ref().map_or(0, Manifest::version);
        if topics.len() == before && now.is_some() {
            return Ok((version, None));
        }
        Ok((version + 1, Some(Manifest::new(version + 1, &topics)?)))
    }

    async fn publish_manifest(&self, manifest: Option<Manifest>) -> Result<()> {
        if let Some(manifest) = manifest {
            self.control
                .publish_control(&Control::Space(manifest))
                .await?;
        }
        Ok(())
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
        let control = verdict_of(&self.control).await?;
        let manifest = self.manifest()?;
        for listed in manifest.iter().flat_map(Manifest::topics) {
            let id = listed.ticket()?.topic();
            observed.names.insert(id, listed.name.clone());
            if let Ok(topic) = self.node.topic(id) {
                observed.topics.insert(id, verdict_of(&topic).await?);
            }
        }
        observed.topics.insert(self.id(), control);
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
        let follower = osier_task::spawn(watch.run()).abort_handle();
        let mut followers = self.node.inner.spaces.followers.lock();
        followers.retain(|_, follower| !follower.is_finished());
        // Each follower watches every topic, and a topic has only so many watchers.
        if let Some(earlier) = followers.insert(self.id(), follower) {
            earlier.abort();
        }
        Ok(())
    }
}

fn tickets_in(manifest: Option<&Manifest>) -> Result<Vec<Ticket>> {
    let listed = manifest.into_iter().flat_map(Manifest::topics);
    listed.map(|topic| Ok(topic.ticket()?)).collect()
}

async fn verdict_of(topic: &Topic) -> Result<TopicVerdict> {
    let state = topic.info().await?.state;
    Ok(state
        .as_ref()
        .map_or(TopicVerdict::PENDING, TopicVerdict::of))
}

#[cfg(test)]
mod tests;
