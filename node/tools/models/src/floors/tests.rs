use std::collections::HashSet;
use std::mem::discriminant;

use stateright::Model;

use super::Name::{A, B};
use super::replay::replay;
use super::share::Commit::{self, Done};
use super::{ABOVE_FLOORS, Before, COVERED, Floors, Knows, NO_CONFLICT, NOT_GUESSED, Rule, Step};
use crate::search::{Trace, bounds, breaks, holds, walks};

const SOUND: Floors = Floors {
    first_epoch: 3,
    last_epoch: 5,
    takeovers: 2,
    failed_writes: 0,
    restarts: 0,
    without: None,
    opening: &[],
};

#[test]
fn every_permit_is_above_the_floors_and_covered() {
    let short = Floors { last_epoch: 4, ..SOUND };
    let full = vec![
        Floors { first_epoch: 2, takeovers: 3, ..short },
        Floors { failed_writes: 1, ..SOUND },
        Floors { failed_writes: 1, restarts: 1, ..short },
    ];
    for model in bounds(vec![short], full) {
        for trace in holds("floors", &model) {
            replay(&model, &trace);
        }
    }
}

#[test]
fn the_vault_takes_every_step_as_the_model_does() {
    let model =
        Floors { first_epoch: 2, last_epoch: 120, takeovers: 30, failed_writes: 16, restarts: 4, ..SOUND };
    let traces = walks(&model, bounds(10, 400), 400);
    let permits: usize = traces.iter().map(|trace| replay(&model, trace)).sum();
    let steps: Vec<_> = traces.iter().flat_map(|trace| &trace.steps).map(|(step, _)| step).collect();
    println!("floors: the vault agrees in {} steps, with {permits} permits", steps.len());
    let kinds: HashSet<_> = steps.into_iter().map(discriminant).collect();
    assert!(permits > 0 && kinds.len() == 20, "{permits} permits, and {} kinds of steps", kinds.len());
}

/// The counterexample without a rule. The real vault then takes its steps, as far as the rule lets them happen.
fn needs(rule: Rule, model: Floors, invariant: &'static str) {
    let broken =
        breaks(&format!("floors without {rule:?}"), &Floors { without: Some(rule), ..model }, invariant);
    let mut trace = Trace::<Floors> { start: broken.start, steps: Vec::new() };
    for (step, _) in broken.steps {
        let next = model.next_steps(trace.end()).into_iter().find(|(possible, _)| *possible == step);
        let Some(next) = next else { break };
        trace.steps.push(next);
    }
    replay(&model, &trace);
}

#[test]
fn without_the_fence_two_machines_vote() {
    needs(Rule::Fence, Floors { last_epoch: 4, ..SOUND }, NO_CONFLICT);
}

#[test]
fn without_the_merge_a_successor_lacks_a_permit() {
    needs(Rule::Merge, Floors { last_epoch: 4, ..SOUND }, COVERED);
}

#[test]
fn an_open_source_that_is_stored_blocks_a_chain_that_does_not_justify() {
    needs(Rule::OpenIsNotStored, SOUND, NOT_GUESSED);
}

#[test]
fn an_open_floor_that_is_stored_as_armed_is_lost_in_a_crash() {
    needs(Rule::OpenIsDisarmed, Floors { last_epoch: 4, takeovers: 1, restarts: 1, ..SOUND }, ABOVE_FLOORS);
}

#[test]
fn a_share_that_signs_while_it_waits_for_the_time_is_below_its_floor() {
    needs(Rule::WaitingSignsNothing, Floors { last_epoch: 4, takeovers: 1, ..SOUND }, ABOVE_FLOORS);
}

#[test]
fn a_successor_that_inherits_no_open_floor_surrounds_a_vote() {
    let opening =
        &[Step::Arm(B, Knows::TimeAndJustified, Done), Step::NextEpoch { justified: 3 }, Step::CopyVotes];
    needs(Rule::Inherit, Floors { opening, ..SOUND }, ABOVE_FLOORS);
}

#[test]
fn without_a_floor_after_a_pause_the_group_votes_beside_a_copy() {
    needs(Rule::RaiseAfterPause, Floors { last_epoch: 4, ..SOUND }, ABOVE_FLOORS);
}

#[test]
fn a_stopped_share_needs_the_floor_after_a_pause_too() {
    let opening = &[
        Step::Arm(A, Knows::Time, Done),
        Step::Prepare { machine: A, is_long_pause: false, before: Before::NoNeed },
        Step::BeginTerm(A),
        Step::Merge(A, Done),
        Step::Inherit(A, Done),
        Step::NextEpoch { justified: 3 },
        Step::Claim(A),
        Step::Settle(A, Knows::TimeAndJustified, Commit::Lost),
    ];
    needs(Rule::RaiseStopped, Floors { failed_writes: 1, opening, ..SOUND }, ABOVE_FLOORS);
}

#[test]
fn a_share_that_the_first_holder_lacks_needs_the_floor_after_a_pause_too() {
    needs(Rule::RaiseForLaterHolders, Floors { last_epoch: 4, ..SOUND }, ABOVE_FLOORS);
}

#[test]
fn the_heir_of_a_group_needs_its_floors_too() {
    needs(Rule::DisarmAtDissolve, Floors { last_epoch: 4, takeovers: 1, ..SOUND }, ABOVE_FLOORS);
}

#[test]
#[should_panic = "the row is"]
fn the_replay_notices_a_model_that_differs_from_the_vault() {
    let model = Floors { without: Some(Rule::OpenIsDisarmed), ..SOUND };
    for trace in walks(&model, 12, 20) {
        replay(&model, &trace);
    }
}
