//! Creating, joining and leaving topics.

use std::sync::Arc;

use osier_core::{Role, Ticket, TopicId, TopicSecret, Writing};
use osier_runtime::{
    create_topic, mark_relays, mark_space, random_bytes, space_role, topic_rule, uses_relays,
};
use osier_session::{Demand, Source};
use osier_store::{Retention, TopicRecord, TopicSettings};

use super::{Osier, TOPICS_MAX};
use crate::{
    error::{Error, Result},
    join_options::JoinOptions,
    leftover::{Kept, LastCopies, restore_leftover},
    light::{JoinRole, LIGHT_ENTRIES},
    page::{self, blocking},
    pending::await_delivery,
    record,
    topic::Topic,
};

/// What a node keeps of a topic that it joins.
#[derive(Debug, Clone, Copy)]
pub(crate) struct JoinDefaults {
    /// The role, if the application names none.
    pub(crate) role: JoinRole,
    /// The entries that it keeps in the replay role.
    pub(crate) replay_entries: u64,
}

/// [`JoinOptions`], and what only the node itself decides.
#[derive(Debug, Clone, Copy, Default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "they are independent options"
)]
pub(crate) struct JoinPlan {
    /// Whether a topic that is joined already stays as it is.
    pub(crate) keeps_known: bool,
    /// If `None`, a known topic keeps its role and a new one gets that of [`JoinDefaults`].
    pub(crate) role: Option<JoinRole>,
    /// Makes the topic a space, whose listed topics get this role. If `None`, a known space stays one.
    pub(crate) space_role: Option<Role>,
    /// The topic is being created, so no history exists elsewhere.
    pub(crate) is_new: bool,
    /// Use the iroh relays that the ticket names. A known topic that does so goes on doing so.
    pub(crate) uses_relays: bool,
    /// The topic may be a closed one that is new here. A link, a token or the roster stands behind it.
    pub(crate) may_be_closed: bool,
}

impl JoinPlan {
    pub(crate) const CREATE: Self = Self {
        keeps_known: false,
        role: Some(JoinRole::Replica(Role::Archive)),
        space_role: None,
        is_new: true,
        uses_relays: false,
        may_be_closed: false,
    };
}

impl From<JoinOptions> for JoinPlan {
    fn from(options: JoinOptions) -> Self {
        Self {
            role: options.role,
            uses_relays: options.uses_relay,
            ..Self::default()
        }
    }
}

impl Osier {
    /// Creates a topic that this node owns and archives. Everybody who has its [`Topic::ticket`]
    /// may read and write. Each call makes a new topic, also with a name that is in use.
    ///
    /// # Errors
    /// If the name is empty or longer than 128 bytes, or the store cannot be written.
    pub async fn create_topic(&self, name: &str) -> Result<Topic> {
        self.create_topic_for(Writing::Open, name).await
    }

    /// Like [`Osier::create_topic`], with a write policy. The policy cannot change later.
    ///
    /// # Errors
    /// As [`Osier::create_topic`].
    pub async fn create_topic_for(&self, writing: Writing, name: &str) -> Result<Topic> {
        let ticket = self.new_ticket(writing, name)?;
        self.join_planned(&ticket, JoinPlan::CREATE).await
    }

    pub(crate) fn new_ticket(&self, writing: Writing, name: &str) -> Result<Ticket> {
        let secret = TopicSecret::from_bytes(random_bytes()?);
        Ok(Ticket::of(writing, self.id(), secret, name)?)
    }

    /// Joins a topic as a peer, which keeps all entries. A known topic keeps its role and takes the
    /// ticket's addresses.
    ///
    /// This returns at once, without reaching any other node. The history then arrives in the
    /// background, and a [`Topic::timeline`] shows the newest messages first. The node stays a member after a
    /// restart. [`Osier::join_with`] takes options.
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
    /// # let member = osier::Osier::builder().data_dir(dir.path().join("member")).open().await?;
    /// use osier::Ticket;
    ///
    /// // On the owner's node. The text contains the topic's secret, so send it privately.
    /// let invitation: String = node.create_topic("lobby").await?.ticket()?.to_string();
    ///
    /// // On the member's node.
    /// let ticket: Ticket = invitation.parse()?;
    /// let topic = member.join(&ticket).await?;
    /// assert_eq!(topic.name(), "lobby");
    /// # node.shutdown().await;
    /// # member.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If the store cannot be written, or the node has [`TOPICS_MAX`] topics.
    pub async fn join(&self, ticket: &Ticket) -> Result<Topic> {
        self.join_planned(ticket, JoinPlan::default()).await
    }

    /// Like [`Osier::join`], with options. For a known topic, they change how this node takes part.
    ///
    /// # Errors
    /// As [`Osier::join`].
    pub async fn join_with(&self, ticket: &Ticket, options: JoinOptions) -> Result<Topic> {
        self.join_planned(ticket, options.into()).await
    }

    /// [`Osier::join_with`] and [`JoinOptions::role`] in one call.
    ///
    /// # Errors
    /// If the store cannot be written.
    #[doc(hidden)]
    pub async fn join_as(&self, ticket: &Ticket, role: Role) -> Result<Topic> {
        self.join_with(ticket, JoinOptions::new().role(role)).await
    }

    pub(crate) async fn join_planned(&self, ticket: &Ticket, plan: JoinPlan) -> Result<Topic> {
        // Spawned so that cancellation cannot leave the topic closed.
        let node = self.clone();
        let ticket = ticket.clone();
        let joining = async move {
            let _guard = node.inner.lock_topic(ticket.topic()).await;
            node.reopen(&ticket, plan).await
        };
        osier_task::spawn(joining)
            .await
            .map_err(|_| Error::Stopped)?
    }

    async fn reopen(&self, ticket: &Ticket, plan: JoinPlan) -> Result<Topic> {
        let known = self.inner.store()?.topic(ticket.topic())?;
        if plan.keeps_known && known.is_some() {
            return self.topic(ticket.topic());
        }
        crate::space::check_closed_ticket(ticket, known.as_ref(), plan)?;
        if known.is_none() && self.inner.store()?.topic_count()? >= TOPICS_MAX {
            let name = ticket.name().to_owned();
            return Err(Error::TooManyTopics { name });
        }
        let demand = self
            .inner
            .store()?
            .settings(ticket.topic())?
            .and_then(|settings| settings.light);
        let known_role = known
            .as_ref()
            .map(|known| JoinRole::new(known.role, demand.is_some()));
        let role = plan.role.or(known_role).unwrap_or(self.inner.defaults.role);
        if let Some(known) = &known {
            Topic::new(&self.inner, known)?.check_role_of_archive(role)?;
        }
        let record = self.record(ticket, role, plan, known.as_ref())?;
        let topic = Topic::new(&self.inner, &record)?;
        // Every tab of a browser joins when it loads, which must not end the streams of the others.
        // A replica that is not synced does start afresh, since its operator may have mended something.
        let is_same = known_role == Some(role) && known.as_ref() == Some(&record);
        if is_same && (role == JoinRole::Light || topic.is_settled().await?) {
            return Ok(topic);
        }
        // The application of a former replica may have read all of it.
        let first_demand = if known.is_some() {
            Demand::Recent
        } else {
            Demand::Screens
        };
        let settings = TopicSettings {
            light: (role == JoinRole::Light).then(|| demand.unwrap_or(first_demand)),
        };
        if plan.is_new {
            let store = self.inner.store()?;
            let record = record.clone();
            blocking(move || Ok(create_topic(&store, &record)?)).await?;
        }
        let running = self.inner.running();
        let id = ticket.topic();
        // A restore keeps entries of topics that this node has never left (`STO-233`).
        if known.is_none()
            && (self.inner.has_left(id)? || self.inner.store()?.leftover(id)?.entries > 0)
        {
            let ticket = ticket.clone();
            let store = self.inner.store()?;
            let record = record.clone();
            let save = move || {
                store.set_topic_with(id, &record, settings)?;
                restore_leftover(&store, &ticket)
            };
            blocking(save).await?;
        }
        if known.is_some()
            && let Some(node) = running
        {
            // An open topic keeps its role and addresses until it is closed.
            node.close(id).await?;
        }
        let mut saved = Ok(());
        if known.is_some() {
            saved = self.finish_interrupted_join(id).await;
        }
        let before = known.map_or(Retention::All, |known| known.retention);
        if running.is_none() || before != Retention::All || record.role == Role::Replay {
            let store = self.inner.store()?;
            let record = record.clone();
            let save = move || {
                store.set_topic_with(id, &record, settings)?;
                // With a bucket, it offloads what it used to prune (`TIE-206`).
                if record.retention.keeps_more_than(before) || store.offloads(id) {
                    store.lift_floor(id)?;
                }
                Ok(())
            };
            saved = saved.and(blocking(save).await);
        }
        if let Some(node) = running {
            node.open(record).await?;
        }
        self.inner.topics_changed();
        saved.map(|()| topic)
    }

    /// Applies `plan` on top of the stored record.
    fn record(
        &self,
        ticket: &Ticket,
        role: JoinRole,
        plan: JoinPlan,
        known: Option<&TopicRecord>,
    ) -> Result<TopicRecord> {
        let entries = match role {
            JoinRole::Light => self.inner.defaults.replay_entries.min(LIGHT_ENTRIES),
            JoinRole::Replica(_) => self.inner.defaults.replay_entries,
        };
        let rule = known
            .and_then(|known| topic_rule(known).ok())
            .unwrap_or_default();
        let mut record = record::encode(ticket, role.reported(), rule, entries);
        // A replay node keeps its size unless the role is asked for again.
        if plan.role.is_none()
            && let Some(known) = known
        {
            record.retention = known.retention;
        }
        if let Some(role) = plan.space_role.or(known.and_then(space_role)) {
            mark_space(&mut record, role)?;
        }
        if plan.uses_relays || known.is_some_and(uses_relays) {
            mark_relays(&mut record)?;
        }
        Ok(record)
    }

    /// Leaves a topic and deletes its local history. A node that has written in it, and joins again,
    /// holds back writes until it has fetched its entries.
    ///
    /// An archive in reach first gets up to ten seconds to confirm what is pending. What it has not stays in
    /// [`Osier::leftovers`]. So does the whole history on an owner or an archive, or if the topic is not synced with its
    /// archives, until [`Osier::discard_leftover`].
    ///
    /// # Errors
    /// If the topic is unknown, a space lists it, or the store cannot be written.
    pub async fn leave(&self, id: TopicId) -> Result<()> {
        self.leave_and(id, LastCopies::Keep).await
    }

    #[doc(hidden)]
    pub async fn leave_and(&self, id: TopicId, last_copies: LastCopies) -> Result<()> {
        if self.topic(id)?.ticket.closed_space() == Some(id) {
            return Err(Error::invalid(
                "this topic holds the roster of a closed space; leave the space instead",
            ));
        }
        if let Some(space) = self.listed_in(id)? {
            // The space would join it again.
            let space = space.name().to_owned();
            return Err(Error::Listed { topic: id, space });
        }
        let topics = [self.topic(id)?];
        if last_copies == LastCopies::Keep {
            await_delivery(&topics).await;
        }
        let kept = self.what_to_keep(&topics, last_copies).await;
        self.remove_topic(id, kept[0]).await
    }

    pub(crate) async fn remove_topic(&self, id: TopicId, kept: Kept) -> Result<()> {
        let topic = self.topic(id).ok();
        let inner = Arc::clone(&self.inner);
        // Spawned so that cancellation cannot leave the topic half removed.
        let leaving = async move {
            let _guard = inner.lock_topic(id).await;
            if let Some(node) = inner.running() {
                node.close(id).await?;
                node.forget_roster(id);
            }
            if let Some(topic) = topic
                && let Err(error) = topic.keep_last_copies(kept).await
            {
                // A call that fails has no effect.
                if let (Some(node), Some(record)) = (inner.running(), inner.store()?.topic(id)?) {
                    node.open(record).await?;
                }
                return Err(error);
            }
            inner.buckets.forget(id)?;
            let store = inner.store()?;
            let node = Arc::clone(&inner);
            let me = inner.id();
            let remove = move || {
                // A topic that cannot be read must still be removable.
                let own = page::view(&store, id).and_then(|view| page::last_of(&*view, me));
                if !matches!(own, Ok(None))
                    || store.leftover(id)?.entries > 0
                    || store.has_kept_roster(id)?
                {
                    node.remember_left(id)?;
                }
                Ok(store.remove_topic(id)?)
            };
            blocking(remove).await?;
            inner.problems.forget(id, None);
            inner.topics_changed();
            Ok(())
        };
        osier_task::spawn(leaving)
            .await
            .map_err(|_| Error::Stopped)?
    }
}
