//! The releases' commands, settings and API routes still exist.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{kept::lost, recording::Recording};
use crate::support::{
    node::{Folder, Node, arg},
    ok,
    release::Release,
};

pub(super) fn record(recording: &Recording) {
    let node = Node::start_of(&recording.release.program(), Folder::new());
    recording.write("completions.bash", &node.ok(&["completions", "bash"]));
    recording.write("openapi.json", &node.get("/openapi.json"));
    let printed = node.ok(&["--print-config"]);
    let mut settings: Vec<&str> = printed.lines().collect();
    settings.retain(|line| !line.starts_with("data_dir"));
    recording.write("config.toml", &settings.join("\n"));
}

#[test]
fn every_command_has_the_flags_that_it_had() {
    for release in Release::ALL {
        has_the_flags_of(&Recording::of(release));
    }
}

fn has_the_flags_of(recording: &Recording) {
    let folder = Folder::new();
    let script = recording.text("completions.bash");
    let script = with_hyphens(&script);
    let commands = commands(&script);
    assert!(commands.len() > 40, "{commands:?}");
    for (command, flags) in commands {
        let words = [&command[..], &["--help"]].concat();
        let help = ok(&folder.path(), &words);
        let is_flags = |c: char| c.is_ascii_alphanumeric() || c == '-';
        let told: BTreeSet<&str> = help.split(|c| !is_flags(c)).collect();
        let gone: Vec<_> = flags.iter().filter(|flag| !told.contains(*flag)).collect();
        assert!(gone.is_empty(), "osier {command:?} has no {gone:?}: {help}");
    }
}

/// The script spells the hyphen in a command's name like the gap between two commands, except in
/// the lines `PARENT,NAME)`.
fn with_hyphens(script: &str) -> String {
    let mut respelled = script.to_owned();
    for line in script.lines() {
        if let Some(case) = line.strip_suffix(')')
            && let Some((_, name)) = case.split_once(',')
            && name.contains('-')
        {
            respelled = respelled.replace(&name.replace('-', "__subcmd__"), name);
        }
    }
    respelled
}

/// Extracts each command and its long flags from a bash completion script.
fn commands(script: &str) -> Vec<(Vec<&str>, Vec<&str>)> {
    let mut found = Vec::new();
    let mut command = None;
    for line in script.lines().map(str::trim) {
        if let Some(case) = line.strip_suffix(')') {
            let mut words = case.split("__subcmd__");
            command = (words.next() == Some("osier")).then(|| words.collect::<Vec<_>>());
        } else if let Some(words) = line.strip_prefix("opts=")
            && let Some(command) = command.take()
            && !command.contains(&"help")
        {
            let words = words.trim_matches('"').split(' ');
            found.push((
                command,
                words.filter(|word| word.starts_with("--")).collect(),
            ));
        }
    }
    found
}

#[test]
fn every_released_setting_is_still_accepted() {
    for release in Release::ALL {
        takes_the_settings_of(&Recording::of(release));
    }
}

fn takes_the_settings_of(recording: &Recording) {
    let folder = Folder::new();
    let data = folder.path();
    let printed = recording.text("config.toml");
    let file = data.with_extension("toml");
    std::fs::write(&file, &printed).expect("the folder takes a file");
    let taken = ok(&data, &["--config", &arg(&file), "--print-config"]);
    let taken: BTreeSet<&str> = taken.lines().map(without_source).collect();
    let gone: Vec<_> = printed.lines().map(without_source).collect();
    let gone: Vec<_> = gone.iter().filter(|line| !taken.contains(*line)).collect();
    assert!(gone.is_empty(), "{gone:?} of {printed}");
}

/// A setting without the comment on where it comes from.
fn without_source(line: &str) -> &str {
    line.split(" # ").next().unwrap_or_default()
}

#[test]
fn the_local_api_keeps_the_released_operations() {
    for release in Release::ALL {
        has_the_api_of(&Recording::of(release));
    }
}

/// No path, parameter or field is gone, and none has become required.
fn has_the_api_of(recording: &Recording) {
    let mut before = recording.json("openapi.json");
    let now: Value = serde_json::from_str(&Node::start().get("/openapi.json")).expect("JSON");
    // The first release took raw bytes here too, but wrongly described them as a JSON array.
    let publish = &mut before["paths"]["/v1/topics/{t}/entries"]["post"]["requestBody"];
    let raw = &mut publish["content"]["application/octet-stream"]["schema"];
    if raw["type"] == "array" {
        *raw = serde_json::json!({ "type": "string", "format": "binary" });
    }
    let mut respelled = now.clone();
    respell(&mut respelled, &before, &now);
    let mut flat = before.clone();
    flatten(&mut flat);
    flatten(&mut respelled);
    assert_eq!(lost(&flat, &respelled), [] as [String; 0]);
    for (path, methods) in before["paths"].as_object().expect("paths") {
        for (method, operation) in methods.as_object().expect("operations") {
            let now = demanded(&now, &now["paths"][path][method]);
            let mut before = demanded(&before, operation);
            if path.ends_with("/nostr/mirror") {
                // The first release needed these too, but had no schema for the body.
                before.extend([r#""url""#, r#""direction""#].map(String::from));
            }
            let more: Vec<_> = now.difference(&before).collect();
            assert!(more.is_empty(), "{method} {path} demands {more:?}");
        }
    }
}

/// Parameters and fields without which a request is refused.
fn demanded(description: &Value, operation: &Value) -> BTreeSet<String> {
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let parameters = list(&operation["parameters"]).into_iter();
    let parameters = parameters.filter(|parameter| parameter["required"] == true);
    let schema = &operation["requestBody"]["content"]["application/json"]["schema"];
    let named = schema["$ref"].as_str().unwrap_or_default();
    let named = named.trim_start_matches('#');
    // The empty pointer would select the whole description.
    let fields = match description.pointer(named) {
        Some(schema) if !named.is_empty() => list(&schema["required"]),
        _ => Vec::new(),
    };
    let names = parameters
        .map(|parameter| parameter["name"].clone())
        .chain(fields);
    names.map(|name| name.to_string()).collect()
}

/// Merges the objects of each `allOf`, which is how shared fields are added to a schema.
fn flatten(schema: &mut Value) {
    match schema {
        Value::Object(fields) => fields.values_mut().for_each(flatten),
        Value::Array(items) => items.iter_mut().for_each(flatten),
        _ => {}
    }
    let parts = schema["allOf"].as_array().cloned().unwrap_or_default();
    if parts.is_empty() || parts.iter().any(|part| part["type"] != "object") {
        return;
    }
    let mut properties = serde_json::Map::new();
    let mut required = Vec::new();
    for part in parts {
        properties.extend(part["properties"].as_object().cloned().unwrap_or_default());
        required.extend(part["required"].as_array().cloned().unwrap_or_default());
    }
    *schema =
        serde_json::json!({ "type": "object", "properties": properties, "required": required });
}

/// Undoes two changes of notation: schemas that got a name, and tuples that state their length.
fn respell(schema: &mut Value, before: &Value, now: &Value) {
    if let Some(pointer) = schema["$ref"]
        .as_str()
        .and_then(|reference| reference.strip_prefix('#'))
        && before.pointer(pointer).is_none()
    {
        *schema = now.pointer(pointer).expect("a valid reference").clone();
    }
    if schema["prefixItems"]
        .as_array()
        .is_some_and(|items| schema["maxItems"] == items.len())
    {
        schema["items"] = false.into();
    }
    match schema {
        Value::Object(fields) => fields
            .values_mut()
            .for_each(|field| respell(field, before, now)),
        Value::Array(items) => items.iter_mut().for_each(|item| respell(item, before, now)),
        _ => {}
    }
}
