//! Which topic a name means: one rule for the command line, the local API and the relay's settings.

use icu_normalizer::ComposingNormalizerBorrowed;
use osier_core::TopicId;
use parking_lot::Mutex;

use crate::{error::Result, node::Osier, page};

/// The topic that the command `osier` creates at a node's first start.
pub const FIRST_TOPIC: &str = "lobby";

/// The shortest start of an id by which commands take a topic.
const PREFIX_DIGITS_MIN: usize = 4;

/// Of the short form of an id.
const PRINTED_DIGITS: usize = 8;

/// What a topic can be named by.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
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
#[doc(hidden)]
pub enum Unresolved<'a> {
    /// No topic fits.
    Unknown,
    /// All of these fit.
    Ambiguous(Vec<&'a TopicLabel>),
}

/// The labels at one version of the store's topics, with `yields` unset. Every API call needs them,
/// and decoding a thousand tickets takes milliseconds.
pub(crate) type LabelCache = Mutex<Option<(u64, Vec<TopicLabel>)>>;

impl TopicLabel {
    /// The topic with this id, or else with this name, or else whose id starts with these digits, if
    /// they are at least `digits_min`, or else with this name in another case or Unicode form.
    ///
    /// # Errors
    /// If none fits, or several do.
    pub fn resolve<'a>(
        topics: &'a [Self],
        named: &str,
        digits_min: usize,
    ) -> std::result::Result<&'a Self, Unresolved<'a>> {
        let id = named.parse::<TopicId>().ok();
        let digits = named.to_lowercase();
        let loose = loosely(named);
        // Somebody else may have chosen a name in order to get what is meant for that id.
        let may_be_printed_id =
            digits.len() >= PRINTED_DIGITS && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
        let is_printed_id =
            |label: &Self| may_be_printed_id && label.id.to_string().starts_with(&digits);
        let rules: [&dyn Fn(&&Self) -> bool; 6] = [
            &|label| Some(label.id) == id,
            &|label| label.name == named && !label.yields || is_printed_id(label),
            &|label| label.name == named,
            &|label| digits.len() >= digits_min && label.id.to_string().starts_with(&digits),
            &|label| !label.yields && loosely(&label.name) == loose,
            &|label| loosely(&label.name) == loose,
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

    /// Whether some rule of [`TopicLabel::resolve`] could take `named` for this topic.
    pub(crate) fn may_mean(named: &str, id: TopicId, name: &str) -> bool {
        loosely(name) == loosely(named) || id.to_string().starts_with(&loosely(named))
    }
}

/// A name without what people cannot see or do not type alike: case, and how accents are composed.
fn loosely(name: &str) -> String {
    let composed = ComposingNormalizerBorrowed::new_nfc().normalize(name.trim());
    composed.to_lowercase()
}

impl Osier {
    /// This node's topics, for [`TopicLabel::resolve`].
    ///
    /// # Errors
    /// If the store cannot be read.
    #[doc(hidden)]
    pub fn topic_labels(&self) -> Result<Vec<TopicLabel>> {
        let store = self.store()?;
        let mut labels = self.cached_labels(store.topics_version())?;
        // Only a topic that shares its name is worth a look into the store.
        let namesakes = labels.chunk_by_mut(|a, b| a.name == b.name);
        for group in namesakes.filter(|group| group.len() > 1) {
            let ids: Vec<TopicId> = group.iter().map(|label| label.id).collect();
            for label in group {
                label.yields = label.owned
                    && page::view(&store, label.id)?.summary().set.count() == 0
                    && (label.name == FIRST_TOPIC || !self.has_listed_namesake(label.id, &ids)?);
            }
        }
        Ok(labels)
    }

    /// Like [`Osier::topic_labels`], without those that `named` does not mean: a topic that its space has removed in
    /// favour of a namesake, and those that only resemble a private one.
    ///
    /// # Errors
    /// If the store cannot be read.
    #[doc(hidden)]
    pub fn labels_for(&self, named: &str) -> Result<Vec<TopicLabel>> {
        let mut labels = self.topic_labels()?;
        if named.parse::<TopicId>().is_ok() {
            return Ok(labels);
        }
        let loose = loosely(named);
        let namesakes = labels.iter().filter(|label| loosely(&label.name) == loose);
        let namesakes: Vec<TopicId> = namesakes.map(|label| label.id).collect();
        if namesakes.len() > 1 {
            let mut removed = Vec::new();
            for id in &namesakes {
                removed.extend(self.is_removed(*id)?.then_some(*id));
            }
            let mut spaces_of_heirs = Vec::new();
            for id in namesakes.iter().filter(|id| !removed.contains(id)) {
                spaces_of_heirs.push(self.topic(*id)?.ticket.closed_space());
            }
            for id in removed {
                // One of a closed space may have been private, so its name does not lead out of that space.
                let space = self.topic(id)?.ticket.closed_space();
                if spaces_of_heirs
                    .iter()
                    .any(|heir| space.is_none() || *heir == space)
                {
                    labels.retain(|label| label.id != id);
                }
            }
        }
        if labels.iter().all(|label| label.name != named) {
            self.drop_similar(&mut labels, named)?;
        } else if named.len() >= PREFIX_DIGITS_MIN
            && named.bytes().all(|byte| byte.is_ascii_hexdigit())
        {
            self.keep_from_capture(&mut labels, named)?;
        }
        Ok(labels)
    }

    /// Makes `named` ambiguous if it starts the id of a closed topic, and somebody outside that space has chosen it as a name.
    /// Elsewhere a name goes before so few digits, because programs name their topics by numbers.
    fn keep_from_capture(&self, labels: &mut [TopicLabel], named: &str) -> Result<()> {
        let mut spaces_of_namesakes = Vec::new();
        for label in labels
            .iter()
            .filter(|label| label.name == named && !label.owned)
        {
            spaces_of_namesakes.push(self.topic(label.id)?.ticket.closed_space());
        }
        let digits = named.to_lowercase();
        for label in labels
            .iter_mut()
            .filter(|label| label.id.to_string().starts_with(&digits))
        {
            let space = self.topic(label.id)?.ticket.closed_space();
            if space.is_some() && spaces_of_namesakes.iter().any(|other| *other != space) {
                named.clone_into(&mut label.name);
            }
        }
        Ok(())
    }

    /// The person may mean a private topic that has or had this name, and its text must not go to a public one.
    fn drop_similar(&self, labels: &mut Vec<TopicLabel>, named: &str) -> Result<()> {
        for space in self.spaces()? {
            if space.has_topic_named(named)? {
                labels.clear();
            } else if space.has_ever_named(named)? {
                let listed = space.listed()?;
                labels.retain(|label| listed.iter().any(|ticket| ticket.topic() == label.id));
            }
        }
        Ok(())
    }

    /// A person has chosen to join any other topic, but those of a space come unasked.
    fn has_listed_namesake(&self, topic: TopicId, namesakes: &[TopicId]) -> Result<bool> {
        for other in namesakes.iter().filter(|other| **other != topic) {
            if self.listed_in(*other)?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn is_removed(&self, id: TopicId) -> Result<bool> {
        if self.listed_in(id)?.is_some() {
            return Ok(false);
        }
        let topic = self.topic(id)?;
        for space in self.spaces()? {
            if space.has_ever_listed(&topic)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn cached_labels(&self, version: u64) -> Result<Vec<TopicLabel>> {
        let mut cache = self.inner.labels.lock();
        if let Some((_, labels)) = cache.as_ref().filter(|(at, _)| *at == version) {
            return Ok(labels.clone());
        }
        let labels = self.topics()?.into_iter().map(|topic| TopicLabel {
            id: topic.id(),
            name: topic.name().to_owned(),
            owned: topic.owner() == self.id(),
            yields: false,
        });
        Ok(cache.insert((version, labels.collect())).1.clone())
    }
}

#[cfg(test)]
mod tests {
    use std::{assert_matches, collections::BTreeMap};

    use super::*;

    fn topics() -> [TopicLabel; 3] {
        [("abcd12", "lobby"), ("abcd99", "news"), ("ffff00", "news")].map(|(id, name)| TopicLabel {
            id: format!("{id:0<64}").parse().unwrap(),
            name: name.to_owned(),
            owned: false,
            yields: false,
        })
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn labels_follow_joins_entries_and_departures() {
        let dir = tempfile::tempdir().unwrap();
        let builder = Osier::builder().listen(([127, 0, 0, 1], 0).into());
        let osier = builder.data_dir(dir.path().join("data")).mdns(false);
        let osier = osier.open().await.unwrap();
        let yields = || {
            let labels = osier.topic_labels().unwrap().into_iter();
            labels
                .map(|label| (label.id, label.yields))
                .collect::<BTreeMap<_, _>>()
        };
        assert_eq!(yields(), [].into());
        let first = osier.create_topic("lobby").await.unwrap();
        assert_eq!(yields(), [(first.id(), false)].into());
        let second = osier.create_topic("lobby").await.unwrap();
        assert_eq!(yields(), [(first.id(), true), (second.id(), true)].into());
        first.publish("hello").await.unwrap();
        assert_eq!(yields(), [(first.id(), false), (second.id(), true)].into());
        osier.leave(first.id()).await.unwrap();
        assert_eq!(yields(), [(second.id(), false)].into());
        osier.shutdown().await;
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
    fn a_name_does_not_capture_the_printed_id_of_another_topic() {
        let mut topics = topics();
        topics[2].name = topics[0].id.short();
        let both = vec![&topics[0], &topics[2]];
        assert_eq!(
            TopicLabel::resolve(&topics, &topics[2].name, 4),
            Err(Unresolved::Ambiguous(both))
        );
    }

    #[test]
    fn case_and_composition_matter_only_between_namesakes() {
        let mut topics = topics();
        topics[1].name = "Caf\u{e9}".to_owned();
        topics[2].name = "Lobby".to_owned();
        let resolve = |named: &str| TopicLabel::resolve(&topics, named, 4);
        assert_eq!(resolve("cafe\u{301}"), Ok(&topics[1]));
        assert_eq!(resolve("Lobby"), Ok(&topics[2]));
        assert_matches!(resolve("LOBBY"), Err(Unresolved::Ambiguous(_)));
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
