//! Counts unread messages, and says when a count is not exact (`VAL-12`).

use osier_core::{NodeId, StoreId};
use osier_session::{UnreadCount, UnreadQuery, View, ViewError};

use super::{TimelineState, message::Unproven};

/// The best of the providers' counts, or else the store's.
pub(super) fn count(
    view: &dyn View,
    state: Option<&TimelineState>,
    query: &UnreadQuery,
    me: NodeId,
) -> Result<UnreadCount, ViewError> {
    let counts = state.iter().flat_map(|state| &state.unread);
    if let Some(found) = counts.max_by_key(|found| found.precedence()) {
        return Ok(*found);
    }
    let own_log = state.and_then(|state| state.own_log);
    query.count(view, own_log.map(|store| own_log_id(store, view)), me)
}

/// The id under which a node counts in its own log. Entries that have left the log can return at new positions, as after
/// a change of role, so each removal makes it another log.
pub(super) fn own_log_id(store: StoreId, view: &dyn View) -> StoreId {
    let id = u128::from_be_bytes(*store.as_bytes());
    StoreId::from_bytes(id.wrapping_add(view.point().pruned.into()).to_be_bytes())
}

/// Why a count is not proven although its source is (`VAL-12`).
pub(super) fn inexactness(query: &UnreadQuery, found: UnreadCount) -> Option<Unproven> {
    if found.is_by_date {
        return Some(Unproven::CountedByDate);
    }
    query.was_given_up(found).then_some(Unproven::CountGivenUp)
}
