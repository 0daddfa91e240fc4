//! Limits, each with its unit, its reason and what happens beyond it.
//!
//! Limits on event validity must be equal on all nodes of a topic, or the nodes would disagree.
//! Several others are defaults for [`crate::Settings`].

/// Bytes of one text frame. A follow list of some 3,000 keys fits twice.
/// Over it: the driver closes the connection with 1009 before the frame is parsed.
pub const MESSAGE_BYTES_MAX: usize = 512 * 1024;

/// Bytes of an event's canonical JSON. An entry's body holds four of them.
/// Over it: `invalid:`; an item that is longer is not an event.
pub const EVENT_JSON_BYTES_MAX: usize = 256 * 1024;

/// Bytes of a deletion or vanish request that skips proof of work and the key quota: about 20
/// targets. Such requests are permanent, so a larger exemption would be free storage for spam.
pub const EXEMPT_REMOVAL_BYTES_MAX: usize = 2 * 1024;

/// Characters of content: what fits beside the other fields of a note without tags.
/// Over it: `invalid:`.
pub const CONTENT_CHARS_MAX: usize = EVENT_JSON_BYTES_MAX - 342;

/// Tags of one event. Follow lists have thousands. Over it: `invalid:`.
pub const EVENT_TAGS_MAX: usize = 5_000;

/// Strings of one tag. Lists of relays and of image variants have dozens. Over it: `invalid:`.
pub const TAG_VALUES_MAX: usize = 256;

/// Nesting depth of a value under an unknown key. Bounds the parser's recursion.
pub const SKIP_DEPTH_MAX: usize = 32;

/// Digits of an integer. No field needs more; longer ones are refused.
pub const NUMBER_DIGITS_MAX: usize = 64;

/// Filters of one `REQ` or `COUNT`. Over it: `CLOSED invalid:`.
pub const FILTERS_MAX: usize = 200;

/// The most that [`FILTERS_MAX`] can be raised to. A scan visits every filter for each event.
pub const FILTERS_HARD_MAX: usize = 1_000;

/// Values of one filter, all lists together: the follow list of a busy reader.
/// Over it: `CLOSED invalid:`.
pub const FILTER_VALUES_MAX: usize = 5_000;

/// Total [`crate::Filter::weight`] of a connection's open requests: six large follow lists. A value
/// costs up to 1 KiB during a scan, so 32 MiB in all. Over it: `CLOSED rate-limited:`.
pub const OPEN_VALUES_MAX: usize = 32_768;

/// Bytes of a tag value that weigh as much as one more value.
pub const VALUE_BYTES: usize = 256;

/// Characters of a subscription id (NIP-01). Over it: refused with the id cut to this length.
pub const SUBSCRIPTION_ID_CHARS_MAX: usize = 64;

/// Characters of client input echoed in a reason. The rest is truncated.
pub const ECHO_CHARS_MAX: usize = 64;

/// Open `REQ` subscriptions of one connection, and likewise its negentropy sessions. Some clients
/// open one per filter. Over it: `rate-limited:`.
pub const SUBSCRIPTIONS_MAX: usize = 200;

/// Concurrent `COUNT`s per connection. Over it: `CLOSED rate-limited:`.
pub const COUNTS_MAX: usize = 16;

/// Events per connection that await their `OK`. A backstop: the driver should stop reading at half
/// of it ([`crate::Connection::wants_input`]). Over it: `OK false rate-limited:`.
pub const UNANSWERED_EVENTS_MAX: usize = 2_000;

/// Live events buffered per subscription until `EOSE`. Over it: `CLOSED error:`, never a gap.
pub const BUFFERED_EVENTS_MAX: usize = 2_000;

/// Bytes of JSON in that buffer, which the last event may overshoot. Over it: `CLOSED error:`.
pub const BUFFERED_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Keys that one connection may authenticate. Over it: `OK false rate-limited:`.
pub const AUTH_KEYS_MAX: usize = 32;

/// Seconds between an `AUTH` event's time and ours (NIP-42 suggests ten minutes).
/// Over it: `OK false invalid:`.
pub const AUTH_WINDOW_S: u64 = 600;

/// Milliseconds that a connection's first gated requests wait for an `AUTH` already on its way.
/// Short, since other clients authenticate only once refused. Reached: `CLOSED auth-required:`.
pub const AUTH_GRACE_MS: u64 = 1_000;

/// Bytes of a request to join or leave, which anyone may send. Over it: `invalid:`.
pub const MEMBER_REQUEST_BYTES_MAX: usize = 2 * 1024;

/// Seconds that an event may always be ahead of its entry. Well above the usual publishing limits,
/// so that nodes with different ones agree. Over it: the event is postdated (`NOS-208`).
pub const POSTDATED_AFTER_S_MIN: u64 = 86_400;

/// Members named in the published list (NIP-43): what fits into one event. Further ones have access
/// all the same.
pub const MEMBER_LIST_MAX: usize = 3_000;

/// Characters of our `AUTH` challenge. Longer ones are truncated.
pub const CHALLENGE_CHARS_MAX: usize = 128;

/// Stored events per filter, unless the client asks for fewer.
/// Reached: the page ends, and `EOSE` says `more`.
pub const PAGE_EVENTS_MAX: u64 = 500;

/// Stored events per filter when a page is extended to the end of a second (NIP-67).
/// Reached: the page ends inside a second.
pub const PAGE_EVENTS_HARD_MAX: u64 = 5_000;

/// Records collected in memory for a negentropy session, 40 bytes each. Indexed sets are exempt.
/// Over it: `NEG-ERR blocked:` with this number.
pub const NEG_ITEMS_MAX: u64 = 1_000_000;

/// Bytes of a negentropy frame that we write; its hex fits in a message.
pub const NEG_FRAME_BYTES_MAX: usize = 128 * 1024;

/// The same as a client. strfry accepts messages of 131,072 bytes, and sends this much itself.
pub const NEG_CLIENT_FRAME_BYTES_MAX: usize = 60_000;

/// Rounds per negentropy session. A million items need far fewer, even with the smallest frames.
/// Over it: `NEG-ERR closed:`.
pub const NEG_ROUNDS_MAX: u32 = 10_000;

/// Milliseconds that a request may hold a snapshot, during which the store cannot reuse pages.
/// Enough for a million records on a slow link. Reached: `CLOSED error:`, `NEG-ERR closed:`.
pub const SNAPSHOT_MS: u64 = 600_000;

/// Milliseconds to wait for a reply to `NEG-OPEN` or `COUNT` before treating a `NOTICE` as its refusal.
pub const NOTICE_GRACE_MS: u64 = 2_000;

/// Idle timeout of a negentropy session, in milliseconds. Reached: `NEG-ERR closed:`.
pub const NEG_IDLE_MS: u64 = 60_000;

/// Bytes of an ephemeral event that other nodes get. The largest message of NIP-44 fits.
/// Over it: only this node's clients get it.
pub const FORWARDED_BYTES_MAX: usize = 128 * 1024;

/// Bytes of such an event in one gossip message, which leaves room for the part's header.
pub const PART_BYTES: usize = 3_800;

/// Events that are being put together from their parts. Over it: the oldest is lost.
pub const PARTIAL_ITEMS_MAX: usize = 64;

/// Keys that a stranger's event may name and still count as addressed to a member. Spam names many.
/// Over it: the write policy applies.
pub const INBOX_RECIPIENTS_MAX: usize = 50;

/// Fewer signatures are checked one by one, which is faster.
pub const VERIFY_BATCH_MIN: usize = 128;

/// Signatures checked together. More save little, and one forgery would spoil more of them.
pub const VERIFY_BATCH_MAX: usize = 2_048;

const _: () = assert!(EVENT_JSON_BYTES_MAX <= osier_core::limit::ENTRY_BODY_BYTES_MAX);
const _: () = assert!(EVENT_JSON_BYTES_MAX + 1024 <= MESSAGE_BYTES_MAX);
const _: () = assert!(2 * NEG_FRAME_BYTES_MAX + 1024 <= MESSAGE_BYTES_MAX);
const _: () = assert!(FILTER_VALUES_MAX < OPEN_VALUES_MAX);
const _: () = assert!(NEG_IDLE_MS < SNAPSHOT_MS);
const _: () = assert!(PAGE_EVENTS_MAX <= PAGE_EVENTS_HARD_MAX);
