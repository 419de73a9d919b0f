//! `tests.MsgProcessingSpecTest`, `tests.MultiMsgProcessingSpecTest`: messages into one runner.

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde_json::Value;
use types::{CommitteeMember, RunnerRole};

use super::env::{Aggregators, Env};
use super::machine::{RunnerUnderTest, past};
use super::model::{AnyDutyJson, BaseRunnerJson, Expected, RunnerJson};
use super::shares::Shares;
use super::sign_only::SignOnlyWorld;
use super::stubs::Stubs;
use super::world::{World, proposal_slot};
use super::{compare, run_with_shares};
use crate::compare::all;
use crate::json::list;
use crate::model::SignedJson;
use crate::suite::{Tests, Vector};

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Test {
    name: String,
    runner: RunnerJson,
    #[serde(deserialize_with = "list", default)]
    pre_duty_messages: Vec<SignedJson>,
    #[serde(deserialize_with = "list")]
    messages: Vec<SignedJson>,
    decided_slashable: bool,
    dont_start_duty: bool,
    #[serde(deserialize_with = "list", default)]
    beacon_aggregators: Vec<Value>,
    #[serde(deserialize_with = "list", default)]
    beacon_aggregators_values: Vec<bool>,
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

impl Test {
    fn aggregators(&self) -> Result<Aggregators> {
        let number = |value: &Value| value.as_u64().or_else(|| value.as_str()?.parse().ok());
        let index = |value: &Value| number(value).context("an index");
        let indices = self.beacon_aggregators.iter().map(index).collect::<Result<Vec<u64>>>()?;
        let committees = indices.into_iter().zip(self.beacon_aggregators_values.iter().copied()).collect();
        Ok(Aggregators { committees, proofs: None })
    }
}

/// The surroundings of a runner. One without consensus does not name its committee; all have the operators of the same keys.
pub(super) fn env<'a>(vector: &Vector<'a>, runner: &BaseRunnerJson) -> Result<Env<'a>> {
    let shares = Shares::decode(&runner.share)?;
    let member: CommitteeMember = match &runner.controller {
        Some(controller) => controller.committee_member.decode()?,
        None => vector.archive.keys.member(shares.operators().context("no share")?)?,
    };
    Env::new(vector.archive, member, shares)
}

fn run_test(vector: &Vector<'_>, outer: Option<&str>, test: &Test) -> Result<()> {
    let runner = &test.runner.base_runner;
    let role = RunnerRole::from_number(runner.runner_role_type);
    let mut env = env(vector, runner)?;
    env.aggregators = test.aggregators()?;
    env.stubs = test.stubs.clone();
    let duty = test.duty.decode()?;
    if runner.is_sign_only() {
        let mut world = SignOnlyWorld::restore(env, &test.runner, &duty)?;
        world.messages(&test.pre_duty_messages)?;
        if !test.dont_start_duty {
            world.start()?;
        }
        world.messages(&test.messages)?;
        return all([test.expected.check(world.output(), true), world.compare(vector, outer, &test.name)]);
    }
    ensure!(test.pre_duty_messages.is_empty(), "messages before a duty with consensus");
    let tested = match &runner.state {
        Some(state) => Some(RunnerUnderTest::restore(&env, runner, state)?),
        None => None,
    };
    let mut world = World::new(env);
    match tested {
        Some(tested) => drop(world.insert(tested)?),
        None => {
            let past = past(&world.env, runner, &duty)?;
            match test.dont_start_duty {
                // The reference's runner can stand there without a duty; a duty that has not begun is what comes next to it.
                true => drop(world.create(&duty, past)?),
                false => world.start(&duty, past)?,
            }
        }
    }
    for message in &test.messages {
        let message = message.decode()?;
        let proposed = message.as_ref().and_then(proposal_slot);
        world.message(message)?;
        if test.decided_slashable && role.is_committee_role() {
            world.env.slashable.extend(proposed);
        }
    }
    let tested = world.machines.values().next().context("the duty is refused")?;
    let written = tested.written(&world.env, false)?;
    all([test.expected.check(&world.output, true), compare(vector, outer, &test.name, written)])
}
