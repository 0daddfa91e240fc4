//! The messages of a subscription (TML-13), for `message.json`.

use osier_core::testing::{secret, topic};
use osier_session::LogEnd;
use serde_json::Value;

use super::{
    marker::enveloped,
    message::kind,
    summary_fields,
    support::{Fields, varint},
    vector,
};

pub(super) fn messages() -> Vec<Value> {
    let subscribe = kind(21).field("log position", varint(300));
    let end = Fields::default()
        .field("topic", topic().as_bytes())
        .field("store id", [0x51; 16])
        .field("the run that signs", varint(0x0102_0304_0506_0708))
        .field("point: node", secret(2).node_id().as_bytes())
        .field("run", varint(0x0102_0304_0506_0708))
        .field("log position", varint(302))
        .then(&summary_fields())
        .field("coverage: complete", [0]);
    let update = kind(22)
        .then(&enveloped::<LogEnd>(&end))
        .field("entries", [2]);
    vec![vector("Subscribe", &subscribe), vector("Update", &update)]
}
