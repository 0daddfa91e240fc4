//! Whether a request of a dropped branch may follow, and what it does (`ROS-23`). Its base is not checked, so the
//! [`Log`](crate::Log) sees to it that it applies only once.

use std::collections::BTreeSet;

use osier_core::{MemberId, Timestamp, limit::TOPIC_NAME_BYTES_MAX};

use super::{Place, Roster, manage::require_effect, signer::Signer};
use crate::{
    change::{Change, NewTopic, Readers},
    grant::Grant,
    limit::RECORDS_MAX,
    refusal::{Limited, Refusal, require_room},
    request::Request,
};

impl Roster {
    /// Returns what it has taken away. A refused request changes nothing.
    pub(super) fn carry(
        &mut self,
        request: &Request,
        (place, time): (Place, Timestamp),
    ) -> Result<BTreeSet<Grant>, Refusal> {
        let maker = self.member_of(request.signer());
        let admin = maker
            .filter(|member| self.was_admin(*member))
            .ok_or(Refusal::NotAdmin);
        let room = require_room(place.position, RECORDS_MAX, Limited::Records);
        match request.change() {
            // A retraction does not depend on what has become of its device or its admin.
            Change::Retract { topic, message } => {
                let admin = admin?;
                room?;
                let listed = self
                    .topics
                    .get_mut(topic)
                    .ok_or(Refusal::UnknownTopic(*topic))?;
                require_effect(listed.retracted.insert(*message))?;
                self.move_bases(Signer::Manager(admin), place);
            }
            // Nor do the messages of all members depend on the admin who has made their topic.
            Change::CreateTopic(topic) => {
                let admin = admin?;
                room?;
                self.carry_topic(admin, topic.clone())?;
                self.move_bases(Signer::Manager(admin), place);
            }
            // It gives no role. It only shows that the member's retractions and topics were an admin's.
            Change::AddAdmin(member) => {
                if maker != Some(self.owner) {
                    return Err(Refusal::NotOwner);
                }
                room?;
                require_effect(self.appointed.insert(*member))?;
            }
            change => {
                let signer = self.signer(request.signer(), change)?;
                // It may have been removed since it signed this.
                let is_known_device = matches!(signer, Signer::Newcomer(_)) && maker.is_some();
                if !change.is_about_joining() || is_known_device {
                    return Err(Refusal::Stale);
                }
                let permit = self.permit_from(signer, request, time)?;
                self.enact(request, &permit, &[], (place, time));
                return Ok(permit.removals);
            }
        }
        Ok(BTreeSet::new())
    }

    fn carry_topic(&mut self, maker: MemberId, mut topic: NewTopic) -> Result<(), Refusal> {
        let id = topic.id(self.space, maker);
        if self.require_unused_name(&topic.name).is_err() {
            let suffix = format!("-{}", id.short());
            topic.name.truncate(
                topic
                    .name
                    .floor_char_boundary(TOPIC_NAME_BYTES_MAX - suffix.len()),
            );
            topic.name.push_str(&suffix);
        }
        if let Readers::Listed(members) = &mut topic.readers {
            members.retain(|member| self.members.contains_key(member));
        }
        self.require_unused_id(id)?;
        self.require_room_for_topic(&topic.name)?;
        self.add_topic(id, topic);
        Ok(())
    }

    fn was_admin(&self, member: MemberId) -> bool {
        member == self.owner || self.appointed.contains(&member)
    }
}
