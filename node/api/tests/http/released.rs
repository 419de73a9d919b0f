//! What was released keeps working: lines are added to the lists in `tests/released`, and never changed or
//! removed.

use std::collections::BTreeSet;
use std::sync::Arc;

use api::{Cause, Counters, Disk, NodeView, Status, Validator, ViewError};
use health::committee::{Committee, Committees, Health, State};
use journal::DutyRecord;
use serde_json::Value;
use types::{CommitteeId, OperatorId, Slot};

use super::{get, serve, start};

/// A schema and all that it stands for: references, alternatives, and the members of lists and maps.
fn forms<'a>(document: &'a Value, schema: &'a Value) -> Vec<&'a Value> {
    let referred = schema["$ref"].as_str().and_then(|to| document.pointer(to.trim_start_matches('#')));
    let alternatives = ["anyOf", "oneOf", "allOf"].iter().filter_map(|key| schema[key].as_array()).flatten();
    let members = ["items", "additionalProperties"].iter().filter_map(|key| schema.get(key));
    let numbered = schema["patternProperties"].as_object().into_iter().flat_map(|all| all.values());
    let inner = alternatives.chain(referred).chain(members).chain(numbered);
    inner.flat_map(|one| forms(document, one)).chain([schema]).collect()
}

/// Whether `schema` has the field `outer.inner:TYPE|TYPE:VALUE|VALUE`, with no other type and at least these
/// values. Types and values may be left out.
fn has_field(document: &Value, schema: &Value, field: &str) -> bool {
    let (mut parts, mut found) = (field.split(':'), forms(document, schema));
    for name in parts.next().unwrap().split('.') {
        let named = found.iter().filter_map(|one| one["properties"].get(name));
        found = named.flat_map(|one| forms(document, one)).collect();
    }
    let words = |key: &str| -> BTreeSet<&str> {
        let all = found.iter().map(|one| &one[key]);
        all.flat_map(|one| one.as_array().into_iter().flatten().chain([one]))
            .filter_map(Value::as_str)
            .collect()
    };
    let mut listed = parts.map(|part| part.split_terminator('|').collect::<BTreeSet<_>>());
    !found.is_empty()
        && listed.next().is_none_or(|types| types == words("type"))
        && listed.next().is_none_or(|values| values.is_subset(&(&words("enum") | &words("const"))))
}

#[tokio::test]
async fn every_released_route_has_its_fields() {
    let (_, text) = get(format!("{}/openapi.json", start().await)).await;
    let document: Value = serde_json::from_str(&text).unwrap();
    let is_described = |line: &str| {
        let (route, field) = line.split_once('.').unwrap();
        document["paths"][route].as_object().unwrap().values().all(|operation| {
            has_field(
                &document,
                &operation["responses"]["200"]["content"]["application/json"]["schema"],
                field,
            )
        })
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
            assert!(has_field(&schema, &schema, field), "{kind}: {field}");
        }
    }
}

/// The names of a metric's labels in a scrape, without that of a histogram's buckets.
fn labels<'a>(scrape: &'a str, name: &str) -> BTreeSet<&'a str> {
    let rows = scrape.lines().filter_map(|line| line.strip_prefix(name)?.split_once('{'));
    let own = rows.filter(|(ending, _)| ["", "_total", "_sum"].contains(ending));
    own.flat_map(|(_, pairs)| pairs.split("\",")).filter_map(|pair| Some(pair.split_once('=')?.0)).collect()
}

/// Has the series that a node only has while something is wrong: two committees lack the same operator.
struct Ailing;

impl NodeView for Ailing {
    async fn status(&self) -> Status {
        let disk = Disk { free_bytes: Some(1), total_bytes: Some(2), ..Disk::default() };
        Status { causes: vec![Cause::default()], disks: vec![disk], ..Status::default() }
    }

    fn validators(&self) -> Vec<Validator> {
        Vec::new()
    }

    fn duties(&self, _: Slot) -> Result<Vec<DutyRecord>, ViewError> {
        Ok(Vec::new())
    }

    fn committees(&self) -> Arc<Committees> {
        let silent = [3, 4].map(|id| (OperatorId(id), Slot(1)));
        let dead = |number| Committee {
            id: CommitteeId([number; 32]),
            operators: [1, 2, 3, 4].map(OperatorId).to_vec(),
            owners: Vec::new(),
            validators: 1,
            is_acknowledged: false,
            health: Health {
                state: State::NoQuorum,
                silent: silent.into(),
                spare: Some(-1),
                ..Health::default()
            },
        };
        Arc::new(Committees::new([dead(1), dead(2)], false))
    }

    async fn counters(&self) -> Counters {
        Counters { parted: [("no_gossip", 1)].into(), ..Counters::default() }
    }
}

#[tokio::test]
async fn every_released_metric_has_its_type_and_labels() {
    let scrape = async |base: String| get(format!("{base}/metrics")).await.1;
    let text = scrape(start().await).await + &scrape(serve(Ailing).await).await;
    let released = include_str!("../released/metrics.txt").lines();
    let is_there = |line: &str| {
        let words: Vec<_> = line.split(' ').collect();
        text.contains(&format!("# TYPE {} {}\n", words[0], words[1]))
            && words[2..].iter().all(|label| labels(&text, words[0]).contains(label))
    };
    let missing: Vec<_> = released.filter(|line| !is_there(line)).collect();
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
