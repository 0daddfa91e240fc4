//! Every bound of the engine: unit, reason, and what happens when it is reached.

use osier_core::{Duration, Rate};
use osier_policy::NO_PROVIDER_AFTER;
pub use osier_proto::limit::GOSSIP_PAYLOAD_BYTES_MAX;
use osier_proto::limit::{PEER_STALLED_MS, SESSION_AGE_MAX_MS};

/// Sessions that this node serves at once, all peers together: each holds a snapshot and a stream
/// window. Over it: refused as overloaded with a time to ask again.
pub const SESSIONS_SERVED_MAX: usize = 64;

/// Sessions that this node serves one peer at once. Over it: refused as overloaded.
pub const SESSIONS_PER_PEER_MAX: usize = 16;

/// Sessions that this node has open as client for one topic. The best-ranked provider carries the
/// bulk; more verify or hedge. At it the next provider waits, but for one that was lost and that
/// the rule needs: it is dialled when its time has come, or unreachable ones could keep it away.
pub const SESSIONS_ASKED_PER_TOPIC_MAX: usize = 3;

/// What an overloaded provider tells its clients, in milliseconds.
pub const OVERLOADED_RETRY_MS: u64 = 2_000;

/// Publish commands that wait for the disk in one topic. At it: refused as overloaded.
pub const PUBLISHES_WAITING_MAX: usize = 1024;

/// Entries put into one commit of own writes: a second's work of signing at most.
pub const PUBLISH_COMMIT_ENTRIES_MAX: usize = 8192;

/// How long what a watermark says waits for the end of a session that brings just that: some round
/// trips of a slow link. What stands after that is a reason to be behind.
pub const CLAIM_WAITS: Duration = Duration::from_secs(5);

/// Shortest time between the end of a session that has drained a stranger and the next one for what
/// it claims: its watermarks may say what they like.
pub const STRANGER_AGAIN: Duration = Duration::from_secs(1);

/// Gossiped entries that wait for a successor to vouch for them (rule V), all authors together;
/// each author has a sixteenth. Above it the oldest is dropped, and an author's newcomer above its
/// share: when a successor comes it names a hole, and a session fetches it.
pub const GOSSIP_UNAUTHENTIC_MAX: usize = 256;

/// The share of one author in [`GOSSIP_UNAUTHENTIC_MAX`].
pub const GOSSIP_UNAUTHENTIC_PER_AUTHOR_MAX: usize = GOSSIP_UNAUTHENTIC_MAX / 16;

/// Peers remembered in a topic, connected or not. At it the one unheard of for longest that is not
/// trusted is forgotten.
pub const PEERS_PER_TOPIC_MAX: usize = 512;

/// Authors whose last entry is offered as a dependency of the next own entry.
pub const DEPS_TRACKED_MAX: usize = osier_core::limit::ENTRY_DEPS_MAX;

/// Known peers that a topic dials when it starts or is cut off, the one reached last first. Each
/// costs a dial, and some are gone for good. Older ones are left to dial this node.
pub const RECENT_PEERS_MAX: usize = 32;

/// With fewer gossip neighbours than this, a node joins through whomever it hears of: when the one
/// neighbour is gone, others must be there.
pub const NEIGHBORS_WANTED: usize = 3;

/// How old what is kept of a peer that is here may get, in milliseconds: an hour. After a crash it
/// is taken to have been reached that much earlier.
pub const PEER_KEPT_EVERY_MS: u64 = 60 * 60_000;

/// How long a new address waits for a commit to join. A crash in that time forgets it.
pub const PEER_KEPT_WITHIN: Duration = Duration::from_secs(2);

/// How old the time until which history was complete may get on disk while entries are written, in
/// milliseconds: after a crash it is said to have been complete that much earlier.
pub const COMPLETE_KEPT_EVERY_MS: u64 = 60_000;

/// When an archive that had not everything itself is asked again at first, with jitter of as much
/// again. Each time that it has not, the wait doubles, up to [`PERIODIC_MIN`].
pub const INCOMPLETE_AGAIN: Duration = Duration::from_millis(500);

/// How far after the present a stamp may lie and still count for the newest of a ring, in
/// milliseconds; as in the store. A ring stamps its own entries no later than that.
pub const FUTURE_SLACK_MS: u64 = 10 * 60 * 1000;

/// Time between a reason to be behind and the session that catches up: lets a burst of gossip
/// arrive by itself. Jitter of as much again is added.
pub const BEHIND_SETTLE: Duration = Duration::from_millis(200);

/// A topic that falls behind within this time after it has caught up doubles its time to settle. A
/// burst that gossip cannot carry is then caught up on by some sessions and not by hundreds, and
/// watchers are told as often.
pub const RESYNC_BACKOFF_WITHIN: Duration = Duration::from_secs(10);

/// How often the time to settle doubles. With jitter it then stays under 3.2 s, and so under the
/// 5 s after which a topic that waits must be told something.
pub const RESYNC_DOUBLINGS_MAX: u32 = 3;
const _: () = assert!(
    (BEHIND_SETTLE.as_millis() << RESYNC_DOUBLINGS_MAX) * 2 < NO_PROVIDER_AFTER.as_millis()
);

/// Shortest time between two periodic comparisons of a topic, less jitter of up to a half: so long
/// can gossip that has fallen apart keep a change from a node.
pub const PERIODIC_MIN: Duration = Duration::from_secs(60);

/// Longest time between two periodic comparisons of a topic, after some in which all agreed. An
/// idle topic whose archive is not heard in the swarm costs a round trip in so long.
pub const PERIODIC_MAX: Duration = Duration::from_secs(480);

/// How long gossip alone may show that a provider agrees: an hour. Then it is asked all the same,
/// for whoever passes gossip on may keep something back.
pub const PERIODIC_ANYWAY: Duration = Duration::from_secs(3600);
const _: () = assert!(PERIODIC_MAX.as_millis() < PERIODIC_ANYWAY.as_millis());

/// How long what a signer said last is remembered to tell old messages by, in milliseconds: longer
/// than an archive is silent for, and than comparisons are apart. A signer whose clock went back is
/// ignored for so long at most.
pub const GOSSIP_OLD_MS: u64 = 10 * 60_000;
const _: () = assert!(PERIODIC_MAX.as_millis() < GOSSIP_OLD_MS);

/// How long a member whose watermark shows less than this node holds is left to come along, with
/// jitter of as much again: it hears our watermark within a second and asks within another.
pub const STALE_PEER_AFTER: Duration = Duration::from_secs(5);

/// Shortest time between two sessions that this node opens because one member stays behind: a
/// member that only says so costs a session a minute.
pub const STALE_PEER_AGAIN: Duration = Duration::from_secs(60);

/// Age at which a client replaces a session by a new one, before either side gives it up to release
/// its snapshot (`SES-13`).
pub const SESSION_RENEWED_AFTER: Duration =
    Duration::from_millis(SESSION_AGE_MAX_MS - PEER_STALLED_MS);

/// Age of a session, in milliseconds, from which its pace is looked at: a slow link has brought the
/// first batch by then.
pub const CRAWLING_AFTER_MS: u64 = 30_000;

/// A stream that would need longer than this for what it has announced, in milliseconds, is slow,
/// however steadily it moves: an hour. A provider that makes entries up, or sends one now and then,
/// keeps nobody from the next one for longer.
pub const STREAM_MAX_MS: u64 = 60 * 60_000;

/// How long a disagreement of drained providers stands before they are asked once more, with jitter
/// of as much again: what was written meanwhile has reached them.
pub const DIVERGENCE_AFTER: Duration = Duration::from_secs(1);

/// Shortest time between two sessions with one provider about a disagreement: where people go on
/// writing, providers differ by what they wrote last.
pub const DIVERGENCE_AGAIN: Duration = Duration::from_secs(10);

/// How long a session waits for this node's own disk before that is told; as long as a provider may
/// be silent for at the start.
pub const DISK_SLOW: Duration = Duration::from_secs(5);

/// When a provider that failed is looked at again while another brings history.
pub const CARRIED_RETRY: Duration = Duration::from_secs(1);

/// When one that the rule can do without is looked at again after there was no room for its
/// session, with jitter of as much again: a dial that comes to nothing takes some seconds, and
/// hundreds of writers may be away.
pub const CROWDED_RETRY: Duration = Duration::from_secs(10);

/// Progress events of one session, at most one in this time.
pub const PROGRESS_EVERY: Duration = Duration::from_millis(100);

/// Ephemeral items that this node passes on in one topic, a second and at once: gossip's queues
/// are bounded, and what overflows them costs a session. Over it: the caller is told, and
/// nobody beyond this node gets the item.
pub const EPHEMERAL_SENT: Rate = Rate::per_second(200, 100);

/// Ephemeral items that are taken from one signer in one topic: twice what an honest one sends,
/// since gossip bunches. Over it: dropped, before anything is done about the item.
pub const EPHEMERAL_TAKEN: Rate = Rate::per_second(400, 200);

/// How long an archive leaves it to a stranger that turned up to ask first, with jitter of as much
/// again: a joiner asks within some round trips, and one that does not ask still gives up soon what
/// it wrote alone.
pub const STRANGER_ASKS_FIRST: Duration = Duration::from_secs(2);

/// The same for the peers that an archive knows when it starts: it has 5 s to compare with them.
pub const KNOWN_PEER_ASKS_FIRST: Duration = Duration::from_secs(1);

/// When to ask again for a session that gave way to the other side's, in milliseconds: long enough
/// for a near-equal one to end.
pub const SUPERSEDED_RETRY_MS: u64 = 500;

/// The longest such wait that is granted, in milliseconds: nothing is told while a session gives
/// way, so a provider must not name the time. A longer one is taken for this.
pub const SUPERSEDED_RETRY_MAX_MS: u64 = 2_000;

const _: () = assert!(EPHEMERAL_SENT.count < EPHEMERAL_TAKEN.count);
const _: () = assert!(EPHEMERAL_SENT.burst < EPHEMERAL_TAKEN.burst);
const _: () = assert!(SUPERSEDED_RETRY_MS <= SUPERSEDED_RETRY_MAX_MS);
const _: () = assert!(SUPERSEDED_RETRY_MAX_MS < NO_PROVIDER_AFTER.as_millis());
