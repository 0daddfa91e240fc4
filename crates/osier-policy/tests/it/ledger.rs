//! The stored ledger: its golden vectors, `ledger.json`, and the corpus of its fuzz target.
//!
//! The bytes are put together field by field, without the encoder under test. With `OSIER_BLESS=1`
//! the vectors and the seeds are written.

use std::fs;

use osier_core::{
    Checkpoint, NodeId, Seq, Signed, Timestamp, decode_canonical, encode_canonical, testing::secret,
};
use osier_policy::TextSource;
use serde_json::{Value, json};

use crate::support::{Fields, File, hex, sized, unannotated, varint};

#[path = "../../../../tests/fuzz/src/ledger.rs"]
#[expect(unreachable_pub, reason = "the fuzz targets use it as a library")]
mod fuzz;

#[path = "../../../../tests/fuzz/src/replay.rs"]
#[expect(unreachable_pub, reason = "the fuzz targets use it as a library")]
mod replay;

const ABOUT: &[&str] = &[
    "A topic's ledger as the store keeps it (specs/06-store.md, STO-22). hex: one line a field, hex",
    "and then its name. yay: what a node that starts with it knows of the archive, test node 2.",
    "nay: it is not read.",
];

/// STO-22, CMP-206.
#[test]
fn ledger_vectors_hold() {
    let mut file = File::open("ledger.json", ABOUT);
    let vector =
        |(name, fields): (&str, Fields)| json!({ "name": name, "hex": fields.annotated() });
    file.list(
        "ledgers",
        ledgers().into_iter().map(vector).collect(),
        &judge,
    );
    file.close();
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the seeds are to be written")]
fn the_corpus_of_ledger_holds() {
    if std::env::var_os("OSIER_BLESS").is_some() {
        let folder = replay::corpus("ledger");
        fs::create_dir_all(&folder).expect("a folder");
        for (name, fields) in ledgers() {
            let path = folder.join(name.replace(' ', "-"));
            fs::write(path, fields.bytes()).expect("a seed can be written");
        }
    }
    replay::replay("ledger", fuzz::ledger);
    for bytes in [with_archive().bytes(), format_4().bytes()] {
        for at in 0..bytes.len() {
            let mut bent = bytes.clone();
            bent[at] ^= 1;
            fuzz::ledger(&bent);
        }
    }
}

fn judge(vector: &mut Value) {
    let Some(ledger) = fuzz::open(&unannotated(&vector["hex"]), secret(1).node_id()) else {
        vector["nay"] = json!("it is not read");
        return;
    };
    let sources = [TextSource::Node, TextSource::Bucket];
    let recovery = ledger.recovery().map(|recovery| {
        let unmet: Vec<String> = recovery.unmet.iter().map(NodeId::to_string).collect();
        json!({ "unmet": unmet, "allows writes": recovery.allows_writes })
    });
    let covers = ledger.covers(true);
    let runs: Vec<Value> = covers
        .iter()
        .filter(|cover| cover.node == secret(1).node_id())
        .skip(1)
        .map(|cover| json!([hex(cover.store.as_bytes()), cover.version.position]))
        .collect();
    let mut pruned = ledger.clone();
    pruned.forget_coverage();
    vector["yay"] = json!({
        "earlier runs, as covers": runs,
        "own store": hex(ledger.store().as_bytes()),
        "own sequence": ledger.sequence(),
        "account": format!("{:?}", ledger.account(archive(), false)),
        "announced": ledger.announced(archive()),
        "announced, after pruning": pruned.announced(archive()),
        "since": ledger.since(archive()).map(Timestamp::as_millis),
        "complete until": ledger.complete_until().map(Timestamp::as_millis),
        "passed on": ledger.to_pass_on(NodeId::NOBODY).len(),
        "text asked of node and bucket": sources.map(|source| ledger.text_asked(archive(), source)),
        "recovery": recovery,
        "pending of ten own entries": ledger.archived().pending(Seq::new(10)),
    });
}

fn archive() -> NodeId {
    secret(2).node_id()
}

fn empty() -> Fields {
    Fields::default()
        .field("format", [1])
        .field("own store", [0x51; 16])
        .field("own sequence", varint(300))
        .field("records", [0])
        .then(&rest())
}

fn rest() -> Fields {
    Fields::default()
        .field("no hints", [0])
        .field("no text asked", [0])
        .field("no recovery", [0])
        .field("no declaration", [0])
}

fn heard() -> Fields {
    let payload = Fields::default()
        .field("checkpoint: topic", [9; 32])
        .field("store", [0x52; 16])
        .field("run", [7])
        .field("run's start", [2])
        .field("version: position, sequence", [5, 6])
        .field("time", varint(1_000))
        .field("set: count", [5])
        .field("sum", [0x5e; 32])
        .field("state hash", [0x57; 32])
        .field("tips: after 0, one", [0, 1])
        .field("tip", [0xaa; 32])
        .field("currency: current", [2])
        .field("complete until", [vec![1], varint(900)].concat())
        .field("no covers", [0]);
    let bytes = payload.bytes();
    let checkpoint: Checkpoint =
        decode_canonical("checkpoint", &bytes, bytes.len()).expect("the fields are one");
    let envelope = encode_canonical(&Signed::sign(&secret(2), &checkpoint));
    Fields::default()
        .field("newest: node", archive().as_bytes())
        .then(&payload)
        .field("an envelope", [1])
        .field("signer", archive().as_bytes())
        .field("signature", &envelope[32..96])
        .field("payload, sized", sized(&bytes))
        .field("heard at", varint(1_100))
}

/// The archive's checkpoint is covered, and it was seen to leave.
fn with_archive() -> Fields {
    empty()
        .before("records")
        .field("one record", [1])
        .field("its node", archive().as_bytes())
        .field("its store", [0x52; 16])
        .then(&heard())
        .field("no earlier checkpoint", [0])
        .field(
            "covered: version, time",
            [vec![1, 5, 6], varint(1_000)].concat(),
        )
        .field("covered: complete until", [vec![1], varint(900)].concat())
        .field("left: run, time", [vec![1, 7], varint(1_000)].concat())
        .field("lost: version", [0])
        .then(&rest())
}

fn recovering() -> Fields {
    empty()
        .before("no hints")
        .field("one hint", [1])
        .field("its node", archive().as_bytes())
        .field("entries", varint(300))
        .field("a state hash", [1])
        .field("state hash", [0x57; 32])
        .field("text asked of one source", [1])
        .field("its node", archive().as_bytes())
        .field("source: bucket", [1])
        .field("up to position", [4])
        .field("a recovery", [1])
        .field("one member unmet", [1])
        .field("member", secret(3).node_id().as_bytes())
        .field("allows writes", [1])
        .field("declared at", [vec![1], varint(800)].concat())
}

fn with_archived() -> Fields {
    empty()
        .with("format", [2])
        .field("two archived ranges", [2])
        .field("range: first, last", [1, 5])
        .field("next range: first, last", [8, 8])
        .field("no runs", [0])
}

fn with_lineage() -> Fields {
    empty()
        .with("format", [2])
        .field("no archived ranges", [0])
        .field("two runs", [2])
        .field("run, its start", [7, 0])
        .field("next run, its start", [3, 40])
}

/// The archive has left. No row of the table holds its checkpoint, so it is ahead.
fn format_3() -> Fields {
    empty()
        .with("format", [3])
        .before("records")
        .field("two runs", [2])
        .field("run, its start", [7, 0])
        .field("next run, its start", [3, 40])
        .field("one checkpoint", [1])
        .then(&heard())
        .field("one store", [1])
        .field("store: newest checkpoint", [0])
        .field("no proven checkpoint, no time", [0, 0])
        .field("it has left", [1])
        .field("one announcement", [1])
        .field("its checkpoint", [0])
        .field("it stands in for none, and none for it", [0, 0])
        .field("no overflow", [0])
        .field("the rows of one archive are merged", [1])
        .field("its node", archive().as_bytes())
        .field("its revision", varint(300))
        .field("no dormant checkpoints", [0])
        .then(&rest())
        .field("no replay nodes", [0])
        .field("one archived range", [1])
        .field("range: first, last", [1, 5])
}

fn format_4() -> Fields {
    format_3()
        .with("format", [4])
        .field("one handshake", [1])
        .field("its node", archive().as_bytes())
        .field("entries", [9])
        .field("a state hash", [1])
        .field("state hash", [0x58; 32])
}

fn ledgers() -> Vec<(&'static str, Fields)> {
    let open = with_archive().with("left: run, time", [0]);
    let ahead = open.clone().with("covered: version, time", [0]);
    let ahead = ahead.with("covered: complete until", [0]);
    let lost = ahead.clone().with("lost: version", [1, 5, 6]);
    vec![
        ("empty", empty()),
        ("an archive that left", with_archive()),
        ("an archive that may have gone on", open),
        ("an archive that is ahead", ahead),
        ("an archive that was declared lost", lost),
        ("recovering", recovering()),
        ("own entries that an archive has", with_archived()),
        (
            "archived ranges that overlap",
            with_archived().with("range: first, last", [1, 9]),
        ),
        ("runs that have written", with_lineage()),
        (
            "runs that do not ascend",
            with_lineage().with("run, its start", [7, 40]),
        ),
        ("a later format", empty().with("format", [5])),
        ("format 3", format_3()),
        (
            "format 3, with an index beyond its checkpoints",
            format_3().with("store: newest checkpoint", [1]),
        ),
        ("format 4", format_4()),
        (
            "a long number",
            empty().with("own sequence", [0xac, 0x82, 0]),
        ),
        ("cut off", empty().before("no declaration")),
        ("bytes behind the end", empty().field("one more", [0])),
    ]
}
