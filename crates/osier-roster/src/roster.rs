//! The state after a chain of records. It reads no clock and checks no signature (`ROS-1`).
//!
//! | module | what it decides |
//! | --- | --- |
//! | `signer` | who asks, and which record its request must name |
//! | `admission`, `own`, `manage` | whether a newcomer, a member or an admin may have a change |
//! | `succession` | whether a term may follow |
//! | `enact` | what a permitted change does |
//! | `amend` | whether an amendment may follow, and what it does |
//! | `carry` | the same for what comes from a dropped branch |
//! | `dispute` | what follows from a retraction that a thief may have made |
//! | `erasure` | whether a former member's entries or a removed topic may be deleted |
//! | `additions` | how many records a member can add by itself |
//! | `access` | who reads and who writes |

mod access;
mod additions;
mod admission;
mod amend;
mod carry;
mod dispute;
mod enact;
mod erasure;
mod manage;
mod own;
mod signer;
mod succession;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use osier_core::{
    EntryHash, LinkKey, MemberId, NodeId, RecordHash, SpaceLinkKind, Timestamp, TopicId,
};

pub use self::amend::DeclaredLoss;
use self::{
    additions::Additions,
    amend::{EndedWriter, Suspension},
    signer::Signer,
};
use crate::{
    amendment::Proposal,
    change::{Change, Erased, Readers, Writers},
    grant::Grant,
    limit::{KEYS_MAX, RECORDS_MAX},
    record::{Body, DeviceCut, Record},
    refusal::{Limited, LinkEnd, Refusal, require_room},
    request::Request,
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Roster {
    space: RecordHash,
    head: Place,
    term: Place,
    /// That of the last term, unless it was a transfer. A new owner key begins its own numbers.
    term_number: Option<u64>,
    owner: MemberId,
    sequencer: NodeId,
    /// The last change by which the owner has managed the space.
    last_by_owner: Place,
    /// Likewise, with the changes of all admins.
    last_by_admin: Place,
    /// The last record that has removed something.
    last_removal: Place,
    /// The last record that has taken a topic from a node, or else the upgrade or the first record.
    last_exclusion: Place,
    /// The last amendment that a provider must know, or the last end of a suspension.
    last_amendment: Place,
    is_upgraded: bool,
    members: BTreeMap<MemberId, Member>,
    /// With those that were removed, because their messages stay their member's.
    devices: BTreeMap<NodeId, Device>,
    /// See [`Amendment::Strays`](crate::Amendment::Strays). They belong to no member, so they can still join as any.
    strays: BTreeSet<NodeId>,
    links: BTreeMap<LinkKey, Link>,
    closed_links: BTreeMap<LinkKey, LinkEnd>,
    /// With their addresses.
    archives: BTreeMap<NodeId, Vec<String>>,
    /// The position at which each was last removed.
    former_archives: BTreeMap<NodeId, usize>,
    topics: BTreeMap<TopicId, Topic>,
    removed_topics: BTreeSet<TopicId>,
    /// Dropped records that the owner has given up.
    accepted_losses: BTreeSet<RecordHash>,
    /// The members that the owner has ever made admins, also on a dropped branch.
    appointed: BTreeSet<MemberId>,
    /// Dropped records for which there has been a suspension.
    answered_removals: BTreeSet<RecordHash>,
    suspensions: BTreeMap<Grant, Suspension>,
    /// By the dropped record that each stands for.
    proposals: BTreeMap<RecordHash, Proposal>,
    /// How many records have revised each member's cuts since an admin last decided about them.
    revisions: BTreeMap<MemberId, usize>,
    /// The nodes that were found to run an earlier release, and whether they still do.
    outdated: BTreeMap<NodeId, bool>,
    erasures: BTreeMap<Erased, RecordHash>,
    /// How many of the devices are live, so that a join need not count them.
    device_count: usize,
}

/// A record, and its position from 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    position: usize,
    hash: RecordHash,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    pub role: MemberRole,
    pub devices: BTreeSet<NodeId>,
    pub recovery: LinkKey,
    /// Its admission, or its last change to its own devices and links.
    last_own: Place,
    /// Likewise, but only by its recovery link.
    last_by_recovery: Place,
    /// These two are counted apart, so that a stolen device cannot use up the recovery link.
    device_links: Additions,
    recoveries: Additions,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MemberRole {
    Member,
    Admin,
    Owner,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Device {
    /// It never changes.
    member: MemberId,
    state: DeviceState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DeviceState {
    Live,
    /// It has gone with its member.
    Removed(Place),
    /// Its member has removed it, so it may be in other hands.
    Disowned(Place),
}

/// A link that is open.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link {
    pub kind: LinkKind,
    pub maker: MemberId,
    /// When it is open, by the sequencer's clock. The span reaches as far into the past as into the future, so
    /// that a link does not last longer because that clock was ahead.
    pub lifetime: Option<Range<Timestamp>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkKind {
    Invite {
        uses: u32,
        used: u32,
        /// The device that has made it, and so knows its secret.
        device: NodeId,
        /// That of its record.
        position: usize,
    },
    Device,
    Recovery,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topic {
    pub name: String,
    pub readers: Readers,
    pub writers: Writers,
    /// The messages that admins have retracted.
    pub retracted: BTreeSet<EntryHash>,
    /// Where the write access of each device has last ended.
    ended: BTreeMap<NodeId, EndedWriter>,
    pub loss: DeclaredLoss,
}

/// What a permitted request takes away.
#[derive(Debug)]
pub(crate) struct Permit {
    signer: Signer,
    removals: BTreeSet<Grant>,
    /// Each device that loses write access, in each topic. Ascending.
    pub(crate) writers: Vec<(TopicId, NodeId)>,
}

impl Roster {
    /// Takes in the next record, and returns what it has taken away. A refused record changes nothing.
    pub(crate) fn apply(&mut self, record: &Record) -> Result<BTreeSet<Grant>, Refusal> {
        if record.prev() != Some(self.head.hash) {
            return Err(Refusal::Stale);
        }
        let sequencer = match record.term() {
            Some(term) => term.draft().sequencer.node,
            None => self.sequencer,
        };
        if record.signer() != sequencer {
            return Err(Refusal::NotSequencer(record.signer()));
        }
        if record.is_extended() && !self.is_upgraded() {
            return Err(Refusal::NeedsUpgrade);
        }
        let place = Place {
            position: self.head.position + 1,
            hash: record.hash(),
        };
        let removals = match record.body() {
            Body::Term(term) => {
                let removals = self.permit_term(term)?;
                self.begin_term(term, &removals, place);
                removals
            }
            Body::Change {
                time,
                request,
                cuts,
            } => {
                let permit = self.permit(request, *time)?;
                require_cuts_of(&permit.writers, cuts)?;
                self.enact(request, &permit, cuts, (place, *time));
                permit.removals
            }
            Body::Expiry { time } => {
                self.expire(*time)?;
                BTreeSet::new()
            }
            Body::Carried { time, request } => self.carry(request, (place, *time))?,
            Body::Amendment { time, amendment } => self.amend(amendment, (place, *time))?,
        };
        if !removals.is_empty() {
            self.last_removal = place;
        }
        if removals.iter().any(|grant| {
            matches!(
                grant,
                Grant::Device(_) | Grant::Reader(..) | Grant::Archive(_)
            )
        }) {
            self.last_exclusion = place;
        }
        self.head = place;
        Ok(removals)
    }

    /// Decides whether a request may be the next record, which the sequencer dates at `time`.
    pub(crate) fn permit(&self, request: &Request, time: Timestamp) -> Result<Permit, Refusal> {
        let signer = self.signer(request.signer(), request.change())?;
        if request.base() != self.base_of(signer) {
            return Err(Refusal::Stale);
        }
        self.permit_from(signer, request, time)
    }

    fn permit_from(
        &self,
        signer: Signer,
        request: &Request,
        time: Timestamp,
    ) -> Result<Permit, Refusal> {
        let removals = match signer {
            Signer::Newcomer(device) => {
                self.permit_admission(device, request, time)?;
                BTreeSet::new()
            }
            Signer::Device(member) | Signer::RecoveryLink(member) => {
                self.permit_own(member, request.change())?
            }
            Signer::OwnerKey => self.permit_acceptance(request.change())?,
            Signer::Manager(member) => self.permit_management(member, request.change())?,
        };
        // A full roster must still be able to remove a member, which may take the upgrade.
        if !self.is_upgraded()
            && removals.is_empty()
            && !self.is_owners_recovery(request)
            && *request.change() != Change::Upgrade
        {
            require_room(self.head.position + 1, RECORDS_MAX, Limited::Records)?;
        }
        self.require_no_archive(&removals)?;
        let writers = self.writers_removed_by(&removals);
        Ok(Permit {
            signer,
            removals,
            writers,
        })
    }

    fn expire(&mut self, time: Timestamp) -> Result<(), Refusal> {
        let due = self.links.iter().filter(|(_, link)| link.has_expired(time));
        let due: Vec<LinkKey> = due.map(|(key, _)| *key).collect();
        if due.is_empty() {
            return Err(Refusal::NoEffect);
        }
        for key in due {
            self.close_link(key, LinkEnd::Expired);
        }
        Ok(())
    }

    /// Whether the owner has accepted the loss of a dropped removal, or the sequencer has suspended what it removed.
    pub(crate) fn has_settled(&self, removal: RecordHash) -> bool {
        self.accepted_losses.contains(&removal) || self.answered_removals.contains(&removal)
    }

    pub(crate) fn has_answered(&self, removal: RecordHash) -> bool {
        self.answered_removals.contains(&removal)
    }

    /// No key is used twice, so a closed link stays closed.
    fn require_unused(&self, key: LinkKey) -> Result<(), Refusal> {
        if self.links.contains_key(&key) || self.closed_links.contains_key(&key) {
            return Err(Refusal::KeyUsed);
        }
        Ok(())
    }

    fn require_room_for_keys(&self, added: usize) -> Result<(), Refusal> {
        let count = self.device_count + self.links.len();
        require_room(count + added - 1, KEYS_MAX, Limited::Keys)
    }

    /// Every device that it has had, and the strays.
    pub(crate) fn authors(&self) -> BTreeSet<NodeId> {
        self.devices.keys().chain(&self.strays).copied().collect()
    }

    pub(crate) fn stray_count(&self) -> usize {
        self.strays.len()
    }

    fn known_member(&self, member: MemberId) -> Result<&Member, Refusal> {
        self.member(member).ok_or(Refusal::UnknownMember(member))
    }

    fn links_where(&self, selects: impl Fn(&Link) -> bool) -> impl Iterator<Item = Grant> {
        let selected = self.links.iter().filter(move |(_, link)| selects(link));
        selected.map(|(key, _)| Grant::Link(*key))
    }
}

/// What applications see.
impl Roster {
    /// The hash of the first record.
    pub const fn space(&self) -> RecordHash {
        self.space
    }

    pub const fn head(&self) -> RecordHash {
        self.head.hash
    }

    /// The last term, removal or change by an admin. Joins and device links do not move it (`CLO-4`).
    pub fn last_decision(&self) -> RecordHash {
        self.term
            .max(self.last_by_admin)
            .max(self.last_removal)
            .max(self.last_amendment)
            .hash
    }

    /// A node without this record would pass a topic on to one that may not have it (`CLO-4`).
    pub const fn last_exclusion(&self) -> RecordHash {
        self.last_exclusion.hash
    }

    pub const fn last_term(&self) -> RecordHash {
        self.term.hash
    }

    /// Whether it has the rules that release 0.3.0 lacks (`ROS-21`).
    pub const fn is_upgraded(&self) -> bool {
        self.is_upgraded
    }

    /// The last record that has removed something or moved a cut, or else the first.
    pub const fn last_removal(&self) -> RecordHash {
        self.last_removal.hash
    }

    pub const fn owner(&self) -> MemberId {
        self.owner
    }

    pub fn owner_key(&self) -> LinkKey {
        self.members[&self.owner].recovery
    }

    pub const fn sequencer(&self) -> NodeId {
        self.sequencer
    }

    pub const fn members(&self) -> &BTreeMap<MemberId, Member> {
        &self.members
    }

    pub fn member(&self, member: MemberId) -> Option<&Member> {
        self.members.get(&member)
    }

    /// The member that has written a device's messages, also after either was removed.
    pub fn member_of(&self, device: NodeId) -> Option<MemberId> {
        Some(self.devices.get(&device)?.member)
    }

    /// Likewise, but a stray writes under its own id. `None` for a node whose entries the space does not take.
    pub fn author_of(&self, device: NodeId) -> Option<MemberId> {
        let as_stray = self
            .strays
            .get(&device)
            .map(|stray| MemberId::from_bytes(*stray.as_bytes()));
        self.member_of(device).or(as_stray)
    }

    /// With those that were removed.
    pub fn all_devices(&self) -> impl Iterator<Item = (NodeId, MemberId)> + '_ {
        self.devices
            .iter()
            .map(|(node, device)| (*node, device.member))
    }

    /// All devices that a member has had.
    pub fn devices_of(&self, member: MemberId) -> impl Iterator<Item = NodeId> + '_ {
        let devices = self.devices.iter();
        let its = devices.filter(move |(_, device)| device.member == member);
        its.map(|(node, _)| *node)
    }

    pub const fn links(&self) -> &BTreeMap<LinkKey, Link> {
        &self.links
    }

    /// With their addresses. The sequencer is one of them.
    pub const fn archives(&self) -> &BTreeMap<NodeId, Vec<String>> {
        &self.archives
    }

    pub const fn topics(&self) -> &BTreeMap<TopicId, Topic> {
        &self.topics
    }
}

impl DeviceState {
    const fn end(self) -> Option<Place> {
        match self {
            Self::Live => None,
            Self::Removed(place) | Self::Disowned(place) => Some(place),
        }
    }
}

impl LinkKind {
    pub const fn is(self, kind: SpaceLinkKind) -> bool {
        matches!(
            (self, kind),
            (Self::Invite { .. }, SpaceLinkKind::Invite)
                | (Self::Device, SpaceLinkKind::Device)
                | (Self::Recovery, SpaceLinkKind::Recovery)
        )
    }
}

impl Link {
    pub(crate) fn has_expired(&self, time: Timestamp) -> bool {
        let lifetime = self.lifetime.as_ref();
        lifetime.is_some_and(|lifetime| !lifetime.contains(&time))
    }

    pub(crate) const fn is_invite(&self) -> bool {
        matches!(self.kind, LinkKind::Invite { .. })
    }
}

/// Nobody can check where a cut is, but a sequencer cannot move one that its record does not concern (`ROS-12`).
fn require_cuts_of(writers: &[(TopicId, NodeId)], cuts: &[DeviceCut]) -> Result<(), Refusal> {
    let writer = |cut: &DeviceCut| (cut.topic, cut.device);
    let is_ascending = cuts.is_sorted_by(|one, next| writer(one) < writer(next));
    let is_listed = |cut: &DeviceCut| writers.binary_search(&writer(cut)).is_ok();
    if is_ascending && cuts.iter().all(is_listed) {
        Ok(())
    } else {
        Err(Refusal::WrongCuts)
    }
}
