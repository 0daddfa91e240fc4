//! The node's limits and timeouts, and what happens when each is reached.

use std::time::Duration;

/// Commands queued for the driver. When full, callers wait.
pub(crate) const COMMANDS_WAITING_MAX: usize = 256;

/// Network events queued for the driver. When full, sessions stop reading their streams.
pub(crate) const NETWORK_EVENTS_WAITING_MAX: usize = 1024;

/// Gossip messages queued in the overlay, and again in the driver's channel, across all topics.
/// Further messages are dropped and their topics reported as lagged.
pub(crate) const GOSSIP_WAITING_MAX: usize = 1024;

/// Disk results queued for the driver. When full, the disk thread waits. The driver never blocks on
/// the disk, so this cannot deadlock.
pub(crate) const DISK_RESULTS_WAITING_MAX: usize = 256;

/// Soft limit on queued commits. At the limit, the driver stops reading sessions and gossip.
pub(crate) const COMMITS_WAITING_MAX: usize = 1024;

/// Like [`COMMITS_WAITING_MAX`], in bytes of entries.
pub(crate) const COMMIT_BYTES_WAITING_MAX: usize = 64 * 1024 * 1024;

/// Entries merged into one transaction. A single larger commit is not split.
pub(crate) const MERGE_ENTRIES_MAX: usize = 16_384;

/// Like [`MERGE_ENTRIES_MAX`], in bytes.
pub(crate) const MERGE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Time without a commit before a long backlog is applied. Readers have to wait for that, so the
/// last entry gets this long to reach its subscribers first.
pub(crate) const BACKLOG_LULL: Duration = Duration::from_millis(1);

/// How often an idle disk thread checks for failed reads, since the node may never write.
pub(crate) const DISK_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// A lone entry up to this size is signed without leaving the async worker: hashing it takes about
/// as long as the signature.
pub(crate) const INLINE_PUBLISH_BYTES_MAX: usize = 16 * 1024;

/// New entries between prunes of a topic. Trades overshoot against the cost of pruning.
pub(crate) const PRUNE_EVERY_ENTRIES: usize = 1024;

/// How long a download waits per batch for its topic's offloading. Well below the time after which
/// a silent session is given up.
pub(crate) const BACKLOG_WAIT_MAX: Duration = Duration::from_secs(2);

/// How often it looks meanwhile.
pub(crate) const BACKLOG_POLL: Duration = Duration::from_millis(25);

/// Room for one command per batch in flight and a cancellation. Overflow ends the session.
pub(crate) const SESSION_COMMANDS_MAX: usize =
    osier_session::limit::INGEST_BATCHES_IN_FLIGHT_MAX * 2;

/// How long a server has to say whether it takes a closed space, including the dial.
pub(crate) const HOSTING_TIMEOUT: Duration = Duration::from_secs(5);

/// Such requests that wait for their answer. Further ones are refused.
pub(crate) const HOST_ASKS_WAITING_MAX: usize = 16;

/// Events queued per watcher. The excess is replaced by `Lagged` and the current state.
pub const WATCHER_EVENTS_MAX: usize = 256;

/// Further watchers are refused.
pub(crate) const WATCHERS_PER_TOPIC_MAX: usize = 1024;

/// Ephemeral items queued per listener. When full, the oldest are dropped and counted.
pub(crate) const EPHEMERAL_WAITING_MAX: usize = 1024;

/// Inbound connections per IPv4 address or IPv6 /64, which many nodes may share behind a NAT.
/// A member takes two. Further ones are refused before the handshake.
pub(crate) const CONNECTIONS_PER_ADDRESS_MAX: usize = 512;

/// Total inbound connections. Further ones are refused before the handshake.
pub(crate) const CONNECTIONS_ACCEPTED_MAX: usize = 4096;

/// Inbound connections through relays, which hide the address. Further ones are refused.
pub(crate) const CONNECTIONS_RELAYED_MAX: usize = CONNECTIONS_ACCEPTED_MAX / 2;

/// Unvalidated source addresses may use 1/n of each connection limit. Beyond that, peers get a QUIC
/// retry, which costs a round trip.
pub(crate) const UNVERIFIED_SHARE: usize = 4;

/// Sync connections per peer, since older ones may still carry sessions. Evicts the oldest.
pub(crate) const CONNECTIONS_PER_PEER_MAX: usize = 4;

/// One connection's inbound streams that await their hello or the engine's decision. Further ones
/// wait in QUIC. A limit for all connections would let a few silent peers lock the others out.
pub(crate) const ASKS_PER_CONNECTION_MAX: usize = 32;

/// Concurrent downloads from buckets, each of which buffers tens of MiB. Further ones wait.
pub(crate) const DOWNLOADS_MAX: usize = 4;

/// How often a waiting download tells the engine that it has not stalled.
pub(crate) const DOWNLOAD_QUEUED_EVERY: Duration = Duration::from_secs(5);

/// Streams per connection: 64 for sessions and excerpts, and those of subscriptions. At the limit,
/// the peer waits.
pub(crate) const STREAMS_PER_CONNECTION_MAX: u32 = 576;

/// Gossip streams that a peer may keep open. At the limit it blocks, and closes the connection
/// after [`GOSSIP_WRITE_TIMEOUT`].
pub(crate) const GOSSIP_STREAMS_PER_CONNECTION_MAX: u32 = 1024;

/// Gossip streams that this node keeps open, one per topic. The least recently used one is closed,
/// so that any number of topics fits a peer's limit.
pub(crate) const GOSSIP_STREAMS_KEPT_MAX: usize = 512;

/// QUIC's default receive window of a stream, which a download on a slow link keeps full.
const STREAM_WINDOW_BYTES: usize = 1_250_000;

/// The send and receive window of a sync connection. It has room beside all downloads that one peer can
/// have, or nothing else could be written until those have moved on.
pub(crate) const SYNC_WINDOW_BYTES: u32 = 28 * 1024 * 1024;

// QUIC returns credit in eighths of the window.
const _: () = assert!(
    (osier_sync::limit::SESSIONS_PER_PEER_MAX + 2) * STREAM_WINDOW_BYTES
        < SYNC_WINDOW_BYTES as usize / 8 * 7
);

/// The receive window of a gossip connection.
pub(crate) const GOSSIP_WINDOW_BYTES: u32 = 8 * 1024 * 1024;

/// A sync session that has sent this much is a download, and goes after all other streams.
pub(crate) const DOWNLOAD_BYTES_MIN: usize = 64 * 1024;

/// How long packets may wait in the buffers of a path before a connection sends fewer. Every request
/// beside a download waits that long too. Most routers drop packets sooner, which leaves it to Cubic.
pub(crate) const QUEUE_DELAY_MAX: Duration = Duration::from_millis(300);

/// The window below which delay alone reduces nothing, since other traffic may be causing it.
pub(crate) const DELAYED_WINDOW_BYTES_MIN: u64 = 32 * 1024;

/// Concurrent streams until an inbound peer proves that it shares a topic. Further ones wait.
pub(crate) const UNPROVEN_STREAMS_MAX: u32 = 8;

/// Open timelines of a node, each of which is evaluated after every event of its topic. Further
/// ones are refused.
pub(crate) const TIMELINES_MAX: usize = 1024;

/// Receive window until that proof: enough for a hello on every stream.
pub(crate) const UNPROVEN_WINDOW_BYTES: u32 = 64 * 1024;

/// Packets (about 1,200 bytes each) per read, which amortises the cost of a session turn. Well
/// below one stream window.
pub(crate) const READ_PACKETS: usize = 128;

/// Unsent bytes at which a session stops reading, to bound the cost of a peer that never reads. A
/// lower limit could deadlock two honest peers.
pub(crate) const OUTBOX_BYTES_MAX: usize = osier_session::limit::OUTBOX_BYTES_MIN;

/// Peers in the address book. Evicts the least recently updated.
pub(crate) const PEERS_REMEMBERED_MAX: usize = 4096;

/// Relays that tickets may add in one run. Each is probed every few minutes. Further ones are not
/// used, with a warning.
pub(crate) const RELAYS_OF_TICKETS_MAX: usize = 16;

/// Other nodes' relays that a node with configured relays contacts in one run. Any member can name
/// one, so without a limit it could send our requests to any number of URLs. Further ones are not
/// used.
pub(crate) const RELAYS_OF_PEERS_MAX: usize = 64;

/// The length of the text that says why a relay fails. The rest is cut off.
pub(crate) const RELAY_FAILURE_CHARS_MAX: usize = 400;

/// Observed addresses per peer. Evicts the oldest.
pub(crate) const ADDRESSES_SEEN_MAX: usize = 8;

/// Addresses per peer from tickets and settings: room for a stale ticket and a fresh one. Evicts
/// the oldest.
pub(crate) const ADDRESSES_NAMED_MAX: usize = 2 * osier_core::limit::TICKET_ADDRESSES_MAX;

/// Addresses per node, sent or accepted by gossip, so that eight nodes fit one message. The rest
/// are omitted.
pub(crate) const ADDRESSES_GOSSIPED_MAX: usize = 16;

/// Bytes of frames queued per neighbour. Further ones are dropped and counted, and the neighbour
/// detects the loss from watermarks.
pub(crate) const GOSSIP_BYTES_WAITING_MAX: usize = 8 * 1024 * 1024;

/// The part of that queue reserved for membership messages: enough to join every topic at once.
pub(crate) const GOSSIP_BYTES_RESERVED: usize = 4 * 1024 * 1024;

/// The memory that a queued frame takes besides its bytes.
pub(crate) const GOSSIP_FRAME_OVERHEAD_BYTES: usize = 128;

/// As many frames as the limit in bytes can admit.
pub(crate) const GOSSIP_FRAMES_WAITING_MAX: usize =
    GOSSIP_BYTES_WAITING_MAX / GOSSIP_FRAME_OVERHEAD_BYTES;

/// Concurrent gossip dials, each of which any member can cause. Further ones fail at once.
pub(crate) const GOSSIP_DIALS_MAX: usize = 256;

/// Bytes of members' addresses that one swarm learns before it is left and joined again. The
/// protocol never forgets an address, and a member can make up any number.
pub(crate) const SWARM_ADDRESS_BYTES_MAX: usize = 1024 * 1024;

/// Bootstrap candidates per swarm. Evicts the oldest.
pub(crate) const SWARM_PEERS_MAX: usize = 64;

/// Overhead of a gossip message.
pub(crate) const GOSSIP_HEADER_BYTES: usize = 39;

/// Timeout for an inbound handshake, and for the hello on an inbound stream.
pub(crate) const HELLO_TIMEOUT: Duration = Duration::from_secs(5);

/// An inbound connection is closed unless the peer proves within this time that it shares a topic,
/// through a granted session or a swarm id.
pub(crate) const PROOF_TIMEOUT: Duration = Duration::from_secs(10);

/// Without this, QUIC keeps dialling until the idle timeout.
pub(crate) const DIAL_TIMEOUT: Duration = Duration::from_secs(5);

/// How often a node that is cut off tries one of its iroh relays.
pub(crate) const RELAY_PROBE_EVERY: Duration = Duration::from_secs(2);

/// Failures in a row after which iroh's own next attempt takes longer than a new endpoint.
pub(crate) const RELAY_PROBES_FAILED_MIN: u32 = 3;

/// Timeout for delivering a session's last bytes.
pub(crate) const FLUSH_TIMEOUT: Duration = Duration::from_secs(5);

/// QUIC idle timeout. iroh's default of 30 s detects a vanished peer too late.
pub(crate) const CONNECTION_IDLE: Duration = Duration::from_secs(10);

pub(crate) const KEEP_ALIVE: Duration = Duration::from_secs(5);

/// Just ahead of [`KEEP_ALIVE`], which iroh does not let us lengthen.
pub(crate) const HEARTBEAT_EVERY: Duration = Duration::from_millis(4_500);

/// Heartbeats without a packet after which a connection is dead, whatever QUIC thinks. They last
/// longer than [`CONNECTION_IDLE`], and unlike time they do not pass while the node is suspended.
pub(crate) const SILENT_BEATS_MAX: u32 = 3;

/// Peers from which keep-alives are sent together. Above the neighbours of a few topics.
pub(crate) const HEARTBEAT_PEERS_MIN: usize = 16;

/// A connection counts as dead unless it answers a probe within this time.
pub(crate) const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// A neighbour that blocks one write for this long is disconnected.
pub(crate) const GOSSIP_WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// Idle timeout for gossip connections: five times the longest silence in an idle topic.
pub(crate) const GOSSIP_UNUSED_AFTER: Duration = Duration::from_mins(20);

/// Idle timeout for duplicate gossip connections and those to non-neighbours.
pub(crate) const GOSSIP_SPARE_AFTER: Duration = Duration::from_secs(30);

/// How often each swarm evicts cached messages, which are kept for 30 s. At iroh-gossip's 1 s, this
/// is most of the work of an idle topic.
pub(crate) const GOSSIP_UPKEEP_EVERY: Duration = Duration::from_secs(10);

/// How often each swarm exchanges spare peers, at two packets or more. A quarter of iroh-gossip's
/// rate, because sessions share peers too.
pub(crate) const GOSSIP_SHUFFLE_EVERY: Duration = Duration::from_mins(4);

/// Peers dialled per rejoin attempt. Later attempts try the others.
pub(crate) const SWARM_DIALS_MAX: usize = 16;

/// Initial rejoin delay for a topic without neighbours. Doubles up to [`REJOIN_WAIT_MAX`].
pub(crate) const REJOIN_WAIT_MIN: Duration = Duration::from_secs(1);

pub(crate) const REJOIN_WAIT_MAX: Duration = Duration::from_secs(16);

/// Joins sent to a silent neighbour that reconnected: after 0, 1, 3 and 7 s.
pub(crate) const REJOINS_MAX: u32 = 4;

/// Timeout for each stage of shutdown: sessions, gossip, ports.
pub(crate) const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// The same for connections. QUIC drains one whose handshake is unanswered for three seconds, and
/// iroh logs an error if it is not waited for.
pub(crate) const ENDPOINT_CLOSE_TIMEOUT: Duration = Duration::from_secs(4);

/// How often a node looks whether its sockets still work. Each look wakes an idle node.
#[cfg(not(target_family = "wasm"))]
pub(crate) const SOCKET_CHECKED_EVERY: Duration = Duration::from_secs(5);

/// How often a shutdown looks whether its ports are free. Closing one takes microseconds.
pub(crate) const PORT_POLL_EVERY: Duration = Duration::from_millis(1);

const _: () = assert!(KEEP_ALIVE.as_secs() * 2 <= CONNECTION_IDLE.as_secs());
const _: () = assert!(HEARTBEAT_EVERY.as_millis() < KEEP_ALIVE.as_millis());
const _: () =
    assert!(HEARTBEAT_EVERY.as_millis() * SILENT_BEATS_MAX as u128 > CONNECTION_IDLE.as_millis());
const _: () = assert!(
    STREAMS_PER_CONNECTION_MAX as usize == 64 + osier_sync::limit::SUBSCRIPTIONS_PER_PEER_MAX
);

/// Frames that together are no larger than this are written at once, so that they share a packet.
pub(crate) const PACKET_BYTES: usize = 1_200;

/// Peers that are sent something without a pause: an eighth of iroh's queue for relays.
pub(crate) const BURST_SENDS_MAX: u32 = 32;

/// The pause after such a burst. A message reaches a thousand members in about 0.2 s.
pub(crate) const BURST_PAUSE: Duration = Duration::from_millis(4);
