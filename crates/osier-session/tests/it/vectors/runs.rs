//! The request for runs and its answer (SES-33), for `message.json`.

use osier_core::testing::secret;
use serde_json::Value;

use super::{
    message::kind,
    support::{Fields, varint},
    vector,
};

pub(super) fn messages() -> Vec<Value> {
    let run = Fields::default()
        .field("run: node", secret(2).node_id().as_bytes())
        .field("number", varint(0x0102_0304_0506_0708));
    let query = kind(19)
        .field("one run", [1])
        .then(&run)
        .field("with changes", [1])
        .field("since revision", varint(300));
    let rows = kind(20)
        .field("one row", [1])
        .then(&run)
        .field("held", varint(300))
        .field("given up", varint(502));
    vec![vector("RunQuery", &query), vector("Runs", &rows)]
}
