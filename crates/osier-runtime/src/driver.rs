//! The event loop that feeds the engine and executes its outputs.
//!
//! It awaits only its queues: writes go to the disk thread, and sessions and gossip run in their
//! own tasks.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use osier_core::TopicId;
use osier_session::{FailureReason, Notice, ProviderEnd};
use osier_status::{CommandError, CompletionDetail, TopicState};
use osier_sync::{
    AdmitSession, AskId, BucketStatement, CommandId, Engine, Input, Inspection, Now, OpenSession,
    Output, ReadBucket, Reply, SessionEvent, SessionKey, has_slept, limit::AWAKE_CHECK_EVERY,
};
use osier_task::{block_in_place, cooperate, sleep_until, spawn_blocking};
use tokio::sync::{Notify, mpsc, oneshot, watch};

use crate::{
    clock::Clock,
    disk::Disk,
    driver_event::{Command, DriverEvent, Responder},
    ephemeral::Listeners,
    error::NodeError,
    gossip::Swarms,
    handle::Rosters,
    limit::{INLINE_PUBLISH_BYTES_MAX, SESSION_COMMANDS_MAX},
    metric::SharedCounters,
    net::{
        BucketSource, Connections, Decision, SessionCommand, SessionRequest, ask_to_host, is_local,
        open_session, read_bucket, retain_dialable,
    },
    timeline::Timelines,
    watch::Watchers,
};

/// One queue per source, so that local work takes priority over peers.
#[derive(Debug)]
pub(crate) struct DriverQueues {
    pub(crate) disk: mpsc::Receiver<Input>,
    pub(crate) commands: mpsc::Receiver<Command>,
    /// From sessions and connections.
    pub(crate) network: mpsc::Receiver<DriverEvent>,
    pub(crate) gossip: mpsc::Receiver<Input>,
    /// Signalled when a lagging watcher has room again.
    pub(crate) watchers: Arc<Notify>,
}

#[derive(Debug)]
pub(crate) struct Driver {
    pub(crate) engine: Engine,
    pub(crate) clock: Clock,
    /// The last look at the clock.
    pub(crate) awake_at: Now,
    pub(crate) disk: Disk,
    pub(crate) swarms: Swarms,
    pub(crate) connections: Arc<Connections>,
    pub(crate) buckets: Option<Arc<dyn BucketSource>>,
    /// Whether it dials nobody.
    pub(crate) is_isolated: bool,
    pub(crate) watchers: Watchers,
    pub(crate) listeners: Listeners,
    pub(crate) timelines: Timelines,
    pub(crate) rosters: watch::Sender<Rosters>,
    pub(crate) counters: SharedCounters,
    pub(crate) sessions: BTreeMap<SessionKey, mpsc::Sender<SessionCommand>>,
    pub(crate) asks: BTreeMap<AskId, oneshot::Sender<Decision>>,
    pub(crate) replies: BTreeMap<CommandId, Responder<Reply>>,
    /// Whether the unanswered commands may amount to more than one small entry.
    pub(crate) bulk_publish: bool,
    /// Each with the number of commits that must finish first.
    pub(crate) deferred: VecDeque<(u64, DeferredReply)>,
}

/// An answer on which the caller acts as if the store were current.
#[derive(Debug)]
pub(crate) enum DeferredReply {
    /// The caller may reopen or remove the topic.
    Closed(Responder<()>),
    /// The caller uploads it. It can name a store id that a crash would still forget (`STO-212`).
    Checkpoint(Box<BucketStatement>, Responder<BucketStatement>),
}

impl Driver {
    /// Runs until a `Stop` command, the last handle is dropped, or the disk thread exits.
    pub(crate) async fn run(&mut self, queues: &mut DriverQueues) {
        loop {
            cooperate().await;
            // Even an idle node reads the clock regularly, so that a long gap between two readings
            // can only mean a suspension.
            let check = self.awake_at.at.after(AWAKE_CHECK_EVERY);
            let deadline = self.engine.deadline().map_or(check, |at| at.min(check));
            let wake = self.clock.wake_at(deadline);
            // While the disk lags, the queues from peers are left unread. Their senders then wait,
            // which slows the peers down instead of filling memory.
            let has_room = !self.disk.is_behind();
            // The order is the priority. Disk results come first, because they complete work that
            // has been accepted and make room for more. Peers come last, so that no amount of
            // traffic can starve timers or local commands.
            tokio::select! {
                biased;
                input = queues.disk.recv() => match input {
                    Some(input) => self.on_disk(input),
                    None => return,
                },
                () = sleep_until(wake) => {
                    self.close_abandoned_timelines();
                    self.input(Input::Tick);
                }
                command = queues.commands.recv() => match command {
                    Some(Command::Stop) | None => return,
                    Some(command) => self.on_command(command),
                },
                () = queues.watchers.notified() => {
                    let now = self.now();
                    let engine = &self.engine;
                    self.watchers.catch_up(|topic| engine.state(topic, now).zip(engine.detail(topic, now)));
                }
                Some(event) = queues.network.recv(), if has_room => self.on_network(event),
                Some(input) = queues.gossip.recv(), if has_room => self.input(input),
            }
        }
    }

    pub(crate) fn on_disk(&mut self, input: Input) {
        if matches!(input, Input::Durable { .. }) {
            self.disk.on_finished();
        }
        // The engine may now sign entries that were waiting for the disk.
        self.signing_input(input);
        self.send_deferred();
    }

    pub(crate) fn on_network(&mut self, event: DriverEvent) {
        match event {
            DriverEvent::Input(input) => self.input(input),
            DriverEvent::SessionRequested(ask) => self.on_session_request(ask),
            DriverEvent::Session { key, event } => self.session(key, event),
        }
    }

    fn on_command(&mut self, command: Command) {
        match command {
            Command::Apply(input, reply) => {
                self.input(input);
                let _ = reply.send(Ok(()));
            }
            Command::Request(id, input, reply) => {
                // The engine may answer while it handles the input, so the responder is stored
                // first.
                self.replies.insert(id, reply);
                if let Input::Publish { entries, .. } = &input {
                    let items = entries.iter().flatten();
                    let bytes: usize = items.map(bytes::Bytes::len).sum();
                    self.bulk_publish |= self.replies.len() > 1
                        || entries.len() > 1
                        || bytes > INLINE_PUBLISH_BYTES_MAX;
                }
                self.signing_input(input);
            }
            Command::Close(topic, reply) => {
                self.input(Input::Close { topic });
                self.watchers.remove(topic);
                self.listeners.remove(topic);
                self.timelines.remove(topic);
                self.swarms.forget_audience(topic);
                // Closing makes the engine save its notes, so the commits are counted afterwards.
                self.reply_after_commits(DeferredReply::Closed(reply));
            }
            Command::State(topic, reply) => {
                let _ = reply.send(self.state(topic));
            }
            Command::Checkpoint(topic, reply) => {
                let now = self.now();
                if let Some(stated) = self.engine.checkpoint(topic, now) {
                    self.reply_after_commits(DeferredReply::Checkpoint(Box::new(stated), reply));
                } else {
                    let _ = reply.send(Err(CommandError::UnknownTopic(topic).into()));
                }
            }
            Command::Topics(reply) => {
                let _ = reply.send(Ok(self.engine.topics().collect()));
            }
            Command::Watch(topic, reply) => {
                // No input is handled between reading the state and subscribing, so the watcher
                // misses no event and sees none twice (`CMP-30`).
                let state = self.state(topic);
                let _ = reply.send(
                    state.and_then(|(state, detail)| self.watchers.add(topic, state, detail)),
                );
            }
            Command::Listen(topic, reply) => {
                let _ = reply.send(self.state(topic).map(|_| self.listeners.add(topic)));
            }
            Command::Timeline(topic, wanted, reply) => {
                self.close_abandoned_timelines();
                let added = self
                    .state(topic)
                    .and_then(|_| self.timelines.add(topic, wanted));
                let _ = reply.send(added.map(|(feed, open)| {
                    self.input(open);
                    feed
                }));
            }
            Command::AskToHost(server, request, reply) => {
                let connections = Arc::clone(&self.connections);
                self.connections.net().sessions.spawn(async move {
                    let _ = reply.send(ask_to_host(&connections, &server, request).await);
                });
            }
            Command::Probe(peer, reply) => {
                let connections = Arc::clone(&self.connections);
                self.connections.net().sessions.spawn(async move {
                    let _ = reply.send(Ok(connections.is_alive(peer).await));
                });
            }
            Command::ConnectedPeers(reply) => {
                let _ = reply.send(Ok(self.connections.connected_peers()));
            }
            Command::Stop => unreachable!("`run` returns on `Stop`"),
        }
    }

    fn close_abandoned_timelines(&mut self) {
        for close in self.timelines.take_abandoned() {
            self.input(close);
        }
    }

    fn state(&mut self, topic: TopicId) -> Result<(TopicState, CompletionDetail), NodeError> {
        let now = self.now();
        let state = self
            .engine
            .state(topic, now)
            .zip(self.engine.detail(topic, now));
        state.ok_or(CommandError::UnknownTopic(topic).into())
    }

    /// Reads the clock. After a suspension the engine hears of that first, so that it answers
    /// nothing from what it knew before.
    fn now(&mut self) -> Now {
        let now = self.clock.now();
        if has_slept(std::mem::replace(&mut self.awake_at, now), now) {
            tracing::info!("the node was suspended or its clock jumped; resyncing all topics");
            // The system has given randomness at the start. If it fails now, the engine's own must do.
            let entropy = crate::entropy::random_bytes().unwrap_or_default();
            self.handle(now, Input::Slept { entropy });
        }
        now
    }

    /// Sends a reply once all commits that were made until now have finished.
    fn reply_after_commits(&mut self, reply: DeferredReply) {
        self.deferred.push_back((self.disk.pushed(), reply));
        self.send_deferred();
    }

    fn send_deferred(&mut self) {
        let disk = &self.disk;
        while let Some((_, deferred)) = self
            .deferred
            .pop_front_if(|(commits, _)| disk.has_finished(*commits))
        {
            match deferred {
                DeferredReply::Closed(reply) => {
                    let _ = reply.send(Ok(()));
                }
                DeferredReply::Checkpoint(stated, reply) => {
                    let _ = reply.send(Ok(*stated));
                }
            }
        }
    }

    pub(crate) fn input(&mut self, input: Input) {
        let now = self.now();
        self.handle(now, input);
    }

    fn handle(&mut self, now: Now, input: Input) {
        self.engine.handle(now, input);
        // All outputs are executed, in order, before the next input is read. `execute` may itself
        // report to the engine; the outputs of that join this loop.
        while let Some(output) = self.engine.poll() {
            self.execute(output);
        }
    }

    /// Signing in bulk must not stall other tasks. But moving them to another thread costs more
    /// than signing one small entry.
    fn signing_input(&mut self, input: Input) {
        if self.bulk_publish {
            block_in_place(|| self.input(input));
            // Queued writes are signed when an earlier commit returns, so the flag stays set until
            // every command has its answer.
            self.bulk_publish = !self.replies.is_empty();
        } else {
            self.input(input);
        }
    }

    fn on_session_request(&mut self, ask: SessionRequest) {
        self.asks.insert(ask.id, ask.decide);
        self.input(Input::SessionRequested {
            ask: ask.id,
            peer: ask.peer,
            binding: ask.binding,
            hello: ask.hello,
            roster: ask.roster,
        });
        assert!(
            !self.asks.contains_key(&ask.id),
            "the engine decides synchronously"
        );
    }

    fn session(&mut self, key: SessionKey, mut event: SessionEvent) {
        if let SessionEvent::Peers(peers) | SessionEvent::Notice(Notice::Members(peers)) =
            &mut event
        {
            // These addresses are second-hand. They are filtered here, before the engine can store,
            // share or dial them.
            retain_dialable(peers, is_local(&self.connections.endpoint().addr()));
        }
        if event.is_end() {
            self.sessions.remove(&key);
        }
        self.input(Input::Session { key, event });
    }

    fn execute(&mut self, output: Output) {
        match output {
            Output::Commit(commit) => self.disk.push(commit),
            // The engine expects every session to end, so one that is never dialled fails at once.
            Output::OpenSession(OpenSession { key, .. }) if self.is_isolated => {
                let cause = "this node is not running".to_owned();
                let event = SessionEvent::Unreachable { cause };
                self.engine
                    .handle(self.awake_at, Input::Session { key, event });
            }
            Output::JoinGossip { .. } | Output::JoinPeers { .. } if self.is_isolated => {}
            Output::OpenSession(open) => self.open(Box::new(open)),
            Output::AdmitSession(grant) => self.grant(Box::new(grant)),
            Output::ReadBucket(request) => self.read(request),
            Output::Inspect(inspection) => self.inspect(inspection),
            Output::RefuseSession { ask, refuse } => {
                self.counters.sessions_refused.one();
                if let Some(decide) = self.asks.remove(&ask) {
                    let _ = decide.send(Decision::Refuse(refuse));
                }
            }
            Output::SessionDurable {
                key,
                batch,
                ok,
                withheld,
            } => {
                let command = SessionCommand::Durable {
                    batch,
                    ok,
                    withheld,
                };
                self.send_to_session(key, command);
            }
            Output::CancelSession { key, reason } => {
                self.send_to_session(key, SessionCommand::Cancel(reason));
            }
            Output::AdvanceSubscriber { key, to } => {
                self.send_to_session(key, SessionCommand::Advance(to));
            }
            Output::Notify { key, notice } => self.notify(key, notice),
            Output::Announce { key, news } => {
                self.send_to_session(key, SessionCommand::Announce(news));
            }
            Output::Exchange { key, message } => {
                self.send_to_session(key, SessionCommand::Exchange(message));
            }
            Output::Audience(audience) => self.swarms.set_audience(audience),
            Output::Roster { space, log } => {
                self.rosters
                    .send_modify(|rosters| _ = rosters.insert(space, log));
            }
            Output::JoinGossip {
                topic,
                swarm,
                bootstrap,
            } => self.swarms.join(topic, swarm, bootstrap),
            Output::JoinPeers { topic, peers } => self.swarms.join_peers(topic, peers),
            Output::LeaveGossip { topic } => self.swarms.leave(topic),
            Output::Spinning { topic, timer } => {
                tracing::warn!(%topic, timer, "a timer keeps waking itself, and was put off; please report this bug");
            }
            Output::Broadcast { topic, bytes } => self.swarms.broadcast(topic, bytes),
            Output::Ephemeral { topic, kind, item } => self.listeners.deliver(topic, kind, &item),
            Output::Emit { topic, upto, event } => {
                let detail = || self.engine.detail(topic, self.awake_at);
                self.watchers.deliver(topic, upto, &event, detail);
            }
            Output::Timeline { timeline, state } => self.timelines.deliver(timeline, state),
            Output::Reply { command, result } => {
                if let Some(reply) = self.replies.remove(&command) {
                    let _ = reply.send(result.map_err(NodeError::from));
                }
            }
        }
    }

    fn open(&mut self, open: Box<OpenSession>) {
        let (commands, receiver) = mpsc::channel(SESSION_COMMANDS_MAX);
        self.sessions.insert(open.key, commands);
        let task = open_session(Arc::clone(&self.connections), open, receiver);
        self.connections.net().sessions.spawn(task);
    }

    fn read(&mut self, request: ReadBucket) {
        let (commands, receiver) = mpsc::channel(SESSION_COMMANDS_MAX);
        self.sessions.insert(request.key, commands);
        let net = self.connections.net();
        let task = read_bucket(Arc::clone(net), self.buckets.clone(), request, receiver);
        net.sessions.spawn(task);
    }

    fn inspect(&self, inspection: Inspection) {
        let net = self.connections.net();
        let source = Arc::clone(&net.source);
        let to_driver = net.to_driver.clone();
        net.sessions.spawn(async move {
            if let Ok(input) = spawn_blocking(move || inspection.run(&*source)).await {
                let _ = to_driver.send(DriverEvent::Input(input)).await;
            }
        });
    }

    fn grant(&mut self, grant: Box<AdmitSession>) {
        let (commands, receiver) = mpsc::channel(SESSION_COMMANDS_MAX);
        let ask = grant.ask;
        let key = grant.key;
        let decision = Decision::Grant {
            grant,
            commands: receiver,
        };
        let decide = self.asks.remove(&ask);
        if decide.is_some_and(|decide| decide.send(decision).is_ok()) {
            self.sessions.insert(key, commands);
        } else {
            // The stream's task has exited and cannot report the end itself.
            let event = SessionEvent::ProviderEnded(ProviderEnd::Lost);
            self.engine
                .handle(self.awake_at, Input::Session { key, event });
        }
    }

    /// A burst of ephemeral items must not fill the session's queue, so the excess is dropped.
    fn notify(&mut self, key: SessionKey, notice: Box<Notice>) {
        let room = self.sessions.get(&key).map_or(0, mpsc::Sender::capacity);
        if room > SESSION_COMMANDS_MAX / 2 || !matches!(*notice, Notice::Ephemeral { .. }) {
            self.send_to_session(key, SessionCommand::Notify(notice));
        }
    }

    /// Sends a command to a session. A full queue means that the session is out of step with the
    /// engine, so the sender is dropped, which cancels it.
    fn send_to_session(&mut self, key: SessionKey, command: SessionCommand) {
        let Some(commands) = self.sessions.get(&key) else {
            return;
        };
        if commands.try_send(command).is_err() {
            self.sessions.remove(&key);
        }
    }

    pub(crate) fn cancel_sessions(&mut self) {
        let keys: Vec<SessionKey> = self.sessions.keys().copied().collect();
        for key in keys {
            self.send_to_session(key, SessionCommand::Cancel(FailureReason::Restarting));
        }
    }
}
