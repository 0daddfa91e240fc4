//! The messages of an excerpt (TML-3, TML-4) and of a query (VAL-8), for `message.json`.

use osier_core::testing::secret;
use osier_session::{ExcerptMarker, QueryMarker};
use serde_json::Value;

use super::{
    marker::{binding, enveloped},
    message::kind,
    summary_fields,
    support::{Fields, varint},
    vector,
};

pub(super) fn messages() -> Vec<Value> {
    let sides = Fields::default()
        .field("older", [50])
        .field("newer", varint(300))
        .field("with grants", [1]);
    let at_mark = kind(17).field("anchor: at", [0]).then(&mark());
    let at_message = kind(17)
        .field("anchor: message", [1])
        .field("hash", [0xaa; 32]);
    vec![
        vector("Extent", &at_mark.then(&sides)),
        vector("Extent, around a message", &at_message.then(&sides)),
        vector("ExcerptEnd", &kind(18).then(&envelope())),
    ]
}

pub(super) fn queries() -> Vec<Value> {
    let with_values = kind(28)
        .field("messages with values", [1])
        .field("anchor: at", [0])
        .then(&mark())
        .field("older", [50])
        .field("newer", [50])
        .field("with grants", [0]);
    let of_messages = kind(28)
        .field("values of", [2])
        .field("one message", [1])
        .field("hash", [0xaa; 32])
        .field("author", secret(3).node_id().as_bytes());
    let values = kind(28)
        .field("values", [3])
        .field("subject", [0xcc; 32])
        .field("of some members", [1])
        .field("one", [1])
        .field("member", secret(3).node_id().as_bytes())
        .field("up to a mark", [1])
        .then(&mark())
        .field("limit", [50])
        .field("with grants", [1]);
    let unread = kind(28)
        .field("unread", [4])
        .field("time", varint(1_700_000_000_000))
        .field("one position", [1])
        .field("store", [0x51; 16])
        .field("position", varint(300))
        .field("limit", [100])
        .field("with grants", [0]);
    let end = kind(29)
        .field("session", [0x22; 16])
        .then(&summary_fields())
        .field("coverage: complete", [0])
        .field("completeness: complete", [2])
        .field("no archive is away", [0])
        .field("no messages", [0])
        .field("values", [1])
        .field("count", [50])
        .field("sum", [0x5e; 32])
        .field("one partial subject", [1])
        .field("subject", [0xcc; 32])
        .field("omitted", [7])
        .field("older", [1])
        .then(&mark())
        .field("withheld labels", [0])
        .field("no unread count", [0])
        .then(&enveloped::<QueryMarker>(
            &Fields::default().field("digest", [0xdd; 32]),
        ));
    vec![
        vector("Query, messages with values", &with_values),
        vector("Query, values of messages", &of_messages),
        vector("Query, values of a subject", &values),
        vector("Query, unread", &unread),
        vector("QueryEnd", &end),
    ]
}

/// `VAL-14`, `THR-6`.
pub(super) fn counts_and_replies() -> [Value; 2] {
    let counts = kind(38)
        .field("one subject", [1])
        .field("subject", [0xcc; 32])
        .field("some values are left out", [1])
        .field("digest", [0xd1; 16])
        .field("one reaction", [1])
        .field("length of its name", [2])
        .field("name", b"+1")
        .field("count", varint(300))
        .field("replies", [7])
        .field("with a digest", [1])
        .field("digest", [0xd2; 16])
        .field("the reader has replied", [1])
        .field("seq", [9]);
    let replies = kind(28)
        .field("replies", [5])
        .field("parent", [0xaa; 32])
        .field("anchor: at a mark", [0])
        .then(&mark())
        .field("older", [50])
        .field("newer", [0])
        .field("with grants", [0]);
    [
        vector("Counts", &counts),
        vector("Query, replies", &replies),
    ]
}

fn mark() -> Fields {
    Fields::default()
        .field("mark: time", varint(1_700_000_000_000))
        .field("author", secret(3).node_id().as_bytes())
        .field("seq", varint(300))
        .field("hash", [0xaa; 32])
}

fn envelope() -> Fields {
    let payload = binding()
        .field("a range", [1])
        .field("from a mark", [1])
        .then(&mark())
        .field("to the end", [0])
        .field("messages: count", [50])
        .field("sum", [0x5e; 32])
        .field("one hole", [1])
        .field("hash", [0xbb; 32])
        .then(&summary_fields())
        .field("coverage: complete", [0])
        .field("completeness: complete", [2])
        .field("no archive is away", [0]);
    enveloped::<ExcerptMarker>(&payload)
}
