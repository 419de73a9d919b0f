//! A JSON Schema for each type of event, generated from the types that write it.

use std::collections::BTreeMap;

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator};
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
        let mut schema = of_type(&envelope, kind, meaning, data);
        schema["title"] = json!(kind);
        (kind, schema)
    });
    described.collect()
}

/// If `generator` has met [`Event`], makes that the choice of one schema for each type, such as
/// `DutyMissedEvent`. `OtherEvent` comes last, so that a generated client survives an event that it does not
/// know.
pub fn describe_data(generator: &mut SchemaGenerator) {
    let name = Event::schema_name().into_owned();
    let Some(envelope) = generator.definitions().get(&name).cloned() else { return };
    let mut forms = Vec::new();
    for (kind, meaning, data) in Fact::describe(generator) {
        forms.push((type_name(kind), of_type(&envelope, kind, meaning, data)));
    }
    let mut other = envelope.clone();
    other["description"] =
        json!("An event of a later release's type, or one that an earlier release stored with other data.");
    other["properties"]["data"] = json!({ "type": "object" });
    forms.push(("OtherEvent".to_owned(), other));

    let path = generator.settings().definitions_path.trim_matches(['#', '/']);
    let choice: Vec<_> =
        forms.iter().map(|(name, _)| json!({ "$ref": format!("#/{path}/{name}") })).collect();
    generator.definitions_mut().extend(forms);
    generator
        .definitions_mut()
        .insert(name, json!({ "description": envelope["description"], "anyOf": choice }));
}

fn of_type(envelope: &Value, kind: &str, meaning: &str, data: Schema) -> Value {
    let mut schema = envelope.clone();
    schema["description"] = json!(meaning);
    schema["properties"]["type"] = json!({ "const": kind });
    schema["properties"]["data"] = data.to_value();
    schema
}

/// Turns `cluster.runway_low` into `ClusterRunwayLowEvent`.
fn type_name(kind: &str) -> String {
    let words = kind.split(['.', '_']).filter_map(|word| word.split_at_checked(1));
    words.map(|(first, rest)| first.to_uppercase() + rest).collect::<String>() + "Event"
}
