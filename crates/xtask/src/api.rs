//! Checks that every type in a documented signature of `osier` can be named through `osier`.
//!
//! It reads rustdoc's JSON, which leaves out hidden items. cargo-check-external-types reads the same,
//! but does not follow a re-export into another crate, and most of our public types are re-exports.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use anyhow::{Context, Result};
use serde_json::Value;

use crate::{process::Cmd, report, workspace::Workspace};

/// `osier` and the crates that it re-exports from.
const CRATES: [&str; 9] = [
    "osier",
    "osier_bucket",
    "osier_core",
    "osier_policy",
    "osier_runtime",
    "osier_session",
    "osier_status",
    "osier_store",
    "osier_view",
];

/// The standard library, and the crates that an application depends on anyway.
const FOREIGN: [&str; 5] = ["alloc", "core", "std", "tokio", "futures_core"];

pub(crate) fn run(workspace: &Workspace) -> Result<()> {
    // The JSON format is unstable, but `rust-toolchain.toml` fixes the version. With the whole
    // workspace and its examples, the dependencies that clippy has checked are used again.
    Cmd::new("cargo doc --locked --no-deps --workspace --lib --examples")
        .env(
            "RUSTDOC",
            fs::canonicalize("crates/xtask/nightly-rustdoc.sh")?,
        )
        .env("RUSTDOCFLAGS", "-Z unstable-options --output-format json")
        .run()?;
    let mut crates = BTreeMap::new();
    for name in CRATES {
        let path = workspace.target.join(format!("doc/{name}.json"));
        let text = fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))?;
        crates.insert(name, serde_json::from_str(&text)?);
    }
    report::findings(&check(&crates)).inspect(|()| println!("api ok"))
}

/// The path at which an item is defined, such as `osier_core::id::NodeId`.
type Path = String;

fn check(crates: &BTreeMap<&str, Value>) -> Vec<String> {
    let library = &crates["osier"];
    let mut exported = BTreeSet::new();
    let root = item(library, &library["root"]);
    for id in list(&root["inner"]["module"]["items"]) {
        let target = match &item(library, id)["inner"]["use"] {
            Value::Null => id,
            reexport => &reexport["id"],
        };
        exported.extend(path_of(library, target));
    }
    let mut findings = BTreeSet::new();
    for path in &exported {
        let Some(docs) = crates.get(crate_of(path)) else {
            continue;
        };
        let mut named = BTreeSet::new();
        for definition in defined_at(docs, path) {
            collect_item(docs, definition, &mut named);
        }
        for name in named.difference(&exported) {
            if !FOREIGN.contains(&crate_of(name)) {
                findings.insert(format!("{path} names {name}, which osier does not export"));
            }
        }
    }
    if exported.is_empty() {
        findings.insert("found no exports: has rustdoc's format changed?".to_owned());
    }
    findings.into_iter().collect()
}

/// Collects the types that an item names, with those of its fields, variants and methods.
fn collect_item(docs: &Value, definition: &Value, named: &mut BTreeSet<Path>) {
    let inner = &definition["inner"];
    let implementation = &inner["impl"];
    if !implementation["trait"].is_null() {
        // A trait's methods repeat its own signatures. What it adds are its associated types, such
        // as the error of `FromStr`.
        if implementation["blanket_impl"].is_null() {
            for id in list(&implementation["items"]) {
                collect_types(docs, &item(docs, id)["inner"]["assoc_type"], named);
            }
        }
        return;
    }
    collect_types(docs, inner, named);
    let mut members = Vec::new();
    collect_members(inner, &mut members);
    for id in members {
        collect_item(docs, item(docs, id), named);
    }
}

fn collect_members<'a>(value: &'a Value, members: &mut Vec<&'a Value>) {
    for (key, value) in value.as_object().into_iter().flatten() {
        if ["fields", "variants", "impls", "items", "tuple"].contains(&key.as_str()) {
            members.extend(list(value).iter().filter(|id| id.is_number()));
        }
        collect_members(value, members);
    }
}

fn collect_types(docs: &Value, value: &Value, named: &mut BTreeSet<Path>) {
    match value {
        Value::Object(fields) => {
            // A type or a trait, as opposed to an item that has an id of its own.
            if fields.contains_key("path")
                && let Some(id) = fields.get("id")
            {
                named.extend(path_of(docs, id));
            }
            for field in fields.values() {
                collect_types(docs, field, named);
            }
        }
        Value::Array(values) => {
            for value in values {
                collect_types(docs, value, named);
            }
        }
        _ => {}
    }
}

fn defined_at<'a>(docs: &'a Value, path: &'a str) -> impl Iterator<Item = &'a Value> {
    let items = docs["index"].as_object().into_iter().flatten();
    let items = items.map(|(_, item)| item);
    items.filter(move |item| path_of(docs, &item["id"]).is_some_and(|found| found == path))
}

fn item<'a>(docs: &'a Value, id: &Value) -> &'a Value {
    &docs["index"][id.to_string()]
}

fn path_of(docs: &Value, id: &Value) -> Option<Path> {
    let segments = docs["paths"][id.to_string()]["path"].as_array()?;
    let segments: Vec<&str> = segments.iter().filter_map(Value::as_str).collect();
    Some(segments.join("::"))
}

fn crate_of(path: &str) -> &str {
    path.split("::").next().unwrap_or(path)
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// `osier` re-exports the given ids. `Ticket` (1) has a method that returns `Secret` (2).
    fn findings(reexported: &[u32]) -> Vec<String> {
        let paths = json!({
            "1": { "path": ["osier_core", "Ticket"] },
            "2": { "path": ["osier_core", "Secret"] },
        });
        let mut index = json!({});
        let uses: Vec<u32> = reexported.iter().map(|id| 10 + id).collect();
        index["0"] = json!({ "inner": { "module": { "items": uses } } });
        for id in reexported {
            index[(10 + id).to_string()] = json!({ "inner": { "use": { "id": id } } });
        }
        let output = json!({ "resolved_path": { "path": "Secret", "id": 2 } });
        let core = json!({ "paths": paths, "index": {
            "1": { "id": 1, "inner": { "struct": { "impls": [3] } } },
            "3": { "id": 3, "inner": { "impl": { "items": [4] } } },
            "4": { "id": 4, "inner": { "function": { "sig": { "output": output } } } },
        } });
        let library = json!({ "root": 0, "paths": paths, "index": index });
        check(&[("osier", library), ("osier_core", core)].into())
    }

    #[test]
    fn a_method_of_a_reexported_type_may_name_only_exported_types() {
        let finding = "osier_core::Ticket names osier_core::Secret, which osier does not export";
        assert_eq!(findings(&[1]), [finding]);
        assert!(findings(&[1, 2]).is_empty());
    }
}
