//! Counts a message's reactions by name, also those that an answer has no room for (`THR-5`).

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use osier_core::ValueContent;
use osier_view::{Mark, Members, ValueRow, View, ViewError};

use super::{Labelled, ValueSet};
use crate::limit::{REACTION_BYTES_MAX, REACTION_NAMES_MAX};

const KEY_PREFIX: &str = "reaction/";

/// How many members have set each reaction.
pub type Reactions = BTreeMap<String, u64>;

/// The current ones among the latest entries of some slots.
pub fn count_reactions<'a>(
    values: impl Iterator<Item = &'a Labelled>,
    members: &dyn Members,
) -> Reactions {
    let mut latest = BTreeMap::new();
    for value in values {
        let Some(content) = value.content() else {
            continue;
        };
        let this = (Mark::of(value.entry()), value.reaction());
        let member_and_key = (members.member(value.entry().signer()), content.key);
        if latest
            .get(&member_and_key)
            .is_none_or(|known| *known < this)
        {
            latest.insert(member_and_key, this);
        }
    }
    let mut counts = Reactions::new();
    for name in latest.into_values().filter_map(|(_, name)| name) {
        *counts.entry(name).or_default() += 1;
    }
    counts
}

impl Labelled {
    /// Its name, if it stands and is a reaction.
    pub fn reaction(&self) -> Option<String> {
        let content = self.entry().items()[usize::from(ValueContent::ITEM)].bytes()?;
        name_in(content).filter(|_| self.is_standing())
    }
}

impl ValueSet {
    /// Including those that are left out.
    pub fn reactions(&self, members: &dyn Members) -> Reactions {
        let mut counts = count_reactions(self.slots.values(), members);
        for (name, omitted) in &self.omitted_reactions {
            let count = counts.entry(name.clone()).or_default();
            *count = count.saturating_add(*omitted);
        }
        counts
    }
}

/// Counts the `omitted` values of a set. It keeps the commonest names and all that the set lists, so a member
/// with many names displaces nobody's share.
pub(super) fn count_omitted(
    view: &dyn View,
    set: &ValueSet,
    omitted: &[ValueRow],
) -> Result<Reactions, ViewError> {
    let mut counts = Reactions::new();
    for row in omitted {
        let content = view.small_item(row.position, ValueContent::ITEM, REACTION_BYTES_MAX)?;
        if let Some(name) = content.and_then(|content| name_in(&content)) {
            *counts.entry(name).or_default() += 1;
        }
    }
    let mut commonest: BTreeSet<(Reverse<u64>, &String)> = BTreeSet::new();
    for (name, count) in &counts {
        commonest.insert((Reverse(*count), name));
        if commonest.len() > REACTION_NAMES_MAX {
            commonest.pop_last();
        }
    }
    let mut kept: BTreeSet<String> = commonest.iter().map(|(_, name)| (*name).clone()).collect();
    // The reader may set again what it has cleared.
    let listed = set.slots.values().filter_map(Labelled::content);
    kept.extend(
        listed.filter_map(|content| Some(content.key.strip_prefix(KEY_PREFIX)?.to_owned())),
    );
    counts.retain(|name, _| kept.contains(name));
    Ok(counts)
}

fn name_in(content: &[u8]) -> Option<String> {
    if content.len() > REACTION_BYTES_MAX {
        return None;
    }
    let key = ValueContent::parse(content).ok()?.key;
    Some(key.strip_prefix(KEY_PREFIX)?.to_owned())
}
