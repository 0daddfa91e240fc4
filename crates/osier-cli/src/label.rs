//! Topic labels from API responses, so that a command resolves a name as the node does.

use osier::{TopicLabel, internal::FIRST_TOPIC};
use osier_api::{Spaces, Topic, Topics, hex};

/// The topics that can receive Nostr events: all except the control topics of spaces.
pub(crate) fn without_spaces(topics: &Topics, spaces: &Spaces) -> Vec<TopicLabel> {
    let mut topics = labels(topics, spaces);
    topics.retain(|topic| spaces.spaces.iter().all(|space| space.id != hex(topic.id)));
    topics
}

pub(crate) fn labels(list: &Topics, spaces: &Spaces) -> Vec<TopicLabel> {
    let has_listed_namesake = |topic: &Topic| {
        let mut listed = spaces.spaces.iter().flat_map(|space| &space.state.topics);
        listed.any(|other| other.name == topic.name && other.id != topic.id)
    };
    let label = |topic: &Topic| {
        Some(TopicLabel {
            id: topic.id.as_str().parse().ok()?,
            name: topic.name.clone(),
            owned: topic.owned,
            yields: topic.owned
                && topic.entries == 0
                && (topic.name == FIRST_TOPIC || !has_listed_namesake(topic)),
        })
    };
    list.topics.iter().filter_map(label).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::tests::response;

    #[test]
    fn the_control_topic_of_a_space_takes_no_events() {
        let space = "aa".repeat(32);
        let all = json!({ "topics": [
            { "id": space, "name": "lobby", "owned": true },
            { "id": "bb".repeat(32), "name": "notes", "owned": false },
        ] });
        let spaces = json!({ "spaces": [{ "id": space, "name": "lobby" }] });
        let labels = without_spaces(&response(&all), &response(&spaces));
        let names: Vec<&str> = labels.iter().map(|label| label.name.as_str()).collect();
        assert_eq!(names, ["notes"]);
    }
}
