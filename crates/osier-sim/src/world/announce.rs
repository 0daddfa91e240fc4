//! Follows each checkpoint from its signer to its receivers, for the property of "complete".

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use osier_core::{
    Checkpoint, EntryHash, KeyCache, Role, SetSum, Signed, Timestamp, TopicId, encode_canonical,
};
use osier_session::{
    Gossip, Lsn, Message, Notice, ReadEvent, StandbyNews, View, decode_gossip,
    limit::GOSSIP_PAYLOAD_BYTES_MAX, standby_session,
};
use osier_status::SyncEvent;
use osier_store::Store;
use osier_sync::{Input, Output, SessionEvent, SessionKey};

use super::World;
use crate::{
    clock::Time,
    disk::read_log,
    event::{Epoch, NodeIndex},
    gossip::packet_id,
};

#[derive(Debug, Default)]
pub(super) struct Announcements {
    /// By the hash of the checkpoint, or of the gossip that carries it.
    signed: BTreeMap<u64, Announcement>,
    heard: BTreeSet<(NodeIndex, Epoch, u64)>,
    /// The sessions that have started, until their checkpoints arrive. Other requests are no visit.
    started: BTreeSet<(NodeIndex, Epoch, SessionKey)>,
    /// Every entry that any archive has signed for.
    entries: BTreeMap<TopicId, BTreeSet<EntryHash>>,
    /// Who has begun to declare a topic complete with a term, and the declaration that it had before.
    declaring: BTreeMap<(NodeIndex, Epoch, TopicId), Option<Timestamp>>,
    /// What was on the disks that restores have read, by their sums. The restored nodes sign for them (`STO-233`).
    replaced: Vec<(SetSum, Announcement)>,
    keys: KeyCache,
}

/// What was on the signer's disk, whatever the checkpoint says.
#[derive(Debug, Clone)]
struct Announcement {
    signer: NodeIndex,
    topic: TopicId,
    entries: Arc<[EntryHash]>,
    /// The archives that the signer knew to have left.
    departed: Vec<NodeIndex>,
    /// Those whose disks it had seen go away, and when.
    replaced: Vec<(NodeIndex, Time)>,
    signed_at: Time,
}

impl World {
    /// Records the checkpoint that an engine has just signed, if the output carries one.
    pub(super) fn note_signed(&mut self, index: NodeIndex, output: &Output) {
        let is_archive = self.nodes[index].spec.role == Role::Archive || index == 0;
        if !is_archive {
            return;
        }
        match output {
            Output::OpenSession(open) => {
                if let Some(checkpoints) = &open.checkpoints {
                    self.record_signed(index, open.topic, &[id(&checkpoints.own)]);
                    self.record_signed_for_replaced(index, &checkpoints.passed_on);
                }
            }
            Output::AdmitSession(grant) => {
                if let Some(checkpoints) = &grant.checkpoints {
                    self.record_signed(index, grant.topic, &[id(&checkpoints.own)]);
                    self.record_signed_for_replaced(index, &checkpoints.passed_on);
                }
            }
            Output::Broadcast { topic, bytes } => {
                let keys = &mut self.announcements.keys;
                let message = decode_gossip(bytes, GOSSIP_PAYLOAD_BYTES_MAX, keys);
                if let Gossip::Checkpoint(signed) = &message.expect("a node signed it").body {
                    self.record_signed(index, *topic, &[id(signed), packet_id(bytes)]);
                }
            }
            Output::Emit {
                topic,
                event: SyncEvent::ProviderDown { provider },
                ..
            } => {
                if let Some(archive) = self.index_of(*provider) {
                    self.checks.departures.lost_link((index, *topic), archive);
                }
            }
            _ => {}
        }
    }

    /// Records that a restore has read the disk that it replaces, which announces that disk's entries.
    pub(super) fn note_replaced(&mut self, index: NodeIndex, replaced: &Store) {
        if !self.witnesses_disks(index) {
            return;
        }
        for (topic, _) in replaced.topics().expect("memory can be read") {
            let view = replaced.snapshot(topic).expect("memory can be read");
            let announcement = self.announce_upto(index, topic, view.point().last);
            let set = view.summary().set;
            self.announcements.replaced.push((set, announcement));
        }
    }

    /// A restored archive may announce what its backup has (`STO-234`).
    pub(super) fn note_restored(&mut self, index: NodeIndex) {
        if !self.witnesses_disks(index) {
            return;
        }
        let storage = &self.nodes[index].storage;
        for (topic, _) in storage.store.topics().expect("memory can be read") {
            let log = read_log(&*storage.view(topic), Lsn::START);
            let entries = self.announcements.entries.entry(topic).or_default();
            entries.extend(log.values().map(|entry| entry.hash()));
        }
    }

    fn record_signed_for_replaced(&mut self, index: NodeIndex, passed_on: &[Signed<Checkpoint>]) {
        let announcements = &mut self.announcements;
        for signed in passed_on {
            if signed.claimed_signer() != self.nodes[index].id
                || announcements.replaced.is_empty()
                || announcements.signed.contains_key(&id(signed))
            {
                continue;
            }
            let checkpoint = signed.clone().verify(&mut announcements.keys);
            let checkpoint = checkpoint.expect("a node signed it");
            let disk = announcements.replaced.iter().rfind(|(set, disk)| {
                (disk.signer, disk.topic, *set) == (index, checkpoint.topic, checkpoint.set)
            });
            if let Some((_, announcement)) = disk {
                announcements
                    .signed
                    .insert(id(signed), announcement.clone());
            }
        }
    }

    /// Records a checkpoint that a subscription is about to send.
    pub(super) fn note_sent(&mut self, index: NodeIndex, topic: TopicId, message: &Message) {
        if let Message::Notice(Notice::Checkpoint(signed)) = message {
            let checkpoint = signed
                .clone()
                .verify(&mut self.announcements.keys)
                .expect("a node signed it");
            self.record_signed_upto(
                index,
                topic,
                Lsn::new(checkpoint.version.position),
                &[id(signed)],
            );
        }
    }

    /// A standby that recalls nothing vouches for what is on its provider's disk now, like a session.
    pub(super) fn note_standby_news(&mut self, index: NodeIndex, news: &StandbyNews) {
        trace!(self, index, "-> {news:?}");
        if let StandbyNews::Answer {
            session, digests, ..
        } = news
        {
            for (place, digest) in (0..).zip(digests) {
                if let Some(digest) = digest {
                    let session = standby_session(*session, place);
                    self.checks.granted(index, digest.topic, session);
                }
            }
        }
    }

    pub(super) fn note_uploaded(&mut self, index: NodeIndex, checkpoint: &Signed<Checkpoint>) {
        self.record_signed(index, self.topic(0), &[id(checkpoint)]);
    }

    pub(crate) fn ever_announced(&self, topic: TopicId) -> impl Iterator<Item = &EntryHash> {
        self.announcements.entries.get(&topic).into_iter().flatten()
    }

    /// Records the summaries and checkpoints that an engine is about to get.
    pub(super) fn note_heard(&mut self, index: NodeIndex, input: &Input) {
        let epoch = self.nodes[index].epoch;
        let (key, event) = match input {
            Input::Gossip { bytes, .. } => return self.hear(index, packet_id(bytes)),
            Input::Session { key, event } => (*key, event),
            _ => return,
        };
        let event = match event {
            SessionEvent::AtPlace(_, event) => event,
            event => event,
        };
        match event {
            SessionEvent::Started { session, .. } => {
                self.snapshot_announced(index, *session);
                self.announcements.started.insert((index, epoch, key));
            }
            SessionEvent::Checkpoints(checkpoints) => {
                for signed in &checkpoints.passed_on {
                    self.hear(index, id(signed));
                }
                self.hear_of_departures(index, id(&checkpoints.own));
                if self.announcements.started.remove(&(index, epoch, key)) {
                    self.meet(index, &checkpoints.own);
                }
            }
            SessionEvent::Reaffirmed(signed, _) => self.meet(index, signed),
            SessionEvent::Notice(Notice::Checkpoint(signed)) => self.hear(index, id(signed)),
            SessionEvent::Bucket(ReadEvent::Announced {
                checkpoint: Some(signed),
                ..
            }) => self.hear_of_departures(index, id(signed)),
            _ => {}
        }
    }

    fn hear(&mut self, index: NodeIndex, id: u64) {
        let hearing = (index, self.nodes[index].epoch, id);
        if let Some(known) = self.announcements.signed.get(&id).cloned()
            && self.announcements.heard.insert(hearing)
        {
            self.announce((index, known.topic), known.signer, known.entries.to_vec());
            self.hear_of_departures(index, id);
        }
    }

    fn hear_of_departures(&mut self, index: NodeIndex, id: u64) {
        let Some(known) = self.announcements.signed.get(&id) else {
            return;
        };
        // A node's own checkpoints come back to it, and are no news.
        if known.signer != index {
            let observer = (index, known.topic);
            let departures = &mut self.checks.departures;
            departures.heard(observer, known.signer, known.signed_at);
            for archive in &known.departed {
                departures.told(observer, *archive);
            }
            for (archive, at) in &known.replaced {
                departures.told_of_disk(observer, *archive, *at);
            }
        }
    }

    fn meet(&mut self, index: NodeIndex, presented: &Signed<Checkpoint>) {
        // Nobody can tell a clone from its original by the link, so the key decides.
        let node = presented.claimed_signer();
        let known = self.announcements.signed.get(&id(presented));
        let (Some(known), Some(archive)) = (known, self.index_of(node)) else {
            return;
        };
        let observer = (index, known.topic);
        self.checks.departures.met(observer, archive, self.now);
        if self.is_declaring(index, known.topic) {
            self.checks.departures.told(observer, archive);
        }
        if self.witnesses_disks(index) {
            self.checks.departures.met_disk(archive, known.signed_at);
        }
        // The link can close before the session's events are through.
        let state = self.topic_state(index, known.topic);
        let mut providers = state.iter().flat_map(|state| &state.providers);
        if !providers.any(|provider| provider.node == node && provider.connected) {
            self.checks.departures.lost_link(observer, archive);
        }
    }

    /// A term's declaration takes effect once it is durable, also for an archive that the node meets until then.
    pub(crate) fn begin_declaration(&mut self, index: NodeIndex, topic: TopicId) {
        let key = (index, self.nodes[index].epoch, topic);
        let before = self.declared_at(index, topic);
        self.announcements.declaring.insert(key, before);
        self.checks.declared(index, topic);
    }

    fn is_declaring(&self, index: NodeIndex, topic: TopicId) -> bool {
        let key = (index, self.nodes[index].epoch, topic);
        let before = self.announcements.declaring.get(&key);
        before.is_some_and(|before| *before == self.declared_at(index, topic))
    }

    fn declared_at(&self, index: NodeIndex, topic: TopicId) -> Option<Timestamp> {
        self.topic_state(index, topic)?.declared
    }

    fn record_signed(&mut self, signer: NodeIndex, topic: TopicId, ids: &[u64]) {
        let upto = self
            .topic_state(signer, topic)
            .map_or(Lsn::START, |state| state.upto);
        self.record_signed_upto(signer, topic, upto, ids);
    }

    fn record_signed_upto(&mut self, signer: NodeIndex, topic: TopicId, upto: Lsn, ids: &[u64]) {
        let announcement = self.announce_upto(signer, topic, upto);
        for id in ids {
            self.announcements.signed.insert(*id, announcement.clone());
        }
    }

    fn announce_upto(&mut self, signer: NodeIndex, topic: TopicId, upto: Lsn) -> Announcement {
        let announcement = Announcement {
            signer,
            topic,
            entries: self.checks.held_upto(signer, topic, upto).collect(),
            departed: self.checks.departures.known_to((signer, topic)),
            replaced: self
                .checks
                .departures
                .replacements_known_to((signer, topic)),
            signed_at: self.now,
        };
        let entries = self.announcements.entries.entry(topic).or_default();
        entries.extend(announcement.entries.iter());
        announcement
    }
}

fn id(signed: &Signed<Checkpoint>) -> u64 {
    packet_id(&encode_canonical(signed).into())
}
