//! A node that was not upgraded for a fork.

use crate::support::*;
use beacon::{BeaconNodes, EventKind, ForkProblem, Settings};
use common::time::unix_seconds;
use types::{BeaconFork, CommitteeIndex, Epoch, Root, Slot};

const NEVER: u64 = u64::MAX;

/// A node of a chain whose epoch 2 has just begun, in epochs of eight hours.
async fn with_fulu_at(epoch: u64, genesis: u64) -> FakeNode {
    let node = FakeNode::start().await;
    node.on(PATH_GENESIS, changed(GENESIS, "genesis_time", &genesis.to_string()));
    node.on(PATH_SPEC, spec(epoch));
    node
}

fn spec(fulu: u64) -> Answer {
    let slow = SPEC.replace("\"SECONDS_PER_SLOT\":\"3\"", "\"SECONDS_PER_SLOT\":\"3600\"");
    changed(&slow, "FULU_FORK_EPOCH", &fulu.to_string())
}

fn genesis() -> u64 {
    unix_seconds() - 16 * 3_600
}

/// One node without the fork, and two with it.
async fn three(fulu: u64) -> [FakeNode; 3] {
    let genesis = genesis();
    [with_fulu_at(NEVER, genesis).await, with_fulu_at(fulu, genesis).await, with_fulu_at(fulu, genesis).await]
}

fn assert_duties_go_on(nodes: &BeaconNodes, old: &FakeNode) {
    let (notices, status) = (nodes.fork_notices(), nodes.status());
    let [notice] = notices.as_slice() else { panic!("{notices:?}") };
    assert!(
        !notice.forbids(Epoch(99)) && !notice.is_urgent() && notice.to_string().contains(&old.url),
        "{notice}"
    );
    assert!(
        status.is_ready() && status.notes()[0].text.contains(&format!("{}: not upgraded", old.url)),
        "{status:?}"
    );
}

#[tokio::test]
async fn before_the_fork_it_serves_and_is_named() {
    let [old, a, b] = three(4).await;
    let nodes = probed(&[&old, &a, &b], 2).await;
    assert_duties_go_on(&nodes, &old);
    assert!(nodes.status().nodes.iter().all(|node| node.not_ready_because.is_none()));
}

#[tokio::test]
async fn after_the_fork_it_is_left_out_until_it_is_upgraded() {
    let [old, a, b] = three(2).await;
    old.on(PATH_SYNCING, report(90, 0, &[]));
    let nodes = probed(&[&old, &a, &b], 2).await;
    assert_duties_go_on(&nodes, &old);
    nodes.attestation_data(Slot(18), CommitteeIndex(0), None).await.unwrap();
    nodes.justified().await.unwrap();
    assert!(old.seen(PATH_DATA).is_empty() && old.seen(PATH_FINALITY).is_empty());
    assert!(nodes.status().nodes[0].score.unwrap().0 < 1_000_000, "its head is no measure");

    let mut events = nodes.subscribe();
    old.wait_for(PATH_EVENTS, 1).await;
    a.wait_for(PATH_EVENTS, 1).await;
    // Probes would put its head back.
    old.on(PATH_SYNCING, Answer::Never);
    old.wait_for(PATH_SYNCING, old.seen(PATH_SYNCING).len() + 1).await;
    old.send_event(&head_event(91, &Root::repeat_byte(1).to_string()));
    until("the third head is known", async || nodes.status().nodes[2].head_slot == Some(Slot(91))).await;
    a.send_event(&head_event(19, &Root::repeat_byte(2).to_string()));
    let event = events.recv().await.unwrap();
    assert!(matches!(event.kind, EventKind::Head(head) if head.slot == Slot(19)), "{event:?}");

    let nodes = {
        old.on(PATH_SYNCING, report(18, 0, &[]));
        probed(&[&old, &a, &b], 2).await
    };
    old.on(PATH_SPEC, spec(2));
    until("the notice is gone", async || nodes.fork_notices().is_empty()).await;
    let status = nodes.status();
    assert!(status.notes().is_empty() && status.nodes.iter().all(|node| node.score.is_some()), "{status:?}");
}

#[tokio::test]
async fn the_fork_is_followed_though_the_old_node_answers_first() {
    let genesis = genesis();
    let old = with_fulu_at(NEVER, genesis).await;
    let (port, url) = silent_port();
    // It takes connections, and answers only later.
    let listener = port.listen(16).unwrap();
    let mut settings = settings_of(vec![old.url.clone(), url]);
    settings.budgets.connect = settings.budgets.common.total;
    let nodes = BeaconNodes::start(&settings, ANYTHING).unwrap();
    old.wait_for(PATH_SYNCING, 1).await;
    let upgraded = FakeNode::serve(listener);
    upgraded.on(PATH_GENESIS, changed(GENESIS, "genesis_time", &genesis.to_string()));
    upgraded.on(PATH_SPEC, spec(1));
    assert_eq!(nodes.chain().await.unwrap().fork_at(Epoch(1)), BeaconFork::Fulu);
    assert_duties_go_on(&nodes, &old);
}

#[tokio::test]
async fn too_few_upgraded_nodes_are_urgent_a_day_before() {
    for (fulu, is_urgent) in [(4, true), (9, false)] {
        let [old, a, _] = three(fulu).await;
        let settings = Settings { agreement: 2, ..settings(&[&old, &a]) };
        let notices = BeaconNodes::connect(&settings, ANYTHING).await.unwrap().0.fork_notices();
        assert!(
            matches!(notices[0].problem, ForkProblem::NodesDiffer { .. }) && notices[0].forbids(Epoch(fulu))
        );
        assert_eq!(notices[0].is_urgent(), is_urgent);
    }
}

#[tokio::test]
async fn the_old_node_does_not_take_over_when_the_upgraded_one_is_down() {
    let [old, upgraded, _] = three(2).await;
    let nodes = probed(&[&old, &upgraded], 1).await;
    for path in [PATH_SYNCING, PATH_GENESIS] {
        upgraded.on(path, Answer::Json(500, "{}".into()));
    }
    until("the old node has no sync report", async || nodes.status().nodes[0].syncing.is_none()).await;
    assert!(nodes.attestation_data(Slot(18), CommitteeIndex(0), None).await.is_err());
    assert!(!nodes.status().is_ready());
    let problem = nodes.fork_notices().remove(0).problem;
    assert!(matches!(problem, ForkProblem::NodeLeftOut { is_short: true, .. }), "no restart: {problem:?}");
}

#[tokio::test]
async fn one_node_with_a_fork_does_not_outweigh_two_that_go_on_without_it() {
    let genesis = genesis();
    for (head, is_forbidden) in [(15, false), (16, true)] {
        let [a, b] = [with_fulu_at(NEVER, genesis).await, with_fulu_at(NEVER, genesis).await];
        let alone = with_fulu_at(2, genesis).await;
        alone.on(PATH_SYNCING, report(16, 0, &[]));
        for node in [&a, &b] {
            node.on(PATH_SYNCING, report(head, 0, &[]));
        }
        let notices = probed(&[&a, &b, &alone], 1).await.fork_notices();
        assert_eq!(notices[0].forbids(Epoch(2)), is_forbidden, "{notices:?}");
    }
}
