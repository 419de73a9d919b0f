//! What programs rely on: the codes of errors, and the names and forms in the OpenAPI document.

use serde_json::{Value, json};

use super::{get, start};

async fn document() -> Value {
    get(format!("{}/openapi.json", start().await)).await.1.parse().unwrap()
}

/// Every object in `value`, at any depth.
fn objects(value: &Value) -> Vec<&Value> {
    match value {
        Value::Object(fields) => fields.values().flat_map(objects).chain([value]).collect(),
        Value::Array(items) => items.iter().flat_map(objects).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Vec::new(),
    }
}

#[tokio::test]
async fn an_error_has_a_code_and_says_whether_to_try_again() {
    let base = start().await;
    let client = reqwest::Client::new();
    let get = |path: &str| client.get(format!("{base}{path}"));
    for (request, code, is_retryable) in [
        (get("/v1/validators?limit=0"), "invalid_argument", false),
        (client.post(format!("{base}/v1/exporter/decideds")).body("{"), "invalid_argument", false),
        (get("/v1/nothing"), "unknown_route", false),
        (client.delete(format!("{base}/v1/status")), "method_not_allowed", false),
        (get("/v1/status").header("host", "other.example"), "foreign_host", false),
        (get("/v1/checkpoints"), "route_disabled", false),
        (client.post(format!("{base}/v1/events/test")), "route_disabled", false),
        (get(&format!("/v1/stakes?pubkeys={}", "01".repeat(48))), "beacon_node_unavailable", true),
    ] {
        let answer: Value = request.send().await.unwrap().json().await.unwrap();
        assert!(answer["code"] == code && answer["retryable"] == is_retryable, "not {code}: {answer}");
        assert!(answer["status"].is_string() && answer["error"].is_string(), "{answer}");
    }
}

/// Of two types with one name, `schemars` numbers the second that it meets. So a new type can take the name
/// of an old one, and change every generated client.
#[tokio::test]
async fn no_schema_takes_the_name_of_another() {
    let document = document().await;
    let schemas = document["components"]["schemas"].as_object().unwrap();
    let numbered: Vec<_> = schemas.keys().filter(|name| name.ends_with(char::is_numeric)).collect();
    assert_eq!(numbered, ["Offer2"], "give the new type another name with #[schemars(rename)]");
    for (name, field) in [("Inclusion", "block_root"), ("RoleInclusion", "role"), ("Offer2", "beacon_node")] {
        assert!(schemas[name]["properties"][field].is_object(), "{name} has no {field}");
    }
}

#[tokio::test]
async fn a_choice_of_words_is_a_plain_enum_that_keeps_their_meanings() {
    let document = document().await;
    for schema in objects(&document) {
        let variants = schema["oneOf"].as_array().into_iter().flatten();
        assert!(!variants.into_iter().any(|variant| variant["const"].is_string()), "{schema}");
        assert!(schema["patternProperties"].is_null(), "{schema}");
        assert!(schema["$ref"].is_null() || schema["properties"].is_null(), "{schema}");
    }
    let role = &document["components"]["schemas"]["DutyRole"];
    assert_eq!((&role["type"], &role["enum"][0]), (&json!("string"), &json!("attester")));
    assert!(role["description"].as_str().unwrap().contains("* `attester`: An attestation."), "{role}");
}

#[tokio::test]
async fn every_type_of_event_has_its_data_described() {
    let document = document().await;
    let forms = document["components"]["schemas"]["Event"]["anyOf"].as_array().unwrap();
    let resolve = |form: &Value| document.pointer(&form["$ref"].as_str().unwrap()[1..]).unwrap();
    let typed = forms.iter().map(resolve).filter(|form| form["properties"]["data"]["properties"].is_object());
    let types: Vec<_> = typed.map(|form| form["properties"]["type"]["const"].as_str().unwrap()).collect();
    assert_eq!(types, events::TYPES);
}
