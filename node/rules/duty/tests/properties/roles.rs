//! One property for each runner.

use types::SsvFork;

use crate::books::Seen;
use crate::committee::Attesting;
use crate::machine::Machine;
use crate::recipes;
use crate::runner::Walking;
use crate::seeded::{Kind, run};
use crate::world::history;

const RUNNERS: Kind =
    Kind { noun: "histories", variable: "CAPSTAN_PROPERTY_HISTORIES", package: "duty", few: 300 };

fn runner<M: Machine>(test: &str, recipes: &[M::Recipe]) {
    let mut seen = Seen::default();
    let head = run(&RUNNERS, test, |rng| {
        let recipe = &recipes[rng.below(recipes.len())];
        history::<M>(recipe, rng, &mut seen);
    });
    println!("{head}: {}", seen.tell());
}

#[test]
fn committee() {
    runner::<Attesting>("roles::committee", &[SsvFork::Alan, SsvFork::Boole]);
}

#[test]
fn proposer() {
    runner::<Walking>("roles::proposer", &recipes::proposer());
}

#[test]
fn aggregator() {
    runner::<Walking>("roles::aggregator", &recipes::aggregator());
}

#[test]
fn contribution() {
    runner::<Walking>("roles::contribution", &recipes::contribution());
}

#[test]
fn aggregator_committee() {
    runner::<Walking>("roles::aggregator_committee", &recipes::aggregator_committee());
}

#[test]
fn registration() {
    runner::<Walking>("roles::registration", &recipes::registration());
}

#[test]
fn exit() {
    runner::<Walking>("roles::exit", &recipes::exit());
}
