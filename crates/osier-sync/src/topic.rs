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
mod dating;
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
mod origins;
mod peers;
mod reviews;
mod rewrites;
mod server;
mod sessions;
pub(crate) mod standby;
mod status;
mod subscribers;
mod subscriptions;
mod timelines;
mod trust;
mod writer;

use osier_core::{
    Entry, Instant, NodeId, NodeSecret, RecordHash, RefuseReason, TopicId, TopicKeys, Verified,
};
use osier_policy::Archived;
use osier_session::{Appended, ClientEnd, Hello, RequestKind, RosterOrder, TopicDigest};
use osier_status::{BehindCause, CompletionDetail, SyncEvent, TopicState};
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
    output::{ControlRecord, Introduction, Output, Request},
    own_chain::{Write, WriteDate, Writes},
    routes::{Route, Routes, Side},
    schedule::TopicTimer,
    space::CAN_SEQUENCE,
    topic::{
        base::Base,
        closed::Directive,
        collector::{Collector, TopicNews},
        commits::{Batch, Declaration, Origin},
        completion::Completion,
        gossip::Gossiper,
        history::History,
        light::{delivery, refresh},
        links::redial,
        offers::Offers,
        reviews::Reviews,
        rewrites::Rewrites,
        server::{Inbound, respond},
        sessions::{result::SessionResult, returning, split},
        standby::{Question, Seating},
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
    seating: Seating,
    gossiper: Gossiper,
    server: Inbound,
    offers: Offers,
    collector: Collector,
    reviews: Reviews,
    rewrites: Rewrites,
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
    /// Another topic has found this lost archive as it had left it.
    ArchiveReturned(NodeId),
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
        let mut base = Base::new(&mut setup, me, now, random);
        let offers = Offers::new(setup.notes.has_set_aside, setup.has_unjudged);
        let history = History::new(&base, setup, run, is_evictable, now);
        base.clock.recall_lags(history.ledger(), now.wall);
        Self {
            rewrites: Rewrites::new(&base, &history),
            completion: Completion::new(&base, history, now.at),
            base,
            subscribers: Box::default(),
            seating: Seating::default(),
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
        if cfg!(debug_assertions) {
            self.assert_invariants(cx);
        }
    }

    /// The checks walk all state, so only builds with debug assertions run them.
    fn assert_invariants(&self, cx: &Context<'_>) {
        self.base.assert_invariants(cx);
        self.completion.assert_invariants(&self.base, cx);
        self.subscribers.assert_invariants(cx);
        self.server.assert_invariants(&self.base);
        self.offers.assert_invariants(cx);
        self.collector.assert_invariants(cx);
        self.reviews.assert_invariants(&self.base);
        self.timelines.assert_invariants(&self.base, cx);
        if evaluation::may_run(&self.base, &self.completion, cx) {
            following::assert_invariants(&self.base);
            if !self.base.facts_changed.is_set() {
                links::assert_invariants(&self.base, cx);
            }
        }
    }

    fn apply(&mut self, event: TopicEvent, cx: &mut Context<'_>) {
        self.completion
            .history
            .follow_wall_clock(&mut self.base, cx);
        self.completion.history.follow_missing_text(&self.base);
        // A topic that is complete has been so up to this moment. That does not hold after a
        // suspension, during which the node heard nothing.
        let was_awake = !matches!(event, TopicEvent::Input(Input::Slept { .. }));
        if was_awake && self.completion.is_complete() {
            self.completion.history.note_complete(cx.wall);
        }
        match event {
            TopicEvent::Start => self.start(cx),
            TopicEvent::Input(input) => self.on_input(input, cx),
            TopicEvent::Space(directive) => closed::on_directive(
                &mut self.base,
                &mut self.completion,
                &mut self.timelines,
                &mut self.collector,
                directive,
                cx,
            ),
            TopicEvent::Timer(timer) => self.on_timer(timer, cx),
            TopicEvent::ArchiveReturned(archive) => {
                returning::on_archive_returned(&mut self.base, &mut self.completion, archive, cx);
            }
        }
        self.follow_up(cx);
    }

    fn on_input(&mut self, input: Input, cx: &mut Context<'_>) {
        let (base, completion) = (&mut self.base, &mut self.completion);
        match input {
            Input::Stop => self.stop(cx),
            Input::Close { .. } => {
                standby::recall_all(|_| true, cx);
                self.stop(cx);
            }
            Input::Publish { .. } | Input::SetValue { .. } | Input::PassOn { .. } => {
                self.on_write(input, cx);
            }
            Input::Trust {
                command,
                node,
                entry,
                ..
            } => completion
                .history
                .change_trust(base, command, (node, entry), cx),
            Input::DeclareComplete { command, .. } => {
                completion.declare_complete(base, Some(command), cx.wall, cx);
            }
            Input::DeclareRestored { command, .. } => {
                completion.declare(base, Some(command), Declaration::Restored, cx.wall, cx);
            }
            Input::Demand {
                command, demand, ..
            } => light::raise_demand(base, completion, command, demand, cx),
            Input::ListChain { command, page, .. } => light::list_chain(base, command, page, cx),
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
            Input::Outranked { values, .. } => rewrites::write_again(base, completion, values, cx),
            Input::DismissLoss { command, .. } => {
                completion.history.dismiss_loss(base, command, cx);
            }
            Input::Slept { .. } => completion.on_wake(base, cx),
            Input::SetRule { rule, .. } => base.set_rule(rule),
            Input::Replaced { .. }
            | Input::Neighbor { .. }
            | Input::Reached { .. }
            | Input::PeerLost { .. }
            | Input::Reconnected { .. }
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

    fn on_write(&mut self, input: Input, cx: &mut Context<'_>) {
        let (base, completion) = (&mut self.base, &mut self.completion);
        match input {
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
                    date: WriteDate::Now,
                },
                cx,
            ),
            Input::SetValue {
                command,
                items,
                mut overwrite,
                ..
            } => {
                for fetched in self.timelines.subjects() {
                    overwrite.add_fetched(&fetched);
                }
                writer::set_value(base, completion, command, (items, &overwrite), cx);
            }
            Input::PassOn {
                command,
                kind,
                item,
                ..
            } => writer::send_ephemeral(base, &self.subscribers, command, kind, item, cx),
            _ => {}
        }
    }

    /// What connections and gossip report outside any stream.
    fn on_network(&mut self, input: Input, cx: &mut Context<'_>) {
        let (base, completion) = (&mut self.base, &mut self.completion);
        match input {
            Input::Replaced { peer } => {
                links::connection_replaced(base, completion, peer, cx);
            }
            Input::Reconnected { peer } => links::reconnected(base, completion, peer, cx),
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
        // The roster of a standby's client is compared for each of its topics.
        let may_serve = match hello.kind() {
            Some(RequestKind::Standby) => self.base.authority.admits(client),
            _ => self.base.may_serve(client, named),
        };
        if hello.kind() == Some(RequestKind::Offer) {
            self.collector
                .on_offer(&self.base, ask, (client, named), hello, cx);
        } else if !may_serve {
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
                &mut self.base,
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
        let (base, completion) = (&mut self.base, &mut self.completion);
        closed::start(base, completion, &mut self.collector, cx);
        if self.offers.has_set_aside() || reviews::may_have_branches(base) {
            self.reviews.plan(cx.now);
        }
        let stored_id = completion.history.ledger().store();
        completion.account_for_stored_loss(base, cx);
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
        } else if completion.history.ledger().store() == stored_id {
            base.join_swarm(cx);
        } else {
            base.await_stored_id();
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

    /// Applies the records among entries that the store has yet to get. Those about this node wait
    /// for it, because they change which of its own entries the log has.
    fn apply_unstored_control(&mut self, entries: &[Verified<Entry>], cx: &mut Context<'_>) {
        let mut records = self.base.authority.control_records(entries);
        records.retain(|record| !record.is_about(cx.me));
        self.apply_control(records, cx);
    }

    fn apply_control(&mut self, records: Vec<ControlRecord>, cx: &mut Context<'_>) {
        if !records.is_empty() && reviews::may_have_branches(&self.base) {
            self.reviews.plan(cx.now);
        }
        let news = trust::apply_records(&mut self.base, &mut self.completion, records, cx);
        if news.has_changed {
            self.reviews.note_access_changed();
        }
        if news.has_revoked {
            self.timelines.note_revocation(cx.now);
        }
        // A cache keeps its own entries in quarantine, and no commit reports that.
        if news.has_revoked_me || news.has_revoked && self.offers.has_set_aside() {
            self.on_set_aside(cx.now);
        }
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
        if pending.ledger.is_some() {
            self.base.on_ledger_written(cx);
        }
        match result {
            Ok(reports) => {
                let report = reports
                    .into_iter()
                    .find(|report| report.topic == self.base.id());
                // The refused entries may be among those that have gone, and are never offered again then.
                let has_made_room = report
                    .as_ref()
                    .is_some_and(|report| !report.removed.is_empty());
                if self.base.commits.end_refusal(&pending.links)
                    || has_made_room && self.base.commits.forget_refusal()
                {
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
                origins::on_failed(
                    &mut self.base,
                    &mut self.completion,
                    &pending.origin,
                    &error,
                    cx,
                );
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
            self.completion.history.on_ledger_saved(write);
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
        if matches!(pending.origin, Origin::Edit(None, _)) {
            self.offers.note_cache_ended();
        }
        let turned_away = pending.screening.turned_away;
        origins::on_stored(
            &mut self.base,
            &mut self.completion,
            pending.origin,
            stored,
            turned_away,
            cx,
        );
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
            (Side::Client, SessionEvent::Archived(positions)) => {
                delivery::on_refresh_receipt(base, &mut completion.history, peer, &positions);
            }
            (_, SessionEvent::Archived(positions)) => {
                delivery::on_archived(base, &mut completion.history, peer, &positions);
            }
            (Side::Client, SessionEvent::Refreshed(refreshed)) => {
                self.apply_unstored_control(&refreshed.entries, cx);
                refresh::on_refreshed(&mut self.base, &mut self.completion, stream, *refreshed, cx);
            }
            (Side::Client, event @ SessionEvent::Started { .. }) => {
                sessions::on_event(base, completion, stream, event, cx);
                gossip::on_session_granted(base, completion, peer, cx);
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
                self.on_appended(stream, *appended, cx);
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
            // A roster stream belongs to the space, and a standby to the engine.
            (Side::Bucket | Side::Roster | Side::StandbyClient | Side::StandbyProvider, _) => {}
        }
    }

    fn on_appended(
        &mut self,
        stream @ (node, _): (NodeId, SessionKey),
        appended: Appended,
        cx: &mut Context<'_>,
    ) {
        self.base
            .subscriptions
            .on_update(node, appended.end.summary.state, cx);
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
                stream,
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
        if has_news && evaluation::may_run(base, completion, cx) {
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

        // 5. What is set aside is offered and reviewed, and the own chain is searched. All ask how far the history is synced.
        self.rewrites.search_if_due(base, completion, cx);
        self.offers.make(base, &completion.history, cx);
        if CAN_SEQUENCE {
            self.collector.watch_office(base, &completion.history);
            self.reviews.begin_if_due(base, completion, cx);
        }

        // 6. Subscribers hear the result, and the ledger is stored after the last checkpoint has been signed.
        self.subscribers.keep_up(base, completion, has_news, cx);
        self.seating.keep_up(base, completion, has_news, cx);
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

    pub(crate) fn seat(
        &mut self,
        question: &Question,
        cx: &mut Context<'_>,
    ) -> Option<TopicDigest> {
        self.seating
            .seat(&self.base, &self.completion, question, cx)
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

    pub(crate) fn is_declared_since_loss(&self) -> bool {
        self.completion.history.ledger().is_store_declared()
    }

    pub(crate) fn has_unseen_run(&self) -> bool {
        self.completion.history.has_unseen_run(&self.base)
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
