//! Checkpoints in their envelopes: `checkpoint-v2.json`.

use osier_core::{
    Checkpoint, EnvelopeError, KeyCache, Signed, decode_canonical, encode_canonical,
    testing::secret,
};
use serde_json::{Value, json};

use super::{
    marker::enveloped,
    readable,
    support::{Fields, File, unannotated, varint},
    vector,
};

const ABOUT: &[&str] = &[
    "Checkpoints (specs/17-checkpoint.md, CMP-42) by test node 2. hex: one line a field, hex and",
    "then its name. yay: what it says; it is written again the same. nay: why it is refused.",
];

/// CMP-42.
#[test]
fn checkpoint_v2_vectors_hold() {
    let mut file = File::open("checkpoint-v2.json", ABOUT);
    file.list("payloads", payloads(), &judge_payload);
    let moved = envelope().with("store", [0x53; 16]);
    let envelopes = vec![
        vector("signed", &envelope()),
        vector("carried to another store", &moved),
    ];
    file.list("envelopes", envelopes, &judge_envelope);
    file.close();
}

fn judge_payload(vector: &mut Value) {
    let bytes = unannotated(&vector["hex"]);
    match decode_canonical::<Checkpoint>("checkpoint", &bytes, bytes.len()) {
        Ok(checkpoint) => {
            assert_eq!(encode_canonical(&checkpoint), bytes, "{}", vector["name"]);
            vector["yay"] = readable(json!(checkpoint));
        }
        Err(error) => vector["nay"] = json!(error.to_string()),
    }
}

fn judge_envelope(vector: &mut Value) {
    let bytes = unannotated(&vector["hex"]);
    let verified = decode_canonical::<Signed<Checkpoint>>("envelope", &bytes, bytes.len())
        .map_err(EnvelopeError::from)
        .and_then(|signed| signed.verify(&mut KeyCache::new()));
    match verified {
        Ok(checkpoint) => vector["yay"] = json!({ "signer": checkpoint.signer().to_string() }),
        Err(error) => vector["nay"] = json!(error.to_string()),
    }
}

pub(crate) fn envelope() -> Fields {
    enveloped::<Checkpoint>(&payload())
}

fn payload() -> Fields {
    Fields::default()
        .field("topic", [9; 32])
        .field("store", [0x52; 16])
        .field("run", varint(70_000))
        .field("run's start", [2])
        .field("version: position", varint(310))
        .field("sequence", varint(12))
        .field("time", varint(1_800_000_000_000))
        .field("set: count", varint(300))
        .field("sum", [0x5e; 32])
        .field("state hash", [0x57; 32])
        .field("tips: after", varint(200))
        .field("one tip", [1])
        .field("tip", [0xaa; 32])
        .field("currency", [2])
        .field(
            "complete until",
            [vec![1], varint(1_799_999_999_000)].concat(),
        )
        .field("covers", [0])
}

fn covering(sequel: u8) -> Fields {
    payload()
        .with("covers", [1])
        .field("cover: node", secret(3).node_id().as_bytes())
        .field("its store", [0x53; 16])
        .field("its position", varint(290))
        .field("its sequence", varint(8))
        .field("its time", varint(1_799_999_990_000))
        .field("sequel", [sequel])
}

fn payloads() -> Vec<Value> {
    let partial = payload().with("currency", [0]).with("complete until", [0]);
    vec![
        vector("current", &payload()),
        vector("outdated", &payload().with("currency", [1])),
        vector("partial, and never complete", &partial),
        vector("covers a store that may have gone on", &covering(0)),
        vector("covers a store that left", &covering(1)),
        vector("gives up a store", &covering(2)),
        vector("a currency that is not", &payload().with("currency", [3])),
        vector("a sequel that is not", &covering(3)),
        vector("a long number", &payload().with("sequence", [0x8c, 0])),
        vector("cut off", &payload().before("covers")),
        vector("bytes behind the end", &payload().field("one more", [0])),
    ]
}
