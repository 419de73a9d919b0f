//! Nodes and gateways that refuse the usual question for validators.

use crate::support::*;
use axum::http::Method;
use beacon::BeaconNodes;
use std::sync::Arc;
use types::PublicKeyBytes;

fn keys() -> Vec<PublicKeyBytes> {
    (0..200).map(|byte| PublicKeyBytes([byte; 48])).collect()
}

/// Knows every key that it is asked for, unless `refusal` gives a status for the method and the number of
/// keys.
fn gateway(refusal: impl Fn(&Method, usize) -> Option<u16> + Send + Sync + 'static) -> Answer {
    Answer::By(Arc::new(move |seen| {
        let ids: Vec<String> = match seen.query.strip_prefix("id=") {
            Some(ids) => ids.split(',').map(str::to_owned).collect(),
            None => {
                let body: serde_json::Value = serde_json::from_slice(&seen.body).unwrap();
                serde_json::from_value(body["ids"].clone()).unwrap()
            }
        };
        if let Some(status) = refusal(&seen.method, ids.len()) {
            return Answer::Json(status, "{}".into());
        }
        let known = |id: &String| {
            let validator = serde_json::json!({ "pubkey": id, "activation_epoch": "0", "exit_epoch": "9" });
            serde_json::json!({ "index": "1", "status": "active_ongoing", "validator": validator })
        };
        Answer::Json(
            200,
            serde_json::json!({ "data": ids.iter().map(known).collect::<Vec<_>>() }).to_string(),
        )
    }))
}

async fn behind(gateway: Answer) -> (FakeNode, BeaconNodes) {
    let node = FakeNode::start().await;
    node.on(PATH_VALIDATORS, gateway);
    let nodes = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap().0;
    (node, nodes)
}

/// Asks for all keys, and says how many POSTs and GETs that took.
async fn requests(node: &FakeNode, nodes: &BeaconNodes) -> (usize, usize) {
    let before = node.seen(PATH_VALIDATORS).len();
    let found: Vec<_> = nodes.validators(&keys()).await.unwrap().iter().map(|one| one.public_key).collect();
    assert_eq!(found, keys());
    let seen = node.seen(PATH_VALIDATORS).split_off(before);
    assert!(seen.iter().all(|seen| seen.query.len() < 4_000));
    let posts = seen.iter().filter(|seen| seen.method == Method::POST).count();
    (posts, seen.len() - posts)
}

#[tokio::test]
async fn a_refused_post_is_followed_by_gets_and_not_tried_again() {
    for status in [400, 403, 404, 405, 413, 415, 501] {
        let (node, nodes) =
            behind(gateway(move |method, _| (method == Method::POST).then_some(status))).await;
        assert_eq!(requests(&node, &nodes).await.1, 7, "{status}");
        assert_eq!(requests(&node, &nodes).await, (0, 7), "{status}");
        assert!(nodes.status().is_ready());
    }
}

#[tokio::test]
async fn requests_that_are_too_large_are_halved() {
    let (node, nodes) = behind(gateway(|_, keys| (keys > 60).then_some(413))).await;
    assert_eq!(requests(&node, &nodes).await, (6, 0));
    assert_eq!(requests(&node, &nodes).await, (4, 0));
    let short = |method: &Method, keys: usize| {
        if method == Method::POST { Some(405) } else { (keys > 20).then_some(414) }
    };
    let (node, nodes) = behind(gateway(short)).await;
    assert_eq!(requests(&node, &nodes).await, (1, 15));
    assert_eq!(requests(&node, &nodes).await, (0, 14));
}

#[tokio::test]
async fn when_no_form_is_taken_that_is_an_error_and_all_are_tried_again() {
    let (node, nodes) = behind(gateway(|method, _| (method == Method::POST).then_some(405))).await;
    requests(&node, &nodes).await;
    node.on(PATH_VALIDATORS, gateway(|_, _| Some(403)));
    let error = nodes.validators(&keys()).await.unwrap_err().to_string();
    assert!(error.contains("HTTP 403") && !error.contains("within"), "{error}");
    node.on(PATH_VALIDATORS, gateway(|method, _| (method == Method::GET).then_some(405)));
    assert_eq!(requests(&node, &nodes).await, (1, 0));
}

#[tokio::test]
async fn a_node_that_is_behind_shows_a_validator_live_but_never_silent() {
    let node = FakeNode::start().await;
    node.on(PATH_SYNCING, report(4, 500, &[]));
    let body = r#"{"data":[{"index":"1","is_live":true},{"index":"2","is_live":false}]}"#;
    node.on("/eth/v1/validator/liveness/", Answer::ok(body));
    let nodes = probed(&[&node], 1).await;
    let answer = nodes.liveness(types::Epoch(1), &[1, 2].map(types::ValidatorIndex)).await;
    assert_eq!(answer.unwrap(), [(types::ValidatorIndex(1), true)]);
}
