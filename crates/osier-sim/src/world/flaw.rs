//! Deliberate bugs, which show that the checks can fail.
//!
//! The engine has no switches. A flaw changes what goes into it or comes out of it instead.

use osier_core::{Checkpoint, Completeness, KeyCache, Kind, Seq, SetSum, Signed, StateHash, Tips};
use osier_policy::{Ledger, RunStart, StoredLedger};
use osier_roster::{Exchange, Log};
use osier_session::{Lsn, Message, RosterPart};
use osier_sync::{Input, Output, SessionEvent, TopicSetup};

use super::World;
use crate::{check::exclusion::Sent, disk::read_log, event::NodeIndex};

/// The values of the knob `canary`. Those from `NoSummary` to `IgnoresText` remove one part of `POL-5`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumIter)]
pub enum Flaw {
    /// Batches are acknowledged before they are durable.
    EarlyAcknowledgement = 1,
    /// Every provider that has pruned nothing says that it is complete.
    AlwaysComplete,
    /// A checkpoint that is passed on does not say what its signer holds.
    NoSummary,
    /// A restart forgets the checkpoints of other archives.
    ForgetsCheckpoints,
    /// Holding as many entries as a checkpoint counts as covering it.
    CoversByCount,
    /// A start takes every archive that it cannot account for as gone.
    AssumesDepartures,
    /// The time of a checkpoint is when it arrives.
    LocalTimes,
    /// A restored store answers for the one that it replaces.
    KeepsStoreId,
    /// A suspension goes unnoticed.
    NeverSleeps,
    /// Nobody is asked for missing text.
    IgnoresText,
    /// A start takes it for granted that an archive has this node's own entries (`CMP-219`).
    AssumesArchived,
    /// A subscription brings only its signed end (`TML-12`).
    DropsUpdates,
    /// A subscription brings no retractions (`LGT-1`).
    DropsRetractions,
    /// A refresh evicts a light node's last entry, although it is pending (`LGT-9`).
    EvictsPending,
    /// A subscription brings no values (`VAL-10`).
    DropsValues,
    /// A request that the roster refuses is served. This one and the next four are the ways out of a closed space (`CLO-6`).
    AdmitsTheRemoved,
    /// A node opens a session with a device that it knows is removed.
    AsksTheRemoved,
    /// A removal cancels no running session.
    KeepsSessions,
    GossipsToAll,
    /// A removed device is sent all records.
    SendsAllRecords,
    /// A topic on standby never hears that it has changed (`LGT-24`).
    IgnoresRecalls,
}

impl World {
    pub(crate) const fn has_flaw(&self, flaw: Flaw) -> bool {
        self.knobs.canary == flaw as u64
    }

    /// Returns what the engine gets instead of `input`.
    pub(super) fn flawed_input(&self, index: NodeIndex, mut input: Input) -> Option<Input> {
        match &mut input {
            Input::Slept { .. } if self.has_flaw(Flaw::NeverSleeps) => return None,
            Input::Session {
                event: SessionEvent::AtPlace(_, event),
                ..
            } if self.has_flaw(Flaw::IgnoresRecalls)
                && matches!(**event, SessionEvent::Recalled) =>
            {
                return None;
            }
            Input::Open(setup) if self.has_flaw(Flaw::ForgetsCheckpoints) => {
                self.edit_ledger(index, setup, |ledger| {
                    let run = ledger.run();
                    *ledger = StoredLedger::new(ledger.store()).open(
                        [].into(),
                        self.node_id(index),
                        run,
                        self.wall(index),
                    );
                });
            }
            Input::Open(setup) if self.has_flaw(Flaw::AssumesDepartures) => {
                self.edit_ledger(index, setup, |ledger| ledger.declare_lost(self.wall(index)));
            }
            Input::Open(setup) if self.has_flaw(Flaw::AssumesArchived) => {
                if let Some((last, _)) = setup.own_tip {
                    self.edit_ledger(index, setup, |ledger| {
                        _ = ledger.mark_archived(Seq::FIRST..=last);
                    });
                }
            }
            Input::Session {
                event: SessionEvent::Checkpoints(checkpoints),
                ..
            } => {
                for signed in &mut checkpoints.passed_on {
                    if self.has_flaw(Flaw::NoSummary) {
                        self.alter(signed, |checkpoint| {
                            checkpoint.set = SetSum::EMPTY;
                            checkpoint.state = StateHash::empty();
                            checkpoint.tips = Tips::default();
                        });
                    } else if self.has_flaw(Flaw::LocalTimes) {
                        self.alter(signed, |checkpoint| checkpoint.time = self.wall(index));
                    }
                }
            }
            Input::Session {
                event: SessionEvent::Appended(appended),
                ..
            } => {
                if self.has_flaw(Flaw::DropsUpdates) {
                    appended.entries.clear();
                } else if self.has_flaw(Flaw::DropsRetractions) {
                    let entries = &mut appended.entries;
                    entries.retain(|entry| entry.header().kind() != Kind::RETRACTION);
                } else if self.has_flaw(Flaw::DropsValues) {
                    let entries = &mut appended.entries;
                    entries.retain(|entry| entry.header().kind() != Kind::VALUE);
                }
            }
            Input::Session {
                event: SessionEvent::Refreshed(refreshed),
                ..
            } if self.has_flaw(Flaw::EvictsPending) => {
                let log = read_log(&*self.view(index, 0), Lsn::START);
                let mut own = log
                    .values()
                    .filter(|entry| entry.signer() == self.node_id(index));
                refreshed
                    .evicted
                    .extend(own.next_back().map(|entry| entry.hash()));
            }
            _ => {}
        }
        Some(input)
    }

    pub(super) fn apply_flaw(&self, output: &mut Output) {
        match output {
            Output::AdmitSession(grant) if self.has_flaw(Flaw::AlwaysComplete) => {
                grant.completeness = Completeness::Complete { away: Vec::new() };
            }
            Output::OpenSession(open) if self.has_flaw(Flaw::IgnoresText) => open.text.asks = false,
            _ => {}
        }
    }

    /// The leaks that no output of the engine could be turned into.
    pub(super) fn leak_to_the_removed(&mut self, index: NodeIndex, log: &Log) {
        for to in self.others(index) {
            if log.roster().member_of(self.node_id(to)).is_none() {
                continue;
            }
            if self.has_flaw(Flaw::AsksTheRemoved) {
                self.check_sent((index, to), self.topic(0), Sent::First(&Message::UploadEnd));
            } else if self.has_flaw(Flaw::SendsAllRecords) {
                let records = log.records().to_vec();
                let is_last = true;
                let bytes = Exchange::Records { records, is_last }.to_bytes().into();
                let message = Message::Roster(RosterPart { bytes, is_last });
                self.check_sent((index, to), self.control_topic(), Sent::Further(&message));
            }
        }
    }

    fn edit_ledger(
        &self,
        index: NodeIndex,
        setup: &mut TopicSetup,
        edit: impl FnOnce(&mut Ledger),
    ) {
        let notes = &mut setup.notes;
        let Some(stored) = notes.ledger.as_deref().and_then(StoredLedger::decode) else {
            return;
        };
        let run = RunStart {
            run: 0,
            position: setup.point.last.get(),
        };
        let mut ledger = stored.open(
            notes.runs.clone(),
            self.node_id(index),
            run,
            self.wall(index),
        );
        edit(&mut ledger);
        let has_lost_entries = notes.has_lost_entries;
        for note in ledger.to_notes().0 {
            notes.keep(&note);
        }
        notes.has_lost_entries = has_lost_entries;
    }

    /// Has a checkpoint's signer sign another in its place.
    fn alter(&self, signed: &mut Signed<Checkpoint>, change: impl FnOnce(&mut Checkpoint)) {
        let verified = signed.clone().verify(&mut KeyCache::new());
        let verified = verified.expect("a node signed it");
        let signer = self.index_of(verified.signer()).expect("a node");
        let mut checkpoint = verified.into_inner();
        change(&mut checkpoint);
        *signed = Signed::sign(&self.nodes[signer].secret, &checkpoint);
    }
}
