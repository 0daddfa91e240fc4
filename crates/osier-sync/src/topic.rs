//! The state machine of one topic.
//!
//! [`Topic::handle`] passes each event to a handler in a submodule. Handlers only update facts;
//! completion is evaluated once, afterwards.

mod access;
mod bucket;
pub(crate) mod closed;
mod completion;
mod gossip;
mod ingest;
mod light;
mod live;
mod local;
mod message_clock;
mod offer;
pub(crate) mod peers;
mod pending;
mod refusal;
mod replicated;
pub(crate) mod sessions;
mod timeline;
mod wall_clock;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use osier_core::{
    CompletenessRecord, Coverage, Entry, Forks, Instant, KnownPeer, NodeId, OrderKey, RecordHash,
    RefuseReason, Role, Ticket, Timestamp, TokenBucket, TopicId, TopicKeys, Verified,
};
use osier_policy::{
    AccessList, Contiguous, Heard, Ledger, Rule, RunStart, StoredLedger, TrustList,
};
use osier_session::{Hello, Keep, Lsn, MissingText, Summary, Token, limit::WANT_HASHES_MAX};
use osier_status::{BehindCause, SyncEvent};
use rand_chacha::ChaCha20Rng;
use rand_core::Rng;

use self::{
    bucket::{RemoteBucket, own::OwnBucket},
    completion::{
        Completion,
        checkpoint::Run,
        completeness::Declaration,
        covering::{Inspections, LedgerFile},
        runs::RunQuestions,
    },
    ingest::Batch,
    light::Light,
    live::Live,
    message_clock::MessageClock,
    offer::Offers,
    peers::{compare::Comparisons, peer::Peer},
    pending::Pending,
    refusal::Refusal,
    sessions::{inbound::InboundSession, split::Split, subscribers::Subscribers},
    timeline::Timelines,
};
use crate::{
    context::Context,
    engine::Now,
    input::{AskId, BatchId, Input, SessionKey, TopicSetup},
    limit::{LIGHT_DEPS_MAX, PEERS_PER_TOPIC_MAX, ROSTER_RETRY_MS},
    output::Output,
    own_chain::{OwnChain, Write},
    review::Reviews,
    schedule::TopicTimer,
    sequence::Sequencer,
    space::CAN_SEQUENCE,
    tips::OwnTips,
    topic::closed::{Closed, Directive},
    trickle::Trickle,
    unauthentic::Unauthentic,
};

#[derive(Debug)]
pub(crate) enum TopicEvent {
    /// The topic was just opened.
    Start,
    Input(Input),
    Timer(TopicTimer),
    /// From the topic's closed space.
    Space(Directive),
}

/// The store's state as of the last durable batch.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StoreState {
    pub(crate) summary: Summary,
    pub(crate) last: Lsn,
    pub(crate) holes: u64,
    pub(crate) missing_text: MissingText,
}

#[derive(Debug, Clone, Copy)]
enum Loss {
    /// It was restored, or found damaged.
    Entries,
    /// The owner has joined its own topic, so its disk is new.
    Everything,
}

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct Topic {
    keys: TopicKeys,
    ticket: Ticket,
    role: Role,
    keep: Option<Keep>,
    light: Option<Box<Light>>,
    rule: Rule,
    trust: TrustList,
    access: AccessList,
    closed: Option<Box<Closed>>,
    offers: Offers,
    reviews: Reviews,
    tokens: BTreeMap<NodeId, Token>,
    /// Boxed, because a map allocates for 11 values at once and most topics have few peers.
    peers: BTreeMap<NodeId, Box<Peer>>,
    /// By writer.
    buckets: BTreeMap<NodeId, RemoteBucket>,
    own_bucket: OwnBucket,
    /// The time of the newest head seen in each writer's bucket. An older one is a rollback.
    bucket_times: BTreeMap<NodeId, Timestamp>,
    /// Peers whose record goes to disk with the next commit.
    unsaved: BTreeSet<NodeId>,
    inbound: BTreeMap<SessionKey, InboundSession>,
    /// Each client's checkpoint that counts as covered once a commit has been reported.
    awaited_covers: BTreeMap<NodeId, (BatchId, Arc<Heard>)>,
    split: Option<Split>,
    subscribers: Box<Subscribers>,
    timelines: Timelines,
    /// Commits in flight. Boxed, because an emptied map keeps its room for 11 values.
    batches: BTreeMap<BatchId, Box<Batch>>,
    held: StoreState,
    pub(crate) own: OwnChain,
    pending: Pending,
    completion: Completion,
    live: Live,
    completeness: CompletenessRecord,
    /// The `complete_until` that was last written to disk.
    completeness_saved_ms: u64,
    ledger: Ledger,
    ledger_file: LedgerFile,
    /// What the notes say that this store has lost. Acted on when the topic starts.
    loss: Option<Loss>,
    run: Run,
    tips: OwnTips,
    inspections: Inspections,
    run_questions: RunQuestions,
    /// The last sign of another process with this node's key.
    duplicate_seen: Option<Instant>,
    /// When this node last gossiped its role. `None` if a neighbour has yet to hear it.
    role_gossiped: Option<Instant>,
    comparisons: Comparisons,
    trickle: Trickle,
    unauthentic: Unauthentic,
    sequencer: Sequencer,
    /// Rate limiter for outgoing ephemeral items.
    ephemeral: TokenBucket,
    /// The newest entry held, in range order.
    newest: Option<OrderKey>,
    /// The latest timestamp committed, ignoring those that were in the future on arrival.
    recent: Option<Timestamp>,
    clock: MessageClock,
    refusal: Option<Box<Refusal>>,
    /// Local entries to gossip once they are durable.
    own_in_flight: Vec<Verified<Entry>>,
    forks: Forks,
    /// Whether any chain has forked. `forks` follows a commit only after a while.
    has_forks: bool,
    /// The wall clock at the last event.
    last_wall: Option<Timestamp>,
    /// Whether an offloaded entry cannot be read any more (`TIE-2`).
    is_unreadable: bool,
    /// Set by a handler to have completion evaluated after the current event.
    facts_changed: bool,
    /// During shutdown no session starts, and no peer is blamed for one that ends.
    stopping: bool,
}

impl Topic {
    pub(crate) fn new(
        mut setup: TopicSetup,
        me: NodeId,
        is_evictable: bool,
        now: Now,
        random: &mut ChaCha20Rng,
    ) -> Self {
        let light = Light::new(&setup);
        let keys = setup.ticket.keys();
        let owner = setup.ticket.owner();
        let closed = Closed::new(&mut setup, me, now.at);
        let mut trust = TrustList::read(owner, setup.trust, &setup.access);
        if let Some(closed) = &closed {
            trust.set_grants(closed.archives());
        }
        // Older stores have no completeness record. Assume that the owner's is the original.
        let made_here = owner == me && setup.role == Role::Archive;
        let completeness = setup
            .notes
            .completeness
            .unwrap_or(CompletenessRecord::new(made_here, now.wall));
        let stored = setup.notes.ledger.as_deref().map(StoredLedger::decode);
        let is_upgraded = stored.is_none() && completeness.has_everything;
        let lacks_own_topic =
            owner == me && !completeness.has_everything && setup.summary.coverage.is_complete();
        // A ledger that a later release wrote says nothing of what this store has announced.
        let loss = if setup.notes.has_lost_entries || matches!(stored, Some(None)) {
            Some(Loss::Entries)
        } else {
            (stored.is_none() && lacks_own_topic).then_some(Loss::Everything)
        };
        let run = RunStart {
            run: random.next_u64(),
            position: setup.point.last.get(),
        };
        let store = setup.notes.restored_id.unwrap_or(setup.point.store);
        let stored = stored.flatten().unwrap_or_else(|| StoredLedger::new(store));
        let ledger = stored.open(setup.notes.runs, me, run, now.wall);
        let mut own = OwnChain::new(keys.topic(), setup.own_tip, setup.latest_record);
        for head in setup.heads.iter().filter(|head| head.author != me) {
            own.add_dependency(*head);
        }
        let is_archive = setup.role == Role::Archive || access::is_archive(&trust, me);
        let mut topic = Self {
            run: Run::new(ledger.sequence(), now.wall),
            ledger,
            ledger_file: LedgerFile::default(),
            loss,
            tips: OwnTips::new(&setup.heads, setup.point.last),
            inspections: Inspections::default(),
            run_questions: RunQuestions::default(),
            duplicate_seen: None,
            role_gossiped: None,
            own_bucket: OwnBucket::new(setup.own_bucket),
            trust,
            access: setup.access,
            closed,
            own,
            offers: Offers::new(setup.notes.has_set_aside, setup.has_unjudged),
            reviews: Reviews::default(),
            pending: Pending::new(is_evictable),
            keys,
            role: setup.role,
            keep: setup.keep,
            light,
            rule: setup.rule,
            tokens: setup.tokens.into_iter().collect(),
            peers: BTreeMap::new(),
            buckets: BTreeMap::new(),
            bucket_times: BTreeMap::new(),
            unsaved: BTreeSet::new(),
            inbound: BTreeMap::new(),
            awaited_covers: BTreeMap::new(),
            split: None,
            subscribers: Box::default(),
            timelines: Timelines::default(),
            batches: BTreeMap::new(),
            held: StoreState {
                summary: setup.summary,
                last: setup.point.last,
                holes: setup.holes,
                missing_text: setup.missing_text,
            },
            completion: Completion::new(contiguous(setup.newest), setup.holes, now.at),
            live: Live::new(now.wall),
            completeness,
            completeness_saved_ms: completeness.complete_until.as_millis(),
            comparisons: Comparisons::new(now.at),
            newest: setup.newest,
            clock: MessageClock::new(setup.newest.map(|newest| newest.time)),
            refusal: None,
            recent: setup.newest.map(|newest| newest.time),
            trickle: Trickle::new(now.at, is_archive, random.next_u64()),
            unauthentic: Unauthentic::default(),
            sequencer: Sequencer::new(random.next_u64()),
            ephemeral: TokenBucket::default(),
            own_in_flight: Vec::new(),
            has_forks: !setup.forks.shown.is_empty(),
            forks: setup.forks,
            last_wall: None,
            is_unreadable: false,
            facts_changed: true,
            stopping: false,
            ticket: setup.ticket,
        };
        topic.load_coverage(is_upgraded, &setup.notes.peers);
        topic.load_pending(setup.own_tip, me);
        topic.load_peers(setup.notes.peers, me, now.at);
        topic
    }

    fn load_coverage(&mut self, is_upgraded: bool, peers: &[KnownPeer]) {
        if !self.is_whole() {
            self.ledger.forget_coverage();
        } else if is_upgraded {
            self.migrate_archives(peers);
        }
    }

    /// Applies an event, then evaluates completion if any fact changed.
    pub(crate) fn handle(&mut self, event: TopicEvent, cx: &mut Context<'_>) {
        let first_output = cx.outbox.len();
        self.apply(event, cx);
        self.guard_requests(first_output, cx);
    }

    fn apply(&mut self, event: TopicEvent, cx: &mut Context<'_>) {
        self.follow_wall_clock(cx);
        self.ledger
            .set_lacks_much_text(self.held.missing_text.items > WANT_HASHES_MAX as u64);
        // A topic that is complete has been so up to this moment. That does not hold after a
        // suspension, during which the node heard nothing.
        let was_awake = !matches!(event, TopicEvent::Input(Input::Slept { .. }));
        if was_awake && self.completion.is_complete() {
            self.completeness.complete_until = self.ledger.proven_until(cx.wall);
        }
        match event {
            TopicEvent::Start => self.start(cx),
            TopicEvent::Input(input) => self.on_input(input, cx),
            TopicEvent::Space(directive) => self.on_directive(directive, cx),
            TopicEvent::Timer(TopicTimer::ApplyRoster) => self.apply_roster(cx),
            TopicEvent::Timer(TopicTimer::Watermark) => self.watermark_due(cx),
            TopicEvent::Timer(TopicTimer::Evaluate | TopicTimer::Runs) => self.facts_changed = true,
            TopicEvent::Timer(TopicTimer::Compare(peer)) => self.comparison_due(peer, cx),
            TopicEvent::Timer(TopicTimer::Periodic) => self.periodic_due(cx),
            TopicEvent::Timer(TopicTimer::SavePeers) => self.save_notes(cx),
            TopicEvent::Timer(TopicTimer::SaveLedger) => self.ledger_due(cx),
            // What these wait for runs after every event, so they only have to cause one.
            TopicEvent::Timer(
                TopicTimer::Inspect
                | TopicTimer::Timelines
                | TopicTimer::Subscribers
                | TopicTimer::Trim
                | TopicTimer::Swarm
                | TopicTimer::Space
                | TopicTimer::Offer
                | TopicTimer::Review
                | TopicTimer::Delivery,
            ) => {}
            TopicEvent::Timer(TopicTimer::Refusal) => self.expire_refusal(cx.now),
            TopicEvent::Timer(TopicTimer::Pending) => self.pending_due(),
            TopicEvent::Timer(TopicTimer::OwnBucket) => self.end_own_check(cx),
            TopicEvent::Timer(TopicTimer::HeldWrites) => self.refuse_held_writes(cx),
            TopicEvent::Timer(TopicTimer::Holes) => self.holes_due(cx),
            TopicEvent::Timer(TopicTimer::Retry(peer)) => self.retry(peer, cx),
            TopicEvent::Timer(TopicTimer::Silence(peer)) => self.on_session_timeout(peer, cx),
            TopicEvent::Timer(TopicTimer::Bucket(writer)) => self.bucket_due(writer, cx),
        }
        self.inspect(cx);
        self.settle_disagreement();
        let has_news = std::mem::take(&mut self.facts_changed);
        if has_news && !self.stopping && !self.is_becoming_replica(cx) {
            self.evaluate_completion(cx);
            self.release_writes(cx);
        }
        self.ask_about_pending(has_news, cx);
        self.evaluate_timelines(cx);
        self.tend_light(cx);
        self.make_offer(cx);
        if CAN_SEQUENCE {
            self.watch_office(cx.me);
            self.review_revocations(cx);
        }
        self.advance_subscribers(has_news, cx);
        self.store_ledger(cx);
    }

    fn on_input(&mut self, input: Input, cx: &mut Context<'_>) {
        match input {
            Input::Stop | Input::Close { .. } => self.stop(cx),
            Input::Publish {
                command,
                kind,
                entries,
                key,
                ..
            } => self.publish(
                Write {
                    command,
                    kind,
                    entries,
                    key,
                },
                cx,
            ),
            Input::PassOn {
                command,
                kind,
                item,
                ..
            } => self.send_ephemeral(command, kind, item, cx),
            Input::Trust {
                command,
                node,
                entry,
                ..
            } => self.change_trust(command, (node, entry), cx),
            Input::DeclareComplete { command, .. } => {
                self.declare(Some(command), Declaration::Complete, cx.wall, cx);
            }
            Input::DeclareRestored { command, .. } => {
                self.declare(Some(command), Declaration::Restored, cx.wall, cx);
            }
            Input::Demand {
                command, demand, ..
            } => self.raise_demand(command, demand, cx),
            Input::AllowWrites { command, .. } => self.allow_writes(command, cx),
            Input::BucketAhead { url, .. } => self.on_bucket_ahead(url, cx),
            Input::Inspected { found, .. } => self.on_inspected(found),
            Input::Reviewed { id, revision, .. } => self.on_reviewed(id, revision, cx),
            Input::DismissLoss { command, .. } => self.dismiss_loss(command, cx),
            Input::Slept { .. } => self.on_wake(cx),
            Input::Replaced { peer } => self.connection_replaced(peer, cx),
            Input::SetRule { rule, .. } => {
                self.rule = rule;
                self.facts_changed = true;
            }
            Input::Neighbor { .. } | Input::Gossip { .. } if !self.is_in_swarm() => {}
            Input::Neighbor { peer, up: true, .. } => self.neighbor_up(peer, cx),
            Input::Neighbor { peer, .. } => self.neighbor_down(peer, cx),
            Input::Reached { peer, address, .. } => self.reached_at(peer, address, cx),
            Input::PeerLost { peer } => self.connection_lost(peer, cx),
            Input::Gossip { bytes, .. } => self.on_gossip(&bytes, cx),
            Input::GossipLagged { .. } => self.fall_behind(BehindCause::GossipLagged, cx),
            Input::Timeline {
                timeline, wanted, ..
            } => self.set_timeline(timeline, wanted, cx),
            Input::SessionRequested {
                ask,
                peer,
                hello,
                roster,
                ..
            } => self.on_request(ask, (peer, roster), &hello, cx),
            Input::Session { key, mut event } => {
                self.expect_topic_soon(&mut event);
                self.on_session_event(key, event, cx);
            }
            Input::Durable { batch, result } => self.durable(batch, result, cx),
            Input::Pruned(report) => self.pruned(&report),
            Input::Forks { forks, .. } => self.forks = forks,
            Input::SetAside { .. } => self.on_set_aside(cx.now),
            Input::LossFound { .. } => self.on_loss(cx),
            Input::Unreadable { is_unreadable, .. } => {
                self.facts_changed |= self.is_unreadable != is_unreadable;
                self.is_unreadable = is_unreadable;
            }
            Input::TextLost { missing, .. } => self.on_text_lost(missing, cx),
            Input::Open(_)
            | Input::CacheLimit { .. }
            | Input::Roster { .. }
            | Input::Chains { .. }
            | Input::Tick => {}
        }
    }

    /// `named` is the record of a closed space that the client has named.
    fn on_request(
        &mut self,
        ask: AskId,
        (client, named): (NodeId, Option<RecordHash>),
        hello: &Hello,
        cx: &mut Context<'_>,
    ) {
        if hello.makes_offer() {
            self.on_offer(ask, (client, named), hello, cx);
        } else if !self.may_serve(cx.me, client, named) {
            cx.push(Output::refusal(
                ask,
                hello,
                RefuseReason::Roster,
                ROSTER_RETRY_MS,
            ));
        } else if hello.asks_for_session() {
            self.on_session_request(ask, client, hello, cx);
        } else {
            self.on_question(ask, client, hello, cx);
        }
    }

    fn start(&mut self, cx: &mut Context<'_>) {
        self.start_closed(cx);
        if self.offers.has_set_aside() || self.may_have_branches(cx.me) {
            self.reviews.plan(cx.now);
        }
        match self.loss.take() {
            Some(Loss::Entries) => self.on_loss(cx),
            Some(Loss::Everything) => self.begin_recovery(cx),
            None => {}
        }
        // The trust list is stored apart from the ledger, and may be ahead of it.
        self.update_ledger_trust(&[], cx);
        self.pace_restart(cx);
        self.update_buckets(cx);
        self.check_own_bucket(cx);
        if let Some(light) = &self.light {
            cx.budget.add(cx.topic, light.demand());
            self.own.deps_max = LIGHT_DEPS_MAX;
            self.set_store_state(self.held.summary, self.held.holes);
        } else {
            self.join_swarm(cx);
        }
        let state = self.state(cx.me, cx.now);
        self.emit(SyncEvent::State(Box::new(state)), cx);
    }

    fn join_swarm(&self, cx: &mut Context<'_>) {
        cx.push(Output::JoinGossip {
            topic: self.id(),
            swarm: self.swarm(),
            bootstrap: self.addresses_of(&self.recent_peers()),
        });
        self.schedule_watermark(cx);
        self.schedule_periodic(cx);
    }

    fn stop(&mut self, cx: &mut Context<'_>) {
        if std::mem::replace(&mut self.stopping, true) {
            return;
        }
        self.refuse_held_writes(cx);
        self.end_own_check(cx);
        self.cancel_reads(cx);
        // If gossip lost our last writes, peers must not conclude that they were in sync.
        self.broadcast_watermark(cx);
        self.save_at_stop(cx);
    }

    /// Collects ids, so that the caller can mutate `self` while iterating.
    fn peers_where(&self, matches: impl Fn(NodeId, &Peer) -> bool) -> Vec<NodeId> {
        let matching = self.peers.iter().filter(|(id, peer)| matches(**id, peer));
        matching.map(|(id, _)| *id).collect()
    }

    pub(crate) fn id(&self) -> TopicId {
        self.keys.topic()
    }

    pub(crate) fn keys(&self) -> &TopicKeys {
        &self.keys
    }

    /// Emits an event that watchers will see after all entries now in the log.
    fn emit(&self, event: SyncEvent, cx: &mut Context<'_>) {
        cx.push(Output::Emit {
            topic: self.id(),
            upto: self.held.last,
            event,
        });
    }

    /// Returns or creates a peer's record. A full table evicts an idle untrusted peer, preferring
    /// one without an address: gossip signers are free to create.
    fn peer_mut(&mut self, node: NodeId, now: Instant) -> &mut Peer {
        if !self.peers.contains_key(&node) && self.peers.len() >= PEERS_PER_TOPIC_MAX {
            let idle = self.peers.iter().filter(|(id, peer)| {
                !peer.is_reached() && peer.session.is_none() && self.trust.trusted(**id).is_none()
            });
            let oldest = idle.min_by_key(|(_, peer)| (!peer.addresses.is_empty(), peer.heard));
            if let Some(oldest) = oldest.map(|(id, _)| *id) {
                self.peers.remove(&oldest);
            }
        }
        self.peers
            .entry(node)
            .or_insert_with(|| Box::new(Peer::new(now)))
    }

    /// The timestamp for local entries, normally `wall` (`STO-12`). A replay node with a slow clock
    /// would prune its own writes at once, so it stamps them above its floor and its newest entry.
    fn stamp(&self, wall: Timestamp) -> Timestamp {
        let floor = match self.held.summary.coverage {
            // A cache keeps its writes below its floor, which may lie in the future. Until its first refresh,
            // a light node's store prunes like any other.
            _ if self.is_stored_as_cache() || self.is_light() && self.is_whole() => return wall,
            Coverage::From { floor } => floor.time,
            Coverage::Complete if self.role == Role::Replay => Timestamp::default(),
            Coverage::Complete => return wall,
        };
        let near = self.recent.filter(|recent| *recent <= near_future(wall));
        // The floor can rise to one millisecond past the newest entry.
        let after = near.map(|recent| Timestamp::from_millis(recent.as_millis().saturating_add(1)));
        wall.max(floor).max(after.unwrap_or_default())
    }
}

/// The latest timestamp that a replay node does not treat as being in the future.
const fn near_future(wall: Timestamp) -> Timestamp {
    Timestamp::from_millis(
        wall.as_millis()
            .saturating_add(crate::limit::FUTURE_SLACK_MS),
    )
}

/// Treats history as contiguous up to the newest entry.
fn contiguous(newest: Option<OrderKey>) -> Contiguous {
    newest.map_or(Contiguous::Nothing, Contiguous::UpTo)
}
