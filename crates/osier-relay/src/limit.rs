//! The server's limits. Protocol limits are in [`osier_nostr::limit`].

use std::time::Duration;

use osier_nostr::Rate;

/// Open connections, at a file descriptor and a few KiB each. Beyond it: HTTP 503.
pub const CONNECTIONS_MAX: usize = 20_000;

/// Connections per IPv4 address or IPv6 /64, allowing for many users behind one router. Loopback is
/// exempt. Beyond it: HTTP 429.
pub const CONNECTIONS_PER_IP_MAX: usize = 256;

/// Time to send the request head. Slower clients are disconnected.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// Connections not yet upgraded. Each costs a file descriptor and about 12 KiB, normally for a few
/// milliseconds. Further ones are closed.
pub const HANDSHAKES_MAX: usize = 4_096;

/// The same per address, sized for a household whose apps all reconnect. Loopback and trusted
/// proxies are exempt.
pub const HANDSHAKES_PER_IP_MAX: usize = 128;

/// Beyond it: HTTP 431.
pub const REQUEST_HEAD_BYTES_MAX: usize = 16 * 1024;

/// The read buffer: a few events per system call.
pub const READ_BYTES: usize = 2 * 1024;

/// Bytes of messages after which a connection lets other tasks run.
pub const READ_TURN_BYTES: usize = 256 * 1024;

/// Shorter messages, such as `OK` and `EOSE`, are not compressed: it would save a few bytes.
pub const COMPRESS_BYTES_MIN: usize = 256;

/// Bytes coalesced into one socket write.
pub const WRITE_BYTES: usize = 64 * 1024;

/// Queued output at which a client's input, scans and live events are paused.
pub const OUT_BYTES_HIGH: usize = 512 * 1024;

/// Queued output below which scans and live events resume.
pub const OUT_BYTES_LOW: usize = 128 * 1024;

/// Live events queued for a slow client. Beyond it: close code 1013, never a gap.
pub const LIVE_BYTES_WAITING_MAX: usize = 8 * 1024 * 1024;

/// Events per scan step, which bounds how long one client occupies a reader thread.
pub const SCAN_EVENTS: usize = 128;

/// Bytes per scan step.
pub const SCAN_BYTES: usize = 128 * 1024;

/// Index rows visited per step of any read, matching or not: a few milliseconds.
pub const STEP_ROWS: usize = 4_096;

/// Queued and running reads per client, enough for an app's startup. At the limit its input is
/// paused, so opening and cancelling requests slows only that client.
pub const READS_MAX: usize = 16;

/// Records in memory across all negentropy sessions, 40 bytes each; sessions on an order index need
/// none. Each session may overshoot by one step. Beyond it: `NEG-ERR rate-limited:`.
pub const NEG_ITEMS_HELD_MAX: u64 = 4_000_000;

/// The same per client: enough for the largest session.
pub const NEG_ITEMS_HELD_PER_CLIENT_MAX: u64 = 1_000_000;

/// Live events delivered from one topic before the next gets a turn: a few milliseconds.
pub const FEED_EVENTS: usize = 256;

/// Filter values indexed or removed before yielding the hub lock: tens of microseconds.
pub const FILTER_VALUES_AT_ONCE: usize = 256;

/// Reader threads beyond one per core, since they block on disk.
pub const READERS_EXTRA: usize = 1;

/// Events that a verifier checks together: about 20 ms, which a later event may have to wait.
pub const VERIFY_EVENTS: usize = 1_024;

/// Events waiting for verification or storage. Beyond it, clients with a pending event are paused.
/// At twice the limit: `OK false rate-limited:`.
pub const INGEST_BYTES_WAITING_MAX: usize = 64 * 1024 * 1024;

/// The same per client, so that none can use the whole budget: sixteen of the largest events.
pub const INGEST_BYTES_PER_CLIENT_MAX: usize = 4 * 1024 * 1024;

/// Events per commit. The rest wait for the next.
pub const APPEND_EVENTS_MAX: usize = 8_192;

/// Events that are never split between commits to even them out.
pub const APPEND_EVENTS_UNSPLIT: usize = 512;

/// Bytes per commit.
pub const APPEND_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Events per minute from a remote address, sized for a busy household or a polite bot. Beyond it:
/// `OK false rate-limited:`, before verification.
pub const EVENTS_PER_ADDRESS: u32 = 12_000;

/// Keys or addresses tracked per quota. The least recently used are forgotten.
pub const QUOTA_HOLDERS_MAX: usize = 65_536;

/// Beyond it, clients get `OK false rate-limited:` and events from other nodes are dropped.
pub const EPHEMERAL_PER_SIGNER: Rate = Rate::per_second(50, 100);

/// Signers tracked for that rate. The least recently used are forgotten.
pub const EPHEMERAL_SIGNERS_MAX: usize = 16_384;

/// Ephemeral ids kept for deduplication. At the limit the older half is forgotten, which takes a
/// minute with several nodes at full rate.
pub const EPHEMERAL_SEEN_MAX: usize = 65_536;

/// How long ephemeral events stay available, so that a remote signer (NIP-46) can wake up.
pub const EPHEMERAL_LIFETIME_S: u64 = 300;

/// Ephemeral events kept in memory. Beyond it, the oldest are dropped early.
pub const EPHEMERAL_KEPT_MAX: usize = 8_192;

/// The same in bytes of JSON.
pub const EPHEMERAL_KEPT_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The same per signer, so that one cannot displace the others. Its further events are not kept.
pub const EPHEMERAL_KEPT_BYTES_PER_SIGNER_MAX: usize = 1024 * 1024;

/// Filters of one request that are matched against them: a few milliseconds on the connection's
/// task. With more, `EOSE` does not say `finish`.
pub const EPHEMERAL_FILTERS_MAX: usize = 16;

/// Stored deletion requests of a key that may no longer publish. Beyond it, only vanishing is
/// accepted, and that as often.
pub const FORMER_USER_REMOVALS_MAX: u64 = 100;

/// Seconds that a join may be dated ahead to outrank the key's last change. Leaving and joining in a
/// loop would otherwise get too far ahead for a removal. Beyond it: `OK false rate-limited:`.
pub const MEMBER_CHANGE_LEAD_S: u64 = 60;

/// Time for a plugin to answer before other clients' events go to another of its processes.
pub const PLUGIN_STALL: Duration = Duration::from_millis(500);

/// Wait before a failed plugin starts again. It doubles with each failure in a row.
pub const PLUGIN_RESTART_DELAY: Duration = Duration::from_millis(20);

/// The longest such wait. Short, because another client's event may have caused the failures.
pub const PLUGIN_RESTART_DELAY_MAX: Duration = Duration::from_millis(500);

/// Bytes that a plugin may print for one event. Beyond it, the event is refused.
pub const PLUGIN_OUTPUT_BYTES_MAX: u64 = 1024 * 1024;

/// Lines other than the answer that it may print. They are logged.
pub const PLUGIN_STRAY_LINES_MAX: usize = 100;

/// Events waiting for the plugin, in bytes. Beyond it: `OK false rate-limited:`.
pub const PLUGIN_BYTES_WAITING_MAX: usize = 64 * 1024 * 1024;

/// The same per client. Beyond it, the client's input is paused.
pub const PLUGIN_BYTES_PER_CLIENT_MAX: usize = 64 * 1024;

/// Idle time before a ping. With the check interval it stays below nginx's timeout of a minute.
pub const PING_AFTER: Duration = Duration::from_secs(50);

/// Idle time before disconnecting: two unanswered pings.
pub const IDLE_TIMEOUT: Duration = Duration::from_mins(2);

/// Time without write progress before disconnecting.
pub const STALL_TIMEOUT: Duration = Duration::from_mins(1);

/// How often the three timeouts above are checked.
pub const TIMEOUT_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Pings sent without a pause. More would delay live events by over a millisecond.
pub const PINGS_AT_ONCE: usize = 100;

/// That pause.
pub const PING_PAUSE: Duration = Duration::from_millis(10);

/// Silence before the kernel probes a connection.
pub const TCP_KEEPALIVE_AFTER: Duration = Duration::from_mins(2);

/// How often expired events leave the index. Until then they are hidden, but slow down counts.
pub const PURGE_EVERY: Duration = Duration::from_secs(10);

/// Time for a client to read the close frame.
pub const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Input discarded while closing, so that no TCP reset destroys the close frame.
pub const CLOSE_BYTES_MAX: usize = 4 * 1024 * 1024;

const _: () = assert!(OUT_BYTES_LOW + 2 * SCAN_BYTES <= OUT_BYTES_HIGH);
const _: () = assert!(osier_nostr::limit::NEG_ITEMS_MAX <= NEG_ITEMS_HELD_PER_CLIENT_MAX);
const _: () = assert!(NEG_ITEMS_HELD_PER_CLIENT_MAX < NEG_ITEMS_HELD_MAX);
const _: () = assert!(WRITE_BYTES <= OUT_BYTES_LOW);
const _: () = assert!(APPEND_BYTES_MAX <= INGEST_BYTES_WAITING_MAX);
const _: () = assert!(osier_nostr::limit::EVENT_JSON_BYTES_MAX <= INGEST_BYTES_PER_CLIENT_MAX);
const _: () = assert!(INGEST_BYTES_PER_CLIENT_MAX < INGEST_BYTES_WAITING_MAX);

/// Refused lines reported with a reason. The rest are only counted.
pub const IMPORT_REASONS_MAX: usize = 20;

/// How long an announced import counts as running without a renewal. After it, the importer is
/// taken for dead, and its record in the topic stays.
pub const IMPORT_LEASE: Duration = Duration::from_secs(10);

/// Announced imports at one time. Each `REQ` looks at all of them. Beyond it, new ones are refused.
pub const IMPORT_LEASES_MAX: usize = 256;

/// The keys of import records in one topic, which a query may have to read. Beyond it, only the archives' records count.
pub const IMPORT_RECORDS_MAX: usize = 1_024;

/// Bytes of an announced import's name. A longer one is refused.
pub const IMPORT_NAME_BYTES_MAX: usize = 64;

/// A gap in running time after which `finish` waits for the node's word. It is the node's own limit.
pub const SUSPENSION_MIN: Duration = Duration::from_millis(osier::internal::SLEEP_MIN.as_millis());
pub const SUSPENSION_CHECK_INTERVAL: Duration =
    Duration::from_millis(osier::internal::AWAKE_CHECK_EVERY.as_millis());

/// The operator watches the status for the end of a recovery, so the relay's warnings about it must not linger.
pub const RECOVERY_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Pauses for the gossip rate limit while the parts of one item are sent. Over it: the item is lost.
pub const PART_RETRIES_MAX: u32 = 50;
pub const PART_RETRY_DELAY: Duration = Duration::from_millis(10);

/// Other nodes' requests that wait for the deciding node, and again those that it is working on.
/// Over it: they are dropped, and sent again.
pub const FORWARDED_REQUESTS_MAX: usize = 256;

/// How long the deciding node may stay silent. Clients give up on an `OK` after about ten seconds.
/// Reached: `error:`.
pub const DECIDER_TIMEOUT: Duration = Duration::from_secs(4);

/// Seconds for which the deciding node's offer is valid: its timeout, and one for rounding.
pub const DECIDER_OFFER_S: u64 = DECIDER_TIMEOUT.as_secs() + 1;

/// Gossip loses messages, so a request is sent again after this long.
pub const DECIDER_RESEND_AFTER: Duration = Duration::from_secs(1);

/// How long a request waits for the deciding node to be complete. A lag of gossip takes less to
/// repair. Reached: `error:`.
pub const DECIDER_SYNC_TIMEOUT: Duration = Duration::from_secs(2);

/// How often those waits look at the state.
pub const DECIDER_POLL: Duration = Duration::from_millis(10);

/// Bytes of live events that wait for earlier entries (`GRP-8`). Over it: subscriptions are closed.
pub const POSTPONED_BYTES_MAX: usize = 16 * 1024 * 1024;

/// A larger event is sent to another relay by itself, to find out if it costs the connection. Every
/// relay known takes this much.
pub const MIRROR_SHARED_EVENT_BYTES_MAX: usize = 32 * 1024;

/// Time to connect to another relay, TLS and handshake included.
pub const MIRROR_CONNECT_TIMEOUT: Duration = Duration::from_secs(15);

/// Time to wait for an `AUTH` challenge after connecting. Relays that send one do so at once.
pub const MIRROR_CHALLENGE_TIMEOUT: Duration = Duration::from_secs(1);

/// Default time for a relay to answer before the request fails. A followed relay is pinged.
pub const MIRROR_TIMEOUT: Duration = Duration::from_secs(30);

/// Larger timeouts are clamped to this.
pub const MIRROR_TIMEOUT_MAX: Duration = Duration::from_hours(24);

/// Unanswered pings after which a followed relay counts as disconnected.
pub const MIRROR_PINGS: u32 = 2;

/// How often timeouts are checked while a relay is silent.
pub const MIRROR_TICK: Duration = Duration::from_secs(1);

/// Events requested per page: the cap of most relays. The real cap is inferred from the answers.
pub const MIRROR_PAGE: u64 = 500;

/// We assume that no relay caps pages below this. Otherwise a relay with a single event could never
/// be reported as complete.
pub const MIRROR_PAGE_MIN: u64 = 10;

/// Bytes buffered per page, for relays that ignore `limit`. The rest is requested again.
pub const MIRROR_PAGE_BYTES: usize = 8 * 1024 * 1024;

/// Missing ids collected before they are fetched and negentropy restarts: 32 MB.
pub const MIRROR_NEED_MAX: usize = 1_000_000;

/// Malformed events recorded per request. Further ones are reported as not served.
pub const MIRROR_UNREADABLE_MAX: usize = 1_000;

/// Recent history that the next pull reads again: clocks drift and phones send late.
pub const MIRROR_OVERLAP_S: u64 = 3_600;

/// Further overlap for filters that can match gift wraps, which NIP-59 backdates up to two days.
pub const GIFT_WRAP_BACKDATING_S: u64 = 2 * 24 * 3_600;

/// Coverage is stored per kind for filters with up to this many kinds, else per filter.
pub const MIRROR_KINDS_MAX: usize = 64;

/// First delay after `rate-limited:`. It doubles, for two minutes in total.
pub const MIRROR_BACKOFF: Duration = Duration::from_secs(1);

/// Retries without progress before the events count as rejected.
pub const MIRROR_RETRIES_MAX: u32 = 7;

/// The longest id of another relay's group that is remembered. Relays limit an id to far less.
pub const GROUP_ID_BYTES_MAX: usize = 256;

/// Ids per request.
pub const MIRROR_IDS: usize = 200;

/// Sent events awaiting their `OK`.
pub const MIRROR_IN_FLIGHT_MAX: usize = 200;

/// Time to collect a followed relay's live events into one batch.
pub const MIRROR_BATCH_DELAY: Duration = Duration::from_millis(50);

/// The largest WebSocket message of an iroh client: the largest that iroh-relay can pass on. A
/// larger one ends the sender's connection.
pub const IROH_MESSAGE_BYTES_MAX: usize = iroh_relay::MAX_PACKET_SIZE;

/// What every iroh client costs in memory while it is idle. It grows for a larger message.
pub const IROH_READ_BUFFER_BYTES: usize = 4 * 1024;

/// A smaller message of an iroh client counts as this much bandwidth, since it takes as much work.
pub const IROH_MESSAGE_COST_BYTES_MIN: usize = 128;

/// The lowest limit on bandwidth. iroh reconnects if a ping is not answered within three round trips,
/// and between 0.5 and 5 s. So the packets that a sender has queued must not hold up a ping for long.
pub const IROH_BYTES_PER_S_MIN: u32 = 512 * 1024;

/// Unused bandwidth is saved for this many seconds, so that a short sync is not slowed at all.
pub const IROH_BURST_S: i64 = 4;

/// How often bandwidth is handed out. QUIC would take longer pauses for loss.
pub const IROH_REFILL_EVERY: Duration = Duration::from_millis(10);

/// An iroh client that reads nothing for this long is disconnected. Its QUIC connections have then
/// timed out too.
pub const IROH_WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the start waits for the node to connect to its own iroh relay.
pub const IROH_OWN_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Packets that wait for the serving node. All its members acknowledge a message at the same moment,
/// and a further packet is dropped.
pub const IROH_OWN_PACKETS_WAITING_MAX: usize = 4_096;

/// Parsed node ids. Beyond this, the least recently used is parsed again.
pub const IROH_KEYS_CACHED_MAX: usize = 4_096;

/// How often a node asks whether the node that decides changes to groups is still there.
pub const DECIDER_CHECK_EVERY: Duration = Duration::from_secs(15);
