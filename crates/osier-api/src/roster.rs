//! The roster of a closed space, and changes to it.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Hex, Writing, hex, wording};

/// Who may do what in a closed space, as far as this node knows.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Roster {
    pub membership: Membership,
    /// The member whose device this node is, or was.
    #[schema(required = true)]
    pub me: Option<Hex>,
    /// `membership` and `halt` in one line for an app's users.
    pub text: String,
    /// The same for an operator, with the way out.
    #[serde(default)]
    pub details: String,
    /// By id.
    pub members: Vec<RosterMember>,
    /// Those that are open.
    pub invites: Vec<RosterInvite>,
    /// With the private ones that this member does not read.
    pub topics: Vec<RosterTopic>,
    /// The nodes that keep every topic, and can read it.
    pub archives: Vec<Hex>,
    /// The archive that every change needs.
    pub server: Hex,
    /// Why this node cannot write; null unless the space waits for a person.
    #[schema(required = true)]
    pub halt: Option<RosterHalt>,
    /// The changes that this node has shown, and that were lost with a server.
    pub lost: Vec<LostChange>,
    /// The removals that were lost with a server, and are enforced until they are repeated, or lifted by the owner's
    /// `accept_losses`.
    #[serde(default)]
    pub suspended: Vec<LostChange>,
    /// What waits for `take_set_aside` or `dismiss_set_aside`.
    #[serde(default)]
    pub set_aside: Vec<SetAside>,
    /// False for a space of release 0.3.0 before `upgrade`.
    #[serde(default)]
    pub upgraded: bool,
    /// Whether a replaced server has yet to hand over what it has.
    #[serde(default)]
    pub awaits_old_server: bool,
    /// When the last change was made that the present server got from an earlier one, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub inherited_until: Option<u64>,
    /// The nodes that get nothing, because they still run that release.
    #[serde(default)]
    pub outdated: Vec<Hex>,
}

/// Entries of a device that reached the server only after its write access had ended. They are kept, and not shown.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SetAside {
    pub topic: Hex,
    /// Their author.
    pub device: Hex,
    pub member: Hex,
    pub entries: u64,
    /// The messages and values of other devices that they retract. Those are withheld until an admin decides.
    pub erases: Vec<Hex>,
    /// Whether an admin has declined them.
    pub dismissed: bool,
}

/// What a node is to a closed space.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Membership {
    /// A device of a member.
    Device,
    /// An archive, and no device.
    Archive,
    /// It was a device. It keeps what it has, and gets nothing new.
    Removed,
    /// Its join was lost, or it is no archive any more.
    Unlisted,
}

/// A person in a closed space.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RosterMember {
    /// The same as the id of its first device.
    pub id: Hex,
    pub role: RosterRole,
    /// Its nodes.
    pub devices: Vec<Hex>,
}

/// What a member of a closed space may change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum RosterRole {
    /// Its own devices.
    Member,
    /// Also invites, ordinary members and topics.
    Admin,
    /// Also admins and servers.
    Owner,
}

/// An invite that can still be used.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RosterInvite {
    /// Names it for `close_invite`. It admits nobody.
    pub key: Hex,
    /// The admin who has made it.
    pub maker: Hex,
    /// How many people it admits in all.
    pub uses: u32,
    /// How many it has admitted.
    pub used: u32,
    /// When it expires by the server's clock, in milliseconds since 1970; null for never.
    #[schema(required = true)]
    pub expires_ms: Option<u64>,
}

/// A topic of a closed space.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RosterTopic {
    /// It stays when the topic is renamed.
    pub id: Hex,
    pub name: String,
    /// Null if all members read it.
    #[schema(required = true)]
    pub readers: Option<Vec<Hex>>,
    /// `granted` if only the admins among its readers write.
    pub writing: Writing,
    /// In a closed space: messages from before this time, in milliseconds since 1970, may have been lost with a server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub lost_before: Option<u64>,
}

/// Why a node of a closed space writes nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum RosterHalt {
    /// The server has signed two versions of the roster. The owner must name a server again.
    Forked,
    /// A removal was lost with a server. An admin must repeat it, or somebody must accept the loss.
    LostRemoval,
    /// The space has a new server, whose roster this node lacks.
    Superseded,
}

/// A change of the roster that was lost with a server.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct LostChange {
    /// What it did, for a person.
    pub text: String,
    /// Whether it is a reason for the halt `lost_removal`.
    pub removal: bool,
}

/// One change of a roster. Each action refuses the fields that do not name it.
///
/// An id may be shortened to 4 digits or more. The id of any of a member's devices names the member.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RosterChange {
    pub action: RosterAction,
    /// For `remove_member`, `set_role`, `add_reader`, `remove_reader` and `hand_over`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
    /// Optional for `remove_member`: leave open the invites that others have made.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_invites: Option<bool>,
    /// Optional for `remove_member`: also delete all that it has written. The member may be gone already.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retract: Option<bool>,
    /// For `set_role`: `admin` or `member`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// For `keep_devices`: those that stay besides this node. May be empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub devices: Option<Vec<String>>,
    /// For `close_invite`: its key, or the link itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub invite: Option<String>,
    /// For `add_reader`, `remove_reader`, `rename_topic`, `take_set_aside` and `dismiss_set_aside`: a name or an id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// For `rename_topic`: the new name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// For `add_archive` and `move`: a server token.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
    /// For `remove_archive`. For `remove_device`, `take_set_aside` and `dismiss_set_aside`: the device.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// For those two: as many as the admin was shown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub entries: Option<u64>,
    /// The owner's. `move` and `hand_over` need it unless this node still has it. With it,
    /// `accept_losses` applies to all nodes, and `upgrade` halts those of release 0.3.0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovery_link: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum RosterAction {
    RemoveMember,
    SetRole,
    KeepDevices,
    Quit,
    CloseInvite,
    AddReader,
    RemoveReader,
    RenameTopic,
    AddArchive,
    RemoveArchive,
    Move,
    HandOver,
    AcceptLosses,
    Upgrade,
    TakeSetAside,
    DismissSetAside,
    DismissLoss,
    RemoveDevice,
}

impl RosterChange {
    /// A change without any of the fields.
    pub const fn new(action: RosterAction) -> Self {
        Self {
            action,
            member: None,
            keep_invites: None,
            retract: None,
            role: None,
            devices: None,
            invite: None,
            topic: None,
            name: None,
            server: None,
            node: None,
            entries: None,
            recovery_link: None,
        }
    }
}

/// Leaves out the fields, some of which are secrets.
impl std::fmt::Debug for RosterChange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "RosterChange({})", self.action)
    }
}

impl Roster {
    pub fn for_operator(&self) -> &str {
        crate::for_operator(&self.details, &self.text)
    }
}

impl From<&osier::Roster> for Roster {
    fn from(roster: &osier::Roster) -> Self {
        let lost = |change: &osier::LostChange| LostChange {
            text: change.text.clone(),
            removal: change.is_removal,
        };
        Self {
            membership: match roster.membership {
                osier::Membership::Device => Membership::Device,
                osier::Membership::Archive => Membership::Archive,
                osier::Membership::Removed => Membership::Removed,
                _ => Membership::Unlisted,
            },
            me: roster.me.map(hex),
            text: wording::end_user::roster_text(roster),
            details: wording::roster::describe(roster).to_owned(),
            members: roster.members.iter().map(RosterMember::new).collect(),
            invites: roster.invites.iter().map(RosterInvite::new).collect(),
            topics: roster.topics.iter().map(RosterTopic::new).collect(),
            archives: roster.archives.iter().map(hex).collect(),
            server: hex(roster.sequencer),
            halt: roster.halt.map(|halt| match halt {
                osier::Halt::Forked => RosterHalt::Forked,
                osier::Halt::LostRemoval => RosterHalt::LostRemoval,
                _ => RosterHalt::Superseded,
            }),
            lost: roster.lost.iter().map(lost).collect(),
            suspended: roster.suspended.iter().map(lost).collect(),
            set_aside: roster.set_aside.iter().map(SetAside::new).collect(),
            upgraded: roster.is_upgraded,
            awaits_old_server: roster.awaits_old_server,
            inherited_until: roster.inherited_until.map(osier::Timestamp::as_millis),
            outdated: roster.outdated.iter().map(hex).collect(),
        }
    }
}

impl RosterMember {
    fn new(member: &osier::Member) -> Self {
        Self {
            id: hex(member.id),
            role: match member.role {
                osier::MemberRole::Owner => RosterRole::Owner,
                osier::MemberRole::Admin => RosterRole::Admin,
                _ => RosterRole::Member,
            },
            devices: member.devices.iter().map(hex).collect(),
        }
    }
}

impl SetAside {
    fn new(set_aside: &osier::SetAside) -> Self {
        Self {
            topic: hex(set_aside.topic),
            device: hex(set_aside.device),
            member: hex(set_aside.member),
            entries: set_aside.entries,
            erases: set_aside.erases.iter().copied().map(hex).collect(),
            dismissed: set_aside.is_dismissed,
        }
    }
}

impl RosterInvite {
    fn new(invite: &osier::Invite) -> Self {
        Self {
            key: hex(invite.key),
            maker: hex(invite.maker),
            uses: invite.uses,
            used: invite.used,
            expires_ms: invite.expires.map(osier::Timestamp::as_millis),
        }
    }
}

impl RosterTopic {
    fn new(topic: &osier::RosterTopic) -> Self {
        let readers = topic.readers.as_ref();
        Self {
            id: hex(topic.id),
            name: topic.name.clone(),
            readers: readers.map(|members| members.iter().map(hex).collect()),
            writing: topic.writing.into(),
            lost_before: topic.lost_before.map(osier::Timestamp::as_millis),
        }
    }
}
