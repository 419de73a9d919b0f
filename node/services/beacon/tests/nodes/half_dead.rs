//! A beacon node whose sync report looks well, while other routes fail or hang, costs no more than one that
//! is down. Every budget is a minute and every hedge short, so a call that waits for the ill node is lost.

use crate::splits::{HEADERS, announce, chain, follow, invalid, node_on, root, standing, valid, voter};
use crate::support::*;
use beacon::{BeaconNodes, BlockRequest, Settings, Standing, Trouble};
use common::time::unix_seconds;
use futures::future::join_all;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use types::beacon::{AttestationData, SyncCommitteeMessage};
use types::{
    Address, Checkpoint, CommitteeIndex, Encode, Epoch, PublicKeyBytes, Root, SignatureBytes, Slot,
    ValidatorIndex,
};

const HEDGE: Duration = Duration::from_millis(100);
/// Half of a budget.
const LIMIT: Duration = Duration::from_secs(30);

const BLOCKS: &str = "/eth/v3/validator/blocks/";
const ATTESTERS: &str = "/eth/v1/validator/duties/attester/";
const PROPOSERS: &str = "/eth/v1/validator/duties/proposer/";
const SYNC_SEATS: &str = "/eth/v1/validator/duties/sync/";
const LIVENESS: &str = "/eth/v1/validator/liveness/";

/// What an operator asks in a day, but for the sync report. No node here sends events.
const ROUTES: [&str; 15] = [
    PATH_GENESIS,
    PATH_SPEC,
    PATH_VERSION,
    HEADERS,
    PATH_DATA,
    BLOCKS,
    ATTESTERS,
    PROPOSERS,
    SYNC_SEATS,
    PATH_VALIDATORS,
    PATH_FINALITY,
    LIVENESS,
    PATH_CONTRIBUTION,
    PATH_SYNC_MESSAGES,
    PATH_PREPARE,
];

async fn healthy() -> FakeNode {
    let node = node_on(chain([])).await;
    node.on(BLOCKS, Answer::ok(BLOCK_JSON));
    node.on(ATTESTERS, Answer::ok(ATTESTER_DUTIES));
    node.on(PROPOSERS, Answer::ok(&json!({ "dependent_root": root(7), "data": [] }).to_string()));
    node.on(SYNC_SEATS, Answer::ok(SYNC_DUTIES));
    node.on(LIVENESS, Answer::ok(r#"{"data":[{"index":"1","is_live":true}]}"#));
    node.on(PATH_CONTRIBUTION, Answer::ok(CONTRIBUTION_JSON));
    node.on(PATH_PREPARE, Answer::ok(""));
    node
}

fn hedging(nodes: &[&FakeNode]) -> Settings {
    let mut settings = settings(nodes);
    let budgets = &mut settings.budgets;
    for budget in [&mut budgets.data, &mut budgets.block, &mut budgets.common, &mut budgets.duties] {
        budget.hedge_delay = HEDGE;
    }
    budgets.choice = HEDGE;
    budgets.probe = HEDGE;
    budgets.retry = HEDGE;
    settings.spare_connections = 0;
    settings
}

async fn connect(settings: &Settings) -> BeaconNodes {
    BeaconNodes::connect(settings, ANYTHING).await.unwrap().0
}

async fn until_heads(nodes: &BeaconNodes, head: u64) {
    let has_it = |node: &beacon::NodeStatus| node.head_slot == Some(Slot(head));
    until("all report the head", async || nodes.status().nodes.iter().all(has_it)).await;
}

async fn submit(nodes: &BeaconNodes) -> Result<beacon::Submission, beacon::BeaconError> {
    let message = SyncCommitteeMessage {
        slot: Slot(20),
        beacon_block_root: root(20),
        validator_index: ValidatorIndex(4),
        signature: SignatureBytes([9; 96]),
    };
    nodes.submit_sync_messages(&[message]).await
}

/// The name of a call that fails, or waits for the ill node.
async fn lost<T, E>(name: &'static str, call: impl Future<Output = Result<T, E>>) -> Option<&'static str> {
    (!matches!(timeout(LIMIT, Box::pin(call)).await, Ok(Ok(_)))).then_some(name)
}

/// The calls that are lost while the node in `place` gives `fault` on `routes`.
async fn day(place: usize, routes: &[&str], fault: Answer) -> Vec<&'static str> {
    let both = [healthy().await, healthy().await];
    let nodes = connect(&hedging(&[&both[0], &both[1]])).await;
    until("the first has told its epoch", async || nodes.justified().await.is_ok()).await;
    both[0].wait_for(HEADERS, 1).await;
    for node in &both {
        follow(node, chain(11..=20));
    }
    for route in routes {
        both[place].on(route, fault.clone());
    }
    until_heads(&nodes, 20).await;
    let index = [ValidatorIndex(1)];
    let keys = [PublicKeyBytes([7; 48])];
    let recipients = [(ValidatorIndex(1), Address::repeat_byte(7))];
    let block = BlockRequest { wait: HEDGE, ..BlockRequest::new(Slot(21), SignatureBytes([3; 96])) };
    let lost = tokio::join!(
        lost("attestation", async { voter(&nodes).await.ok_or(()) }),
        lost("block", nodes.produce_block(&block)),
        lost("attesters", nodes.attester_duties(Epoch(2), &index)),
        lost("proposers", nodes.proposer_duties(Epoch(2))),
        lost("sync seats", nodes.sync_duties(Epoch(2), &index)),
        lost("validators", nodes.validators(&keys)),
        lost("finality", nodes.finality()),
        lost("justified", nodes.justified()),
        lost("liveness", nodes.liveness(Epoch(2), &index)),
        lost("contribution", nodes.contribution(Slot(20), 2, Root::repeat_byte(1))),
        lost("submission", submit(&nodes)),
        lost("recipients", nodes.prepare_proposers(&recipients)),
    );
    <[_; 12]>::from(lost).into_iter().flatten().collect()
}

/// Gives the fault to each route alone and to all at once, at the first node and at the spare.
async fn costs_nothing(fault: Answer) {
    let mut losses = Vec::new();
    for place in 0..2 {
        let sets: Vec<_> = ROUTES.chunks(1).chain([ROUTES.as_slice()]).collect();
        let days = join_all(sets.iter().map(|routes| Box::pin(day(place, routes, fault.clone())))).await;
        let bad = sets.iter().zip(days).filter(|(_, lost)| !lost.is_empty());
        losses.extend(bad.map(|(routes, lost)| format!("node {place}, {routes:?}: {lost:?}")));
    }
    assert!(losses.is_empty(), "{losses:#?}");
}

#[tokio::test]
async fn an_error_on_any_route_costs_nothing() {
    costs_nothing(refusal(500, "ill")).await;
}

#[tokio::test]
async fn a_missing_route_costs_nothing() {
    costs_nothing(refusal(404, "not found")).await;
}

#[tokio::test]
async fn garbage_on_any_route_costs_nothing() {
    costs_nothing(Answer::ok("<html>")).await;
}

#[tokio::test]
async fn a_closed_connection_on_any_route_costs_nothing() {
    // This ends the server's task for the connection.
    costs_nothing(Answer::By(Arc::new(|_| std::panic::resume_unwind(Box::new(()))))).await;
}

#[tokio::test]
async fn a_hang_on_any_route_costs_nothing() {
    costs_nothing(Answer::Never).await;
}

fn notes(nodes: &BeaconNodes) -> String {
    nodes.status().notes().into_iter().map(|note| note.text).collect::<Vec<_>>().join("\n")
}

#[tokio::test]
async fn the_ill_node_is_named_until_it_answers_again() {
    for fault in [refusal(500, "ill"), refusal(404, "not found"), Answer::Never] {
        let first = healthy().await;
        let spare = healthy().await;
        let mut settings = hedging(&[&first, &spare]);
        settings.budgets.data.total = Duration::from_secs(1);
        let nodes = connect(&settings).await;
        first.on(PATH_DATA, fault);
        let asked_until = async |is_named: bool| {
            while notes(&nodes).contains(&format!("{}: does not respond to attestation_data", first.url))
                != is_named
            {
                voter(&nodes).await;
                sleep(HEDGE).await;
            }
        };
        timeout(LIMIT, asked_until(true)).await.expect("it is never named");
        assert_eq!(standing(&nodes, &first), Standing::Unknown);
        assert_eq!(standing(&nodes, &spare), Standing::InStep);
        assert!(!notes(&nodes).contains(&spare.url));
        follow(&first, chain([]));
        timeout(LIMIT, asked_until(false)).await.expect("it stays named");
    }
}

/// Lodestar takes the source from its head's state, even for a slot of an earlier epoch.
#[tokio::test]
async fn a_source_that_is_too_new_is_held_against_a_node_only_while_the_epoch_lasts() {
    let node = healthy().await;
    node.on(PATH_GENESIS, changed(GENESIS, "genesis_time", &(unix_seconds() - 17 * 3_600).to_string()));
    node.on(PATH_SPEC, changed(SPEC, "SECONDS_PER_SLOT", "3600"));
    let mut settings = hedging(&[&node]);
    settings.budgets.data.total = Duration::from_secs(1);
    let nodes = connect(&settings).await;
    for (slot, is_named) in [(Slot(15), false), (Slot(17), true)] {
        let target = Checkpoint { epoch: Epoch(slot.0 / 8), root: root(8) };
        let index = CommitteeIndex(0);
        let data = AttestationData { slot, index, beacon_block_root: root(8), source: target, target };
        node.on(PATH_DATA, Answer::Ssz(data.as_ssz_bytes()));
        let asked = node.seen(PATH_DATA).len();
        while node.seen(PATH_DATA).len() < asked + 2 {
            nodes.attestation_data(slot, index, None).await.unwrap_err();
            sleep(HEDGE).await;
        }
        until("it is probed", async || nodes.status().is_ready()).await;
        let troubles: Vec<_> = nodes.status().notes().iter().map(|note| note.trouble).collect();
        assert_eq!(troubles.contains(&Trouble::Failing { last: Slot(17) }), is_named, "{}", notes(&nodes));
    }
}

#[tokio::test]
async fn a_spare_that_cannot_be_compared_is_not_said_to_be_on_another_branch() {
    let first = node_on(chain([])).await;
    let spare = node_on(chain(11..=20)).await;
    spare.on(HEADERS, refusal(500, "ill"));
    let nodes = connect(&hedging(&[&first, &spare])).await;
    until("it is left out", async || voter(&nodes).await == Some(first.url.clone())).await;
    assert_eq!(standing(&nodes, &spare).name(), "unconfirmed");
    let named = format!("{}: does not respond to header", spare.url);
    until("its headers are named", async || notes(&nodes).contains(&named)).await;
}

#[tokio::test]
async fn a_first_node_that_falls_ill_in_a_split_still_holds_the_spare() {
    for fault in [refusal(500, "ill"), Answer::Never] {
        let first = node_on(chain([])).await;
        let spare = node_on(chain([])).await;
        let nodes = connect(&hedging(&[&first, &spare])).await;
        let mut events = nodes.subscribe();
        first.wait_for(PATH_EVENTS, 1).await;
        for blocks in [chain([15]), valid()] {
            announce(&first, blocks);
            events.recv().await.unwrap();
        }
        first.on(HEADERS, fault);
        first.on(PATH_DATA, refusal(500, "ill"));
        first.on(PATH_SYNCING, report(25, 0, &[]));
        follow(&spare, invalid());
        for _ in 0..3 {
            assert_eq!(timeout(LIMIT, voter(&nodes)).await, Ok(None));
        }
        assert_eq!(standing(&nodes, &spare), Standing::OtherBranch);
    }
}

#[tokio::test]
async fn a_first_node_without_a_head_leaves_the_branch_to_the_second() {
    let first = node_on(valid()).await;
    let second = node_on(valid()).await;
    let third = node_on(invalid()).await;
    for route in [HEADERS, PATH_DATA] {
        first.on(route, refusal(500, "ill"));
    }
    let mut settings = hedging(&[&first, &second, &third]);
    settings.budgets.common.hedge_delay = LIMIT;
    settings.budgets.data.hedge_delay = LIMIT;
    let nodes = connect(&settings).await;
    assert_ne!(voter(&nodes).await, Some(third.url.clone()));
    assert_eq!(voter(&nodes).await, Some(second.url.clone()));
}

/// Prysm would repeat its answer without the block for the rest of the slot.
#[tokio::test]
async fn the_event_of_a_node_that_then_fails_does_not_get_the_spare_asked_before_it_has_the_block() {
    let both = [healthy().await, healthy().await];
    let genesis = unix_seconds() - 11 * 3_600;
    for node in &both {
        node.on(PATH_GENESIS, changed(GENESIS, "genesis_time", &genesis.to_string()));
        node.on(PATH_SPEC, changed(SPEC, "SECONDS_PER_SLOT", "3600"));
    }
    let [first, spare] = &both;
    let nodes = connect(&hedging(&[first, spare])).await;
    let mut events = nodes.subscribe();
    for node in &both {
        node.wait_for(PATH_EVENTS, 1).await;
    }
    announce(first, chain([11]));
    let source = events.recv().await.unwrap().node;
    first.on(PATH_DATA, refusal(500, "ill"));
    let catch_up = async {
        first.wait_for(PATH_DATA, 1).await;
        next_report(spare).await;
        assert!(spare.seen(PATH_DATA).is_empty());
        announce(spare, chain([11]));
    };
    let (answer, ()) =
        tokio::join!(nodes.attestation_data(Slot(11), CommitteeIndex(0), Some(source)), catch_up);
    assert_eq!(answer.unwrap().data.beacon_block_root, root(11));
}

#[tokio::test]
async fn a_node_that_keeps_failing_submissions_gives_no_verdict_on_them() {
    let ill = healthy().await;
    let busy = healthy().await;
    let nodes = connect(&hedging(&[&ill, &busy])).await;
    ill.on(PATH_SYNC_MESSAGES, refusal(500, "ill"));
    let named = async {
        while !notes(&nodes).contains("does not respond to submit_sync_messages") {
            assert!(submit(&nodes).await.unwrap().refused.is_empty());
            sleep(HEDGE).await;
        }
    };
    timeout(LIMIT, named).await.expect("it is never named");
    ill.on(PATH_SYNC_MESSAGES, Answer::Never);
    busy.on(PATH_SYNC_MESSAGES, refusal(503, "busy"));
    let error = timeout(LIMIT, submit(&nodes)).await.unwrap().unwrap_err();
    assert!(!error.may_be_about_one(), "{error}");
}

#[tokio::test]
async fn the_start_waits_no_longer_for_a_node_that_hangs_later_than_for_a_silent_one() {
    let ill = healthy().await;
    let sound = healthy().await;
    let mut settings = hedging(&[&ill, &sound]);
    // Its optimistic head is looked up within the first check.
    ill.on(PATH_SYNCING, report(10, 0, &["is_optimistic"]));
    ill.on(HEADERS, Answer::Never);
    settings.budgets.data.hedge_delay = LIMIT * 2;
    settings.budgets.common.total = Duration::from_secs(2);
    timeout(LIMIT, connect(&settings)).await.unwrap();
}
