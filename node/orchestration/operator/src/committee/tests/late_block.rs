//! Once a block is decided, no other is asked for: a beacon node that has the block of a slot refuses to
//! build another.

use std::sync::atomic::{AtomicUsize, Ordering};

use duty::Milestone;
use duty::runner::FetchRequest;
use test_support::beacon_node::{Answer, FakeNode, Seen};
use types::SignatureBytes;

use super::*;
use crate::committee::blocks::fetch::BlockFetcher;
use crate::state::duty_fetcher::tests::beacon_node;
use crate::state::recent_heads::RecentHead;

const BLOCKS: &str = "/eth/v3/validator/blocks/";
const RANDAO: SignatureBytes = SignatureBytes([1; 96]);
/// How many slots are tried: on a busy machine one may pass before its requests are made.
const SLOTS: usize = 20;

/// A world with a scheduled duty, whose beacon node builds no block.
async fn refusing() -> (World, FakeNode) {
    let node = beacon_node(public(50)).await;
    node.on(BLOCKS, Answer::Json(500, "{}".to_owned()));
    let mut world = World::beside(&node.url, DoppelgangerHandle::default()).await;
    world.context.beacon.chain().await.unwrap();
    let prepare = world.assignment();
    world.committee.open(prepare).await;
    (world, node)
}

/// The others have a shorter delay than this operator.
#[tokio::test(flavor = "multi_thread")]
async fn a_decision_during_the_delay_leaves_the_beacon_node_alone() {
    let (mut world, node) = refusing().await;
    let (id, slot) = (world.id(), world.context.clock.slot().saturating_add(2));
    let domain = world.context.clock.rules().network.domain_at(slot);
    let CommitteeTask { interpreter, runs, .. } = &mut world.committee;
    let run = runs.get_mut(&id).unwrap();
    // This makes the committee duty a proposal: the interpreter reads the role from the message id.
    run.id.message_id = MessageId::validator(domain, RunnerRole::Proposer, &public(50));
    interpreter
        .run_effect(
            run,
            Effect::Fetch(FetchRequest::Block { slot, randao_reveal: RANDAO }),
            InputOrigin::default(),
        )
        .await;
    interpreter
        .run_effect(run, Effect::Reached(Milestone::Decided { round: Round(1) }), InputOrigin::default())
        .await;

    assert!(matches!(world.open_answer().await, Input::Fetched(None)));
    assert_eq!(node.seen(BLOCKS).len(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_request_is_repeated_until_the_decision() {
    let (world, _node) = refusing().await;
    let scope = world.committee.runs[&world.id()].scope;
    let (failures, is_decided) = (AtomicUsize::new(0), AtomicBool::new(false));
    let note = |_: &str| {
        let so_far = failures.fetch_add(1, Ordering::Relaxed) + 1;
        is_decided.store(so_far >= 2, Ordering::Relaxed);
    };
    for _ in 0..SLOTS {
        let slot = world.context.clock.slot().next();
        let fetch = BlockFetcher {
            context: &world.context,
            scope,
            slot,
            randao: RANDAO,
            is_decided: &is_decided,
            note: &note,
        };
        assert!(fetch.fetch_best_block(None).await.is_none());
        if is_decided.load(Ordering::Relaxed) {
            break;
        }
        failures.store(0, Ordering::Relaxed);
    }
    assert_eq!(failures.load(Ordering::Relaxed), 2);
}

/// The block was published while the request was on its way.
#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_after_the_decision_is_not_recorded() {
    let (world, node) = refusing().await;
    let scope = world.committee.runs[&world.id()].scope;
    let is_decided = Arc::new(AtomicBool::new(false));
    let decides = Arc::clone(&is_decided);
    let refuse = move |_: &Seen| {
        decides.store(true, Ordering::Relaxed);
        Answer::Json(500, "{}".to_owned())
    };
    node.on(BLOCKS, Answer::By(Arc::new(refuse)));
    let note = |said: &str| assert!(!is_decided.load(Ordering::Relaxed), "recorded: {said}");
    for _ in 0..SLOTS {
        let slot = world.context.clock.slot().next();
        let fetch = BlockFetcher {
            context: &world.context,
            scope,
            slot,
            randao: RANDAO,
            is_decided: &is_decided,
            note: &note,
        };
        assert!(fetch.fetch_best_block(None).await.is_none());
        if is_decided.load(Ordering::Relaxed) {
            return;
        }
    }
    panic!("no block was asked for");
}

/// Either this operator has missed the decision, or one of its beacon nodes has sent a false head event.
#[tokio::test(flavor = "multi_thread")]
async fn a_head_event_for_the_slot_stops_the_retries_but_not_the_first_request() {
    let (world, node) = refusing().await;
    let scope = world.committee.runs[&world.id()].scope;
    let (is_decided, note) = (&AtomicBool::new(false), &|said: &str| panic!("recorded: {said}"));
    for root in (1..).take(SLOTS).map(Root::repeat_byte) {
        let slot = world.context.clock.slot().next();
        world.context.monitors.heads.insert(RecentHead { slot, root, is_timely: true });
        let fetch = BlockFetcher { context: &world.context, scope, slot, randao: RANDAO, is_decided, note };
        assert!(fetch.fetch_best_block(None).await.is_none());
        if !node.seen(BLOCKS).is_empty() {
            break;
        }
    }
    assert_eq!(node.seen(BLOCKS).len(), 2, "one attempt: with builders, then without");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_block_requests_of_two_owners_differ_as_their_rules_say() {
    use super::registered::own_validator;
    use crate::{OwnValidator, OwnerRules};

    let (world, node) = refusing().await;
    let (scope, owner) = (world.committee.runs[&world.id()].scope, types::Address::repeat_byte);
    let eager = OwnerRules { builder_boost_factor: Some(250), ..OwnerRules::default() };
    let local = OwnerRules { builder: Some(false), ..OwnerRules::default() };
    world.context.proposals.owners.replace([(owner(1), eager), (owner(2), local)].into());
    for (number, boost) in [(1, 250), (2, 0), (3, 100)] {
        let own = OwnValidator { owner: owner(number), ..own_validator(&world) };
        let (earlier, is_decided) = (node.seen(BLOCKS).len(), &AtomicBool::new(false));
        let note = &|_: &str| is_decided.store(true, Ordering::Relaxed);
        for _ in (0..SLOTS).take_while(|_| !is_decided.load(Ordering::Relaxed)) {
            let slot = world.context.clock.slot().next();
            let fetch =
                BlockFetcher { context: &world.context, scope, slot, randao: RANDAO, is_decided, note };
            assert!(fetch.fetch_best_block(Some(&own)).await.is_none());
        }
        let request = node.seen(BLOCKS)[earlier].query.clone();
        assert!(request.contains(&format!("builder_boost_factor={boost}")), "{request}");
    }
}
