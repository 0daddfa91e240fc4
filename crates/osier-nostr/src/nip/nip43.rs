//! NIP-43, members and invites: <https://github.com/nostr-protocol/nips/blob/master/43.md>.
//!
//! The relay's own add and remove events are the only record of membership, and an invite code
//! proves itself. Nodes that share the relay's key therefore need no other state (`ACC-2`).

use std::collections::{BTreeMap, BTreeSet};

use data_encoding::HEXLOWER;
use subtle::ConstantTimeEq;

use crate::{
    event::{Event, EventDraft, EventKey},
    filter::Filter,
    key::PublicKey,
    kind::EventKind,
    limit,
    moderation::Lists,
    reason::{Prefix, Reason},
    tag::{Letter, Tag},
    time::Seconds,
};

pub const ADD: EventKind = EventKind::new(8_000);
pub const REMOVE: EventKind = EventKind::new(8_001);
pub const LIST: EventKind = EventKind::new(13_534);
pub const JOIN: EventKind = EventKind::new(28_934);
pub const INVITE: EventKind = EventKind::new(28_935);
pub const LEAVE: EventKind = EventKind::new(28_936);

/// Application data (NIP-78). With [`REVOKED`] as its `t` tag, the relay's record of a revoked invite.
const RECORD: EventKind = EventKind::new(30_078);
const REVOKED: &str = "osier/invite-revoked";
const T: Letter = Letter::new(b't').expect("a letter");

/// Matches the relay's events that make up the [`Roster`].
pub fn roster_filters(relay: PublicKey) -> [Filter; 2] {
    let own = Filter::default().with_authors([relay]);
    [
        own.clone().with_kinds([ADD, REMOVE]),
        own.with_kinds([RECORD]).with_tag(T, [REVOKED]),
    ]
}

/// The members, from the relay's events in any order.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Roster {
    /// The greatest wins: the later change, or the removal within one second.
    changes: BTreeMap<PublicKey, (Seconds, EventKind)>,
    /// The keys that joined with each invite.
    redeemed: BTreeMap<String, BTreeSet<PublicKey>>,
    revoked: BTreeSet<String>,
}

impl Roster {
    /// Takes an event that matches one of the [`roster_filters`].
    pub fn record(&mut self, event: &Event) {
        if event.kind() == RECORD {
            return self
                .revoked
                .extend(event.values("invite").map(str::to_owned));
        }
        let change = (event.created_at(), event.kind());
        for key in event.values("p").filter_map(PublicKey::from_hex) {
            let latest = self.changes.entry(key).or_insert(change);
            *latest = change.max(*latest);
            for id in event.values("invite") {
                self.redeemed.entry(id.to_owned()).or_default().insert(key);
            }
        }
    }

    pub fn contains(&self, key: &PublicKey) -> bool {
        self.changes.get(key).is_some_and(|(_, kind)| *kind == ADD)
    }

    pub fn members(&self) -> impl Iterator<Item = PublicKey> {
        self.changes
            .keys()
            .copied()
            .filter(|key| self.contains(key))
    }

    pub fn is_revoked(&self, invite: &Invite) -> bool {
        self.revoked.contains(&invite.id())
    }

    /// Whether `key` may use an invite (`ACC-204`). A removed member cannot return with an earlier
    /// one.
    pub fn can_redeem(&self, invite: &Invite, key: &PublicKey, uses_max: usize) -> bool {
        let keys = self.redeemed.get(&invite.id());
        keys.is_none_or(|keys| keys.len() < uses_max && !keys.contains(key))
            && self
                .changes
                .get(key)
                .is_none_or(|(at, _)| *at <= invite.issued_at)
    }

    /// An [`ADD`] or [`REMOVE`] event that outranks all known changes of `key`.
    pub fn change(
        &self,
        kind: EventKind,
        key: PublicKey,
        invite: Option<&Invite>,
        now: Seconds,
    ) -> EventDraft {
        let at = self
            .changes
            .get(&key)
            .map_or(now, |(last, _)| now.max(last.after(1)));
        let invite = invite.map(|invite| ("invite", invite.id()));
        protected(kind, at, [("p", key.to_string())].into_iter().chain(invite))
    }

    /// The event that brings the `published` member list up to date, if it is not. The list follows who
    /// has access, so it has the keys that moderators have allowed and lacks those that they have banned.
    ///
    /// No version can replace one that a wrong clock has dated far ahead (`NOS-208`), so that one is deleted.
    pub fn list_update(
        &self,
        lists: &Lists,
        published: Option<&Event>,
        now: Seconds,
    ) -> Option<EventDraft> {
        let at = published.map_or(now, |published| now.max(published.created_at().after(1)));
        let members = self.members().filter(|key| !lists.bans_key(key));
        let members: BTreeSet<PublicKey> = members.chain(lists.allowed_keys()).collect();
        // Without any change, this node has probably not synced yet.
        let has_news = !self.changes.is_empty() || *lists != Lists::default();
        let listed = members.iter().take(limit::MEMBER_LIST_MAX);
        let list = protected(LIST, at, listed.map(|key| ("member", key.to_string())));
        let is_due = published.map_or(!members.is_empty(), |published| {
            published.tags() != list.tags
        });
        let draft = match published {
            Some(published) if at > now.after(limit::POSTDATED_AFTER_S_MIN) => protected(
                EventKind::DELETION,
                now,
                [("e", published.id().to_string())],
            ),
            _ => list,
        };
        (has_news && is_due).then_some(draft)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Invite {
    pub issued_at: Seconds,
    pub nonce: [u8; 8],
    /// The key that asked for it. The invite is valid only while that may invite.
    pub sponsor: Option<PublicKey>,
}

impl Invite {
    /// Returns the invite if `key` made this code.
    pub fn verify(code: &str, key: &EventKey) -> Option<Self> {
        let bytes = HEXLOWER.decode(code.as_bytes()).ok()?;
        let (nonce, rest) = bytes.split_first_chunk()?;
        let (time, rest) = rest.split_first_chunk()?;
        let invite = Self {
            issued_at: Seconds::new(u64::from_be_bytes(*time))?,
            nonce: *nonce,
            sponsor: rest.first_chunk().copied().map(PublicKey::from_bytes),
        };
        bool::from(invite.code(key).as_bytes().ct_eq(code.as_bytes())).then_some(invite)
    }

    /// The code that a user enters to join (`ACC-203`).
    pub fn code(&self, key: &EventKey) -> String {
        let mut bytes = [self.nonce, self.issued_at.get().to_be_bytes()].concat();
        bytes.extend(self.sponsor.iter().flat_map(PublicKey::as_bytes));
        let mac = key.mac("osier nip43 invite v1", &bytes);
        bytes.extend(mac.iter().take(12));
        HEXLOWER.encode(&bytes)
    }

    /// The answer to a client that asks for an invite.
    pub fn event(&self, key: &EventKey) -> Event {
        protected(INVITE, self.issued_at, [("claim", self.code(key))]).sign(key)
    }

    /// The record that makes the invite invalid on every node (`ACC-205`).
    pub fn revocation(&self, now: Seconds) -> EventDraft {
        let address = format!("{REVOKED}/{}", self.id());
        protected(
            RECORD,
            now,
            [
                ("d", address),
                ("t", REVOKED.to_owned()),
                ("invite", self.id()),
            ],
        )
    }

    /// Names the invite in public without revealing its code.
    fn id(&self) -> String {
        HEXLOWER.encode(&self.nonce)
    }
}

/// Whether a request is for an invite and nothing else.
pub fn asks_for_invite(filters: &[Filter]) -> bool {
    filters
        .iter()
        .all(|filter| filter.kinds() == Some(&[INVITE]))
}

/// Refuses a join or leave request that is too large or may be a replay (`ACC-206`).
pub fn check_request(event: &Event, now: Seconds) -> Result<(), Reason> {
    let sentence = if event.created_at().distance(now) > limit::AUTH_WINDOW_S {
        "the request must be dated now; check your clock"
    } else if event.json().len() > limit::MEMBER_REQUEST_BYTES_MAX {
        "the request is too large"
    } else {
        return Ok(());
    };
    Err(Reason::new(Prefix::Invalid, sentence))
}

fn protected(
    kind: EventKind,
    created_at: Seconds,
    tags: impl IntoIterator<Item = (&'static str, String)>,
) -> EventDraft {
    let tags = tags
        .into_iter()
        .map(|(name, value)| Tag::new([name, &value]));
    EventDraft {
        created_at,
        kind,
        tags: [Tag::new(["-"])]
            .into_iter()
            .chain(tags)
            .flatten()
            .collect(),
        content: String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{self, key, pubkey};

    /// ACC-2: nodes agree after a partition, and a removal wins a tie.
    #[test]
    fn the_roster_does_not_depend_on_arrival_order() {
        let changes = [
            (1, 5, ADD),
            (1, 5, REMOVE),
            (2, 5, REMOVE),
            (2, 6, ADD),
            (3, 1, ADD),
        ];
        let events = changes.map(|(n, at, kind)| {
            testing::event(9, at, kind.get(), &[&["p", &pubkey(n).to_string()]], "")
        });
        for first in 0..events.len() {
            let mut roster = Roster::default();
            for event in events.iter().cycle().skip(first).take(events.len()) {
                roster.record(event);
            }
            assert_eq!(
                [1, 2, 3].map(|n| roster.contains(&pubkey(n))),
                [false, true, true]
            );
            let list = roster
                .list_update(&Lists::default(), None, Seconds::ZERO)
                .unwrap()
                .sign(&key(9));
            assert_eq!(
                roster.list_update(&Lists::default(), Some(&list), Seconds::ZERO),
                None
            );
            // Our clock is behind that of the removal.
            roster.record(
                &roster
                    .change(ADD, pubkey(1), None, Seconds::ZERO)
                    .sign(&key(9)),
            );
            assert!(roster.contains(&pubkey(1)));
        }
    }

    /// ACC-203.
    #[test]
    fn altered_and_foreign_codes_are_invalid() {
        let invite = Invite {
            issued_at: Seconds::ZERO.after(7),
            nonce: [3; 8],
            sponsor: Some(pubkey(3)),
        };
        let own = key(1);
        let other = key(2);
        let code = invite.code(&own);
        assert_eq!(Invite::verify(&code, &own), Some(invite));
        assert_eq!(Invite::verify(&code, &other), None);
        for (at, digit) in code.char_indices() {
            let mut altered = code.clone();
            altered.replace_range(at..=at, if digit == '0' { "1" } else { "0" });
            assert_eq!(Invite::verify(&altered, &own), None);
            assert_eq!(Invite::verify(code.split_at(at).0, &own), None);
        }
    }
}
