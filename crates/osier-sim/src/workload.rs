//! Schedules the writes and faults of a run.

use osier_session::Demand;
use strum::IntoEnumIterator;

use crate::{
    bucket::Damage,
    clock::{MS, SEC, Time},
    event::NodeIndex,
    knobs::Knobs,
    owner::AccessChange,
    people::Deed,
    rng::Rng,
};

/// A scheduled write or fault. `span` is the duration of the fault or downtime.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    Publish {
        node: NodeIndex,
        topic: usize,
        entries: u64,
    },
    ChangeAccess {
        topic: usize,
        /// Index into the honest nodes followed by the hostile authors.
        author_index: usize,
        change: AccessChange,
    },
    /// A hostile author gossips to a node.
    Hostile {
        author: usize,
        to: NodeIndex,
    },
    /// Opens a timeline with this many messages, or scrolls back by as many.
    ReadTimeline {
        node: NodeIndex,
        topic: usize,
        size: u32,
    },
    /// The application of a light node begins to read entries.
    Read {
        node: NodeIndex,
        demand: Demand,
    },
    Retract {
        node: NodeIndex,
        topic: usize,
        choice: usize,
    },
    SetValue {
        node: NodeIndex,
        topic: usize,
        choice: usize,
    },
    ReadValues {
        node: NodeIndex,
        topic: usize,
        limit: u32,
    },
    CountUnread {
        node: NodeIndex,
        topic: usize,
    },
    Deed {
        node: NodeIndex,
        deed: Deed,
    },
    Start {
        node: NodeIndex,
    },
    Crash {
        node: NodeIndex,
        /// Whether the disk is lost.
        wipe: bool,
        span: Time,
    },
    BackUp {
        node: NodeIndex,
    },
    /// Stops gracefully and restarts from the last backup.
    Restore {
        node: NodeIndex,
        span: Time,
    },
    /// Stops gracefully and restarts.
    Stop {
        node: NodeIndex,
        span: Time,
    },
    /// Blocks one direction of a link.
    Cut {
        from: NodeIndex,
        to: NodeIndex,
        span: Time,
    },
    Heal {
        from: NodeIndex,
        to: NodeIndex,
    },
    /// Stalls a link, then delivers its backlog.
    Clog {
        from: NodeIndex,
        to: NodeIndex,
        span: Time,
    },
    Disconnect {
        one: NodeIndex,
        other: NodeIndex,
    },
    /// Drops a node's gossip, then sends it a lag notice.
    Lag {
        node: NodeIndex,
        span: Time,
    },
    LagOver {
        node: NodeIndex,
    },
    DiskFull {
        node: NodeIndex,
        span: Time,
    },
    WallJump {
        node: NodeIndex,
        by_ms: i64,
    },
    Upload {
        node: NodeIndex,
    },
    /// `None` repairs the node's bucket.
    DamageBucket {
        node: NodeIndex,
        damage: Option<Damage>,
    },
    Mishap {
        node: NodeIndex,
        mishap: Mishap,
    },
}

/// What people do to their nodes in ordinary life.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mishap {
    Suspend {
        span: Time,
    },
    WriteWhileStopped,
    /// Ends a command on a stopped node.
    Quit,
    /// The disk and its last backup change places, and the node is not told.
    RollBack {
        span: Time,
    },
    RestoreFromBucket,
    /// An operator who is tired of waiting declares the history complete, or replaces the server.
    GiveUp,
    /// The owner grants the node its role, whether or not either is running.
    Grant,
    Trust {
        archive: NodeIndex,
    },
    DropText {
        choice: usize,
    },
}

pub(crate) fn plan_writes(knobs: &Knobs, hostile: usize, rng: &mut Rng) -> Vec<(Time, Action)> {
    let honest = usize::try_from(knobs.nodes).expect("few nodes");
    let span = knobs.fault_s * SEC;
    let mut plan = Vec::new();
    for _ in 0..knobs.writes {
        let action = Action::Publish {
            node: rng.index(honest),
            topic: rng.index(usize::try_from(knobs.topics).expect("few topics")),
            entries: rng.range(1, knobs.burst),
        };
        plan.push((rng.below(span), action));
    }
    for author in 0..hostile {
        for _ in 0..rng.range(2, 6) {
            let to = rng.index(honest);
            plan.push((rng.below(span), Action::Hostile { author, to }));
        }
    }
    plan
}

pub(crate) fn plan_timelines(knobs: &Knobs, rng: &mut Rng) -> Vec<(Time, Action)> {
    let mut plan = Vec::new();
    for _ in 0..knobs.timelines {
        let action = Action::ReadTimeline {
            node: rng.index(usize::try_from(knobs.nodes).expect("few nodes")),
            topic: rng.index(usize::try_from(knobs.topics).expect("few topics")),
            size: *rng.pick(&[1, 3, 10, 50]),
        };
        plan.push((rng.below(knobs.fault_s * SEC), action));
    }
    for _ in 0..knobs.retractions {
        let action = Action::Retract {
            node: rng.index(usize::try_from(knobs.nodes).expect("few nodes")),
            topic: rng.index(usize::try_from(knobs.topics).expect("few topics")),
            choice: *rng.pick(&[0, 0, 1, 5, 30]),
        };
        plan.push((rng.below(knobs.fault_s * SEC), action));
    }
    for node in knobs.light_nodes() {
        let node = usize::try_from(node).expect("few nodes");
        plan.extend(match knobs.visits {
            0 => plan_light(node, knobs, rng),
            _ => plan_visits(node, knobs, rng),
        });
    }
    plan.extend(plan_values(knobs, rng));
    let nodes = usize::try_from(knobs.nodes).expect("few nodes");
    for _ in 0..knobs.counts {
        // The last nodes are the light and replay nodes, which ask the archives.
        let node = rng.index(nodes).max(rng.index(nodes));
        plan.push((
            rng.below(knobs.fault_s * SEC),
            Action::CountUnread { node, topic: 0 },
        ));
    }
    plan
}

/// Each write may come with a retraction, or with a view that is too small for all values.
fn plan_values(knobs: &Knobs, rng: &mut Rng) -> Vec<(Time, Action)> {
    let nodes = usize::try_from(knobs.nodes).expect("few nodes");
    let mut actions = Vec::new();
    for _ in 0..knobs.values {
        let node = rng.index(nodes);
        let topic = 0;
        let choice = rng.index(1 << 20);
        actions.push(Action::SetValue {
            node,
            topic,
            choice,
        });
        if rng.chance(15) {
            let choice = rng.index(4);
            actions.push(Action::Retract {
                node,
                topic,
                choice,
            });
        }
        if rng.chance(12) {
            // The last nodes are the light and replay nodes.
            let node = node.max(rng.index(nodes));
            let limit = *rng.pick(&[0, 2, 100]);
            actions.push(Action::ReadValues { node, topic, limit });
        }
    }
    actions
        .into_iter()
        .map(|action| (rng.below(knobs.fault_s * SEC), action))
        .collect()
}

/// A light node comes and goes, and mostly finds that nothing has changed.
fn plan_visits(node: NodeIndex, knobs: &Knobs, rng: &mut Rng) -> Vec<(Time, Action)> {
    let topic = 0;
    let mut actions = vec![Action::Publish {
        node: knobs.founder(),
        topic,
        entries: rng.range(1, 2 * knobs.ring),
    }];
    for _ in 0..knobs.visits {
        let span = rng.range(1, 5) * SEC;
        actions.push(match rng.below(4) {
            0 => Action::Disconnect {
                one: node,
                other: 0,
            },
            1 => Action::Crash {
                node,
                wipe: false,
                span,
            },
            _ => Action::Stop { node, span },
        });
        if rng.chance(25) {
            let node = *rng.pick(&[knobs.founder(), node]);
            let choice = rng.index(10);
            let publish = Action::Publish {
                node,
                topic,
                entries: 1,
            };
            actions.push(
                rng.pick(&[
                    publish,
                    Action::Retract {
                        node,
                        topic,
                        choice,
                    },
                ])
                .clone(),
            );
        }
    }
    actions
        .into_iter()
        .map(|action| (rng.below(knobs.fault_s * SEC), action))
        .collect()
}

/// A light node shows a timeline and writes, while the owner writes enough to overflow its cache.
fn plan_light(node: NodeIndex, knobs: &Knobs, rng: &mut Rng) -> Vec<(Time, Action)> {
    let topic = 0;
    let mut actions = vec![Action::Read {
        node,
        demand: *rng.pick(&[Demand::Screens, Demand::New, Demand::Recent]),
    }];
    for _ in 0..rng.range(1, 3) {
        actions.extend([
            Action::ReadTimeline {
                node,
                topic,
                size: *rng.pick(&[3, 50]),
            },
            Action::Publish {
                node,
                topic,
                entries: rng.range(1, 4),
            },
            Action::Publish {
                node: knobs.founder(),
                topic,
                entries: rng.range(1, knobs.ring),
            },
            Action::Retract {
                node: *rng.pick(&[knobs.founder(), node]),
                topic,
                choice: rng.index(10),
            },
        ]);
    }
    actions
        .into_iter()
        .map(|action| (rng.below(knobs.fault_s * SEC), action))
        .collect()
}

/// The owner is as exposed to faults as any other node.
pub(crate) fn plan_faults(knobs: &Knobs, rng: &mut Rng) -> Vec<(Time, Action)> {
    let honest = usize::try_from(knobs.nodes).expect("few nodes");
    let all = honest + usize::try_from(knobs.liars).expect("few nodes");
    let end = knobs.fault_s * SEC;
    let mut plan = plan_losses(knobs, rng);
    for _ in 0..knobs.partitions {
        plan.extend(partition(all, end, knobs.asymmetric == 1, rng));
    }
    for _ in 0..knobs.clogs {
        let from = rng.index(all);
        let to = rng.index(all);
        let span = duration(rng);
        plan.push((rng.below(end), Action::Clog { from, to, span }));
    }
    for _ in 0..knobs.breaks {
        let one = rng.index(all);
        let other = rng.index(all);
        plan.push((rng.below(end), Action::Disconnect { one, other }));
    }
    for _ in 0..knobs.wall_jumps {
        let node = rng.index(honest);
        let by_ms = rng.pick(&[500, 90_000, 86_400_000]) * rng.pick(&[1, -1]);
        plan.push((rng.below(end), Action::WallJump { node, by_ms }));
    }
    let mut inject = |count, fault: &dyn Fn(NodeIndex, Time) -> Action| {
        for _ in 0..count {
            plan.push((rng.below(end), fault(rng.index(honest), duration(rng))));
        }
    };
    let wipes = knobs.wipes.min(knobs.crashes);
    for (count, wipe) in [(wipes, true), (knobs.crashes - wipes, false)] {
        inject(count, &|node, span| Action::Crash { node, wipe, span });
    }
    inject(knobs.churns, &|node, span| Action::Stop { node, span });
    inject(knobs.lags, &|node, span| Action::Lag { node, span });
    inject(knobs.disk_full, &|node, span| Action::DiskFull {
        node,
        span,
    });
    plan.extend(plan_buckets(knobs, rng));
    plan.extend(plan_mishaps(knobs, rng));
    plan.extend(plan_loss_series(knobs, rng));
    plan
}

/// Uploads and damage. A bucket may stay damaged, which must not stop nodes from converging.
fn plan_buckets(knobs: &Knobs, rng: &mut Rng) -> Vec<(Time, Action)> {
    let end = knobs.fault_s * SEC;
    let damages = Damage::iter().collect::<Vec<_>>();
    let mut plan = Vec::new();
    for node in 0..knobs.bucket_writers() {
        for share in [16, 4, 2, 1] {
            plan.push((rng.below(end / share), Action::Upload { node }));
            let damage = rng.chance(50).then(|| *rng.pick(&damages));
            plan.push((rng.below(end), Action::DamageBucket { node, damage }));
        }
    }
    for _ in 0..knobs.bucket_restores {
        let mishap = Mishap::RestoreFromBucket;
        plan.push((rng.range(end / 2, end), Action::Mishap { node: 0, mishap }));
    }
    plan
}

/// Most mishaps befall archives, and last long enough for others to act meanwhile.
fn plan_mishaps(knobs: &Knobs, rng: &mut Rng) -> Vec<(Time, Action)> {
    let end = knobs.fault_s * SEC;
    let honest = usize::try_from(knobs.nodes).expect("few nodes");
    let archives = usize::try_from(knobs.archives.max(1)).expect("few nodes");
    let mut plan = Vec::new();
    if knobs.grants == 1 {
        for node in 1..archives {
            let mishap = Mishap::Grant;
            plan.push((rng.below(end / 8), Action::Mishap { node, mishap }));
        }
    }
    for _ in 0..knobs.mishaps {
        let among = if rng.chance(75) { archives } else { honest };
        let node = rng.index(among);
        let at = rng.below(end);
        let span = rng.range(SEC, end / 2);
        let befall = |mishap| Action::Mishap { node, mishap };
        let stop = Action::Stop { node, span };
        let earlier = rng.below(at + 1);
        match rng.below(12) {
            0..=2 => plan.push((at, stop)),
            3 => plan.extend([
                (at, stop),
                (at + span / 2, befall(Mishap::WriteWhileStopped)),
            ]),
            4 => plan.push((
                at,
                Action::Crash {
                    node,
                    wipe: rng.chance(40),
                    span,
                },
            )),
            5 | 6 => plan.push((at, befall(Mishap::Suspend { span }))),
            7 => plan.extend([
                (earlier, Action::BackUp { node }),
                (at, Action::Restore { node, span }),
            ]),
            8 => {
                plan.extend([
                    (earlier, Action::BackUp { node }),
                    (at, befall(Mishap::RollBack { span })),
                ]);
                // Commands let the copy grow, in a run each, before it is started for good.
                let runs = *rng.pick(&[0, 0, 1, 3, 10]);
                for run in 1..=runs.min(span / SEC - 1) {
                    plan.push((at + run * SEC, befall(Mishap::WriteWhileStopped)));
                }
            }
            9 => {
                let node = rng.index(knobs.bucket_writers());
                let mishap = Mishap::RestoreFromBucket;
                plan.push((at, Action::Mishap { node, mishap }));
            }
            10 => plan.push((
                at,
                befall(Mishap::Trust {
                    archive: rng.index(archives),
                }),
            )),
            _ => {
                let node = rng.index(honest);
                let mishap = Mishap::DropText {
                    choice: rng.index(100),
                };
                plan.push((earlier, Action::Mishap { node, mishap }));
            }
        }
    }
    plan
}

fn duration(rng: &mut Rng) -> Time {
    rng.range(50, 12_000) * MS
}

/// Long archive outages, starting with the owner, and restores from backups.
fn plan_losses(knobs: &Knobs, rng: &mut Rng) -> Vec<(Time, Action)> {
    let end = knobs.fault_s * SEC;
    let mut plan = Vec::new();
    for node in 0..usize::try_from(knobs.absent).expect("few archives") {
        let at = rng.below(end / 2);
        let span = rng.range(end / 4, end - at);
        plan.push((at, Action::Stop { node, span }));
    }
    for _ in 0..knobs.restores {
        let node = rng.index(usize::try_from(knobs.nodes).expect("few nodes"));
        let at = rng.below(end / 2);
        plan.push((at, Action::BackUp { node }));
        let span = duration(rng);
        plan.push((rng.range(at, end), Action::Restore { node, span }));
    }
    plan
}

/// Some members are away during each loss, with what the server has forgotten.
fn plan_loss_series(knobs: &Knobs, rng: &mut Rng) -> Vec<(Time, Action)> {
    let nodes = usize::try_from(knobs.nodes).expect("few nodes");
    let servers = usize::try_from(knobs.servers().max(1)).expect("few nodes");
    let mut plan = Vec::new();
    for loss in 0..knobs.losses {
        let period = knobs.fault_s * SEC / knobs.losses;
        let at = loss * period + rng.range(period / 3, period / 2);
        let node = rng.index(servers).min(rng.index(servers));
        let span = rng.range(10, 1_000) * MS;
        let befall = |mishap| Action::Mishap { node, mishap };
        if loss == 0 || rng.chance(70) {
            plan.push((rng.below(at), Action::BackUp { node }));
        }
        for member in (0..nodes).filter(|member| *member != node) {
            if rng.chance(40) {
                plan.push((
                    at,
                    Action::Stop {
                        node: member,
                        span: rng.range(period / 4, period),
                    },
                ));
            }
        }
        let kinds = [
            Action::Restore { node, span },
            befall(Mishap::RollBack { span }),
            Action::Crash {
                node,
                wipe: true,
                span,
            },
        ];
        plan.push((at - MS, Action::Start { node }));
        plan.push((at, kinds[*rng.pick(&[0, 0, 0, 1, 2])].clone()));
        plan.push((
            at + span + rng.range(MS, period / 4),
            befall(Mishap::GiveUp),
        ));
    }
    plan
}

fn partition(nodes: usize, end: Time, one_way: bool, rng: &mut Rng) -> Vec<(Time, Action)> {
    let at = rng.below(end);
    let span = rng.range(500, 25_000) * MS;
    let side: Vec<bool> = (0..nodes).map(|_| rng.chance(50)).collect();
    let mut plan = Vec::new();
    for from in 0..nodes {
        for to in 0..nodes {
            if side[from] != side[to] && (side[from] || !one_way) {
                plan.push((at, Action::Cut { from, to, span }));
            }
        }
    }
    plan
}
