//! Values: `value.json`.

use osier_core::{
    EntryHash, Label, Seq, SubjectId, Thread, Timestamp, ValueContent, ValueDraft,
    testing::{secret, topic},
};
use serde_json::{Value, json};

use super::support::{Fields, File, unannotated};

const ABOUT: &[&str] = &[
    "The two items of a value (specs/21-values.md, VAL-1). hex: its bytes, one line a field.",
    "yay: what it says. nay: why it says nothing. The first label and content are those with which",
    "test node 1 sets the key `name` of the subject `profile` in the topic of 32 bytes 09 (VAL-2).",
    "parent: the second item of a reply (specs/24-threads.md, THR-1).",
];

fn inputs<const N: usize>(cases: [(&str, Fields); N]) -> Vec<Value> {
    let input = |(name, fields): (&str, Fields)| json!({ "name": name, "hex": fields.annotated() });
    cases.map(input).into()
}

/// VAL-1, VAL-2, THR-1, THR-2.
#[test]
fn value_vectors_hold() {
    let subject = SubjectId::of_name("profile");
    let draft = ValueDraft {
        topic: topic(),
        subject,
        message_author: None,
        key: "name".to_owned(),
        bytes: Some("one".into()),
    };
    let items = draft.into_items(&secret(1)).unwrap();
    let label = || {
        Fields::default()
            .field("form", [0])
            .field("subject", subject.as_bytes())
            .field("the message's author", [0])
            .field("slot", Label::parse(&items[0]).unwrap().slot.as_bytes())
            .field("is set", [1])
    };
    let content = || {
        Fields::default()
            .field("form", [0])
            .field("key", b"\x04name")
            .field("bytes", b"\x03one")
    };
    let author = [&[1], secret(2).node_id().as_bytes().as_slice()].concat();
    let thread = Thread(EntryHash::from_bytes([0xaa; 32]));
    let pointer = thread.pointer(Seq::FIRST, Timestamp::from_millis(2));
    let slot = [2_u64.to_be_bytes(), 1_u64.to_be_bytes()].concat();
    let parent = Fields::default()
        .field("prefix", b"\xffreply")
        .field("parent", [0xaa; 32]);
    let parents = inputs([
        ("a parent", parent.clone()),
        ("a short hash", parent.clone().with("parent", [0xaa; 31])),
        ("trailing bytes", parent.field("more", [0])),
    ]);
    let labels = inputs([
        ("of a name", label()),
        ("of a message", label().with("the message's author", author)),
        ("one that clears", label().with("is set", [0])),
        ("an unknown form", label().with("form", [1])),
        ("neither set nor cleared", label().with("is set", [2])),
        ("trailing bytes", label().field("more", [0])),
        (
            "a pointer at a reply",
            label().with("subject", [0x55; 32]).with("slot", slot),
        ),
    ]);
    let contents = inputs([
        ("a value", content()),
        ("an empty value", content().with("bytes", [0])),
        ("an unknown form", content().with("form", [1])),
        ("a key that is not UTF-8", content().with("key", [1, 0xff])),
        ("trailing bytes", content().field("more", [0])),
    ]);
    assert_eq!(unannotated(&labels[0]["hex"]), items[0]);
    assert_eq!(unannotated(&contents[0]["hex"]), items[1]);
    assert_eq!(unannotated(&labels[6]["hex"]), pointer[0]);
    assert_eq!(unannotated(&parents[0]["hex"]), thread.item());
    let mut file = File::open("value.json", ABOUT);
    file.list("label", labels, &judge_label);
    file.list("content", contents, &judge_content);
    file.list("parent", parents, &judge_parent);
    file.close();
}

fn judge_parent(vector: &mut Value) {
    match Thread::parse(&unannotated(&vector["hex"])) {
        Some(thread) => vector["yay"] = json!(thread.0),
        None => vector["nay"] = json!("it names no parent"),
    }
}

fn judge_label(vector: &mut Value) {
    match Label::parse(&unannotated(&vector["hex"])) {
        Ok(label) => vector["yay"] = json!(label),
        Err(malformed) => vector["nay"] = json!(malformed.to_string()),
    }
}

fn judge_content(vector: &mut Value) {
    match ValueContent::parse(&unannotated(&vector["hex"])) {
        Ok(content) => vector["yay"] = json!(content),
        Err(malformed) => vector["nay"] = json!(malformed.to_string()),
    }
}
