//! The messages of an excerpt (TML-3, TML-4), for `message.json`.

use osier_core::testing::secret;
use osier_session::ExcerptMarker;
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
