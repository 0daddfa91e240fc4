//! The actions that a seed stands for. They do not depend on what the nodes do.

use std::time::Duration;

use self::Who::{Member, Owner, Second, Stranger, Third};
use crate::support::random::Random;

/// The steps that are drawn one by one.
const FREE_STEPS: usize = 10;

/// A node that starts waits five seconds for providers before it decides without them.
const PROVIDER_WAIT: Duration = Duration::from_secs(6);

/// The nodes. The first three are archives, and nobody ever trusts the last two.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Who {
    Owner,
    Second,
    Third,
    Member,
    /// The member that drops text.
    Stranger,
}

impl Who {
    pub(super) const ALL: [Self; 5] = [Owner, Second, Third, Member, Stranger];
    pub(super) const ARCHIVES: [Self; 3] = [Owner, Second, Third];

    pub(super) fn role(self) -> &'static str {
        if Self::ARCHIVES.contains(&self) {
            "archive"
        } else {
            "peer"
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Action {
    /// Publishes text, whether the node runs or not.
    Publish,
    /// Imports a Nostr event, whether the node runs or not.
    Import,
    /// Starts a stopped node, or resumes a suspended one.
    Start,
    /// Resumes a node once it has been suspended for so long that this counts as a stop.
    Oversleep,
    Stop,
    Kill,
    Suspend,
    /// Deletes the store, and joins again with a ticket from this node.
    Wipe(Who),
    /// Makes a backup file and a plain copy of the data folder.
    BackUp,
    RestoreFile,
    Upload,
    RestoreBucket,
    /// Goes back to the plain copy.
    RollBack,
    /// Runs a copy beside the node for a while, during which this node writes.
    Duplicate(Who),
    Grant(Who),
    Trust(Who),
    /// Removes the text of the newest event, for this node only.
    DropText,
}

#[derive(Debug)]
pub(super) struct Step {
    pub(super) who: Who,
    pub(super) action: Action,
    /// How long the nodes are watched afterwards.
    pub(super) pause: Duration,
}

#[derive(Debug)]
pub(super) struct Plan {
    /// The archives that are granted from the start.
    pub(super) granted: Vec<Who>,
    /// Whether the other nodes may read the owner's bucket.
    pub(super) shares_bucket: bool,
    pub(super) steps: Vec<Step>,
}

#[derive(Clone, Copy, PartialEq)]
enum ProcessState {
    Running,
    Suspended,
    Stopped,
}

impl Plan {
    pub(super) fn new(seed: u64) -> Self {
        let mut random = Random(seed);
        let granted = random.pick(&[&[][..], &[Second], &[Second], &[Second, Third]]);
        let mut plan = Self {
            granted: granted.to_vec(),
            shares_bucket: random.pick(&[false, true]),
            steps: Vec::new(),
        };
        let before = random.pick(&[0, 2, 4, 6]);
        plan.wander(before, &mut random);
        plan.miss_a_write(&mut random);
        plan.wander(FREE_STEPS - before, &mut random);
        plan
    }

    fn wander(&mut self, count: usize, random: &mut Random) {
        let end = self.steps.len() + count;
        while self.steps.len() < end {
            let (who, action) = draw(random);
            self.add(who, action, random.pick(&[0, 0, 200, 500, 1_500]));
        }
    }

    /// One archive is off while another writes and leaves, perhaps with a damaged store. Most false
    /// claims need this order, which single draws seldom produce.
    fn miss_a_write(&mut self, random: &mut Random) {
        use Action::{
            Import, Kill, Oversleep, Publish, RestoreFile, RollBack, Start, Stop, Suspend,
        };

        let pairs = [
            (Owner, Second),
            (Owner, Second),
            (Second, Owner),
            (Third, Second),
        ];
        let (writer, absent) = random.pick(&pairs);
        self.add(absent, random.pick(&[Stop, Stop, Kill, Suspend]), 0);
        for bystander in [Third, Member, Stranger] {
            if bystander != writer && random.pick(&[true, true, false]) {
                self.add(bystander, Stop, 0);
            }
        }
        let keeper = random.pick(&[Member, Stranger]);
        self.add(keeper, Start, 0);
        self.add(writer, Start, 0);
        self.add(writer, random.pick(&[Publish, Import]), 500);
        if writer == Owner && random.pick(&[true, false, false]) {
            self.add(Owner, Action::Upload, 0);
        }
        self.add(keeper, Stop, 0);
        let restore = if writer == Owner {
            Action::RestoreBucket
        } else {
            RestoreFile
        };
        let end = random.pick(&[
            Stop,
            Kill,
            Action::Wipe(absent),
            RestoreFile,
            restore,
            RollBack,
        ]);
        self.add(writer, end, 0);
        if !matches!(end, Stop | Kill) {
            self.add(writer, Start, 0);
        }
        self.add(absent, Oversleep, 0);
        self.add(absent, Start, 0);
        if let Some(last) = self.steps.last_mut() {
            last.pause = PROVIDER_WAIT;
        }
    }

    /// Adds the step, if it is possible after those before it.
    fn add(&mut self, who: Who, action: Action, pause_ms: u64) {
        let earlier = self.steps.iter().filter(|step| step.who == who);
        let mut actions = earlier.map(|step| step.action).chain([action]);
        if actions
            .try_fold(ProcessState::Running, state_after)
            .is_some()
        {
            let pause = Duration::from_millis(pause_ms);
            self.steps.push(Step { who, action, pause });
        }
    }
}

/// Draws one action, by weight. Many are impossible in a given state, starts most of all.
fn draw(random: &mut Random) -> (Who, Action) {
    let who = random.pick(&[Owner, Owner, Owner, Second, Second, Third, Member, Stranger]);
    let other = random.pick(&Who::ALL.map(|other| match other {
        _ if other != who => other,
        Owner => Second,
        _ => Owner,
    }));
    let archive = random.pick(&[Second, Third]);
    let weighted = [
        (5, who, Action::Publish),
        (4, who, Action::Import),
        (14, who, Action::Start),
        (4, who, Action::Oversleep),
        (7, who, Action::Stop),
        (3, who, Action::Kill),
        (3, who, Action::Suspend),
        (2, who, Action::Wipe(other)),
        (1, who, Action::BackUp),
        (2, who, Action::RestoreFile),
        (1, Owner, Action::Upload),
        (1, Owner, Action::RestoreBucket),
        (2, who, Action::RollBack),
        (1, who, Action::Duplicate(other)),
        (1, Owner, Action::Grant(archive)),
        (usize::from(who != archive), who, Action::Trust(archive)),
        (1, Stranger, Action::DropText),
    ];
    let mut lots = Vec::new();
    for (weight, who, action) in weighted {
        lots.extend(std::iter::repeat_n((who, action), weight));
    }
    random.pick(&lots)
}

/// `None` if the action is not possible in this state.
fn state_after(state: ProcessState, action: Action) -> Option<ProcessState> {
    use ProcessState::{Running, Stopped, Suspended};
    match (action, state) {
        (Action::Start, Stopped | Suspended)
        | (Action::Oversleep, Suspended)
        | (Action::Duplicate(_) | Action::DropText, Running) => Some(Running),
        (Action::Suspend, Running) => Some(Suspended),
        (Action::Stop, Running)
        | (Action::Kill, Running | Suspended)
        | (Action::Wipe(_) | Action::RestoreFile | Action::RestoreBucket | Action::RollBack, _) => {
            Some(Stopped)
        }
        (
            Action::Publish
            | Action::Import
            | Action::BackUp
            | Action::Upload
            | Action::Grant(_)
            | Action::Trust(_),
            Running | Stopped,
        ) => Some(state),
        _ => None,
    }
}
