//! Feeds engines and executes their outputs.

use std::fmt;

use osier_core::{NodeId, RefuseReason, TopicId};
use osier_session::{Lsn, Message};
use osier_status::{CommandError, SyncEvent};
use osier_sync::{CommandId, Input, Inspection, OpenSession, Output, Reply, Request, SessionEvent};

use super::{Flaw, NodeEvent, Work, World};
use crate::{
    clock::MS,
    driver::Effect,
    event::NodeIndex,
    gossip::{LEAVE_DELAY, packet, packet_id},
    network::{CLIENT, PROVIDER, pair},
};

impl World {
    pub(super) fn feed_engine(&mut self, index: NodeIndex, input: Input) {
        let Some(up) = &mut self.nodes[index].up else {
            return;
        };
        if let Some(sleep) = &mut up.sleep {
            return sleep.inputs.push(input);
        }
        if matches!(
            input,
            Input::Session {
                event: SessionEvent::Roster(_),
                ..
            }
        ) && self.is_stolen(index)
        {
            return;
        }
        self.note_heard(index, &input);
        if let Input::Session {
            key,
            event: SessionEvent::Progress { .. },
        } = &input
        {
            self.checks.session_progressed(self.now, index, *key);
        }
        let Some(input) = self.flawed_input(index, input) else {
            return;
        };
        trace!(self, index, "<- {}", Brief(&input));
        let now = self.nodes[index].clock.read(self.now);
        let keeps_sessions =
            self.has_flaw(Flaw::KeepsSessions) && matches!(input, Input::Durable { .. });
        let driver = &mut self.nodes[index].running().driver;
        driver.ignores_cancellations = keeps_sessions;
        driver.handle(input, now);
        self.check_pending(index);
        self.poll_driver(index);
    }

    /// Executes a node's pending effects and schedules its next tick.
    pub(super) fn poll_driver(&mut self, index: NodeIndex) {
        let clock = self.nodes[index].clock;
        let now = self.instant(index);
        while let Some(effect) = self.nodes[index].running().driver.poll(now) {
            match effect {
                Effect::Output(output) => self.execute(index, output),
                Effect::Runnable(key) => self.work.push_back(Work::Drive(index, key)),
                Effect::Report(key, event) => self.push_input(index, Input::Session { key, event }),
            }
        }
        let up = self.nodes[index].running();
        let deadline = up.driver.engine.deadline().map(|at| clock.when(at));
        if let Some(at) = up.timer.arm(deadline, self.now) {
            self.schedule(at, index, NodeEvent::Wake);
        }
    }

    pub(super) fn wake(&mut self, index: NodeIndex) {
        if self.nodes[index].running().timer.fire(self.now) {
            self.push_input(index, Input::Tick);
        }
    }

    fn execute(&mut self, index: NodeIndex, mut output: Output) {
        self.note_signed(index, &output);
        self.apply_flaw(&mut output);
        match output {
            Output::Commit(commit) => {
                self.note_reinstated(index, &commit);
                self.commit(index, commit);
            }
            Output::OpenSession(open) => self.open_session(index, Box::new(open)),
            Output::AdmitSession(grant) => self.grant_session(index, grant),
            Output::ReadBucket(request) => self.read_bucket(index, &request),
            Output::Inspect(inspection) => {
                let takes = self.rng.disk.range(0, self.knobs.disk_ms) * MS;
                self.schedule(self.now + takes, index, NodeEvent::Inspect(inspection));
            }
            Output::RefuseSession { ask, refuse } => {
                trace!(self, index, "-> refuse {:?}", refuse.reason);
                if self.has_flaw(Flaw::AdmitsTheRemoved) && refuse.reason == RefuseReason::Roster {
                    self.write_message(ask.0, CLIENT, &Message::UploadEnd);
                }
                self.write_message(ask.0, CLIENT, &Message::Refuse(refuse));
                self.close_end(ask.0, PROVIDER);
            }
            Output::SessionDurable { .. }
            | Output::CancelSession { .. }
            | Output::AdvanceSubscriber { .. }
            | Output::Exchange { .. }
            | Output::Notify { .. }
            | Output::Spinning { .. } => {
                unreachable!("the driver handles these")
            }
            Output::Announce { news, .. } => self.note_standby_news(index, &news),
            Output::Audience(audience) => self.confine_gossip(index, audience),
            Output::Roster { log, .. } => self.on_roster(index, &log),
            Output::JoinGossip {
                topic,
                swarm,
                bootstrap,
            } => {
                self.choose_swarm(index, topic, swarm);
                self.join_swarm(index, topic, bootstrap);
            }
            Output::JoinPeers { topic, peers } => self.join_swarm(index, topic, peers),
            Output::LeaveGossip { topic } => self.leave_swarm(index, topic, LEAVE_DELAY),
            Output::Broadcast { topic, bytes } => self.broadcast(index, &packet(topic, bytes)),
            Output::Ephemeral { item, .. } => {
                trace!(self, index, "-> ephemeral {item:?}");
                self.ephemerals.push((index, item));
            }
            Output::Emit { topic, upto, event } => self.on_event(index, topic, upto, event),
            Output::Timeline { timeline, state } => self.on_timeline(index, timeline, state),
            Output::Reply { command, result } => self.on_reply(index, command, result),
        }
    }

    fn on_event(&mut self, index: NodeIndex, topic: TopicId, upto: Lsn, event: SyncEvent) {
        trace!(self, index, "-> {topic:?} {event:?} upto {}", upto.get());
        self.tell_screens(index, topic, &event);
        if let SyncEvent::ProviderDown { provider } = &event
            && self.was_last_provider(index, topic, *provider)
        {
            self.checks.asked(self.now, index, topic);
        }
        if let SyncEvent::HistorySynced(synced) = &event {
            self.note_synced(index, topic);
            self.check_status(index, topic, synced.coverage);
            self.check_complete(index, topic, upto, synced);
        }
        if matches!(
            event,
            SyncEvent::HistorySynced(_) | SyncEvent::HistorySyncFailed { .. }
        ) {
            self.check_complete_until(index, topic);
        }
        self.checks.emitted(self.now, index, topic, upto, event);
    }

    fn on_reply(
        &mut self,
        index: NodeIndex,
        command: CommandId,
        result: Result<Reply, CommandError>,
    ) {
        trace!(self, index, "-> {command:?} {result:?}");
        self.checks.replied(self.now, index, command, &result);
        self.check_call(command, &result);
        if let Ok(Reply::Published(hashes)) = &result {
            self.note_published(index, hashes);
        }
        self.replies.insert(command, result);
    }

    pub(super) fn inspect(&mut self, index: NodeIndex, inspection: Inspection) {
        let source = self.nodes[index].storage.source();
        let found = if self.has_flaw(Flaw::CoversByCount) {
            inspection.assume_covered(&*source)
        } else {
            inspection.run(&*source)
        };
        self.push_input(index, found);
    }

    /// The wait for providers begins again when the last trusted one leaves (`POL-214`).
    fn was_last_provider(&self, index: NodeIndex, topic: TopicId, gone: NodeId) -> bool {
        let state = self.topic_state(index, topic).into_iter();
        let providers = state.flat_map(|state| state.providers);
        let trusted: Vec<_> = providers.filter(|provider| provider.trusted).collect();
        trusted.iter().any(|provider| provider.node == gone)
            && trusted.iter().all(|provider| !provider.connected)
    }

    fn open_session(&mut self, index: NodeIndex, open: Box<OpenSession>) {
        let key = open.key;
        let topic = open.topic;
        let provider = open.provider;
        trace!(
            self,
            index, "-> open {key:?} in {topic:?} with {provider:?}"
        );
        if matches!(open.request, Request::Excerpt(..)) {
            self.meter.asked_for_excerpt(index);
        }
        match &open.request {
            Request::Runs(_) => {}
            Request::Standby(orders) => {
                for order in orders {
                    self.checks.asked(self.now, index, order.keys.topic());
                }
            }
            _ => self.checks.session_opened(self.now, index, topic, key),
        }
        let handshake = match self.index_of(provider) {
            Some(peer) if self.network.connections.contains_key(&pair(index, peer)) => 0,
            _ => 2 * self.network.draw_delay() + MS,
        };
        let dial = NodeEvent::Dial { open, tries: 0 };
        self.schedule(self.now + handshake, index, dial);
    }
}

/// Abbreviates an input for the trace.
struct Brief<'a>(&'a Input);

impl fmt::Display for Brief<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Input::Open(setup) => {
                let topic = setup.ticket.topic();
                let set = setup.summary.set;
                write!(f, "open {topic:?} as {} with {set:?}", setup.role)
            }
            Input::Gossip { topic, bytes } => {
                write!(f, "gossip {topic:?} {:016x}", packet_id(bytes))
            }
            Input::SessionRequested {
                ask, peer, hello, ..
            } => {
                write!(f, "asked {ask:?} by {peer:?} {:?}", hello.request)
            }
            Input::Session {
                key,
                event:
                    SessionEvent::Ingest {
                        batch,
                        entries,
                        token,
                    },
            } => write!(f, "{key:?} ingest {batch}: {} {token:?}", entries.len()),
            Input::Session {
                key,
                event: SessionEvent::Checkpoints(checkpoints),
            } => {
                write!(f, "{key:?} checkpoints")?;
                for signed in checkpoints.passed_on.iter().chain([&checkpoints.own]) {
                    write!(f, " {:?}", signed.claimed_signer())?;
                }
                Ok(())
            }
            Input::Session { key, event } => write!(f, "{key:?} {event:?}"),
            Input::Publish {
                command, entries, ..
            } => write!(f, "publish {command:?} {} entries", entries.len()),
            Input::SetValue {
                command, overwrite, ..
            } => write!(f, "set {command:?} {overwrite:?}"),
            other => write!(f, "{other:?}"),
        }
    }
}
