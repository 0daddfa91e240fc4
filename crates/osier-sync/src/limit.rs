//! The engine's limits and timeouts, with the reason for each.

use osier_core::{Duration, Rate};
use osier_policy::NO_PROVIDER_AFTER;
pub use osier_session::limit::GOSSIP_PAYLOAD_BYTES_MAX;
use osier_session::{
    CacheSize,
    limit::{PEER_STALLED, SESSION_AGE_MAX_MS},
};

/// Concurrent inbound sessions; each pins a snapshot and a stream window. A further request displaces
/// one of a larger share, or is refused as overloaded (`SES-34`).
pub const SESSIONS_SERVED_MAX: usize = 64;

/// Concurrent inbound sessions per peer. Further requests are refused as overloaded.
pub const SESSIONS_PER_PEER_MAX: usize = 16;

/// Concurrent outbound sessions per topic: one transfers, the others verify or hedge. Further
/// providers wait. A lost provider that the rule needs is exempt, so dead peers cannot starve it.
pub const SESSIONS_ASKED_PER_TOPIC_MAX: usize = 3;

/// A younger session is not displaced. Most end sooner, and their work would be wasted.
pub const DISPLACED_AFTER: Duration = Duration::from_secs(1);

/// The retry delay sent with an overload refusal.
pub const OVERLOADED_RETRY_MS: u64 = 2_000;

/// Queued publish commands per topic. Further ones are refused as overloaded.
pub const PUBLISHES_WAITING_MAX: usize = 1024;

/// Own entries among which values are searched that a rollback has outranked. It exceeds what a light node may have
/// pending. Later ones keep their sequence numbers.
pub const OUTRANKED_SEARCHED_MAX: usize = 4_096;

/// Local entries per commit: at most about a second of signing.
pub const PUBLISH_COMMIT_ENTRIES_MAX: usize = 8192;

/// Messages of one commit that share a date. The next are dated a millisecond later. Signing so many takes longer than
/// that, so the dates do not run ahead of the clock.
pub const MESSAGES_PER_MILLISECOND_MAX: usize = 128;

/// How long a claim waits for a running session that would satisfy it: a few slow round trips.
pub const CLAIM_WAIT_MAX: Duration = Duration::from_secs(5);

/// Minimum gap between sessions triggered by an untrusted peer, whose claims may be false.
pub const UNTRUSTED_RESYNC_GAP: Duration = Duration::from_secs(1);

/// Gossiped entries that await an authenticating successor (`ENT-10`). The oldest is evicted; its
/// successor would then open a hole, which a session fills.
pub const GOSSIP_UNAUTHENTIC_MAX: usize = 256;

/// Each author's share of [`GOSSIP_UNAUTHENTIC_MAX`]. Further entries are dropped.
pub const GOSSIP_UNAUTHENTIC_PER_AUTHOR_MAX: usize = GOSSIP_UNAUTHENTIC_MAX / 16;

/// Peer records per topic. The least recently heard untrusted peer is evicted.
pub const PEERS_PER_TOPIC_MAX: usize = 512;

/// Authors whose latest entry becomes a dependency of the next local entry.
pub const DEPS_TRACKED_MAX: usize = osier_core::limit::ENTRY_DEPS_MAX;

/// Most recently reached peers to dial on start or isolation. Older ones are often gone.
pub const RECENT_PEERS_MAX: usize = 32;

/// Below this many gossip neighbours, join any peer we learn of, to survive losing one.
pub const NEIGHBORS_WANTED: usize = 3;

/// How stale a reachable peer's stored last-contact time may get.
pub const PEER_SAVE_EVERY_MS: u64 = 60 * 60_000;

/// How long a new address waits to share a commit. A crash meanwhile loses it.
pub const PEER_SAVE_DELAY: Duration = Duration::from_secs(2);

/// How stale the stored `complete_until` may get during writes. A crash moves it back this far.
pub const COMPLETE_SAVE_EVERY_MS: u64 = 60_000;

/// How stale the stored ledger may get while everything in it is covered. Each write is a full
/// transaction, and a crash only moves `since` back this far.
pub const LEDGER_SAVE_EVERY: Duration = Duration::from_secs(60);

/// How long "complete" outlasts a checkpoint that is not covered yet (`POL-206`). Its entries are
/// usually on their way, or its tips are being looked up.
pub const ANNOUNCEMENT_SETTLE: Duration = Duration::from_secs(1);

/// Minimum gap between two lookups of the same tips.
pub const INSPECTION_GAP: Duration = Duration::from_millis(250);

/// How long an archive gets to catch up with another's checkpoint, before a member shows it that
/// checkpoint (`CMP-225`). Its own next one usually comes within a second.
pub const LAGGING_RUN_ASKED_AFTER: Duration = Duration::from_secs(2);

/// The least time between two requests for runs to one archive, while something stays unsettled.
pub const RUN_REQUEST_GAP: Duration = Duration::from_millis(250);

/// Entries that a lookup reads to see whether a gap in a chain matters, which takes seconds. With
/// more, the checkpoint stays uncovered.
pub const WALK_ENTRIES_MAX: u64 = 1_000_000;

/// The least time between two such walks.
pub const WALK_GAP: Duration = Duration::from_secs(60);

/// Holes that a lookup examines. With more, only a session or the state hash covers a checkpoint.
pub const HOLES_INSPECTED_MAX: usize = 64;

/// Checkpoints kept in case their signers are granted. The oldest is dropped; a later session
/// brings it again.
pub const UNTRUSTED_CHECKPOINTS_MAX: usize = 32;

/// An archive without news adds a checkpoint to its watermark this often, to refresh its time.
pub const CHECKPOINT_REPEATED_AFTER: Duration = Duration::from_secs(120);

/// A node adds its role to its watermark at most this often, except for a new neighbour.
pub const ROLE_REPEATED_AFTER: Duration = Duration::from_secs(120);

/// Connected archives exchange checkpoints this often, so that `since` is less than a minute early.
/// They do it in a session, because gossip would cost every member.
pub const CHECKPOINT_EXCHANGE_EVERY: Duration = Duration::from_secs(45);

/// How often a driver looks at its clocks, to notice that the node was not running.
pub const AWAKE_CHECK_EVERY: Duration = Duration::from_secs(2);

/// How long a change to a closed space waits without progress. It then fails, and says why.
pub const ROSTER_COMMAND_WAIT: Duration = Duration::from_secs(5);

/// The changes to one closed space that wait for their turn. Further ones are refused.
pub const ROSTER_COMMANDS_MAX: usize = 256;

/// How often a change is signed again because the roster has moved on. It then fails.
pub const ROSTER_ATTEMPTS_MAX: u32 = 16;

/// The wait before a peer whose roster differed is asked again, and before a change that found no sequencer, or a
/// busy one, is sent again.
pub const ROSTER_RETRY_MS: u64 = 250;

/// For this long, a refusal because of the roster is not reported. The rosters are being compared.
pub const ROSTER_REFUSAL_GRACE: Duration = Duration::from_secs(3);

/// The least time between two roster streams to one peer, unless a change waits.
pub const ROSTER_REDIAL_GAP: Duration = Duration::from_secs(1);

/// A roster stream whose peer has not sent all that it has is opened anew after this much silence.
pub const ROSTER_ANSWER_WAIT: Duration = Duration::from_secs(15);

/// A roster stream to a peer that is no archive ends after this much silence.
pub const ROSTER_VISIT: Duration = Duration::from_secs(5);

/// How often a node that its roster does not list asks whether that has changed, and a sequencer visits the former ones.
/// Each costs one short stream.
pub const ROSTER_RECHECK: Duration = Duration::from_secs(60);

/// A roster stream from a node that the roster does not list ends after this time. A newcomer on a slow link must
/// have joined by then.
pub const ROSTER_STRANGER_STAY: Duration = Duration::from_secs(120);

/// Such streams in one space. Further ones are refused.
pub const ROSTER_STRANGERS_MAX: usize = 1_024;

/// Those of them that may bring the largest record, as the owner does to a new server.
pub const ROSTER_STRANGERS_UNLIMITED_MAX: usize = 16;

/// A message in any further one. It holds a page of records or a join, and all together hold 128 MiB.
pub const ROSTER_STRANGER_MESSAGE_BYTES_MAX: u64 = 128 * 1024;

/// The streams that one peer has opened for one space. A further one replaces the oldest.
pub const ROSTER_STREAMS_PER_PEER_MAX: usize = 2;

/// The records of rival branches that have arrived in part, in one space. The stream that brings more is closed.
pub const ROSTER_BRANCH_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The members in reach that are asked for their records before a term replaces a lost sequencer.
pub const ROSTER_WITNESSES_MAX: usize = 32;

/// How long they have to answer.
pub const ROSTER_WITNESS_WAIT: Duration = Duration::from_secs(2);

/// How long a new sequencer has to drain the old one. It then refuses the term.
pub const TAKEOVER_WAIT: Duration = Duration::from_secs(10);

/// How long the old one takes no entries and requests, unless the term arrives.
pub const RESIGNATION_LASTS: Duration = Duration::from_secs(15);

/// The authors whose entries a topic has turned away, and will fetch again once they may write. With more, it
/// does so at the next change of the roster.
pub const TURNED_AWAY_MAX: usize = 64;

const _: () = assert!(TAKEOVER_WAIT.as_millis() < RESIGNATION_LASTS.as_millis());
/// A gap this long between two such looks counts as a stop. Peers drop a link only after longer.
pub const SLEEP_MIN: Duration = Duration::from_secs(5);
const _: () = assert!(2 * AWAKE_CHECK_EVERY.as_millis() < SLEEP_MIN.as_millis());

/// How long a write waits for a recovery before it is refused: enough to wait for a provider
/// and run a short session.
pub const WRITE_HELD_MAX: Duration = Duration::from_secs(10);

/// How long a duplicate of this node's key is reported after its last sign.
pub const DUPLICATE_REPORTED_FOR: Duration = Duration::from_secs(120);

/// Delay before asking a peer that has given this node's connection to another with the same key.
/// Two such nodes take turns at this pace.
pub const REPLACED_RETRY: Duration = Duration::from_secs(2);

/// Initial delay before re-checking an incomplete archive. Doubles up to [`PERIODIC_MIN`].
pub const INCOMPLETE_RETRY: Duration = Duration::from_millis(500);

/// How far ahead a timestamp may be and still count as a replay node's newest. Must match the
/// store.
pub const FUTURE_SLACK_MS: u64 = osier_core::limit::FUTURE_SLACK_MS;

/// Delay before a resync, plus up to 100% jitter, so that reordered gossip can arrive first.
pub const BEHIND_SETTLE: Duration = Duration::from_millis(200);

/// How long a topic stays synced while it fetches an announced entry (`GOS-20`): enough for a dial
/// and 1 MiB on an ordinary link.
pub const QUIET_FETCH_MAX: Duration = Duration::from_secs(3);

/// How long an announcement explains the claims and holes that follow it. Other nodes fetch the
/// entry first, and their watermarks then show it.
pub const ANNOUNCEMENT_EXPLAINS_FOR: Duration = Duration::from_secs(10);

/// Authors whose first gossiped entry is remembered. Only their dates make the entries of further
/// ones live.
pub const LIVE_AUTHORS_MAX: usize = 4_096;

/// Falling behind this soon after catching up doubles [`BEHIND_SETTLE`]. A burst that overwhelms
/// gossip then costs a few sessions instead of hundreds.
pub const RESYNC_BACKOFF_WITHIN: Duration = Duration::from_secs(10);

/// Caps the resync delay at 3.2 s with jitter, below the 5 s deadline for reporting a wait.
pub const RESYNC_DOUBLINGS_MAX: u32 = 3;
const _: () = assert!(
    (BEHIND_SETTLE.as_millis() << RESYNC_DOUBLINGS_MAX) * 2 < NO_PROVIDER_AFTER.as_millis()
);

/// Initial interval of periodic comparisons. Bounds how long a gossip partition hides a change.
pub const PERIODIC_MIN: Duration = Duration::from_secs(60);

/// The interval that periodic comparisons back off to while nothing changes.
pub const PERIODIC_MAX: Duration = Duration::from_secs(480);

/// Compare this often even if watermarks agree, since gossip forwarders can withhold messages.
pub const PERIODIC_FORCED: Duration = Duration::from_secs(3600);
const _: () = assert!(PERIODIC_MAX.as_millis() < PERIODIC_FORCED.as_millis());

/// Lifetime of a signer's replay filter, and so how long a signer whose clock went back is ignored.
/// Longer than the gaps between an archive's watermarks and between comparisons.
pub const REPLAY_FILTER_TTL_MS: u64 = 10 * 60_000;
const _: () = assert!(PERIODIC_MAX.as_millis() < REPLAY_FILTER_TTL_MS);

/// Grace period for a stale peer, which needs about 2 s to hear our watermark and ask.
pub const STALE_PEER_AFTER: Duration = Duration::from_secs(5);

/// Minimum gap between sessions with one stale peer. Limits the cost of a peer that pretends.
pub const STALE_PEER_GAP: Duration = Duration::from_secs(60);

/// Age at which a client replaces a session, before it expires (`SES-13`).
pub const SESSION_RENEWED_AFTER: Duration =
    Duration::from_millis(SESSION_AGE_MAX_MS - PEER_STALLED.as_millis());

/// Age from which a session's rate is checked. Even a slow link has sent a batch by then.
pub const CRAWLING_AFTER_MS: u64 = 30_000;

/// A transfer projected to take longer is slow, so a trickling provider cannot block failover.
pub const STREAM_MAX_MS: u64 = 60 * 60_000;

/// Delay before re-checking providers that disagree, so that recent writes can reach them.
pub const DIVERGENCE_AFTER: Duration = Duration::from_secs(1);

/// Minimum gap between such checks per provider: on a busy topic they always differ a little.
pub const DIVERGENCE_GAP: Duration = Duration::from_secs(10);

/// How long a session waits for the local disk before reporting it (`POL-217`). Matches a
/// provider's timeout.
pub const DISK_SLOW: Duration = Duration::from_secs(5);

/// Retry delay for a failed provider while another one is transferring.
pub const REDUNDANT_RETRY: Duration = Duration::from_secs(1);

/// Retry delay for an optional provider that found no free session slot. Failed dials take seconds,
/// and hundreds of writers may be offline.
pub const NO_SLOT_RETRY: Duration = Duration::from_secs(10);

/// Timers from which slow ones share wake-ups: those of about a hundred idle topics.
pub const TIMERS_COALESCED_MIN: usize = 256;

/// The grid of those wake-ups, and so the longest that such a timer is late.
pub const TIMER_SLACK: Duration = Duration::from_secs(8);

/// How often one timer may fire after one input. Other timers can make it due again, but beyond this it
/// is waking itself, and is put off.
pub const TIMER_FIRINGS_MAX: u32 = 8;

/// For how long it is put off. Its work stays within the deadlines, and costs next to no processor time.
pub const SPINNING_TIMER_PAUSE: Duration = Duration::from_secs(1);

/// A download is split if the rest would take longer than this, which dwarfs the extra round trips.
pub const SPLIT_TIME_MIN: Duration = Duration::from_secs(5);

/// And if more than this is left: 32 batches, of which about one is sent twice.
pub const SPLIT_BYTES_MIN: u64 = 8 * 1024 * 1024;

/// Members that send parts of a split download at once. Each can fill 8 MiB of buffers.
pub const HELPERS_MAX: usize = 3;

/// Members asked to help with one session. In a crowd of newcomers most have nothing to send.
pub const HELPERS_ASKED_MAX: usize = 8;

/// A helper's slices double until they take this long, since each idles for two round trips.
pub const SLICE_DURATION: Duration = Duration::from_secs(1);

/// The providers' head start before an empty node reads a bucket: enough for a direct dial.
pub const BUCKET_COLD_START: Duration = Duration::from_millis(250);

/// How often a node that relies on a bucket looks for a newer checkpoint (`POL-223`). Requests cost
/// money.
pub const BUCKET_POLL: Duration = Duration::from_secs(60);

/// Time without progress after which a download is reported as stalled; after twice this it starts
/// again (`POL-222`). Storage services ask for pauses of many seconds.
pub const BUCKET_STALLED: Duration = Duration::from_secs(30);

/// Minimum gap between a session's progress events.
pub const PROGRESS_EVERY: Duration = Duration::from_millis(100);

/// Outgoing ephemeral items per topic; overflowing gossip's queues would force a resync
/// (`GOS-208`). Excess items are not sent, and the caller is told.
pub const EPHEMERAL_SENT: Rate = Rate::per_second(200, 100);

/// Incoming items per signer and topic, doubled because gossip is bursty (`GOS-208`). The excess is
/// dropped.
pub const EPHEMERAL_RECEIVED: Rate = Rate::per_second(400, 200);

/// How long an archive waits for a new untrusted peer to open the session. A joiner needs only a
/// few round trips; a passive peer's offline writes are fetched afterwards.
pub const UNTRUSTED_ASKS_FIRST: Duration = Duration::from_secs(2);

/// The same wait for known peers at startup, where the comparison must finish within 5 s.
pub const KNOWN_PEER_ASKS_FIRST: Duration = Duration::from_secs(1);

/// Retry delay after yielding to the peer's session: enough for a small sync to finish.
pub const SUPERSEDED_RETRY_MS: u64 = 500;

/// Caps the delay that a provider may request for that, because the wait is not reported.
pub const SUPERSEDED_RETRY_MAX_MS: u64 = 2_000;

/// Excerpts that this node serves at once. Each holds up to 6 MiB of messages until they are sent.
/// Further requests are refused as overloaded.
pub const EXCERPTS_SERVED_MAX: usize = 128;

/// The same for one peer: enough for the first screen of every channel of a space.
pub const EXCERPTS_PER_PEER_MAX: usize = 48;

/// The delay named in that refusal. An excerpt ends within a round trip.
pub const EXCERPT_RETRY_MS: u64 = 100;

/// Requests in flight for one timeline. Further providers wait for their turn.
pub const EXCERPTS_ASKED_PER_TIMELINE_MAX: usize = 8;

/// Untrusted nodes that a newcomer asks for the owner's grants. Its sessions try the others.
pub const EXCERPTS_UNTRUSTED_MAX: usize = 3;

/// The shortest time between two excerpts of the same messages from one provider.
pub const EXCERPT_REFRESH_GAP: Duration = Duration::from_secs(1);

/// The longest such time, for an archive that is not complete itself.
pub const EXCERPT_REFRESH_GAP_MAX: Duration = Duration::from_secs(8);

/// Subscriptions that this node serves, each of which takes a task and a stream. A further
/// subscriber is refused, and asks for excerpts again instead. It has room for 2,048 light members in 64
/// topics, who subscribe at every archive (`LGT-10`).
pub const SUBSCRIPTIONS_SERVED_MAX: usize = 131_072;

/// The same for one peer. The rest of a connection's streams are left for sessions and excerpts.
pub const SUBSCRIPTIONS_PER_PEER_MAX: usize = CACHES_MAX + 64;

/// The shortest time between two updates. Each costs a snapshot and a packet for every subscriber,
/// so the entries of a burst share one.
pub const UPDATE_GAP: Duration = Duration::from_millis(20);

/// A subscription is idle once it has paused for this many times as long as its entries have taken. On a full link, the pause is
/// the transfer of an announcement, which is less than twice the size of the smallest entry.
pub const UPDATE_PAUSE_FACTOR: u64 = 2;

/// It is also idle after one pause of this length, in which a link of 1 KB/s carries an announcement.
pub const UPDATE_PAUSE_MAX: Duration = Duration::from_millis(500);

/// How long a window stays proven once a change is known to be missing from it. The promise is 5 s
/// (`TML-12`), and the news of the change takes some of that.
pub const STALE_PROOF_MAX: Duration = Duration::from_secs(3);

/// Entries of a subscription that a timeline holds without showing them. With more, it fetches its
/// range again.
pub const TIMELINE_SURPLUS_MAX: usize = 4_096;

/// The same for the values of one subject.
pub const VALUES_SURPLUS_MAX: usize = 1_000;

/// How long an archive may take to bring a message that another has brought, before it is asked for its values
/// about that message. An archive that is not a light node's home reports within two seconds (`LGT-10`).
pub const LAGGING_ARCHIVE_WAIT: Duration = Duration::from_secs(2);

/// Messages on one side of a timeline's place. Beyond it, a new one pushes the farthest out.
pub const TIMELINE_MESSAGES_MAX: u32 = 10_000;

/// The messages of one timeline, in memory. At this size the timeline takes no further page.
pub const TIMELINE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Clocks differ a little, so a message counts as dated in the future only beyond this.
pub const TIMELINE_CLOCK_TOLERANCE: Duration = Duration::from_secs(120);

const _: () = assert!(EPHEMERAL_SENT.count < EPHEMERAL_RECEIVED.count);
const _: () = assert!(EPHEMERAL_SENT.burst < EPHEMERAL_RECEIVED.burst);
const _: () = assert!(SUPERSEDED_RETRY_MS <= SUPERSEDED_RETRY_MAX_MS);
const _: () = assert!(SUPERSEDED_RETRY_MAX_MS < NO_PROVIDER_AFTER.as_millis());

/// How long an own entry may stay pending, while a timeline is open, before a session asks about it
/// (`CMP-220`). An archive's checkpoint usually comes within a second, and saves the session.
/// Doubles with each session that leaves the entry pending.
pub const PENDING_ASKED_AFTER: Duration = Duration::from_millis(1_500);

/// The first wait without a timeline, and the end of that doubling.
pub const PENDING_ASKED_EVERY: Duration = PERIODIC_MIN;

/// The latest own entries that are looked for among an archive's tips. Earlier ones need a session,
/// or an equal watermark.
pub const OWN_ENTRIES_RECOGNISED_MAX: usize = 32;

/// A replay node's own entries that wait for an archive, beyond its size. Further writes are refused
/// until an archive is in reach. In a topic without archives, the oldest are pruned instead.
pub const OUTBOX_ENTRIES_MAX: u64 = 4_096;

/// How far a replay node exceeds its size to spare its own entries, in a topic without archives. If
/// it would take more, none is spared.
pub const UNREPLICATED_EXTRA_MAX: u64 = 65_536;

/// How often a replay node repeats a survey that chose too few entries, for twice what it holds by then.
/// An ordinary session follows then, so a provider cannot keep it surveying.
pub const SURVEYS_REPEATED_MAX: u8 = 3;

/// Topics that a light node caches, each of which takes a subscription. Further ones are replicas.
pub const CACHES_MAX: usize = 448;

/// A standby waits this long for a further topic, since a start opens them one after another.
pub const STANDBY_GATHER_GAP: Duration = Duration::from_millis(20);

/// The longest wait of its first topic, well within the delay before a second provider is asked.
pub const STANDBY_GATHERED_MAX: Duration = Duration::from_millis(250);

/// Pairs of a light node and a topic that are on standby here, about 200 bytes each. Further ones are recalled at once, and
/// then have their share of the subscriptions.
pub const STANDBY_SEATS_MAX: usize = 4 * SUBSCRIPTIONS_SERVED_MAX;

/// What is cached of a topic that is not small, while only timelines read it: the first screen.
pub const CACHE_SCREEN: CacheSize = CacheSize {
    entries: 50,
    bytes: 64 * 1024,
};

/// The share of such a topic, whatever the budget. A thousand chat messages fit.
pub const UNREAD_CACHE_BYTES_MAX: u64 = 640 * 1024;

/// A topic with more control records is not small, because a join would grow with its members.
pub const SMALL_TOPIC_CONTROLS_MAX: u64 = 64;

/// The topics that only timelines read get one part in this many of the budget.
pub const UNREAD_CACHES_SHARE: u64 = 4;

/// A cache is trimmed when it has grown by one part in this many of its size.
pub const CACHE_GROWTH_SHARE: u64 = 4;

/// The delay of that refresh, plus up to 100% jitter.
pub const CACHE_TRIMMED_AFTER: Duration = Duration::from_secs(3);

/// The same if the cache may have the last copy of an entry, which a proven window shows meanwhile.
pub const URGENT_REFRESH_AFTER: Duration = Duration::from_millis(500);

/// The same for a view that has just been opened. The views of one screen share a refresh.
pub const VIEW_SAVED_AFTER: Duration = Duration::from_millis(20);

/// Refreshes and deliveries that this node serves at once. Most end within a round trip, and hold a
/// snapshot and one batch meanwhile. Further ones are refused as overloaded.
pub const REFRESHES_SERVED_MAX: usize = 1_024;

/// Dependencies of a light node's message. Each costs every member 32 bytes, and the entries that it
/// names depend on the earlier ones in turn.
pub const LIGHT_DEPS_MAX: usize = 2;

/// Pending entries that a light node gossips to a new neighbour. Earlier ones wait for an archive.
pub const OWN_ENTRIES_REPEATED_MAX: usize = 32;

/// Entries of a light node's batch that an archive gossips. Sessions spread a larger one.
pub const DELIVERED_GOSSIPED_MAX: usize = 64;

/// How long an archive waits before it lists entries, so that a light node's home has sent them. An
/// entry waits at most twice this, which leaves time to fetch it within 5 s (`TML-12`).
pub const LISTING_DELAY: Duration = Duration::from_secs(1);

/// How long after a change light nodes are sent a checkpoint. It costs as much as a message, and is
/// of use only after a rollback.
pub const SUBSCRIBER_CHECKPOINT_AFTER: Duration = Duration::from_secs(5);

/// Tips in a checkpoint for light nodes, so that it does not grow with the authors. The newest ones let an archive
/// that was rolled back a little see that it has everything again.
pub const SHORT_CHECKPOINT_TIPS: usize = 8;

/// Light nodes, and other members, that an archive names to a light node.
pub const MEMBERS_INTRODUCED_MAX: usize = 4;

/// The longest pause between dials, plus up to 100% jitter, while a timeline has no archive.
pub const REDIAL_FOR_TIMELINE: Duration = Duration::from_millis(500);

/// The same for an archive that is a gossip neighbour.
pub const REDIAL_FOR_NEIGHBOR: Duration = Duration::from_secs(4);

/// The same for a light node's other topics. They come later, so that an archive which has restarted
/// serves the open screens first.
pub const REDIAL_FOR_CACHE: Duration = Duration::from_secs(8);

/// The delay with which a light node refuses to provide. It becomes a replica if it is granted.
pub const LIGHT_RETRY_MS: u64 = 10_000;

/// How long the topics that are not shown leave an archive alone after a timeline has redialled it.
/// They cost it twenty times as much as the screens do.
pub const BACKGROUND_AFTER_SCREEN: Duration = Duration::from_secs(15);

/// A refresh that takes longer has waited in a queue, so those topics pause again.
pub const REFRESH_SLOW: Duration = Duration::from_secs(1);

/// That pause, as a multiple of the refresh's time. Few members then wait at a busy archive at once.
pub const BACKGROUND_PAUSE_FACTOR: u64 = 8;

/// The longest such pause, since a large refresh is slow on an idle archive too.
pub const BACKGROUND_PAUSE_MAX: Duration = Duration::from_secs(30);

/// How long a light node waits, plus up to 100% jitter, before it joins a swarm that may be large. That
/// takes each member several connections, which would swamp the relay of a server that only restarts.
pub const SWARM_OF_CROWD_AFTER: Duration = Duration::from_secs(20);

/// The largest error of its clock that a member makes up for: a wrong time zone. Beyond that, following
/// a wrong archive would do lasting harm, so the status reports the difference.
pub const CLOCK_CORRECTION_MAX: Duration = Duration::from_secs(26 * 60 * 60);

/// A checkpoint that took longer to arrive says too little about its signer's clock.
pub const CLOCK_READING_TAKES_MAX: Duration = Duration::from_secs(20);

/// Times of messages from the future that a topic remembers. The furthest is forgotten.
pub const MESSAGE_TIMES_MAX: usize = 64;

/// How long a node reports that it has refused entries. Their writers try again sooner.
pub const REFUSAL_LASTS: Duration = Duration::from_secs(300);

/// A sequencer reviews a topic's cuts once nothing has been set aside for this long, so that one record follows a whole offer.
pub const REVIEW_AFTER: Duration = Duration::from_secs(1);

/// The longest that a steady flow of entries puts a review off.
pub const REVIEW_WITHIN: Duration = Duration::from_secs(30);

/// The dropped branches that wait for a sequencer, each with a roster in memory. A node whose branch finds no room sends
/// it again in its next stream.
pub const DROPPED_BRANCHES_MAX: usize = 16;

/// The dropped branches that a sequencer remembers, so that it replays each once and not for every member.
pub const DROPPED_BRANCHES_SEEN_MAX: usize = 1_024;

/// The least pause before a light node asks again for a topic that a provider did not know. A person must add it there.
pub const UNKNOWN_TOPIC_RETRY_MS: u64 = 15_000;

/// The latest revocations that come with an excerpt. The other archives are in reach, so they can lack only the last few.
pub const EXCERPT_REVOCATIONS: usize = 8;

/// The same while one is not. They take at most half a megabyte.
pub const EXCERPT_REVOCATIONS_MAX: usize = 1024;

/// The offers that a sequencer takes at once. Each holds a batch in memory.
pub const OFFERS_SERVED_MAX: usize = 64;

/// The pause after a first failed offer. It doubles with each further one.
pub const OFFER_RETRY: Duration = Duration::from_millis(500);

/// The longest pause after an offer that did not get through.
pub const OFFER_RETRY_MAX: Duration = Duration::from_secs(30);

/// The same after one that was turned down, which may have listed a whole history.
pub const OFFER_REPEAT_MAX: Duration = Duration::from_secs(3_600);

/// How long the sequencer is out of reach before a node asks other members for a new one. Most restarts take less.
pub const SEARCH_AFTER: Duration = Duration::from_secs(10);

/// The members that it asks each time.
pub const SEARCH_PEERS_MAX: usize = 8;
