//! How a write of a value beats those that its writer has seen, whatever the clocks (`VAL-15`).
//!
//! Among one device's values the sequence number decides. Between devices the date does, so a new value is dated after
//! the others for its key. Below its floor, a cache has only those of its saved screen, although a view may have shown more. So
//! the floor stands in for them, up to the time of the archive that has set it.

use osier_core::{Coverage, NodeId, OrderKey, SubjectId, Timestamp};
use osier_session::{LatestValues, Mark, Members, Subjects, View, ViewError, screen_saved_at};

use crate::{limit::CLOCK_CORRECTION_MAX, timeline::horizon};

/// Anybody can raise a floor with a wrong date. This leaves later dates for the member's other devices.
const FLOOR_FOLLOWED_MAX: Timestamp = Timestamp::from_millis(OrderKey::TIME_MAX.as_millis() / 2);

/// What a node has seen of one subject and key.
#[derive(Debug, Clone)]
pub struct Overwrite {
    subject: SubjectId,
    key: String,
    latest: LatestValues,
    /// The store lacks the values before this date.
    floor: Option<Timestamp>,
    /// A floor beyond this comes from somebody's wrong clock.
    saved_at: Option<Timestamp>,
}

impl Overwrite {
    /// Blocks on the disk.
    pub fn read(
        view: &dyn View,
        subject: SubjectId,
        key: &str,
        wall: Timestamp,
    ) -> Result<Self, ViewError> {
        let horizon = horizon(wall, osier_core::Duration::default()).time();
        let floor = match view.summary().coverage {
            Coverage::Complete => None,
            Coverage::From { floor } => Some(floor.time.min(FLOOR_FOLLOWED_MAX)),
        };
        Ok(Self {
            subject,
            floor,
            saved_at: screen_saved_at(view)?,
            key: key.to_owned(),
            latest: LatestValues::read(view, (subject, key), horizon)?,
        })
    }

    /// Whether the floor would date the write far ahead. Either this node's clock is wrong, or a writer's.
    pub fn has_implausible_floor(&self, wall: Timestamp) -> bool {
        self.floor > Some(latest_plausible(wall))
    }

    /// An open view has proven the values of this node's member, so no floor need stand in for them.
    pub const fn rely_on_view(&mut self) {
        self.floor = None;
    }

    /// Adds what an open view has fetched, and the store may lack.
    pub(crate) fn add_fetched(&mut self, subjects: &Subjects) {
        let sets = subjects.sets.get(&self.subject).into_iter();
        for value in sets.flat_map(|set| set.slots.values()) {
            let mark = Mark::of(value.entry());
            if mark.time() >= self.latest.from && value.has_key(&self.key) {
                self.latest.marks.push(mark);
            }
        }
    }

    /// `None` if there is no later date than that of another device of this member.
    pub(crate) fn earliest_date(
        &self,
        members: &dyn Members,
        me: NodeId,
        wall: Timestamp,
    ) -> Option<Timestamp> {
        let mut earliest = self.latest.from;
        if let Some(floor) = self.floor
            && (members.has_other_devices(me) || !self.has_implausible_floor(wall))
        {
            earliest = earliest.max(self.saved_at.map_or(floor, |time| time.min(floor)));
        }
        for mark in self.latest.marks.iter().filter(|mark| mark.author() != me) {
            if mark.time() <= latest_plausible(wall) || members.are_one_member(mark.author(), me) {
                let after_ms = mark.time().as_millis().saturating_add(1);
                earliest = earliest.max(Timestamp::from_millis(after_ms));
            }
        }
        (earliest <= OrderKey::TIME_MAX).then_some(earliest)
    }
}

/// All members have the key of their name, for example. One absurd date must not spread to all of those.
fn latest_plausible(wall: Timestamp) -> Timestamp {
    let lead_ms = CLOCK_CORRECTION_MAX.as_millis();
    Timestamp::from_millis(wall.as_millis().saturating_add(lead_ms))
}

#[cfg(test)]
mod tests {
    use osier_core::{
        Entry, MemberId, Verified,
        testing::{Chain, secret, topic},
    };
    use osier_session::{LinkedDevices, Source, testing::MemorySource};

    use super::*;

    const NOW_MS: u64 = 1_000_000_000;
    const HOUR_MS: u64 = 3_600_000;
    const PHONE: u64 = 2;
    const STRANGER: u64 = 3;

    /// For a write of node 1, whose member also has `PHONE`.
    fn earliest_ms(stored: &[Verified<Entry>]) -> Option<u64> {
        let me = secret(1).node_id();
        let members = LinkedDevices(
            [(
                secret(PHONE).node_id(),
                MemberId::from_bytes(*me.as_bytes()),
            )]
            .into(),
        );
        let view = MemorySource::with(1, stored).view(topic()).unwrap();
        let wall = Timestamp::from_millis(NOW_MS);
        let overwrite = Overwrite::read(&*view, SubjectId::of_name("todo"), "milk", wall).unwrap();
        overwrite
            .earliest_date(&members, me, wall)
            .map(Timestamp::as_millis)
    }

    /// `VAL-15`.
    #[test]
    fn a_value_follows_its_members_at_any_date_and_others_within_a_day() {
        for (author, key, ahead_ms, is_followed) in [
            (STRANGER, "milk", 2 * HOUR_MS, true),
            (STRANGER, "milk", 27 * HOUR_MS, false),
            (STRANGER, "eggs", 2 * HOUR_MS, false),
            (PHONE, "milk", 10_000 * HOUR_MS, true),
            (1, "milk", 2 * HOUR_MS, false),
        ] {
            let value = Chain::new(author)
                .at(NOW_MS + ahead_ms)
                .set("todo", key, Some("done"));
            let after_ms = value.header().time().as_millis() + 1;
            // The crowd makes it search the subject instead of the future.
            for crowd in [0, 100] {
                let mut stored = vec![value.clone()];
                stored.extend((0..crowd).map(|n| Chain::new(100 + n).at(2 * NOW_MS).next(b"text")));
                assert_eq!(
                    earliest_ms(&stored),
                    Some(if is_followed { after_ms } else { 0 })
                );
            }
        }
    }
}
