//! Finds what a newer JSON document has lost.

use serde_json::Value;

/// Prose, and values that change with every version.
const FREE: &[&str] = &[
    "description",
    "summary",
    "example",
    "info",
    "version",
    "why",
];

/// Lists the fields, items and values of `before` that `now` lacks. Lists are compared as sets.
pub(super) fn lost(before: &Value, now: &Value) -> Vec<String> {
    let mut found = Vec::new();
    compare(before, now, "", &mut found);
    found
}

fn compare(before: &Value, now: &Value, at: &str, found: &mut Vec<String>) {
    match (before, now) {
        (Value::Object(before), Value::Object(now)) => {
            let bound = |name: &&String| !FREE.contains(&name.as_str());
            for name in before.keys().filter(bound) {
                let at = format!("{at}/{name}");
                // A status has a `text` for end users, and its former sentence in `details`.
                let details = now.get("details").filter(|_| name == "text");
                match now.get(name).map(|value| details.unwrap_or(value)) {
                    Some(now) => compare(&before[name], now, &at, found),
                    None => found.push(format!("{at} is gone")),
                }
            }
        }
        (Value::Array(before), Value::Array(now)) => {
            let is_kept = |item: &Value| now.iter().any(|other| lost(item, other).is_empty());
            let gone = before.iter().filter(|item| !is_kept(item));
            found.extend(gone.map(|item| format!("{at} has no {item} any more")));
        }
        _ if before != now => found.push(format!("{at} was {before} and is {now}")),
        _ => {}
    }
}

#[test]
fn additions_are_ignored_and_removals_are_reported() {
    let before = serde_json::json!({ "a": 1, "b": ["x", "y"], "why": "a text" });
    let more = serde_json::json!({ "a": 1, "b": ["z", "y", "x"], "c": {}, "why": "another" });
    assert_eq!(lost(&before, &more), [] as [String; 0]);
    let less = serde_json::json!({ "a": "1", "b": ["x"] });
    let told = [r#"/a was 1 and is "1""#, r#"/b has no "y" any more"#];
    assert_eq!(lost(&before, &less), told);
}
