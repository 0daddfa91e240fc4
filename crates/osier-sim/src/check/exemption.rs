//! The one list of cases in which a check lets pass what it would otherwise report.
//!
//! A check asks [`Checks::excuses`] last, once it knows that the case applies. `sim --reach` therefore shows in how many
//! runs each exemption applied, and `--without NAME` shows what it hides.

use std::{cell::RefCell, collections::BTreeSet};

use super::Checks;

/// The values of the knob `without`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::EnumIter, clap::ValueEnum)]
#[value(rename_all = "verbatim")]
pub enum Exemption {
    // What "complete" and "proven" do not promise.
    /// An entry that a revocation or a cut has removed is no part of the history.
    Withdrawn = 1,
    /// A person has declared the history complete on a node that lacked the entry.
    DeclaredLost,
    /// Restoring an archive that knows of no other is such a declaration for its earlier disks.
    RestoredAlone,
    /// Under a rule that asks for agreement, more archives outvote fewer, so that one liar cannot block the topic. The
    /// outvoted ones are listed as away (`POL-207`).
    Outvoted,
    /// A node that stops within seconds of an announcement, or while its disk fails, may not have stored it.
    UnstoredNews,
    /// Nothing can show that a liar has more than it admits, or bind it to what it has announced.
    LiarsOwnDisk,
    /// What a node says of an archive that is away, or of an earlier time, rests on the word of the others. It may lack the
    /// entries that a trusted liar has left out.
    LiarsWord,

    // What a node that prunes cannot know.
    /// A replay node that has pruned one branch of a chain cannot detect the fork (`STO-12`).
    PrunedFork,
    /// A replay node keeps the tip before an entry that has vanished with a lost or stolen disk, or a liar.
    VanishedEntry,
    /// Nothing may be left to prove that an archive has the own entries that a node has pruned.
    PrunedPending,
    /// A relay that has pruned a deletion or a replacement shows other events than the rest.
    PrunedEvents,
    /// A cache keeps messages that were dated in the future beside its size.
    CacheWithWrongClock,

    // When nodes cannot finish alone.
    /// No archive may take what a light node has written after it lost write access. That stays pending (`LGT-9`).
    RevokedWriter,
    /// Nor what was written under a grant that is gone with an archive's disk. The node names the refusal.
    LostGrant,
    /// The node trusts no running archive, or none that a person could declare complete.
    NoProvider,
    /// Two running nodes have one key, so one of them is always away.
    Clone,
    /// After faults of links, disks or buckets, retries have backed off for up to a minute.
    BackedOff,
    /// A hostile author can overflow the buffer of unauthenticated entries, which cuts an honest session.
    UnauthenticFlood,
    /// A session is cut while only one side has heard of a change of write access.
    AccessInTransit,
}

#[derive(Debug, Default)]
pub(super) struct Exemptions {
    without: u64,
    /// Checks only read the world.
    applied: RefCell<BTreeSet<Exemption>>,
}

impl Exemptions {
    pub(super) fn without(without: u64) -> Self {
        Self {
            without,
            ..Self::default()
        }
    }

    pub(super) fn grant(&self, exemption: Exemption) -> bool {
        self.applied.borrow_mut().insert(exemption);
        self.without != exemption as u64
    }
}

impl Checks {
    pub(crate) fn excuses(&self, exemption: Exemption) -> bool {
        self.exemptions.grant(exemption)
    }

    pub(crate) fn applied_exemptions(&self) -> BTreeSet<Exemption> {
        self.exemptions.applied.borrow().clone()
    }
}
