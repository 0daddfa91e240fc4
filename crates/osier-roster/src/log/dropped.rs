//! What a sequencer makes good of a branch that a term has dropped (`ROS-23`).
//!
//! It *carries* joins, with the links and topics that they need. A removal may have been invented by whoever has the old
//! server, so it only *suspends* what that has removed.

use std::collections::BTreeSet;

use osier_core::{EntryHash, MemberId, NodeId, RecordHash, Seq, Timestamp, TopicId, WriteAccess};

use super::{Chain, Log, Rejection};
use crate::{
    amendment::Amendment,
    change::Change,
    grant::Grant,
    limit::{LISTED_MAX, UNWITNESSED_STRAYS_MAX, UNWITNESSED_TOPICS_MAX},
    record::{Body, Record},
    request::Request,
    roster::{LinkKind, Topic},
    sequencer::{CutOf, Sequencer, cuts_of},
};

/// A valid branch that loses against a log's own.
#[derive(Debug, Clone)]
pub struct Dropped {
    chain: Chain,
    bringer: Bringer,
}

/// Who has brought a dropped branch. Whoever has stolen a server can sign any number of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bringer {
    /// Its word counts for what a removed device has asked: a listed node, or a former sequencer whose loss is still shown.
    Witness,
    /// One whose loss the owner has dismissed. What it has of removed devices is kept for the admins, and takes no effect.
    FormerSequencer,
    Stranger,
}

impl Dropped {
    fn is_witnessed(&self) -> bool {
        self.bringer == Bringer::Witness
    }

    /// The entries that a dropped cut has kept. They precede the device's removal.
    pub fn tips(&self, topic: TopicId, device: NodeId) -> Vec<(Seq, EntryHash)> {
        match self.chain.roster.write_access(topic, device) {
            WriteAccess::UpTo(cut) => cut.tips().collect(),
            WriteAccess::All => Vec::new(),
        }
    }
}

impl Log {
    /// The branches that this node has lost something with, each from where it parts.
    pub fn dropped_branches(&self) -> impl Iterator<Item = &[Record]> {
        let branches = self.losses.iter().map(super::Loss::records);
        branches.filter(|records| !records.iter().all(|record| self.has_made_good(record)))
    }

    /// Whether the chain has what takes the place of a dropped record.
    pub fn has_made_good(&self, dropped: &Record) -> bool {
        let roster = self.roster();
        let is_repeated = match dropped.body() {
            Body::Change { request, .. } if *request.change() == Change::Upgrade => {
                roster.is_upgraded()
            }
            Body::Change { request, .. } if matches!(request.change(), Change::AddAdmin(_)) => {
                false
            }
            Body::Change { request, .. } | Body::Carried { request, .. } => {
                matches!(
                    self.record_of(request).map(Record::body),
                    Some(Body::Carried { .. })
                )
            }
            Body::Amendment {
                time,
                amendment: Amendment::Loss { topics, .. },
            } => self.unmarked(topics, *time).is_empty(),
            Body::Amendment {
                amendment: Amendment::Suspend { grants, .. },
                ..
            } => grants.is_empty(),
            Body::Amendment {
                amendment: Amendment::Strays(devices),
                ..
            } => devices
                .iter()
                .all(|device| roster.author_of(*device).is_some()),
            // A sequencer finds these out again.
            Body::Amendment { .. } => true,
            Body::Term(_) | Body::Expiry { .. } => false,
        };
        // A node that has had a removal waits for its suspension, also if that finds nothing left to suspend.
        let is_awaited = self.losses.iter().any(|loss| loss.is_unsettled(dropped));
        is_repeated && !is_awaited || roster.has_answered(dropped.hash())
    }

    /// Whether a node may hand over its entries as a former sequencer. One that was removed as a device may be in a thief's
    /// hands.
    pub fn takes_handover_from(&self, node: NodeId) -> bool {
        let roster = self.roster();
        let was_sequencer = self.was_sequencer(node)
            || roster
                .topics()
                .values()
                .any(|topic| topic.loss.awaits(node));
        was_sequencer && roster.member_of(node) == roster.live_member_of(node)
    }

    pub fn bringer(&self, node: NodeId) -> Bringer {
        let is_former = self.takes_handover_from(node);
        let is_named = |topic: &Topic| topic.loss.names(node);
        if self.roster().lists(node) || is_former && self.roster().topics().values().any(is_named) {
            Bringer::Witness
        } else if is_former {
            Bringer::FormerSequencer
        } else {
            Bringer::Stranger
        }
    }

    /// Replays consecutive records that [`Log::offer`] has rejected as superseded.
    pub fn check_dropped(
        &self,
        records: &[Record],
        bringer: Bringer,
    ) -> Result<Dropped, Rejection> {
        let new = &records[records
            .iter()
            .take_while(|record| self.contains(record.hash()))
            .count()..];
        let parent = new
            .first()
            .and_then(Record::prev)
            .and_then(|prev| self.chain.positions.get(&prev));
        let trunk = &self.records()[..=*parent.ok_or(Rejection::Unconnected)?];
        let mut chain = Chain::found(trunk[0].clone())?;
        for record in trunk[1..].iter().chain(new) {
            chain.push(record)?;
        }
        Ok(Dropped { chain, bringer })
    }

    fn unmarked(&self, topics: &BTreeSet<TopicId>, time: Timestamp) -> BTreeSet<TopicId> {
        let listed = self.roster().topics();
        let is_unmarked = |id: &TopicId| {
            listed
                .get(id)
                .is_some_and(|topic| !topic.loss.has_declaration(time))
        };
        topics.iter().copied().filter(is_unmarked).collect()
    }
}

impl Sequencer<'_> {
    /// The records that make good what they can of a branch, and the write access that they end. They must become
    /// durable together, because one may admit a device that another suspends.
    pub fn make_good(
        &self,
        dropped: &Dropped,
        cut_of: CutOf<'_>,
    ) -> (Vec<Record>, Vec<(TopicId, NodeId)>) {
        let branch = &dropped.chain;
        let mut repair = Repair {
            sequencer: *self,
            dropped,
            shared: branch
                .records
                .iter()
                .take_while(|record| self.log.contains(record.hash()))
                .count(),
            kept: branch.roster.grants().into_iter().collect(),
            chain: self.log.chain.clone(),
            writers: Vec::new(),
        };
        for (record, removed) in branch
            .records
            .iter()
            .zip(&branch.removed)
            .skip(repair.shared)
        {
            repair.carry(record);
            if !removed.is_empty() {
                repair.suspend(record, removed, cut_of);
            }
        }
        repair.name_strays();
        (
            repair.chain.records.split_off(self.log.records().len()),
            repair.writers,
        )
    }
}

struct Repair<'a> {
    sequencer: Sequencer<'a>,
    dropped: &'a Dropped,
    /// How many records the branches have in common.
    shared: usize,
    /// What the dropped branch grants at its end.
    kept: BTreeSet<Grant>,
    /// The present branch, with the new records.
    chain: Chain,
    writers: Vec<(TopicId, NodeId)>,
}

impl Repair<'_> {
    /// What the present roster does not permit stays lost.
    fn carry(&mut self, record: &Record) {
        match record.body() {
            Body::Change { time, request, .. } | Body::Carried { time, request } => {
                self.carry_request(record, *time, request);
            }
            Body::Amendment {
                time,
                amendment: Amendment::Loss { topics, former },
            } if self.dropped.is_witnessed() => {
                let topics = self.sequencer.log.unmarked(topics, *time);
                let former = former.filter(|node| *node != self.chain.roster.sequencer());
                self.amend(*time, Amendment::Loss { topics, former });
            }
            _ => {}
        }
    }

    fn carry_request(&mut self, dropped: &Record, time: Timestamp, request: &Request) {
        let takes_effect = self.may_carry(request);
        if !takes_effect && !self.may_carry_suspended(request) {
            return;
        }
        let Some(topic) = self.record_again(time, request) else {
            return;
        };
        let now = self.sequencer.now;
        if !takes_effect {
            self.amend(
                now,
                Amendment::Suspend {
                    removal: dropped.hash(),
                    grants: [Grant::Topic(topic)].into(),
                    cuts: Vec::new(),
                },
            );
        }
        // This node has none of its messages yet.
        let former = Some(dropped.signer()).filter(|node| *node != self.chain.roster.sequencer());
        self.amend(
            now,
            Amendment::Loss {
                topics: [topic].into(),
                former,
            },
        );
    }

    /// Returns the topic that this has created, if any.
    fn record_again(&mut self, time: Timestamp, request: &Request) -> Option<TopicId> {
        let carried =
            Record::of_carried(self.sequencer.secret, (self.head(), time), request.clone());
        self.chain.push(&carried).ok()?;
        let Change::CreateTopic(topic) = request.change() else {
            return None;
        };
        let roster = &self.chain.roster;
        Some(topic.id(roster.space(), roster.member_of(request.signer())?))
    }

    /// A thief may have made the topic, but it may also have the last copy of the members' messages.
    fn may_carry_suspended(&self, request: &Request) -> bool {
        let is_topic = |grant: &Grant| matches!(grant, Grant::Topic(_));
        let suspends_topic = |amendment: &&Amendment| matches!(amendment, Amendment::Suspend { grants, .. } if grants.iter().any(is_topic));
        let suspensions = self
            .chain
            .records
            .iter()
            .filter_map(Record::amendment)
            .filter(suspends_topic);
        self.dropped.bringer == Bringer::FormerSequencer
            && matches!(request.change(), Change::CreateTopic(_))
            && suspensions.count() < UNWITNESSED_TOPICS_MAX
    }

    /// Their messages were delivered, and would otherwise vanish unnamed.
    fn name_strays(&mut self) {
        let mut strays = Vec::from_iter(self.dropped.chain.roster.authors());
        strays.retain(|device| self.chain.roster.author_of(*device).is_none());
        // A stolen server can invent any number, and must leave room for those that a witness brings.
        strays.truncate(match self.dropped.bringer {
            Bringer::Witness => usize::MAX,
            Bringer::FormerSequencer => {
                UNWITNESSED_STRAYS_MAX.saturating_sub(self.chain.roster.stray_count())
            }
            Bringer::Stranger => 0,
        });
        for devices in strays.chunks(LISTED_MAX) {
            self.amend(
                self.sequencer.now,
                Amendment::Strays(devices.iter().copied().collect()),
            );
        }
    }

    /// A removal on this branch could not close a link that was only on the other.
    fn may_carry(&self, request: &Request) -> bool {
        let roster = &self.chain.roster;
        let maker = roster.member_of(request.signer());
        match request.change() {
            Change::Invite { .. } => !self.removed_here().any(|grant| {
                matches!(grant, Grant::Member(_))
                    || Some(grant) == maker.map(Grant::Admin)
                    || grant == Grant::Device(request.signer())
            }),
            Change::OpenDeviceLink(_) => !self.removed_here().any(
                |grant| matches!(grant, Grant::Device(node) if roster.member_of(node) == maker),
            ),
            // Its later removal might not be believed.
            Change::Join { .. } | Change::AddDevice { .. } => {
                self.dropped.is_witnessed() || self.kept.contains(&Grant::Device(request.signer()))
            }
            Change::Retract { .. } | Change::CreateTopic(_) => {
                self.dropped.is_witnessed()
                    || roster
                        .live_member_of(request.signer())
                        .is_some_and(|member| roster.is_admin(member))
            }
            Change::AddAdmin(member) => {
                self.dropped.is_witnessed() && self.has_acted_as_admin(*member)
            }
            change => change.is_about_joining(),
        }
    }

    fn has_acted_as_admin(&self, member: MemberId) -> bool {
        let branch = &self.dropped.chain;
        let mut requests = branch.records[self.shared..]
            .iter()
            .filter_map(Record::request);
        requests.any(|request| {
            matches!(
                request.change(),
                Change::Retract { .. } | Change::CreateTopic(_)
            ) && branch.roster.member_of(request.signer()) == Some(member)
        })
    }

    /// What this branch has taken away since they parted, other than for the dropped one.
    fn removed_here(&self) -> impl Iterator<Item = Grant> {
        let is_own = |record: &Record| !matches!(record.amendment(), Some(Amendment::Suspend { removal, .. }) if self.dropped.chain.has(*removal));
        let since = self
            .chain
            .records
            .iter()
            .zip(&self.chain.removed)
            .skip(self.shared);
        since
            .filter(move |(record, _)| is_own(record))
            .flat_map(|(_, removed)| removed)
            .copied()
    }

    fn suspend(&mut self, record: &Record, removed: &BTreeSet<Grant>, cut_of: CutOf<'_>) {
        let roster = &self.chain.roster;
        let mut grants = BTreeSet::new();
        for grant in removed.difference(&self.kept) {
            grants.extend(self.with_offspring(*grant));
        }
        grants = &grants & &roster.suspendable_grants();

        let is_by_live_device = record
            .request()
            .is_some_and(|request| roster.live_member_of(request.signer()).is_some());
        if !self.dropped.is_witnessed() && !is_by_live_device {
            return;
        }
        let writers = roster.writers_removed_by(&grants);
        let cuts = cuts_of(&writers, cut_of);
        if self.amend(
            self.sequencer.now,
            Amendment::Suspend {
                removal: record.hash(),
                grants,
                cuts,
            },
        ) {
            self.writers.extend(writers);
        }
    }

    /// A grant, and the ways back in that its holder may have made on this branch.
    fn with_offspring(&self, grant: Grant) -> BTreeSet<Grant> {
        let roster = &self.chain.roster;
        let mut grants = BTreeSet::from([grant]);
        if let Grant::Member(member) = grant {
            grants.extend(roster.all_of(member).unwrap_or_default());
        }
        let mut devices = BTreeSet::new();
        let mut links = BTreeSet::new();
        match grant {
            Grant::Device(node) => _ = devices.insert(node),
            Grant::Link(key) => _ = links.insert(key),
            _ => {}
        }
        for record in &self.chain.records[self.shared..] {
            // A carried request was known to whoever asked for the removal.
            let Some(request) = record
                .request()
                .filter(|request| !self.dropped.chain.requests.contains_key(&request.hash()))
            else {
                continue;
            };
            match request.change() {
                Change::OpenDeviceLink(key) if devices.contains(&request.signer()) => {
                    _ = links.insert(*key);
                }
                // The removal has closed this invite, because the removed may know it.
                Change::Join { .. } if request.link().map(Grant::Link) == Some(grant) => {
                    let member = roster.member_of(request.signer());
                    grants.extend(
                        member
                            .and_then(|member| roster.all_of(member).ok())
                            .unwrap_or_default(),
                    );
                }
                Change::AddDevice { .. }
                    if request
                        .link()
                        .is_some_and(|key| links.contains(&key) && key != roster.owner_key()) =>
                {
                    devices.insert(request.signer());
                }
                _ => {}
            }
        }
        for (key, link) in roster.links() {
            if matches!(link.kind, LinkKind::Invite { device, .. } if devices.contains(&device) || grant == Grant::Admin(link.maker))
            {
                links.insert(*key);
            }
        }
        grants.extend(
            devices
                .into_iter()
                .flat_map(|node| [Grant::Device(node), Grant::Archive(node)]),
        );
        grants.extend(links.into_iter().map(Grant::Link));
        grants
    }

    /// Returns whether the roster has taken it.
    fn amend(&mut self, time: Timestamp, amendment: Amendment) -> bool {
        let record = Record::of_amendment(self.sequencer.secret, (self.head(), time), amendment);
        self.chain.push(&record).is_ok()
    }

    const fn head(&self) -> RecordHash {
        self.chain.roster.head()
    }
}
