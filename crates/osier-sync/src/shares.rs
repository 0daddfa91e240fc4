//! Shares one kind of a server's places among spaces, and a space's among its members (`SES-34`).
//!
//! While places are free, anybody takes as many as it needs. Once they are not, a request displaces a session of whoever
//! has the most. A fixed quota would either leave places unused, or let a few slow readers hold all of them.

use std::collections::BTreeMap;

use osier_core::{Instant, MemberId, NodeId, TopicId};

use crate::{input::SessionKey, limit::DISPLACED_AFTER};

/// On whose share a session counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Holder {
    pub(crate) tenant: Tenant,
    pub(crate) member: MemberId,
}

/// The topics that have one share together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Tenant {
    ClosedSpace(TopicId),
    /// The ticket of any other topic names no space, but the topics of an open space have one owner.
    Owner(NodeId),
}

#[derive(Debug, Default)]
pub(crate) struct Shares {
    tenants: BTreeMap<Tenant, TenantShare>,
    holders: BTreeMap<SessionKey, Holder>,
}

#[derive(Debug, Default)]
struct TenantShare {
    count: usize,
    /// When each session began. Later ones have greater keys.
    members: BTreeMap<MemberId, BTreeMap<SessionKey, Instant>>,
}

impl Shares {
    pub(crate) fn taken(&self) -> usize {
        self.holders.len()
    }

    pub(crate) fn take(&mut self, key: SessionKey, holder: Holder, now: Instant) {
        let share = self.tenants.entry(holder.tenant).or_default();
        share.count += 1;
        share
            .members
            .entry(holder.member)
            .or_default()
            .insert(key, now);
        self.holders.insert(key, holder);
    }

    pub(crate) fn release(&mut self, key: SessionKey) {
        let Some(Holder { tenant, member }) = self.holders.remove(&key) else {
            return;
        };
        let share = self.tenants.get_mut(&tenant).expect("it has a session");
        let sessions = share.members.get_mut(&member).expect("it has a session");
        sessions.remove(&key);
        share.count -= 1;
        if sessions.is_empty() {
            share.members.remove(&member);
        }
        if share.count == 0 {
            self.tenants.remove(&tenant);
        }
    }

    /// The session that has to make room for a request. Its holder is left with at least as many as the asker, so the two
    /// do not take turns.
    pub(crate) fn displaced_by(&self, asker: Holder, now: Instant) -> Option<SessionKey> {
        let own = self.tenants.get(&asker.tenant);
        let largest = self.tenants.values().max_by_key(|share| share.count)?;
        if largest.count > own.map_or(0, |own| own.count) + 1
            && let Some(key) = largest.spare_session(0, now)
        {
            return Some(key);
        }
        let own = own?;
        let held = own.members.get(&asker.member).map_or(0, BTreeMap::len);
        own.spare_session(held + 1, now)
    }
}

impl TenantShare {
    /// A session of the member with the most, if that has more than `kept`. The oldest is spared if it can be, so that
    /// a slow reader finishes something.
    fn spare_session(&self, kept: usize, now: Instant) -> Option<SessionKey> {
        let candidates = self.members.values().filter_map(|sessions| {
            let mut newest_first = sessions.iter().rev();
            let (key, _) = newest_first.find(|(_, began)| began.after(DISPLACED_AFTER) <= now)?;
            Some((sessions.len(), *key))
        });
        let (count, key) = candidates.max()?;
        (count > kept).then_some(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{at, node};

    fn holder(space: u64, member: u8) -> Holder {
        Holder {
            tenant: Tenant::Owner(node(space)),
            member: MemberId::from_bytes([member; 32]),
        }
    }

    /// Session `n` belongs to `holders[n]`.
    fn shares(holders: &[Holder]) -> Shares {
        let mut shares = Shares::default();
        for (key, holder) in (0..).zip(holders) {
            shares.take(SessionKey(key), *holder, at(0));
        }
        shares
    }

    #[test]
    fn the_largest_member_of_the_largest_space_makes_room() {
        let (hog, neighbour, other) = (holder(1, 1), holder(1, 2), holder(2, 1));
        let shares = shares(&[hog, hog, hog, neighbour, other]);
        let later = at(0).after(DISPLACED_AFTER);
        for asker in [neighbour, other, holder(1, 3), holder(3, 1)] {
            assert_eq!(shares.displaced_by(asker, later), Some(SessionKey(2)));
            assert_eq!(shares.displaced_by(asker, at(0)), None);
        }
        assert_eq!(shares.displaced_by(hog, later), None);
    }

    #[test]
    fn a_crowd_makes_room_for_another_space_and_not_for_its_own() {
        let mut shares = shares(&[holder(1, 1), holder(1, 2)]);
        let later = at(0).after(DISPLACED_AFTER);
        assert_eq!(shares.displaced_by(holder(1, 3), later), None);
        assert_eq!(
            shares.displaced_by(holder(2, 1), later),
            Some(SessionKey(1))
        );
        shares.release(SessionKey(1));
        assert_eq!(shares.displaced_by(holder(2, 1), later), None);
        shares.release(SessionKey(0));
        assert!(shares.tenants.is_empty());
    }
}
