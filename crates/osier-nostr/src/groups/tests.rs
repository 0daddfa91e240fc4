use osier_core::NodeId;
use proptest::prelude::*;

use super::*;
use crate::{
    nip::nip17::{Access, Gate, Viewer},
    reason::Prefix::{self, Blocked, Duplicate, Invalid, RateLimited, Restricted, Unsupported},
    testing,
    time::Seconds,
};

const ADMIN: u8 = 1;
const MODERATOR: u8 = 2;
const MEMBER: u8 = 3;
const STRANGER: u8 = 4;
const RELAY: u8 = 9;
const NOW: u64 = 10_000;
const POLICY: Policy<'_> = Policy {
    creators: &BTreeSet::new(),
    operators: &BTreeSet::new(),
    late_s: 60,
};

type Tags<'a> = &'a [&'a [&'a str]];
type Request<'a> = (u16, Tags<'a>);

struct Node {
    id: NodeId,
    groups: Groups,
    log: Vec<Event>,
    now: Seconds,
}

impl Node {
    fn new() -> Self {
        Self {
            id: NodeId::from_bytes([1; 32]),
            groups: Groups::new(testing::pubkey(RELAY)),
            log: Vec::new(),
            now: Seconds::ZERO.after(NOW),
        }
    }

    /// Has the group `g`, with one user in each role.
    fn with_group(metadata: Tags<'_>) -> Self {
        let mut node = Self::new();
        node.send(ADMIN, 9007, metadata).unwrap();
        let users: Tags<'_> = &[
            &["p", &hex(MODERATOR), "cook", "moderator"],
            &["p", &hex(MEMBER)],
        ];
        node.send(ADMIN, 9000, users).unwrap();
        node
    }

    fn send(&mut self, user: u8, kind: u16, tags: Tags<'_>) -> Result<String, Prefix> {
        let event = event(user, kind, tags);
        let ids = self.groups.lookups(&event);
        let found = ids
            .iter()
            .filter_map(|id| self.log.iter().find(|stored| stored.id() == *id));
        let facts = Facts {
            found: found.cloned().collect(),
            ..Facts::new(self.id, self.now, true)
        };
        let drafts = self.groups.decide(&event, POLICY, &facts);
        for draft in drafts.map_err(|reason| reason.prefix().unwrap())? {
            self.receive(&[draft.unsigned(&self.groups.relay())]);
        }
        for removal in self.groups.take_removals() {
            self.log
                .retain(|stored| !removal.ids.contains(&stored.id()));
        }
        self.log.push(event.clone());
        Ok(event.id().to_string())
    }

    /// Another node that has all of this one's events, and has taken over without its knowledge.
    fn usurper(&self) -> Self {
        let mut other = Self {
            id: NodeId::from_bytes([2; 32]),
            ..Self::new()
        };
        other.receive(&self.log);
        other.take_over();
        other
    }

    fn take_over(&mut self) {
        let claim = self.groups.take_over(self.id, self.now);
        self.receive(&[claim.unsigned(&self.groups.relay())]);
    }

    fn meet(&mut self, other: &mut Self) {
        self.receive(&other.log);
        other.receive(&self.log);
    }

    fn reads(&self, user: u8) -> bool {
        self.viewer(&[user]).sees(&event(ADMIN, 9, &[]))
    }

    fn receive(&mut self, events: &[Event]) {
        for event in events {
            self.groups.observe(event);
            self.log.push(event.clone());
        }
    }

    fn viewer(&self, users: &[u8]) -> Viewer {
        let mut viewer = Viewer::new(Gate::default().with_groups(self.groups.clone()));
        for user in users {
            viewer.authenticate(testing::pubkey(*user));
        }
        viewer
    }

    fn lists(&self, stored: &[Event]) -> Vec<Event> {
        let drafts = self.groups.update_lists("g", stored, self.now).drafts;
        drafts
            .iter()
            .map(|draft| draft.unsigned(&self.groups.relay()))
            .collect()
    }

    fn visible_kinds(&self, users: &[u8]) -> Vec<u16> {
        let viewer = self.viewer(users);
        let lists = self.lists(&[]);
        let visible = self
            .log
            .iter()
            .chain(&lists)
            .filter(|event| viewer.sees(event));
        let kinds: BTreeSet<u16> = visible.map(|event| event.kind().get()).collect();
        kinds.into_iter().collect()
    }
}

fn event(user: u8, kind: u16, tags: Tags<'_>) -> Event {
    let mut draft = testing::draft(NOW, kind, tags, "");
    draft.tags.push(group_tag("g"));
    draft.unsigned(&testing::pubkey(user))
}

fn hex(user: u8) -> String {
    testing::pubkey(user).to_string()
}

/// GRP-3.
#[test]
fn each_action_needs_its_role() {
    let message = event(MEMBER, 9, &[]).id().to_string();
    let creation = event(ADMIN, 9007, &[]).id().to_string();
    let actions: [(u16, &[&str], u8); 10] = [
        (9, &["t"], MEMBER),
        (9000, &["p", &hex(STRANGER)], ADMIN),
        (9001, &["p", &hex(MEMBER)], MODERATOR),
        (9001, &["p", &hex(MODERATOR)], ADMIN),
        (9002, &["name", "x"], ADMIN),
        (9005, &["e", &message], MODERATOR),
        (9005, &["e", &creation], ADMIN),
        (9008, &["t"], ADMIN),
        (9009, &["code", "x"], ADMIN),
        (9010, &["e", &message], MODERATOR),
    ];
    for (kind, tag, weakest) in actions {
        for user in [ADMIN, MODERATOR, MEMBER, STRANGER, RELAY] {
            let mut node = Node::with_group(&[]);
            node.send(MEMBER, 9, &[]).unwrap();
            let refusal = (user > weakest && user != RELAY).then_some(Restricted);
            assert_eq!(
                node.send(user, kind, &[tag]).err(),
                refusal,
                "{kind} by {user}"
            );
        }
    }
}

/// GRP-2, GRP-3.
#[test]
fn admins_are_bound_by_the_rules_too() {
    let mut node = Node::with_group(&[&["supported_kinds", "9"]]);
    let elsewhere = testing::event(MEMBER, NOW, 9, &[&["h", "other"]], "");
    node.log.push(elsewhere.clone());
    let refused: [(u16, &[&str], Prefix); 14] = [
        (11, &["t"], Blocked),
        (9, &["h", "other"], Invalid),
        (39_000, &["d", "g"], Blocked),
        (9007, &["t"], Duplicate),
        (9021, &["t"], Duplicate),
        (9022, &["t"], Blocked),
        (9000, &["p", &hex(ADMIN)], Blocked),
        (9000, &["p", "npub"], Invalid),
        (9002, &["parent", "other"], Unsupported),
        (
            9002,
            &["about", &"x".repeat(limit::MANAGEMENT_BYTES_MAX)],
            Invalid,
        ),
        (9003, &["t"], Unsupported),
        (9005, &["e", &elsewhere.id().to_string()], Invalid),
        (9005, &["e", &node.log[0].id().to_string()], Invalid),
        (9009, &["code", ""], Invalid),
    ];
    for (kind, tag, prefix) in refused {
        assert_eq!(
            node.send(ADMIN, kind, &[tag]),
            Err(prefix),
            "{kind} {}",
            tag[0]
        );
    }
    node.now = node.now.after(POLICY.late_s);
    node.send(ADMIN, 9, &[]).unwrap();
    node.now = node.now.after(1);
    assert_eq!(node.send(ADMIN, 9, &[]), Err(Invalid));
}

/// GRP-207.
#[test]
fn creation_cannot_claim_the_events_of_others() {
    let refusal = |user, creators: &[u8], has_history, is_syncing: bool| {
        let creators = creators
            .iter()
            .map(|creator| testing::pubkey(*creator))
            .collect();
        let policy = Policy {
            creators: &creators,
            ..POLICY
        };
        let facts = Facts {
            has_history,
            ..Facts::new(Node::new().id, Seconds::ZERO, !is_syncing)
        };
        Node::new()
            .groups
            .decide(&event(user, 9007, &[]), policy, &facts)
            .err()?
            .prefix()
    };
    assert_eq!(refusal(ADMIN, &[ADMIN], false, false), None);
    assert_eq!(refusal(MEMBER, &[ADMIN], false, false), Some(Restricted));
    assert_eq!(refusal(ADMIN, &[], true, false), Some(Restricted));
    assert_eq!(refusal(ADMIN, &[], false, true), Some(Prefix::Error));
    assert_eq!(refusal(RELAY, &[ADMIN], true, false), None);
}

/// GRP-208.
#[test]
fn an_invite_opens_a_closed_group_until_it_is_deleted() {
    let mut node = Node::with_group(&[&["closed"]]);
    let code: Tags<'_> = &[&["code", "sesame"]];
    let invite = node.send(ADMIN, 9009, code).unwrap();
    assert_eq!(node.send(STRANGER, 9021, &[]), Err(Restricted));
    assert_eq!(
        node.send(STRANGER, 9021, &[&["code", "barley"]]),
        Err(Restricted)
    );
    node.send(STRANGER, 9021, code).unwrap();
    let message = node.send(STRANGER, 9, &[]).unwrap();
    node.send(STRANGER, 9022, &[]).unwrap();
    assert_eq!(node.send(STRANGER, 9, &[]), Err(Restricted));
    node.send(STRANGER, 5, &[&["e", &message]]).unwrap();
    node.send(ADMIN, 9005, &[&["e", &invite]]).unwrap();
    assert_eq!(node.send(STRANGER, 9021, code), Err(Restricted));
}

#[test]
fn joining_and_leaving_cannot_block_a_removal() {
    let mut node = Node::with_group(&[]);
    let mut kinds = [9021, 9022].into_iter().cycle().take(1_000);
    assert_eq!(
        kinds.find_map(|kind| node.send(STRANGER, kind, &[]).err()),
        Some(RateLimited)
    );
    node.send(ADMIN, 9001, &[&["p", &hex(STRANGER)]]).unwrap();
}

/// GRP-4.
#[test]
fn flags_limit_the_events_shown_to_outsiders() {
    let for_members = [9, 9000, 9007, 39_000, 39_001, 39_002, 39_003];
    let cases: [(Tags<'_>, &[u16]); 4] = [
        (&[], &for_members),
        (&[&["private"]], &[39_000, 39_001, 39_003]),
        (&[&["hidden"]], &[9]),
        (&[&["private"], &["hidden"]], &[]),
    ];
    for (flags, for_outsiders) in cases {
        let mut node = Node::with_group(flags);
        node.send(MEMBER, 9, &[]).unwrap();
        node.send(ADMIN, 9009, &[&["code", "x"]]).unwrap();
        node.send(5, 9021, &[&["code", "x"]]).unwrap();
        // Imports pass no admission.
        node.receive(&[
            event(ADMIN, 39_005, &[&["d", "g"]]),
            event(ADMIN, 11, &[&["h", "unknown"]]),
            testing::event(ADMIN, NOW, 12, &[&["h", "unknown"]], ""),
        ]);
        assert_eq!(node.visible_kinds(&[]), for_outsiders);
        assert_eq!(node.visible_kinds(&[STRANGER]), for_outsiders);
        assert_eq!(node.visible_kinds(&[STRANGER, MODERATOR]), for_members);
        assert!(node.visible_kinds(&[ADMIN]).contains(&9009));
        node.send(ADMIN, 9008, &[]).unwrap();
        assert_eq!(node.visible_kinds(&[MEMBER]), [9008]);
        assert_eq!(node.visible_kinds(&[]) == [9008], flags.is_empty());
        assert_eq!(node.send(MEMBER, 9, &[]), Err(Blocked));
    }
}

/// GRP-209.
#[test]
fn outsiders_are_told_why_and_may_ask_about_themselves() {
    let mut node = Node::with_group(&[&["private"], &["hidden"]]);
    let removed = node.viewer(&[MEMBER]);
    node.send(ADMIN, 9001, &[&["p", &hex(MEMBER)]]).unwrap();
    for text in [
        r##"{"#h":["g"],"kinds":[9]}"##,
        r##"{"#d":["g"],"kinds":[39000]}"##,
    ] {
        let filter = Filter::parse(text).unwrap();
        assert_eq!(node.viewer(&[]).access(&filter), Access::GroupAuthRequired);
        assert_eq!(removed.access(&filter), Access::GroupRestricted);
        assert_eq!(node.viewer(&[ADMIN]).access(&filter), Access::Served);
        assert!(removed.may_miss(&filter) && !node.viewer(&[ADMIN]).may_miss(&filter));
    }
    let own = Filter::parse(&format!(r##"{{"#h":["g"],"#p":["{}"]}}"##, hex(MEMBER)));
    assert_eq!(removed.access(&own.unwrap()), Access::Served);
    assert_eq!(node.visible_kinds(&[MEMBER]), [9000, 9001]);
}

#[test]
fn public_groups_give_no_reason_to_authenticate() {
    let mut node = Node::with_group(&[&["private"]]);
    let notes = Filter::parse(r##"{"kinds":[1],"#h":["g"]}"##).unwrap();
    assert!(node.viewer(&[]).may_miss(&notes));
    node.send(ADMIN, 9002, &[&["public"]]).unwrap();
    assert!(!node.viewer(&[]).may_miss(&notes));
}

/// GRP-3.
#[test]
fn a_rename_alone_publishes_no_private_group() {
    let name: &[&str] = &["name", "x"];
    let edits: [(Tags<'_>, bool); 3] = [
        (&[name], false),
        (&[name, &["public"]], true),
        (&[name, &["restricted"]], true),
    ];
    for (edit, is_public) in edits {
        let mut node = Node::with_group(&[&["private"], &["closed"]]);
        node.send(ADMIN, 9002, edit).unwrap();
        assert_eq!(node.reads(STRANGER), is_public, "{edit:?}");
        assert_eq!(node.send(STRANGER, 9021, &[]).is_ok(), is_public);
    }
}

/// GRP-5.
#[test]
fn only_outdated_lists_are_replaced() {
    let mut node = Node::with_group(&[]);
    let stored = node.lists(&[]);
    assert_eq!(node.lists(&stored), []);
    node.send(ADMIN, 9002, &[&["name", "x"], &["expiration", "1"]])
        .unwrap();
    let expected = testing::draft(
        NOW + 1,
        39_000,
        &[&["d", "g"], &["name", "x"], &["public"], &["open"]],
        "",
    );
    assert_eq!(
        node.groups.update_lists("g", &stored, node.now).drafts,
        [expected]
    );
    let early = node
        .groups
        .update_lists("g", &stored, node.now.before(limit::LIST_LEAD_S));
    assert!(early.is_partial && early.drafts.is_empty());
}

/// A record as older releases wrote it.
fn old_record(signer: u8, origin: &str, slot: &str, value: Tags<'_>) -> Event {
    let address = format!("osier/group/{origin}/{slot}");
    let head: Tags<'_> = &[&["d", &address], &["h", "g"]];
    let tags = [head, value].concat();
    testing::event(signer, NOW, 30_078, &tags, "")
}

fn old_group(origin: &str, admin: u8, flags: Tags<'_>) -> [Event; 2] {
    let member = format!("member/{}", hex(admin));
    [
        old_record(RELAY, origin, "metadata", flags),
        old_record(RELAY, origin, &member, &[&["role", "admin"]]),
    ]
}

/// GRP-1, GRP-4: the stored format, which counts only with the relay's signature.
#[test]
fn a_group_of_an_older_release_keeps_working() {
    let mut node = Node::new();
    node.receive(&old_group("01", ADMIN, &[&["private"]]));
    let forged = event(STRANGER, 9000, &[]);
    let genuine = event(ADMIN, 9000, &[]);
    let slot = format!("member/{}", hex(STRANGER));
    node.receive(&[old_record(ADMIN, "01", &slot, &[&["role", "admin"]])]);
    assert_eq!(node.send(STRANGER, 9002, &[]), Err(Restricted));
    node.send(ADMIN, 9000, &[&["p", &hex(MEMBER)]]).unwrap();
    assert!(node.reads(ADMIN) && node.reads(MEMBER) && !node.reads(STRANGER));
    assert!(node.viewer(&[MEMBER]).sees(&genuine) && !node.viewer(&[MEMBER]).sees(&forged));
    let lowest = node
        .log
        .iter()
        .filter_map(Record::parse)
        .map(|record| record.branch)
        .min();
    assert_ne!(lowest, Some("01"), "older releases follow the new branch");
}

/// GRP-202: one id, created twice by an older release.
#[test]
fn conflicting_creations_keep_the_more_private_group() {
    let mut node = Node::new();
    node.receive(&old_group("01", STRANGER, &[]));
    node.receive(&old_group("02", ADMIN, &[&["private"]]));
    assert!(!node.reads(STRANGER) && !node.reads(MEMBER));
    node.send(RELAY, 9000, &[&["p", &hex(ADMIN), "admin"]])
        .unwrap();
    assert!(node.reads(ADMIN) && !node.reads(STRANGER));

    let mut public = Node::new();
    public.receive(&[old_group("01", STRANGER, &[]), old_group("02", ADMIN, &[])].concat());
    assert_eq!(public.send(ADMIN, 9002, &[]), Err(Restricted));
    public.send(STRANGER, 9002, &[]).unwrap();
    public.receive(&[old_record(RELAY, "02", "deleted", &[])]);
    assert_eq!(public.send(STRANGER, 9, &[]), Err(Blocked));
}

/// GRP-202, GRP-7.
#[test]
fn a_deposed_node_can_only_restrict() {
    let mut old = Node::with_group(&[]);
    old.send(ADMIN, 9000, &[&["p", &hex(MODERATOR), "admin"]])
        .unwrap();
    let mut new = old.usurper();
    new.send(ADMIN, 9002, &[&["private"]]).unwrap();
    new.send(ADMIN, 9001, &[&["p", &hex(MODERATOR)]]).unwrap();
    old.now = old.now.after(30);
    old.send(MODERATOR, 9002, &[&["name", "later"]]).unwrap();
    old.send(MODERATOR, 9000, &[&["p", &hex(STRANGER), "admin"]])
        .unwrap();
    old.send(MODERATOR, 9001, &[&["p", &hex(MEMBER)]]).unwrap();
    old.meet(&mut new);
    assert_eq!(old.send(ADMIN, 9002, &[]), Err(Prefix::Error));
    for node in [&old, &new] {
        let readers = [ADMIN, MODERATOR, MEMBER, STRANGER].map(|user| node.reads(user));
        assert_eq!(readers, [true, false, false, false]);
    }
    new.send(ADMIN, 9000, &[&["p", &hex(MEMBER)]]).unwrap();
    old.meet(&mut new);
    assert!(old.reads(MEMBER) && !old.reads(STRANGER));
}

/// GRP-202: each branch by itself lets the reader in, but one only through a removed admin.
#[test]
fn a_removed_admin_cannot_undo_a_restriction() {
    let member = hex(MEMBER);
    let moderator = hex(MODERATOR);
    let removal: Tags<'_> = &[&["p", &member]];
    let cases: [(Tags<'_>, Request<'_>, Request<'_>, u8); 2] = [
        (&[&["private"]], (9001, removal), (9000, removal), MEMBER),
        (
            &[],
            (9002, &[&["private"]]),
            (9002, &[&["public"]]),
            STRANGER,
        ),
    ];
    for (flags, restriction, undoing, reader) in cases {
        let mut old = Node::with_group(flags);
        old.send(ADMIN, 9000, &[&["p", &moderator, "admin"]])
            .unwrap();
        let mut new = old.usurper();
        new.send(ADMIN, 9001, &[&["p", &moderator]]).unwrap();
        old.send(ADMIN, restriction.0, restriction.1).unwrap();
        old.send(MODERATOR, undoing.0, undoing.1).unwrap();
        assert!(old.reads(reader) && new.reads(reader));
        old.meet(&mut new);
        assert!(!old.reads(reader) && !new.reads(reader) && new.reads(ADMIN));
    }
}

/// GRP-7.
#[test]
fn a_handover_changes_nothing() {
    let mut old = Node::with_group(&[&["private"], &["closed"]]);
    old.send(ADMIN, 9009, &[&["code", "x"]]).unwrap();
    let mut new = old.usurper();
    new.send(STRANGER, 9021, &[&["code", "x"]]).unwrap();
    old.meet(&mut new);
    assert!(
        [ADMIN, MODERATOR, MEMBER, STRANGER]
            .into_iter()
            .all(|user| old.reads(user))
    );
    assert!(!old.reads(5));
}

/// GRP-201.
#[test]
fn records_of_a_clock_that_was_ahead_block_nothing() {
    let mut node = Node::with_group(&[&["private"]]);
    let branch = node.log.iter().find_map(Record::parse).unwrap().branch;
    let address = format!("osier/group/{branch}/member/{}", hex(MEMBER));
    let tags: Tags<'_> = &[&["d", &address], &["h", "g"], &["role", "member"]];
    node.receive(&[testing::event(RELAY, NOW + 86_400, 30_078, tags, "")]);
    node.send(ADMIN, 9001, &[&["p", &hex(MEMBER)]]).unwrap();
    assert!(!node.reads(MEMBER) && node.reads(ADMIN));
}

/// GRP-3.
#[test]
fn strangers_and_deleted_groups_take_no_room() {
    let mut node = Node::with_group(&[]);
    node.send(MODERATOR, 9001, &[&["p", &hex(50)]]).unwrap();
    let records = node.groups.read().records;
    node.send(MODERATOR, 9001, &[&["p", &hex(51)], &["p", &hex(52)]])
        .unwrap();
    assert_eq!(node.groups.read().records, records);
    node.send(ADMIN, 9008, &[]).unwrap();
    assert_eq!(node.groups.read().records, 0);
}

/// GRP-3.
#[test]
fn no_flood_of_changes_delays_a_removal() {
    let mut node = Node::with_group(&[]);
    let mut roles = ["moderator", "member"].into_iter().cycle().take(1_000);
    let refusal =
        roles.find_map(|role| node.send(ADMIN, 9000, &[&["p", &hex(MEMBER), role]]).err());
    assert_eq!(refusal, Some(RateLimited));
    node.send(ADMIN, 9001, &[&["p", &hex(MEMBER)]]).unwrap();
    let about_member = node
        .log
        .iter()
        .filter(|event| event.values("p").eq([hex(MEMBER).as_str()]));
    let latest = about_member.max_by_key(|event| event.created_at());
    assert_eq!(latest.map(Event::kind), Some(kind::REMOVE_USER));
}

proptest! {
    /// GRP-1, GRP-202: three nodes with skewed clocks, between which events are delayed and
    /// reordered.
    #[test]
    fn partitioned_nodes_converge(steps in prop::collection::vec((0..3_usize, 0..9_u8, 1..4_u8, 1..4_u8), 0..40)) {
        let mut nodes = [(1, 0), (2, 0), (3, 2)].map(|(id, skew)| Node { id: NodeId::from_bytes([id; 32]), now: Seconds::ZERO.after(NOW + skew), ..Node::new() });
        for (at, action, user, other) in steps {
            let delivered: Vec<_> = nodes[(at + 1) % 3].log.iter().rev().step_by(other.into()).take(20).cloned().collect();
            let node = &mut nodes[at];
            let other = hex(other);
            let (kind, tag): (u16, &[&str]) = match action {
                0 => (9007, &["private"]),
                1 => (9000, &["p", &other, "admin"]),
                2 => (9001, &["p", &other]),
                3 => (9002, &["name", &other]),
                4 => (9021, &["t"]),
                5 => (9022, &["t"]),
                6 => {
                    node.take_over();
                    continue;
                }
                _ => {
                    node.receive(&delivered);
                    continue;
                }
            };
            node.send(user, kind, &[tag]).ok();
        }
        let mut all: Vec<_> = nodes.iter().flat_map(|node| node.log.clone()).collect();
        let mut rebuilt = Node::new();
        rebuilt.receive(&all);
        all.reverse();
        for node in &mut nodes {
            node.receive(&all);
            prop_assert_eq!(&*node.groups.read(), &*rebuilt.groups.read());
        }
    }
}

/// GRP-213, GRP-8.
#[test]
fn with_groups_off_a_message_that_has_overtaken_its_records_is_not_shown() {
    let gate = Gate::default();
    let client = Viewer::new(gate.clone());
    let topic = osier_core::TopicId::from_bytes([1; 32]);
    let message = testing::event(MEMBER, 1, 9, &[&["h", "g"]], "");
    gate.held_back()
        .observe_commit(topic, vec![message.id()], 1);
    assert!(!client.sees(&message));
    assert!(client.checks_every_event() && gate.may_hide(&Filter::default()));

    let tags: Tags<'_> = &[&["d", "osier/group/x/metadata"], &["h", "g"]];
    gate.observe(&testing::event(RELAY, 1, 30_078, tags, ""));
    gate.held_back().observe_commit(topic, Vec::new(), 0);
    assert!(!client.sees(&message));
}

/// GRP-213: an imported group's messages are older than its records.
#[test]
fn with_groups_off_an_h_tag_is_served_only_if_no_node_can_host_groups() {
    let gate = Gate::default();
    let client = Viewer::new(gate.clone());
    let message = testing::event(MEMBER, 1, 9, &[&["h", "imported"]], "");
    let repost = testing::event(MEMBER, 1, 16, &[], message.json());
    let is_taken = || [&message, &repost].map(|event| gate.check_write(event).is_ok());

    gate.hosted_elsewhere().set_may_lack_records(true);
    assert!(!client.sees(&message) && client.checks_every_event());
    assert_eq!(is_taken(), [false; 2]);

    gate.hosted_elsewhere().set_may_lack_records(false);
    assert!(client.sees(&message));
    assert_eq!(is_taken(), [true; 2]);

    let tags: Tags<'_> = &[&["d", "osier/group/x/metadata"], &["h", "another"]];
    gate.observe(&testing::event(RELAY, 1, 30_078, tags, ""));
    assert!(!client.sees(&message));
    assert_eq!(is_taken(), [false; 2]);
}
