//! What the owner of a topic signs to end a writer's access, and to revise that (`ENT-241`, `ENT-242`, `RET-5`).

use std::collections::BTreeSet;

use osier_core::{
    Control, Cut, EntryHash, NodeId, Retraction, SubjectId, Writing, limit::CUT_SPANS_MAX,
};
use osier_session::{View, ViewError, stored_entry};

use crate::chains::{Held, Tip};

#[derive(Debug, Clone, Default)]
pub struct Revocation {
    /// What the writer has retracted by entries that do not count. The owner retracts it first, or its text would return.
    pub retracted: Vec<EntryHash>,
    /// To be written as consecutive entries.
    pub records: Vec<Control>,
}

impl Revocation {
    /// In a granted topic, it discards all of the writer's entries. In an open one, it ends only trust.
    pub fn without_entries(node: NodeId) -> Self {
        Self {
            retracted: Vec::new(),
            records: vec![Control::Revoke { node, last: None }],
        }
    }

    /// Keeps all of the writer's entries that count here, in a granted topic.
    pub fn at_end(view: &dyn View, writer: NodeId) -> Result<Self, ViewError> {
        if view
            .revoked(&writer)?
            .is_some_and(|revoked| revoked.discarded_at.is_some())
        {
            return Ok(Self::without_entries(writer));
        }
        let held = Held::read(view, writer)?;
        let present = view.cut(&writer)?.unwrap_or_default();
        Ok(Self::of(writer, extend(&held, &present, held.logged())?))
    }

    /// Keeps the writer's chain up to `entry`. If that is set aside, the chain joins what counts already.
    ///
    /// `None` if the store has no such entry with a valid signature of the writer.
    pub fn after(
        view: &dyn View,
        writing: Writing,
        writer: NodeId,
        entry: EntryHash,
    ) -> Result<Option<Self>, ViewError> {
        let held = Held::read(view, writer)?;
        let Some(tip) = held.place_of(entry) else {
            return Ok(None);
        };
        if !held.may_be_tip(tip)? {
            return Ok(None);
        }
        if writing == Writing::Open {
            let records = Control::revocation(writer, Cut::plain(Some(tip)));
            return Ok(Some(Self {
                retracted: Vec::new(),
                records,
            }));
        }
        let kept = if held.is_set_aside(&entry) {
            extend(&held, &view.cut(&writer)?.unwrap_or_default(), [tip])?
        } else {
            let (lowest, _) = held.chain(tip).last().unwrap_or(tip);
            let below_gap = held.logged().filter(|(seq, _)| *seq < lowest);
            extend(&held, &Cut::default(), below_gap.chain([tip]))?
        };
        Ok(Some(Self::of(writer, kept)))
    }

    /// Takes in the entries that were set aside, and that need no decision: those that a counted entry links, and retractions.
    pub(crate) fn review(view: &dyn View) -> Result<Self, ViewError> {
        let mut revision = Self::default();
        for writer in view.quarantined_authors()? {
            let Some(present) = view.cut(&writer)?.filter(|cut| !cut.spans().is_empty()) else {
                continue;
            };
            let kept = extend(&Held::read(view, writer)?, &present, [])?;
            for target in kept.retracted {
                if let Some(entry) = stored_entry(view, &target)?
                    && !view.is_retracted(&entry)?
                {
                    revision.retracted.push(target);
                }
            }
            if kept.has_set_aside && kept.cut != present {
                revision
                    .records
                    .extend(Control::revocation(writer, kept.cut));
            }
        }
        Ok(revision)
    }

    fn of(writer: NodeId, kept: Kept) -> Self {
        Self {
            retracted: kept.retracted,
            records: Control::revocation(writer, kept.cut),
        }
    }
}

struct Kept {
    cut: Cut,
    /// Whether the cut has entries that are set aside now.
    has_set_aside: bool,
    retracted: Vec<EntryHash>,
}

/// Adds `tips` to a cut, and all held entries that it then links.
fn extend(
    held: &Held<'_>,
    cut: &Cut,
    tips: impl IntoIterator<Item = Tip>,
) -> Result<Kept, ViewError> {
    let (mut spans, linked) = held.spans_from(cut.tips().chain(tips))?;
    // An owner that prunes cannot tell a gap from what it has dropped.
    if !held.view.summary().coverage.is_complete()
        && let Some(highest) = spans.first_mut()
    {
        highest.above_seq = 0;
        let last = highest.tip;
        let forks: BTreeSet<_> = held.chain(last).map(|(seq, _)| seq).collect();
        spans.retain(|span| forks.contains(&span.tip.0));
    }
    // Members may have what the owner lacks of a span.
    for partial in cut.spans().iter().filter(|span| !held.has_all_of(span)) {
        spans.retain(|span| span.tip != partial.tip);
        spans.push(*partial);
    }
    let cut = Cut::new(spans, CUT_SPANS_MAX);
    Ok(Kept {
        has_set_aside: linked.iter().any(|hash| held.is_set_aside(hash)),
        retracted: retracted_outside(held, &cut, &linked)?,
        cut,
    })
}

fn retracted_outside(
    held: &Held<'_>,
    cut: &Cut,
    linked: &BTreeSet<EntryHash>,
) -> Result<Vec<EntryHash>, ViewError> {
    let mut targets = BTreeSet::new();
    for place in held.places().filter(|(_, hash)| !linked.contains(hash)) {
        let Some((seq, target)) = held.retracted_by(place)? else {
            continue;
        };
        let entry = held.entry((seq, target))?;
        let is_retractable = entry
            .is_some_and(|entry| Retraction::is_retractable(entry.trust_stored().header().kind()));
        // The values of others stay, even if the message leaves too.
        if is_retractable && (cut.covers(seq, target) || has_values(held.view, target)?) {
            targets.insert(target);
        }
    }
    Ok(Vec::from_iter(targets))
}

fn has_values(view: &dyn View, message: EntryHash) -> Result<bool, ViewError> {
    let mut has_values = false;
    view.values(&SubjectId::of_message(message), None, &mut |_| {
        has_values = true;
        false
    })?;
    Ok(has_values)
}
