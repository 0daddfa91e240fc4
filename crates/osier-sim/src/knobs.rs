//! The parameters of a run, drawn from its seed. Most runs enable only a few kinds of fault, so
//! that one kind cannot mask another (swarm testing).

use std::fmt;

use crate::{
    event::NodeIndex,
    liar::Lie,
    reach::Setting,
    rng::{Rng, RngStream},
};

const NODES_MAX: u64 = 40;

/// One run in this many is large, and costs about as much as thirty others.
const LARGE_EVERY: u64 = 200;

macro_rules! knobs {
    ($($(#[$doc:meta])* $name:ident: $calm:literal,)*) => {
        /// All knobs are integers, so they can be shrunk uniformly and set with `--set name=value`.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct Knobs {
            $($(#[$doc])* pub $name: u64,)*
        }

        impl Knobs {
            /// Names, in the order in which they are shrunk.
            pub const NAMES: &'static [&'static str] = &[$(stringify!($name),)*];

            /// Two nodes and no faults.
            pub const fn calm() -> Self {
                Self { $($name: $calm,)* }
            }

            pub fn get(&self, name: &str) -> Option<u64> {
                match name {
                    $(stringify!($name) => Some(self.$name),)*
                    _ => None,
                }
            }

            /// Returns false for an unknown name.
            pub fn set(&mut self, name: &str, value: u64) -> bool {
                match name {
                    $(stringify!($name) => self.$name = value,)*
                    _ => return false,
                }
                true
            }
        }
    };
}

knobs! {
    /// Byzantine providers, in addition to `nodes`.
    liars: 0,
    /// Offset into the list of [`crate::Lie`]s, from which liars take consecutive ones.
    lie: 0,
    /// How often faults and their repair follow each other, with a week of ordinary life between.
    rounds: 1,
    /// Times that the server of a closed space is replaced.
    lost_servers: 0,
    /// Times that it is made to fork the roster.
    forks: 0,
    /// 1 if a closed space keeps the rules of release 0.3.0 until somebody upgrades it.
    old_rules: 0,
    /// What people do in a closed space: see [`crate::Deed`].
    deeds: 0,
    /// Crashes, each followed by a restart.
    crashes: 0,
    /// How many of the crashes lose the disk.
    wipes: 0,
    /// Graceful restarts.
    churns: 0,
    /// Archives that are offline for long, starting with the owner. The others start late and may
    /// never meet it.
    absent: 0,
    /// Restores from an earlier backup.
    restores: 0,
    /// Whether those restores can read the store that they replace.
    replaces: 0,
    /// Losses of a server's data in a row, after each of which its owner goes on without waiting for the members.
    losses: 0,
    /// Restores from the first node's bucket.
    bucket_restores: 0,
    /// Nodes with a bucket that the first ticket names, starting with the owner.
    buckets: 0,
    /// If the first node has a bucket: how many entries it keeps on its disk. 0 is all.
    offloads: 0,
    /// Stops, suspensions, rollbacks, restores, commands on a stopped node, and dropped text.
    mishaps: 0,
    partitions: 0,
    /// Whether a cut works one way only.
    asymmetric: 0,
    /// Links that stall, then deliver their backlog.
    clogs: 0,
    /// Connection resets.
    breaks: 0,
    /// Periods in which a node loses gossip, followed by a lag notice.
    lags: 0,
    /// Whether one node loses all gossip from the final writes on, and gets only a lag notice.
    final_lag: 0,
    /// Failed disk writes per 100,000.
    disk_fail_pcm: 0,
    /// Periods in which a disk is full.
    disk_full: 0,
    wall_jumps: 0,
    /// Authors that sign two entries at one position.
    forkers: 0,
    /// Authors that link to their own badly signed entries.
    bad_signers: 0,
    /// Authors that depend on nonexistent entries.
    inventors: 0,
    /// Authors with extreme timestamps.
    futurists: 0,
    /// Per hop, like the next two.
    gossip_loss_pct: 0,
    gossip_double_pct: 0,
    gossip_jitter_ms: 0,
    /// Nodes that start late.
    late: 0,
    /// Nodes in the replay role.
    replays: 0,
    /// The last nodes are light nodes, as far as they are neither archives nor have a bucket.
    lights: 0,
    /// Times that each light node leaves and returns. With any, it reads nothing of its own accord, and so can be on standby.
    visits: 0,
    /// Entries that a replay node or a light node keeps.
    ring: 30,
    /// Including the owner.
    archives: 1,
    /// Further servers, to which a closed space can move.
    spares: 0,
    topics: 1,
    /// Honest nodes.
    nodes: 2,
    /// Publish commands.
    writes: 8,
    /// Most entries in one command.
    burst: 3,
    /// Entries that the owner starts with.
    backlog: 0,
    /// Delay of a link in milliseconds, one way.
    delay_ms: 10,
    /// Maximum extra delay. Streams stay ordered.
    jitter_ms: 0,
    /// Per second; 0 is unlimited.
    bandwidth_kib: 0,
    /// Flow control window of a stream.
    window_kib: 256,
    /// Frames that arrive in two chunks.
    split_pct: 0,
    /// Maximum duration of a write.
    disk_ms: 1,
    /// Maximum delay between a durable write and its report to the engine.
    report_ms: 0,
    /// Duration of one slice of a session's CPU work.
    work_ms: 0,
    /// Idle timeout of a connection.
    idle_s: 10,
    /// Maximum drift of a monotonic clock.
    drift_ppm: 0,
    /// Greatest error of a wall clock in seconds.
    wall_skew_s: 0,
    /// Duration of the fault phase.
    fault_s: 10,
    /// 0 is storage-first, 1 first-trusted, 2 strict-majority, 3 a quorum of two.
    rule: 0,
    /// Whether every node trusts every other.
    mutual: 0,
    /// Whether nodes trust the other archives only once the owner has granted them.
    grants: 0,
    /// Whether entries carry Nostr events, and nodes index them.
    relays: 0,
    /// Whether writing needs a grant.
    granted: 0,
    /// Additional nodes that write, gossip and serve without a grant.
    outsiders: 0,
    /// Times that an application opens a timeline, or scrolls back in it.
    timelines: 0,
    retractions: 0,
    /// Values that are set or cleared. With any, timelines bring their messages' values.
    values: 0,
    /// Times that an application counts its unread messages.
    counts: 0,
    /// The percentage of an admin's deeds that delete all of a removed member, while there is one.
    erasures: 0,
    /// Whether each device of a closed space keeps a timeline open in each topic.
    windows: 0,
    /// With 1, the topics are those of a closed space whose servers are members' devices. With 2, its servers are no
    /// members.
    closed: 0,
    /// An [`crate::Exemption`] that the checks do without, never drawn.
    without: 0,
    /// A deliberate [`crate::Flaw`] for testing the checkers, never drawn.
    canary: 0,
}

impl Knobs {
    pub fn draw(seed: u64) -> Self {
        Self::draw_in(seed, Setting::of_seed(seed))
    }

    pub fn draw_in(seed: u64, setting: Setting) -> Self {
        let mut rng = Rng::new(seed, RngStream::Knobs);
        let mut knobs = Self::calm();
        draw_shape(&mut knobs, &mut rng);
        draw_network(&mut knobs, &mut rng);
        draw_faults(&mut knobs, &mut rng);
        draw_hostile(&mut knobs, &mut rng);
        draw_large(&mut knobs, &mut rng);
        draw_losses(&mut knobs, &mut rng);
        if rng.chance(if knobs.absent > 0 { 40 } else { 10 }) {
            knobs.buckets = rng.range(1, 2);
        }
        if rng.chance(30) {
            knobs = draw_ordinary_life(&knobs, &mut rng);
        }
        if setting == Setting::ClosedSpace {
            draw_space(&mut knobs, &mut rng);
        }
        if knobs.buckets > 0 && knobs.archives > 0 && rng.chance(35) {
            knobs.offloads = rng.range(2, 10);
        }
        if rng.chance(30) {
            knobs.timelines = rng.range(2, 12);
            knobs.retractions = rng.range(0, 6);
        }
        if rng.chance(45) {
            knobs.lights = rng.range(1, 3);
        }
        if rng.chance(if knobs.lights + knobs.timelines > 0 {
            50
        } else {
            10
        }) {
            knobs.values = rng.range(5, 40);
        }
        if rng.chance(30) {
            knobs.counts = rng.range(2, 10);
        }
        if rng.chance(45) {
            knobs.losses = rng.range(4, 5).div_ceil(knobs.rounds);
            knobs.fault_s = knobs.fault_s.max(8 * knobs.losses);
        }
        if setting == Setting::ClosedSpace && rng.chance(25) {
            knobs.erasures = rng.range(20, 80);
        }
        if knobs.lights > 0 && rng.chance(30) {
            // An archive sends its checkpoint some seconds after a change, and a standby needs that.
            knobs.visits = rng.range(3, 8).min(knobs.fault_s / 4);
        }
        knobs.replaces = u64::from(rng.chance(50));
        knobs
    }

    /// All features and most faults in one run, twice in a row. Consecutive seeds take the rules in turn.
    pub fn crowded(seed: u64, setting: Setting) -> Self {
        let variant = seed / 4 % 2;
        let common = Self {
            liars: 1,
            lie: seed % Lie::random_pool().count() as u64,
            rounds: 2,
            crashes: 1,
            wipes: 1,
            restores: 1,
            replaces: seed / 8 % 2,
            bucket_restores: 1,
            buckets: 1,
            offloads: seed % 3 * 4,
            mishaps: 5,
            partitions: 1,
            disk_full: 1,
            wall_jumps: 1,
            replays: 2,
            lights: 1,
            ring: 8,
            archives: 2,
            nodes: 5,
            fault_s: 40,
            rule: seed % 4,
            timelines: 2,
            retractions: 2,
            values: 5,
            counts: 3,
            ..Self::calm()
        };
        match setting {
            Setting::Topics => Self {
                granted: variant,
                relays: 1 - variant,
                ..common
            },
            Setting::ClosedSpace => Self {
                closed: 1 + variant,
                deeds: 24,
                lost_servers: 1,
                forks: 1,
                ..common
            },
        }
    }

    /// The indexes of the light nodes.
    pub(crate) fn light_nodes(&self) -> std::ops::Range<u64> {
        let first = self.nodes.saturating_sub(self.lights);
        first.max(self.servers()).max(self.buckets).max(1)..self.nodes
    }

    /// How many of the first nodes run as archives.
    pub(crate) fn servers(&self) -> u64 {
        if self.closed == 0 {
            return self.archives;
        }
        (self.archives.max(1) + self.spares).min(self.nodes)
    }

    /// The node of the person who owns the topics.
    pub(crate) fn founder(&self) -> NodeIndex {
        let is_hosted = self.closed == 2 && self.servers() < self.nodes;
        usize::try_from(if is_hosted { self.servers() } else { 0 }).expect("few nodes")
    }

    pub(crate) fn bucket_writers(&self) -> usize {
        usize::try_from(self.buckets.min(self.nodes)).expect("few nodes")
    }
}

/// The knobs that differ from a calm run.
impl fmt::Display for Knobs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let calm = Self::calm();
        let changed = Self::NAMES
            .iter()
            .filter(|name| calm.get(name) != self.get(name));
        let words = changed.filter_map(|name| Some(format!("{name}={}", self.get(name)?)));
        f.write_str(&words.collect::<Vec<_>>().join(" "))
    }
}

fn draw_shape(knobs: &mut Knobs, rng: &mut Rng) {
    knobs.nodes = *rng.pick(&[2, 2, 2, 3, 3, 3, 3, 4, 4, 4, 5, 6, 7, 12]);
    knobs.topics = if rng.chance(20) { 2 } else { 1 };
    knobs.archives = rng.range(0, 2).min(knobs.nodes);
    if knobs.nodes > 2 && rng.chance(35) {
        knobs.replays = rng.range(1, (knobs.nodes - 1).min(2));
        knobs.ring = rng.range(5, 40);
    }
    knobs.late = if rng.chance(60) {
        rng.range(1, knobs.nodes - 1)
    } else {
        0
    };
    knobs.writes = rng.range(1, 16);
    knobs.burst = *rng.pick(&[1, 1, 2, 5, 12]);
    knobs.backlog = *rng.pick(&[0, 0, 0, 10, 50, 120]);
    knobs.rule = *rng.pick(&[0, 0, 0, 0, 0, 0, 1, 1, 2, 3]);
    // Never both: the relay oracle does not model revoked entries.
    if rng.chance(15) {
        knobs.granted = 1;
        knobs.outsiders = u64::from(rng.chance(60));
    } else {
        knobs.relays = u64::from(rng.chance(20));
    }
    knobs.mutual = u64::from(rng.chance(40));
    knobs.fault_s = rng.range(5, 40);
}

fn draw_network(knobs: &mut Knobs, rng: &mut Rng) {
    knobs.delay_ms = *rng.pick(&[0, 1, 5, 20, 60, 150]);
    knobs.jitter_ms = *rng.pick(&[0, 0, 2, 20, 80]);
    knobs.bandwidth_kib = *rng.pick(&[0, 0, 0, 12, 64, 512]);
    knobs.window_kib = *rng.pick(&[1, 16, 256, 1024]);
    knobs.split_pct = *rng.pick(&[0, 0, 20, 100]);
    knobs.gossip_loss_pct = *rng.pick(&[0, 0, 0, 5, 30, 100]);
    knobs.gossip_double_pct = *rng.pick(&[0, 0, 10]);
    knobs.gossip_jitter_ms = *rng.pick(&[0, 0, 20, 300]);
    knobs.disk_ms = *rng.pick(&[0, 1, 1, 5, 30, 120]);
    knobs.report_ms = *rng.pick(&[0, 0, 1, 20]);
    knobs.work_ms = *rng.pick(&[0, 0, 0, 50, 400]);
    knobs.idle_s = *rng.pick(&[5, 10, 15]);
    knobs.drift_ppm = *rng.pick(&[0, 0, 100, 5_000]);
    knobs.wall_skew_s = *rng.pick(&[0, 0, 2, 600, 100_000]);
}

fn draw_faults(knobs: &mut Knobs, rng: &mut Rng) {
    let mut some = |percent, most| {
        if rng.chance(percent) {
            rng.range(1, most)
        } else {
            0
        }
    };
    knobs.crashes = some(40, 4);
    knobs.wipes = some(10, 1).min(knobs.crashes);
    knobs.churns = some(20, 3);
    knobs.partitions = some(35, 3);
    knobs.asymmetric = some(30, 1);
    knobs.clogs = some(35, 5);
    knobs.breaks = some(35, 6);
    knobs.lags = some(30, 4);
    knobs.final_lag = some(20, 1);
    knobs.disk_fail_pcm = if some(15, 1) == 1 {
        some(100, 4_000)
    } else {
        0
    };
    knobs.disk_full = some(10, 2);
    knobs.wall_jumps = some(25, 4);
}

fn draw_hostile(knobs: &mut Knobs, rng: &mut Rng) {
    if rng.chance(45) {
        knobs.liars = rng.range(1, (knobs.nodes / 3).max(2));
        knobs.lie = rng.below(Lie::random_pool().count() as u64);
    }
    let mut some = |percent| u64::from(rng.chance(percent));
    knobs.forkers = some(15);
    knobs.bad_signers = some(12);
    knobs.inventors = some(12);
    knobs.futurists = some(15);
}

/// Archives that never synced, go offline, lose their disk or restore a backup.
fn draw_losses(knobs: &mut Knobs, rng: &mut Rng) {
    if !rng.chance(30) {
        return;
    }
    knobs.archives = rng.range(2, 3).min(knobs.nodes);
    knobs.replays = knobs.replays.min(knobs.nodes - knobs.archives);
    knobs.absent = rng.range(1, knobs.archives);
    knobs.restores = u64::from(rng.chance(25));
    if rng.chance(25) {
        knobs.crashes = knobs.crashes.max(1);
        knobs.wipes = 1;
    }
}

/// Honest nodes on a working network, for long enough that mishaps combine.
fn draw_ordinary_life(drawn: &Knobs, rng: &mut Rng) -> Knobs {
    let archives = rng.range(1, 3);
    let members = rng.range(1, 3);
    let rounds = *rng.pick(&[1, 1, 1, 2, 3]);
    Knobs {
        archives,
        nodes: archives + members,
        replays: u64::from(rng.chance(30)),
        rule: drawn.rule,
        granted: drawn.granted,
        relays: drawn.relays,
        rounds,
        grants: u64::from(drawn.granted == 0 && rng.chance(50)),
        buckets: rng.range(0, 1),
        mishaps: rng.range(3, 12).div_ceil(rounds),
        fault_s: rng.range(40, 120) / rounds,
        writes: rng.range(4, 24),
        late: rng.range(0, 2),
        partitions: drawn.partitions,
        wall_jumps: drawn.wall_jumps,
        wall_skew_s: drawn.wall_skew_s,
        gossip_loss_pct: drawn.gossip_loss_pct.min(30),
        burst: drawn.burst,
        backlog: drawn.backlog,
        delay_ms: drawn.delay_ms,
        disk_ms: drawn.disk_ms,
        report_ms: drawn.report_ms,
        ..Knobs::calm()
    }
}

/// A roster takes the place of grants and trust lists, and a closed topic takes no Nostr events.
fn draw_space(knobs: &mut Knobs, rng: &mut Rng) {
    let archives = knobs.archives.clamp(1, 2);
    let spares = u64::from(rng.chance(50));
    *knobs = Knobs {
        closed: rng.range(1, 2),
        archives,
        spares,
        nodes: archives + spares + rng.range(2, 5),
        replays: *rng.pick(&[0, 0, 1, 2]),
        ring: rng.range(5, 20),
        absent: knobs.absent.min(archives),
        buckets: knobs.buckets.min(archives),
        late: knobs.late.min(1),
        liars: knobs.liars.min(1),
        deeds: rng.range(5, 50).div_ceil(knobs.rounds),
        lost_servers: *rng.pick(&[0, 0, 0, 0, 1, 2]),
        forks: u64::from(rng.chance(15)),
        windows: u64::from(rng.chance(60)),
        fault_s: knobs.fault_s.max(15),
        granted: 0,
        outsiders: 0,
        grants: 0,
        mutual: 0,
        relays: 0,
        ..knobs.clone()
    };
}

fn draw_large(knobs: &mut Knobs, rng: &mut Rng) {
    if rng.below(LARGE_EVERY) > 0 {
        return;
    }
    knobs.nodes = rng.range(13, NODES_MAX);
    knobs.archives = rng.range(1, 4);
    knobs.liars = rng.range(0, knobs.archives.div_ceil(2));
    knobs.late = knobs.late.min(knobs.nodes / 3);
    // With mutual trust, all-to-all sessions would dominate the run.
    knobs.mutual = 0;
    knobs.crashes = knobs.crashes.min(1) * rng.range(2, 10);
    knobs.churns = knobs.churns.min(1) * rng.range(2, 8);
    knobs.breaks = knobs.breaks.min(1) * rng.range(4, 30);
    knobs.clogs = knobs.clogs.min(1) * rng.range(4, 20);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_knob_is_reachable_by_name() {
        let mut knobs = Knobs::calm();
        for (value, name) in (100..).zip(Knobs::NAMES) {
            assert!(knobs.set(name, value));
            assert_eq!(knobs.get(name), Some(value));
        }
        assert!(!knobs.set("no such knob", 1));
    }

    #[test]
    fn seeds_differ_and_repeat() {
        assert_eq!(Knobs::draw(5), Knobs::draw(5));
        assert_ne!(Knobs::draw(5), Knobs::draw(6));
    }
}
