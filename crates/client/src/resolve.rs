//! Which topic a name means: one rule for the command line, the local API and the relay's settings.

use osier_core::TopicId;

use crate::{error::Result, node::Osier, page};

/// What a topic can be named by.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicLabel {
    /// Matched whole or by its start.
    pub id: TopicId,
    /// Chosen by the topic's owner, so several topics may share it.
    pub name: String,
    /// Whether this node owns the topic.
    pub owned: bool,
    /// Whether it is this node's own, is empty, and so yields its name to another topic. Every node
    /// creates a `lobby` at its first start, and may join a friend's later.
    pub yields: bool,
}

/// Why a name means no single topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Unresolved<'a> {
    /// No topic fits.
    Unknown,
    /// All of these fit.
    Ambiguous(Vec<&'a TopicLabel>),
}

impl TopicLabel {
    /// The topic with this id, or else with this name, or else whose id starts with these digits, if
    /// they are at least `digits_min`.
    ///
    /// # Errors
    /// If none fits, or several do.
    pub fn resolve<'a>(
        topics: &'a [Self],
        named: &str,
        digits_min: usize,
    ) -> std::result::Result<&'a Self, Unresolved<'a>> {
        let (id, digits) = (named.parse::<TopicId>().ok(), named.to_lowercase());
        let rules: [&dyn Fn(&&Self) -> bool; 4] = [
            &|it| Some(it.id) == id,
            &|it| it.name == named && !it.yields,
            &|it| it.name == named,
            &|it| digits.len() >= digits_min && it.id.to_string().starts_with(&digits),
        ];
        for fits in rules {
            let found: Vec<&Self> = topics.iter().filter(fits).collect();
            match found[..] {
                [] => {}
                [one] => return Ok(one),
                _ => return Err(Unresolved::Ambiguous(found)),
            }
        }
        Err(Unresolved::Unknown)
    }
}

impl Osier {
    /// This node's topics, for [`TopicLabel::resolve`].
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn topic_labels(&self) -> Result<Vec<TopicLabel>> {
        let (topics, store) = (self.topics()?, self.store()?);
        let mut labels = Vec::new();
        for namesakes in topics.chunk_by(|a, b| a.name() == b.name()) {
            for topic in namesakes {
                let (id, owned) = (topic.id(), topic.owner() == self.id());
                // Only a topic that shares its name is worth a look into the store.
                let yields = owned
                    && namesakes.len() > 1
                    && page::view(&store, id)?.summary().set.count() == 0;
                let name = topic.name().to_owned();
                labels.push(TopicLabel {
                    id,
                    name,
                    owned,
                    yields,
                });
            }
        }
        Ok(labels)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topics() -> [TopicLabel; 3] {
        [("abcd12", "lobby"), ("abcd99", "news"), ("ffff00", "news")].map(|(id, name)| TopicLabel {
            id: format!("{id:0<64}").parse().unwrap(),
            name: name.to_owned(),
            owned: false,
            yields: false,
        })
    }

    #[test]
    fn by_id_name_and_start_of_id() {
        let topics = topics();
        let resolve = |named: &str| TopicLabel::resolve(&topics, named, 4);
        assert_eq!(resolve(&topics[2].id.to_string()), Ok(&topics[2]));
        assert_eq!(resolve("lobby"), Ok(&topics[0]));
        assert_eq!(resolve("ABCD12"), Ok(&topics[0]));
        assert_eq!(resolve("fff"), Err(Unresolved::Unknown));
        let both = vec![&topics[0], &topics[1]];
        assert_eq!(resolve("abcd"), Err(Unresolved::Ambiguous(both)));
    }

    #[test]
    fn an_empty_topic_of_this_node_yields_its_name() {
        let mut topics = topics();
        assert!(TopicLabel::resolve(&topics, "news", 4).is_err());
        topics[1].yields = true;
        assert_eq!(TopicLabel::resolve(&topics, "news", 4), Ok(&topics[2]));
        topics[2].yields = true;
        assert!(TopicLabel::resolve(&topics, "news", 4).is_err());
    }
}
