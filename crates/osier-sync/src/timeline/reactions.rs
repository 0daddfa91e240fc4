//! Adds the reactions that providers have only counted to those that are listed (`THR-5`).

use std::collections::BTreeMap;

use osier_session::{Labelled, Mark, Members, Reactions, ValueSet, count_reactions};

use super::{value::Reaction, values::Sources};

/// The reactions that some answer has counted, and that none of them lists.
pub(super) fn omitted<'a>(
    partial: impl Iterator<Item = &'a ValueSet>,
    listed: &ValueSet,
    sources: &Sources<'_>,
) -> Reactions {
    let mut omitted = Reactions::new();
    for (name, count) in partial.flat_map(|set| set.reactions(sources.authors)) {
        let greatest = omitted.entry(name).or_default();
        *greatest = count.max(*greatest);
    }
    if !omitted.is_empty() {
        for (name, count) in listed.reactions(sources.authors) {
            omitted
                .entry(name)
                .and_modify(|all| *all = all.saturating_sub(count));
        }
    }
    omitted
}

/// The commonest first.
pub(super) fn show(
    listed: &BTreeMap<Mark, Labelled>,
    mut counts: Reactions,
    sources: &Sources<'_>,
) -> Vec<Reaction> {
    let authors = sources.authors;
    let shown = listed
        .values()
        .filter(|value| !authors.disputes(value.entry()));
    let is_own = |value: &&Labelled| authors.are_one_member(value.entry().signer(), sources.own.me);
    let own = count_reactions(shown.clone().filter(is_own), authors);
    for (name, listed) in count_reactions(shown, authors) {
        let count = counts.entry(name).or_default();
        *count = count.saturating_add(listed);
    }
    let mut reactions: Vec<Reaction> = Vec::new();
    for (name, count) in counts.into_iter().filter(|(_, count)| *count > 0) {
        let is_own = own.contains_key(&name);
        let place = reactions.partition_point(|other| other.count >= count);
        reactions.insert(
            place,
            Reaction {
                name,
                count,
                is_own,
            },
        );
    }
    reactions
}
