//! A JSON Schema for each type of event, generated from the types that write it.

use std::collections::BTreeMap;

use schemars::generate::SchemaSettings;
use serde_json::{Value, json};

use crate::Event;
use crate::facts::Fact;

/// The schema (draft 2020-12) of a whole event, by type. Each stands alone, and allows fields that later
/// versions add.
#[must_use]
pub fn schemas() -> BTreeMap<&'static str, Value> {
    let settings =
        SchemaSettings::draft2020_12().for_serialize().with(|settings| settings.inline_subschemas = true);
    let mut generator = settings.into_generator();
    let envelope = generator.root_schema_for::<Event>().to_value();
    let described = Fact::describe(&mut generator).into_iter().map(|(kind, meaning, data)| {
        let mut schema = envelope.clone();
        schema["title"] = json!(kind);
        schema["description"] = json!(meaning);
        schema["properties"]["type"] = json!({ "const": kind });
        schema["properties"]["data"] = data.to_value();
        (kind, schema)
    });
    described.collect()
}
