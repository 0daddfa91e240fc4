//! A topic's settings and its lowest parts, which the parts above borrow together.
//!
//! It answers the questions that concern several of those parts, and [`Base::open`] opens every stream to another node.

mod open;
mod roles;
mod swarm;

use std::collections::VecDeque;

use osier_core::{Instant, NodeId, Role, Ticket, Timestamp, TopicId, TopicKeys};
use osier_policy::Rule;
use osier_session::{Demand, Keep};
use osier_status::SyncEvent;
use rand_chacha::ChaCha20Rng;
use rand_core::Rng;

use crate::{
    context::Context,
    engine::Now,
    input::{SessionKey, TopicSetup},
    output::Output,
    own_chain::OwnChain,
    topic::{
        authority::Authority,
        broadcaster::Broadcaster,
        commits::Commits,
        compat::Releases,
        live::Live,
        message_clock::MessageClock,
        mode::TopicMode,
        peers::{Peers, peer::Peer},
        subscriptions::Subscriptions,
    },
};

#[derive(Debug)]
pub(crate) struct Base {
    pub(super) me: NodeId,
    pub(super) authority: Authority,
    pub(super) commits: Commits,
    pub(super) own: OwnChain,
    pub(super) clock: MessageClock,
    pub(super) live: Live,
    pub(super) subscriptions: Subscriptions,
    pub(super) releases: Releases,
    pub(super) peers: Peers,

    pub(super) mode: TopicMode,
    pub(super) broadcaster: Broadcaster,
    pub(super) facts_changed: ChangeFlag,

    keys: TopicKeys,
    ticket: Ticket,
    role: Role,
    keep: Option<Keep>,
    rule: Rule,
    screens: Screens,
    named_buckets: NamedBuckets,
    /// Whether this node is set to upload. After the loss of its disk, nothing may name its bucket.
    uploads: bool,
    /// When the node last woke up. Sessions that began earlier do not show who is in reach.
    awake_since: Instant,
    stage: Stage,
    /// The requests of the present event that the authority has denied.
    denied: VecDeque<SessionKey>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The topic has started with a new store id, which a crash would forget. The others would then wait for ever for a
    /// store that nobody saw go, so none hears of it yet (`STO-212`).
    StoringId,
    Running,
    /// No session starts, and no peer is blamed for one that ends.
    Stopping,
}

/// Whether an input of the verdict has changed since the last one.
#[derive(Debug)]
pub(crate) struct ChangeFlag(bool);

/// The timelines that are open. A person is waiting for those, so several deadlines are shorter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Screens {
    None,
    /// Only counts of unread messages.
    Counts,
    Live,
}

/// Whose buckets the topic knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NamedBuckets {
    None,
    OnlyOthers,
    Own,
}

impl ChangeFlag {
    pub(super) const fn set(&mut self) {
        self.0 = true;
    }

    pub(super) const fn is_set(&self) -> bool {
        self.0
    }

    pub(super) const fn take(&mut self) -> bool {
        std::mem::replace(&mut self.0, false)
    }
}

impl Screens {
    pub(super) fn is_any_open(self) -> bool {
        self != Self::None
    }

    pub(super) fn is_any_live(self) -> bool {
        self == Self::Live
    }
}

impl Base {
    pub(crate) fn new(
        setup: &mut TopicSetup,
        me: NodeId,
        now: Now,
        random: &mut ChaCha20Rng,
    ) -> Self {
        let authority = Authority::new(setup, me, now.at);
        let mut own = OwnChain::new(setup.ticket.topic(), setup.own_tip, setup.latest_record);
        for head in setup.heads.iter().filter(|head| head.author != me) {
            own.add_dependency(*head);
        }
        let is_archive = setup.role == Role::Archive || authority.is_archive(me);
        Self {
            me,
            commits: Commits::new(setup),
            own,
            clock: MessageClock::new(setup.newest.map(|newest| newest.time)),
            live: Live::new(now.wall),
            subscriptions: Subscriptions::default(),
            releases: Releases::default(),
            peers: Peers::new(setup, &authority, me, now.at),
            authority,

            mode: TopicMode::new(setup, is_archive, now.at, random.next_u64()),
            broadcaster: Broadcaster::new(random.next_u64()),
            facts_changed: ChangeFlag(true),
            keys: setup.ticket.keys(),
            ticket: setup.ticket.clone(),
            role: setup.role,
            keep: setup.keep,
            rule: setup.rule,
            screens: Screens::None,
            named_buckets: NamedBuckets::None,
            uploads: setup.own_bucket.is_some(),
            awake_since: Instant::START,
            stage: Stage::Running,
            denied: VecDeque::new(),
        }
    }

    pub(super) const fn awake_since(&self) -> Instant {
        self.awake_since
    }

    pub(super) const fn is_stopping(&self) -> bool {
        matches!(self.stage, Stage::Stopping)
    }

    /// Whether sessions may start.
    pub(super) const fn is_running(&self) -> bool {
        matches!(self.stage, Stage::Running)
    }

    /// Whether the disk names it: in the ticket, or as a peer that was reached.
    pub(super) fn is_stored_member(&self, node: NodeId) -> bool {
        let reached = self.peers.get(&node).map(Peer::reached_saved);
        reached > Some(Timestamp::default())
            || self.ticket().bootstrap().any(|(listed, _)| listed == node)
    }

    pub(super) const fn keep(&self) -> Option<Keep> {
        self.keep
    }

    pub(super) const fn keys(&self) -> &TopicKeys {
        &self.keys
    }

    pub(super) const fn role(&self) -> Role {
        self.role
    }

    pub(super) const fn rule(&self) -> Rule {
        self.rule
    }

    pub(super) const fn screens(&self) -> Screens {
        self.screens
    }

    pub(super) const fn ticket(&self) -> &Ticket {
        &self.ticket
    }

    pub(super) fn id(&self) -> TopicId {
        self.keys.topic()
    }

    /// Emits an event that watchers will see after all entries now in the log.
    pub(super) fn emit(&self, event: SyncEvent, cx: &mut Context<'_>) {
        cx.push(Output::Emit {
            topic: self.id(),
            upto: self.commits.held().last,
            event,
        });
    }

    /// Returns or creates a peer's record.
    pub(super) fn peer_mut(&mut self, node: NodeId, now: Instant) -> &mut Peer {
        self.peers.get_or_add(&self.authority, node, now)
    }

    pub(super) fn is_shown(&self) -> bool {
        let light = self.mode.light();
        self.screens.is_any_live() || light.is_some_and(|light| light.demand() > Demand::Screens)
    }

    /// Such a peer needs no outbound session: we get its entries anyway and ignore its evidence.
    pub(super) fn is_serving_untrusted(&self, client: NodeId) -> bool {
        !self.authority.trusts(client) && self.peers.is_serving(client)
    }

    pub(super) fn set_rule(&mut self, rule: Rule) {
        self.rule = rule;
        self.facts_changed.set();
    }

    pub(super) const fn set_screens(&mut self, screens: Screens) {
        self.screens = screens;
    }

    pub(super) const fn set_named_buckets(&mut self, named: NamedBuckets) {
        self.named_buckets = named;
    }

    pub(super) fn knows_buckets(&self) -> bool {
        self.named_buckets != NamedBuckets::None
    }

    pub(super) const fn begin_stop(&mut self) {
        self.stage = Stage::Stopping;
    }

    pub(super) const fn await_stored_id(&mut self) {
        self.stage = Stage::StoringId;
    }

    /// Called when a write of the ledger has ended. If the disk has refused it, the topic runs too, to serve what it has.
    pub(super) fn on_ledger_written(&mut self, cx: &mut Context<'_>) {
        if self.stage == Stage::StoringId {
            self.stage = Stage::Running;
            self.facts_changed.set();
            self.join_swarm(cx);
        }
    }

    pub(super) fn wake(&mut self, now: Instant) {
        self.awake_since = now;
        self.clock.forget_readings_before(now);
        self.peers.lose_contact();
    }

    pub(super) fn assert_invariants(&self, cx: &Context<'_>) {
        assert!(
            self.denied.is_empty(),
            "a denied request is answered within its event"
        );
        self.authority.assert_invariants();
        self.commits.assert_invariants();
        self.clock.assert_invariants();
        self.live.assert_invariants();
        self.subscriptions.assert_invariants(cx);
        self.releases
            .assert_invariants(|node| self.peers.get(node).is_some_and(Peer::is_connected));
        self.peers.assert_invariants(&self.authority, cx);
        self.mode.assert_invariants(cx);
    }
}
