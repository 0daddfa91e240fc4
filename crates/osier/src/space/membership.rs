//! This node as a member of a space: joining its topics in a role, and leaving them.

use osier_core::{NodeId, Role, Ticket, TopicId};
use osier_runtime::space_role;

use super::Space;
use crate::{
    error::{Error, Result},
    join_options::JoinOptions,
    leftover::{Kept, LastCopies},
    light::JoinRole,
    node::{JoinPlan, Osier},
    pending::await_delivery,
    topic::Topic,
};

impl Osier {
    /// Joins a space as a peer. A known space keeps its role and takes the ticket's addresses.
    /// [`Space::follow`] and [`Space::watch`] join the topics that it lists.
    ///
    /// # Errors
    /// If the store cannot be written.
    pub async fn join_space(&self, ticket: &Ticket) -> Result<Space> {
        self.join_space_planned(ticket, JoinPlan::default()).await
    }

    /// Like [`Osier::join_space`], with options.
    ///
    /// They apply to the control topic and to every listed topic, also to later ones. A topic that
    /// [`Osier::join_with`] has given another role than the space's keeps it.
    ///
    /// # Errors
    /// If the store cannot be written. A second call goes on where the first has failed.
    pub async fn join_space_with(&self, ticket: &Ticket, options: JoinOptions) -> Result<Space> {
        self.join_space_planned(ticket, options.into()).await
    }

    /// [`Osier::join_space_with`] and [`JoinOptions::role`] in one call.
    ///
    /// # Errors
    /// If the store cannot be written. A second call goes on where the first has failed.
    #[doc(hidden)]
    pub async fn join_space_as(&self, ticket: &Ticket, role: Role) -> Result<Space> {
        self.join_space_with(ticket, JoinOptions::new().role(role))
            .await
    }

    pub(crate) async fn join_space_planned(
        &self,
        ticket: &Ticket,
        mut options: JoinPlan,
    ) -> Result<Space> {
        let _guard = self.inner.spaces.membership.lock().await;
        let known = self.inner.store()?.topic(ticket.topic())?;
        // A change of role can delete history, so a forged link must not get that far.
        super::closed::check_closed_ticket(ticket, known.as_ref(), options)?;
        if let Some(role) = options.role {
            // The space's own role changes last, because it tells which topics are still to change.
            self.change_listed_roles(ticket.topic(), role).await?;
        }
        let role = options
            .role
            .map(JoinRole::reported)
            .or(known.as_ref().and_then(space_role));
        options.space_role = Some(role.unwrap_or(self.inner.defaults.role.reported()));
        Ok(Space::new(self, self.join_planned(ticket, options).await?))
    }

    async fn change_listed_roles(&self, space: TopicId, role: JoinRole) -> Result<()> {
        let known = match self.space(space) {
            Err(Error::NoSpace(_)) => return Ok(()),
            known => known?,
        };
        let changing = known.topics_in_its_role()?;
        for topic in changing.iter().chain([&known.control]) {
            topic.check_role_of_archive(role)?;
        }
        for topic in changing {
            if topic.join_role()? != role {
                self.join_with(&topic.ticket, JoinOptions::of(Some(role), false))
                    .await?;
            }
        }
        Ok(())
    }
}

impl Topic {
    /// Refuses a role in which a closed space's archive would stop serving the space (`CLO-18`).
    pub(crate) fn check_role_of_archive(&self, role: JoinRole) -> Result<()> {
        if role.reported() == Role::Archive
            || self.join_role()? == role
            || !self.is_archived_by_roster()?
        {
            return Ok(());
        }
        let as_replay = self.inner.buckets.topic(self.ticket.clone(), Role::Replay);
        if role == JoinRole::Replica(Role::Replay) && as_replay.has_destination()? {
            return Ok(());
        }
        Err(Error::invalid(format!(
            "this node is an archive of a closed space, whose members count on it to keep and confirm all of {:?}, so \
             it needs the role archive; it can take the role replay only to offload, once that topic was archived by \
             a bucket's URL, for which the setting bucket.url is not enough",
            self.name()
        )))
    }

    /// Whether a closed space's roster lists this node as an archive.
    fn is_archived_by_roster(&self) -> Result<bool> {
        let log = self.roster_log()?;
        Ok(log.is_some_and(|log| log.roster().archives().contains_key(&self.inner.id())))
    }
}

impl Space {
    /// The role in which this node joins the space's topics.
    ///
    /// # Errors
    /// If the space was left, or the store cannot be read.
    pub fn role(&self) -> Result<Role> {
        let no_space = || Error::NoSpace(self.id());
        let record = self.node.inner.store()?.topic(self.id())?;
        let record = record.ok_or_else(no_space)?;
        // An owner starts as an archive, whichever release has created the space.
        if self.control.owner() == self.node.id() {
            return Ok(record.role);
        }
        space_role(&record).ok_or_else(no_space)
    }

    fn join_role(&self) -> Result<JoinRole> {
        Ok(JoinRole::new(self.role()?, self.control.is_light()?))
    }

    /// Members count on a closed space's archive to keep everything. One that offloads its other topics has no
    /// bucket for a new one yet, so as a replay node it would delete that topic's old entries.
    fn role_in_new_topic(&self) -> Result<JoinRole> {
        let role = self.join_role()?;
        if self.control.is_archived_by_roster()? && role.reported() == Role::Replay {
            return Ok(JoinRole::Replica(Role::Archive));
        }
        Ok(role)
    }

    /// The joined topics that a change of the space's role would change.
    ///
    /// # Errors
    /// As [`Space::role`].
    #[doc(hidden)]
    pub fn topics_in_its_role(&self) -> Result<Vec<Topic>> {
        let role = self.join_role()?;
        let mut topics = Vec::new();
        for topic in self.joined_topics()? {
            if topic.join_role()? == role {
                topics.push(topic);
            }
        }
        Ok(topics)
    }

    /// The joined topics that no other space of this node lists, which [`Space::leave`] leaves.
    ///
    /// # Errors
    /// If the store cannot be read.
    #[doc(hidden)]
    pub fn topics_only_here(&self) -> Result<Vec<Topic>> {
        if self.is_closed() {
            // With those that were removed, or that this member no longer reads.
            let mut topics = self.node.topics()?;
            topics.retain(|topic| {
                topic.ticket.closed_space() == Some(self.id()) && topic.id() != self.id()
            });
            return Ok(topics);
        }
        let elsewhere = self.listed_elsewhere()?;
        let mut topics = self.joined_topics()?;
        topics.retain(|topic| !elsewhere.contains(&topic.id()));
        Ok(topics)
    }

    /// Leaves the space and its topics, and deletes their local history. A topic stays if another
    /// space of this node lists it.
    ///
    /// A closed space's roster does not change. [`Space::end_membership`] changes it. Pending messages and an unsaved
    /// recovery link stay in [`Osier::leftovers`], as for [`Osier::leave`].
    ///
    /// # Errors
    /// If the space was left, another space lists it, or the store cannot be written. A second call
    /// goes on where the first has failed.
    pub async fn leave(&self) -> Result<()> {
        self.leave_and(LastCopies::Keep).await
    }

    #[doc(hidden)]
    pub async fn leave_and(&self, last_copies: LastCopies) -> Result<()> {
        if last_copies == LastCopies::Keep {
            await_delivery(&self.topics_only_here()?).await;
        }
        let _guard = self.node.inner.spaces.membership.lock().await;
        self.node.space(self.id())?;
        if self.listed_elsewhere()?.contains(&self.id()) {
            // This refuses, and names the other space.
            return self.node.leave(self.id()).await;
        }
        self.keep_recovery_link().await?;
        // The control topic goes last, because its list says what else there is to leave.
        let mut topics = self.topics_only_here()?;
        topics.push(self.control().clone());
        let decisions = self.node.what_to_keep(&topics, last_copies).await;
        if decisions.contains(&Kept::Everything) {
            self.keep_roster().await?;
        }
        for (topic, kept) in topics.iter().zip(decisions) {
            self.node.remove_topic(topic.id(), kept).await?;
        }
        Ok(())
    }

    pub(crate) fn joined_topics(&self) -> Result<Vec<Topic>> {
        let mut topics = Vec::new();
        for listed in self.listed()? {
            match self.node.topic(listed.topic()) {
                Ok(topic) if topic.id() != self.id() => topics.push(topic),
                Ok(_) | Err(Error::UnknownTopic(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(topics)
    }

    fn listed_elsewhere(&self) -> Result<Vec<TopicId>> {
        let mut topics = Vec::new();
        for other in self.node.spaces()? {
            if other.id() != self.id() {
                topics.extend(other.listed()?.iter().map(Ticket::topic));
            }
        }
        Ok(topics)
    }

    /// Joins a listed topic if it is new, with the space's role, addresses and buckets.
    pub(super) async fn join_listed(&self, listed: &Ticket) -> Result<Topic> {
        if let Ok(known) = self.node.topic(listed.topic()) {
            if known.ticket.closed_space() == listed.closed_space() {
                return self.with_present_name(known, listed.name()).await;
            }
            // Ids are hashes, so this is an empty space that somebody has made up with the topic's id.
            let Some(made_up) = known
                .closed_space()?
                .filter(|space| space.id() == known.id())
            else {
                return Ok(known);
            };
            made_up.leave().await?;
        }
        let _guard = self.node.inner.spaces.membership.lock().await;
        match self.node.topic(listed.topic()) {
            Err(Error::UnknownTopic(_)) => {}
            known => return known,
        }
        // Read under the lock: the space may have been left, or joined anew, while this call waited.
        let space = self.node.space(self.id())?;
        let mut ticket = space.control.with_buckets(listed.clone())?;
        for (node, address) in space.addresses()? {
            ticket = ticket.with_address(node, &address);
        }
        let options = JoinPlan {
            role: Some(space.role_in_new_topic()?),
            // The application may be joining it right now, in a role of its own choice.
            keeps_known: true,
            may_be_closed: space.is_closed(),
            ..JoinPlan::default()
        };
        self.node.join_planned(&ticket, options).await
    }

    /// Tells a topic that has failed of the nodes that only the space knows. That reopens the topic, so
    /// it is done only if there is such a node.
    pub(super) async fn introduce_archives(&self, id: TopicId) -> Result<()> {
        let _guard = self.node.inner.spaces.membership.lock().await;
        // A roster names the archives to all its topics.
        let (Ok(topic), false) = (self.node.topic(id), self.is_closed()) else {
            return Ok(());
        };
        let met = self.node.inner.store()?.known_peers(id)?;
        let is_known = |node: NodeId| {
            met.iter().any(|peer| peer.node == node)
                || topic.ticket.bootstrap().any(|(listed, _)| listed == node)
        };
        let mut ticket = topic.ticket.clone();
        for (node, address) in self.node.space(self.id())?.addresses()? {
            if !is_known(node) {
                ticket = ticket.with_address(node, &address);
            }
        }
        if ticket != topic.ticket {
            self.node.join(&ticket).await?;
        }
        Ok(())
    }

    /// Where the space's archives and the nodes of its ticket are, best first.
    fn addresses(&self) -> Result<Vec<(NodeId, String)>> {
        // A new ticket has one address of each node before a second of any. This node's own take up
        // some of its room, so the ticket that it joined with follows.
        let fresh = self.ticket()?;
        let mut addresses = Vec::new();
        for (node, address) in fresh.bootstrap().chain(self.control.ticket.bootstrap()) {
            let known = (node, address.to_owned());
            if node != self.node.id() && !addresses.contains(&known) {
                addresses.push(known);
            }
        }
        Ok(addresses)
    }
}
