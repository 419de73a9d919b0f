//! The property tests of `duty`, with the fuzzer's choices in place of a seed. The properties are listed in their `main.rs`.

#![allow(dead_code, clippy::unwrap_used, reason = "the modules are those of a test")]

#[path = "../../../../rules/duty/tests/properties/books.rs"]
mod books;
#[path = "../../../../rules/duty/tests/properties/committee.rs"]
mod committee;
#[path = "../../../../rules/duty/tests/common/duties.rs"]
mod duties;
#[path = "../../../../rules/duty/tests/properties/forge.rs"]
mod forge;
#[path = "../../../../rules/duty/tests/properties/machine.rs"]
mod machine;
#[path = "../../../../rules/duty/tests/properties/recipes.rs"]
mod recipes;
#[path = "../../../../rules/duty/tests/properties/runner.rs"]
mod runner;
#[path = "../../../../rules/duty/tests/properties/standin.rs"]
mod standin;
#[path = "../../../../rules/duty/tests/common/tag.rs"]
mod tag;
#[path = "../../../../rules/duty/tests/properties/world.rs"]
mod world;

mod seeded {
    pub use crate::tape::Tape as Rng;
}

use types::SsvFork;

pub fn run(bytes: &[u8]) {
    let (tape, seen) = (&mut seeded::Rng::of(bytes), &mut books::Seen::default());
    let recipes = match tape.below(8) {
        0 => return world::history::<committee::Attesting>(&SsvFork::Alan, tape, seen),
        1 => return world::history::<committee::Attesting>(&SsvFork::Boole, tape, seen),
        2 => recipes::proposer(),
        3 => recipes::aggregator(),
        4 => recipes::contribution(),
        5 => recipes::aggregator_committee(),
        6 => recipes::registration(),
        _ => recipes::exit(),
    };
    world::history::<runner::Walking>(&recipes[tape.below(recipes.len())], tape, seen);
}
