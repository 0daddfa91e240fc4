//! What applications see of a roster.

use std::{future::pending, time::Duration};

use osier_core::{EntryHash, LinkKey, MemberId, NodeId, Timestamp, TopicId, Writing};
use osier_roster::{LinkKind, Log, Readers};
use osier_runtime::{Rosters, wall_clock};
use tokio::sync::watch;

use super::lost::{changes, suspension};
use crate::{Result, Space};

/// The longest wait for an expiry, since the clock may be set meanwhile.
const EXPIRY_CHECK_MAX: Duration = Duration::from_mins(10);

/// Who may do what in a closed space, as far as this node knows.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Roster {
    /// What this node is to the space.
    pub membership: Membership,
    /// The member whose device this node is, or was.
    pub me: Option<MemberId>,
    /// By id.
    pub members: Vec<Member>,
    /// Those that are open.
    pub invites: Vec<Invite>,
    /// With the private ones that this member does not read.
    pub topics: Vec<RosterTopic>,
    /// The nodes that keep every topic, and can read it.
    pub archives: Vec<NodeId>,
    /// The archive that every change needs.
    pub sequencer: NodeId,
    /// Why this node cannot write, if the space waits for a person.
    pub halt: Option<Halt>,
    /// The changes that this node has shown, and that were lost with a server. [`Space::accept_losses`] clears it.
    ///
    /// An admin also finds the retractions here that another node has shown, and that the server could not record again. Those stay until
    /// they are repeated, or the owner accepts their loss.
    pub lost: Vec<LostChange>,
    /// The removals that were lost with a server, and that the present one enforces all the same. Each lasts until it is
    /// repeated, or the owner [lifts it](Space::accept_losses).
    pub suspended: Vec<LostChange>,
    /// What waits for [`Space::settle`].
    pub set_aside: Vec<SetAside>,
    /// False for a space of release 0.3.0 before [`Space::upgrade`].
    pub is_upgraded: bool,
    /// The nodes that get nothing, because they still run that release.
    pub outdated: Vec<NodeId>,
    /// Whether a replaced server has yet to hand over what it has.
    pub awaits_old_server: bool,
    /// When the last change was made that the present server got from an earlier one as it took over.
    pub inherited_until: Option<Timestamp>,
}

/// Entries of a device that reached the server only after its write access had ended. Nobody can tell whether they were written
/// before that, so they are kept and not shown.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SetAside {
    /// Where they were written.
    pub topic: TopicId,
    /// Their author.
    pub device: NodeId,
    /// Whose device that is, or was. If its join was lost with a server, this has the bytes of the device's id.
    pub member: MemberId,
    /// How many there are.
    pub entries: u64,
    /// The messages and values of the member's other devices that they retract. Those are withheld until an admin decides.
    pub erases: Vec<EntryHash>,
    /// Whether an admin has declined them.
    pub is_dismissed: bool,
}

/// What a node is to a closed space.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Membership {
    /// A device of a member.
    Device,
    /// An archive, and no device.
    Archive,
    /// It was a device, and was removed or has left. It keeps what it has, and gets nothing new.
    Removed,
    /// The roster does not list it: its join was lost, or it is no archive any more.
    Unlisted,
}

/// A person in a closed space.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Member {
    /// It has the bytes of its first device's id.
    pub id: MemberId,
    /// What it may change.
    pub role: MemberRole,
    /// Its nodes.
    pub devices: Vec<NodeId>,
}

/// What a member may change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum MemberRole {
    /// Its own devices.
    Member,
    /// Also invites, ordinary members and topics. It can retract any message.
    Admin,
    /// Also admins and servers.
    Owner,
}

/// An invite that can still be used.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Invite {
    /// Names it for [`Space::close_invite`].
    pub key: LinkKey,
    /// The admin who has made it.
    pub maker: MemberId,
    /// How many people it admits in all.
    pub uses: u32,
    /// How many it has admitted.
    pub used: u32,
    /// When it expires, by the server's clock.
    pub expires: Option<Timestamp>,
}

/// A topic of a closed space.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RosterTopic {
    /// It stays when the topic is renamed.
    pub id: TopicId,
    /// Its present name.
    pub name: String,
    /// `None` if all members read it.
    pub readers: Option<Vec<MemberId>>,
    /// [`Writing::Granted`] if only the admins among its readers write.
    pub writing: Writing,
    /// Messages from before this time may have been lost with a server. It ends with [`Space::dismiss_loss`].
    pub lost_before: Option<Timestamp>,
}

/// Why a node of a closed space writes nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Halt {
    /// The server has signed two versions of the roster, as after a rollback. The owner must
    /// [name a server again](crate::Osier::replace_server).
    Forked,
    /// A removal was lost with a server. An admin must repeat it, or somebody must
    /// [accept the loss](Space::accept_losses).
    LostRemoval,
    /// The owner has signed a term whose records this node lacks. If they do not arrive, its join was lost.
    Superseded,
}

/// A change that was lost with a server.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LostChange {
    /// What it did, in a few words for a person.
    pub text: String,
    /// Whether it is a reason for [`Halt::LostRemoval`], or for a suspension.
    pub is_removal: bool,
}

/// Follows a [`Roster`]. From [`Space::watch_roster`].
#[derive(Debug)]
pub struct RosterWatch {
    space: Space,
    /// `None` while the node is offline.
    rosters: Option<watch::Receiver<Rosters>>,
    last: Option<Roster>,
}

impl Space {
    /// The members, invites, topics and archives of a closed space.
    ///
    /// # Errors
    /// If the space is not closed, or the store cannot be read.
    pub fn roster(&self) -> Result<Roster> {
        Ok(Roster::of(&*self.log()?, self.node.id(), wall_clock()))
    }

    /// Follows [`Space::roster`]. A removed device sees its own removal, and nothing after it.
    ///
    /// # Errors
    /// If the space is not closed.
    pub fn watch_roster(&self) -> Result<RosterWatch> {
        self.require_closed()?;
        Ok(RosterWatch {
            space: self.clone(),
            rosters: self.node.inner.running().map(osier_runtime::Node::rosters),
            last: None,
        })
    }
}

impl RosterWatch {
    /// Returns the present roster at first, and then each that differs. A slow reader skips some. `None` once the
    /// space is left, or the node stops or is offline. Cancel-safe.
    pub async fn next(&mut self) -> Option<Roster> {
        loop {
            self.space.node.topic(self.space.id()).ok()?;
            let roster = self.space.roster().ok();
            if roster.is_some() && roster != self.last {
                self.last.clone_from(&roster);
                return roster;
            }
            let node = self.space.node.inner.running()?;
            tokio::select! {
                changed = self.rosters.as_mut()?.changed() => changed.ok()?,
                _ = node.ended() => return None,
                () = next_expiry(roster.as_ref()) => {}
            }
        }
    }

    /// Resolves when any roster of the node may have changed, and never without a watch.
    pub(crate) async fn changed(watch: Option<&mut Self>) {
        if let Some(rosters) = watch.and_then(|watch| watch.rosters.as_mut())
            && rosters.changed().await.is_ok()
        {
            return;
        }
        pending::<()>().await;
    }
}

impl Roster {
    fn of(log: &Log, node: NodeId, now: Timestamp) -> Self {
        let roster = log.roster();
        let mut invites: Vec<Invite> = roster.links().iter().filter_map(Invite::of).collect();
        // The server records an expiry only with the next change.
        invites.retain(|invite| invite.expires.is_none_or(|end| now < end));

        Self {
            membership: Membership::of(log, node),
            me: roster.member_of(node),
            members: roster.members().iter().map(Member::of).collect(),
            invites,
            topics: roster.topics().iter().map(RosterTopic::of).collect(),
            archives: roster.archives().keys().copied().collect(),
            sequencer: roster.sequencer(),
            halt: Halt::of(log),
            lost: changes(log, node),
            suspended: roster
                .suspensions()
                .filter_map(|(grant, _)| suspension(roster, grant))
                .collect(),
            set_aside: SetAside::all(roster),
            is_upgraded: roster.is_upgraded(),
            awaits_old_server: roster.awaits_handover(),
            inherited_until: log.inherited_until(),
            outdated: roster.outdated().collect(),
        }
    }
}

impl SetAside {
    fn all(roster: &osier_roster::Roster) -> Vec<Self> {
        let mut all = Vec::new();
        for &topic in roster.topics().keys() {
            for (device, beyond, is_dismissed) in roster.set_aside(topic) {
                all.extend(roster.author_of(device).map(|member| Self {
                    topic,
                    device,
                    member,
                    entries: beyond.entries,
                    erases: beyond.erases.iter().copied().collect(),
                    is_dismissed,
                }));
            }
        }
        all
    }
}

impl Membership {
    pub(crate) fn of(log: &Log, node: NodeId) -> Self {
        let roster = log.roster();
        match roster.member_of(node) {
            _ if roster.live_member_of(node).is_some() => Self::Device,
            _ if roster.lists(node) => Self::Archive,
            Some(_) => Self::Removed,
            None => Self::Unlisted,
        }
    }
}

impl Halt {
    pub(super) fn of(log: &Log) -> Option<Self> {
        Some(match log.halt()? {
            // The owner has ended the fork, on a branch that no longer lists this node.
            osier_roster::Halt::Forked if log.latest_term().hash() != log.roster().last_term() => {
                Self::Superseded
            }
            osier_roster::Halt::Forked => Self::Forked,
            osier_roster::Halt::LostRemoval => Self::LostRemoval,
            osier_roster::Halt::Superseded => Self::Superseded,
        })
    }
}

impl Member {
    fn of((id, member): (&MemberId, &osier_roster::Member)) -> Self {
        Self {
            id: *id,
            role: match member.role {
                osier_roster::MemberRole::Member => MemberRole::Member,
                osier_roster::MemberRole::Admin => MemberRole::Admin,
                osier_roster::MemberRole::Owner => MemberRole::Owner,
            },
            devices: member.devices.iter().copied().collect(),
        }
    }
}

impl Invite {
    fn of((key, link): (&LinkKey, &osier_roster::Link)) -> Option<Self> {
        let LinkKind::Invite { uses, used, .. } = link.kind else {
            return None;
        };
        Some(Self {
            key: *key,
            maker: link.maker,
            uses,
            used,
            expires: link.lifetime.as_ref().map(|lifetime| lifetime.end),
        })
    }
}

impl RosterTopic {
    fn of((id, topic): (&TopicId, &osier_roster::Topic)) -> Self {
        Self {
            id: *id,
            name: topic.name.clone(),
            readers: match &topic.readers {
                Readers::All => None,
                Readers::Listed(members) => Some(members.iter().copied().collect()),
            },
            writing: super::writing_of(topic.writers),
            lost_before: topic.loss.before(),
        }
    }
}

/// Resolves when an invite may have expired.
async fn next_expiry(roster: Option<&Roster>) {
    let invites = roster.iter().flat_map(|roster| &roster.invites);
    let Some(end) = invites.filter_map(|invite| invite.expires).min() else {
        return pending().await;
    };
    let left = Duration::from_millis(end.as_millis().saturating_sub(wall_clock().as_millis()));
    osier_task::sleep(left.min(EXPIRY_CHECK_MAX)).await;
}
