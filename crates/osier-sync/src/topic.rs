//! The state machine of one topic: it routes each event to the parts that must hear of it, and then runs the steps of
//! `Topic::follow_up`.
//!
//! A part uses only the parts below it, and changes their state through their methods. `docs/architecture.md` lists them in order, and
//! `cargo xtask arrows` holds the code to that list.

pub(crate) mod authority;
pub(crate) mod base;
mod broadcaster;
mod buckets;
pub(crate) mod closed;
pub(crate) mod collector;
mod commits;
mod comparisons;
pub(crate) mod compat;
pub(crate) mod completion;
mod evaluation;
mod following;
mod gossip;
pub(crate) mod history;
mod light;
mod links;
mod live;
mod message_clock;
mod mode;
mod offers;
mod peers;
mod reviews;
mod server;
mod sessions;
mod status;
mod subscribers;
mod subscriptions;
mod timelines;
mod writer;

use std::sync::Arc;

use osier_core::{
    Control, Entry, Instant, NodeId, NodeSecret, RecordHash, RefuseReason, TopicId, TopicKeys,
    Verified,
};
use osier_policy::{Archived, TrustList};
use osier_roster::Log;
use osier_session::{
    Appended, ClientEnd, Hello, RequestKind, RosterOrder, ViewError, limit::WANT_HASHES_MAX,
};
use osier_status::{BehindCause, CommandError, CompletionDetail, SyncEvent, TopicState};
use rand_chacha::ChaCha20Rng;
use rand_core::Rng;

use crate::{
    context::Context,
    cuts::Review,
    engine::{BucketStatement, Now},
    input::{
        AskId, BatchId, CommandId, DiskError, Input, SessionEvent, SessionKey, TopicReport,
        TopicSetup,
    },
    limit::{LIGHT_DEPS_MAX, ROSTER_RETRY_MS},
    output::{ControlRecord, Introduction, Output, Reply, Request},
    own_chain::{Write, Writes},
    routes::{Route, Routes, Side},
    schedule::TopicTimer,
    space::CAN_SEQUENCE,
    topic::{
        authority::{TrustChange, roster::Freeze},
        base::Base,
        closed::Directive,
        collector::{Collector, TopicNews},
        commits::{Batch, BatchOutcome, Declaration, Origin},
        completion::Completion,
        gossip::Gossiper,
        history::{History, Loss},
        light::{delivery, refresh},
        links::redial,
        offers::Offers,
        reviews::Reviews,
        server::{Inbound, respond},
        sessions::{result::SessionResult, split},
        status::next_step,
        subscribers::Subscribers,
        timelines::Timelines,
    },
};

#[derive(Debug)]
pub(crate) struct Topic {
    base: Base,
    completion: Completion,
    subscribers: Box<Subscribers>,
    gossiper: Gossiper,
    server: Inbound,
    offers: Offers,
    collector: Collector,
    reviews: Reviews,
    timelines: Timelines,
}

#[derive(Debug)]
pub(crate) enum TopicEvent {
    /// The topic was just opened.
    Start,
    Input(Input),
    Timer(TopicTimer),
    /// From the topic's closed space.
    Space(Directive),
}

impl Topic {
    pub(crate) fn new(
        mut setup: TopicSetup,
        me: NodeId,
        is_evictable: bool,
        now: Now,
        random: &mut ChaCha20Rng,
    ) -> Self {
        let run = random.next_u64();
        let base = Base::new(&mut setup, me, now, random);
        let offers = Offers::new(setup.notes.has_set_aside, setup.has_unjudged);
        let history = History::new(&base, setup, run, is_evictable, now);
        Self {
            completion: Completion::new(&base, history, now.at),
            base,
            subscribers: Box::default(),
            gossiper: Gossiper::default(),
            server: Inbound::default(),
            offers,
            collector: Collector::default(),
            reviews: Reviews::default(),
            timelines: Timelines::default(),
        }
    }

    /// Applies an event and follows it up. Then it does the same for each request that was denied meanwhile.
    pub(crate) fn handle(&mut self, event: TopicEvent, cx: &mut Context<'_>) {
        self.apply(event, cx);
        // A refusal can lead to a request to another node, which this loop then meets.
        while let Some(refusal) = self.base.next_denial() {
            self.apply(TopicEvent::Input(refusal), cx);
        }
    }

    fn apply(&mut self, event: TopicEvent, cx: &mut Context<'_>) {
        self.completion
            .history
            .follow_wall_clock(&mut self.base, cx);
        self.completion.history.ledger_mut().set_lacks_much_text(
            self.base.commits.held().missing_text.items > WANT_HASHES_MAX as u64,
        );
        // A topic that is complete has been so up to this moment. That does not hold after a
        // suspension, during which the node heard nothing.
        let was_awake = !matches!(event, TopicEvent::Input(Input::Slept { .. }));
        if was_awake && self.completion.is_complete() {
            self.completion.history.note_complete(cx.wall);
        }
        match event {
            TopicEvent::Start => self.start(cx),
            TopicEvent::Input(input) => self.on_input(input, cx),
            TopicEvent::Space(directive) => self.on_directive(directive, cx),
            TopicEvent::Timer(timer) => self.on_timer(timer, cx),
        }
        self.follow_up(cx);
    }

    fn on_input(&mut self, input: Input, cx: &mut Context<'_>) {
        let (base, completion) = (&mut self.base, &mut self.completion);
        match input {
            Input::Stop | Input::Close { .. } => self.stop(cx),
            Input::Publish {
                command,
                kind,
                entries,
                key,
                ..
            } => writer::publish(
                base,
                completion,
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
            } => writer::send_ephemeral(base, &self.subscribers, command, kind, item, cx),
            Input::Trust {
                command,
                node,
                entry,
                ..
            } => completion
                .history
                .change_trust(base, command, (node, entry), cx),
            Input::DeclareComplete { command, .. } => {
                completion.declare(base, Some(command), Declaration::Complete, cx.wall, cx);
            }
            Input::DeclareRestored { command, .. } => {
                completion.declare(base, Some(command), Declaration::Restored, cx.wall, cx);
            }
            Input::Demand {
                command, demand, ..
            } => light::raise_demand(base, completion, command, demand, cx),
            Input::AllowWrites { command, .. } => {
                completion.history.allow_writes(base, command, cx);
            }
            Input::BucketAhead { url, .. } => {
                completion
                    .buckets
                    .on_bucket_ahead(base, &mut completion.history, url, cx);
            }
            Input::Inspected { found, .. } => completion.history.on_inspected(found),
            Input::Reviewed { id, revision, .. } => {
                self.reviews.on_reviewed(base, completion, id, revision, cx);
            }
            Input::DismissLoss { command, .. } => {
                completion.history.dismiss_loss(base, command, cx);
            }
            Input::Slept { .. } => completion.on_wake(base, cx),
            Input::SetRule { rule, .. } => base.set_rule(rule),
            Input::Replaced { .. }
            | Input::Neighbor { .. }
            | Input::Reached { .. }
            | Input::PeerLost { .. }
            | Input::Gossip { .. }
            | Input::GossipLagged { .. } => self.on_network(input, cx),
            Input::Timeline {
                timeline, wanted, ..
            } => self.timelines.set(base, completion, timeline, wanted, cx),
            Input::SessionRequested {
                ask,
                peer,
                hello,
                roster,
                ..
            } => self.on_request(ask, (peer, roster), &hello, cx),
            Input::Session { key, mut event } => {
                base.expect_topic_soon(&mut event);
                self.on_session_event(key, event, cx);
            }
            Input::Durable { batch, result } => self.durable(batch, result, cx),
            Input::Pruned(report) => completion.pruned(base, &report),
            Input::Forks { forks, .. } => base.commits.set_forks(forks),
            Input::SetAside { .. } => self.on_set_aside(cx.now),
            Input::LossFound { .. } => completion.on_loss(base, cx),
            Input::Unreadable { is_unreadable, .. } => {
                if base.commits.set_unreadable(is_unreadable) {
                    base.facts_changed.set();
                }
            }
            Input::TextLost { missing, .. } => {
                completion.on_text_lost(base, missing, cx);
            }
            Input::Open(_)
            | Input::CacheLimit { .. }
            | Input::Roster { .. }
            | Input::Chains { .. }
            | Input::Tick => {}
        }
    }

    /// What connections and gossip report outside any stream.
    fn on_network(&mut self, input: Input, cx: &mut Context<'_>) {
        let (base, completion) = (&mut self.base, &mut self.completion);
        match input {
            Input::Replaced { peer } => {
                links::connection_replaced(base, completion, peer, cx);
            }
            Input::Neighbor { .. } | Input::Gossip { .. } if !base.is_in_swarm() => {}
            Input::Neighbor { peer, up: true, .. } => self.neighbor_up(peer, cx),
            Input::Neighbor { peer, .. } => {
                links::neighbor_down(base, completion, peer, cx);
            }
            Input::Reached { peer, address, .. } => {
                links::reached_at(base, &mut completion.history, peer, address, cx);
            }
            Input::PeerLost { peer } => {
                links::connection_lost(base, &mut completion.history, peer, cx);
            }
            Input::Gossip { bytes, .. } => {
                self.gossiper
                    .on_gossip(base, completion, &self.subscribers, &bytes, cx);
            }
            Input::GossipLagged { .. } => {
                completion.fall_behind(base, BehindCause::GossipLagged, cx);
            }
            _ => {}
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
        if hello.kind() == Some(RequestKind::Offer) {
            self.collector
                .on_offer(&self.base, ask, (client, named), hello, cx);
        } else if !self.base.may_serve(client, named) {
            cx.push(Output::refusal(
                ask,
                hello,
                RefuseReason::Roster,
                ROSTER_RETRY_MS,
            ));
        } else if hello.kind().is_none() {
            self.server.on_session_request(
                &mut self.base,
                &mut self.completion,
                ask,
                client,
                hello,
                cx,
            );
        } else {
            respond::on_question(
                &self.base,
                &mut self.completion,
                &mut self.subscribers,
                ask,
                client,
                hello,
                cx,
            );
        }
    }

    fn start(&mut self, cx: &mut Context<'_>) {
        self.start_closed(cx);
        let (base, completion) = (&mut self.base, &mut self.completion);
        if self.offers.has_set_aside() || reviews::may_have_branches(base) {
            self.reviews.plan(cx.now);
        }
        match completion.history.take_loss() {
            Some(Loss::Entries) => completion.on_loss(base, cx),
            Some(Loss::Everything) => completion.begin_recovery(base, cx),
            None => {}
        }
        // The trust list is stored apart from the ledger, and may be ahead of it.
        completion.update_ledger_trust(base, &[], cx);
        links::pace_restart(base, cx);
        completion.buckets.update(base, &completion.history, cx);
        completion
            .buckets
            .check_own_bucket(base, &mut completion.history, cx);
        if let Some(light) = base.mode.light() {
            cx.budget.add(cx.topic, light.demand());
            base.own.limit_dependencies(LIGHT_DEPS_MAX);
            completion.review_store_state(base);
        } else {
            base.join_swarm(cx);
        }
        let state = status::state(base, completion, cx.now);
        base.emit(SyncEvent::State(Box::new(state)), cx);
    }

    fn stop(&mut self, cx: &mut Context<'_>) {
        let (base, completion) = (&mut self.base, &mut self.completion);
        if base.is_stopping() {
            return;
        }
        base.begin_stop();
        writer::refuse_held_writes(base, &completion.history, cx);
        completion.history.end_own_check(base, cx);
        completion
            .buckets
            .cancel_reads(base, &completion.history, cx);
        // If gossip lost our last writes, peers must not conclude that they were in sync.
        gossip::broadcast_watermark(base, completion, cx);
        completion.history.save_at_stop(base, cx);
    }

    fn trust_stored(&mut self, id: CommandId, edit: TrustChange, cx: &mut Context<'_>) {
        let before = self.base.authority.trust().clone();
        let changed = self.base.authority.edit_trust(edit);
        self.trust_changed(&before, cx);
        self.confine_trust(cx);
        cx.reply(id, changed.map(|()| Reply::Done));
    }

    /// Applies the records among entries that the store has yet to get. Those about this node wait
    /// for it, because they change which of its own entries the log has.
    fn apply_unstored_control(&mut self, entries: &[Verified<Entry>], cx: &mut Context<'_>) {
        let mut records = self.base.authority.control_records(entries);
        records.retain(|record| !record.is_about(cx.me));
        self.apply_control(records, cx);
    }

    /// Applies grants and revocations, which also affect running sessions (`POL-202`).
    fn apply_control(&mut self, records: Vec<ControlRecord>, cx: &mut Context<'_>) {
        if !records.is_empty() && reviews::may_have_branches(&self.base) {
            self.reviews.plan(cx.now);
        }
        let mut changed = false;
        for record in records {
            let is_revocation = matches!(record.control, Control::Revoke { .. });
            let is_about_me = record.is_about(cx.me);
            if self.base.authority.note_record(record) {
                changed = true;
                if is_about_me {
                    self.completion
                        .history
                        .on_own_access_changed(&self.base, cx);
                }
                if is_revocation {
                    self.timelines.note_revocation(cx.now);
                }
                // A cache keeps its own entries in quarantine, and no commit reports that.
                if is_revocation && (is_about_me || self.offers.has_set_aside()) {
                    self.on_set_aside(cx.now);
                }
            }
        }
        if changed {
            self.reviews.note_access_changed();
            let before = self.base.authority.trust_granted();
            self.completion
                .buckets
                .update(&mut self.base, &self.completion.history, cx);
            self.trust_changed(&before, cx);
        }
    }

    fn trust_changed(&mut self, before: &TrustList, cx: &mut Context<'_>) {
        self.completion.on_trust_changed(&mut self.base, before, cx);
        refresh::recheck_cache_after_distrust(&mut self.base, &mut self.completion, before, cx);
    }

    fn start_closed(&mut self, cx: &mut Context<'_>) {
        if let Some(closed) = self.base.authority.roster() {
            closed.guard_gossip(cx);
            self.base.peers.locate_archives(&self.base.authority, cx);
            self.confine_trust(cx);
            closed::apply_roster(
                &mut self.base,
                &mut self.completion.history,
                &mut self.collector,
                cx,
            );
        }
    }

    fn on_directive(&mut self, directive: Directive, cx: &mut Context<'_>) {
        match directive {
            Directive::Follow(log) => {
                let swarm = self.base.swarm();
                if self.base.authority.upgraded_log().is_none() && log.roster().is_upgraded() {
                    closed::end_subscribers(&self.base, cx);
                }
                self.follow_roster(&log, cx);
                if self.base.swarm() != swarm && self.base.is_in_swarm() {
                    self.base.enter_swarm(cx);
                }
            }
            Directive::Published => {
                if let Some(closed) = self.base.authority.roster_mut() {
                    closed.note_published();
                }
            }
            Directive::Freeze(freeze) => self.freeze(freeze, cx),
            Directive::Found => self.completion.history.found(&mut self.base, cx),
            Directive::Declare(_)
                if self.completion.history.vouches_for_itself(&self.base)
                    && self.completion.is_complete() => {}
            Directive::Declare(time) => {
                self.completion
                    .declare(&mut self.base, None, Declaration::Complete, time, cx);
            }
            Directive::Resync => self
                .completion
                .fall_behind(&mut self.base, BehindCause::Gap, cx),
        }
    }

    fn follow_roster(&mut self, log: &Arc<Log>, cx: &mut Context<'_>) {
        let Some(closed) = self.base.authority.roster_mut() else {
            return;
        };
        let change = closed.follow(log, cx);
        if self.base.authority.is_barred() && !change.was_barred {
            // The archives go on where this node cannot see them, so they must not count as having left (`POL-205`).
            self.completion.history.ledger_mut().sleep();
        }
        if change.is_decided || change.was_barred {
            self.base.facts_changed.set();
            self.base.peers.locate_archives(&self.base.authority, cx);
            self.timelines.retry_refused(cx.now);
        }
        self.confine_trust(cx);
        if change.has_new_archives {
            self.trust_archives(cx);
        }
        if let Some(before) = change.before.filter(|_| change.is_decided) {
            closed::expel(&self.base, cx);
            if before.roster().last_exclusion() != log.roster().last_exclusion() {
                closed::renew_requests(&mut self.base, &mut self.completion, cx);
            }
            self.drop_doubted_answers(&before, log, cx);
        }
        closed::ask_admitted_again(&mut self.base, cx);
        if change.has_own_access_changed {
            self.completion
                .history
                .on_own_access_changed(&self.base, cx);
        }
        closed::apply_roster(
            &mut self.base,
            &mut self.completion.history,
            &mut self.collector,
            cx,
        );
        closed::refetch_turned_away(&mut self.base, &mut self.completion, cx);
    }

    fn confine_trust(&mut self, cx: &mut Context<'_>) {
        if let Some(before) = self.base.authority.distrust_removed() {
            self.trust_changed(&before, cx);
        }
    }

    fn trust_archives(&mut self, cx: &mut Context<'_>) {
        let before = self.base.authority.trust_granted();
        self.completion.restart_provider_wait(cx.now);
        self.trust_changed(&before, cx);
        let mut new = self
            .base
            .peers
            .matching(|node, _| self.base.authority.trusts(node));
        new.retain(|node| before.trusted(*node).is_none());
        self.base.join_through(&new, cx);
    }

    fn drop_doubted_answers(&mut self, before: &Log, log: &Log, cx: &mut Context<'_>) {
        let Some(closed) = self.base.authority.roster_mut() else {
            return;
        };
        for node in closed.narrow(before, log, cx.now) {
            self.timelines.forget(node, cx);
            refresh::forget_matches(&mut self.base);
            following::end(
                &mut self.base,
                &mut self.completion,
                node,
                SessionResult::Redundant,
                cx,
            );
        }
    }

    fn freeze(&mut self, freeze: Freeze, cx: &mut Context<'_>) {
        let before_freeze = self.base.commits.batches_with_entries().next_back();
        let Some(closed) = self.base.authority.roster_mut() else {
            return;
        };
        closed.freeze(freeze, before_freeze);
        closed::refetch_turned_away(&mut self.base, &mut self.completion, cx);
        writer::advance_writes(&mut self.base, &mut self.completion, cx);
    }

    /// Handles `Input::Durable`, which also reports a failed commit.
    fn durable(
        &mut self,
        batch: BatchId,
        result: Result<Vec<TopicReport>, DiskError>,
        cx: &mut Context<'_>,
    ) {
        let Some(pending) = self.base.commits.finish(batch) else {
            return;
        };
        match result {
            Ok(reports) => {
                let report = reports
                    .into_iter()
                    .find(|report| report.topic == self.base.id());
                if self.base.commits.end_refusal(&pending.links) {
                    self.base.facts_changed.set();
                }
                self.on_committed(*pending, report, cx);
            }
            Err(error) => {
                if !pending.links.is_empty()
                    && !matches!(pending.origin, Origin::Own(..))
                    && self.base.commits.note_refusal(&pending.links, &error, cx)
                {
                    self.base.facts_changed.set();
                }
                self.on_commit_failed(&pending.origin, &error, cx);
            }
        }
        self.completion.history.cover_reported(&mut self.base);
        sessions::end_settled(&mut self.base, &mut self.completion, cx);
    }

    fn on_committed(
        &mut self,
        mut pending: Batch,
        report: Option<TopicReport>,
        cx: &mut Context<'_>,
    ) {
        if let Some(write) = &pending.ledger {
            self.completion.history.ledger_mut().mark_stored(write);
        }
        let stored = pending.outcome(report.as_ref(), self.base.drops_unlinked());
        if let Some(report) = report {
            if !report.withheld.is_empty() || !report.removed.is_empty() {
                self.on_set_aside(cx.now);
            }
            self.completion
                .on_report(&mut self.base, report, &mut pending, &stored.withheld, cx);
        }
        refresh::note_stored_records(&mut self.base, &pending.control);
        self.apply_control(pending.control, cx);
        closed::on_roster_notes_stored(
            &mut self.base,
            &mut self.completion,
            &mut self.collector,
            pending.screening.notes,
            cx,
        );
        let BatchOutcome {
            withheld,
            dropped,
            sent,
            known,
            opened_holes,
            missed,
        } = stored;
        let (base, completion) = (&mut self.base, &mut self.completion);
        match pending.origin {
            Origin::Own(_, entries) => {
                writer::on_own_committed(base, completion, entries, &withheld, &dropped, cx);
            }
            Origin::Gossip if opened_holes => completion.schedule_hole_check(base, cx),
            Origin::Gossip | Origin::Notes | Origin::Ledger | Origin::Roster => {}
            Origin::Edit(Some(session), _) => {
                refresh::on_refresh_stored(base, completion, session, cx);
            }
            Origin::Edit(None, _) => {
                self.offers.note_cache_ended();
                light::on_cache_ended(base, completion, cx);
            }
            Origin::Subscription(node, end) => {
                refresh::on_appended_stored(base, &mut completion.history, node, &end);
            }
            Origin::Delivered(session, to_gossip) => {
                sessions::on_stored(base, session, 0, Ok(withheld), cx);
                gossip::send_entries(base, completion, to_gossip, cx);
                completion.schedule_hole_check(base, cx);
            }
            Origin::Offered(session) => {
                sessions::on_stored(base, session, 0, Ok(pending.screening.turned_away), cx);
                completion.schedule_hole_check(base, cx);
            }
            Origin::Token(peer, token) => base.peers.set_token(peer, token),
            Origin::Session(session, batch, token) => {
                if let Some(token) = token {
                    base.peers.set_token(session.0, token);
                }
                sessions::on_stored(base, session, batch, Ok(withheld), cx);
                split::update(base, completion, session, sent, known, cx);
            }
            Origin::BucketRead(key, evidence) => {
                completion.read_stored(base, key, Ok(*evidence), cx);
            }
            Origin::Trust(command, change) => self.trust_stored(command, change, cx),
            Origin::Declared(command, record, what) => {
                completion.history.declared(base, record, what, cx);
                if let Some(command) = command {
                    cx.reply(command, Ok(Reply::Done));
                }
            }
        }
        if missed {
            // A new grant admits entries that were dropped earlier.
            self.completion.fetch_again(&mut self.base, cx);
        }
    }

    fn on_commit_failed(&mut self, origin: &Origin, error: &DiskError, cx: &mut Context<'_>) {
        let (base, completion) = (&mut self.base, &mut self.completion);
        let failed = || Err(CommandError::from(error));
        match *origin {
            Origin::Own(..) => {
                for (command, _) in base.own.abandon() {
                    cx.reply(command, failed());
                }
                writer::write_own(base, &mut completion.history, cx);
            }
            Origin::Edit(Some(session), _)
            | Origin::Delivered(session, _)
            | Origin::Offered(session) => {
                sessions::on_stored(base, session, 0, Err(()), cx);
            }
            Origin::Edit(None, _) => base.facts_changed.set(),
            Origin::Subscription(node, _) => {
                following::end(base, completion, node, SessionResult::Redundant, cx);
            }
            Origin::Gossip => completion.fall_behind(base, BehindCause::Gap, cx),
            Origin::Session(session, batch, _) => {
                sessions::on_stored(base, session, batch, Err(()), cx);
            }
            Origin::Trust(command, _) | Origin::Declared(Some(command), ..) => {
                cx.reply(command, failed());
            }
            Origin::BucketRead(key, _) => {
                let doing = "recording a bucket's marker";
                let cause = error.to_string();
                completion.read_stored(base, key, Err(ViewError { doing, cause }.into()), cx);
            }
            Origin::Ledger => completion.history.ledger_not_saved(cx),
            Origin::Roster => closed::on_roster_not_stored(base, cx),
            // Losing a token or a note only slows down a later start. Without a declaration, the next change is
            // refused as incomplete, which tells the owner to make it again.
            Origin::Token(..) | Origin::Notes | Origin::Declared(None, ..) => {}
        }
    }

    /// Entries may have been set aside.
    fn on_set_aside(&mut self, now: Instant) {
        self.offers.note_set_aside();
        self.reviews.plan(now);
        self.collector.ask_for_review();
    }

    fn neighbor_up(&mut self, node: NodeId, cx: &mut Context<'_>) {
        links::add_neighbor(&mut self.base, &mut self.completion.history, node, cx);
        self.gossiper
            .greet(&mut self.base, &mut self.completion, cx);
        links::on_new_link(&mut self.base, node, cx);
    }

    /// Handles an event from an inbound or outbound session.
    fn on_session_event(&mut self, key: SessionKey, event: SessionEvent, cx: &mut Context<'_>) {
        // Ended sessions have no route, which filters out their late events.
        let Some(Route { peer, side, .. }) = cx.routes.session(key) else {
            return;
        };
        let stream = (peer, key);
        let (base, completion) = (&mut self.base, &mut self.completion);
        match (side, event) {
            (_, SessionEvent::Archived(positions)) => {
                delivery::on_archived(base, &mut completion.history, peer, &positions);
            }
            (Side::Client, SessionEvent::Refreshed(refreshed)) => {
                self.apply_unstored_control(&refreshed.entries, cx);
                refresh::on_refreshed(&mut self.base, &mut self.completion, stream, *refreshed, cx);
            }
            (Side::Client, event) => {
                sessions::on_event(base, completion, stream, event, cx);
            }
            (Side::Provider, event) => {
                self.server.on_event(base, completion, stream, event, cx);
            }
            (Side::Delivery, event) => {
                delivery::on_delivery_event(base, completion, peer, &event, cx);
            }
            (Side::Offerer, event) => self.offers.on_event(key, &event, cx),
            (Side::Collector, event) => {
                self.collector
                    .on_event(base, &mut completion.history, stream, event, cx);
            }
            (Side::Slice, event) => {
                split::on_slice_event(base, &mut completion.history, stream, event, cx);
            }
            (Side::ExcerptClient, event) => self.route_excerpt_event(stream, event, cx),
            (Side::RunClient, event) => {
                completion.on_runs_event(base, stream, event, cx);
            }
            (Side::Subscriber, SessionEvent::Appended(appended)) => {
                self.on_appended(peer, *appended, cx);
            }
            (Side::Subscriber, event) => following::on_event(base, completion, peer, event, cx),
            (Side::Responder | Side::Publisher | Side::Refresher, event) => {
                respond::on_responder_event(
                    base,
                    completion,
                    &mut self.subscribers,
                    stream,
                    event,
                    cx,
                );
            }
            (Side::Bucket, SessionEvent::Bucket(event)) => {
                completion.on_read_event(base, stream, event, cx);
            }
            // A roster stream belongs to the space.
            (Side::Bucket | Side::Roster, _) => {}
        }
    }

    fn on_appended(&mut self, node: NodeId, appended: Appended, cx: &mut Context<'_>) {
        self.base
            .subscriptions
            .on_update(node, appended.end.summary.state);
        let has_room = self.timelines.follow(&mut self.base, node, &appended, cx);
        self.base
            .clock
            .note_message_times(&self.base.authority, &appended.entries, cx);
        self.completion
            .history
            .confirm_by_subscription(&self.base, node, &appended);
        // A new archive must be asked too, however late the store gets its grant.
        self.apply_unstored_control(&appended.entries, cx);
        if self.base.subscriptions.feeds_cache(node) {
            refresh::store_appended(
                &mut self.base,
                &mut self.completion.history,
                node,
                appended,
                cx,
            );
        }
        if !has_room {
            following::end(
                &mut self.base,
                &mut self.completion,
                node,
                SessionResult::Redundant,
                cx,
            );
        }
    }

    fn route_excerpt_event(
        &mut self,
        stream: (NodeId, SessionKey),
        event: SessionEvent,
        cx: &mut Context<'_>,
    ) {
        if let SessionEvent::ClientEnded(ClientEnd::Excerpted(excerpt)) = &event {
            self.timelines.resume_session(&mut self.base, stream.0, cx);
            // The owner has signed these, and their order of arrival does not matter (`ENT-208`). The store gets them with the rest
            // of the history.
            self.apply_unstored_control(excerpt.controls(), cx);
        }
        self.timelines
            .on_excerpt_event(&mut self.base, &mut self.completion, stream, event, cx);
    }

    fn on_timer(&mut self, timer: TopicTimer, cx: &mut Context<'_>) {
        let (base, completion) = (&mut self.base, &mut self.completion);
        match timer {
            TopicTimer::ApplyRoster => {
                closed::apply_roster(base, &mut completion.history, &mut self.collector, cx);
            }
            TopicTimer::Watermark => {
                self.gossiper.watermark_due(base, completion, cx);
            }
            TopicTimer::Evaluate | TopicTimer::Runs => base.facts_changed.set(),
            TopicTimer::Compare(peer) => {
                comparisons::comparison_due(base, completion, peer, cx);
            }
            TopicTimer::Periodic => {
                comparisons::periodic_due(base, completion, cx);
            }
            TopicTimer::SavePeers => completion.history.save_notes(base, cx),
            TopicTimer::SaveLedger => completion.history.ledger_due(base, cx),
            // What these wait for runs after every event, so they only have to cause one.
            TopicTimer::Inspect
            | TopicTimer::Timelines
            | TopicTimer::Subscribers
            | TopicTimer::Trim
            | TopicTimer::Swarm
            | TopicTimer::Space
            | TopicTimer::Offer
            | TopicTimer::Review
            | TopicTimer::Delivery => {}
            TopicTimer::Refusal => {
                if base.commits.expire_refusal(cx.now) {
                    base.facts_changed.set();
                }
            }
            TopicTimer::Pending => completion.history.pending_due(),
            TopicTimer::OwnBucket => completion.history.end_own_check(base, cx),
            TopicTimer::HeldWrites => {
                writer::refuse_held_writes(base, &completion.history, cx);
            }
            TopicTimer::Holes => completion.holes_due(base, cx),
            TopicTimer::Retry(peer) => {
                sessions::retry(base, completion, peer, cx);
            }
            TopicTimer::Silence(peer) => {
                sessions::on_timeout(base, completion, peer, cx);
            }
            TopicTimer::Bucket(writer) => completion.bucket_due(base, writer, cx),
        }
    }

    /// The steps that follow every event. Each looks for its own work, so that no handler has to remember it.
    fn follow_up(&mut self, cx: &mut Context<'_>) {
        let (base, completion) = (&mut self.base, &mut self.completion);
        // 1. These two can change the facts, so they precede the verdict.
        completion.inspect_tips(base, cx);
        refresh::settle_disagreement(base);

        // 2. The verdict may end a recovery or fail it, which decides the writes that wait.
        let has_news = base.facts_changed.take();
        if has_news && !base.is_stopping() && !light::is_becoming_replica(base, cx) {
            evaluation::run(base, completion, cx);
            writer::advance_writes(base, completion, cx);
        }

        // 3. The sessions that the verdict needs have their slots by now.
        if let Some(archive) =
            completion
                .history
                .next_pending_question(base, has_news, completion.is_behind(), cx)
        {
            sessions::open_quiet(base, completion, archive, cx);
        }

        // 4. Timelines rest on the verdict, and end the subscriptions that a light node would otherwise count on.
        self.timelines.evaluate(base, completion, cx);
        light::tend(base, completion, cx);

        // 5. What is set aside is offered and reviewed. Both ask whether the history is complete.
        self.offers.make(base, &completion.history, cx);
        if CAN_SEQUENCE {
            self.collector.watch_office(base, &completion.history);
            self.reviews.begin_if_due(base, completion, cx);
        }

        // 6. Subscribers hear the result, and the ledger is stored after the last checkpoint has been signed.
        self.subscribers.keep_up(base, completion, has_news, cx);
        completion.history.store_ledger(base, cx);
    }

    pub(crate) fn state(&self, now: Instant) -> TopicState {
        status::state(&self.base, &self.completion, now)
    }

    pub(crate) fn detail(&self, now: Now) -> CompletionDetail {
        next_step::detail(&self.base, &self.completion, &self.subscribers, now)
    }

    pub(crate) fn is_reconnecting(&self, routes: &Routes) -> bool {
        redial::is_reconnecting(&self.base, &self.completion.history, routes)
    }

    pub(crate) fn archived(&self) -> Archived {
        self.completion.history.archived(&self.base)
    }

    pub(crate) fn bucket_statement(&mut self, secret: &NodeSecret, now: Now) -> BucketStatement {
        self.completion.bucket_statement(&self.base, secret, now)
    }

    pub(crate) fn closed_space(&self) -> Option<TopicId> {
        self.base.authority.closed_space()
    }

    pub(crate) fn take_news(&mut self) -> TopicNews {
        self.collector.take_news()
    }

    pub(crate) fn review(&self) -> Option<Review> {
        collector::review(&self.base, &self.completion.history, &self.offers)
    }

    pub(crate) fn reached_peers(&self) -> Vec<NodeId> {
        self.base.peers.reached()
    }

    pub(crate) fn contacts(&self) -> Vec<(NodeId, Vec<String>)> {
        self.base.contacts()
    }

    pub(crate) fn has_drained_since(&self, archive: NodeId, since: Instant) -> bool {
        self.base.peers.has_drained_since(archive, since)
    }

    pub(crate) fn is_ahead_of_applications(&self) -> bool {
        self.base.authority.is_ahead_of_applications()
    }

    pub(crate) fn has_settled_freeze(&self) -> bool {
        self.base.has_settled_freeze()
    }

    pub(crate) fn is_applying_roster(&self) -> bool {
        self.base.commits.is_applying_roster()
    }

    pub(crate) fn has_everything(&self) -> bool {
        self.completion.history.has_everything(&self.base)
    }

    pub(crate) fn has_lost_entries(&self) -> bool {
        self.completion.history.has_lost_entries()
    }

    pub(crate) fn vouches_for_itself(&self) -> bool {
        self.completion.history.vouches_for_itself(&self.base)
    }

    pub(crate) fn acts_as_archive(&self) -> bool {
        self.base.acts_as_archive()
    }

    pub(crate) fn keys(&self) -> &TopicKeys {
        self.base.keys()
    }

    /// For the space that this topic controls.
    pub(crate) fn open_roster_stream(
        &mut self,
        peer: NodeId,
        order: RosterOrder,
        addresses: Vec<String>,
        cx: &mut Context<'_>,
    ) -> SessionKey {
        let introduction = Introduction {
            addresses,
            ..Introduction::default()
        };
        self.base
            .open(peer, Request::Roster(Box::new(order)), introduction, cx)
    }

    /// For a topic that is closed: the writes that are queued, and the commit of those in flight.
    pub(crate) fn abandon_writes(&mut self) -> (Vec<CommandId>, Option<(BatchId, Writes)>) {
        let queued = self.base.own.refuse_waiting();
        let in_flight = self
            .base
            .commits
            .own_batch()
            .map(|batch| (batch, self.base.own.abandon()));
        (queued, in_flight)
    }
}
