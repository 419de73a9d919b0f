use types::BeaconFork;

use super::machine::Said;
use super::replay::replay;
use super::{Fault, PAYLOAD, PUBLISHED, Rounds, Rule};
use crate::search::{bounds, breaks, holds, walks};

/// The rules that commit 0ad72088 lacked.
const OLD: &[Rule] = &[
    Rule::WideMargin,
    Rule::JoinWithoutRandao,
    Rule::Watch,
    Rule::LastRoundHasNoTimer,
    Rule::BuilderPublishes,
];

const ONE_DEAD: &[Fault] = &[Fault::None, Fault::Dead(0), Fault::Dead(1), Fault::Dead(2), Fault::Dead(3)];
const ANY_FAULT: &[Fault] = &[
    Fault::None,
    Fault::Dead(0),
    Fault::Dead(1),
    Fault::Dead(2),
    Fault::Dead(3),
    Fault::Dies(0),
    Fault::Dies(2),
    Fault::Dies(3),
    Fault::OldParent { is_noticed: true },
    Fault::OldParent { is_noticed: false },
    Fault::PaysStranger { is_noticed: true },
    Fault::PaysStranger { is_noticed: false },
];

const PLAIN: Rounds = Rounds {
    fork: BeaconFork::Fulu,
    faults: ONE_DEAD,
    build_ticks: &[1, 12, 16, 19, 30],
    clock_ticks: &[],
    suspicions: false,
    slow_messages: 0,
    go_nodes: 0,
    go_lead_ticks: 10,
    without: &[],
};
const ALL_AT_ONCE: Rounds = Rounds {
    faults: ANY_FAULT,
    clock_ticks: &[-5, 5],
    suspicions: true,
    slow_messages: 1,
    go_nodes: 3,
    ..PLAIN
};

fn holds_and_replays(name: &str, model: &Rounds) {
    for trace in holds(name, model) {
        replay(model, &trace);
    }
}

#[test]
fn capstans_sign_a_block_whenever_their_blocks_arrive() {
    const EVERY_TICK: &[i8] = &[
        1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27,
        28, 29, 30,
    ];
    let small = Rounds { faults: ANY_FAULT, ..PLAIN };
    holds_and_replays("rounds, block times", &bounds(small, Rounds { build_ticks: EVERY_TICK, ..PLAIN }));
}

#[test]
fn capstans_sign_a_block_with_wrong_clocks_and_suspicions() {
    let full = Rounds { go_nodes: 0, build_ticks: &[1, 16, 30], ..ALL_AT_ONCE };
    let small = Rounds { slow_messages: 0, build_ticks: &[1, 16], ..full };
    holds_and_replays("rounds, clocks", &bounds(small, full));
}

#[test]
fn capstans_and_go_nodes_sign_a_block() {
    let full = Rounds { build_ticks: &[1, 16, 30], slow_messages: 0, ..ALL_AT_ONCE };
    let small = Rounds { clock_ticks: &[], build_ticks: &[1, 16], ..full };
    let slow = Rounds { clock_ticks: &[], suspicions: false, slow_messages: 1, ..full };
    for model in bounds(vec![small], vec![full, slow]) {
        holds_and_replays("rounds, Go nodes", &model);
    }
}

#[test]
fn a_block_is_signed_with_the_deadlines_of_gloas() {
    let small =
        Rounds { fork: BeaconFork::Gloas, faults: ANY_FAULT, build_ticks: &[1, 16], go_nodes: 3, ..PLAIN };
    holds_and_replays(
        "rounds, Gloas",
        &bounds(small, Rounds { build_ticks: &[1, 8, 16, 30], suspicions: true, ..small }),
    );
}

#[test]
fn the_runner_takes_every_input_as_the_model_does() {
    // Beyond the premises too.
    let model =
        Rounds { slow_messages: 8, go_lead_ticks: 30, build_ticks: &[1, 15, 16, 17, 21, 30], ..ALL_AT_ONCE };
    let traces = walks(&model, bounds(24, 1_000), 200);
    let said: Vec<_> = traces.iter().map(|trace| replay(&model, trace)).collect();
    let count = |what| said.iter().filter(|words| words.has(what)).count();
    let [first, second] = [Said::Decided1, Said::Decided2].map(count);
    println!(
        "rounds: the runner agrees in {} runs; round 1 decides {first}, the next leader's block {second}",
        said.len()
    );
    assert!(first > 0 && second > 0);
}

/// The counterexample with the rules of 0ad72088, and with only this rule taken out.
fn needs(name: &str, rule: &'static [Rule], model: Rounds, invariant: &'static str) {
    breaks(&format!("rounds of 0ad72088, {name}"), &Rounds { without: OLD, ..model }, invariant);
    breaks(&format!("rounds without {rule:?}"), &Rounds { without: rule, ..model }, invariant);
}

#[test]
fn a_narrow_margin_loses_the_block_of_a_clock_that_is_a_little_off() {
    let model = Rounds { build_ticks: &[1], clock_ticks: &[-2, 2], ..PLAIN };
    needs("a clock a little off", &[Rule::WideMargin], model, PUBLISHED);
}

#[test]
fn an_operator_that_lacks_the_randao_must_join_all_the_same() {
    // Only a narrow margin loses messages in this model.
    let model = Rounds { faults: &[Fault::Dead(3)], build_ticks: &[1], clock_ticks: &[2], ..PLAIN };
    let narrow = Rounds { without: &[Rule::WideMargin, Rule::JoinWithoutRandao], ..model };
    breaks("rounds without [WideMargin, JoinWithoutRandao]", &narrow, PUBLISHED);
}

#[test]
fn a_timer_in_the_last_round_lets_the_quickest_operator_walk_out() {
    let model = Rounds { faults: &[Fault::Dead(0)], build_ticks: &[1, 18], ..PLAIN };
    breaks("rounds of 0ad72088, the last round", &Rounds { without: OLD, ..model }, PUBLISHED);
    // The watch brings the others along sooner, so it takes a slower block.
    let model = Rounds { build_ticks: &[1, 30], without: &[Rule::LastRoundHasNoTimer], ..model };
    breaks("rounds without [LastRoundHasNoTimer]", &model, PUBLISHED);
}

#[test]
fn a_builder_that_must_lead_loses_the_payload_in_the_second_round() {
    let model = Rounds { faults: &[Fault::None], build_ticks: &[1, 15, 16], ..PLAIN };
    needs("the payload", &[Rule::BuilderPublishes], model, PAYLOAD);
}

#[test]
fn a_timer_alone_leaves_a_slow_leader_for_a_dead_one() {
    let model = Rounds { faults: &[Fault::Dead(1)], build_ticks: &[1, 18], without: &[Rule::Watch], ..PLAIN };
    breaks("rounds without [Watch]", &model, PUBLISHED);
}

#[test]
fn a_next_leader_that_dies_in_the_slot_is_beyond_the_premises() {
    let model = Rounds { faults: &[Fault::Dies(1)], build_ticks: &[1, 18], ..PLAIN };
    replay(&model, &breaks("rounds, the next leader dies", &model, PUBLISHED));
}

#[test]
fn a_go_node_that_is_far_ahead_is_beyond_the_premises() {
    let model = Rounds { go_nodes: 1, go_lead_ticks: 15, build_ticks: &[1, 16], ..PLAIN };
    replay(&model, &breaks("rounds, a Go node far ahead", &model, PUBLISHED));
}

#[test]
#[should_panic = "the runner and the model of operator 1"]
fn the_replay_notices_a_model_that_differs_from_the_runner() {
    let without = &[Rule::BuilderPublishes];
    let model = Rounds { faults: &[Fault::None], build_ticks: &[1, 16], without, ..PLAIN };
    replay(&model, &breaks("rounds, unlike the runner", &model, PAYLOAD));
}
