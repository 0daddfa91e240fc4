//! Resolves the topic names in the relay settings, for the relay and for `osier nostr`.

use std::collections::BTreeSet;

/// As the default of `relay.topic`, it is allowed not to exist.
pub use osier::internal::FIRST_TOPIC;
use osier::{Osier, Space, Topic, TopicId, TopicLabel, Unresolved};

/// The topics that can receive events: all except the control topics of spaces, and the topics of closed ones.
pub(crate) fn candidates(osier: &Osier) -> osier::Result<Vec<TopicLabel>> {
    let mut topics = osier.topic_labels()?;
    let mut unfit: BTreeSet<TopicId> = osier.spaces()?.iter().map(Space::id).collect();
    unfit.extend(
        osier
            .topics()?
            .iter()
            .filter(|topic| topic.is_closed())
            .map(Topic::id),
    );
    topics.retain(|topic| !unfit.contains(&topic.id));
    Ok(topics)
}

/// Resolves a name from the settings, preferring `served` topics.
pub(crate) fn named(
    topics: &[TopicLabel],
    served: &[TopicId],
    wanted: &str,
) -> Result<TopicId, &'static str> {
    let mut preferred = topics.to_vec();
    preferred.retain(|topic| served.contains(&topic.id));
    let resolve = |topics| TopicLabel::resolve(topics, wanted, 1);
    match resolve(&preferred).or_else(|_| resolve(topics)) {
        Ok(topic) => Ok(topic.id),
        // A command can ask which one is meant; a node has to start.
        Err(Unresolved::Ambiguous(several)) if several[0].name == wanted => Ok(several
            .iter()
            .find(|topic| topic.owned)
            .unwrap_or(&several[0])
            .id),
        Err(Unresolved::Ambiguous(_)) => Err("several ids have that prefix"),
        Err(Unresolved::Unknown) => Err("there is no such topic that takes events"),
    }
}

/// Resolves `relay.topic`. If the default topic does not exist, falls back to the only topic.
pub fn default_topic(
    topics: &[TopicLabel],
    served: &[TopicId],
    wanted: &str,
) -> Result<Option<TopicId>, &'static str> {
    match named(topics, served, wanted) {
        Err(_) if wanted == FIRST_TOPIC => Ok((topics.len() == 1).then(|| topics[0].id)),
        found => found.map(Some),
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    fn id(start: &str) -> TopicId {
        format!("{start:0<64}").parse().unwrap()
    }

    fn topics(named: &[(&str, &str, bool)]) -> Vec<TopicLabel> {
        let label = |(start, name, owned): &(&str, &str, bool)| TopicLabel {
            id: id(start),
            name: (*name).to_owned(),
            owned: *owned,
            yields: false,
        };
        named.iter().map(label).collect()
    }

    #[test]
    fn by_id_name_and_start_of_id() {
        let mut topics = topics(&[
            ("abcd12", "lobby", false),
            ("abcd99", "lobby", true),
            ("ffff00", "news", false),
        ]);
        let joined = id("abcd12");
        let own = id("abcd99");
        assert_eq!(named(&topics, &[], "abcd12"), Ok(joined));
        assert_eq!(named(&topics, &[], "lobby"), Ok(own));
        assert_eq!(named(&topics, &[], "ff"), Ok(id("ffff00")));
        assert!(named(&topics, &[], "abcd").is_err());
        assert!(named(&topics, &[], "").is_err());
        topics[1].yields = true;
        assert_eq!(named(&topics, &[], "lobby"), Ok(joined));
        assert_eq!(named(&topics, &[own], "lobby"), Ok(own));
    }

    #[test]
    fn only_the_default_may_be_missing() {
        let one = topics(&[("aa", "a", true)]);
        assert_eq!(default_topic(&one, &[], FIRST_TOPIC), Ok(Some(id("aa"))));
        assert!(default_topic(&one, &[], "b").is_err());
        let two = topics(&[("aa", "a", true), ("bb", "b", true)]);
        assert_eq!(default_topic(&two, &[], FIRST_TOPIC), Ok(None));
        assert_eq!(default_topic(&two, &[], "b"), Ok(Some(id("bb"))));
    }
}
