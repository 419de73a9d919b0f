//! What a refusal costs: no other item, no endless repetition, and nothing at all where it passes.

use crate::support::*;
use beacon::{BeaconNodes, SyncSubscription};
use std::sync::Arc;
use types::beacon::{SignedValidatorRegistration, ValidatorRegistration};
use types::{Address, Epoch, PublicKeyBytes, SignatureBytes, ValidatorIndex};

const REGISTER: &str = "/eth/v1/validator/register_validator";
const SEATS: &str = "/eth/v1/validator/sync_committee_subscriptions";

async fn connect(nodes: &[&FakeNode]) -> BeaconNodes {
    let mut settings = settings(nodes);
    settings.budgets.common.hedge_delay = std::time::Duration::from_millis(1);
    BeaconNodes::connect(&settings, ANYTHING).await.unwrap().0
}

/// Each has its place for a timestamp.
pub fn registrations(count: u64) -> Vec<SignedValidatorRegistration> {
    let pubkey = PublicKeyBytes([6; 48]);
    let one =
        |timestamp| ValidatorRegistration { fee_recipient: Address::ZERO, gas_limit: 1, timestamp, pubkey };
    (0..count).map(|place| one(place).sign(SignatureBytes([7; 96]))).collect()
}

fn places(seen: &Seen) -> Vec<u64> {
    let items: Vec<SignedValidatorRegistration> = serde_json::from_slice(&seen.body).unwrap();
    items.iter().map(|item| item.message.timestamp).collect()
}

fn seats() -> [SyncSubscription; 1] {
    [SyncSubscription { validator_index: ValidatorIndex(1), seats: vec![2], until_epoch: Epoch(8) }]
}

#[tokio::test]
async fn an_item_that_spoils_its_batch_is_singled_out() {
    let node = FakeNode::start().await;
    let answer =
        |seen: &Seen| if places(seen).contains(&577) { refusal(400, "unknown") } else { Answer::ok("") };
    node.on(REGISTER, Answer::By(Arc::new(answer)));
    let refused = connect(&[&node]).await.register_validators(&registrations(600)).await.unwrap();
    assert_eq!(refused.iter().map(|item| item.index).collect::<Vec<_>>(), [577]);
    let taken = node.seen(REGISTER).iter().map(places).filter(|all| !all.contains(&577)).collect::<Vec<_>>();
    assert_eq!(taken.concat().len(), 599);
}

#[tokio::test]
async fn a_batch_that_is_too_large_for_a_gateway_goes_in_parts() {
    let node = FakeNode::start().await;
    let answer = |seen: &Seen| if places(seen).len() > 100 { refusal(413, "") } else { Answer::ok("") };
    node.on(REGISTER, Answer::By(Arc::new(answer)));
    assert_eq!(connect(&[&node]).await.register_validators(&registrations(500)).await, Ok(Vec::new()));
}

#[tokio::test]
async fn a_node_that_refuses_everything_gets_a_bounded_number_of_parts() {
    let node = FakeNode::start().await;
    node.on(REGISTER, refusal(400, "wrong network"));
    let error = connect(&[&node]).await.register_validators(&registrations(500)).await.unwrap_err();
    assert!(error.is_final() && error.to_string().contains("wrong network"), "{error}");
    assert_eq!(node.seen(REGISTER).len(), 33);
}

#[tokio::test]
async fn a_node_without_a_relay_is_a_note_and_is_not_asked_again_at_once() {
    let node = FakeNode::start().await;
    node.on(REGISTER, refusal(400, "Could not register block builder: builder endpoint not configured"));
    let nodes = connect(&[&node]).await;
    for _ in 0..3 {
        assert!(nodes.register_validators(&registrations(8)).await.unwrap_err().is_without_relay());
    }
    assert_eq!(node.seen(REGISTER).len(), 1);
    let status = nodes.status();
    assert!(status.is_ready() && status.notes()[0].text.contains("no relay"), "{status:?}");
}

#[tokio::test]
async fn a_node_that_gets_a_relay_is_given_registrations_again() {
    let node = FakeNode::start().await;
    node.then(REGISTER, [refusal(500, "BuilderMissing"), Answer::ok("")]);
    let mut settings = settings(&[&node]);
    settings.budgets.keep_up = std::time::Duration::ZERO;
    let nodes = BeaconNodes::connect(&settings, ANYTHING).await.unwrap().0;
    nodes.register_validators(&registrations(1)).await.unwrap_err();
    assert_eq!(nodes.register_validators(&registrations(1)).await, Ok(Vec::new()));
}

#[tokio::test]
async fn a_failure_of_a_gateway_is_tried_again_twice() {
    let node = FakeNode::start().await;
    node.then(SEATS, [refusal(502, ""), refusal(429, ""), Answer::ok(""), refusal(504, "")]);
    let nodes = connect(&[&node]).await;
    nodes.subscribe_sync_committees(&seats()).await.unwrap();
    assert!(!nodes.subscribe_sync_committees(&seats()).await.unwrap_err().is_refused());
    assert_eq!(node.seen(SEATS).len(), 6);
}

#[tokio::test]
async fn a_lasting_refusal_is_no_reason_to_tell_everything_again() {
    let node = FakeNode::start().await;
    node.on(SEATS, refusal(400, "Validator at index 0 is not active or exiting"));
    let nodes = connect(&[&node]).await;
    nodes.uninformed().wait_for(|count| *count == 1).await.unwrap();
    assert!(nodes.subscribe_sync_committees(&seats()).await.unwrap_err().is_final());
    assert_eq!(*nodes.uninformed().borrow(), 1);
}

#[tokio::test]
async fn a_node_that_syncs_is_told_again_when_it_has_caught_up_and_not_before() {
    let node = FakeNode::start().await;
    node.on(PATH_SYNCING, report(1, 900, &["is_syncing"]));
    node.on(SEATS, refusal(503, "syncing"));
    let nodes = probed(&[&node], 1).await;
    nodes.uninformed().wait_for(|count| *count == 1).await.unwrap();
    nodes.subscribe_sync_committees(&seats()).await.unwrap_err();
    next_report(&node).await;
    assert_eq!(*nodes.uninformed().borrow(), 1);
    node.on(PATH_SYNCING, report(901, 0, &[]));
    nodes.uninformed().wait_for(|count| *count == 2).await.unwrap();
}

#[tokio::test]
async fn a_node_whose_version_is_hidden_is_used() {
    let node = FakeNode::start().await;
    node.on(PATH_VERSION, refusal(403, ""));
    assert!(connect(&[&node]).await.status().is_ready());
}

#[tokio::test]
async fn a_node_that_is_known_to_be_down_gets_one_attempt_while_another_is_there() {
    let (there, down) = (FakeNode::start().await, FakeNode::start().await);
    let nodes = connect(&[&there, &down]).await;
    for (node, path) in [(&there, SEATS), (&down, SEATS), (&down, PATH_SYNCING)] {
        node.on(path, refusal(502, ""));
    }
    // A failed call has it probed.
    down.on(PATH_FINALITY, refusal(502, ""));
    nodes.justified().await.unwrap();
    until("it is missed", async || nodes.status().nodes.iter().any(|node| node.syncing.is_none())).await;
    nodes.subscribe_sync_committees(&seats()).await.unwrap_err();
    assert_eq!((there.seen(SEATS).len(), down.seen(SEATS).len()), (3, 1));
}

#[tokio::test]
async fn a_node_without_a_relay_hides_no_failure_of_one_that_is_at_work() {
    for (flags, is_without) in [(&[][..], false), (&["is_syncing"][..], true)] {
        let (without, with) = (FakeNode::start().await, FakeNode::start().await);
        without.on(REGISTER, refusal(500, "BuilderMissing"));
        with.on(REGISTER, refusal(503, "service unavailable"));
        with.on(PATH_SYNCING, report(1, 900, flags));
        let error =
            connect(&[&without, &with]).await.register_validators(&registrations(1)).await.unwrap_err();
        assert_eq!(error.is_without_relay(), is_without, "{error}");
    }
}

#[tokio::test]
async fn relays_that_do_not_answer_are_not_taken_for_none() {
    for words in ["no relay responded", "no builder took it", "relay: registrations are disabled"] {
        let node = FakeNode::start().await;
        node.on(REGISTER, refusal(500, words));
        let error = connect(&[&node]).await.register_validators(&registrations(1)).await.unwrap_err();
        assert!(!error.is_without_relay(), "{error}");
    }
}

#[tokio::test]
async fn a_part_that_met_a_passing_failure_is_told_again() {
    for first in [Answer::ok(""), refusal(400, "unknown")] {
        let node = FakeNode::start().await;
        let answer = move |seen: &Seen| {
            let items: Vec<serde_json::Value> = serde_json::from_slice(&seen.body).unwrap();
            match items.as_slice() {
                [one] if one["validator_index"] == "1" => first.clone(),
                [_] => refusal(429, ""),
                _ => refusal(413, ""),
            }
        };
        node.on(SEATS, Answer::By(Arc::new(answer)));
        let nodes = connect(&[&node]).await;
        nodes.uninformed().wait_for(|count| *count == 1).await.unwrap();
        let [one] = seats();
        let both = [one.clone(), SyncSubscription { validator_index: ValidatorIndex(2), ..one }];
        assert!(!nodes.subscribe_sync_committees(&both).await.is_err_and(|error| error.is_final()));
        assert_eq!(*nodes.uninformed().borrow(), 2);
    }
}
