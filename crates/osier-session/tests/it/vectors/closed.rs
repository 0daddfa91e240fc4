//! The messages of closed spaces (CLO-3, CLO-4, CLO-5), for `message.json`.

use osier_core::Hosting;
use serde_json::Value;

use super::{
    marker::enveloped,
    message::kind,
    summary_fields,
    support::{Fields, sized},
    vector,
};

pub(super) fn messages() -> Vec<Value> {
    let hello = kind(30)
        .field("the last decision", [0xde; 32])
        .field("versions", [1, 10])
        .field("request", [0x4e; 16])
        .field("proof", [0x9f; 32])
        .field("role: peer", [2])
        .then(&summary_fields())
        .field("coverage: complete", [0])
        .field("no token", [0]);
    let refuse = kind(2)
        .field("request", [0x4e; 16])
        .field("reason: roster", [7])
        .field("retry after, ms", [0]);
    let part = kind(31)
        .field("bytes, sized", sized(&[7, 0]))
        .field("the last part", [1]);
    let hosting = Fields::default()
        .field("id", [0x1d; 16])
        .field("spaces", [2])
        .field("no end", [0]);
    let host = kind(32)
        .then(&enveloped::<Hosting>(&hosting))
        .field("first record", [0xf1; 32])
        .field("secret", [3; 32])
        .field("name", sized(b"club"));
    vec![
        vector("ClosedHello", &hello),
        vector("Refuse, for the roster", &refuse),
        vector("Roster", &part),
        vector("Host", &host),
        vector("Hosted", &kind(33).field("done", [0])),
        vector(
            "Hosted, not",
            &kind(33).field("refused", [1]).field("used up", [2]),
        ),
    ]
}
