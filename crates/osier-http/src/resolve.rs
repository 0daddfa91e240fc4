//! `{t}`: the topic that a request names, or an error that says how to name one.

pub(crate) mod roster;

use osier::{Osier, Space, Topic, TopicId, TopicLabel, Unresolved};

use crate::{
    advice::by_platform,
    error::{ApiError, ApiResult},
};

/// Shorter id prefixes are more likely mistyped names.
const PREFIX_DIGITS_MIN: usize = 4;

pub(crate) fn topic(osier: &Osier, named: &str) -> ApiResult<Topic> {
    Ok(osier.topic(among(&osier.labels_for(named)?, named)?)?)
}

pub(crate) fn space(osier: &Osier, named: &str) -> ApiResult<Space> {
    let mut labels = osier.topic_labels()?;
    let any_topic = among(&labels, named);
    if let Ok(id) = any_topic
        && let Ok(space) = osier.space(id)
    {
        return Ok(space);
    }
    // A space may have the name of one of its topics.
    let spaces: Vec<TopicId> = osier.spaces()?.iter().map(Space::id).collect();
    labels.retain(|label| spaces.contains(&label.id));
    let id = among(&labels, named).or(any_topic)?;
    Ok(osier.space(id)?)
}

pub(crate) fn among(topics: &[TopicLabel], named: &str) -> ApiResult<TopicId> {
    match TopicLabel::resolve(topics, named, PREFIX_DIGITS_MIN) {
        Ok(topic) => Ok(topic.id),
        Err(Unresolved::Unknown) => Err(unknown(topics, named)),
        Err(Unresolved::Ambiguous(several)) => {
            let start = |topic: &&TopicLabel| format!("{:.12}", topic.id.to_string());
            let ids: Vec<String> = several.iter().map(start).collect();
            let error = format!("{named:?} names {} topics", several.len());
            let hint = format!("use the start of the id of one: {}", ids.join(", "));
            Err(ApiError::bad(error, hint))
        }
    }
}

fn unknown(topics: &[TopicLabel], named: &str) -> ApiError {
    let scored = topics
        .iter()
        .map(|topic| (strsim::jaro_winkler(named, &topic.name), &topic.name));
    let near = scored
        .max_by(|a, b| a.0.total_cmp(&b.0))
        .filter(|(score, _)| *score > 0.7);
    let list = by_platform("`osier topic ls`", "`topics()`");
    let create = by_platform("`osier topic new NAME`", "`createTopic`");
    let join = by_platform("`osier topic join TICKET`", "`joinTopic`");
    let hint = match near {
        Some((_, name)) => format!("did you mean {name:?}? {list} lists the topics"),
        None if topics.is_empty() => format!("make one with {create}, or join one with {join}"),
        None => format!("{list} lists the topics"),
    };
    ApiError::not_found(format!("this node has no topic {named:?}"), hint)
}

#[cfg(test)]
mod tests {
    use axum::response::IntoResponse;

    use super::*;

    fn lobbies() -> [TopicLabel; 2] {
        [1, 2].map(|n| TopicLabel {
            id: TopicId::from_bytes([n; 32]),
            name: "lobby".to_owned(),
            owned: false,
            yields: false,
        })
    }

    #[test]
    fn an_ambiguous_name_lists_the_matching_topics() {
        let error = among(&lobbies(), "lobby").unwrap_err();
        assert!(format!("{error:?}").contains("010101010101, 020202020202"));
        assert_eq!(error.into_response().status(), 400);
    }

    #[test]
    fn a_wrong_name_is_answered_with_the_nearest() {
        let error = format!("{:?}", among(&lobbies(), "loby").unwrap_err());
        assert!(error.contains("did you mean \\\"lobby\\\"?"), "{error}");
        let error = format!("{:?}", among(&[], "x").unwrap_err());
        assert!(error.contains("osier topic new"), "{error}");
    }
}
