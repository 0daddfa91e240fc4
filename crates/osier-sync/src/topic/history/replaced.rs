//! Speaks for the store that a restore has replaced (`STO-233`).
//!
//! That store may have taken entries while no other archive was running. One that had seen it leave before would
//! then confirm the restored store without them.

use osier_core::{
    Checkpoint, Completeness, Currency, ReplacedStore, Signed, Version, limit::CHECKPOINT_TIPS_MAX,
};
use osier_policy::{Heard, RunStart, StoredLedger, as_of_backup, as_of_upload, state_declaration};

use crate::{
    context::Context,
    topic::{base::Base, history::History},
};

impl History {
    /// For a store that has just been opened after a restore, when the one that it replaces cannot be read (`STO-234`).
    pub(crate) fn checkpoint_of_backup(&self, base: &Base, cx: &Context<'_>) -> Option<Heard> {
        // The store had all this by then. A later time would claim that it took nothing after the backup.
        let time = self.completeness.complete_until.min(cx.wall);
        let outdated = Completeness::Outdated {
            complete_until: time,
            unseen: Vec::new(),
        };
        let checkpoint = as_of_backup(Checkpoint {
            time,
            tips: base
                .commits
                .tips()
                .list(base.commits.held().last, CHECKPOINT_TIPS_MAX),
            complete_until: None,
            ..self.describe(base, &outdated, cx.wall)
        })?;
        base.commits.is_whole().then(|| sign(checkpoint, cx))
    }

    /// The same for a node that recovers, and finds the checkpoint of an earlier store in its own bucket.
    pub(crate) fn checkpoint_of_upload(&self, uploaded: &Heard, cx: &Context<'_>) -> Option<Heard> {
        let is_of_lost_store = uploaded.node == cx.me
            && self.is_recovering()
            && uploaded.checkpoint.store != self.ledger.store();
        is_of_lost_store.then(|| sign(as_of_upload(uploaded.checkpoint.clone()), cx))
    }
}

/// The checkpoints of this node that the replaced store was still owed, and the one that it would sign if it were started.
pub(crate) fn checkpoints(replaced: ReplacedStore, cx: &mut Context<'_>) -> Vec<Heard> {
    let run = RunStart {
        run: cx.random_u64(),
        position: replaced.last,
    };
    let stored = replaced.ledger.as_deref().and_then(StoredLedger::decode);
    let stored = stored.unwrap_or_else(|| StoredLedger::new(replaced.id));
    let mut ledger = stored.open(replaced.runs, cx.me, run, cx.wall);
    let mut checkpoints = ledger.own_owed();
    let Some(log) = replaced.log else {
        return checkpoints;
    };

    let mut checkpoint = Checkpoint {
        topic: cx.topic,
        store: ledger.store(),
        run: run.run,
        run_start: run.position,
        version: Version {
            position: replaced.last,
            sequence: ledger.next_sequence(),
        },
        time: cx.wall,
        set: log.set,
        state: log.state,
        tips: log.tips,
        currency: Currency::Outdated,
        complete_until: None,
        covers: ledger.covers(true),
    };
    if let Some(declared) = replaced.declared {
        state_declaration(&mut checkpoint, declared);
    }
    checkpoints.push(sign(checkpoint, cx));
    checkpoints
}

fn sign(checkpoint: Checkpoint, cx: &Context<'_>) -> Heard {
    Heard {
        node: cx.me,
        signed: Some(Signed::sign(cx.secret, &checkpoint)),
        checkpoint,
        at: cx.wall,
    }
}
