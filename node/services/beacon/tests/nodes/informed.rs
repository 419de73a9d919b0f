//! A node that may have forgotten or missed what it was told is told again, and not without end.

use crate::support::*;
use beacon::{BeaconNodes, SyncSubscription};
use std::time::Duration;
use types::beacon::gloas::preferences::{ProposerPreferences, SignedProposerPreferences};
use types::{Address, Epoch, Root, SignatureBytes, Slot, ValidatorIndex};

const PATH_PREFERENCES: &str = "/eth/v1/validator/proposer_preferences";
const ALL: [(ValidatorIndex, Address); 2] =
    [(ValidatorIndex(7), Address::repeat_byte(0xab)), (ValidatorIndex(8), Address::repeat_byte(0xcd))];

async fn taking() -> FakeNode {
    let node = FakeNode::start().await;
    for path in [PATH_PREPARE, PATH_PREFERENCES, PATH_SYNC_SUBSCRIPTIONS] {
        node.on(path, Answer::ok(""));
    }
    node
}

/// The nodes, when each was counted as new; `probe` stands for a slot.
async fn connect(all: &[&FakeNode], probe: Duration) -> BeaconNodes {
    let mut settings = settings(all);
    (settings.budgets.probe, settings.budgets.keep_up) = (probe, HOUR);
    let nodes = BeaconNodes::connect(&settings, ANYTHING).await.unwrap().0;
    nodes.uninformed().wait_for(|count| *count == u64::try_from(all.len()).unwrap()).await.unwrap();
    nodes
}

const HOUR: Duration = Duration::from_secs(3_600);
const MOMENT: Duration = Duration::from_millis(10);

fn count(nodes: &BeaconNodes) -> u64 {
    *nodes.uninformed().borrow()
}

fn refused(nodes: &BeaconNodes, by: &FakeNode) -> Option<String> {
    nodes.status().nodes.into_iter().find(|node| node.name.as_str() == by.url).unwrap().fee_recipients_refused
}

fn preferences<const N: usize>() -> [SignedProposerPreferences; N] {
    let wish = ProposerPreferences {
        dependent_root: Root::ZERO,
        proposal_slot: Slot(30),
        validator_index: ValidatorIndex(7),
        fee_recipient: Address::repeat_byte(0xab),
        target_gas_limit: 60_000_000,
    };
    [wish.sign(SignatureBytes([7; 96])); N]
}

fn item_refusal(messages: &[&str]) -> Answer {
    let item = |(index, message)| serde_json::json!({ "index": index, "message": message });
    let failures: Vec<_> = messages.iter().enumerate().map(item).collect();
    Answer::Json(400, serde_json::json!({ "message": "some failed", "failures": failures }).to_string())
}

#[tokio::test]
async fn a_node_whose_stream_reopens_is_told_at_once_and_one_that_flaps_once_in_a_slot() {
    let node = taking().await;
    let nodes = connect(&[&node], HOUR).await;
    nodes.prepare_proposers(&ALL).await.unwrap();
    let mut events = nodes.subscribe();
    node.wait_for(PATH_EVENTS, 1).await;
    node.send_event(&head_event(40, &Root::ZERO.to_string()));
    events.recv().await.unwrap();
    assert_eq!((node.seen(PATH_PREPARE).len(), count(&nodes)), (1, 1), "the first stream is no news");
    node.end_events();
    until("it is told", async || node.seen(PATH_PREPARE).len() == 2 && count(&nodes) == 2).await;
    for opened in 2..12 {
        node.end_events();
        node.wait_for(PATH_EVENTS, opened + 1).await;
    }
    let told = node.seen(PATH_PREPARE);
    assert_eq!((told.len(), count(&nodes), &told[1].body), (2, 2, &told[0].body));
}

#[tokio::test]
async fn a_stream_that_reopens_within_the_pause_is_not_forgotten() {
    let node = taking().await;
    let nodes = connect(&[&node], Duration::from_millis(200)).await;
    nodes.prepare_proposers(&ALL).await.unwrap();
    let _events = nodes.subscribe();
    for round in 1..3 {
        node.wait_for(PATH_EVENTS, round).await;
        node.end_events();
        until("it is told", async || node.seen(PATH_PREPARE).len() > round).await;
    }
    until("both are counted", async || count(&nodes) == 3).await;
}

#[tokio::test]
async fn a_reminder_reaches_every_node_and_changes_nothing_else() {
    let (quick, slow) = (taking().await, taking().await);
    let nodes = connect(&[&quick, &slow], HOUR).await;
    nodes.prepare_proposers(&ALL).await.unwrap();
    slow.wait_for(PATH_PREPARE, 1).await;
    slow.then(PATH_PREPARE, [refusal(429, "later"), Answer::ok("")]);
    nodes.remind_proposers(&ALL[..1]).await.unwrap();
    assert_eq!(count(&nodes), 2);
    // The one that did not take it is told all of them, which the reminder has not replaced.
    until("it is told again", async || slow.seen(PATH_PREPARE).len() == 3).await;
    let told = slow.seen(PATH_PREPARE);
    assert!(told[2].body == told[0].body && told[1].body != told[0].body);
    assert_eq!((quick.seen(PATH_PREPARE).len(), count(&nodes)), (2, 2));
}

#[tokio::test]
async fn a_reminder_waits_for_a_silent_node_until_its_budget_is_over() {
    let (quick, silent) = (taking().await, taking().await);
    silent.on(PATH_PREPARE, Answer::Never);
    let nodes = connect(&[&quick, &silent], HOUR).await;
    let both_have_it = async {
        quick.wait_for(PATH_PREPARE, 1).await;
        silent.wait_for(PATH_PREPARE, 1).await;
        nodes.justified().await.unwrap();
    };
    tokio::select! {
        biased;
        done = nodes.remind_proposers(&ALL) => panic!("it did not wait: {done:?}"),
        () = both_have_it => {}
    }
}

#[tokio::test]
async fn a_node_that_is_denied_its_fee_recipients_is_shown_and_told_until_it_has_them() {
    for status in [403, 404, 500] {
        let (good, denied) = (taking().await, taking().await);
        denied.on(PATH_PREPARE, refusal(status, "no"));
        let nodes = connect(&[&good, &denied], MOMENT).await;
        nodes.prepare_proposers(&ALL).await.unwrap();
        until("it is shown", async || refused(&nodes, &denied) == Some(format!("HTTP {status}: no"))).await;
        assert!(nodes.status().notes().iter().any(|note| note.text.contains("fee recipients refused")));
        denied.wait_for(PATH_PREPARE, 3).await;
        denied.on(PATH_PREPARE, Answer::ok(""));
        until("it has them", async || refused(&nodes, &denied).is_none()).await;
        assert_eq!((good.seen(PATH_PREPARE).len(), refused(&nodes, &good)), (1, None));
    }
}

#[tokio::test]
async fn from_gloas_on_a_node_need_not_know_the_call_for_fee_recipients() {
    let node = taking().await;
    node.on(PATH_SPEC, changed(SPEC, "GLOAS_FORK_EPOCH", "1"));
    node.on(PATH_PREPARE, refusal(410, "gone"));
    let nodes = connect(&[&node], HOUR).await;
    nodes.prepare_proposers(&ALL).await.unwrap();
    nodes.remind_proposers(&ALL).await.unwrap();
    assert_eq!((refused(&nodes, &node), count(&nodes)), (None, 1));
}

#[tokio::test]
async fn a_node_that_keeps_failing_does_not_have_all_told_again_each_time() {
    let node = taking().await;
    node.on(PATH_SYNC_SUBSCRIPTIONS, refusal(500, "no"));
    let nodes = connect(&[&node], HOUR).await;
    let seat =
        [SyncSubscription { validator_index: ValidatorIndex(1), seats: vec![2], until_epoch: Epoch(8) }];
    for _ in 0..10 {
        nodes.subscribe_sync_committees(&seat).await.unwrap_err();
    }
    assert_eq!(count(&nodes), 2);
}

#[tokio::test]
async fn preferences_that_one_node_misses_are_to_be_told_again() {
    let lagging = item_refusal(&["PROPOSER_PREFERENCES_ERROR_UNKNOWN_DEPENDENT_ROOT"]);
    for (answer, is_shown) in
        [(refusal(503, "busy"), true), (refusal(404, "restarting"), true), (lagging, false)]
    {
        let (good, other) = (taking().await, taking().await);
        other.then(PATH_PREFERENCES, [answer, Answer::ok("")]);
        let nodes = connect(&[&good, &other], HOUR).await;
        assert!(nodes.submit_proposer_preferences(&preferences::<1>()).await.unwrap().refused.is_empty());
        until("it is counted", async || count(&nodes) == 3).await;
        assert_eq!(refused(&nodes, &other).is_some(), is_shown);
        assert!(nodes.submit_proposer_preferences(&preferences::<1>()).await.unwrap().refused.is_empty());
        until("it has them", async || refused(&nodes, &other).is_none()).await;
    }
}

#[tokio::test]
async fn preferences_that_are_already_known_are_taken() {
    let node = taking().await;
    let nodes = connect(&[&node], HOUR).await;
    let known = ["PROPOSER_PREFERENCES_ERROR_ALREADY_KNOWN", "AlreadySeen { validator_index: 7 }"];
    for answer in [item_refusal(&known), refusal(400, "preferences already known")] {
        node.on(PATH_PREFERENCES, answer);
        assert!(nodes.submit_proposer_preferences(&preferences::<2>()).await.unwrap().refused.is_empty());
    }
    assert_eq!(count(&nodes), 1);
    node.on(PATH_PREFERENCES, item_refusal(&[known[0], "the slot has already passed"]));
    let refused = nodes.submit_proposer_preferences(&preferences::<2>()).await.unwrap().refused;
    assert_eq!(refused.iter().map(|item| item.index).collect::<Vec<_>>(), [1]);
}
