//! Follows each checkpoint from its signer to its receivers, for the property of "complete".

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use osier_core::{Checkpoint, EntryHash, KeyCache, Role, Signed, TopicId, encode_canonical};
use osier_session::{Gossip, Lsn, decode_gossip, limit::GOSSIP_PAYLOAD_BYTES_MAX};
use osier_sync::{Input, Output, SessionEvent};

use super::World;
use crate::{
    event::{Epoch, NodeIndex},
    gossip::packet_id,
};

#[derive(Debug, Default)]
pub(super) struct Announcements {
    /// By the hash of the checkpoint, or of the gossip that carries it.
    signed: BTreeMap<u64, Announcement>,
    heard: BTreeSet<(NodeIndex, Epoch, u64)>,
    keys: KeyCache,
}

/// What was on the signer's disk, whatever the checkpoint says.
#[derive(Debug, Clone)]
struct Announcement {
    signer: NodeIndex,
    topic: TopicId,
    entries: Arc<[EntryHash]>,
}

impl World {
    /// Records the checkpoint that an engine has just signed, if the output carries one.
    pub(super) fn note_signed(&mut self, index: NodeIndex, output: &Output) {
        let is_archive = self.nodes[index].spec.role == Role::Archive || index == 0;
        if !is_archive || self.checks.has_liars() {
            return;
        }
        match output {
            Output::OpenSession(open) => {
                if let Some(checkpoints) = &open.checkpoints {
                    self.record_signed(index, open.topic, &[id(&checkpoints.own)]);
                }
            }
            Output::AdmitSession(grant) => {
                self.record_signed(index, grant.topic, &[id(&grant.checkpoints.own)]);
            }
            Output::Broadcast { topic, bytes } => {
                let keys = &mut self.announcements.keys;
                let message = decode_gossip(bytes, GOSSIP_PAYLOAD_BYTES_MAX, keys);
                if let Gossip::Checkpoint(signed) = &message.expect("a node signed it").body {
                    self.record_signed(index, *topic, &[id(signed), packet_id(bytes)]);
                }
            }
            _ => {}
        }
    }

    /// Records the checkpoints that an engine is about to get.
    pub(super) fn note_heard(&mut self, index: NodeIndex, input: &Input) {
        let ids: Vec<u64> = match input {
            Input::Gossip { bytes, .. } => vec![packet_id(bytes)],
            Input::Session {
                event: SessionEvent::Checkpoints(checkpoints),
                ..
            } => checkpoints.passed_on.iter().map(id).collect(),
            _ => return,
        };
        for id in ids {
            let hearing = (index, self.nodes[index].epoch, id);
            if let Some(known) = self.announcements.signed.get(&id).cloned()
                && self.announcements.heard.insert(hearing)
            {
                self.announce((index, known.topic), known.signer, known.entries.to_vec());
            }
        }
    }

    fn record_signed(&mut self, signer: NodeIndex, topic: TopicId, ids: &[u64]) {
        let upto = self
            .topic_state(signer, topic)
            .map_or(Lsn::START, |state| state.upto);
        let announcement = Announcement {
            signer,
            topic,
            entries: self.checks.held_upto(signer, topic, upto).collect(),
        };
        for id in ids {
            self.announcements.signed.insert(*id, announcement.clone());
        }
    }
}

fn id(signed: &Signed<Checkpoint>) -> u64 {
    packet_id(&encode_canonical(signed).into())
}
