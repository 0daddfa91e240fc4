//! What a node does around its engine. It opens the topics that its roster lists, as the library does.

use std::{collections::BTreeMap, sync::Arc};

use osier_core::{NodeId, NodeSecret, Role, StoreId, Ticket, TopicId, testing::secret};
use osier_roster::Log;
use osier_session::{Demand, Keep};
use osier_status::SyncEvent;
use osier_store::{Retention, TopicRecord, Unreplicated};
use osier_sync::{
    AccessList, Audience, Authors, Composer, Composition, Input, LightSetup, News, Output, Rule,
    Scope, SessionEvent, TimelineId, TimelineState, TopicSetup, Wanted,
};

use super::{Club, Leak, NodeEvent};
use crate::{
    clock::Clock,
    disk::{Storage, WriteQueue},
    driver::{Driver, Effect},
    event::{Epoch, NodeIndex, Timer},
    relay::Indexing,
};

/// More than a run writes in a topic, so a window shows all of it.
const SCREEN: u32 = 1_000;

/// What a replay node or a light node keeps.
const RETAINED: u64 = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Server,
    Peer,
    Replay,
    Light,
}

#[derive(Debug)]
pub(super) struct Host {
    pub(super) secret: NodeSecret,
    pub(super) id: NodeId,
    pub(super) kind: Kind,
    pub(super) clock: Clock,
    pub(super) epoch: Epoch,
    pub(super) storage: Storage,
    /// The control topic's ticket as this node has it. `None` before it has joined.
    pub(super) ticket: Option<Ticket>,
    pub(super) up: Option<Running>,
    /// It takes no records any more.
    pub(super) is_stolen: bool,
    /// It will not start again.
    pub(super) is_gone: bool,
}

#[derive(Debug)]
pub(super) struct Running {
    pub(super) driver: Driver,
    disk: WriteQueue,
    timer: Timer,
    /// The roster that its application has been shown.
    pub(super) shown: Option<Arc<Log>>,
    pub(super) audiences: BTreeMap<TopicId, Audience>,
    /// One for each open topic, by the number of its timeline.
    pub(super) screens: Vec<Screen>,
}

#[derive(Debug)]
pub(super) struct Screen {
    pub(super) topic: TopicId,
    composer: Composer,
    state: Option<TimelineState>,
    news: News,
    is_due: bool,
    pub(super) last: Composition,
}

impl Kind {
    const fn role(self) -> Role {
        match self {
            Self::Server => Role::Archive,
            Self::Peer => Role::Peer,
            Self::Replay | Self::Light => Role::Replay,
        }
    }
}

impl Host {
    pub(super) const fn running(&mut self) -> &mut Running {
        self.up.as_mut().expect("the node is running")
    }

    pub(super) fn shown(&self) -> Option<&Arc<Log>> {
        self.up.as_ref()?.shown.as_ref()
    }

    pub(super) fn stored(&self, space: TopicId) -> Option<Log> {
        let rows = self.storage.store.roster_journal(space);
        Log::replay(&rows.expect("memory can be read")).expect("a store opens its own journal")
    }
}

impl Club {
    pub(super) fn add_host(&mut self, kind: Kind) -> NodeIndex {
        let index = self.hosts.len();
        let secret = secret(index as u64 + 1);
        let wall_off_ms = i64::try_from(self.rng.below(4_000)).expect("a few seconds") - 2_000;
        self.hosts.push(Host {
            id: secret.node_id(),
            secret,
            kind,
            clock: Clock::new(0, 0, wall_off_ms),
            epoch: 0,
            storage: Storage::new(StoreId::from_bytes(self.rng.bytes()), Indexing::Nothing),
            ticket: None,
            up: None,
            is_stolen: false,
            is_gone: false,
        });
        self.start(index);
        index
    }

    pub(super) fn start(&mut self, index: NodeIndex) {
        let seed = self.rng.bytes();
        let host = &mut self.hosts[index];
        if host.up.is_some() || host.is_gone {
            return;
        }
        host.epoch += 1;
        host.clock = host.clock.rebooted(self.now);
        host.up = Some(Running {
            driver: Driver::new(&host.secret, seed, host.clock.read(self.now)),
            disk: WriteQueue::default(),
            timer: Timer::default(),
            shown: None,
            audiences: BTreeMap::new(),
            screens: Vec::new(),
        });
        trace!(self, index, "starts as {:?}, {:?}", host.kind, host.id);
        if let Some(ticket) = host.ticket.clone() {
            self.open(index, &ticket);
        }
    }

    /// Half of the crashes interrupt a write.
    pub(super) fn crash(&mut self, index: NodeIndex) {
        let Some(mut up) = self.hosts[index].up.take() else {
            return;
        };
        trace!(self, index, "crashes");
        let mut torn = up.disk.finish();
        if self.rng.chance(50) {
            torn.clear();
        }
        let writes = self.rng.below(12);
        let seed = self.rng.bits();
        self.hosts[index].storage.crash(&torn, writes, seed);
        self.inputs.retain(|(node, _)| *node != index);
        self.promises.on_crash(index);
        self.vanish(index);
    }

    /// Has a node open the control topic, with these nodes as its addresses. One that has it open restarts.
    pub(super) fn give_ticket(&mut self, index: NodeIndex, addresses: &[NodeIndex]) {
        let mut ticket = self.ticket.clone();
        for node in addresses {
            ticket = ticket.with_address(self.hosts[*node].id, &format!("sim:{node}"));
        }
        if self.hosts[index].ticket.replace(ticket.clone()).is_some() {
            self.crash(index);
            self.start(index);
        } else if self.hosts[index].up.is_some() {
            self.open(index, &ticket);
        }
    }

    fn open(&mut self, index: NodeIndex, ticket: &Ticket) {
        let host = &self.hosts[index];
        let topic = ticket.topic();
        let role = host.kind.role();
        let keep = (role == Role::Replay).then_some(Keep::Newest { entries: RETAINED });
        let record = TopicRecord {
            ticket: ticket.to_string().into_bytes(),
            role,
            retention: keep.map_or(Retention::All, |_| Retention::Newest { entries: RETAINED }),
            policy: Vec::new(),
        };
        let store = &host.storage.store;
        let read = "memory can be read";
        store
            .set_topic(topic, &record)
            .expect("memory can be written");
        let view = host.storage.view(topic);
        let own_tip = crate::disk::tip(&*view, host.id);
        let setup = TopicSetup {
            ticket: ticket.clone(),
            role,
            keep,
            light: (host.kind == Kind::Light).then(|| LightSetup {
                demand: Demand::Screens,
                is_cache: store.is_cache(topic).expect(read),
            }),
            rule: Rule::default(),
            trust: Vec::new(),
            tokens: store.tokens(topic).expect(read),
            access: AccessList::default(),
            summary: view.summary(),
            point: view.point(),
            holes: view.hole_count(),
            newest: store.snapshot(topic).expect(read).newest().expect(read),
            own_tip: own_tip.max(store.cut_off_tip(topic, host.id).expect(read)),
            notes: store.notes(topic).expect(read),
            forks: store.forks(topic).expect(read),
            heads: view.heads(None, usize::MAX).expect(read),
            missing_text: view.missing_text().expect(read),
            own_bucket: None,
            roster: host.stored(topic).map(Arc::new),
        };
        self.inputs.push_back((index, Input::Open(Box::new(setup))));
    }

    fn on_roster(&mut self, index: NodeIndex, log: &Arc<Log>) {
        trace!(
            self,
            index,
            "shows {} records, {:?}",
            log.records().len(),
            log.halt()
        );
        self.check_shown(index, log);
        self.hosts[index].running().shown = Some(Arc::clone(log));
        let me = self.hosts[index].id;
        for (id, topic) in log.roster().topics() {
            let host = &mut self.hosts[index];
            let is_joined = host
                .storage
                .store
                .topic(*id)
                .expect("memory can be read")
                .is_some();
            let control = host.ticket.clone().expect("it has a roster");
            let screens = &mut host.running().screens;
            if screens.iter().any(|screen| screen.topic == *id)
                || !is_joined && !log.roster().lists_reader(*id, me)
            {
                continue;
            }
            let wanted = Wanted {
                scope: Scope::Messages,
                anchor: None,
                older: SCREEN,
                newer: SCREEN,
                grown: 0,
                unfetched: BTreeMap::new(),
            };
            let timeline = TimelineId(screens.len() as u64);
            screens.push(Screen {
                topic: *id,
                composer: Composer::new(me, Authors::Members(Arc::clone(log)), wanted.clone()),
                state: None,
                news: News::default(),
                is_due: false,
                last: Composition::default(),
            });
            self.open(
                index,
                &control
                    .sibling(*id, &topic.name)
                    .expect("a listed name fits"),
            );
            let wanted = Some(wanted);
            self.inputs.push_back((
                index,
                Input::Timeline {
                    topic: *id,
                    timeline,
                    wanted,
                },
            ));
        }
        // What is on the screen must suit what the application knows now.
        for screen in &mut self.hosts[index].running().screens {
            screen.is_due = true;
        }
        self.misbehave(index);
    }

    pub(super) fn feed(&mut self, index: NodeIndex, input: Input) {
        let host = &mut self.hosts[index];
        let is_record = matches!(
            input,
            Input::Session {
                event: SessionEvent::Roster(_),
                ..
            }
        );
        let now = host.clock.read(self.now);
        let Some(up) = host.up.as_mut().filter(|_| !(host.is_stolen && is_record)) else {
            return;
        };
        match &input {
            Input::Open(setup) => trace!(self, index, "<- open {:?}", setup.ticket.topic()),
            Input::Gossip { topic, .. } => trace!(self, index, "<- gossip {topic:?}"),
            other => trace!(self, index, "<- {other:?}"),
        }
        let is_durable = matches!(input, Input::Durable { .. });
        up.driver.ignores_cancellations = is_durable && self.leak == Some(Leak::Expulsion);
        up.driver.handle(input, now);
        self.poll(index);
    }

    pub(super) fn poll(&mut self, index: NodeIndex) {
        let clock = self.hosts[index].clock;
        let now = clock.read(self.now).at;
        while let Some(effect) = self.hosts[index].running().driver.poll(now) {
            match effect {
                Effect::Output(output) => self.execute(index, output),
                Effect::Runnable(key) => self.drive(index, key),
                Effect::Report(key, event) => self
                    .inputs
                    .push_back((index, Input::Session { key, event })),
            }
        }
        self.compose(index);
        let up = self.hosts[index].running();
        let deadline = up.driver.engine.deadline().map(|at| clock.when(at));
        if let Some(at) = up.timer.arm(deadline, self.now) {
            self.schedule(at - self.now, index, NodeEvent::Wake);
        }
    }

    pub(super) fn wake(&mut self, index: NodeIndex) {
        if self.hosts[index].running().timer.fire(self.now) {
            self.inputs.push_back((index, Input::Tick));
        }
    }

    fn execute(&mut self, index: NodeIndex, output: Output) {
        match output {
            Output::Commit(commit) => {
                self.hosts[index].running().disk.push(commit);
                self.start_write(index);
            }
            Output::OpenSession(open) => self.request(index, open),
            Output::AdmitSession(grant) => self.grant(index, grant),
            Output::RefuseSession { ask, refuse } => self.refuse(index, ask, refuse),
            Output::Inspect(inspection) => {
                let takes = self.draw(0, 300);
                self.schedule(takes, index, NodeEvent::Inspect(inspection));
            }
            Output::Audience(audience) => self.confine_gossip(index, audience),
            Output::Roster { log, .. } => self.on_roster(index, &log),
            Output::JoinGossip {
                topic, bootstrap, ..
            } => self.join_swarm(index, topic, &bootstrap, true),
            Output::JoinPeers { topic, peers } => self.join_swarm(index, topic, &peers, false),
            Output::LeaveGossip { topic } => self.leave_swarm(index, topic),
            Output::Broadcast { topic, bytes } => _ = self.spread((index, index), topic, &bytes),
            Output::Emit { topic, event, .. } => {
                trace!(self, index, "-> {topic:?} {event:?}");
                let screens = self.hosts[index].running().screens.iter_mut();
                for screen in screens.filter(|screen| screen.topic == topic) {
                    screen.news.has_removals |= matches!(event, SyncEvent::Withdrawn { .. });
                    screen.is_due |= matches!(
                        event,
                        SyncEvent::Withdrawn { .. } | SyncEvent::Appended { .. }
                    );
                }
            }
            Output::Timeline { timeline, state } => {
                let at = usize::try_from(timeline.0).expect("few topics");
                let screen = &mut self.hosts[index].running().screens[at];
                trace!(self, index, "-> {:?} {:?}", screen.topic, state.verdict);
                screen.state = Some(state);
                screen.is_due = true;
            }
            Output::Reply { command, result } => self.on_reply(index, command, result),
            Output::Ephemeral { .. } => {}
            other => unreachable!("the driver takes {other:?}, or there is no bucket"),
        }
    }

    fn compose(&mut self, index: NodeIndex) {
        for at in 0..self.hosts[index].running().screens.len() {
            let host = &mut self.hosts[index];
            let wall = host.clock.read(self.now).wall;
            let screen = &mut host.up.as_mut().expect("it is running").screens[at];
            if !std::mem::take(&mut screen.is_due) {
                continue;
            }
            let view = host.storage.view(screen.topic);
            let news = std::mem::take(&mut screen.news);
            let composed = screen
                .composer
                .compose(&*view, screen.state.as_ref(), &news, wall);
            screen.last = composed.expect("memory can be read");
            self.check_screen(index, at);
        }
    }

    fn start_write(&mut self, index: NodeIndex) {
        if self.hosts[index].running().disk.start() {
            let takes = self.draw(1, self.people.disk_ms);
            self.schedule(takes, index, NodeEvent::DiskDone);
        }
    }

    pub(super) fn finish_write(&mut self, index: NodeIndex) {
        let host = &mut self.hosts[index];
        let commits = host.running().disk.finish();
        let mut outcomes = if self.rng.below(1_000) < self.people.disk_failures_per_mille {
            crate::disk::failed(&commits, "the disk is full")
        } else {
            host.storage.write(&commits)
        };
        let wall = host.clock.read(self.now).wall.as_millis();
        let reports = outcomes
            .iter_mut()
            .flat_map(|(_, result)| result.iter_mut().flatten());
        for report in reports.filter(|_| host.kind == Kind::Replay) {
            let last = commits.iter().rfind(|commit| commit.topic == report.topic);
            let spared = last.and_then(|commit| commit.unreplicated);
            let spared = spared.map(|(author, from)| Unreplicated { author, from });
            let pruned = host
                .storage
                .store
                .prune(report.topic, wall, spared)
                .expect("memory is written");
            report.summary = pruned.summary;
            report.missing_text = Some(pruned.missing_text);
            report.holes = pruned.holes;
        }
        for (batch, result) in outcomes {
            self.inputs
                .push_back((index, Input::Durable { batch, result }));
        }
        self.start_write(index);
    }
}
