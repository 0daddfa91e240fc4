//! The payload of a bucket's marker, which older releases call a checkpoint: `checkpoint.json`.

use osier_core::decode_canonical;
use osier_session::BucketMarker;
use serde_json::{Value, json};

use super::{
    readable, summary_fields,
    support::{Fields, File, unannotated, varint},
    vector,
};

const ABOUT: &[&str] = &[
    "The payload of a checkpoint's envelope (specs/09-bucket.md, CMP-40). hex: one line a",
    "field, hex and then its name. yay: what it says. nay: why it is refused.",
];

/// CMP-40.
#[test]
fn checkpoint_vectors_hold() {
    let mut file = File::open("checkpoint.json", ABOUT);
    let good = Fields::default()
        .field("topic", [9; 32])
        .field("time", varint(1_800_000_000_000))
        .then(&summary_fields())
        .field("coverage: complete", [0])
        .field("one hole", [1])
        .field("hole", [0xaa; 32])
        .field("completeness", [2, 0]);
    let vectors = vec![
        vector("complete, with a hole", &good),
        vector("partial", &good.clone().with("completeness", [0])),
        vector("cut off", &good.before("completeness")),
    ];
    file.list("checkpoints", vectors, &judge);
    file.close();
}

fn judge(vector: &mut Value) {
    let bytes = unannotated(&vector["hex"]);
    match decode_canonical::<BucketMarker>("checkpoint", &bytes, bytes.len()) {
        Ok(checkpoint) => vector["yay"] = readable(json!(checkpoint)),
        Err(error) => vector["nay"] = json!(error.to_string()),
    }
}
