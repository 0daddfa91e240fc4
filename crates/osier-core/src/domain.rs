//! Domain separation: every hash and signature has a context of its own (`ENV-202`).

use std::sync::OnceLock;

use blake3::hazmat::{ContextKey, HasherExt, hash_derive_key_context};
use strum::EnumCount;

#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumCount)]
pub enum Domain {
    /// Hash of an entry's header bytes and signature.
    EntryHash,
    /// Signature over an entry's header.
    EntrySignature,
    Item,
    /// Hash over an entry's item hashes.
    Body,
    /// Topic id from owner, secret and name.
    Topic,
    /// Gossip topic from the topic's secret.
    GossipTopic,
    /// Key of the session proof from the topic's secret.
    SessionProof,
    /// A leaf of the frontier tree: one author's tips.
    FrontierLeaf,
    /// A branch of the frontier tree.
    FrontierBranch,
    /// The root of the frontier tree: the state hash.
    FrontierRoot,
    /// Digest over a list of holes.
    Holes,
    Marker,
    /// A signed completion marker that says how complete the provider is.
    MarkerV2,
    MarkerFailed,
    Gossip,
    /// MAC key for resume tokens, from the node's secret.
    TokenSeal,
    /// Secret of a public topic from its name.
    PublicTopic,
    /// Id of a granted topic from owner, secret and name.
    GrantedTopic,
    /// The signed summary in a bucket's head.
    Checkpoint,
    /// Keys and object names of a bucket, from the topic's secret.
    BucketKey,
    /// Key of a bucket's recovery record.
    BucketRecovery,
    /// The signed head of a bucket's manifest.
    BucketHead,
    /// A signed checkpoint.
    CheckpointV2,
    /// The signed marker of an excerpt.
    Excerpt,
    /// A signed list of runs in a bucket.
    RunList,
    /// The signed end of a log, for subscribers.
    LogEnd,
    /// The digest of a range of a light node's cache.
    CacheDigest,
    /// The messages that a client has of an excerpt.
    ExcerptToken,
    /// The signed marker of a refresh.
    Refresh,
    /// The signed receipt for a light node's entries.
    Receipt,
    /// The order in which a light node prefers its archives.
    Home,
    /// The id of a subject from its name.
    Subject,
    /// The key from which a node's slots are derived.
    Slot,
    /// The digest of a query and its findings.
    QueryDigest,
    /// The signed marker of a query.
    Query,
    /// A signed record of a roster.
    RosterRecord,
    /// A signed request to change a roster.
    RosterRequest,
    /// A signed term.
    RosterTerm,
    /// A link's signature for a device that joins.
    RosterVoucher,
    /// The hash of a roster's record.
    RecordHash,
    /// The hash of a request to change a roster.
    RequestHash,
    /// The digest of a record's cuts.
    Cuts,
    /// The part of a roster record that follows its envelope.
    RecordExtension,
    /// The swarm of a closed topic after a removal.
    ClosedSwarm,
    /// Id of a topic of a closed space.
    ClosedTopic,
    /// A link's signing key from its seed.
    LinkSigning,
    /// A link's signature for one connection.
    LinkProof,
    /// A server's signed offer to host closed spaces.
    Hosting,
    /// The signed marker of a standby.
    Standby,
    /// What a standby compares of each topic, and its session ids.
    StandbyDigest,
}

impl Domain {
    pub const fn context(self) -> &'static str {
        match self {
            Self::EntryHash => "osier 2026 entry v1",
            Self::EntrySignature => "osier entry v1",
            Self::Item => "osier 2026 item v1",
            Self::Body => "osier 2026 body v1",
            Self::Topic => "osier 2026 topic v1",
            Self::GossipTopic => "osier 2026 gossip topic v1",
            Self::SessionProof => "osier 2026 session proof v1",
            Self::FrontierLeaf => "osier 2026 frontier leaf v1",
            Self::FrontierBranch => "osier 2026 frontier branch v1",
            Self::FrontierRoot => "osier 2026 frontier root v1",
            Self::Holes => "osier 2026 holes v1",
            Self::Marker => "osier marker v1",
            Self::MarkerV2 => "osier marker v2",
            Self::MarkerFailed => "osier marker failed v1",
            Self::Gossip => "osier gossip v1",
            Self::TokenSeal => "osier 2026 token seal v1",
            Self::PublicTopic => "osier 2026 public topic v1",
            Self::GrantedTopic => "osier 2026 granted topic v1",
            Self::Checkpoint => "osier checkpoint v1",
            Self::BucketKey => "osier 2026 bucket key v1",
            Self::BucketRecovery => "osier 2026 bucket recovery v1",
            Self::BucketHead => "osier bucket head v1",
            Self::CheckpointV2 => "osier checkpoint v2",
            Self::Excerpt => "osier excerpt v1",
            Self::RunList => "osier runs v1",
            Self::LogEnd => "osier log end v1",
            Self::ExcerptToken => "osier 2026 excerpt token v1",
            Self::CacheDigest => "osier 2026 cache digest v1",
            Self::Refresh => "osier refresh v1",
            Self::Receipt => "osier receipt v1",
            Self::Home => "osier 2026 home v1",
            Self::Subject => "osier 2026 subject v1",
            Self::Slot => "osier 2026 slot v1",
            Self::QueryDigest => "osier 2026 query digest v1",
            Self::Query => "osier query v1",
            Self::RosterRecord => "osier roster record v1",
            Self::RosterRequest => "osier roster request v1",
            Self::RosterTerm => "osier roster term v1",
            Self::RosterVoucher => "osier roster voucher v1",
            Self::RecordHash => "osier 2026 roster record v1",
            Self::RequestHash => "osier 2026 roster request v1",
            Self::Cuts => "osier 2026 cuts v1",
            Self::RecordExtension => "osier 2027 record extension v1",
            Self::ClosedSwarm => "osier 2027 closed swarm v1",
            Self::ClosedTopic => "osier 2026 closed topic v1",
            Self::LinkSigning => "osier 2026 link signing key v1",
            Self::LinkProof => "osier link proof v1",
            Self::Hosting => "osier hosting v1",
            Self::Standby => "osier standby v1",
            Self::StandbyDigest => "osier 2027 standby digest v1",
        }
    }

    /// BLAKE3 in derive-key mode. Parts are concatenated, so only the last may vary in length.
    pub fn hash(self, parts: &[&[u8]]) -> [u8; 32] {
        // Hashing the context each time would add a third to a small entry's hashes.
        static KEYS: [OnceLock<ContextKey>; Domain::COUNT] =
            [const { OnceLock::new() }; Domain::COUNT];
        let key = KEYS[self as usize].get_or_init(|| hash_derive_key_context(self.context()));
        let mut hasher = blake3::Hasher::new_from_context_key(key);
        for part in parts {
            hasher.update(part);
        }
        *hasher.finalize().as_bytes()
    }
}

/// BLAKE3 keyed hash: a message authentication code under a derived key.
pub fn keyed_hash(key: &[u8; 32], parts: &[&[u8]]) -> [u8; 32] {
    let mut hasher = blake3::Hasher::new_keyed(key);
    for part in parts {
        hasher.update(part);
    }
    *hasher.finalize().as_bytes()
}
