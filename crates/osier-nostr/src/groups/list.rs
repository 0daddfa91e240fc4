//! The events that describe a group to clients: kinds 39000 to 39003, and 39005 (`GRP-5`).

use super::{
    D, Groups,
    group::{Flag, Group, Role},
    kind, limit,
    record::Slot,
    tag,
};
use crate::{
    event::{Event, EventDraft},
    filter::Filter,
    kind::EventKind,
    tag::Tag,
    time::Seconds,
};

#[derive(Debug, Default, PartialEq, Eq)]
pub struct ListUpdate {
    pub drafts: Vec<EventDraft>,
    /// A list has to wait for the clock: ask again in a second.
    pub is_partial: bool,
}

impl Groups {
    /// Matches the lists of a group.
    pub fn list_filter(&self, id: &str) -> Filter {
        let kinds = [
            kind::METADATA,
            kind::ADMINS,
            kind::MEMBERS,
            kind::ROLES,
            kind::PINS,
        ];
        let own = Filter::default().with_authors([self.relay()]);
        own.with_kinds(kinds).with_tag(D, [id])
    }

    /// New versions of the lists that are missing from `stored` or differ from the state.
    pub fn update_lists(&self, id: &str, stored: &[Event], now: Seconds) -> ListUpdate {
        let lists = self.read().groups.get(id).map_or_default(lists);
        let mut update = ListUpdate::default();
        for (kind, mut tags) in lists {
            tags.insert(0, tag("d", &[id]));
            let created_at = match stored.iter().find(|event| event.kind() == kind) {
                Some(old) if old.tags() == tags => continue,
                Some(old) => now.max(old.created_at().after(1)),
                None => now,
            };
            if created_at > now.after(limit::LIST_LEAD_S) {
                update.is_partial = true;
                continue;
            }
            let content = String::new();
            update.drafts.push(EventDraft {
                created_at,
                kind,
                tags,
                content,
            });
        }
        update
    }
}

fn lists(group: &Group) -> Vec<(EventKind, Vec<Tag>)> {
    if group.is_deleted() {
        return Vec::new();
    }
    let Some(mut metadata) = group.metadata() else {
        return Vec::new();
    };
    // 0xchat takes a group for private and closed unless it finds these.
    for (flag, opposite) in [(Flag::Private, "public"), (Flag::Closed, "open")] {
        if !group.is(flag) {
            metadata.push(tag(opposite, &[]));
        }
    }
    let admins = group.members().filter(|(_, role)| *role > Role::Member);
    let admins = admins.map(|(key, role)| tag("p", &[&key.to_string(), role.as_ref()]));
    let members = group
        .members()
        .map(|(key, _)| tag("p", &[&key.to_string()]));
    let roles = ROLES.map(|(role, rights)| tag("role", &[role.as_ref(), rights]));
    let mut lists = vec![
        (kind::METADATA, metadata),
        (kind::ADMINS, admins.take(limit::LISTED_KEYS_MAX).collect()),
        (
            kind::MEMBERS,
            members.take(limit::LISTED_KEYS_MAX).collect(),
        ),
        (kind::ROLES, roles.into()),
    ];
    lists.extend(
        group
            .value(&Slot::Pins)
            .map(|pins| (kind::PINS, pins.to_vec())),
    );
    lists
}

const ROLES: [(Role, &str); 2] = [
    (
        Role::Admin,
        "Manages the group, its members and their roles",
    ),
    (
        Role::Moderator,
        "Deletes and pins messages, and removes members who have no role",
    ),
];
