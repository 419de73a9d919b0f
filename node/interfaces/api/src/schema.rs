//! How published JSON Schemas are written. Generators of clients misread three forms that `schemars` makes,
//! so each is replaced by one that allows the same values.

use schemars::Schema;
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use serde_json::{Map, Value, json};

/// Draft 2020-12, in the forms that generators of clients read.
#[must_use]
pub fn schema_settings() -> SchemaSettings {
    SchemaSettings::draft2020_12().with_transform(RecursiveTransform(simplify))
}

fn simplify(schema: &mut Schema) {
    if let Some(schema) = schema.as_object_mut() {
        plain_enum(schema);
        plain_map(schema);
        extension_as_all_of(schema);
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

/// Generators ignore the properties beside a `$ref`, such as the tag of a variant.
fn extension_as_all_of(schema: &mut Map<String, Value>) {
    if !schema.contains_key("properties") {
        return;
    }
    let Some(base) = schema.remove("$ref") else { return };
    let own = ["type", "properties", "required"].into_iter().filter_map(|key| schema.remove_entry(key));
    let own: Map<_, _> = own.collect();
    schema.insert("allOf".into(), json!([{ "$ref": base }, own]));
}
