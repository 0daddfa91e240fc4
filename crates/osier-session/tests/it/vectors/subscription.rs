//! The messages of a subscription (TML-13), for `message.json`.

use osier_core::testing::{secret, topic};
use osier_session::LogEnd;
use serde_json::Value;

use super::{
    marker::enveloped,
    message::kind,
    summary_fields,
    support::{Fields, sized, varint},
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
    let listing = kind(23)
        .then(&enveloped::<LogEnd>(&end))
        .field("one hash", [1])
        .field("hash", [0xaa; 32]);
    let interest = kind(24)
        .field("interest", [0])
        .field("home: yes", [1])
        .field("shown: no", [0]);
    let ephemeral = kind(24)
        .field("ephemeral", [1])
        .field("kind of item", [1])
        .field("item", sized(b"typing"));
    let checkpoint = kind(24)
        .field("checkpoint", [2])
        .then(&super::checkpoint_v2::envelope());
    let members = kind(24).field("members", [3]).field("none", [0]);
    vec![
        vector("Subscribe", &subscribe),
        vector("Update", &update),
        vector("Listing", &listing),
        vector("Notice, of interest", &interest),
        vector("Notice, ephemeral", &ephemeral),
        vector("Notice, a checkpoint", &checkpoint),
        vector("Notice, of members", &members),
    ]
}
