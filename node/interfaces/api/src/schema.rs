//! How published JSON Schemas are written. Generators of clients misread three forms that `schemars` makes,
//! so each is replaced by one that allows the same values.

use serde_json::{Map, Value, json};

/// Rewrites all the schemas in a document, which must hold what they refer to.
pub fn simplify_schemas(document: &mut Value) {
    let original = document.clone();
    simplify(document, &original);
}

fn simplify(value: &mut Value, document: &Value) {
    match value {
        Value::Object(schema) => {
            plain_enum(schema);
            plain_map(schema);
            plain_extension(schema, document);
            schema.values_mut().for_each(|inner| simplify(inner, document));
        }
        Value::Array(items) => items.iter_mut().for_each(|item| simplify(item, document)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// A `oneOf` of words becomes an `enum`, and their meanings a list in its description.
fn plain_enum(schema: &mut Map<String, Value>) {
    let Some(Value::Array(variants)) = schema.get("oneOf") else { return };
    let Some(words) = variants.iter().map(words_of).collect::<Option<Vec<_>>>() else { return };
    let meanings: String = variants.iter().filter_map(meaning_of).collect();
    let summary = schema.get("description").and_then(Value::as_str).unwrap_or_default();
    let description = format!("{summary}\n{meanings}");
    schema.remove("oneOf");
    schema.insert("type".into(), "string".into());
    schema.insert("enum".into(), words.concat().into());
    schema.insert("description".into(), description.trim().into());
}

/// Variants without a comment come together, as one `enum`.
fn words_of(variant: &Value) -> Option<Vec<Value>> {
    if variant["type"] != "string" {
        return None;
    }
    variant.get("const").map(|word| vec![word.clone()]).or_else(|| variant["enum"].as_array().cloned())
}

fn meaning_of(variant: &Value) -> Option<String> {
    let word = variant["const"].as_str()?;
    let meaning = variant["description"].as_str()?.replace('\n', " ");
    Some(format!("\n* `{word}`: {meaning}"))
}

/// Generators drop the entries of a map that has only `patternProperties`.
fn plain_map(schema: &mut Map<String, Value>) {
    let Some(Value::Object(patterns)) = schema.get("patternProperties") else { return };
    if patterns.len() != 1 || schema.contains_key("properties") {
        return;
    }
    let Some((pattern, values)) = patterns.clone().into_iter().next() else { return };
    schema.remove("patternProperties");
    schema.insert("propertyNames".into(), json!({ "pattern": pattern }));
    schema.insert("additionalProperties".into(), values);
}

/// Generators ignore the properties beside a `$ref`, such as the tag of a variant. So the properties of the
/// object that it names are copied in.
fn plain_extension(schema: &mut Map<String, Value>, document: &Value) {
    let named = schema.get("$ref").and_then(|name| document.pointer(name.as_str()?.strip_prefix('#')?));
    let Some(base) = named.filter(|base| base["properties"].is_object()) else { return };
    let Some(Value::Object(properties)) = schema.get_mut("properties") else { return };
    properties.extend(base["properties"].as_object().cloned().unwrap_or_default());
    if let Value::Array(required) = schema.entry("required").or_insert_with(|| json!([])) {
        required.extend(base["required"].as_array().cloned().unwrap_or_default());
    }
    schema.remove("$ref");
}
