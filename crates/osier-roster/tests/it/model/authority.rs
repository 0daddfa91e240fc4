//! Permissions and private topics (`ROS-5` to `ROS-12`).
//!
//! Everybody tries every call. The sequencer holds requests back, repeats them, and checks nothing. Whatever a
//! node then shows differently must be something that the caller had the right to cause.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Cut, LinkKey, MemberId, NodeId, TopicId, WriteAccess, testing::secret};
use osier_roster::{Change, Log, MemberRole, Readers, Refusal, Rejection, Request, Writers};
use proptest::{collection::vec, prelude::*};

use crate::club::*;

const PEOPLE: [u64; 4] = [OWNER, ADMIN, BOB, EVE];
const DEVICES: [u64; 6] = [OWNER, ADMIN, BOB, EVE, PHONE, STRANGER];

#[derive(Debug, Clone)]
enum Call {
    Change(u64, Change),
    /// These two make a link with a new key.
    Invite(u64),
    OpenDeviceLink(u64),
    /// The newest link of a kind, or one that the club began with.
    Join(u64, Option<u64>),
    AddDevice(u64, Option<u64>),
}

fn calls(club: &Club) -> Vec<Call> {
    let topic = club.topic("staff");
    let mut calls = Vec::new();
    for signer in [OWNER, ADMIN, BOB, EVE, PHONE] {
        let mut changes = vec![
            Change::Leave,
            keep(&[signer]),
            Change::CloseInvite(link(INVITE)),
            Change::RemoveTopic(topic),
            Change::CreateTopic(new_topic("staff", Readers::All, Writers::Readers)),
            Change::CreateTopic(new_topic("club", listed(&[signer, EVE]), Writers::Admins)),
            Change::SetArchive(server(PHONE)),
            Change::RemoveArchive(node(PHONE)),
            remove(BOB, false),
        ];
        for person in PEOPLE {
            let member = member(person);
            changes.extend([
                remove(person, true),
                Change::AddAdmin(member),
                Change::RemoveAdmin(member),
                Change::AddReader { topic, member },
                Change::RemoveReader { topic, member },
            ]);
        }
        calls.extend(
            changes
                .into_iter()
                .map(|change| Call::Change(signer, change)),
        );
        calls.extend([Call::Invite(signer), Call::OpenDeviceLink(signer)]);
    }
    for device in [ADMIN, BOB, PHONE, STRANGER] {
        calls.extend([Call::Join(device, Some(INVITE)), Call::Join(device, None)]);
        calls.push(Call::AddDevice(device, None));
        calls.extend([ADMIN, BOB].map(|person| Call::AddDevice(device, Some(recovery_of(person)))));
    }
    calls.push(Call::Change(recovery_of(BOB), keep(&[])));
    calls.push(Call::Change(
        recovery_of(BOB),
        Change::ReplaceRecovery(link(70)),
    ));
    calls
}

/// What a node shows.
#[derive(Debug)]
struct Shown {
    roles: BTreeMap<MemberId, MemberRole>,
    devices: BTreeMap<NodeId, MemberId>,
    archives: BTreeSet<NodeId>,
    readers: BTreeMap<TopicId, Readers>,
    served: BTreeSet<(TopicId, NodeId)>,
    writes: BTreeMap<(TopicId, NodeId), WriteAccess>,
}

impl Shown {
    fn of(log: &Log, nodes: &[NodeId]) -> Self {
        let roster = log.roster();
        let mut shown = Self {
            roles: BTreeMap::new(),
            devices: BTreeMap::new(),
            archives: roster.archives().keys().copied().collect(),
            readers: BTreeMap::new(),
            served: BTreeSet::new(),
            writes: BTreeMap::new(),
        };
        for (id, member) in roster.members() {
            shown.roles.insert(*id, member.role);
            shown
                .devices
                .extend(member.devices.iter().map(|device| (*device, *id)));
        }
        for (id, topic) in roster.topics() {
            shown.readers.insert(*id, topic.readers.clone());
            for node in nodes {
                if log.may_receive(*id, *node) {
                    shown.served.insert((*id, *node));
                }
                shown
                    .writes
                    .insert((*id, *node), roster.write_access(*id, *node));
            }
        }
        shown
    }

    fn role_of(&self, device: NodeId) -> Option<MemberRole> {
        Some(self.roles[self.devices.get(&device)?])
    }
}

/// A call that was really made.
#[derive(Debug, Clone)]
struct Made {
    request: Request,
    link: Option<LinkKey>,
}

/// What the people know of a link that they have made.
#[derive(Debug, Clone, Copy)]
enum Purpose {
    Invite { uses_left: u32, made_at: usize },
    DeviceOf(MemberId),
    RecoveryOf(MemberId),
}

#[derive(Debug, Clone)]
struct World {
    club: Club,
    nodes: Vec<NodeId>,
    /// The calls that a node would have accepted when they were made.
    held: Vec<Made>,
    applied: Vec<Request>,
    links: BTreeMap<LinkKey, Purpose>,
    newest_invite: u64,
    newest_device_link: u64,
    /// The position at which each device was last removed.
    removed: BTreeMap<NodeId, usize>,
}

impl World {
    fn new() -> Self {
        let recovery = |person| {
            (
                link(recovery_of(person)),
                Purpose::RecoveryOf(member(person)),
            )
        };
        let mut links: BTreeMap<_, _> = PEOPLE.map(recovery).into();
        let invite = Purpose::Invite {
            uses_left: 2,
            made_at: 1,
        };
        links.insert(link(INVITE), invite);
        Self {
            club: Club::new(),
            nodes: DEVICES.map(node).into(),
            held: Vec::new(),
            applied: Vec::new(),
            links,
            newest_invite: 2_000,
            newest_device_link: 3_000,
            removed: BTreeMap::new(),
        }
    }

    fn make(&self, call: &Call) -> Made {
        let club = &self.club;
        let (request, used) = match call.clone() {
            Call::Change(signer, change) => (club.request(signer, change), None),
            Call::Invite(signer) => (
                club.request(signer, invite(self.newest_invite + 1, 1)),
                None,
            ),
            Call::OpenDeviceLink(signer) => {
                let change = Change::OpenDeviceLink(link(self.newest_device_link + 1));
                (club.request(signer, change), None)
            }
            Call::Join(device, invite) => {
                let invite = invite.unwrap_or(self.newest_invite);
                (club.join_request(device, invite), Some(invite))
            }
            Call::AddDevice(device, used) => {
                let used = used.unwrap_or(self.newest_device_link);
                (
                    Request::add_device(&secret(device), club.roster(), &secret(used)),
                    Some(used),
                )
            }
        };
        let link = used.map(link);
        Made { request, link }
    }

    /// The world after the sequencer has appended a call, unless a node refuses it.
    fn after(&self, made: &Made) -> Result<Self, Refusal> {
        let mut club = self.club.clone();
        match club.log.offer(&[self.club.forge(&made.request)]) {
            Ok(()) => {}
            Err(Rejection::Invalid { refusal, .. }) => {
                assert_eq!(
                    club.roster(),
                    self.club.roster(),
                    "a refusal changes nothing"
                );
                return Err(refusal);
            }
            Err(other) => panic!("{other}"),
        }
        assert!(
            !self.applied.contains(&made.request),
            "one call has two effects: {made:?}"
        );
        // With cuts, which the forged record lacks.
        let mut next = self.clone();
        next.club
            .submit(&made.request)
            .expect("a sequencer permits what a node accepts");
        next.applied.push(made.request.clone());
        let before = Shown::of(&self.club.log, &self.nodes);
        let after = Shown::of(&next.club.log, &self.nodes);
        let step = Step {
            made,
            world: self,
            before: &before,
            after: &after,
        };
        step.check_members();
        step.check_topics();
        step.check_writers();
        step.check_result();
        next.remember(made, &before, &after);
        Ok(next)
    }

    fn remember(&mut self, made: &Made, before: &Shown, after: &Shown) {
        let position = self.club.log.records().len() - 1;
        let gone = before
            .devices
            .keys()
            .filter(|device| !after.devices.contains_key(device));
        self.removed.extend(gone.map(|device| (*device, position)));
        let signer = made.request.signer();
        match made.request.change() {
            Change::Invite { key, uses, .. } => {
                let uses_left = uses.get();
                let made_at = position;
                self.links
                    .insert(*key, Purpose::Invite { uses_left, made_at });
                self.newest_invite += 1;
            }
            Change::OpenDeviceLink(key) => {
                self.links
                    .insert(*key, Purpose::DeviceOf(before.devices[&signer]));
                self.newest_device_link += 1;
            }
            Change::Join { recovery, .. } => {
                self.links
                    .insert(*recovery, Purpose::RecoveryOf(after.devices[&signer]));
            }
            Change::ReplaceRecovery(key) => {
                let old = self.links.remove(&LinkKey::from_bytes(*signer.as_bytes()));
                self.links.insert(*key, old.expect("it was a link"));
            }
            Change::CloseInvite(key) => _ = self.links.remove(key),
            Change::RemoveMember {
                keeps_invites: false,
                ..
            } => self
                .links
                .retain(|_, link| !matches!(link, Purpose::Invite { .. })),
            _ => {}
        }
        self.links.retain(|key, purpose| match purpose {
            Purpose::Invite { uses_left, .. } => {
                *uses_left -= u32::from(made.link == Some(*key));
                *uses_left > 0
            }
            Purpose::DeviceOf(member) => {
                made.link != Some(*key) && after.roles.contains_key(member)
            }
            Purpose::RecoveryOf(member) => after.roles.contains_key(member),
        });
    }

    /// No call of a lower role makes that of a higher one stale.
    fn check_progress(&self, next: &Self, made: &Made) {
        let shown = Shown::of(&self.club.log, &self.nodes);
        for (boss, change) in [(OWNER, remove(ADMIN, true)), (ADMIN, remove(EVE, true))] {
            if shown.role_of(made.request.signer()) < shown.role_of(node(boss)) {
                let request = self.club.request(boss, change);
                assert_ne!(
                    next.club.clone().submit(&request),
                    Err(Refusal::Stale),
                    "{made:?}"
                );
            }
        }
    }
}

/// One accepted call, with what a node has shown before and after it.
struct Step<'a> {
    made: &'a Made,
    world: &'a World,
    before: &'a Shown,
    after: &'a Shown,
}

impl Step<'_> {
    /// The member for whom the signer acts, as its device or its recovery link.
    fn caller(&self) -> Option<MemberId> {
        let signer = self.made.request.signer();
        match self
            .world
            .links
            .get(&LinkKey::from_bytes(*signer.as_bytes()))
        {
            Some(Purpose::RecoveryOf(member)) => Some(*member),
            _ => self.before.devices.get(&signer).copied(),
        }
    }

    fn is(&self, role: MemberRole) -> bool {
        self.before.role_of(self.made.request.signer()) >= Some(role)
    }

    fn manages(&self, topic: TopicId) -> bool {
        let signer = self.made.request.signer();
        self.is(MemberRole::Admin)
            && self.before.readers[&topic].includes(self.before.devices[&signer])
    }

    #[track_caller]
    fn require(&self, is_allowed: bool, what: &str) {
        assert!(
            is_allowed,
            "{what}: {:?}\nafter {:#?}",
            self.made, self.world.applied
        );
    }

    fn check_members(&self) {
        for (device, member) in &self.after.devices {
            if !self.before.devices.contains_key(device) {
                self.require(self.may_enter(*device, *member), "a device has entered");
            }
        }
        for (device, member) in &self.before.devices {
            let may_remove = self.caller() == Some(*member)
                || self.before.role_of(self.made.request.signer())
                    > Some(self.before.roles[member]);
            let stays = self.after.devices.get(device) == Some(member);
            self.require(stays || may_remove, "a device has gone");
        }
        for (member, role) in &self.after.roles {
            let was = self.before.roles.get(member).unwrap_or(&MemberRole::Member);
            self.require(
                role == was || self.is(MemberRole::Owner),
                "a role has changed",
            );
        }
        let has_owner = self.after.roles.get(&member(OWNER)) == Some(&MemberRole::Owner);
        self.require(has_owner, "the owner has changed without a term");
        // A member's own device stops being an archive when the member removes it.
        let mut changed = self
            .before
            .archives
            .symmetric_difference(&self.after.archives);
        let is_about_own_devices = changed.all(|node| {
            let owner = self.before.devices.get(node).copied();
            owner.is_some() && owner == self.caller() && !self.after.devices.contains_key(node)
        });
        self.require(
            is_about_own_devices || self.is(MemberRole::Owner),
            "an archive has changed",
        );
    }

    fn may_enter(&self, device: NodeId, member: MemberId) -> bool {
        let purpose = self.made.link.and_then(|link| self.world.links.get(&link));
        let was_member = self.world.club.roster().member_of(device).unwrap_or(member);
        if device != self.made.request.signer() || was_member != member {
            return false;
        }
        match purpose {
            Some(Purpose::Invite { made_at, .. }) => {
                !self.before.roles.contains_key(&member)
                    && self.world.removed.get(&device) < Some(made_at)
            }
            Some(Purpose::DeviceOf(maker) | Purpose::RecoveryOf(maker)) => *maker == member,
            None => false,
        }
    }

    fn check_topics(&self) {
        for (topic, readers) in &self.after.readers {
            let Some(earlier) = self.before.readers.get(topic) else {
                self.require(self.is(MemberRole::Admin), "a topic was created");
                continue;
            };
            for member in self.after.roles.keys() {
                let is_listed = matches!(readers, Readers::Listed(_)) && readers.includes(*member);
                let had_it = earlier.includes(*member) && self.before.roles.contains_key(member);
                self.require(
                    !is_listed || had_it || self.manages(*topic),
                    "a reader was added",
                );
                let may_remove = self.manages(*topic) || self.is(MemberRole::Owner);
                self.require(
                    !had_it || readers.includes(*member) || may_remove,
                    "a reader has gone",
                );
            }
            let is_as_private = (*readers == Readers::All) == (*earlier == Readers::All);
            self.require(is_as_private, "a topic has changed its kind");
        }
        for topic in self.before.readers.keys() {
            let may_remove = self.manages(*topic) || self.is(MemberRole::Owner);
            self.require(
                self.after.readers.contains_key(topic) || may_remove,
                "a topic has gone",
            );
        }
        for (topic, node) in self.after.writes.keys() {
            let member = self.after.devices.get(node);
            let is_entitled = self.after.archives.contains(node)
                || member.is_some_and(|member| self.after.readers[topic].includes(*member));
            let is_served = self.after.served.contains(&(*topic, *node));
            self.require(
                is_served == is_entitled,
                "the lists do not say who is served",
            );
        }
    }

    fn check_writers(&self) {
        let cut = WriteAccess::UpTo(Cut::plain(Some(last_entry(&self.world.club.log))));
        let never = WriteAccess::UpTo(Cut::default());
        for (pair, access) in &self.after.writes {
            let earlier = self.before.writes.get(pair).unwrap_or(&never);
            let is_right = match (earlier, access) {
                (_, WriteAccess::All) => self.after.served.contains(pair),
                (WriteAccess::All, WriteAccess::UpTo(_)) => *access == cut,
                (WriteAccess::UpTo(_), WriteAccess::UpTo(_)) => access == earlier,
                // The model asks for no erasure.
                (WriteAccess::Erased, _) | (_, WriteAccess::Erased) => false,
            };
            self.require(is_right, "other entries count than should");
        }
    }

    /// A removal that is acknowledged has ended the access.
    fn check_result(&self) {
        let (member, topic) = match self.made.request.change() {
            Change::RemoveMember { member, .. } => (*member, None),
            Change::RemoveReader { topic, member } => (*member, Some(*topic)),
            _ => return,
        };
        for (served, node) in &self.after.served {
            let is_removed = self.before.devices.get(node) == Some(&member)
                && topic.is_none_or(|topic| topic == *served);
            self.require(!is_removed, "a removed member is served");
        }
    }
}

/// Returns the number of histories.
fn search(world: &World, calls: &[Call], steps_left: usize) -> usize {
    if steps_left == 0 {
        return 1;
    }
    let mut candidates = world.held.clone();
    for call in calls {
        let made = world.make(call);
        if !candidates.iter().any(|held| held.request == made.request) {
            candidates.push(made);
        }
    }
    let mut accepted = Vec::new();
    for made in candidates {
        if let Ok(next) = world.after(&made) {
            world.check_progress(&next, &made);
            accepted.push((made, next));
        }
    }
    let mut held = world.held.clone();
    held.extend(accepted.iter().map(|(made, _)| made.clone()));
    held.sort_by_key(|made| made.request.to_bytes());
    held.dedup_by(|one, other| one.request == other.request);
    let mut count = 0;
    for (_, mut next) in accepted {
        next.held.clone_from(&held);
        count += search(&next, calls, steps_left - 1);
    }
    count
}

#[test]
fn every_short_history_is_permitted_at_each_turn() {
    let world = World::new();
    let count = search(&world, &calls(&world.club), super::depth(2));
    println!("{count} histories");
    assert!(count > 1_000);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn long_histories_are_permitted_at_each_turn(
        steps in vec((any::<prop::sample::Index>(), 0..8_u8), 200),
    ) {
        let mut world = World::new();
        let calls = calls(&world.club);
        for (pick, mood) in steps {
            let made = match mood {
                0 | 1 if !world.held.is_empty() => pick.get(&world.held).clone(),
                _ => world.make(pick.get(&calls)),
            };
            let Ok(next) = world.after(&made) else {
                continue;
            };
            world.check_progress(&next, &made);
            // The sequencer keeps every call, and appends some of them at once.
            if mood != 2 {
                world = next;
            }
            world.held.push(made);
        }
        prop_assert!(!world.applied.is_empty());
    }
}
