//! What a change does. It has been permitted, so all that it names exists.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use osier_core::{LinkKey, MemberId, NodeId, Timestamp, TopicId};

use super::{
    Additions, DeclaredLoss, Device, DeviceState, Link, LinkKind, Member, MemberRole, Permit,
    Place, Roster, Topic, signer::Signer,
};
use crate::{
    change::{Change, NewTopic, Readers},
    grant::Grant,
    limit::DEVICE_LINK_LIFETIME_MS,
    record::DeviceCut,
    refusal::LinkEnd,
    request::Request,
};

impl Roster {
    pub(super) fn enact(
        &mut self,
        request: &Request,
        permit: &Permit,
        cuts: &[DeviceCut],
        (place, time): (Place, Timestamp),
    ) {
        self.move_bases(permit.signer, place);
        self.end_writers(&permit.writers, cuts);
        self.remove_all(&permit.removals, place);
        match permit.signer {
            Signer::Newcomer(device) => self.admit(device, request, (place, time)),
            Signer::OwnerKey => self.add(self.owner, request, (place, time)),
            Signer::Device(member) | Signer::RecoveryLink(member) | Signer::Manager(member) => {
                self.add(member, request, (place, time));
            }
        }
    }

    fn admit(&mut self, device: NodeId, request: &Request, (place, time): (Place, Timestamp)) {
        let key = request.link().expect("a newcomer has a voucher");
        let link = self.links.get_mut(&key).expect("its link is open");
        let mut member = link.maker;
        let is_used_up = match &mut link.kind {
            LinkKind::Invite { uses, used, .. } => {
                *used += 1;
                used == uses
            }
            LinkKind::Device => true,
            LinkKind::Recovery => {
                self.member_mut(member).recoveries.add(time);
                false
            }
        };
        if is_used_up {
            self.close_link(key, LinkEnd::UsedUp);
        }
        if let Change::Join { recovery, .. } = request.change() {
            let new = MemberId::from_bytes(*device.as_bytes());
            member = self.member_of(device).unwrap_or(new);
            self.add_member(member, *recovery, place);
        }
        self.add_device(device, member);
    }

    fn add(&mut self, maker: MemberId, request: &Request, (place, time): (Place, Timestamp)) {
        let around = |ms| {
            let start = Timestamp::from_millis(time.as_millis().saturating_sub(ms));
            start..Timestamp::from_millis(time.as_millis().saturating_add(ms))
        };
        match request.change() {
            Change::OpenDeviceLink(key) => {
                let lifetime = Some(around(DEVICE_LINK_LIFETIME_MS));
                self.add_link(*key, LinkKind::Device, maker, lifetime);
                self.member_mut(maker).device_links.add(time);
            }
            Change::ReplaceRecovery(key) => {
                self.set_recovery(maker, *key);
                self.member_mut(maker).recoveries.add(time);
            }
            Change::Invite {
                key,
                uses,
                lifetime_ms,
            } => {
                let kind = LinkKind::Invite {
                    uses: uses.get(),
                    used: 0,
                    device: request.signer(),
                    position: place.position,
                };
                self.add_link(*key, kind, maker, lifetime_ms.map(around));
            }
            Change::CreateTopic(new) => self.add_topic(new.id(self.space, maker), new.clone()),
            Change::RenameTopic { topic, name } => self.topic_mut(*topic).name.clone_from(name),
            Change::AddReader { topic, member } => _ = self.readers_mut(*topic).insert(*member),
            Change::Retract { topic, message } => {
                self.topic_mut(*topic).retracted.insert(*message);
            }
            Change::Erase(erased) => self.erase(*erased, place),
            Change::AddAdmin(member) => {
                self.member_mut(*member).role = MemberRole::Admin;
                self.appointed.insert(*member);
            }
            Change::SetArchive(server) => {
                self.archives.insert(server.node, server.addresses.clone());
            }
            Change::AcceptLoss(records) => self.accept_loss(records, place),
            Change::Upgrade => {
                self.is_upgraded = true;
                self.last_exclusion = place;
            }
            Change::Settle {
                topic,
                device,
                takes,
                ..
            } => self.settle((*topic, *device), *takes),
            Change::DismissLoss => self
                .topics
                .values_mut()
                .for_each(|topic| topic.loss.dismiss()),
            Change::Join { .. }
            | Change::AddDevice { .. }
            | Change::KeepDevices(_)
            | Change::Leave
            | Change::CloseInvite(_)
            | Change::RemoveMember { .. }
            | Change::RemoveTopic(_)
            | Change::RemoveReader { .. }
            | Change::RemoveAdmin(_)
            | Change::RemoveArchive(_) => {}
        }
    }

    pub(super) fn remove_all(&mut self, removals: &BTreeSet<Grant>, place: Place) {
        for removal in removals {
            // A suspended node has had no records since, and is owed none.
            let place = self
                .suspensions
                .remove(removal)
                .map_or(place, |suspension| suspension.place);
            match *removal {
                Grant::Device(node) => {
                    let device = self.devices.get_mut(&node).expect("it is live");
                    let member = device.member;
                    device.state = if removals.contains(&Grant::Member(member)) {
                        DeviceState::Removed(place)
                    } else {
                        DeviceState::Disowned(place)
                    };
                    self.member_mut(member).devices.remove(&node);
                    self.device_count -= 1;
                }
                Grant::Link(key) => self.close_link(key, LinkEnd::Withdrawn),
                Grant::Reader(topic, member) => _ = self.readers_mut(topic).remove(&member),
                Grant::Admin(member) => self.member_mut(member).role = MemberRole::Member,
                Grant::Member(member) => _ = self.members.remove(&member),
                Grant::Archive(node) => {
                    self.archives.remove(&node);
                    self.former_archives.insert(node, place.position);
                }
                Grant::Topic(topic) => {
                    self.topics.remove(&topic);
                    self.removed_topics.insert(topic);
                    self.suspensions
                        .retain(|grant, _| !matches!(grant, Grant::Reader(of, _) if *of == topic));
                }
            }
        }
    }

    pub(super) fn add_topic(&mut self, id: TopicId, new: NewTopic) {
        let topic = Topic {
            name: new.name,
            readers: new.readers,
            writers: new.writers,
            retracted: BTreeSet::new(),
            ended: BTreeMap::new(),
            loss: DeclaredLoss::default(),
        };
        self.topics.insert(id, topic);
    }

    pub(super) fn add_member(&mut self, id: MemberId, recovery: LinkKey, place: Place) {
        let member = Member {
            role: MemberRole::Member,
            devices: BTreeSet::new(),
            recovery,
            last_own: place,
            last_by_recovery: place,
            device_links: Additions::default(),
            recoveries: Additions::default(),
        };
        self.members.insert(id, member);
        self.set_recovery(id, recovery);
    }

    pub(super) fn add_device(&mut self, node: NodeId, member: MemberId) {
        let state = DeviceState::Live;
        self.devices.insert(node, Device { member, state });
        // One that was suspended is listed already.
        self.suspensions.remove(&Grant::Device(node));
        let is_new = self.member_mut(member).devices.insert(node);
        self.device_count += usize::from(is_new);
    }

    pub(super) fn set_recovery(&mut self, member: MemberId, key: LinkKey) {
        self.member_mut(member).recovery = key;
        self.add_link(key, LinkKind::Recovery, member, None);
    }

    fn add_link(
        &mut self,
        key: LinkKey,
        kind: LinkKind,
        maker: MemberId,
        lifetime: Option<Range<Timestamp>>,
    ) {
        let link = Link {
            kind,
            maker,
            lifetime,
        };
        self.links.insert(key, link);
    }

    pub(super) fn close_link(&mut self, key: LinkKey, end: LinkEnd) {
        self.links.remove(&key);
        self.closed_links.insert(key, end);
    }

    pub(super) fn member_mut(&mut self, member: MemberId) -> &mut Member {
        self.members.get_mut(&member).expect("it is a member")
    }

    pub(super) fn topic_mut(&mut self, topic: TopicId) -> &mut Topic {
        self.topics.get_mut(&topic).expect("the topic exists")
    }

    fn readers_mut(&mut self, topic: TopicId) -> &mut BTreeSet<MemberId> {
        match &mut self.topic_mut(topic).readers {
            Readers::Listed(members) => members,
            Readers::All => unreachable!("the topic is private"),
        }
    }
}
