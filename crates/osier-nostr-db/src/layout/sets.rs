//! The NIP-77 sets that have an order index of their own (`NOS-80`).

use osier_nostr::{Event, Filter};

use crate::{layout::facet, settings::Settings};

/// The set of all ungated events.
pub(crate) const ALL: u32 = 0;

/// The sets that contain an event. Gated events are in none, and are added per viewer.
pub(crate) fn of(settings: &Settings, event: &Event) -> impl Iterator<Item = u32> {
    let is_open = !facet::is_gated(settings, event);
    let matching = (1..)
        .zip(&settings.compared)
        .filter_map(|(set, filter)| filter.matches(event).then_some(set));
    std::iter::once(ALL)
        .chain(matching)
        .filter(move |_| is_open)
}

/// The numbers of all sets.
pub(crate) fn all(settings: &Settings) -> impl Iterator<Item = u32> {
    let filters = u32::try_from(settings.compared.len()).unwrap_or(u32::MAX);
    0..=filters
}

/// The set that serves a filter, ignoring its times and limit.
pub(crate) fn for_filter(settings: &Settings, filter: &Filter) -> Option<u32> {
    if same(filter, &Filter::default()) {
        return Some(ALL);
    }
    let mut sets = settings.compared.iter().zip(1_u32..);
    sets.find(|(own, _)| own.since().is_none() && own.until().is_none() && same(own, filter))
        .map(|(_, set)| set)
}

/// Compares two filters, ignoring times, limit and tag order.
fn same(one: &Filter, two: &Filter) -> bool {
    one.ids() == two.ids()
        && one.authors() == two.authors()
        && one.kinds() == two.kinds()
        && one.tags().len() == two.tags().len()
        && one.tags().iter().all(|tag| two.tags().contains(tag))
}
