//! Rewrites derived schemas into equivalent ones that client generators understand.

use serde_json::{Map, Value, json};

pub(super) fn adapt(schemas: &mut Value) {
    bound_tuples(schemas);
    name_variants(schemas, "Coverage", "Coverage");
    name_variants(schemas, "SpaceMessage", "SpaceEvent");

    // A message is an envelope intersected with a union of events, which few languages can express.
    // Also list the combinations.
    let envelope = schemas["Message"]["allOf"][1].clone();
    let mut messages = Vec::new();
    for tag in name_variants(schemas, "Told", "Event") {
        let name = format!("{tag}Message");
        schemas[&name] = json!({ "allOf": [reference(&format!("{tag}Event")), envelope] });
        messages.push(reference(&name));
    }
    schemas["Message"]["oneOf"] = messages.into();
    inline_fields(schemas, "Completion");
}

/// Copies the fields of a flattened schema into the objects that have it. As intersections, those
/// objects would change their shape in generated clients.
fn inline_fields(schemas: &mut Value, name: &str) {
    let fields = schemas[name].clone();
    let reference = reference(name);
    let schemas = schemas.as_object_mut().expect("schemas have names");
    for schema in schemas.values_mut() {
        let Some([first, own @ ..]) = schema["allOf"].as_array().map(Vec::as_slice) else {
            continue;
        };
        if *first != reference {
            continue;
        }
        let mut properties = Map::new();
        let mut required = Vec::new();
        for part in own.iter().chain([&fields]) {
            properties.extend(part["properties"].as_object().cloned().unwrap_or_default());
            required.extend(part["required"].as_array().cloned().unwrap_or_default());
        }
        let mut object =
            json!({ "type": "object", "properties": properties, "required": required });
        if let Some(description) = schema.get("description") {
            object["description"] = description.clone();
        }
        *schema = object;
    }
}

/// Replaces `items: false` by a length, because openapi-python-client rejects boolean schemas.
fn bound_tuples(schema: &mut Value) {
    let length = schema
        .get("prefixItems")
        .and_then(Value::as_array)
        .map(Vec::len);
    match schema {
        Value::Object(fields) => {
            if let Some(length) = length {
                fields.remove("items");
                fields.insert("minItems".to_owned(), length.into());
                fields.insert("maxItems".to_owned(), length.into());
            }
            fields.values_mut().for_each(bound_tuples);
        }
        Value::Array(items) => items.iter_mut().for_each(bound_tuples),
        _ => {}
    }
}

/// Moves a union's object variants into schemas named `{Tag}{suffix}`, and returns the tags.
fn name_variants(schemas: &mut Value, union: &str, suffix: &str) -> Vec<String> {
    let mut variants = schemas[union]["oneOf"].take();
    let mut tags = Vec::new();
    for variant in variants.as_array_mut().expect("the schema is a union") {
        if let Some(tag) = tag(variant) {
            let name = format!("{tag}{suffix}");
            schemas[&name] = std::mem::replace(variant, reference(&name));
            tags.push(tag);
        }
    }
    schemas[union]["oneOf"] = variants;
    tags
}

/// A variant's `type`, or else its only key, in upper camel case.
fn tag(variant: &Value) -> Option<String> {
    let parts = variant.get("allOf").and_then(Value::as_array);
    let object = parts.and_then(|parts| parts.last()).unwrap_or(variant);
    let tag = object
        .pointer("/properties/type/enum/0")
        .or(object.pointer("/required/0"))?;
    let capitalise = |word: &str| word[..1].to_uppercase() + &word[1..];
    Some(tag.as_str()?.split('_').map(capitalise).collect())
}

fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}
