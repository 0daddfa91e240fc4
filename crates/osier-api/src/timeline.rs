//! Timelines: a window on a topic's messages, and what is proven about it.

use osier::internal::RelayUse;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::{
    Away, Entry, Hex, Item, Topic, Value, ValueTotals,
    state_code::StateCode,
    wording::{end_user, timeline as wording},
};

/// An entry of kind 0 or 1.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct TimelineMessage {
    pub hash: Hex,
    pub author: Hex,
    /// In a closed space: the member whose device `author` is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub member: Option<Hex>,
    /// Whether this node or another device of its member has written it.
    #[serde(default)]
    pub own: bool,
    /// The sequence number in the author's chain, from 1.
    pub seq: u64,
    /// The author's clock, in milliseconds since 1970.
    pub time_ms: u64,
    pub kind: u64,
    pub items: Vec<Item>,
    /// The hash of the message that it replies to, unless it has lost its content.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reply_to: Option<Hex>,
    /// Its place, which is the same on every node. Marks sort as plain strings.
    pub mark: String,
    /// Why no item has its content: `retracted`, `deleted`, `vanished`, `replaced`, `expired` or
    /// `withheld`.
    #[schema(required = true)]
    pub removed: Option<String>,
    /// Present if a light node has saved only this placeholder, which counts as `withheld`: the size of its content.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub unsaved_bytes: Option<u32>,
    /// Whether it is dated more than two minutes ahead of the clock.
    pub future: bool,
    /// Whether this node wrote it, and no trusted archive is known to have stored it.
    #[serde(default)]
    #[schema(required)]
    pub pending: bool,
    /// Present if it stays pending, because this node lost write access before an archive had it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub undelivered: Option<bool>,
    /// If values were asked for: the newest 200 of its member, as many of this node's, and 50 that all others share.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub values: Option<Vec<Value>>,
    /// Present with `values`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub value_totals: Option<ValueTotals>,
    /// With `values`: its reactions, the commonest first. Absent if an archive of release 0.3.0 has left some out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reactions: Option<Vec<Reaction>>,
    /// With `values`: how many replies it has that are not retracted. Absent with an archive of release 0.3.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub replies: Option<u64>,
}

/// How many people have reacted to a message in one way.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Reaction {
    /// What follows `reaction/` in the key of their values.
    pub name: String,
    pub count: u64,
    /// Whether this node's member is among them.
    pub own: bool,
}

impl Reaction {
    fn new(reaction: &osier::Reaction) -> Self {
        Self {
            name: reaction.name.clone(),
            count: reaction.count,
            own: reaction.is_own,
        }
    }
}

impl TimelineMessage {
    /// `shown` is the message's entry, without the items that must not be shown.
    pub fn new(message: &osier::Message, shown: Entry) -> Self {
        let has_content = |item: &Item| matches!(item, Item::Text(_) | Item::Base64(_));
        let removed = match (message.removed, shown.items.first()) {
            _ if shown.items.iter().any(has_content) => None,
            (Some(osier::Removal::Retracted), _) => Some("retracted"),
            (None, Some(Item::Gone(_))) if shown.kind == 0 => Some("retracted"),
            (None | Some(osier::Removal::Dropped(_)), Some(Item::Gone(gone))) => Some(&*gone.why),
            _ => Some("withheld"),
        };
        Self {
            removed: removed.map(str::to_owned),
            unsaved_bytes: (message.removed == Some(osier::Removal::NotSaved))
                .then(|| message.entry.header().body_len()),
            hash: shown.hash,
            author: shown.author,
            member: shown.member,
            own: message.is_own,
            seq: shown.seq,
            time_ms: shown.time_ms,
            kind: shown.kind,
            items: shown.items,
            reply_to: shown.reply_to,
            mark: message.mark.to_string(),
            future: message.is_future,
            pending: message.is_pending,
            undelivered: message.is_undelivered.then_some(true),
            values: None,
            value_totals: None,
            reactions: (message.reactions.as_ref())
                .map(|all| all.iter().map(Reaction::new).collect()),
            replies: message.replies,
        }
    }

    pub fn add_values(&mut self, values: &osier::Values) {
        self.values = Some(values.list.iter().map(Value::new).collect());
        self.value_totals = Some(ValueTotals::new(values));
    }
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct TimelineStatus {
    /// The state, for programs, such as `proven`, `loading` or `unreachable`. Treat an unknown one like `unconfirmed`.
    #[serde(default)]
    pub code: String,
    /// Whether no message is missing between the first and the last.
    pub proven: bool,
    /// Whether the node is still asking. If neither is true it has failed, and keeps trying.
    pub loading: bool,
    /// Why the window is not proven.
    #[schema(required = true)]
    pub reason: Option<String>,
    /// `no_access` if the reason is that a closed space keeps the topic from this node. Its roster says why.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reason_code: Option<String>,
    /// Whether there are, or may be, messages before the window.
    pub has_older: bool,
    /// Whether there are, or may be, messages after the window.
    pub has_newer: bool,
    /// Whether this node has the whole topic.
    pub complete: bool,
    /// Why it does not.
    #[schema(required = true)]
    pub incomplete_reason: Option<String>,
    /// The archives that are out of reach. A proof leaves out what they took after their `since`.
    pub away: Vec<Away>,
    /// If values were asked for: those of the topic that have come without their label, and so may be about any
    /// message.
    #[serde(default)]
    pub withheld_labels: u64,
    /// Messages from before this time, in milliseconds since 1970, may have been lost with a server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub lost_before: Option<u64>,
    /// One line for an app's users. Its wording may change.
    pub text: String,
    /// The same for an operator, with node ids and causes.
    #[serde(default)]
    pub details: String,
}

impl TimelineStatus {
    /// `topic` explains why the topic is not complete.
    pub fn new(status: &osier::TimelineStatus, topic: Option<&Topic>, relays: &RelayUse) -> Self {
        let reason = |unproven| wording::reason(unproven, wording::MESSAGES);
        let code = StateCode::of(status.unproven.as_ref());
        Self {
            code: code.as_str().to_owned(),
            proven: status.is_proven(),
            loading: status.is_loading(),
            reason: status.unproven.as_ref().map(reason),
            reason_code: code.as_reason_code(),
            has_older: status.has_older,
            has_newer: status.has_newer,
            complete: status.is_topic_complete,
            incomplete_reason: (!status.is_topic_complete).then(|| wording::incomplete(topic)),
            away: status.away.iter().map(Away::new).collect(),
            withheld_labels: status.withheld_labels,
            lost_before: status.lost_before.map(osier::Timestamp::as_millis),
            text: end_user::timeline_text(status),
            details: wording::details(status, relays),
        }
    }
}

/// A message of a timeline's stream.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(tag = "type", rename_all = "snake_case")]
#[cfg_attr(
    target_pointer_width = "64",
    expect(
        clippy::large_enum_variant,
        reason = "it is serialized at once, never stored"
    )
)]
pub enum TimelineEvent {
    /// The changes since the last one. The first has the whole window.
    Timeline {
        /// Names this timeline in the routes that widen it.
        id: String,
        /// The number of pages that this reflects.
        revision: u64,
        /// Insert these, or replace the message with the same hash.
        put: Vec<TimelineMessage>,
        /// These have left the window.
        drop: Vec<Hex>,
        /// New messages to notify of, even if they are dated before the window.
        live: Vec<TimelineMessage>,
        status: TimelineStatus,
        /// Save it once the person has seen this window, to count unread messages later.
        #[serde(default)]
        #[schema(required)]
        read_mark: String,
    },
    /// The stream cannot go on. Always last.
    Broken { error: String },
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct MessagePage {
    /// Oldest first.
    pub messages: Vec<TimelineMessage>,
    pub status: TimelineStatus,
    /// Save it once the person has seen this page, to count unread messages later.
    #[serde(default)]
    #[schema(required)]
    pub read_mark: String,
}

/// How many messages to add to a timeline.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Widen {
    pub count: u32,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Widened {
    /// The page has arrived with the first update of this revision or later that is not `loading`.
    pub revision: u64,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct TimelineQuery {
    /// Start with this many of the newest messages, 1 to 10,000. Default: 50.
    pub newest: Option<u32>,
    /// Instead of `newest`: start around this message, given by its mark or its hash.
    pub around: Option<String>,
    /// With `around`: the number of messages on each side of it, 1 to 9,999. Default: 50.
    pub size: Option<u32>,
    /// Bring each message's values too, and count its reactions and replies, under the same proof.
    pub values: Option<bool>,
    /// Only the replies to this message, given by its hash or its mark. They always have their values.
    pub thread: Option<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct MessagesQuery {
    /// 1 to 9,999. Default: 50.
    pub limit: Option<u32>,
    /// The messages before this one, given by its mark or its hash. Default: the newest.
    pub before: Option<String>,
    /// Instead of `before`: the messages after this one.
    pub after: Option<String>,
    /// Answer at once with what this node has, even if that is not proven.
    pub local: Option<bool>,
    /// Bring each message's values too, and count its reactions and replies, under the same proof.
    pub values: Option<bool>,
    /// Only the replies to this message, given by its hash or its mark. They always have their values.
    pub thread: Option<String>,
}
