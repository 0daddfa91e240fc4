//! Retractions: `retraction.json`.

use osier_core::Retraction;
use serde_json::{Value, json};

use super::support::{Fields, File, unannotated};

const ABOUT: &[&str] = &[
    "The item of a retraction entry (specs/14-retraction.md, RET-1). hex: its bytes, one line a",
    "field. yay: what it says; it is written again the same. nay: why it says nothing.",
];

/// RET-1.
#[test]
fn retraction_vectors_hold() {
    let valid = || {
        Fields::default()
            .field("form", [0])
            .field("target", [5; 32])
    };
    let cases = [
        ("a retraction", valid()),
        ("an unknown form", valid().with("form", [1])),
        ("an overlong form", valid().with("form", [0x80, 0])),
        ("a short hash", valid().with("target", [5; 31])),
        ("trailing bytes", valid().field("more", [0])),
        ("nothing", Fields::default()),
    ];
    let inputs = cases.map(|(name, fields)| json!({ "name": name, "hex": fields.annotated() }));
    let mut file = File::open("retraction.json", ABOUT);
    file.list("retraction", inputs.into(), &judge);
    file.close();
}

fn judge(vector: &mut Value) {
    let bytes = unannotated(&vector["hex"]);
    match Retraction::parse(&bytes) {
        Ok(record) => {
            assert_eq!(record.to_bytes(), bytes, "comes back equal");
            vector["yay"] = json!({ "target": record.target().to_string() });
        }
        Err(malformed) => vector["nay"] = json!(malformed.to_string()),
    }
}
