//! API responses for unit tests.

use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// Builds a response from the fields that a test cares about. The others get placeholders.
pub(crate) fn response<T: DeserializeOwned>(fields: &Value) -> T {
    serde_json::from_value(complete(fields)).unwrap()
}

fn complete(fields: &Value) -> Value {
    let mut all: Value = serde_json::from_str(PLACEHOLDERS).unwrap();
    if fields["type"] == "entry" {
        all["phase"] = json!("live");
        all["entry"] = complete(&json!({}));
    }
    for (key, value) in fields.as_object().unwrap() {
        all[key] = match (key.as_str(), value) {
            ("synced" | "entry", Value::Object(_)) => complete(value),
            ("providers" | "topics" | "spaces", Value::Array(list)) => {
                list.iter().map(complete).collect()
            }
            _ => value.clone(),
        };
    }
    all
}

const PLACEHOLDERS: &str = r#"{
    "id": "aa", "topic": "aa", "name": "lobby", "owner": "aa", "owned": false, "writing": "open",
    "may_write": true, "role": "peer", "rule": "storage-first", "phase": "syncing", "entries": 1,
    "authors": 1, "holes": 0, "state_hash": "aa", "coverage": "complete", "providers": [],
    "waiting": [], "camps": [], "position": "0", "own_seq": 0, "upto": 0,
    "provider": "aa", "session": "aa", "still_pending": 0, "dangling": 0,
    "convergence": { "kind": "unverified" }, "reason": { "kind": "timeout" },
    "trusted": true, "connected": true, "outcome": "unasked", "detail": "", "why": "",
    "received": 0, "hash": "aa", "author": "aa", "seq": 1, "deps": [], "time_ms": 0, "kind": 1,
    "items": [], "verdict": "pending", "control": "synced", "version": 1, "topics": []
}"#;
