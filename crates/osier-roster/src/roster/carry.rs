//! Whether a request of a dropped branch may follow, and what it does (`ROS-23`). Its base is not checked, so the
//! [`Log`](crate::Log) sees to it that it applies only once.

use std::collections::BTreeSet;

use osier_core::{MemberId, Timestamp};

use super::{Place, Roster, manage::require_effect, signer::Signer};
use crate::{
    change::Change,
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
        match request.change() {
            // A retraction is final, whatever has become of its device or its admin.
            Change::Retract { topic, message } => {
                let admin = maker
                    .filter(|member| self.was_admin(*member))
                    .ok_or(Refusal::NotAdmin)?;
                require_room(place.position, RECORDS_MAX, Limited::Records)?;
                let listed = self
                    .topics
                    .get_mut(topic)
                    .ok_or(Refusal::UnknownTopic(*topic))?;
                require_effect(listed.retracted.insert(*message))?;
                self.move_bases(Signer::Manager(admin), place);
            }
            // It gives no role. It only shows that the member's retractions were an admin's.
            Change::AddAdmin(member) => {
                if maker != Some(self.owner) {
                    return Err(Refusal::NotOwner);
                }
                require_room(place.position, RECORDS_MAX, Limited::Records)?;
                require_effect(self.appointed.insert(*member))?;
            }
            change => {
                let signer = self.signer(request.signer(), change)?;
                // It may have been removed since it signed this.
                let is_known_device = matches!(signer, Signer::Newcomer(_)) && maker.is_some();
                if !change.can_be_carried() || is_known_device {
                    return Err(Refusal::Stale);
                }
                let permit = self.permit_from(signer, request, time)?;
                self.enact(request, &permit, &[], (place, time));
                return Ok(permit.removals);
            }
        }
        Ok(BTreeSet::new())
    }

    fn was_admin(&self, member: MemberId) -> bool {
        member == self.owner || self.appointed.contains(&member)
    }
}
