//! `newduty.MultiStartNewRunnerDutySpecTest`: a duty begins where another one was.

use anyhow::{Context, Result};
use serde::Deserialize;
use types::RefusalCode;

use super::machine::{RunnerUnderTest, past};
use super::model::{AnyDutyJson, BaseRunnerJson, Expected, RunnerJson};
use super::processing::env;
use super::sign_only::SignOnlyWorld;
use super::stubs::Stubs;
use super::world::World;
use super::{compare, run_with_shares};
use crate::compare::all;
use crate::suite::{Tests, Vector};

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Test {
    name: String,
    runner: RunnerJson,
    #[serde(flatten)]
    duty: AnyDutyJson,
    #[serde(flatten)]
    expected: Expected,
    #[serde(flatten)]
    stubs: Stubs,
}

pub(super) fn run(vector: &Vector<'_>) -> Result<Tests> {
    run_with_shares(vector, |test: &Test| &test.name, run_test)
}

fn run_test(vector: &Vector<'_>, outer: Option<&str>, test: &Test) -> Result<()> {
    let runner = &test.runner.base_runner;
    let duty = test.duty.decode()?;
    let mut env = env(vector, runner)?;
    env.stubs = test.stubs.clone();
    if runner.is_sign_only() {
        let mut world = SignOnlyWorld::restore(env, &test.runner, &duty)?;
        world.start()?;
        return all([test.expected.check(world.output(), true), world.compare(vector, outer, &test.name)]);
    }
    let mut world = World::new(env);
    let past = match earlier(&world, runner)? {
        Some(tested) => tested.into_previous_duty(),
        None => past(&world.env, runner, &duty)?,
    };
    world.start(&duty, past)?;
    test.expected.check_start(&world.output)?;
    // A runner that refuses a duty is still about the one before.
    let refused = world.output.was_refused(RefusalCode::DutyAlreadyPassed);
    let written = match (refused, earlier(&world, runner)?) {
        (true, Some(before)) => before.written(&world.env, false)?,
        _ => world.machines.values().next().context("the duty is refused")?.written(&world.env, false)?,
    };
    compare(vector, outer, &test.name, written)
}

fn earlier(world: &World<'_>, runner: &BaseRunnerJson) -> Result<Option<RunnerUnderTest>> {
    runner.state.as_ref().map(|state| RunnerUnderTest::restore(&world.env, runner, state)).transpose()
}
