//! Decides on an event that a client sends to a group (`GRP-2`, `GRP-3`).

use std::collections::{BTreeMap, BTreeSet};

use data_encoding::HEXLOWER;
use osier_core::NodeId;

use super::{
    Groups, GroupsState,
    accepted::Acceptance,
    change::Change,
    decider::Term,
    group::{Flag, Group, Role, serial_tag},
    group_of, group_tag, is_request, kind, limit,
    record::{Removal, Slot},
    tag,
};
use crate::{
    event::{Event, EventDraft},
    key::{EventId, PublicKey},
    kind::EventKind,
    reason::{
        Prefix::{self, Blocked, Duplicate, Invalid, RateLimited, Restricted, Unsupported},
        Reason,
    },
    tag::Tag,
    time::Seconds,
};

/// The operator's choices.
#[derive(Debug, Clone, Copy)]
pub struct Policy<'a> {
    /// Who may create groups. Empty allows everyone.
    pub creators: &'a BTreeSet<PublicKey>,
    /// The relay's admins, who may delete any group, message or member, but add nothing.
    pub operators: &'a BTreeSet<PublicKey>,
    /// The maximum age of an event, in seconds.
    pub late_s: u64,
}

/// What the driver has looked up for one event.
#[derive(Debug)]
pub struct Facts {
    /// The node that the event is decided on.
    pub node: NodeId,
    pub now: Seconds,
    /// The stored events among [`Groups::lookups`].
    pub found: Vec<Event>,
    /// One of the [`references`] that no stored id starts with.
    pub unknown_reference: Option<[u8; 4]>,
    /// Whether events of the group are stored. Only needed for its creation.
    pub has_history: bool,
    /// Whether the node is known to hold all records now.
    pub is_complete: bool,
}

impl Facts {
    /// The facts before any lookup.
    pub fn new(node: NodeId, now: Seconds, is_complete: bool) -> Self {
        Self {
            node,
            now,
            found: Vec::new(),
            unknown_reference: None,
            has_history: false,
            is_complete,
        }
    }
}

impl Groups {
    /// The stored events that the decision depends on: the targets of a deletion, or an invite.
    pub fn lookups(&self, event: &Event) -> Vec<EventId> {
        let invite = || {
            let state = self.read();
            let group = state.groups.get(group_of(event)?)?;
            group.invite(&Slot::invite(event)?, event.pubkey())
        };
        match event.kind() {
            _ if check_size(event).is_err() => Vec::new(),
            kind::DELETE_EVENT => event.values("e").filter_map(EventId::from_hex).collect(),
            kind::JOIN => invite().into_iter().collect(),
            _ => Vec::new(),
        }
    }

    /// Whether the deciding node's record of the request has arrived.
    pub fn has_accepted(&self, request: &Event) -> bool {
        let state = self.read();
        let group = group_of(request).and_then(|id| state.groups.get(id));
        group.is_some_and(|group| group.accepted.contains(request))
    }

    /// Whether a stored request must not act again. One that came through a node without groups is
    /// stored, yet has not acted.
    pub fn has_acted(&self, request: &Event) -> bool {
        let state = self.read();
        let group = group_of(request).and_then(|id| state.groups.get(id));
        request.pubkey() == self.relay()
            || group.is_some_and(|group| {
                group.accepted.contains(request) || group.may_predate_records(request)
            })
    }

    /// Accepts or refuses an event. Returns what the relay must sign and store with it, which is
    /// nothing for a message. The state changes once that is [observed](Self::observe).
    pub fn decide(
        &self,
        event: &Event,
        policy: Policy<'_>,
        facts: &Facts,
    ) -> Result<Vec<EventDraft>, Reason> {
        let is_reserved = kind::is_list(event.kind()) || self.is_record(event);
        ensure(
            !is_reserved,
            Blocked,
            "only the relay may publish group lists and records",
        )?;
        let id =
            group_of(event).ok_or_else(|| Reason::new(Invalid, "name one group in an h tag"))?;
        check_size(event)?;
        let is_recent = event.created_at() >= facts.now.before(policy.late_s);
        ensure(is_recent, Invalid, "too old for a group; check your clock")?;

        let state = self.read();
        let created = Group::default();
        // Groups made with a wrong key would be foreign to all other nodes. The key itself adopts one.
        let has_wrong_key = state.groups.is_empty() && !state.foreign.is_empty();
        let group = match state.groups.get(id) {
            None if (has_wrong_key || state.foreign.contains_key(id))
                && event.pubkey() != self.relay() =>
            {
                return Err(Reason::new(Prefix::Error, WRONG_KEY));
            }
            _ if event.kind() == kind::CREATE_GROUP => &created,
            Some(group) => group,
            // The group may exist on another node, so the client is asked to retry.
            None if !facts.is_complete => return Err(Reason::new(Prefix::Error, SYNCING)),
            None => return Err(Reason::new(Invalid, "this relay has no such group")),
        };
        ensure(!group.is_deleted(), Blocked, "the group has been deleted")?;
        let mut request = Request {
            groups: self,
            state: &state,
            policy,
            id,
            group,
            event,
            facts,
            change: Change::new(id, group, facts.node, facts.now),
            drafts: Vec::new(),
        };
        if is_request(event) {
            request.take_turn()?;
            request.run()?;
            request.drafts.push(Acceptance::draft(id, event, facts.now));
            // Nothing has changed yet: a refusal above simply drops the drafts. The state follows
            // only from stored records, so it is the same on every node that has them.
            request.drafts.splice(..0, request.change.into_records());
        } else {
            request.message()?;
        }
        if let Some(prefix) = facts.unknown_reference {
            let sentence = format!(
                "previous event {} is not on this relay",
                HEXLOWER.encode(&prefix)
            );
            return Err(Reason::new(Invalid, &sentence));
        }
        Ok(request.drafts)
    }
}

/// Such a request harms nobody's privacy, and must not be held up.
pub fn only_removes(request: &Event) -> bool {
    matches!(
        request.kind(),
        kind::REMOVE_USER | kind::DELETE_EVENT | kind::LEAVE | EventKind::DELETION
    )
}

/// Refuses a request that is too large to be decided or forwarded.
pub fn check_size(event: &Event) -> Result<(), Reason> {
    let fits = !is_request(event) || event.json().len() <= limit::MANAGEMENT_BYTES_MAX;
    ensure(fits, Invalid, "too large for a moderation event")
}

/// The id prefixes in an event's `previous` tags.
pub fn references(event: &Event) -> Result<Vec<[u8; 4]>, Reason> {
    let tags = event.tags().iter().filter(|tag| tag.name() == "previous");
    let values: Vec<&str> = tags.flat_map(|tag| tag.strings().skip(1)).collect();
    let is_few = values.len() <= limit::REFERENCES_MAX;
    ensure(is_few, Invalid, "too many references to previous events")?;
    let parse = |hex: &str| HEXLOWER.decode(hex.as_bytes()).ok()?.try_into().ok();
    let prefixes: Option<_> = values.into_iter().map(parse).collect();
    prefixes.ok_or_else(|| {
        Reason::new(
            Invalid,
            "a previous tag must hold the first 8 hex digits of event ids",
        )
    })
}

struct Request<'a> {
    groups: &'a Groups,
    state: &'a GroupsState,
    policy: Policy<'a>,
    id: &'a str,
    group: &'a Group,
    event: &'a Event,
    facts: &'a Facts,
    change: Change<'a>,
    /// What is stored besides the change.
    drafts: Vec<EventDraft>,
}

impl Request<'_> {
    /// Checks that this node may decide now, and claims the role if nobody has it (`GRP-7`,
    /// `GRP-210`).
    fn take_turn(&mut self) -> Result<(), Reason> {
        let Some(term) = self.state.term else {
            self.drafts
                .push(Term::after(None, self.facts.node).draft(self.facts.now));
            return ensure(self.facts.is_complete, Prefix::Error, INCOMPLETE);
        };
        let sentence = "another node decides changes to groups now; try again";
        ensure(term.node == self.facts.node, Prefix::Error, sentence)?;
        // A node that lacks records could obey an admin who has been removed. Only removals are
        // allowed then, since they give nobody access.
        ensure(
            self.facts.is_complete || only_removes(self.event),
            Prefix::Error,
            INCOMPLETE,
        )
    }

    fn run(&mut self) -> Result<(), Reason> {
        match self.event.kind() {
            kind::CREATE_GROUP => self.create(),
            kind::JOIN => self.join(),
            kind::LEAVE => self.leave(),
            kind::PUT_USER => self.put_users(),
            kind::REMOVE_USER => self.remove_users(),
            kind::DELETE_EVENT => self.delete_events(),
            kind::CREATE_INVITE => self.create_invite(),
            EventKind::DELETION => self.revoke_invite(),
            kind::EDIT_METADATA => self.edit_metadata(),
            kind::UPDATE_PINS => {
                self.require(Role::Moderator)?;
                let is_pin = |tag: &&Tag| matches!(tag.name(), "e" | "a");
                let pins = self.event.tags().iter().filter(is_pin);
                self.set(Slot::Pins, pins.cloned().collect())
            }
            kind::DELETE_GROUP => {
                self.require(Role::Admin)?;
                self.change.set(Slot::Deleted, Vec::new());
                // Replacing the record takes the name and description off the disk. The flags
                // decide who learns of the deletion.
                self.change
                    .set(Slot::Metadata, self.group.flags().collect());
                Ok(())
            }
            _ => Err(Reason::new(
                Unsupported,
                "NIP-29 has no such moderation action",
            )),
        }
    }

    fn message(&self) -> Result<(), Reason> {
        let kind = self.event.kind();
        let author = Slot::Member(self.event.pubkey());
        // Former members may still delete what they wrote.
        let is_exempt = kind.is_removal() && self.group.value(&author).is_some();
        if self.group.is(Flag::Restricted) && !is_exempt {
            self.require(Role::Member)?;
        }
        let is_supported = kind.is_removal() || self.group.supports(kind);
        ensure(is_supported, Blocked, "the group does not accept this kind")
    }

    /// Decides a request to create a group (`GRP-207`).
    fn create(&mut self) -> Result<(), Reason> {
        let author = self.event.pubkey();
        let groups = &self.state.groups;
        let policy = self.policy;
        // Flotilla sends this before each edit, and goes on if the refusal has the word "already".
        ensure(
            !groups.contains_key(self.id),
            Duplicate,
            "this group already exists",
        )?;
        let is_listed = policy.creators.contains(&author) || author == self.groups.relay();
        let may_create = is_listed || policy.creators.is_empty();
        ensure(
            may_create,
            Restricted,
            "ask the relay's operator to create a group",
        )?;
        let fits = (1..=limit::ID_BYTES_MAX).contains(&self.id.len());
        ensure(fits, Invalid, "the group id is empty or too long")?;
        // The creator gets to read all events under the id, such as an imported private group.
        let may_adopt = !self.facts.has_history || author == self.groups.relay();
        ensure(
            may_adopt,
            Restricted,
            "this id has events; only the relay's key can adopt them",
        )?;
        ensure(
            groups.len() < limit::GROUPS_MAX,
            Blocked,
            "the relay has too many groups",
        )?;

        let tags = [self.event.tags(), &[tag(Flag::Restricted.as_ref(), &[])]].concat();
        self.set(Slot::Metadata, metadata(&tags)?)?;
        self.set_own_role(Some(Role::Admin))
    }

    fn edit_metadata(&mut self) -> Result<(), Reason> {
        self.require(Role::Admin)?;
        let mut fields = metadata(self.event.tags())?;
        // Some clients send only the new name, and a rename must not publish the history.
        let is_about_flags =
            |tag: &Tag| tag.name() == "public" || tag.name().parse::<Flag>().is_ok();
        if self.group.is_confidential() && !self.event.tags().iter().any(is_about_flags) {
            fields.extend(self.group.flags());
        }
        if let Some(cleared) = self.group.cleared_by(&fields, self.event) {
            self.set(Slot::Cleared, cleared)?;
        }
        self.set(Slot::Metadata, fields)
    }

    fn join(&mut self) -> Result<(), Reason> {
        let is_new = self.group.role(self.event.pubkey()).is_none();
        ensure(is_new, Duplicate, "you are a member already")?;
        // An invite lasts as long as its event is stored, so it can be deleted or expire.
        let may_join = !self.group.is(Flag::Closed) || !self.facts.found.is_empty();
        let sentence = "the group is closed and requests are not reviewed; ask for a valid invite";
        ensure(may_join, Restricted, sentence)?;
        self.set_own_role(Some(Role::Member))
    }

    fn leave(&mut self) -> Result<(), Reason> {
        self.require(Role::Member)?;
        self.set_own_role(None)
    }

    fn put_users(&mut self) -> Result<(), Reason> {
        self.require(Role::Admin)?;
        let roles = users(self.event)?
            .into_iter()
            .map(|(key, role)| (key, Some(role)));
        self.set_roles(&roles.collect())
    }

    fn remove_users(&mut self) -> Result<(), Reason> {
        self.require(Role::Moderator)?;
        let mut removed = BTreeMap::new();
        for key in users(self.event)?.into_keys() {
            // A moderator may remove only members without a role.
            if self.group.role(key) > Some(Role::Member) {
                self.require(Role::Admin)?;
            }
            removed.insert(key, None);
        }
        self.set_roles(&removed)
    }

    fn create_invite(&mut self) -> Result<(), Reason> {
        self.require(Role::Admin)?;
        let slot = Slot::invite(self.event);
        let slot = slot.ok_or_else(|| Reason::new(Invalid, "an invite needs a code tag"))?;
        let invite = tag("invite", &[&self.event.id().to_string()]);
        self.set(slot, vec![invite, serial_tag(self.group.last_serial() + 1)])
    }

    fn revoke_invite(&mut self) -> Result<(), Reason> {
        self.require(Role::Admin)?;
        let slot = Slot::invite(self.event).filter(|slot| self.group.value(slot).is_some());
        let slot = slot.ok_or_else(|| Reason::new(Invalid, "the group has no such invite"))?;
        self.set(slot, vec![serial_tag(self.group.last_serial())])
    }

    fn delete_events(&mut self) -> Result<(), Reason> {
        self.require(Role::Moderator)?;
        let is_target = |target: &&Event| {
            group_of(target) == Some(self.id) && target.pubkey() != self.groups.relay()
        };
        let mut targets = self.facts.found.iter().filter(is_target);
        let named = self.event.values("e").count();
        let are_all_here = named > 0 && targets.clone().count() == named;
        ensure(
            are_all_here,
            Invalid,
            "the e tags must name users' events in this group",
        )?;
        if targets.any(|target| kind::is_management(target.kind())) {
            self.require(Role::Admin)?;
        }
        self.drafts
            .push(Removal::draft(self.id, self.event, self.facts.now));
        Ok(())
    }

    fn require(&self, role: Role) -> Result<(), Reason> {
        let author = self.event.pubkey();
        let takes_down = matches!(
            self.event.kind(),
            kind::DELETE_GROUP | kind::DELETE_EVENT | kind::REMOVE_USER
        );
        let is_operator =
            author == self.groups.relay() || takes_down && self.policy.operators.contains(&author);
        if is_operator || self.group.role(author) >= Some(role) {
            return Ok(());
        }
        let sentence = format!("only the group's {}s may do this", role.as_ref());
        Err(Reason::new(Restricted, &sentence))
    }

    fn set_own_role(&mut self, role: Option<Role>) -> Result<(), Reason> {
        self.set_roles(&[(self.event.pubkey(), role)].into())
    }

    fn set_roles(&mut self, roles: &BTreeMap<PublicKey, Option<Role>>) -> Result<(), Reason> {
        let group = self.group;
        let admin = Some(Role::Admin);
        let stays_admin = |(key, role)| role == Role::Admin && !roles.contains_key(&key);
        // A group must keep an admin. It does if the request affects no admin, names one, or leaves
        // one untouched.
        let keeps_admin = roles.keys().all(|key| group.role(*key) != admin)
            || roles.values().any(|role| *role == admin)
            || group.members().any(stays_admin);
        ensure(
            keeps_admin,
            Blocked,
            "appoint another admin first, or delete the group",
        )?;
        for (key, role) in roles {
            // A repeated removal is written too, for a node that gets it before the first one. A
            // record for each stranger that is named would use up the group's room.
            let is_removed = role.is_none() && group.value(&Slot::Member(*key)).is_some();
            if is_removed || group.role(*key) != *role {
                self.set_role(*key, *role)?;
            }
        }
        Ok(())
    }

    fn set_role(&mut self, key: PublicKey, role: Option<Role>) -> Result<(), Reason> {
        let slot = Slot::Member(key);
        // Clients take the latest moderation event for their membership. A join, a leave or a
        // creation is none, and one of the relay's may be dated after an admin's.
        let is_moderation = matches!(self.event.kind(), kind::PUT_USER | kind::REMOVE_USER);
        if !is_moderation || self.change.written_at(&slot) >= Some(self.event.created_at()) {
            self.drafts.push(self.notice(key, role));
        }
        let value = match role {
            Some(role) => self.group.membership(key, role, self.event),
            // The invites so far no longer admit this key.
            None if is_moderation => vec![serial_tag(self.group.last_serial())],
            None => Vec::new(),
        };
        self.set(slot, value)
    }

    fn notice(&self, key: PublicKey, role: Option<Role>) -> EventDraft {
        let hex = key.to_string();
        let (kind, user) = match role {
            None => (kind::REMOVE_USER, tag("p", &[&hex])),
            Some(Role::Member) => (kind::PUT_USER, tag("p", &[&hex])),
            Some(role) => (kind::PUT_USER, tag("p", &[&hex, role.as_ref()])),
        };
        EventDraft {
            created_at: self.change.time_of(&Slot::Member(key)),
            kind,
            tags: vec![group_tag(self.id), user],
            content: String::new(),
        }
    }

    fn set(&mut self, slot: Slot, value: Vec<Tag>) -> Result<(), Reason> {
        // Only a new slot takes room, so a full group can still remove members and change roles.
        let grows =
            matches!(slot, Slot::Member(_) | Slot::Invite(_)) && self.group.value(&slot).is_none();
        let has_room = !grows
            || (self.state.records < limit::RECORDS_MAX
                && self.group.records() < limit::GROUP_RECORDS_MAX);
        ensure(
            has_room,
            Blocked,
            "the group or the relay has too many members and invites",
        )?;
        let lead_s = match self.event.kind() {
            kind::JOIN => limit::JOIN_LEAD_S,
            _ => limit::RECORD_LEAD_S,
        };
        let is_in_time = self.change.time_of(&slot) <= self.facts.now.after(lead_s);
        ensure(
            is_in_time || only_removes(self.event),
            RateLimited,
            "too many changes in a short time; try again later",
        )?;
        self.change.set(slot, value);
        Ok(())
    }
}

/// The keys in `p` tags, each with its highest role. NIP-29 lets a relay ignore unknown roles.
fn users(event: &Event) -> Result<BTreeMap<PublicKey, Role>, Reason> {
    let user = |tag: &Tag| {
        let roles = tag.strings().skip(2).filter_map(role_named);
        Some((
            PublicKey::from_hex(tag.value()?)?,
            roles.max().unwrap_or(Role::Member),
        ))
    };
    let tags = event.tags().iter().filter(|tag| tag.name() == "p");
    let users: Option<BTreeMap<_, _>> = tags.map(user).collect();
    let users = users.filter(|users| !users.is_empty());
    users.ok_or_else(|| Reason::new(Invalid, "name each user in a p tag, by key in hex"))
}

fn role_named(name: &str) -> Option<Role> {
    match name {
        // 0xchat has these built in.
        "king" => Some(Role::Admin),
        "bishop" => Some(Role::Moderator),
        _ => name.parse().ok(),
    }
}

/// The first tag of each metadata field. Others, such as `expiration`, must not reach an event that
/// the relay signs.
fn metadata(tags: &[Tag]) -> Result<Vec<Tag>, Reason> {
    let mut fields: Vec<Tag> = Vec::new();
    for tag in tags {
        let is_field = match tag.name() {
            "parent" | "child" | "livekit" => {
                return Err(Reason::new(
                    Unsupported,
                    "this relay has no subgroups or live audio",
                ));
            }
            "name" | "picture" | "banner" | "about" | "supported_kinds" => true,
            name => name.parse::<Flag>().is_ok(),
        };
        if is_field && fields.iter().all(|field| field.name() != tag.name()) {
            fields.push(tag.clone());
        }
    }
    Ok(fields)
}

fn ensure(holds: bool, prefix: Prefix, sentence: &str) -> Result<(), Reason> {
    if holds {
        Ok(())
    } else {
        Err(Reason::new(prefix, sentence))
    }
}

const WRONG_KEY: &str = "this node lacks the key of the relay's groups; ask the operator";
const SYNCING: &str = "this node lacks part of the history and may not know all groups; try again later, or ask the operator";
const INCOMPLETE: &str = "the node that decides changes to groups lacks part of the history; try again later, or ask the operator";
