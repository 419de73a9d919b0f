//! `valcheck.SpecTest`, `valcheck.MultiSpecTest`: may this value be decided?

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail, ensure};
use duty::runner::{AggregationCheck, DutyValueCheck, ValueCheckContext};
use duty::{AnyBeaconVote, BeaconVoteCheck, LocalAttestationData, Watermark};
use qbft::ValueCheck;
use serde::Deserialize;
use types::beacon::AttestationData;
use types::consensus_data::ProposerConsensusData;
use types::{
    BeaconFork, BeaconRole, BeaconVote, Checkpoint, CommitteeIndex, Decode, Epoch, PresetName, Root,
    RunnerRole, Slot, ValidatorDuty, ValidatorIndex,
};

use super::env::CURRENT_EPOCH;
use super::{File, Many, beacon};
use crate::codes;
use crate::json::{Base64, list};
use crate::keys::LOCAL;
use crate::suite::{Edition, Tests, Vector};

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Test {
    name: String,
    runner_role: i32,
    duty_slot: String,
    input: Base64,
    expected_source: Checkpoint,
    expected_target: Checkpoint,
    /// Slots by the text of a share.
    slashable_slots: Option<BTreeMap<String, Vec<String>>>,
    #[serde(rename = "ShareValidatorsPK", deserialize_with = "list", default)]
    shares: Vec<Base64>,
    /// What was signed, by the text of a share.
    #[serde(default)]
    signed_attestations: BTreeMap<String, Vec<AttestationData>>,
    #[serde(default)]
    same_slot_block_roots: Vec<Root>,
    expected_error_code: u64,
    any_error: bool,
}

pub(super) fn run(vector: &Vector<'_>) -> Result<Tests> {
    let Many { tests, .. } = vector.parse::<File<Test>>()?.into();
    Ok(tests.iter().map(|test| (test.name.clone(), run_test(vector, test).into())).collect())
}

/// The value check of a duty, whose validator has signed blocks up to `highest_block`.
pub(crate) fn check_of_duty(
    edition: Edition,
    duty: &ValidatorDuty,
    highest_block: Option<Slot>,
) -> DutyValueCheck {
    DutyValueCheck {
        beacon_fork: if edition == Edition::Gloas { BeaconFork::Gloas } else { BeaconFork::Fulu },
        fork: edition.fork(),
        preset: PresetName::Mainnet,
        role: duty.role,
        public_key: duty.public_key,
        validator: duty.validator_index,
        slot: duty.slot,
        context: ValueCheckContext {
            current_epoch: CURRENT_EPOCH,
            highest_block,
            fee_recipient: beacon::fee_recipient().ok(),
        },
    }
}

/// The check of one validator's duty. Only the Gloas edition looks at the running duty's slot, and not if that is 0.
fn duty_check(vector: &Vector<'_>, test: &Test, role: BeaconRole) -> Result<Box<dyn ValueCheck>> {
    let edition = vector.archive.edition;
    let running = Slot(test.duty_slot.parse()?);
    let named =
        ProposerConsensusData::from_ssz_bytes(test.input.bytes()).map_or(running, |data| data.duty.slot);
    let slot = if edition == Edition::Gloas && running != Slot(0) { running } else { named };
    let duty = ValidatorDuty::without_committee(role, vector.archive.keys.validator, ValidatorIndex(1), slot);
    let slashable = test.slashable_slots.iter().flat_map(BTreeMap::values).flatten();
    let slashable = slashable.map(|slot| slot.parse().map(Slot)).collect::<Result<Vec<_>, _>>()?;
    Ok(Box::new(check_of_duty(edition, &duty, slashable.into_iter().max())))
}

fn check(vector: &Vector<'_>, test: &Test) -> Result<Box<dyn ValueCheck>> {
    Ok(match RunnerRole::from_number(test.runner_role) {
        RunnerRole::Committee => Box::new(vote_check(vector, test)?),
        RunnerRole::AggregatorCommittee => {
            Box::new(AggregationCheck { preset: PresetName::Mainnet, beacon_fork: BeaconFork::Fulu })
        }
        RunnerRole::Aggregator => duty_check(vector, test, BeaconRole::Aggregator)?,
        RunnerRole::Proposer => duty_check(vector, test, BeaconRole::Proposer)?,
        RunnerRole::SyncCommitteeContribution => {
            duty_check(vector, test, BeaconRole::SyncCommitteeContribution)?
        }
        RunnerRole::ValidatorRegistration
        | RunnerRole::VoluntaryExit
        | RunnerRole::PayloadAttester
        | RunnerRole::ProposerPreferences
        | RunnerRole::Other(_) => bail!("the role has no value"),
    })
}

/// A share that may not sign at this slot has signed up to the end of time, any other what the test says.
fn watermark(test: &Test, share: &str) -> Watermark {
    if let Some(signed) = test.signed_attestations.get(share).and_then(|signed| signed.last()) {
        return Watermark { source: signed.source.epoch, target: signed.target.epoch };
    }
    let slots = test.slashable_slots.as_ref().and_then(|shares| shares.get(share));
    let epoch =
        if slots.is_some_and(|slots| slots.contains(&test.duty_slot)) { Epoch(u64::MAX) } else { Epoch(0) };
    Watermark { source: Epoch(0), target: epoch }
}

fn vote_check(vector: &Vector<'_>, test: &Test) -> Result<BeaconVoteCheck> {
    let mut shares: Vec<String> = test.shares.iter().map(|share| hex::encode(share.bytes())).collect();
    if shares.is_empty() {
        shares
            .push(hex::encode(vector.archive.keys.share_keys.get(&LOCAL).context("no share of the tests")?));
    }
    let known = |share: &String| shares.contains(share);
    let slashable = test.slashable_slots.iter().flat_map(BTreeMap::keys);
    ensure!(slashable.into_iter().all(known), "the slashing table names a share that is not asked for");
    let beacon =
        BeaconVote { source: test.expected_source, target: test.expected_target, ..BeaconVote::default() };
    let watermarks = shares.iter().map(|share| watermark(test, share)).collect();
    let vote = AnyBeaconVote {
        beacon,
        index: (vector.archive.edition == Edition::Gloas).then_some(CommitteeIndex(0)),
    };
    let slot_block = test.same_slot_block_roots.first().copied();
    Ok(BeaconVoteCheck::new(&LocalAttestationData { vote, watermarks, slot_block }))
}

fn run_test(vector: &Vector<'_>, test: &Test) -> Result<()> {
    let refusal = check(vector, test)?.check(test.input.bytes()).err();
    if test.any_error {
        ensure!(refusal.is_some(), "any refusal was expected, there was none");
        return Ok(());
    }
    let refusal = refusal.map(|refusal| (refusal.code, refusal.to_string()));
    codes::check(vector.archive.edition, test.expected_error_code, refusal)
}
