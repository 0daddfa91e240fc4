//! Speaks for the store that a restore has replaced (`STO-233`).
//!
//! That store may have taken entries while no other archive was running. One that had seen it leave before would
//! then confirm the restored store without them.

use osier_core::{Checkpoint, Currency, ReplacedStore, Signed, Version};
use osier_policy::{Heard, RunStart, StoredLedger, state_declaration};

use crate::context::Context;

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
    checkpoints.push(Heard {
        node: cx.me,
        signed: Some(Signed::sign(cx.secret, &checkpoint)),
        checkpoint,
        at: cx.wall,
    });
    checkpoints
}
