//! The crypto pool takes its time: what the committee sends meanwhile does not end a duty.

use duty::runner::{PreviousDuty, Runner};
use duty::{Effect, Input, Milestone, RecombineTask, Stage};
use types::{BeaconFork, SignedSsvMessage, SsvFork};

use crate::machine::{Done, Machine};
use crate::recipes::aggregator_committee_plan;
use crate::runner::{Recipe, Selects, Walking, answer, setup};
use crate::seeded::Rng;
use crate::standin::{MEMBERS, own, recombine};
use crate::tag::signed_by;

/// An operator's selection proofs.
fn proofs(recipe: &Recipe, place: usize) -> SignedSsvMessage {
    // With this seed the vault refuses nothing.
    let mut rng = Rng::new(2);
    let mut machine = Walking::new(recipe, own(place));
    let mut signed = machine
        .step(Input::Begin, own(place), &mut rng)
        .done
        .into_iter()
        .filter_map(|done| if let Done::Sign(_, answer) = done { Some(answer) } else { None });
    let answer = signed.next().unwrap();
    let turn = machine.step(answer, own(place), &mut rng);
    let mut sent = turn
        .done
        .into_iter()
        .filter_map(|done| if let Done::Send(message) = done { Some(message) } else { None });
    signed_by(own(place).operator, sent.next().unwrap())
}

/// An aggregator committee duty that has received all selection proofs, and what it asks the pool for.
fn with_all_proofs() -> (Runner, Vec<RecombineTask>) {
    let plan = aggregator_committee_plan();
    let recipe = Recipe { plan, fork: SsvFork::Boole, beacon_fork: BeaconFork::Fulu, selects: Selects::All };
    let mut runner =
        Runner::new(setup(&recipe, own(0)), recipe.plan.clone(), PreviousDuty::default()).unwrap();
    let mut effects = runner.step(Input::Begin).effects;
    for place in 0..MEMBERS {
        effects.extend(runner.step(Input::Message(proofs(&recipe, place))).effects);
    }
    let tasks: Vec<RecombineTask> = effects
        .into_iter()
        .filter_map(|effect| if let Effect::Recombine { tasks, .. } = effect { Some(tasks) } else { None })
        .flatten()
        .collect();
    (runner, tasks)
}

#[test]
fn a_committee_with_all_proofs_received_waits_for_the_pool() {
    let (mut runner, tasks) = with_all_proofs();
    assert!(!runner.has_ended());
    let step = runner.step(Input::Recombined { stage: Stage::Pre, results: recombine(&tasks) });
    assert!(step.effects.iter().any(|effect| matches!(effect, Effect::Fetch(_))));
}

#[test]
fn an_empty_answer_for_the_first_proofs_does_not_discard_the_answer_for_all() {
    let (mut runner, tasks) = with_all_proofs();
    let (early, late) = tasks.split_at(1);
    let [_, for_all] = [early, late].map(|tasks| {
        let step = runner.step(Input::Recombined { stage: Stage::Pre, results: recombine(tasks) });
        let fetch = |effect| if let Effect::Fetch(fetch) = effect { Some(fetch) } else { None };
        step.effects.into_iter().find_map(fetch).unwrap()
    });
    assert!(runner.step(Input::Fetched(None)).refusal.is_none());
    let found = (0..20).find_map(|seed| answer(&for_all, BeaconFork::Fulu, own(0), &mut Rng::new(seed)));
    let step = runner.step(Input::Fetched(found));
    assert!(step.effects.iter().any(|effect| matches!(effect, Effect::Reached(Milestone::Value))));
}
