use super::branches::Finding;
use super::choose::choose;
use super::history::Block;
use super::question::{Basis, Grade, Question, SlotTimes};
use super::*;
use std::cell::RefCell;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use types::{Epoch, Root};

use Standing::{Behind, InStep, OtherBranch, Unknown};

const NOW: Slot = Slot(1_000);
const LAST_RESORT: Duration = Duration::from_millis(3_400);

/// The block of a slot has the same root at every node. Branches have their blocks in different slots.
fn root(slot: u64) -> Root {
    Root::left_padding_from(&slot.to_be_bytes())
}

/// A sound node that has announced the blocks of these slots.
fn node(slots: impl IntoIterator<Item = u64>) -> Report {
    let mut history = HeadHistory::default();
    for slot in slots {
        history.push_event(Head {
            slot: Slot(slot),
            block: root(slot),
            epoch_transition: false,
            previous_duty_dependent_root: root((slot / 32).saturating_sub(1) * 32),
            current_duty_dependent_root: root(slot / 32 * 32),
            execution_optimistic: false,
        });
    }
    let head = history.newest().map(|head| head.slot);
    Report { head, history, is_serving: true, is_reliable: true, has_kept_up: true, ..Report::default() }
}

fn down(report: Report) -> Report {
    Report { is_serving: false, is_reliable: false, ..report }
}

fn belief<const N: usize>(reports: [Report; N]) -> Belief {
    Belief::new(reports.into(), &Branches::default(), 1, 32, NOW)
}

/// With a split between the nodes at each of these pairs of places.
fn standings<const N: usize>(agreement: usize, reports: [Report; N], splits: &[[usize; 2]]) -> [Standing; N] {
    let mut branches = Branches::default();
    for [lead, spare] in splits.iter().map(|pair| pair.map(NodeId)) {
        branches.record(Pair { lead, spare }, Default::default(), Finding::Split(Block::default()));
    }
    let belief = Belief::new(reports.into(), &branches, agreement, 32, NOW);
    std::array::from_fn(|place| belief.standing(NodeId(place), NOW))
}

#[test]
fn on_one_chain_the_newest_head_counts_even_if_its_node_is_down() {
    assert_eq!(standings(1, [node(880..=889), node(880..=900)], &[]), [Behind, InStep]);
    assert_eq!(
        standings(1, [down(node(1..=9)), node(1..=8), node([5_000])], &[]),
        [Unknown, Behind, Unknown]
    );
}

#[test]
fn in_a_split_the_first_node_decides_unless_too_few_agree_with_it() {
    let thin = || node([1, 2, 5]);
    let thick = || node([1, 2, 3, 4, 6, 7]);
    let alone = [[0, 1], [0, 2]];
    assert_eq!(standings(1, [thin(), thick(), thick()], &alone), [InStep, OtherBranch, OtherBranch]);
    assert_eq!(
        standings(1, [Report::default(), thick(), thick()], &alone),
        [Unknown, OtherBranch, OtherBranch]
    );
    assert_eq!(standings(2, [thin(), thick(), thick()], &alone), [OtherBranch, InStep, InStep]);
    assert_eq!(standings(1, [node([1]), thin(), thick()], &[[1, 2]]), [Behind, InStep, OtherBranch]);
}

fn failing(report: Report) -> Report {
    Report { is_failing: true, ..report }
}

#[test]
fn a_failing_node_stands_like_one_that_is_down() {
    let boasting = failing(Report { head: Some(Slot(12)), ..node(1..=8) });
    assert_eq!(standings(1, [boasting, node(1..=9)], &[]), [Unknown, InStep]);
    assert_eq!(standings(1, [failing(node(1..=9)), node(1..=8)], &[]), [Unknown, Behind]);
    assert_eq!(standings(1, [failing(node([1, 5])), node(1..=4)], &[[0, 1]]), [Unknown, OtherBranch]);
}

#[test]
fn a_single_block_holds_the_spare_only_while_its_node_works() {
    let mut branches = Branches::default();
    branches.record(Pair { lead: NodeId(0), spare: NodeId(1) }, Default::default(), Finding::Skips);
    let holds = |lead| Belief::new(vec![lead, node(1..=4)], &branches, 1, 32, NOW).is_left_out(NodeId(1));
    assert!(holds(node([1, 5])));
    assert!(!holds(down(node([1, 5]))));
    assert!(!holds(failing(node([1, 5]))));
    assert!(holds(Report { head: Some(Slot(6)), ..node([1, 5]) }), "its next block may be the second");
}

#[tokio::test(start_paused = true)]
async fn the_head_of_a_failing_node_is_waited_for_only_until_the_attestation_is_due() {
    for (asked_at, waited) in [(2_000, 2_000), (4_000, 10)] {
        let both = belief([failing(node([99, 100])), node([99])]);
        let question = Question::attestation(both, Slot(100), Duration::from_millis(500), at(asked_at));
        let (accepted, _, took) = run(question, &[SILENT, (10, Some(99))]).await;
        assert_eq!((accepted, took), (vec![1], waited));
    }
}

#[test]
fn events_prove_only_the_next_block_and_only_if_it_has_the_same_source() {
    let block = |slot| Block { slot: Slot(slot), root: root(slot) };
    assert!(node([40, 41]).history.continues(block(40)));
    assert!(!node([62, 65]).history.continues(block(62)), "its epoch rests on a block that was not told");
    assert!(!node([40, 41, 42]).history.continues(block(40)));
    assert!(!node([41, 40]).history.continues(block(41)));
}

/// So many milliseconds into a slot of 12 s before Gloas.
fn at(millis: u64) -> SlotTimes {
    let length = Duration::from_secs(12);
    SlotTimes {
        length,
        elapsed: Duration::from_millis(millis),
        votes_due: length / 3,
        aggregates_due: length * 2 / 3,
    }
}

fn on(slot: u64) -> Basis {
    Basis::new(Some(root(slot)), Some(Slot(slot)))
}

#[test]
fn an_older_block_is_the_last_resort_and_only_if_it_is_worth_something() {
    let both = || belief([node(90..=99), node(90..=98)]);
    let vote = |is_last_chance| {
        Question::attestation(
            both(),
            Slot(100),
            Duration::ZERO,
            at(if is_last_chance { 6_000 } else { 5_999 }),
        )
    };
    assert_eq!(vote(false).grade(NodeId(1), on(99)), Grade::Current(Some(Slot(99))), "it has caught up");
    assert_eq!(vote(false).grade(NodeId(1), on(98)), Grade::Behind);
    assert_eq!(vote(true).grade(NodeId(1), on(98)), Grade::Stale(Some(Slot(98))));
    assert_eq!(vote(true).grade(NodeId(1), on(95)), Grade::Behind, "it lacks the target");
    assert_eq!(vote(true).grade(NodeId(1), Basis { slot: None, ..on(1) }), Grade::Behind);
    let block = |oldest| Question::block(both(), Slot(100), Some(Slot(oldest)), Duration::ZERO, LAST_RESORT);
    assert_eq!(block(99).grade(NodeId(1), on(98)), Grade::Behind);
    assert_eq!(block(98).grade(NodeId(1), on(98)), Grade::Stale(Some(Slot(98))));
    assert_eq!(block(98).grade(NodeId(0), on(98)), Grade::Doubtful(Some(Slot(98))), "it reorgs a late block");
    assert_eq!(block(99).grade(NodeId(0), on(98)), Grade::Stale(Some(Slot(98))));
}

#[test]
fn duties_are_judged_by_their_dependent_root() {
    for (fixed_in, right) in [(3, 96), (2, 64)] {
        let duties = Question::duties(belief([node(90..=99), node([95])]), Epoch(fixed_in), Duration::ZERO);
        let of = |dependent, head| Basis::new(Some(root(dependent)), Some(Slot(head)));
        assert!(duties.is_settled_by(duties.grade(NodeId(1), of(right, 95))));
        assert!(matches!(duties.grade(NodeId(0), of(7, 99)), Grade::Doubtful(_)));
    }
    let duties = Question::duties(belief([node(90..=99), node([20])]), Epoch(2), Duration::ZERO);
    assert_eq!(duties.grade(NodeId(1), on(20)), Grade::Behind);
}

/// After so many milliseconds, a node answers on the block of a slot, or fails.
type Does = (u64, Option<u64>);
const SILENT: Does = (4_000, None);

fn never(_: NodeId, _: Slot) -> impl Future<Output = ()> {
    std::future::pending()
}

/// Whose answers count, who was asked when, and how long it took: in virtual milliseconds, with a delay of
/// 1,000.
async fn run(question: Question, nodes: &[Does]) -> (Vec<usize>, Vec<(usize, u128)>, u128) {
    let (start, asked) = (Instant::now(), RefCell::new(Vec::new()));
    let ask = |NodeId(place)| {
        asked.borrow_mut().push((place, start.elapsed().as_millis()));
        let (after, slot) = nodes[place];
        async move {
            sleep(Duration::from_millis(after)).await;
            slot.map(|slot| (on(slot), slot)).ok_or(())
        }
    };
    let ids = (0..nodes.len()).map(NodeId).collect();
    let outcome = choose(&question, ids, Duration::from_secs(1), ask, never, |one, other| one == other).await;
    let accepted = outcome.accepted.iter().map(|answer| answer.node.0).collect();
    (accepted, asked.into_inner(), start.elapsed().as_millis())
}

#[tokio::test(start_paused = true)]
async fn a_read_moves_on_after_a_failure_or_a_silence_and_a_slow_node_may_still_win() {
    let read = || Question::read(belief([node([99]), node([99])]));
    assert_eq!(run(read(), &[(900, Some(99)), (1, Some(99))]).await, (vec![0], vec![(0, 0)], 900));
    assert_eq!(run(read(), &[(30, None), (20, Some(99))]).await, (vec![1], vec![(0, 0), (1, 30)], 50));
    assert_eq!(run(read(), &[SILENT, (20, Some(99))]).await, (vec![1], vec![(0, 0), (1, 1_000)], 1_020));
    assert_eq!(run(read(), &[(1_500, Some(99)), SILENT]).await.2, 1_500);
    assert_eq!(run(read(), &[(10, None), (10, None)]).await, (vec![], vec![(0, 0), (1, 10)], 20));
    assert_eq!(run(read(), &[]).await, (vec![], vec![], 0));
}

#[tokio::test(start_paused = true)]
async fn a_stalled_node_is_asked_last_and_used_only_when_the_other_has_failed() {
    let read = || Question::read(belief([node([20]), node([99])]));
    let asked = vec![(1, 0), (0, 1_000)];
    assert_eq!(run(read(), &[(1, Some(20)), (2_000, Some(99))]).await, (vec![1, 0], asked.clone(), 2_000));
    assert_eq!(run(read(), &[(1, Some(20)), SILENT]).await, (vec![0], asked, 4_000));
}

#[tokio::test(start_paused = true)]
async fn blocks_of_equals_are_collected_until_the_wait_ends() {
    let blocks = async |first: Report, nodes: [Does; 2]| {
        let all = belief([first, node([99]), node([98])]);
        let question =
            Question::block(all, Slot(100), Some(Slot(99)), Duration::from_millis(1_250), LAST_RESORT);
        let (accepted, asked, took) = run(question, &[nodes[0], nodes[1], (1, Some(98))]).await;
        (accepted, asked.len(), took)
    };
    let (sound, quick) = (|| node([99]), (200, Some(99)));
    assert_eq!(blocks(sound(), [(1_100, Some(99)), quick]).await, (vec![0, 1], 2, 1_100));
    assert_eq!(blocks(sound(), [(1_300, Some(99)), quick]).await, (vec![1], 2, 1_250));
    assert_eq!(blocks(sound(), [(100, None), quick]).await, (vec![1], 2, 200));
    assert_eq!(blocks(Report { is_reliable: false, ..sound() }, [SILENT, quick]).await, (vec![1], 2, 200));
    assert_eq!(blocks(sound(), [(2_300, Some(99)), SILENT]).await, (vec![0], 3, 2_300), "no orphan");
    assert_eq!(blocks(sound(), [(100, None), (200, None)]).await, (vec![], 4, 500), "one is asked again");
}

#[tokio::test(start_paused = true)]
async fn an_attestation_waits_for_the_head_of_the_slot_and_for_enough_voices() {
    let vote = async |agreement, nodes: [Does; 2]| {
        let both = Belief::new(vec![node([99]), node([99])], &Branches::default(), agreement, 32, NOW);
        let (accepted, _, took) =
            run(Question::attestation(both, Slot(100), Duration::from_millis(500), at(9_000)), &nodes).await;
        (accepted, took)
    };
    assert_eq!(vote(1, [SILENT, (10, Some(100))]).await, (vec![1], 10));
    assert_eq!(vote(1, [SILENT, (10, Some(99))]).await, (vec![1], 500));
    assert_eq!(vote(1, [(10, Some(99)), (400, Some(100))]).await, (vec![1, 0], 400));
    assert_eq!(vote(2, [(900, Some(100)), (10, Some(100))]).await, (vec![0, 1], 900));
    assert_eq!(vote(2, [SILENT, (10, Some(100))]).await, (vec![], 4_000));
}

#[tokio::test(start_paused = true)]
async fn an_older_head_is_taken_a_second_before_the_forks_aggregates() {
    for (aggregates_due, waited) in [(8_000, 3_500), (6_000, 1_500)] {
        let times = SlotTimes { aggregates_due: Duration::from_millis(aggregates_due), ..at(3_500) };
        let both = belief([node([99]), node([99, 100])]);
        let question = Question::attestation(both, Slot(100), Duration::from_millis(500), times);
        let (accepted, _, took) = run(question, &[(10, Some(99)), SILENT]).await;
        assert_eq!((accepted, took), (vec![0], waited));
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_gets_the_parent_is_asked_for_a_block_at_once_while_the_other_is_silent() {
    let question =
        Question::block(belief([node([98]), node([99])]), Slot(100), None, Duration::ZERO, LAST_RESORT);
    let start = Instant::now();
    let ask = |NodeId(place)| async move {
        sleep(Duration::from_millis(if place == 0 { 100 } else { 4_000 })).await;
        Ok::<_, ()>((on(99), place))
    };
    let catch_up = |_, _| sleep(Duration::from_millis(300));
    let nodes = vec![NodeId(0), NodeId(1)];
    let outcome = choose(&question, nodes, Duration::from_secs(2), ask, catch_up, |_, _| false).await;
    assert_eq!((outcome.accepted[0].value, start.elapsed().as_millis()), (0, 400));
}

#[tokio::test(start_paused = true)]
async fn a_block_that_pays_another_waits_for_a_node_that_only_lacks_the_parent() {
    for (head, builder, waited) in [(98, 0, 1_300), (70, 1, 200)] {
        let both = belief([node([head]), node([99])]);
        let question = Question::block(both, Slot(100), Some(Slot(99)), Duration::from_secs(1), LAST_RESORT);
        let start = Instant::now();
        let has_parent_at = start + Duration::from_millis(1_200);
        let ask = |NodeId(place)| async move {
            let parent = if place == 1 || Instant::now() >= has_parent_at { 99 } else { head };
            sleep(Duration::from_millis(100)).await;
            Ok::<_, ()>((Basis { pays_another: place == 1, ..on(parent) }, place))
        };
        let catch_up = |_, _| tokio::time::sleep_until(has_parent_at);
        let nodes = vec![NodeId(0), NodeId(1)];
        let outcome = choose(&question, nodes, Duration::from_secs(2), ask, catch_up, |_, _| false).await;
        assert_eq!((outcome.accepted[0].value, start.elapsed().as_millis()), (builder, waited));
    }
}

#[tokio::test(start_paused = true)]
async fn a_hiccup_of_the_current_node_does_not_wait_for_the_block_of_a_stalled_one() {
    for is_serving in [true, false] {
        hiccup(Report { is_serving, ..node([99]) }).await;
    }
}

async fn hiccup(current: Report) {
    let both = belief([current, node([70])]);
    let question = Question::block(both, Slot(100), Some(Slot(99)), Duration::from_secs(1), LAST_RESORT);
    let (start, answers) = (Instant::now(), RefCell::new(vec![(300, Some(99)), (10, None)]));
    let ask = |NodeId(place)| {
        let (after, slot) = if place == 0 { answers.borrow_mut().pop().unwrap() } else { (2_000, Some(70)) };
        async move {
            sleep(Duration::from_millis(after)).await;
            slot.map(|slot| (on(slot), slot)).ok_or(())
        }
    };
    let outcome =
        choose(&question, vec![NodeId(0), NodeId(1)], Duration::from_secs(1), ask, never, |_, _| false).await;
    assert_eq!((outcome.accepted[0].value, start.elapsed().as_millis()), (99, 410));
}
