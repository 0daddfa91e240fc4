//! NIP-17, NIP-59 and NIP-04, who may see direct messages and gift wraps:
//! <https://github.com/nostr-protocol/nips/blob/master/17.md>,
//! <https://github.com/nostr-protocol/nips/blob/master/59.md>,
//! <https://github.com/nostr-protocol/nips/blob/master/04.md>.
//!
//! The gate also applies the read rules of [`crate::groups`]. Refusals and hints depend only on the
//! filter, the client's keys and its memberships, so they reveal no stored message (`NOS-210`).

use std::{
    collections::BTreeSet,
    mem::take,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use crate::{
    event::Event,
    filter::Filter,
    groups::{self, Groups, HeldBack, HostedElsewhere},
    key::PublicKey,
    kind::EventKind,
    moderation::Lists,
    reason::{Prefix, Reason},
    tag::Letter,
};

/// The events that not every client may see.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Gate {
    /// Shown only to their signer and recipients.
    kinds: Arc<BTreeSet<EventKind>>,
    groups: Option<Groups>,
    withholding: Withholding,
}

/// Why events are hidden whoever asks. Clones share it.
#[derive(Debug, Clone, Default)]
struct Withholding {
    /// Set while the node may lack records that hide events (`NOS-260`).
    lacks_records: Arc<AtomicBool>,
    held_back: HeldBack,
    /// Unused while groups are on.
    elsewhere: HostedElsewhere,
}

/// It is state, and no part of the settings that are compared.
impl PartialEq for Withholding {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Withholding {}

impl Default for Gate {
    /// Direct messages of NIP-04 and both kinds of gift wrap.
    fn default() -> Self {
        let kinds = [
            EventKind::DIRECT_MESSAGE,
            EventKind::GIFT_WRAP,
            EventKind::EPHEMERAL_GIFT_WRAP,
        ];
        Self::of(kinds.into())
    }
}

impl Gate {
    /// Gates nothing, for a relay that trusts all its clients.
    pub fn open() -> Self {
        Self::of(BTreeSet::new())
    }

    /// Whether a kind may be gated. The relay has to find the others by their tags.
    pub const fn may_cover(kind: EventKind) -> bool {
        !matches!(kind.get(), 5 | 6 | 16 | 62 | 1_984 | 8_000 | 8_001 | 9_000..=9_030 | 13_534 | 39_000..=39_009)
    }

    pub fn of(kinds: BTreeSet<EventKind>) -> Self {
        Self {
            kinds: Arc::new(kinds),
            groups: None,
            withholding: Withholding::default(),
        }
    }

    #[must_use]
    pub fn with_groups(mut self, groups: Groups) -> Self {
        self.groups = Some(groups);
        self
    }

    pub fn groups(&self) -> Option<&Groups> {
        self.groups.as_ref()
    }

    pub fn hosted_elsewhere(&self) -> &HostedElsewhere {
        &self.withholding.elsewhere
    }

    pub fn held_back(&self) -> &HeldBack {
        &self.withholding.held_back
    }

    /// Refuses a client's event that would carry a group's message out of it, or that bypasses its rules.
    pub fn check_write(&self, event: &Event) -> Result<(), Reason> {
        match &self.groups {
            Some(groups) => groups.check_repost(event),
            None => self.hosted_elsewhere().check_write(event),
        }
    }

    /// Whether the event names a group that this relay hosts. With groups off, any group may be one.
    pub fn is_in_hosted_group(&self, event: &Event) -> bool {
        match &self.groups {
            Some(groups) => groups.hosts(event),
            None => self.hosted_elsewhere().is_known() && groups::is_group_event(event),
        }
    }

    /// Applies a stored event to the rules for reading groups.
    pub fn observe(&self, event: &Event) {
        match &self.groups {
            Some(groups) => groups.observe(event),
            None => self.hosted_elsewhere().observe(event),
        }
    }

    /// Whether the filter could match group events that no client is shown for now (`NOS-61`).
    pub fn may_hide(&self, filter: &Filter) -> bool {
        if !self.held_back().is_empty() {
            return true;
        }
        match &self.groups {
            Some(groups) => groups.may_hide(filter),
            None => self.hosted_elsewhere().may_hide(filter),
        }
    }

    /// While set, clients see no group events, whether groups are on or off, and the index withholds what
    /// it cannot judge.
    pub fn set_lacks_records(&self, lacks: bool) {
        self.withholding
            .lacks_records
            .store(lacks, Ordering::SeqCst);
    }

    pub fn lacks_records(&self) -> bool {
        self.withholding.lacks_records.load(Ordering::SeqCst)
    }

    /// Whether groups are on and the event is subject to their rules.
    pub fn is_group_event(&self, event: &Event) -> bool {
        self.groups.is_some() && groups::is_group_event(event)
    }

    /// Whether the index keeps an event with those of groups. Their records have a kind of app data (`GRP-1`).
    pub fn files_under_group(&self, event: &Event) -> bool {
        self.is_group_event(event)
            && (!self.covers(event.kind()) || APP_DATA.contains(&event.kind()))
    }

    pub fn covers(&self, kind: EventKind) -> bool {
        self.kinds.contains(&kind)
    }

    pub fn kinds(&self) -> impl Iterator<Item = EventKind> + '_ {
        self.kinds.iter().copied()
    }
}

/// The kinds of NIP-78, in which applications keep a user's own data.
pub const APP_DATA: [EventKind; 2] = [EventKind::new(78), EventKind::new(30_078)];

/// The keys that may see a gated event: its signer, and unless it is app data, those in its `p` tags (`NOS-209`).
pub fn involved(event: &Event) -> impl Iterator<Item = PublicKey> {
    let named = event
        .values("p")
        .filter(|_| !APP_DATA.contains(&event.kind()));
    std::iter::once(event.pubkey()).chain(named.filter_map(PublicKey::from_hex))
}

/// A client's authenticated keys, and the gate that applies to it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Viewer {
    gate: Gate,
    keys: BTreeSet<PublicKey>,
    /// Authenticated too, but without any right for as long as the ban lasts (`MOD-4`).
    banned: BTreeSet<PublicKey>,
    lists: Option<Arc<Lists>>,
    /// Whether the keys give no rights in groups.
    is_outside_groups: bool,
    /// Whether it is the node itself, or its operator, who can read the log anyway.
    is_local: bool,
}

/// Whether a viewer may use a filter. Ordered by severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Access {
    /// Visible matches are served.
    Served,
    /// Every kind in the filter is gated, and no key is authenticated.
    AuthRequired,
    /// The filter is confined to what only members of groups read, and no key is authenticated.
    GroupAuthRequired,
    /// The filter only matches other people's gated events.
    Restricted,
    /// The filter is confined to groups in which the keys lack the role to read it.
    GroupRestricted,
}

impl Viewer {
    /// An unauthenticated viewer.
    pub fn new(gate: Gate) -> Self {
        Self {
            gate,
            keys: BTreeSet::new(),
            banned: BTreeSet::new(),
            lists: None,
            is_outside_groups: false,
            is_local: false,
        }
    }

    /// Also sees the groups that other nodes host (`GRP-213`).
    #[must_use]
    pub fn local(mut self) -> Self {
        self.is_local = true;
        self
    }

    /// Sees of groups only what an anonymous client does, whatever its keys.
    #[must_use]
    pub fn outside_groups(mut self) -> Self {
        self.is_outside_groups = true;
        self
    }

    pub fn authenticate(&mut self, key: PublicKey) {
        if self
            .lists
            .as_ref()
            .is_some_and(|lists| lists.bans_key(&key))
        {
            self.banned.insert(key);
        } else {
            self.keys.insert(key);
        }
    }

    /// Applies the bans to present and future keys.
    pub fn set_lists(&mut self, lists: Arc<Lists>) {
        self.lists = Some(lists);
        for key in take(&mut self.keys)
            .into_iter()
            .chain(take(&mut self.banned))
        {
            self.authenticate(key);
        }
    }

    /// The authenticated keys that are not banned.
    pub fn keys(&self) -> &BTreeSet<PublicKey> {
        &self.keys
    }

    /// All authenticated keys, banned or not.
    pub fn authenticated(&self) -> impl Iterator<Item = &PublicKey> {
        self.keys.iter().chain(&self.banned)
    }

    /// Only such a client is asked for `AUTH`. With a banned key it would go in circles.
    pub fn is_anonymous(&self) -> bool {
        self.authenticated().next().is_none()
    }

    /// Whether an event that the index does not list as gated may be hidden all the same.
    pub fn checks_every_event(&self) -> bool {
        let gate = &self.gate;
        if gate.lacks_records() {
            return true;
        }
        // With groups on, the index lists their events as gated.
        let is_guarded = gate.groups().is_none() && !self.is_local;
        is_guarded && (!gate.held_back().is_empty() || gate.hosted_elsewhere().is_possible())
    }

    /// Whether any gated event could be visible.
    pub fn may_see_gated(&self) -> bool {
        !self.keys.is_empty() || self.gate.groups().is_some()
    }

    /// Whether this viewer may see the event. For a gated kind, one of the keys must have signed it
    /// or be named in a `p` tag (`NOS-209`). In a group, its rules apply too (`GRP-4`).
    pub fn sees(&self, event: &Event) -> bool {
        // Both rules must allow it: being named in a direct message opens no private group.
        if self.gate.covers(event.kind()) && !self.is_involved(event) {
            return false;
        }
        if self.gate.lacks_records() && groups::is_group_event(event) {
            return self
                .gate
                .groups()
                .is_some_and(|groups| self.keys.contains(&groups.relay()));
        }
        // Asked before the groups, which have the missing records by the time that the event is released (`GRP-8`).
        let is_held_back = self.gate.held_back().contains(event);
        let Some(groups) = self.gate.groups() else {
            return self.is_local || !is_held_back && !self.gate.hosted_elsewhere().hides(event);
        };
        if !groups::is_group_event(event) {
            return true;
        }
        let keys = if self.is_outside_groups {
            &BTreeSet::new()
        } else {
            &self.keys
        };
        (!is_held_back || keys.contains(&groups.relay())) && groups.shows(event, keys)
    }

    fn is_involved(&self, event: &Event) -> bool {
        if self.keys.is_empty() {
            return false;
        }
        // The relay has to find all that is in a group, to erase it with the group.
        let host = self
            .gate
            .groups()
            .filter(|_| self.gate.files_under_group(event))
            .map(Groups::relay);
        involved(event)
            .chain(host)
            .any(|key| self.keys.contains(&key))
    }

    fn has_key(&self, hex: &str) -> bool {
        PublicKey::from_hex(hex).is_some_and(|key| self.keys.contains(&key))
    }

    /// Decides access without looking at stored events (`NOS-210`).
    pub fn access(&self, filter: &Filter) -> Access {
        let kinds = filter.kinds().unwrap_or_default();
        let purely_gated = !kinds.is_empty() && kinds.iter().all(|kind| self.gate.covers(*kind));
        if !purely_gated {
            self.group_access(filter)
        } else if self.is_anonymous() {
            Access::AuthRequired
        } else if self.keys.is_empty() || self.asks_for_others(filter, kinds) {
            Access::Restricted
        } else {
            Access::Served
        }
    }

    fn group_access(&self, filter: &Filter) -> Access {
        if !self
            .gate
            .groups()
            .is_some_and(|groups| groups.refuses(filter, &self.keys))
        {
            Access::Served
        } else if self.is_anonymous() {
            Access::GroupAuthRequired
        } else {
            Access::GroupRestricted
        }
    }

    /// Whether a filter seems to be meant for gated events, and does not only happen to reach them.
    pub fn seeks_gated(&self, filter: &Filter) -> bool {
        self.may_miss(filter) && (filter.kinds().is_some() || filter.tag(Letter::P).is_some())
    }

    /// Whether the filter could match gated events hidden from this viewer (`NOS-60`).
    pub fn may_miss(&self, filter: &Filter) -> bool {
        let own_authors = filter
            .authors()
            .is_some_and(|authors| authors.iter().all(|key| self.keys.contains(key)));
        let own_named = filter
            .tag(Letter::P)
            .is_some_and(|tag| tag.values().iter().all(|hex| self.has_key(hex)));
        let reaches = self.gate.kinds().any(|kind| filter.reaches(kind));
        let in_groups = self
            .gate
            .groups()
            .is_some_and(|groups| groups.may_withhold(filter, &self.keys));
        (in_groups || (reaches && !own_authors && !own_named)) && !filter.matches_nothing()
    }

    /// Whether the viewer can be neither recipient nor signer of a match. Gift wraps are signed by
    /// throwaway keys.
    fn asks_for_others(&self, filter: &Filter, kinds: &[EventKind]) -> bool {
        let others_sign = filter
            .authors()
            .is_some_and(|authors| !authors.iter().any(|author| self.keys.contains(author)));
        if kinds.iter().all(|kind| APP_DATA.contains(kind)) {
            return others_sign;
        }
        let Some(named) = filter.tag(Letter::P) else {
            return false;
        };
        let wraps = [EventKind::GIFT_WRAP, EventKind::EPHEMERAL_GIFT_WRAP];
        let only_wraps = kinds.iter().all(|kind| wraps.contains(kind));
        !named.values().iter().any(|hex| self.has_key(hex)) && (only_wraps || others_sign)
    }
}

impl Access {
    pub fn refusal(self) -> Option<Reason> {
        match self {
            Self::Served => None,
            Self::AuthRequired => Some(Reason::new(
                Prefix::AuthRequired,
                "only the author and any recipients may read direct messages and other private events",
            )),
            Self::GroupAuthRequired => Some(Reason::new(
                Prefix::AuthRequired,
                "the group shows this to its members only",
            )),
            Self::GroupRestricted => Some(Reason::new(
                Prefix::Restricted,
                "you are not a member of the group, or lack the role to read this",
            )),
            Self::Restricted => Some(Reason::new(
                Prefix::Restricted,
                "these are other people's direct messages or private events",
            )),
        }
    }

    /// Access for a `REQ`, which is refused only if all its filters are (`NOS-210`).
    pub fn of_any(all: impl IntoIterator<Item = Self>) -> Self {
        all.into_iter().min().unwrap_or(Self::Served)
    }

    /// Access for a `COUNT`. One number covers all filters, so any refusal refuses it.
    pub fn of_all(all: impl IntoIterator<Item = Self>) -> Self {
        all.into_iter().max().unwrap_or(Self::Served)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing;

    fn viewer(keys: &[u8]) -> Viewer {
        let mut viewer = Viewer::new(Gate::default());
        for n in keys {
            viewer.authenticate(testing::pubkey(*n));
        }
        viewer
    }

    fn filter(text: &str) -> Filter {
        let named = (1..=3).fold(text.to_owned(), |text, n| {
            text.replace(&format!("${n}"), &testing::pubkey(n).to_string())
        });
        Filter::parse(&named).unwrap()
    }

    /// NOS-209.
    #[test]
    fn gated_events_are_visible_only_to_signer_and_recipients() {
        let wrap = testing::event(1, 1, 1059, &[&["p", &testing::pubkey(2).to_string()]], "");
        assert!(!viewer(&[]).sees(&wrap) && !viewer(&[3]).sees(&wrap));
        assert!(viewer(&[1]).sees(&wrap) && viewer(&[3, 2]).sees(&wrap));
        assert!(viewer(&[]).sees(&testing::note(1, 1, "")));
        assert!(Viewer::new(Gate::open()).sees(&wrap));
    }

    /// NOS-210.
    #[test]
    fn access_depends_only_on_filter_and_keys() {
        for (text, nobody, as_one, may_miss) in [
            ("{}", Access::Served, Access::Served, true),
            (r#"{"kinds":[1]}"#, Access::Served, Access::Served, false),
            (r#"{"kinds":[1,4]}"#, Access::Served, Access::Served, true),
            (
                r#"{"kinds":[1059]}"#,
                Access::AuthRequired,
                Access::Served,
                true,
            ),
            (
                r##"{"kinds":[1059],"#p":["$1"]}"##,
                Access::AuthRequired,
                Access::Served,
                false,
            ),
            (
                r##"{"kinds":[1059],"#p":["$3"]}"##,
                Access::AuthRequired,
                Access::Restricted,
                true,
            ),
            (
                r##"{"kinds":[4],"#p":["$3"]}"##,
                Access::AuthRequired,
                Access::Served,
                true,
            ),
            (
                r##"{"kinds":[4],"#p":["$3"],"authors":["$2"]}"##,
                Access::AuthRequired,
                Access::Restricted,
                true,
            ),
            (
                r#"{"kinds":[4],"authors":["$1"]}"#,
                Access::AuthRequired,
                Access::Served,
                false,
            ),
            (r#"{"kinds":[]}"#, Access::Served, Access::Served, false),
        ] {
            let filter = filter(text);
            assert_eq!(viewer(&[]).access(&filter), nobody, "{text}");
            assert_eq!(viewer(&[1]).access(&filter), as_one, "{text}");
            assert_eq!(viewer(&[1]).may_miss(&filter), may_miss, "{text}");
        }
        let all = [Access::Served, Access::AuthRequired];
        assert_eq!(Access::of_any(all), Access::Served);
        assert_eq!(Access::of_all(all), Access::AuthRequired);
    }
}
