//! The members, devices and topics of a closed space.

use osier_core::{EntryHash, MemberId, NodeId, RecordHash, TopicId, Writing};
use osier_roster::{Change, Erased, NewTopic, Readers, Writers};
use osier_runtime::random_bytes;
use osier_sync::{RosterCommand, roster_refusal};

use super::refused;
use crate::{Error, Result, SetAside, Space, Topic, pending::await_delivery};

/// Each of these changes the roster, and returns once this node has the record. While the space's server is away,
/// they fail within 5 s, and nothing is queued. [`RosterError`](crate::RosterError) tells the causes apart.
impl Space {
    /// Removes a member with all its devices. An admin can remove ordinary members, and the owner also admins.
    ///
    /// No node that knows of it sends them anything more, and what they write from then on does not count. Their
    /// messages stay, except those that were still pending. It also closes all invites, which the member may know.
    ///
    /// # Errors
    /// If this member may not, or the server is out of reach.
    pub async fn remove_member(&self, member: MemberId) -> Result<()> {
        let keeps_invites = false;
        self.change(Change::RemoveMember {
            member,
            keeps_invites,
        })
        .await
        .map(drop)
    }

    /// Like [`Space::remove_member`], and leaves open the invites that others have made. The person can use one
    /// that they know to come back as a new member.
    ///
    /// # Errors
    /// As [`Space::remove_member`].
    pub async fn remove_member_keeping_invites(&self, member: MemberId) -> Result<()> {
        let keeps_invites = true;
        self.change(Change::RemoveMember {
            member,
            keeps_invites,
        })
        .await
        .map(drop)
    }

    /// Removes a member as [`Space::remove_member`] does, unless it is gone already, and deletes all that it has written:
    /// its messages and values, from every device and in every topic. They leave no placeholders. Its devices cannot
    /// return. If the call is interrupted, another one does the rest.
    ///
    /// It takes the owner if the member has been an admin, or has written in a private topic that this admin does not
    /// read.
    ///
    /// # Errors
    /// If this member may not, the space is not [upgraded](Space::upgrade), or the server is out of reach.
    pub async fn retract_member(&self, member: MemberId) -> Result<()> {
        let keeps_invites = false;
        let is_listed = self.log()?.roster().member(member).is_some();
        let removal = is_listed.then_some(Change::RemoveMember {
            member,
            keeps_invites,
        });
        self.erase(Erased::Member(member), removal).await
    }

    /// Removes a topic as [`Space::remove`] does, unless it is gone already, and has every node of the space delete what it
    /// has of it, also an archive's bucket. Only the owner can. If the call is interrupted, another one does the rest.
    ///
    /// # Errors
    /// If this member may not, the space is not [upgraded](Space::upgrade), or the server is out of reach.
    pub async fn delete_topic(&self, topic: TopicId) -> Result<u64> {
        let is_listed = self.log()?.roster().topics().contains_key(&topic);
        self.erase(
            Erased::Topic(topic),
            is_listed.then_some(Change::RemoveTopic(topic)),
        )
        .await?;
        self.follow_roster().await?;
        self.list_version()
    }

    /// A refusal that this node can foresee comes before the removal.
    async fn erase(&self, erased: Erased, removal: Option<Change>) -> Result<()> {
        let log = self.log()?;
        let roster = log.roster();
        if roster.erasures().contains_key(&erased) {
            return Ok(());
        }
        if let Some(admin) = roster.member_of(self.node.id()) {
            roster
                .may_erase(admin, erased)
                .map_err(|refusal| refused(roster_refusal(&refusal)))?;
        }
        if let Some(removal) = removal {
            self.change(removal).await?;
        }
        self.change(Change::Erase(erased)).await.map(drop)
    }

    /// Takes this member out of the space, with all its devices. They keep what they have until [`Space::leave`].
    /// The server first gets up to ten seconds to confirm what is pending here.
    ///
    /// # Errors
    /// If it is the owner, or the server is out of reach.
    pub async fn end_membership(&self) -> Result<()> {
        self.require_closed()?;
        await_delivery(&self.joined_topics()?).await;
        self.change(Change::Leave).await.map(drop)
    }

    /// Makes a member an admin, or an admin an ordinary member. Only the owner can.
    ///
    /// # Errors
    /// If this member may not, nothing would change, or the server is out of reach.
    pub async fn set_admin(&self, member: MemberId, is_admin: bool) -> Result<()> {
        let change = if is_admin {
            Change::AddAdmin(member)
        } else {
            Change::RemoveAdmin(member)
        };
        self.change(change).await.map(drop)
    }

    /// Removes all devices of this member except this node and `others`, as after one was lost or stolen. A list of
    /// those to remove would miss one that a thief has just added.
    ///
    /// # Errors
    /// If one of `others` is not this member's, nothing would change, or the server is out of reach.
    pub async fn keep_devices(&self, others: &[NodeId]) -> Result<()> {
        let kept = others.iter().copied().chain([self.node.id()]).collect();
        self.change(Change::KeepDevices(kept)).await.map(drop)
    }

    /// Removes one of this member's other devices, and closes the member's device links. After a theft, use
    /// [`Space::keep_devices`].
    ///
    /// # Errors
    /// If it is this node or not this member's, or the server is out of reach.
    pub async fn remove_device(&self, device: NodeId) -> Result<()> {
        if device == self.node.id() {
            return Err(Error::invalid(
                "a device cannot remove itself; do it on another of your devices, or end the membership",
            ));
        }
        self.command(RosterCommand::RemoveDevice(device))
            .await
            .map(drop)
    }

    /// Decides about one of [`Roster::set_aside`](crate::Roster::set_aside). Only an admin who reads the topic can. With
    /// `takes`, the entries count on every node. Otherwise they are marked as dismissed, and can still be taken later.
    ///
    /// # Errors
    /// If this member may not, their number has changed, or the server is out of reach.
    pub async fn settle(&self, set_aside: &SetAside, takes: bool) -> Result<()> {
        let SetAside {
            topic,
            device,
            entries,
            ..
        } = *set_aside;
        self.change(Change::Settle {
            topic,
            device,
            entries,
            takes,
        })
        .await
        .map(drop)
    }

    /// Stops telling the members that messages may have been [lost](crate::RosterTopic::lost_before). Only the owner can.
    /// What turns up later is still taken.
    ///
    /// # Errors
    /// If this member may not, no loss is shown, or the server is out of reach.
    pub async fn dismiss_loss(&self) -> Result<()> {
        self.change(Change::DismissLoss).await.map(drop)
    }

    /// Creates a topic that only this member and `readers` get. Only an admin can. Archives get it too, and all
    /// members see its name and its readers.
    ///
    /// # Errors
    /// If this member may not, the name is in use, or the server is out of reach.
    pub async fn create_private_topic(
        &self,
        writing: Writing,
        name: &str,
        readers: &[MemberId],
    ) -> Result<Topic> {
        self.create_closed_topic(writing, name, Some(readers)).await
    }

    pub(in crate::space) async fn create_closed_topic(
        &self,
        writing: Writing,
        name: &str,
        readers: Option<&[MemberId]>,
    ) -> Result<Topic> {
        let first = RecordHash::first_of(self.id());
        // The server refuses a node that is no member, and says so.
        let unlisted = MemberId::from_bytes(*self.node.id().as_bytes());
        let me = self
            .log()?
            .roster()
            .member_of(self.node.id())
            .unwrap_or(unlisted);
        let topic = NewTopic {
            nonce: random_bytes()?,
            name: name.to_owned(),
            readers: readers.map_or(Readers::All, |others| {
                Readers::Listed(others.iter().copied().chain([me]).collect())
            }),
            writers: match writing {
                Writing::Open => Writers::Readers,
                Writing::Granted => Writers::Admins,
            },
        };
        let ticket = self.control.ticket.sibling(topic.id(first, me), name)?;
        self.change(Change::CreateTopic(topic)).await?;
        self.join_listed(&ticket.without_addresses()).await
    }

    /// Adds a reader to a private topic, or takes one off. Only an admin who reads it can. A new reader gets the
    /// whole history.
    ///
    /// # Errors
    /// If this member may not, nothing would change, or the server is out of reach.
    pub async fn set_reader(
        &self,
        topic: TopicId,
        member: MemberId,
        is_reader: bool,
    ) -> Result<()> {
        let change = if is_reader {
            Change::AddReader { topic, member }
        } else {
            Change::RemoveReader { topic, member }
        };
        self.change(change).await.map(drop)
    }

    /// Renames a topic of a closed space. Only an admin who reads it can. Older handles keep the old name.
    ///
    /// # Errors
    /// If this member may not, the name is in use, or the server is out of reach.
    pub async fn rename_topic(&self, topic: TopicId, name: &str) -> Result<()> {
        let name = name.to_owned();
        self.change(Change::RenameTopic { topic, name }).await?;
        self.follow_roster().await
    }

    pub(in crate::space) async fn remove_closed_topic(&self, topic: TopicId) -> Result<u64> {
        self.change(Change::RemoveTopic(topic)).await?;
        self.list_version()
    }

    fn list_version(&self) -> Result<u64> {
        Ok(self.manifest()?.ok_or(Error::NoSpace(self.id()))?.version())
    }

    /// Returns the hash of the roster's record.
    pub(crate) async fn retract_as_admin(
        &self,
        topic: TopicId,
        message: EntryHash,
    ) -> Result<EntryHash> {
        let change = Change::Retract { topic, message };
        let log = self.log()?;
        let mut records = log.records().iter();
        let earlier = records.rfind(|record| {
            record
                .request()
                .is_some_and(|request| *request.change() == change)
        });
        let record = match earlier {
            Some(record) => record.hash(),
            None => self.change(change).await?,
        };
        Ok(EntryHash::from_bytes(*record.as_bytes()))
    }
}
