//! The messages of a refresh (LGT-5, LGT-6, LGT-8), for `message.json`.

use osier_core::testing::{secret, topic};
use osier_session::{Receipt, RefreshMarker, StandbyMarker};
use serde_json::Value;

use super::{
    marker::enveloped,
    message::kind,
    summary_fields,
    support::{Fields, varint},
    vector,
};

pub(super) fn messages() -> Vec<Value> {
    let refresh = kind(25)
        .field("whole: entries", varint(1000))
        .field("bytes", varint(65_536))
        .field("control records", [64])
        .field("newest: entries", [50])
        .field("bytes", varint(32_768))
        .field("may deepen", [1])
        .field("horizon", varint(1_700_000_600_000))
        .field("no matched set", [0])
        .field("digest of the records", [0xd0; 16])
        .field("a floor", [1])
        .field("time", varint(1_700_000_000_000))
        .field("one bound", [1])
        .field("time", varint(1_700_000_050_000))
        .field("three digests", [3])
        .field("digests", [0xd1; 48])
        .field("a last own entry", [1])
        .field("seq", [7])
        .field("no text wanted", [0]);
    let marker = Fields::default()
        .field("topic", topic().as_bytes())
        .field("session", [0x55; 16])
        .field("requester", secret(1).node_id().as_bytes())
        .field("request", [0x4e; 16])
        .field("role: archive", [0])
        .then(&summary_fields())
        .field("coverage: complete", [0])
        .field("completeness: complete", [2])
        .field("none away", [0])
        .field("a floor", [1])
        .field("time", varint(1_700_000_002_000))
        .field("a cached set", [1])
        .field("count", [50])
        .field("sum", [0x5e; 32])
        .field("differing ranges", [0b100])
        .field("entries", [2])
        .field("a last own entry", [1])
        .field("seq", [6]);
    let receipt = Fields::default()
        .field("request", [0x4e; 16])
        .field("batch: count", [2])
        .field("sum", [0x5e; 32])
        .field("one rejected", [1])
        .field("hash", [0xaa; 32]);
    vec![
        vector("Refresh", &refresh),
        vector(
            "RefreshMarker",
            &kind(26).then(&enveloped::<RefreshMarker>(&marker)),
        ),
        vector("Receipt", &kind(27).then(&enveloped::<Receipt>(&receipt))),
    ]
}

/// LGT-18.
pub(super) fn audit_messages() -> Vec<Value> {
    let audit = kind(35)
        .field("one span", [1])
        .field("author", secret(1).node_id().as_bytes())
        .field("first seq", [3])
        .field("count", [2])
        .field("digest", [0xd1; 16]);
    let audited = kind(36)
        .field("one span differs", [1])
        .field("its number", [0])
        .field("one entry", [1])
        .field("hash", [0xaa; 32])
        .field("erased items", [1])
        .field("its author is revoked", [1])
        .field("a last entry", [1])
        .field("seq", [3])
        .field("nothing is discarded", [0]);
    vec![
        vector("Version", &kind(34).field("version", [11])),
        vector("Audit", &audit),
        vector("Audited", &audited),
        vector(
            "Offer",
            &kind(37)
                .field("author", [0xa0; 32])
                .field("one entry", [1])
                .field("seq", [3])
                .field("hash", [0xe7; 32]),
        ),
    ]
}

/// LGT-20.
pub(super) fn screen_messages() -> Vec<Value> {
    let request = kind(39)
        .field("floor", varint(1_700_000_002_000))
        .field("horizon", varint(1_700_000_600_000))
        .field("messages", [50])
        .field("bytes", varint(524_288))
        .field("one view", [1])
        .field("subject", [0x5b; 32])
        .field("of all members", [0])
        .field("the first page", [0])
        .field("limit", varint(10_000))
        .field("one entry is held", [1])
        .field("fingerprint", [0xf1; 8]);
    let change = kind(40)
        .field("one is dropped", [1])
        .field("its place", [0])
        .field("none is added", [0]);
    vec![vector("Screen", &request), vector("ScreenChange", &change)]
}

/// LGT-22.
pub(super) fn standby_messages() -> Vec<Value> {
    let standby = kind(41)
        .field("no roster", [0])
        .field("two tags", [2])
        .field("prefix", [0x70; 2])
        .field("proof", [0x9f; 4])
        .field("prefix", [0x71; 2])
        .field("proof", [0x9e; 4]);
    let marker = Fields::default()
        .field("session", [0x55; 16])
        .field("requester", secret(1).node_id().as_bytes())
        .field("request", [0x4e; 16])
        .field("time", varint(1_700_000_002_000))
        .field("one is recalled", [1])
        .field("its place", [1])
        .field("digest", [0xd1; 32]);
    vec![
        vector("Standby", &standby),
        vector(
            "StandbyMarker",
            &kind(42).then(&enveloped::<StandbyMarker>(&marker)),
        ),
        vector("Recall", &kind(43).field("place", varint(300))),
    ]
}
