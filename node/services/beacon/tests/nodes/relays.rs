//! Each node's relay is working, missing or failing, by what the node answers.

use crate::refusals::registrations;
use crate::support::*;
use beacon::{BeaconNodes, RelayState};
use std::sync::Arc;
use std::time::Duration;

/// Lodestar's words for mev-boost's, which are the same for a dead relay and for a validator that the relay
/// does not know.
const DEAD: &str = "registerValidator failed with status 502: no successful relay response";

async fn connect(nodes: &[&FakeNode]) -> BeaconNodes {
    BeaconNodes::connect(&settings(nodes), ANYTHING).await.unwrap().0
}

fn relay(nodes: &BeaconNodes, of: &FakeNode) -> RelayState {
    nodes.status().nodes.into_iter().find(|node| node.name.as_str() == of.url).unwrap().relay
}

fn is_failing(nodes: &BeaconNodes, of: &FakeNode) -> bool {
    matches!(relay(nodes, of), RelayState::Failing(_))
}

fn answers(node: &FakeNode, to_empty: Answer, to_others: Answer) {
    let answer = move |seen: &Seen| if seen.body == "[]" { to_empty.clone() } else { to_others.clone() };
    node.on(PATH_REGISTER, Answer::By(Arc::new(answer)));
}

async fn register(nodes: &BeaconNodes) {
    drop(nodes.register_validators(&registrations(1)).await);
}

#[tokio::test]
async fn a_working_relay_does_not_hide_the_failing_one_of_another_node() {
    let (good, bad) = (FakeNode::start().await, FakeNode::start().await);
    good.on(PATH_REGISTER, Answer::ok(""));
    bad.on(PATH_REGISTER, refusal(500, DEAD));
    let nodes = connect(&[&good, &bad]).await;
    nodes.register_validators(&registrations(1)).await.unwrap();
    assert_eq!(relay(&nodes, &good), RelayState::Working);
    until("it is failing", async || is_failing(&nodes, &bad)).await;
    let notes = nodes.status().notes();
    assert!(
        notes.len() == 1 && notes[0].text.contains(&bad.url) && notes[0].text.contains(DEAD),
        "{notes:?}"
    );
}

#[tokio::test]
async fn a_question_tells_of_a_relay_without_registrations() {
    for (answer, is_so) in [
        (refusal(500, DEAD), RelayState::Failing(format!("HTTP 500: {DEAD}"))),
        (refusal(400, DEAD), RelayState::Failing(format!("HTTP 400: {DEAD}"))),
        (refusal(403, "denied"), RelayState::Failing("HTTP 403: denied".into())),
        (refusal(500, "External builder not configured"), RelayState::None),
        (refusal(400, "Validator registration request is empty"), RelayState::Unknown),
        (refusal(503, "service unavailable"), RelayState::Unknown),
        (Answer::ok(""), RelayState::Working),
    ] {
        let node = FakeNode::start().await;
        node.on(PATH_REGISTER, answer);
        let nodes = connect(&[&node]).await;
        nodes.check_relays().await;
        assert_eq!(relay(&nodes, &node), is_so);
        assert!(nodes.status().is_ready());
    }
}

#[tokio::test]
async fn a_relay_that_is_watched_fails_and_heals_by_itself() {
    let node = FakeNode::start_as("lighthouse").await;
    node.set(|conditions| conditions.has_relay = true);
    node.on(PATH_REGISTER, refusal(502, DEAD));
    let _unwatched = probed(&[&node], 1).await;
    next_report(&node).await;
    assert!(node.seen(PATH_REGISTER).is_empty());
    let mut settings = beacon::Settings { watches_relays: true, ..settings(&[&node]) };
    settings.budgets.probe = Duration::from_millis(10);
    let nodes = BeaconNodes::connect(&settings, ANYTHING).await.unwrap().0;
    until("it is failing", async || is_failing(&nodes, &node)).await;
    node.on(PATH_REGISTER, Answer::ok(""));
    until("it has healed", async || relay(&nodes, &node) == RelayState::Working).await;
}

#[tokio::test]
async fn an_empty_list_that_is_taken_heals_nothing() {
    for client in ["teku", "lodestar"] {
        let node = FakeNode::start_as(client).await;
        node.set(|conditions| conditions.has_relay = true);
        answers(&node, Answer::ok(""), refusal(500, DEAD));
        let nodes = connect(&[&node]).await;
        nodes.check_relays().await;
        assert_eq!(relay(&nodes, &node) == RelayState::Working, client == "lodestar");
        register(&nodes).await;
        nodes.check_relays().await;
        assert!(is_failing(&nodes, &node), "{client}");
        node.on(PATH_REGISTER, Answer::ok(""));
        register(&nodes).await;
        assert_eq!(relay(&nodes, &node), RelayState::Working);
    }
}

#[tokio::test]
async fn a_validator_that_the_relay_does_not_know_is_no_failing_relay() {
    let node = FakeNode::start().await;
    let nodes = connect(&[&node]).await;
    node.on(PATH_REGISTER, refusal(500, "relay said 400: not a known validator: 0x06"));
    register(&nodes).await;
    assert_eq!(relay(&nodes, &node), RelayState::Working);
    // mev-boost does not pass those words on, but others were taken a moment ago.
    node.then(PATH_REGISTER, [Answer::ok(""), refusal(500, DEAD)]);
    register(&nodes).await;
    register(&nodes).await;
    assert_eq!(relay(&nodes, &node), RelayState::Working);
    nodes.check_relays().await;
    assert!(is_failing(&nodes, &node), "an empty list names no validator");
}

#[tokio::test]
async fn a_relay_that_refuses_empty_lists_alone_is_working() {
    let node = FakeNode::start().await;
    answers(&node, refusal(500, DEAD), Answer::ok(""));
    let nodes = connect(&[&node]).await;
    nodes.check_relays().await;
    register(&nodes).await;
    nodes.check_relays().await;
    assert_eq!(relay(&nodes, &node), RelayState::Working);
}

#[tokio::test]
async fn a_relay_that_has_taken_nothing_for_an_epoch_is_failing_until_nothing_tells_of_it() {
    let node = FakeNode::start().await;
    node.then(PATH_REGISTER, [Answer::ok(""), refusal(500, DEAD)]);
    let mut settings = settings(&[&node]);
    settings.budgets.keep_up = Duration::from_millis(100);
    let nodes = BeaconNodes::connect(&settings, ANYTHING).await.unwrap().0;
    until("it is failing", async || {
        register(&nodes).await;
        is_failing(&nodes, &node)
    })
    .await;
    until("it is not known", async || relay(&nodes, &node) == RelayState::Unknown).await;
}

#[tokio::test]
async fn from_gloas_on_no_relay_is_asked_for_or_missed() {
    let node = FakeNode::start().await;
    node.on(PATH_SPEC, changed(SPEC, "GLOAS_FORK_EPOCH", "1"));
    node.on(PATH_REGISTER, refusal(410, "gone"));
    let nodes = connect(&[&node]).await;
    nodes.check_relays().await;
    assert!(node.seen(PATH_REGISTER).is_empty());
    register(&nodes).await;
    assert_eq!(relay(&nodes, &node), RelayState::Unknown);
}

#[tokio::test]
async fn a_node_with_a_relay_that_is_down_is_not_taken_for_one_without() {
    let (without, with) = (FakeNode::start().await, FakeNode::start().await);
    without.on(PATH_REGISTER, refusal(500, "BuilderMissing"));
    with.on(PATH_REGISTER, Answer::ok(""));
    let nodes = probed(&[&without, &with], 1).await;
    nodes.register_validators(&registrations(1)).await.unwrap();
    with.set_down(true);
    until("it is missed", async || nodes.status().nodes.iter().any(|node| node.syncing.is_none())).await;
    let error = nodes.register_validators(&registrations(1)).await.unwrap_err();
    assert!(!error.is_without_relay(), "{error}");
    assert_eq!(relay(&nodes, &with), RelayState::Unknown);
}

#[tokio::test]
async fn a_timeout_is_blamed_on_the_relay_only_if_the_node_answers_other_requests() {
    let is_blamed = async |is_frozen: bool, is_empty: bool| {
        let node = FakeNode::start().await;
        let (mut settings, wait) = (settings(&[&node]), Duration::from_secs(3));
        (settings.budgets.common.total, settings.budgets.common.hedge_delay) = (wait, wait);
        let nodes = BeaconNodes::connect(&settings, ANYTHING).await.unwrap().0;
        node.on(PATH_REGISTER, Answer::Never);
        if is_frozen {
            node.on(PATH_SYNCING, Answer::Never);
        }
        if is_empty {
            nodes.check_relays().await;
        } else {
            register(&nodes).await;
        }
        is_failing(&nodes, &node)
    };
    let blamed = tokio::join!(
        is_blamed(true, true),
        is_blamed(true, false),
        is_blamed(false, true),
        is_blamed(false, false)
    );
    assert_eq!(blamed, (false, false, true, true));
}
