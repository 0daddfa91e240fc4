//! How many records a member can add by itself (`ROS-13`).

use osier_core::{MemberId, Timestamp};

use super::{LinkKind, Roster};
use crate::{
    change::{Change, link_key},
    limit::{MEMBER_ADDITION_INTERVAL_MS, MEMBER_ADDITIONS_BURST, MEMBER_ADDITIONS_MAX},
    refusal::{Limited, Refusal, require_room},
    request::Request,
};

const BURST_MS: u64 = MEMBER_ADDITIONS_BURST * MEMBER_ADDITION_INTERVAL_MS;

/// A member's additions of one kind.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Additions {
    count: u32,
    /// When the whole burst is available again, by the sequencer's clock.
    rested_at: Timestamp,
}

impl Additions {
    pub(super) fn add(&mut self, time: Timestamp) {
        let owed_ms = (self.owed_ms(time) + MEMBER_ADDITION_INTERVAL_MS).min(BURST_MS);
        self.count = self.count.saturating_add(1);
        self.rested_at = Timestamp::from_millis(time.as_millis().saturating_add(owed_ms));
    }

    pub(super) const fn require_room(self, what: Limited) -> Result<(), Refusal> {
        require_room(self.count as usize, MEMBER_ADDITIONS_MAX as usize, what)
    }

    fn is_exhausted(self, now: Timestamp) -> bool {
        self.owed_ms(now) + MEMBER_ADDITION_INTERVAL_MS > BURST_MS
    }

    /// More than a burst shows that the clock has gone back. No member has to wait for it to catch up.
    fn owed_ms(self, now: Timestamp) -> u64 {
        let owed_ms = self.rested_at.as_millis().saturating_sub(now.as_millis());
        if owed_ms > BURST_MS { 0 } else { owed_ms }
    }
}

impl Roster {
    /// Refuses a permitted request that comes too soon. Release 0.3.0 could not read that refusal.
    pub(crate) fn require_rest(&self, request: &Request, now: Timestamp) -> Result<(), Refusal> {
        if !self.is_upgraded() || self.is_owners_recovery(request) {
            return Ok(());
        }
        let (additions, what) = if let Some(member) = self.recovered_by(request) {
            (self.members[&member].recoveries, Limited::Recoveries)
        } else if let Change::OpenDeviceLink(_) = request.change()
            && let Some(member) = self.member_of(request.signer())
        {
            (self.members[&member].device_links, Limited::DeviceLinks)
        } else {
            return Ok(());
        };
        if additions.is_exhausted(now) {
            return Err(Refusal::TooOften(what));
        }
        Ok(())
    }

    /// The member whose recovery link a request uses or replaces.
    fn recovered_by(&self, request: &Request) -> Option<MemberId> {
        let key = match request.change() {
            Change::ReplaceRecovery(_) => link_key(request.signer()),
            _ => request.link()?,
        };
        let link = self.links.get(&key)?;
        (link.kind == LinkKind::Recovery).then_some(link.maker)
    }
}
