//! Counts which features have met which faults, so that a test can tell what its seeds leave out.
//!
//! A pair is *reached* in a run when the feature does its job after the fault has really happened.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use osier_roster::{Change, Handover, NewTopic, Readers};
use osier_sync::RosterCommand;
use strum::{EnumIter, IntoEnumIterator};

use crate::check::exemption::Exemption;

/// A role or a rule does its job when a node that has it reports `HistorySynced`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, EnumIter)]
pub enum Feature {
    Archive,
    Peer,
    Replay,
    Light,
    StorageFirst,
    FirstTrusted,
    Majority,
    Quorum,
    /// One is proven, like the next three.
    Timeline,
    Thread,
    Values,
    UnreadCount,
    Retraction,
    Upload,
    Offloading,
    /// A revocation, or the removal of a member or its devices.
    Removal,
    NostrIndex,
    Join,
    /// It writes.
    SecondDevice,
    PrivateTopic,
    Move,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, EnumIter)]
pub enum Fault {
    Crash,
    LostDisk,
    Restore,
    BucketRestore,
    Rollback,
    Sleep,
    WrongClock,
    Partition,
    FailedWrite,
    Liar,
    Theft,
    ReplacedServer,
    RosterFork,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, EnumIter)]
pub enum Setting {
    Topics,
    ClosedSpace,
}

/// What one run has reached.
#[derive(Debug, Default)]
pub(crate) struct Reach {
    faults: BTreeSet<Fault>,
    pub(crate) losses: u64,
    pairs: BTreeSet<(Feature, Fault)>,
}

/// How many runs have reached each pair, and have needed each exemption.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReachTable {
    pairs: BTreeMap<(Setting, Feature, Fault), u64>,
    exemptions: BTreeMap<Exemption, u64>,
}

impl Feature {
    pub(crate) const fn of_call(call: &RosterCommand) -> Option<Self> {
        match call {
            RosterCommand::Join { .. } => Some(Self::Join),
            RosterCommand::Term {
                handover: Handover::Drained,
                ..
            } => Some(Self::Move),
            RosterCommand::Change { change, .. } => match change {
                Change::RemoveMember { .. } | Change::KeepDevices(_) | Change::Leave => {
                    Some(Self::Removal)
                }
                Change::CreateTopic(NewTopic {
                    readers: Readers::Listed(_),
                    ..
                }) => Some(Self::PrivateTopic),
                _ => None,
            },
            _ => None,
        }
    }
}

impl Setting {
    /// Every third seed has a closed space.
    pub const fn of_seed(seed: u64) -> Self {
        if seed.is_multiple_of(3) {
            Self::ClosedSpace
        } else {
            Self::Topics
        }
    }

    fn features(self) -> impl Iterator<Item = Feature> {
        Feature::iter().filter(move |feature| match feature {
            Feature::NostrIndex => self == Self::Topics,
            Feature::Join | Feature::SecondDevice | Feature::PrivateTopic | Feature::Move => {
                self == Self::ClosedSpace
            }
            _ => true,
        })
    }

    fn faults(self) -> impl Iterator<Item = Fault> {
        Fault::iter().filter(move |fault| {
            self == Self::ClosedSpace
                || !matches!(
                    fault,
                    Fault::Theft | Fault::ReplacedServer | Fault::RosterFork
                )
        })
    }
}

impl Reach {
    pub(crate) fn met(&mut self, fault: Fault) {
        self.faults.insert(fault);
        self.losses += u64::from(matches!(
            fault,
            Fault::LostDisk | Fault::Restore | Fault::BucketRestore | Fault::Rollback
        ));
    }

    pub(crate) fn used(&mut self, feature: Feature) {
        self.pairs
            .extend(self.faults.iter().map(|fault| (feature, *fault)));
    }

    pub(crate) fn table(&self, setting: Setting, exemptions: BTreeSet<Exemption>) -> ReachTable {
        ReachTable {
            pairs: self
                .pairs
                .iter()
                .map(|(feature, fault)| ((setting, *feature, *fault), 1))
                .collect(),
            exemptions: exemptions
                .into_iter()
                .map(|exemption| (exemption, 1))
                .collect(),
        }
    }
}

impl ReachTable {
    pub fn add(&mut self, other: &Self) {
        for (pair, runs) in &other.pairs {
            *self.pairs.entry(*pair).or_default() += runs;
        }
        for (exemption, runs) in &other.exemptions {
            *self.exemptions.entry(*exemption).or_default() += runs;
        }
    }

    pub fn missed(&self, setting: Setting) -> Vec<(Feature, Fault)> {
        let all = setting
            .features()
            .flat_map(|feature| setting.faults().map(move |fault| (feature, fault)));
        all.filter(|(feature, fault)| !self.pairs.contains_key(&(setting, *feature, *fault)))
            .collect()
    }
}

impl fmt::Display for ReachTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for setting in Setting::iter() {
            write!(f, "{:12}", format!("{setting:?}"))?;
            for fault in setting.faults() {
                write!(f, " {fault:?}")?;
            }
            for feature in setting.features() {
                write!(f, "\n{:12}", format!("{feature:?}"))?;
                for fault in setting.faults() {
                    let runs = self.pairs.get(&(setting, feature, fault)).unwrap_or(&0);
                    write!(f, " {runs:0$}", format!("{fault:?}").len())?;
                }
            }
            writeln!(f, "\n")?;
        }
        writeln!(f, "Runs in which an exemption applied:")?;
        for exemption in Exemption::iter() {
            writeln!(
                f,
                "{:6} {exemption:?}",
                self.exemptions.get(&exemption).unwrap_or(&0)
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_feature_meets_only_the_faults_before_it() {
        let mut reach = Reach::default();
        reach.met(Fault::Crash);
        reach.used(Feature::Light);
        reach.met(Fault::Sleep);
        let table = reach.table(Setting::Topics, BTreeSet::new());
        assert!(
            !table
                .missed(Setting::Topics)
                .contains(&(Feature::Light, Fault::Crash))
        );
        assert!(
            table
                .missed(Setting::Topics)
                .contains(&(Feature::Light, Fault::Sleep))
        );
        assert!(
            table
                .missed(Setting::ClosedSpace)
                .contains(&(Feature::Light, Fault::Crash))
        );
    }
}
