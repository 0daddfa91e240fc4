//! Chooses a session's initial mode from both summaries and the token (`SES-5`).

use osier_core::{EntryHash, Head, SetSum, TopicId};
use osier_view::{Lsn, Summary, View, ViewError};

use super::resume::{self, Resumption};
use crate::{
    heads,
    limit::{HEAD_BYTES, HEADS_CHEAP_BYTES, HEADS_MAX},
    message::{Hello, Mode, Window},
    token::TokenSeal,
    window,
};

#[derive(Debug)]
pub(super) enum Plan {
    Equal,
    /// Stream the log from `after`; the client already has `prefix`.
    Log {
        mode: Mode,
        after: Lsn,
        prefix: SetSum,
        /// Those of the entries to stream, if they are known already.
        hashes: Vec<(Lsn, EntryHash)>,
    },
    Heads(Vec<Head>),
    Ranges,
}

impl Plan {
    pub(super) fn mode(&self) -> Mode {
        match self {
            Self::Equal => Mode::Equal,
            Self::Log { mode, .. } => *mode,
            Self::Heads(_) => Mode::Heads,
            Self::Ranges => Mode::Ranges,
        }
    }
}

#[derive(Debug)]
pub(super) struct Chosen {
    pub(super) plan: Plan,
    pub(super) window: Option<Window>,
    pub(super) token_unserviceable: bool,
}

/// Picks the cheapest mode that applies.
pub(super) fn choose(
    view: &dyn View,
    hello: &Hello,
    seal: &TokenSeal,
    topic: TopicId,
) -> Result<Chosen, ViewError> {
    let ours = view.summary();
    let theirs = hello.summary;
    let shown = hello.token.as_ref();
    let opened = shown.and_then(|token| seal.open(token));
    let resumption = match opened {
        Some(point) => resume::check(point, view, topic, theirs.set)?,
        None => None,
    };
    let mut chosen = Chosen {
        plan: Plan::Ranges,
        window: None,
        token_unserviceable: shown.is_some() && resumption.is_none(),
    };
    if let Some(plan) = without_comparing(&ours, &theirs, resumption) {
        chosen.plan = plan;
        return Ok(chosen);
    }
    let floor = window::common_floor(&ours.coverage, &theirs.coverage);
    if let Some(floor) = floor {
        let set = window::set_above(view, &floor)?;
        chosen.window = Some(Window { floor, set });
    }
    // Ranges cannot see a replay node's tips below its floor, so exchange heads first.
    if (floor.is_some() && ours.authors.max(theirs.authors) <= HEADS_MAX as u64)
        || heads_are_worth_it(&ours, &theirs)
    {
        chosen.plan = heads::all_heads(view)?.map_or(Plan::Ranges, Plan::Heads);
    }
    Ok(chosen)
}

fn without_comparing(
    ours: &Summary,
    theirs: &Summary,
    resumption: Option<Resumption>,
) -> Option<Plan> {
    if ours.set == theirs.set && ours.state == theirs.state {
        return Some(Plan::Equal);
    }
    if theirs.set.is_empty() {
        return Some(Plan::Log {
            mode: Mode::Empty,
            after: Lsn::START,
            prefix: SetSum::EMPTY,
            hashes: Vec::new(),
        });
    }
    let Resumption { point, rest } = resumption?;
    // Resuming is correct only if the client has exactly the prefix.
    if point.prefix != theirs.set {
        return None;
    }
    Some(Plan::Log {
        mode: Mode::Resume,
        after: point.lsn,
        prefix: point.prefix,
        hashes: rest,
    })
}

/// Heads cost bytes per author, and ranges O(log n) round trips. Equal tips reveal nothing.
fn heads_are_worth_it(ours: &Summary, theirs: &Summary) -> bool {
    let authors = ours.authors.max(theirs.authors);
    let bytes = authors.saturating_mul(HEAD_BYTES);
    let apart = ours.set.count().abs_diff(theirs.set.count());
    authors <= HEADS_MAX as u64
        && ours.state != theirs.state
        && (bytes <= HEADS_CHEAP_BYTES || apart.saturating_mul(64) > bytes)
}
