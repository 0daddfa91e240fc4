//! Who may read a group's events (`GRP-4`).

use std::collections::BTreeSet;

use super::{
    D, Groups, H,
    group::{Flag, Group, Role},
    group_of, has_code, is_request, kind, limit,
    record::{self, Slot},
    reposted_groups,
};
use crate::{
    event::Event,
    filter::{Filter, TagCondition},
    key::PublicKey,
    kind::EventKind,
    reason::{Prefix, Reason},
    tag::Letter,
};

type Keys = BTreeSet<PublicKey>;

impl Groups {
    /// Whether a client that authenticated these keys may see a group event.
    pub(crate) fn shows(&self, event: &Event, keys: &Keys) -> bool {
        if keys.contains(&self.relay()) {
            return true;
        }
        let kind = event.kind();
        // Records list members and invites, so they are for the relay alone. A list that another
        // key has signed could pass itself off as the group's description.
        if record::is_any_record(event)
            || self.is_record(event)
            || (kind::is_list(kind) && event.pubkey() != self.relay())
        {
            return false;
        }
        let state = self.read();
        // An unknown group may be a private one whose records are still to sync.
        let Some(group) = group_of(event).and_then(|id| state.groups.get(id)) else {
            return false;
        };
        // Clients take a stored request for one that has taken effect. A node without groups stores
        // requests without deciding them.
        if is_request(event) && event.pubkey() != self.relay() && !was_accepted(group, event) {
            return false;
        }
        // Outsiders may see their own requests, and the events that add or remove them.
        let is_own = match kind {
            kind::PUT_USER | kind::REMOVE_USER => event.values("p").any(|hex| has(keys, hex)),
            kind::JOIN | kind::LEAVE => keys.contains(&event.pubkey()),
            _ => false,
        };
        let exists = !group.is_deleted() || kind == kind::DELETE_GROUP;
        // Whatever carries an invite code has the readers of an invite.
        let has_secret = is_request(event) && has_code(event);
        let read_as = if has_secret {
            kind::CREATE_INVITE
        } else {
            kind
        };
        let is_own = is_own && (!has_secret || kind == kind::JOIN);
        exists && (is_own || may_read(group, read_as, keys))
    }

    /// Refuses a repost that would carry a private group's message out of it (`GRP-204`).
    pub fn check_repost(&self, event: &Event) -> Result<(), Reason> {
        for id in &reposted_groups(event) {
            let is_private = self
                .read()
                .groups
                .get(id)
                .is_some_and(|group| group.is(Flag::Private));
            if is_private && group_of(event) != Some(id) {
                let sentence = "a message of a private group can only be reposted in that group";
                return Err(Reason::new(Prefix::Blocked, sentence));
            }
        }
        Ok(())
    }

    /// Whether the filter asks only for what these keys may not read (`GRP-209`).
    pub(crate) fn refuses(&self, filter: &Filter, keys: &Keys) -> bool {
        let Some(ids) = named_groups(filter) else {
            return false;
        };
        if keys.contains(&self.relay()) || filter.matches_nothing() || asks_for_own(filter, keys) {
            return false;
        }
        let kinds = filter.kinds().unwrap_or(&[EventKind::TEXT]);
        let is_shut = |group: &Group| !readable(group, kinds, keys).any(|is_readable| is_readable);
        let state = self.read();
        ids.iter()
            .all(|id| state.groups.get(id).is_some_and(is_shut))
    }

    /// Whether the filter could match group events that other keys may read.
    pub(crate) fn may_withhold(&self, filter: &Filter, keys: &Keys) -> bool {
        let (Some(ids), Some(kinds)) = (named_groups(filter), filter.kinds()) else {
            // Whatever groups there are: the answer must not tell whether a hidden one exists.
            return true;
        };
        let state = self.read();
        let mut groups = ids.iter().filter_map(|id| state.groups.get(id));
        groups.any(|group| !readable(group, kinds, keys).all(|is_readable| is_readable))
    }
}

/// Without a record, the author's present role has to do.
fn was_accepted(group: &Group, request: &Event) -> bool {
    let author = request.pubkey();
    let had_right = || match request.kind() {
        kind::JOIN | kind::LEAVE => group.value(&Slot::Member(author)).is_some(),
        kind::REMOVE_USER | kind::UPDATE_PINS => group.role(author) >= Some(Role::Moderator),
        _ => group.role(author) == Some(Role::Admin),
    };
    group.accepted.contains(request) || group.may_predate_records(request) && had_right()
}

fn may_read(group: &Group, kind: EventKind, keys: &Keys) -> bool {
    readable(group, &[kind], keys).all(|is_readable| is_readable)
}

/// For each kind, whether the keys may read it.
fn readable(group: &Group, kinds: &[EventKind], keys: &Keys) -> impl Iterator<Item = bool> {
    let role = keys.iter().filter_map(|key| group.role(*key)).max();
    let private = group.is(Flag::Private);
    let hidden = group.is(Flag::Hidden);
    kinds.iter().map(move |kind| match *kind {
        // Both carry invite codes.
        kind::CREATE_INVITE | kind::JOIN => role == Some(Role::Admin),
        _ if role.is_some() => true,
        kind::METADATA | kind::ADMINS | kind::ROLES => !hidden,
        // These reveal members or repeat the metadata.
        kind if kind::is_list(kind) || kind::is_management(kind) => !hidden && !private,
        _ => !private,
    })
}

/// The groups to which a filter is confined, unless checking each would be too much work for a
/// connection's task. Such a filter is served, with every event checked as usual.
pub(super) fn named_groups(filter: &Filter) -> Option<&[Box<str>]> {
    let kinds = filter.kinds().unwrap_or_default();
    let only_lists = !kinds.is_empty() && kinds.iter().all(|kind| kind::is_list(*kind));
    let ids = filter.tag(if only_lists { D } else { H })?.values();
    (ids.len() * kinds.len() <= limit::FILTER_CHECKS_MAX).then_some(ids)
}

/// Whether the filter asks about the client's own membership, which non-members may do.
fn asks_for_own(filter: &Filter, keys: &Keys) -> bool {
    let reaches = |kinds: [EventKind; 2]| kinds.into_iter().any(|kind| filter.reaches(kind));
    let mut named = filter
        .tag(Letter::P)
        .into_iter()
        .flat_map(TagCondition::values);
    let mut authors = filter.authors().into_iter().flatten();
    (reaches([kind::PUT_USER, kind::REMOVE_USER]) && named.any(|hex| has(keys, hex)))
        || (reaches([kind::JOIN, kind::LEAVE]) && authors.any(|key| keys.contains(key)))
}

fn has(keys: &Keys, hex: &str) -> bool {
    PublicKey::from_hex(hex).is_some_and(|key| keys.contains(&key))
}
