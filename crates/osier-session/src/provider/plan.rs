//! Chooses a session's initial mode from both summaries and the token (`SES-5`).

use osier_core::{Head, SetSum, TopicId};

use crate::{
    heads,
    limit::{
        BATCH_BYTES_TARGET, HEAD_BYTES, HEADS_CHEAP_BYTES, HEADS_MAX, RESUME_SCAN_BYTES_MAX,
        RESUME_SCAN_MAX,
    },
    message::{Hello, Mode, Summary, Window},
    token::{ResumePoint, TokenSeal},
    view::{Lsn, View, ViewError},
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
    let mut point = opened.filter(|point| is_serviceable(point, view, topic));
    if let Some(opened) = &mut point {
        // The client may have received more by gossip since.
        let moved = advance(opened, view, theirs.set.count())?;
        if let Some(moved) = moved.filter(|moved| moved.prefix == theirs.set) {
            *opened = moved;
        }
        if opened.prefix == theirs.set && is_of_another_copy(opened, view)? {
            point = None;
        }
    }
    let mut chosen = Chosen {
        plan: Plan::Ranges,
        window: None,
        token_unserviceable: shown.is_some() && point.is_none(),
    };
    if let Some(plan) = without_comparing(&ours, &theirs, point.as_ref()) {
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

/// Whether the token still describes this store's log (`CMP-20`).
fn is_serviceable(point: &ResumePoint, view: &dyn View, topic: TopicId) -> bool {
    let now = view.point();
    point.store == now.store
        && point.topic == topic
        && point.pruned == now.pruned
        && point.lsn <= now.last
}

/// A store that was rolled back can have other entries before the same position. If the rest of
/// the log is too long to check, the session fails at its end, and leaves a token that is near it.
fn is_of_another_copy(point: &ResumePoint, view: &dyn View) -> Result<bool, ViewError> {
    let ours = view.summary().set;
    if point.prefix.count() > ours.count() {
        return Ok(true);
    }
    let end = advance(point, view, ours.count())?;
    Ok(end.is_some_and(|end| end.prefix != ours))
}

/// Moves `point` along the log until its prefix has `count` entries, or the log ends. `None` if that
/// is not within a bounded scan.
fn advance(
    point: &ResumePoint,
    view: &dyn View,
    count: u64,
) -> Result<Option<ResumePoint>, ViewError> {
    let Some(mut ahead) = count.checked_sub(point.prefix.count()) else {
        return Ok(None);
    };
    if ahead > RESUME_SCAN_MAX {
        return Ok(None);
    }
    let mut moved = *point;
    let mut bytes = 0;
    while ahead > 0 {
        if bytes > RESUME_SCAN_BYTES_MAX {
            return Ok(None);
        }
        let max = usize::try_from(ahead).unwrap_or(usize::MAX);
        let page = view.log(moved.lsn, max, BATCH_BYTES_TARGET)?;
        for (lsn, entry) in &page.entries {
            moved.lsn = *lsn;
            moved.prefix.insert(&entry.hash());
            bytes += entry.size();
        }
        let seen = page.entries.len() as u64;
        assert!(seen <= ahead, "a page holds at most what was asked for");
        ahead -= seen;
        if page.done || seen == 0 {
            break;
        }
    }
    Ok(Some(moved))
}

fn without_comparing(
    ours: &Summary,
    theirs: &Summary,
    point: Option<&ResumePoint>,
) -> Option<Plan> {
    if ours.set == theirs.set && ours.state == theirs.state {
        return Some(Plan::Equal);
    }
    if theirs.set.is_empty() {
        return Some(Plan::Log {
            mode: Mode::Empty,
            after: Lsn::START,
            prefix: SetSum::EMPTY,
        });
    }
    // Resuming is correct only if the client has exactly the prefix.
    point
        .filter(|point| point.prefix == theirs.set)
        .map(|point| Plan::Log {
            mode: Mode::Resume,
            after: point.lsn,
            prefix: point.prefix,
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
