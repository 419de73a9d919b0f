//! No source is taken from a spare whose chain lacks the first node's blocks, and nothing less stops a spare.

use crate::support::*;
use beacon::{BeaconNodes, Settings, Standing};
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use types::beacon::AttestationData;
use types::{Checkpoint, CommitteeIndex, Encode, Epoch, Root, Slot};

pub const HEADERS: &str = "/eth/v1/beacon/headers/";
/// The slots of a chain's blocks. No two branches have a block in the same slot.
pub type Chain = Vec<u64>;

pub fn root(slot: u64) -> Root {
    Root::left_padding_from(&(slot + 1).to_be_bytes())
}

fn last_until(chain: &[u64], slot: u64) -> u64 {
    chain.iter().copied().rfind(|block| *block <= slot).unwrap_or_default()
}

/// Up to slot 10 all have the same blocks.
pub fn chain(own: impl IntoIterator<Item = u64>) -> Chain {
    (0..=10).chain(own).collect()
}

pub fn valid() -> Chain {
    chain([15, 20])
}

pub fn invalid() -> Chain {
    chain((11..=200).filter(|slot| slot % 5 != 0))
}

fn header(chain: &[u64], name: &str) -> Answer {
    let is_named = |slot: &u64| name == "head" || name == slot.to_string() || name == root(*slot).to_string();
    let Some(slot) = chain.iter().copied().rfind(is_named) else { return refusal(404, "no such block") };
    let data = json!({ "root": root(slot), "canonical": true, "header": { "message": { "slot": slot.to_string() } } });
    Answer::ok(&json!({ "execution_optimistic": false, "data": data }).to_string())
}

/// The epoch before the head's is justified.
fn data(chain: &[u64], seen: &Seen) -> Answer {
    let slot = seen.query.split(['=', '&']).nth(1).unwrap().parse().unwrap();
    let head = last_until(chain, slot);
    let checkpoint = |epoch| Checkpoint { epoch: Epoch(epoch), root: root(last_until(chain, epoch * 8)) };
    let data = AttestationData {
        slot: Slot(slot),
        index: CommitteeIndex(0),
        beacon_block_root: root(head),
        source: checkpoint((head / 8).saturating_sub(1)),
        target: checkpoint(slot / 8),
    };
    Answer::Ssz(data.as_ssz_bytes())
}

pub fn follow(node: &FakeNode, chain: Chain) {
    let head = *chain.last().unwrap();
    let blocks = chain.clone();
    node.on(HEADERS, Answer::By(Arc::new(move |seen| header(&blocks, &seen.path[HEADERS.len()..]))));
    node.on(PATH_DATA, Answer::By(Arc::new(move |seen| data(&chain, seen))));
    node.on(PATH_SYNCING, report(head, 0, &[]));
}

/// Follows the chain, and sends the event of its head.
pub fn announce(node: &FakeNode, chain: Chain) {
    let head = *chain.last().unwrap();
    let dependent = |back: u64| root(last_until(&chain, (head / 8 * 8).saturating_sub(back)));
    let event = json!({
        "slot": head.to_string(), "block": root(head), "execution_optimistic": false,
        "previous_duty_dependent_root": dependent(9), "current_duty_dependent_root": dependent(1),
    });
    follow(node, chain);
    node.send_event(&format!("event: head\ndata: {event}\n\n"));
}

pub async fn node_on(chain: Chain) -> FakeNode {
    let node = FakeNode::start().await;
    follow(&node, chain);
    node
}

fn probing(nodes: &[&FakeNode]) -> Settings {
    let mut settings = settings(nodes);
    settings.budgets.probe = Duration::from_millis(10);
    settings.budgets.choice = Duration::from_millis(10);
    settings.budgets.data.hedge_delay = Duration::from_millis(100);
    settings
}

async fn connect(settings: &Settings) -> BeaconNodes {
    BeaconNodes::connect(settings, ANYTHING).await.unwrap().0
}

async fn reload(nodes: &BeaconNodes, list: &[&FakeNode]) {
    nodes.replace(nodes.try_others(&probing(list), Duration::from_millis(500)).await.unwrap());
}

pub fn standing(nodes: &BeaconNodes, node: &FakeNode) -> Standing {
    nodes.status().nodes.iter().find(|one| one.name.as_str() == node.url).unwrap().standing
}

async fn until_left_out(nodes: &BeaconNodes, node: &FakeNode) {
    until("it is left out", async || standing(nodes, node) == Standing::OtherBranch).await;
}

async fn until_in_step(nodes: &BeaconNodes, node: &FakeNode) {
    until("it is in step", async || standing(nodes, node) == Standing::InStep).await;
}

async fn stop(nodes: &BeaconNodes, node: &FakeNode) {
    node.set_down(true);
    until("it is down", async || standing(nodes, node) == Standing::Unknown).await;
}

/// Whose attestation data are taken, in an epoch that was not asked for before.
pub async fn voter(nodes: &BeaconNodes) -> Option<String> {
    static NEXT: AtomicU64 = AtomicU64::new(400);
    let slot = Slot(NEXT.fetch_add(8, Ordering::Relaxed));
    let answer = nodes.attestation_data(slot, CommitteeIndex(0), None).await;
    answer.ok().map(|answer| answer.node.to_string())
}

/// A first node and a spare whose heads are known.
async fn pair(first: Chain, spare: Chain) -> (FakeNode, FakeNode, BeaconNodes) {
    let first = node_on(first).await;
    let spare = node_on(spare).await;
    let nodes = connect(&probing(&[&first, &spare])).await;
    for node in [&first, &spare] {
        node.wait_for(&format!("{HEADERS}head"), 1).await;
        next_report(node).await;
    }
    (first, spare, nodes)
}

#[tokio::test]
async fn a_spare_without_events_gives_no_source_of_another_branch() {
    let first = node_on(valid()).await;
    let spare = node_on(invalid()).await;
    let nodes = connect(&probing(&[&first, &spare])).await;
    assert_ne!(voter(&nodes).await, Some(spare.url.clone()));
    assert_eq!(voter(&nodes).await, Some(first.url.clone()));
    assert_eq!(standing(&nodes, &spare), Standing::OtherBranch);
}

#[tokio::test]
async fn a_spare_that_cannot_show_its_chain_gives_no_new_source_and_is_named() {
    let first = node_on(valid()).await;
    let spare = node_on(invalid()).await;
    spare.on(HEADERS, refusal(403, "not in your plan"));
    let nodes = connect(&probing(&[&first, &spare])).await;
    assert_ne!(voter(&nodes).await, Some(spare.url.clone()));
    assert_eq!(voter(&nodes).await, Some(first.url.clone()));
    assert!(nodes.status().notes()[0].text.contains("branch not confirmed"));
    follow(&spare, chain([15, 20, 21]));
    until_in_step(&nodes, &spare).await;
}

#[tokio::test]
async fn a_spares_head_from_before_the_split_confirms_nothing() {
    let (first, spare, nodes) = pair(chain([]), chain([])).await;
    spare.on(HEADERS, refusal(403, "not in your plan"));
    spare.on(PATH_DATA, Answer::By(Arc::new(|seen| data(&invalid(), seen))));
    spare.on(PATH_SYNCING, report(199, 0, &[]));
    follow(&first, valid());
    next_report(&first).await;
    next_report(&spare).await;
    for _ in 0..2 {
        assert_ne!(voter(&nodes).await, Some(spare.url.clone()));
    }
}

/// Moves a node that sends no events, and gives this answer to every request for a header.
fn follow_without_headers(node: &FakeNode, chain: Chain, fault: &Answer) {
    let head = *chain.last().unwrap();
    node.on(HEADERS, fault.clone());
    node.on(PATH_DATA, Answer::By(Arc::new(move |seen| data(&chain, seen))));
    node.on(PATH_SYNCING, report(head, 0, &[]));
}

fn header_faults() -> [Answer; 2] {
    [refusal(403, "not in your plan"), Answer::Never]
}

const DATA_TIMEOUT: Duration = Duration::from_secs(5);

/// With these settings, attestation data are in time on a busy machine too.
fn waiting_for_data(nodes: &[&FakeNode]) -> Settings {
    let mut settings = probing(nodes);
    settings.budgets.choice = DATA_TIMEOUT;
    settings.budgets.data.total = DATA_TIMEOUT;
    settings.budgets.common.hedge_delay = Duration::from_millis(300);
    settings
}

/// A pair whose first node shows its head only in attestation data.
async fn pair_without_headers(
    first_chain: Chain,
    spare: Chain,
    fault: &Answer,
) -> (FakeNode, FakeNode, BeaconNodes) {
    let first = FakeNode::start().await;
    follow_without_headers(&first, first_chain, fault);
    let spare = node_on(spare).await;
    let nodes = connect(&waiting_for_data(&[&first, &spare])).await;
    (first, spare, nodes)
}

/// Waits until a node has given attestation data so many times, and they were read.
async fn until_head_is_read(node: &FakeNode, times: usize) {
    let asked = node.wait_for(PATH_DATA, times);
    assert!(tokio::time::timeout(Duration::from_secs(30), asked).await.is_ok(), "its head is not read");
    next_report(node).await;
    next_report(node).await;
}

#[tokio::test]
async fn a_first_node_that_gives_only_attestation_data_holds_the_spare_from_the_start() {
    for fault in header_faults() {
        let (first, spare, nodes) = pair_without_headers(valid(), invalid(), &fault).await;
        assert_ne!(voter(&nodes).await, Some(spare.url.clone()));
        assert_eq!(voter(&nodes).await, Some(first.url.clone()));
    }
}

/// No duty asks here, so it does not matter whose data would come first.
#[tokio::test]
async fn a_split_that_only_attestation_data_show_outlasts_the_first_node() {
    for fault in header_faults() {
        let (first, spare, nodes) = pair_without_headers(chain([15]), invalid(), &fault).await;
        until_head_is_read(&first, 1).await;
        follow_without_headers(&first, valid(), &fault);
        until_left_out(&nodes, &spare).await;
        stop(&nodes, &first).await;
        assert_eq!(voter(&nodes).await, None);
    }
}

#[tokio::test]
async fn a_first_node_that_gives_only_attestation_data_and_dies_even_on_an_orphan_stops_no_spare() {
    let fault = refusal(403, "not in your plan");
    for last in [chain([11, 13]), chain([11, 12])] {
        let without_12 = chain((11..=200).filter(|slot| *slot != 12));
        let (first, spare, nodes) = pair_without_headers(chain([11]), without_12, &fault).await;
        until_head_is_read(&first, 1).await;
        follow_without_headers(&first, last, &fault);
        until_head_is_read(&first, first.seen(PATH_DATA).len() + 1).await;
        assert_eq!(voter(&nodes).await, Some(spare.url.clone()));
        stop(&nodes, &first).await;
        assert_eq!(voter(&nodes).await, Some(spare.url.clone()));
    }
}

#[tokio::test]
async fn a_first_node_that_gives_only_attestation_data_and_stalls_on_an_orphan_stops_no_spare() {
    let fault = refusal(403, "not in your plan");
    let without_13 = chain((11..=200).filter(|slot| *slot != 13));
    let (first, spare, nodes) = pair_without_headers(chain([11]), without_13, &fault).await;
    until_head_is_read(&first, 1).await;
    // Its parent is never seen as a head.
    follow_without_headers(&first, chain([11, 12, 13]), &fault);
    until_head_is_read(&first, first.seen(PATH_DATA).len() + 1).await;
    assert_eq!(voter(&nodes).await, Some(spare.url.clone()));
}

#[tokio::test]
async fn attestation_data_that_lag_behind_the_first_nodes_sync_report_stop_no_spare() {
    let first = FakeNode::start().await;
    follow_without_headers(&first, chain([11, 12]), &refusal(403, "not in your plan"));
    first.on(PATH_SYNCING, report(150, 0, &[]));
    let spare = node_on(chain(11..=200)).await;
    let nodes = connect(&waiting_for_data(&[&first, &spare])).await;
    until_head_is_read(&first, 1).await;
    assert_eq!(voter(&nodes).await, Some(spare.url.clone()));
    stop(&nodes, &first).await;
    assert_eq!(voter(&nodes).await, Some(spare.url.clone()));
}

/// Each response is in time, but two sync reports and the data together take longer than one may.
#[tokio::test(flavor = "multi_thread")]
async fn a_first_node_that_is_slow_with_everything_still_shows_its_branch() {
    let fault = refusal(403, "not in your plan");
    let (first, spare, nodes) = pair_without_headers(chain([15]), invalid(), &fault).await;
    until_head_is_read(&first, 1).await;
    let pause = || tokio::task::block_in_place(|| std::thread::sleep(DATA_TIMEOUT * 7 / 20));
    let slow_data = move |seen: &Seen| {
        pause();
        data(&valid(), seen)
    };
    let slow_report = move |_: &Seen| {
        pause();
        report(20, 0, &[])
    };
    first.on(PATH_DATA, Answer::By(Arc::new(slow_data)));
    first.on(PATH_SYNCING, Answer::By(Arc::new(slow_report)));
    until_left_out(&nodes, &spare).await;
}

#[tokio::test]
async fn a_first_node_that_gives_only_attestation_data_and_was_ahead_stops_no_spare() {
    let (first, spare, nodes) = pair_without_headers(chain([11]), chain([]), &refusal(500, "ill")).await;
    until_head_is_read(&first, 1).await;
    assert_eq!(voter(&nodes).await, Some(first.url.clone()));
    stop(&nodes, &first).await;
    follow(&spare, chain([11, 12]));
    until_in_step(&nodes, &spare).await;
    assert_eq!(voter(&nodes).await, Some(spare.url.clone()));
}

#[tokio::test]
async fn a_first_node_that_never_shows_a_head_has_no_say_like_one_that_is_down() {
    let first = node_on(valid()).await;
    let spare = node_on(invalid()).await;
    for route in [HEADERS, PATH_DATA] {
        first.on(route, refusal(403, "not in your plan"));
    }
    let nodes = connect(&probing(&[&first, &spare])).await;
    assert_eq!(voter(&nodes).await, Some(spare.url.clone()));
    let is_named =
        |text: &str| text.contains(&format!("{}: does not respond", first.url)) && text.contains("header");
    until("it is named", async || nodes.status().notes().iter().any(|note| is_named(&note.text))).await;
}

#[tokio::test]
async fn a_first_node_that_is_syncing_has_a_say() {
    let first = node_on(valid()).await;
    let spare = node_on(invalid()).await;
    first.on(PATH_SYNCING, report(20, 180, &["is_syncing"]));
    let nodes = connect(&probing(&[&first, &spare])).await;
    tokio::time::timeout(Duration::from_secs(20), until_left_out(&nodes, &spare)).await.unwrap();
}

#[tokio::test]
async fn a_spare_that_was_synced_from_a_later_checkpoint_replaces_a_dead_node() {
    let (first, _, nodes) = pair(valid(), valid()).await;
    stop(&nodes, &first).await;
    let fresh = node_on((100..=200).collect()).await;
    reload(&nodes, &[&first, &fresh]).await;
    assert_eq!(voter(&nodes).await, Some(fresh.url.clone()));
    next_report(&fresh).await;
    next_report(&fresh).await;
    assert!(fresh.seen(HEADERS).len() < 60, "it is not searched again and again");
}

#[tokio::test]
async fn a_spare_that_is_down_is_not_said_to_be_on_another_branch() {
    let (first, spare, nodes) = pair(valid(), invalid()).await;
    until_left_out(&nodes, &spare).await;
    let dead = node_on(invalid()).await;
    dead.set_down(true);
    reload(&nodes, &[&first, &spare, &dead]).await;
    assert_eq!(standing(&nodes, &dead), Standing::Unknown);
    first.set_down(true);
    dead.set_down(false);
    until_left_out(&nodes, &dead).await;
    assert_eq!(voter(&nodes).await, None);
}

#[tokio::test]
async fn a_first_node_that_stalls_or_dies_even_on_an_orphan_stops_no_spare() {
    let without_12 = || chain((11..=200).filter(|slot| *slot != 12));
    for head in [chain([]), chain([11]), chain([11, 12])] {
        let (first, spare, nodes) = pair(head, without_12()).await;
        assert_eq!(voter(&nodes).await, Some(spare.url.clone()));
        stop(&nodes, &first).await;
        follow(&spare, [without_12(), vec![201]].concat());
        assert_eq!(voter(&nodes).await, Some(spare.url.clone()));
    }
}

#[tokio::test]
async fn one_block_that_skips_the_spares_holds_it_only_while_the_first_node_is_up() {
    let (first, spare, nodes) = pair(chain([15]), invalid()).await;
    assert_eq!(voter(&nodes).await, Some(first.url.clone()));
    stop(&nodes, &first).await;
    assert_eq!(voter(&nodes).await, Some(spare.url.clone()));
}

#[tokio::test]
async fn a_spare_that_has_stalled_on_an_orphan_is_only_behind() {
    let (first, spare, nodes) = pair(chain(12..=30), chain([11])).await;
    first.on(PATH_DATA, refusal(500, "busy"));
    voter(&nodes).await;
    assert_eq!(standing(&nodes, &spare), Standing::Behind);
}

#[tokio::test]
async fn a_split_outlasts_the_first_nodes_absence_and_resync() {
    let (first, spare, nodes) = pair(valid(), invalid()).await;
    until_left_out(&nodes, &spare).await;
    stop(&nodes, &first).await;
    assert_eq!(voter(&nodes).await, None);
    follow(&first, (0..=5).collect());
    first.set_down(false);
    until_in_step(&nodes, &first).await;
    next_report(&first).await;
    assert_eq!(voter(&nodes).await, Some(first.url.clone()));
    follow(&first, invalid());
    until_in_step(&nodes, &spare).await;
}

#[tokio::test]
async fn a_spare_that_comes_over_is_used_while_the_first_node_is_away() {
    let (first, spare, nodes) = pair(valid(), invalid()).await;
    until_left_out(&nodes, &spare).await;
    stop(&nodes, &first).await;
    follow(&spare, chain([15, 20, 25, 30]));
    until_in_step(&nodes, &spare).await;
    assert_eq!(voter(&nodes).await, Some(spare.url.clone()));
}

#[tokio::test]
async fn a_reload_keeps_the_split_unless_the_other_branch_is_put_first() {
    let (first, spare, nodes) = pair(valid(), invalid()).await;
    until_left_out(&nodes, &spare).await;
    let new_first = node_on(valid()).await;
    let new_spare = node_on(invalid()).await;
    new_first.set_down(true);
    reload(&nodes, &[&new_first, &new_spare, &spare]).await;
    assert_eq!(voter(&nodes).await, None);
    reload(&nodes, &[&spare, &first]).await;
    assert_eq!(voter(&nodes).await, Some(spare.url.clone()));
    next_report(&first).await;
    assert_eq!(standing(&nodes, &first), Standing::OtherBranch);
}

#[tokio::test]
async fn a_restart_keeps_the_split_until_the_nodes_share_a_head() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("split.json");
    let first = node_on(valid()).await;
    let spare = node_on(invalid()).await;
    let settings = Settings { split_file: Some(file.clone()), ..probing(&[&first, &spare]) };
    let nodes = connect(&settings).await;
    until("it is recorded", async || file.exists()).await;
    drop(nodes);
    first.set_down(true);
    assert_eq!(voter(&connect(&settings).await).await, None);
    std::fs::write(&file, "").unwrap();
    let nodes = connect(&settings).await;
    assert_eq!(voter(&nodes).await, None, "a damaged record counts too");
    follow(&first, invalid());
    first.set_down(false);
    until_in_step(&nodes, &spare).await;
    until("it is forgotten", async || !file.exists()).await;
}

#[tokio::test]
async fn the_other_branch_starts_no_duty_and_assigns_none() {
    let (first, spare, nodes) = pair(valid(), invalid()).await;
    let mut events = nodes.subscribe();
    for node in [&first, &spare] {
        node.wait_for(PATH_EVENTS, 1).await;
    }
    announce(&spare, [invalid(), vec![201]].concat());
    until("its head is known", async || nodes.status().head_slot() == Some(Slot(201))).await;
    announce(&first, chain([15, 20, 25]));
    assert_eq!(events.recv().await.unwrap().name.as_str(), first.url);
    let duties = json!({ "dependent_root": root(0), "data": [] });
    for version in ["v1", "v2"] {
        spare.on(&format!("/eth/{version}/validator/duties/proposer/"), Answer::ok(&duties.to_string()));
    }
    let error = nodes.proposer_duties(Epoch(2)).await.unwrap_err().to_string();
    assert!(error.contains("another branch"), "{error}");
    let notes = nodes.status().notes();
    assert!(notes[0].text.contains(&spare.url) && notes[0].text.contains("different branches"), "{notes:?}");
    stop(&nodes, &first).await;
    assert!(!nodes.status().is_ready());
}

#[tokio::test]
async fn a_spare_that_is_added_after_the_only_node_died_is_held_to_its_blocks() {
    let first = node_on(chain([])).await;
    let nodes = connect(&probing(&[&first])).await;
    let mut events = nodes.subscribe();
    first.wait_for(PATH_EVENTS, 1).await;
    for blocks in [chain([15]), valid()] {
        announce(&first, blocks);
        events.recv().await.unwrap();
    }
    stop(&nodes, &first).await;
    let spare = node_on(invalid()).await;
    reload(&nodes, &[&first, &spare]).await;
    assert_eq!(voter(&nodes).await, None);
    assert_eq!(standing(&nodes, &spare), Standing::OtherBranch);
}

#[tokio::test]
async fn on_a_healthy_day_the_quicker_spare_gives_a_new_source_without_a_request() {
    let first = node_on(chain([])).await;
    let spare = node_on(chain([])).await;
    let nodes = connect(&settings(&[&first, &spare])).await;
    let mut events = nodes.subscribe();
    for node in [&first, &spare] {
        node.wait_for(PATH_EVENTS, 1).await;
    }
    let head_of = |node: &FakeNode| {
        nodes.status().nodes.iter().find(|one| one.name.as_str() == node.url).unwrap().head_slot
    };
    let by_slot = |seen: &Seen| !seen.path.ends_with("head");
    for head in 11..=24 {
        // Who is first to tell changes, and in the end it is the spare.
        let order = if head % 2 == 0 { [&spare, &first] } else { [&first, &spare] };
        announce(order[0], chain(11..=head));
        let source = events.recv().await.unwrap().node;
        let answer = nodes.attestation_data(Slot(head), CommitteeIndex(0), Some(source)).await.unwrap();
        assert_eq!(answer.node.as_str(), order[0].url);
        announce(order[1], chain(11..=head));
        until("both have it", async || head_of(order[1]) == Some(Slot(head))).await;
    }
    for node in [&first, &spare] {
        let (later, at_the_start): (Vec<_>, Vec<_>) = node.seen(HEADERS).into_iter().partition(by_slot);
        assert!(later.is_empty() && at_the_start.len() <= 2, "{later:?} {at_the_start:?}");
    }
}
