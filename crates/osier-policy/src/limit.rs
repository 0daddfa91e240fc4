//! The policy's limits, with the reason for each.

use osier_core::Duration;

/// Entries in a topic's local trust list, which is edited by hand. Further edits are refused.
pub const TRUST_OWN_MAX: usize = 1024;

/// Grants that confer trust; each adds a provider to ask. The best ranked are kept.
pub const TRUST_GRANTS_MAX: usize = 4096;

/// Granted or revoked nodes, about 100 bytes each. Every member drops the greatest ids first.
pub const ACCESS_LIST_MAX: usize = 65_536;

/// Buckets per topic, each of which a node may poll. Further ones are ignored.
pub const BUCKETS_MAX: usize = 16;

/// Stores in a ledger: a handful of archives, and those that they have replaced. The one that was
/// heard from longest ago is evicted, but not its announcements.
pub const LEDGER_STORES_MAX: usize = 64;

/// Stores that a checkpoint lists. One of its covers is taken by its own point.
pub const STORES_LISTED_MAX: usize = osier_core::limit::CHECKPOINT_COVERS_MAX - 1;

/// Earlier runs that a checkpoint lists, at about 55 bytes each. They save most members a request.
/// A member that has missed more asks for them.
pub const RUNS_LISTED_MAX: usize = 8;

/// Runs with an announcement in a ledger. An archive that is not rolled back needs one or two.
/// Beyond it, the archive counts as ahead until a person decides.
pub const ANNOUNCEMENTS_MAX: usize = 1_024;

/// Announcements that are kept although nothing of them is owed. The oldest is dropped.
pub const SPARE_ANNOUNCEMENTS_MAX: usize = 8;

/// Checkpoints of archives that have lost trust, kept in case they regain it. The oldest is dropped.
pub const DORMANT_CHECKPOINTS_MAX: usize = 64;

/// A node's own checkpoints that it is shown in a session: its newest, and two that it may have
/// lost. Those that are owed come on top.
pub const SHOWN_TO_SIGNER_MAX: usize = 3;

/// Sequence numbers that a start skips. A run stores its own long before it has used so many.
pub const SEQUENCES_PER_RUN: u64 = 1 << 24;

/// Short enough to reconnect to a restarted provider while the user still watches. Wild guess.
pub const BACKOFF_FIRST: Duration = Duration::from_millis(500);

/// Bounds how long a returning provider goes unnoticed. Reached after eight failures.
pub const BACKOFF_MAX: Duration = Duration::from_secs(60);

/// Uptime that resets the backoff. A shorter one would hammer a provider in a crash loop.
pub const BACKOFF_STABLE: Duration = Duration::from_secs(60);

/// Caps a provider's `retry_after_ms`, so that no answer keeps us away forever.
pub const RETRY_AFTER_MAX: Duration = Duration::from_secs(600);

/// Spreads out clients that restart together, without a noticeable delay.
pub const START_JITTER_MAX: Duration = Duration::from_millis(250);

/// Concurrent sessions with untrusted providers, which must not crowd out trusted ones.
pub const UNTRUSTED_SESSIONS_MAX: usize = 1;

const _: () = assert!(TRUST_GRANTS_MAX <= ACCESS_LIST_MAX);
const _: () = assert!(BACKOFF_FIRST.as_nanos() > 0);
const _: () = assert!(BACKOFF_FIRST.as_nanos() <= BACKOFF_MAX.as_nanos());
const _: () = assert!(BACKOFF_MAX.as_nanos() <= RETRY_AFTER_MAX.as_nanos());

/// Separate ranges of this node's chain that are known to be archived. One session usually joins
/// them all. Beyond it an old range is forgotten, and its entries are pending again until then.
pub const ARCHIVED_RANGES_MAX: usize = 64;
