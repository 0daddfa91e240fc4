//! The facets under which an event is indexed (`NOS-246`).

use osier_nostr::{Event, Letter, PublicKey, Tag, nip::nip17};

use crate::{
    group,
    layout::{
        key::{self, Facet},
        row::{Expires, FacetRow},
    },
    settings::Settings,
};

/// Whether it depends on the viewer if the event is shown.
pub(crate) fn is_gated(settings: &Settings, event: &Event) -> bool {
    settings.gate.covers(event.kind()) || settings.gate.is_group_event(event)
}

/// An event's facets and their rows, sorted and deduplicated.
///
/// Gated events are indexed only under the keys involved or the facets of [`group`] events, so
/// other queries never meet them (`NOS-209`).
pub(crate) fn of(settings: &Settings, event: &Event) -> Vec<(Facet, FacetRow)> {
    let plain = FacetRow {
        kind: event.kind(),
        expires: Expires::of(event),
        register: 0,
        rank: 0,
    };
    let mut facets = if settings.gate.files_under_group(event) {
        group::facets(event).map(|facet| (facet, plain)).collect()
    } else if settings.gate.covers(event.kind()) {
        nip17::involved(event)
            .map(|pubkey| (key::involved(&pubkey), plain))
            .collect()
    } else {
        let mut facets = vec![
            (key::author(&event.pubkey()), plain),
            (key::kind(event.kind()), plain),
        ];
        let rule = settings.hll_rule;
        for (letter, value) in event.tags().iter().filter_map(Tag::indexed) {
            if is_queryable(letter, value) {
                // Storing the signer's contribution lets a count sketch without loading events.
                let mut row = plain;
                (row.register, row.rank) =
                    rule.contribution(rule.offset_of_value(value), &event.pubkey());
                facets.push((key::tag(letter, value), row));
            }
        }
        facets
    };
    facets.sort_unstable_by_key(|(facet, _)| *facet);
    facets.dedup_by_key(|(facet, _)| *facet);
    facets
}

/// Filters accept only hex for `#e` and `#p`, so other values need no rows (`NOS-10`).
pub(crate) fn is_queryable(letter: Letter, value: &str) -> bool {
    !letter.requires_hex() || PublicKey::from_hex(value).is_some()
}
