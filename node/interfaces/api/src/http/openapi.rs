//! The OpenAPI 3.1 document, built from parameter and response JSON Schemas.

use std::collections::BTreeMap;

use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::{Value, json};

use crate::http::answer::{Answer, Refusal, json_response};
use crate::probes::is_probe;
use crate::schema::simplify_schemas;

pub(crate) struct Document {
    /// Operations by path and method.
    paths: BTreeMap<&'static str, BTreeMap<&'static str, Value>>,
    answers: SchemaGenerator,
}

impl Document {
    pub(crate) fn new() -> Self {
        let mut settings = SchemaSettings::draft2020_12().for_serialize();
        settings.definitions_path = "/components/schemas".into();
        Self { paths: BTreeMap::new(), answers: settings.into_generator() }
    }

    pub(crate) fn get<Q: JsonSchema, A: Answer>(&mut self, path: &'static str, summary: &str) {
        self.add::<A>(path, "get", summary, ("parameters", parameters(&params_schema::<Q>())));
    }

    pub(crate) fn post<Q: JsonSchema, A: Answer>(&mut self, path: &'static str, summary: &str) {
        let body = json!({ "required": true, "content": { "application/json": { "schema": params_schema::<Q>() } } });
        self.add::<A>(path, "post", summary, ("requestBody", body));
    }

    pub(crate) fn action<Q: JsonSchema, A: Answer>(&mut self, path: &'static str, summary: &str) {
        let operation =
            self.add::<A>(path, "post", summary, ("parameters", parameters(&params_schema::<Q>())));
        operation["security"] = json!([{ "token": [] }]);
    }

    fn add<A: Answer>(
        &mut self,
        path: &'static str,
        method: &'static str,
        summary: &str,
        (field, input): (&str, Value),
    ) -> &mut Value {
        let mut responses: BTreeMap<_, _> = A::responses(&mut self.answers).into_iter().collect();
        responses.insert("default", json_response::<Refusal>("An error", &mut self.answers));
        let id = format!("{method}{}", path.trim_start_matches("/v1").replace(['/', '-'], "_"));
        let mut operation =
            json!({ "operationId": id, "summary": summary, field: input, "responses": responses });
        if is_probe(path) {
            operation["security"] = json!([]);
        }
        self.paths.entry(path).or_default().entry(method).or_insert(operation)
    }

    pub(crate) fn paths(&self) -> Vec<&'static str> {
        self.paths.keys().copied().collect()
    }

    pub(crate) fn to_json(&self) -> Value {
        let mut answers = self.answers.clone();
        events::describe_data(&mut answers);
        let mut document = json!({
            "openapi": "3.1.0",
            "info": { "title": "Capstan", "version": env!("CARGO_PKG_VERSION") },
            "paths": self.paths,
            "security": [{}, { "token": [] }, { "login": [] }],
            "components": {
                "schemas": answers.definitions(),
                "securitySchemes": {
                    "token": {
                        "type": "http",
                        "scheme": "bearer",
                        "description": "The token of `api.token_file`. Reading needs it beyond loopback, or as `api.require_token` says.",
                    },
                    "login": {
                        "type": "http",
                        "scheme": "basic",
                        "description": "Any user, with the token as password. For reading only.",
                    },
                },
            },
        });
        simplify_schemas(&mut document);
        document.sort_all_objects();
        document
    }
}

/// The schema of a route's parameters, without references.
fn params_schema<Q: JsonSchema>() -> Schema {
    let limit = RecursiveTransform(|schema: &mut Schema| {
        if schema.get("format").is_some_and(|format| format == "uint64") {
            schema.ensure_object().entry("maximum").or_insert(u64::MAX.into());
        }
    });
    let mut settings = SchemaSettings::draft2020_12().with_transform(limit);
    (settings.inline_subschemas, settings.meta_schema) = (true, None);
    settings.into_generator().into_root_schema_for::<Q>()
}

/// Turns a schema's fields into query parameters.
fn parameters(fields: &Schema) -> Value {
    let required = fields.get("required").and_then(Value::as_array);
    let parameter = |(name, schema): (&String, &Value)| {
        let mut schema = schema.as_object().cloned().unwrap_or_default();
        let description = schema.remove("description").unwrap_or_else(|| "".into());
        // A query has no null: an optional parameter is left out.
        schema.retain(|_, value| !value.is_null());
        if let Some(only) = schema.get("type").and_then(|types| types.get(0)).cloned() {
            schema.insert("type".to_owned(), only);
        }
        if let Some(Value::Array(words)) = schema.get_mut("enum") {
            words.retain(|word| !word.is_null());
        }
        let is_required = required.is_some_and(|all| all.iter().any(|one| one == name));
        json!({ "name": name, "in": "query", "required": is_required, "description": description, "schema": schema })
    };
    let fields: BTreeMap<_, _> =
        fields.get("properties").and_then(Value::as_object).into_iter().flatten().collect();
    fields.into_iter().map(parameter).collect()
}
