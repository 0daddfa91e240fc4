//! Notes the features that do their job, for the table of `reach`.

use osier_core::{Control, Kind, Role, TopicId};
use osier_policy::Rule;
use osier_sync::Commit;

use super::World;
use crate::{event::NodeIndex, reach::Feature};

impl World {
    pub(super) fn note_synced(&mut self, index: NodeIndex, topic: TopicId) {
        // A control topic has no entries.
        if self.space.is_some() && topic == self.control_topic() {
            return;
        }
        let spec = &self.nodes[index].spec;
        self.reach.used(match spec.role {
            _ if spec.light.is_some() => Feature::Light,
            Role::Archive => Feature::Archive,
            Role::Peer => Feature::Peer,
            Role::Replay => Feature::Replay,
        });
        let rule = self
            .topic_state(index, topic)
            .map_or(spec.rule, |state| state.rule);
        self.reach.used(match rule {
            Rule::StorageFirst => Feature::StorageFirst,
            Rule::FirstTrusted => Feature::FirstTrusted,
            Rule::StrictMajority => Feature::Majority,
            Rule::Quorum { .. } => Feature::Quorum,
        });
        if self.knobs.offloads > 0
            && self.nodes[0]
                .storage
                .view(topic)
                .has_offloaded()
                .expect("memory can be read")
        {
            self.reach.used(Feature::Offloading);
        }
    }

    pub(super) fn note_written(&mut self, index: NodeIndex, commit: &Commit) {
        let me = self.node_id(index);
        let member = self
            .roster(index)
            .and_then(|log| log.roster().member_of(me));
        for entry in &commit.entries {
            match entry.header().kind() {
                Kind::RETRACTION => self.reach.used(Feature::Retraction),
                Kind::NOSTR => self.reach.used(Feature::NostrIndex),
                _ => {}
            }
            if entry.signer() == me
                && member.is_some_and(|member| member.as_bytes() != me.as_bytes())
            {
                self.reach.used(Feature::SecondDevice);
            }
        }
        if commit
            .control
            .iter()
            .any(|record| matches!(record.control, Control::Revoke { .. }))
        {
            self.reach.used(Feature::Removal);
        }
    }
}
