//! How a write of a value beats those that its writer has seen, whatever the clocks (`VAL-15`).
//!
//! Among one device's values the sequence number decides. Between devices the date does, so a new value is dated after
//! the others for its key.

use osier_core::{NodeId, OrderKey, SubjectId, Timestamp};
use osier_session::{LatestValues, Mark, Members, Subjects, View, ViewError};

use crate::{limit::CLOCK_CORRECTION_MAX, timeline::horizon};

/// What a node has seen of one subject and key.
#[derive(Debug, Clone)]
pub struct Overwrite {
    subject: SubjectId,
    key: String,
    latest: LatestValues,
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
        Ok(Self {
            subject,
            key: key.to_owned(),
            latest: LatestValues::read(view, (subject, key), horizon)?,
        })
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
        // All members have the key of their name, for example. One absurd date must not spread to all of those.
        let plausible_ms = wall
            .as_millis()
            .saturating_add(CLOCK_CORRECTION_MAX.as_millis());
        let mut earliest = self.latest.from;
        for mark in self.latest.marks.iter().filter(|mark| mark.author() != me) {
            let time_ms = mark.time().as_millis();
            if time_ms <= plausible_ms || members.are_one_member(mark.author(), me) {
                earliest = earliest.max(Timestamp::from_millis(time_ms.saturating_add(1)));
            }
        }
        (earliest <= OrderKey::TIME_MAX).then_some(earliest)
    }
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
