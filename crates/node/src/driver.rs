//! The event loop that feeds the engine and executes its outputs.
//!
//! It awaits only its queues: writes go to the disk thread, and sessions and gossip run in their
//! own tasks.

mod command;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use osier_core::TopicId;
use osier_engine::{
    AskId, CommandId, Engine, GrantSession, Input, OpenSession, Output, Reply, SessionEvent,
    SessionKey,
};
use osier_proto::{FailureReason, ProviderEnd};
use tokio::{
    sync::{Notify, mpsc, oneshot},
    time::sleep_until,
};

use crate::{
    clock::Clock,
    disk::Disk,
    driver_event::{Answer, Command, DiskAnswer, DriverEvent, SwarmNews},
    ephemeral::Listeners,
    error::NodeError,
    gossip::Swarms,
    limit::SESSION_ORDERS_MAX,
    metric::SharedCounters,
    net::{
        Ask, Connections, Decision, SessionCommand, blocking, is_local, open_session,
        retain_dialable,
    },
    watch::Watchers,
};

/// One queue per source, so that local work takes priority over peers.
#[derive(Debug)]
pub(crate) struct DriverQueues {
    pub(crate) disk: mpsc::Receiver<DriverEvent>,
    pub(crate) commands: mpsc::Receiver<Command>,
    /// From sessions and connections.
    pub(crate) network: mpsc::Receiver<DriverEvent>,
    pub(crate) gossip: mpsc::Receiver<DriverEvent>,
    /// Signalled when a lagging watcher has room again.
    pub(crate) watchers: Arc<Notify>,
}

#[derive(Debug)]
pub(crate) struct Driver {
    pub(crate) engine: Engine,
    pub(crate) clock: Clock,
    pub(crate) disk: Disk,
    pub(crate) swarms: Swarms,
    pub(crate) connections: Arc<Connections>,
    pub(crate) watchers: Watchers,
    pub(crate) listeners: Listeners,
    pub(crate) counters: SharedCounters,
    pub(crate) sessions: BTreeMap<SessionKey, mpsc::Sender<SessionCommand>>,
    pub(crate) asks: BTreeMap<AskId, oneshot::Sender<Decision>>,
    pub(crate) replies: BTreeMap<CommandId, Answer<Reply>>,
    pub(crate) last_command: u64,
    /// Pending `Close` commands, each with the number of commits that must finish first.
    pub(crate) closing: VecDeque<(u64, Answer<()>)>,
}

impl Driver {
    /// Runs until a `Stop` command, the last handle is dropped, or the disk thread exits.
    pub(crate) async fn run(&mut self, arrivals: &mut DriverQueues) -> Option<oneshot::Sender<()>> {
        loop {
            match self.next(arrivals).await {
                DriverEvent::Command(Command::Stop { answer }) => return Some(answer),
                DriverEvent::Abandoned => return None,
                arrival if signs(&arrival) => blocking(|| self.take(arrival)),
                arrival => self.take(arrival),
            }
        }
    }

    pub(crate) async fn next_of_peers(&self, arrivals: &mut DriverQueues) -> DriverEvent {
        tokio::select! {
            biased;
            Some(arrival) = arrivals.disk.recv() => arrival,
            Some(arrival) = arrivals.network.recv() => arrival,
            else => DriverEvent::Abandoned,
        }
    }

    async fn next(&self, arrivals: &mut DriverQueues) -> DriverEvent {
        let wake = self.engine.deadline().map(|at| self.clock.wake_at(at));
        let room = !self.disk.is_behind();
        let due = wake.unwrap_or_else(tokio::time::Instant::now);
        tokio::select! {
            biased;
            arrival = arrivals.disk.recv() => arrival.unwrap_or(DriverEvent::Abandoned),
            () = sleep_until(due), if wake.is_some() => DriverEvent::Due,
            command = arrivals.commands.recv() => {
                command.map_or(DriverEvent::Abandoned, DriverEvent::Command)
            }
            () = arrivals.watchers.notified() => DriverEvent::WatcherReady,
            Some(arrival) = arrivals.network.recv(), if room => arrival,
            Some(arrival) = arrivals.gossip.recv(), if room => arrival,
        }
    }

    pub(crate) fn take(&mut self, arrival: DriverEvent) {
        let now = self.clock.now();
        match arrival {
            DriverEvent::Disk(DiskAnswer { batch, result }) => {
                self.disk.answered();
                self.input(Input::Durable { batch, result });
                self.answer_closed();
            }
            DriverEvent::Pruned(report) => self.input(Input::Pruned(report)),
            DriverEvent::Forks { topic, forks } => self.input(Input::Forks { topic, forks }),
            DriverEvent::Command(command) => self.command(command, now),
            DriverEvent::Asked(ask) => self.asked(ask),
            DriverEvent::Session { key, event } => self.session(key, event),
            DriverEvent::Reached {
                topic,
                peer,
                address,
            } => self.input(Input::Reached {
                topic,
                peer,
                address,
            }),
            DriverEvent::PeerLost { peer } => self.input(Input::PeerLost { peer }),
            DriverEvent::Swarm { topic, news } => self.input(swarm_input(topic, news)),
            DriverEvent::WatcherReady => {
                let engine = &self.engine;
                self.watchers.catch_up(|topic| engine.state(topic, now));
            }
            DriverEvent::Due => self.input(Input::Tick),
            DriverEvent::Abandoned => {}
        }
    }

    /// Acknowledges closes whose commits are durable. The caller may then reopen or remove the
    /// topic, and relies on the store being current.
    pub(crate) fn answer_closed(&mut self) {
        let disk = &self.disk;
        while let Some((_, answer)) = self
            .closing
            .pop_front_if(|(commits, _)| disk.has_answered(*commits))
        {
            let _ = answer.send(Ok(()));
        }
    }

    pub(crate) fn input(&mut self, input: Input) {
        self.engine.handle(self.clock.now(), input);
        while let Some(output) = self.engine.poll() {
            self.carry_out(output);
        }
    }

    fn asked(&mut self, ask: Ask) {
        let Ask {
            id: ask,
            peer,
            binding,
            hello,
            decide,
        } = ask;
        self.asks.insert(ask, decide);
        self.input(Input::SessionAsked {
            ask,
            peer,
            binding,
            hello,
        });
        assert!(
            !self.asks.contains_key(&ask),
            "every ask is decided at once"
        );
    }

    fn session(&mut self, key: SessionKey, mut event: SessionEvent) {
        if let SessionEvent::Peers(told) = &mut event {
            retain_dialable(told, is_local(&self.connections.endpoint().addr()));
        }
        let ends = matches!(
            event,
            SessionEvent::ClientEnded(_)
                | SessionEvent::ProviderEnded(_)
                | SessionEvent::Unreachable { .. }
        );
        if ends {
            self.sessions.remove(&key);
        }
        self.input(Input::Session { key, event });
    }

    fn carry_out(&mut self, output: Output) {
        match output {
            Output::Commit(commit) => self.disk.push(commit),
            Output::OpenSession(open) => self.open(Box::new(open)),
            Output::GrantSession(grant) => self.grant(Box::new(grant)),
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
                let order = SessionCommand::Durable {
                    batch,
                    ok,
                    withheld,
                };
                self.order(key, order);
            }
            Output::CancelSession { key, reason } => {
                self.order(key, SessionCommand::Cancel(reason));
            }
            Output::JoinGossip {
                topic,
                swarm,
                bootstrap,
            } => self.swarms.join(topic, swarm, bootstrap),
            Output::JoinPeers { topic, peers } => self.swarms.join_peers(topic, peers),
            Output::LeaveGossip { topic } => self.swarms.leave(topic),
            Output::Broadcast { topic, bytes } => self.swarms.broadcast(topic, bytes),
            Output::Ephemeral { topic, kind, item } => self.listeners.tell(topic, kind, item),
            Output::Emit { topic, upto, event } => self.watchers.tell(topic, upto, &event),
            Output::Reply { command, result } => {
                if let Some(answer) = self.replies.remove(&command) {
                    let _ = answer.send(result.map_err(NodeError::from));
                }
            }
        }
    }

    fn open(&mut self, open: Box<OpenSession>) {
        let (orders, taken) = mpsc::channel(SESSION_ORDERS_MAX);
        self.sessions.insert(open.key, orders);
        let task = open_session(Arc::clone(&self.connections), open, taken);
        self.connections.net().sessions.spawn(task);
    }

    fn grant(&mut self, grant: Box<GrantSession>) {
        let (orders, taken) = mpsc::channel(SESSION_ORDERS_MAX);
        let (ask, key) = (grant.ask, grant.key);
        let decision = Decision::Grant {
            grant,
            orders: taken,
        };
        let decide = self.asks.remove(&ask);
        if decide.is_some_and(|decide| decide.send(decision).is_ok()) {
            self.sessions.insert(key, orders);
        } else {
            // The stream's task has exited and cannot report the end itself.
            let event = SessionEvent::ProviderEnded(ProviderEnd::Lost);
            let now = self.clock.now();
            self.engine.handle(now, Input::Session { key, event });
        }
    }

    /// A full queue means the session is out of step with the engine. Dropping the sender cancels
    /// it.
    fn order(&mut self, key: SessionKey, order: SessionCommand) {
        let Some(orders) = self.sessions.get(&key) else {
            return;
        };
        if orders.try_send(order).is_err() {
            self.sessions.remove(&key);
        }
    }

    pub(crate) fn cancel_sessions(&mut self) {
        let keys: Vec<SessionKey> = self.sessions.keys().copied().collect();
        for key in keys {
            self.order(key, SessionCommand::Cancel(FailureReason::Restarting));
        }
    }
}

fn signs(arrival: &DriverEvent) -> bool {
    matches!(
        arrival,
        DriverEvent::Disk(_) | DriverEvent::Command(Command::Publish { .. })
    )
}

fn swarm_input(topic: TopicId, news: SwarmNews) -> Input {
    match news {
        SwarmNews::Neighbor { peer, up } => Input::Neighbor { topic, peer, up },
        SwarmNews::Message(bytes) => Input::Gossip { topic, bytes },
        SwarmNews::Lagged => Input::GossipLagged { topic },
    }
}
