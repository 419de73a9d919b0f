//! `runnerconstruction.RunnerConstructionSpecTest`: how many shares each role takes. Our machines are made with a duty, so each is
//! made for one of all the shares there are, and the duty of one validator for the first.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use duty::Refusal;
use duty::runner::PreviousDuty;
use duty::sign_only::SignOnlyRunner;
use serde::Deserialize;
use serde_json::Value;
use types::{
    AggregatorCommitteeDuty, BeaconRole, CommitteeDuty, PublicKeyBytes, RefusalCode, RunnerRole,
    ValidatorIndex,
};

use super::env::Env;
use super::machine::RunnerUnderTest;
use super::model::{Duty, SLOT, test_duty};
use super::shares::Shares;
use crate::keys::DEFAULT_COMMITTEE;
use crate::suite::{Tests, Vector};

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Test {
    shares: BTreeMap<String, Value>,
    /// What the reference says, by role; nothing if it makes the runner.
    role_error: Option<BTreeMap<String, String>>,
    /// The same, where it has a number.
    #[serde(default)]
    role_error_code: BTreeMap<String, u64>,
}

pub(super) fn run(vector: &Vector<'_>) -> Result<Tests> {
    let test: Test = vector.parse()?;
    let one = |(role, expected): (String, String)| {
        let outcome = construct(vector, &test, &role, &expected).into();
        (format!("role {role}"), outcome)
    };
    let numbered =
        test.role_error_code.iter().map(|(role, number)| (role.clone(), format!("refusal {number}")));
    Ok(test.role_error.clone().into_iter().flatten().chain(numbered).map(one).collect())
}

fn construct(vector: &Vector<'_>, test: &Test, role: &str, expected: &str) -> Result<()> {
    let member = vector.archive.keys.member(DEFAULT_COMMITTEE)?;
    let env = Env::new(vector.archive, member, Shares::decode(&test.shares)?)?;
    let role = RunnerRole::from_number(role.parse()?);
    let mut validators: Vec<ValidatorIndex> = env.shares.validators().collect();
    if validators.is_empty() {
        validators.push(ValidatorIndex(1));
    }
    let duty = duty(role, &validators, vector.archive.keys.validator)?;
    let made = match (role, &duty) {
        (RunnerRole::PayloadAttester | RunnerRole::ProposerPreferences, Duty::Validator(duty)) => {
            SignOnlyRunner::new(env.sign_only_setup(duty.slot), duty.clone(), Vec::new()).map(drop)
        }
        _ => RunnerUnderTest::new(&env, &duty, PreviousDuty::default())?.map(drop),
    };
    match made {
        Ok(()) => ensure!(expected.is_empty(), "made, where {expected:?} was expected"),
        Err(refusal) => {
            ensure!(
                reference_message(&refusal) == Some(expected),
                "expected {expected:?}, refused: {refusal}"
            );
        }
    }
    Ok(())
}

/// What the reference says for a refusal of ours; its constructors have no numbers.
fn reference_message(refusal: &Refusal) -> Option<&'static str> {
    if matches!(refusal, Refusal::NotOneShare { .. }) {
        return Some("must have one share");
    }
    (refusal.code() == Some(RefusalCode::NoValidatorShares)).then_some("no shares")
}

fn duty(role: RunnerRole, validators: &[ValidatorIndex], public_key: PublicKeyBytes) -> Result<Duty> {
    let entry = |role, validator_index| test_duty(role, public_key, validator_index);
    let all = |role| validators.iter().map(|index| entry(role, *index)).collect();
    let one = |role| match validators {
        [first, ..] => Ok(Duty::Validator(entry(role, *first))),
        [] => bail!("a duty of nobody"),
    };
    match role {
        RunnerRole::Committee => {
            Ok(Duty::Committee(CommitteeDuty { slot: SLOT, validator_duties: all(BeaconRole::Attester) }))
        }
        RunnerRole::AggregatorCommittee => {
            let validator_duties = all(BeaconRole::Aggregator);
            Ok(Duty::Aggregators(AggregatorCommitteeDuty { slot: SLOT, validator_duties }))
        }
        RunnerRole::Aggregator => one(BeaconRole::Aggregator),
        RunnerRole::Proposer => one(BeaconRole::Proposer),
        RunnerRole::SyncCommitteeContribution => one(BeaconRole::SyncCommitteeContribution),
        RunnerRole::ValidatorRegistration => one(BeaconRole::ValidatorRegistration),
        RunnerRole::VoluntaryExit => one(BeaconRole::VoluntaryExit),
        RunnerRole::PayloadAttester => one(BeaconRole::PayloadAttester),
        RunnerRole::ProposerPreferences => one(BeaconRole::ProposerPreferences),
        RunnerRole::Other(number) => bail!("the vectors have no runner of role {number}"),
    }
}
