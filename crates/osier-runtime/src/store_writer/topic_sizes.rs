//! Keeps each topic, and all topics of each server token, within a limit in bytes, so that one cannot fill the disk for
//! all (`STO-230`).

use std::collections::{BTreeMap, btree_map::Entry};

use osier_core::{TokenId, TopicId};
use osier_store::{Store, StoreError, Urgency};
use osier_sync::{Commit, DiskError};
use osier_task::Instant;

/// A scope is measured again only after this many times as long as that last took. So a member who
/// keeps writing to a full topic costs the other topics little.
const REST_PER_MEASUREMENT: u32 = 20;

#[derive(Debug)]
pub(super) struct TopicSizes {
    topic_bytes_max: Option<u64>,
    tokens: TokenLimits,
    sizes: BTreeMap<Scope, Size>,
    /// The size at which each was found to be full. That can be far beyond the limit.
    full_at: BTreeMap<Scope, u64>,
}

/// What a limit applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Scope {
    Topic(TopicId),
    Token(TokenId),
}

#[derive(Debug, Clone, Copy)]
struct Size {
    /// An upper bound, since it counts duplicates and no removals.
    bytes: u64,
    measure_after: Instant,
}

/// What the store has said at one [`Store::hosting_version`].
#[derive(Debug, Default)]
struct TokenLimits {
    version: Option<u64>,
    bytes_max: BTreeMap<TokenId, u64>,
    of_topic: BTreeMap<TopicId, Option<TokenId>>,
}

impl TopicSizes {
    pub(super) fn new(topic_bytes_max: Option<u64>) -> Self {
        Self {
            topic_bytes_max,
            tokens: TokenLimits::default(),
            sizes: BTreeMap::new(),
            full_at: BTreeMap::new(),
        }
    }

    /// Counts the commits' entries, or fails and counts none. Only a scope that is full already refuses
    /// them: nobody could retract a backlog that never fits, and it may bring its own retractions.
    pub(super) fn admit(
        &mut self,
        store: &Store,
        commits: &[Commit],
        urgency: impl FnOnce() -> Urgency,
    ) -> Result<(), DiskError> {
        let unreadable = |error: StoreError| DiskError::Other(error.to_string());
        self.follow_tokens(store).map_err(unreadable)?;
        if self.topic_bytes_max.is_none() && self.tokens.bytes_max.is_empty() {
            return Ok(());
        }
        let urgency = urgency();
        let mut by_topic = BTreeMap::<TopicId, u64>::new();
        for entry in commits.iter().flat_map(|commit| &commit.entries) {
            *by_topic.entry(entry.header().topic()).or_default() += entry.to_wire().size() as u64;
        }
        let mut added = Vec::new();
        for (topic, bytes) in by_topic {
            let own = self.topic_bytes_max.map(|most| (Scope::Topic(topic), most));
            let shared = self.tokens.limit_of(store, topic).map_err(unreadable)?;
            for (scope, bytes_max) in own.into_iter().chain(shared) {
                if self
                    .is_full(store, (scope, bytes_max), urgency)
                    .map_err(unreadable)?
                    && !(urgency == Urgency::Record && is_by_owner(store, topic, commits))
                {
                    return Err(match scope {
                        Scope::Topic(_) => DiskError::TopicFull(bytes_max),
                        Scope::Token(token) => DiskError::TokenFull(token, bytes_max),
                    });
                }
                added.push((scope, bytes));
            }
        }
        for (scope, bytes) in added {
            if let Some(size) = self.sizes.get_mut(&scope) {
                size.bytes += bytes;
            }
        }
        Ok(())
    }

    fn follow_tokens(&mut self, store: &Store) -> Result<(), StoreError> {
        let version = Some(store.hosting_version());
        if self.tokens.version == version {
            return Ok(());
        }
        let tokens = store.server_tokens()?.into_iter();
        self.tokens = TokenLimits {
            version,
            bytes_max: tokens
                .filter_map(|(id, token)| Some((id, token.bytes_max?)))
                .collect(),
            of_topic: BTreeMap::new(),
        };
        // Nothing was counted while a token had no limit.
        self.sizes
            .retain(|scope, _| matches!(scope, Scope::Topic(_)));
        Ok(())
    }

    fn is_full(
        &mut self,
        store: &Store,
        (scope, bytes_max): (Scope, u64),
        urgency: Urgency,
    ) -> Result<bool, StoreError> {
        let held = self.bytes(store, scope, self.most((scope, bytes_max), urgency))?;
        if held > bytes_max {
            self.full_at.entry(scope).or_insert(held);
        } else {
            self.full_at.remove(&scope);
        }
        Ok(held > self.most((scope, bytes_max), urgency))
    }

    /// As much again as the limit has room to remove every message, and still bounds a flood.
    fn most(&self, (scope, bytes_max): (Scope, u64), urgency: Urgency) -> u64 {
        let beyond = match urgency {
            Urgency::Message => 0,
            Urgency::Removal => self.full_at.get(&scope).copied().unwrap_or(bytes_max),
            Urgency::Record => bytes_max,
        };
        bytes_max.saturating_add(beyond)
    }

    /// Measures the scope if it is new, or seems to have more than `expected`.
    fn bytes(&mut self, store: &Store, scope: Scope, expected: u64) -> Result<u64, StoreError> {
        let began = Instant::now();
        if let Some(size) = self.sizes.get(&scope)
            && (size.bytes <= expected || began < size.measure_after)
        {
            return Ok(size.bytes);
        }
        let bytes = match scope {
            Scope::Topic(topic) => store.topic_bytes(topic)?,
            Scope::Token(token) => store.token_bytes(token)?,
        };
        let measure_after = began + began.elapsed() * REST_PER_MEASUREMENT;
        self.sizes.insert(
            scope,
            Size {
                bytes,
                measure_after,
            },
        );
        Ok(bytes)
    }
}

impl TokenLimits {
    fn limit_of(
        &mut self,
        store: &Store,
        topic: TopicId,
    ) -> Result<Option<(Scope, u64)>, StoreError> {
        if self.bytes_max.is_empty() {
            return Ok(None);
        }
        let token = match self.of_topic.entry(topic) {
            Entry::Occupied(known) => *known.get(),
            Entry::Vacant(new) => *new.insert(store.token_of(topic)?),
        };
        Ok(token.and_then(|token| Some((Scope::Token(token), *self.bytes_max.get(&token)?))))
    }
}

/// An owner can clean up even a topic that was far larger when the limit was set.
fn is_by_owner(store: &Store, topic: TopicId, commits: &[Commit]) -> bool {
    let Ok(owner) = store.owner(topic) else {
        return false;
    };
    let of_topic = commits.iter().filter(|commit| commit.topic == topic);
    of_topic
        .flat_map(|commit| &commit.entries)
        .all(|entry| entry.signer() == owner)
}
