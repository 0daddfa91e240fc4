//! Which topic takes the events that no route takes, by `relay.topic`: one rule for the relay and
//! for `osier nostr` without `--topic`.

use osier::{Osier, TopicId, TopicLabel, Unresolved};
use serde_json::Value;

/// The topic that a node makes for itself when it starts without any. It is also what `relay.topic`
/// says when nobody has chosen, so it may be missing.
pub(crate) const FIRST_TOPIC: &str = "lobby";

/// The topics that can take events: all but those that hold the list of a space.
pub(crate) fn candidates(osier: &Osier) -> osier::Result<Vec<TopicLabel>> {
    let (mut topics, spaces) = (osier.topic_labels()?, osier.spaces()?);
    topics.retain(|topic| spaces.iter().all(|space| space.id() != topic.id));
    Ok(topics)
}

/// The same, of what the local API answers.
pub(crate) fn listed(topics: &Value, spaces: &Value) -> Vec<TopicLabel> {
    let spaces = || spaces["spaces"].as_array().into_iter().flatten();
    let mut topics = labels(topics);
    topics.retain(|topic| spaces().all(|space| space["id"] != topic.id.to_string()));
    topics
}

/// Every topic in an answer to `GET /v1/topics`.
pub(crate) fn labels(topics: &Value) -> Vec<TopicLabel> {
    let label = |topic: &Value| {
        Some(TopicLabel {
            id: topic["id"].as_str()?.parse().ok()?,
            name: topic["name"].as_str()?.to_owned(),
            owned: topic["owned"] == true,
            yields: topic["owned"] == true && topic["entries"] == 0,
        })
    };
    let topics = topics["topics"].as_array().into_iter().flatten();
    topics.filter_map(label).collect()
}

/// The topic that a setting names, one of those `served` if any fits; or why there is none.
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
        Err(Unresolved::Ambiguous(several)) if several[0].name == wanted => {
            Ok(several.iter().find(|it| it.owned).unwrap_or(&several[0]).id)
        }
        Err(Unresolved::Ambiguous(_)) => Err("several ids start so"),
        Err(Unresolved::Unknown) => Err("there is no such topic that takes events"),
    }
}

/// The same for `relay.topic`. Where nobody has chosen, the only topic is meant; of several, none.
pub(crate) fn default_topic(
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
    use serde_json::json;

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
        let (joined, own) = (id("abcd12"), id("abcd99"));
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

    #[test]
    fn the_list_of_a_space_takes_no_events() {
        let (space, notes) = (id("aa").to_string(), id("bb").to_string());
        let all = json!({ "topics": [
            { "id": space, "name": "lobby", "owned": true },
            { "id": notes, "name": "notes", "owned": false },
        ] });
        let spaces = json!({ "spaces": [{ "id": space, "name": "lobby" }] });
        assert_eq!(listed(&all, &spaces), topics(&[("bb", "notes", false)]));
    }
}
