//! What was released keeps working: lines are added to the lists in `tests/released`, and never changed or removed.

use serde_json::Value;

use super::{get, start};

/// Whether `schema` describes the field that `names` lead to, through lists and optional values.
fn has_field(document: &Value, schema: &Value, names: &[&str]) -> bool {
    let Some((name, rest)) = names.split_first() else { return true };
    let referred = schema["$ref"].as_str().and_then(|to| document.pointer(to.trim_start_matches('#')));
    let alternatives = ["anyOf", "oneOf", "allOf"].iter().filter_map(|key| schema[key].as_array()).flatten();
    schema["properties"].get(name).is_some_and(|field| has_field(document, field, rest))
        || alternatives
            .chain(referred)
            .chain(schema.get("items"))
            .any(|inner| has_field(document, inner, names))
}

#[tokio::test]
async fn every_released_route_has_its_fields() {
    let (_, text) = get(format!("{}/openapi.json", start().await)).await;
    let document: Value = serde_json::from_str(&text).unwrap();
    let is_described = |line: &str| {
        let names: Vec<_> = line.split('.').collect();
        let answer = &document["paths"][names[0]]["get"]["responses"]["200"]["content"]["application/json"];
        has_field(&document, &answer["schema"], &names[1..])
    };
    for line in include_str!("../released/fields.txt").lines() {
        assert!(is_described(line) && !is_described(&format!("{line}_other")), "{line}");
    }
}

#[tokio::test]
async fn every_released_route_has_its_method_and_parameters() {
    let (_, text) = get(format!("{}/openapi.json", start().await)).await;
    let document: Value = serde_json::from_str(&text).unwrap();
    for line in include_str!("../released/routes.txt").lines() {
        let words: Vec<_> = line.split(' ').collect();
        let operation = &document["paths"][words[1]][words[0].to_lowercase()];
        let parameters = operation["parameters"].as_array().map_or(&[][..], Vec::as_slice);
        let is_taken = |name: &&str| parameters.iter().any(|parameter| parameter["name"] == *name);
        assert!(operation.is_object() && words[2..].iter().all(is_taken), "{line}");
    }
}

/// The tests of `events` hold these schemas against the code.
#[test]
fn every_released_event_has_its_fields() {
    for line in include_str!("../released/events.txt").lines() {
        let (kind, fields) = line.split_once(' ').unwrap();
        let file = format!("{}/../../deploy/events/{kind}.json", env!("CARGO_MANIFEST_DIR"));
        let schema: Value = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
        for field in fields.split(' ') {
            assert!(has_field(&schema, &schema, &field.split('.').collect::<Vec<_>>()), "{kind}: {field}");
        }
    }
}

#[tokio::test]
async fn every_released_metric_has_its_type() {
    let (_, text) = get(format!("{}/metrics", start().await)).await;
    let released = include_str!("../released/metrics.txt").lines();
    let missing: Vec<_> = released.filter(|line| !text.contains(&format!("# TYPE {line}\n"))).collect();
    assert!(missing.is_empty(), "{missing:?}");
}

#[tokio::test]
async fn the_first_routes_ignore_unknown_parameters() {
    let base = start().await;
    for path in ["/v1/status?", "/v1/duties?from_slot=1&to_slot=2&", "/v1/peers?", "/metrics?"] {
        let (plain, more) = (get(format!("{base}{path}")).await, get(format!("{base}{path}_=1&x")).await);
        assert_eq!((more.0, more.1), (200, plain.1), "{path}");
    }
}
