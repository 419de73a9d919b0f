//! Lists what each kind of duty signs before consensus, such as the RANDAO epoch or selection proof data.

use std::collections::BTreeSet;

use types::beacon::SyncAggregatorSelectionData;
use types::{BeaconRole, Signable, ValidatorDuty};

use super::request::SignTask;
use super::selection::subcommittee_index;
use super::setup::{DutySpec, RunnerSetup};

/// Returns a duty's pre-consensus signing tasks: the RANDAO epoch, selection proof data, a builder
/// registration or a voluntary exit.
pub(super) fn pre_consensus_tasks(plan: &DutySpec, setup: &RunnerSetup) -> Vec<SignTask> {
    let one = |duty: &ValidatorDuty, object| vec![SignTask::new(duty, object)];
    match plan {
        DutySpec::Proposal(duty) => one(duty, Signable::Randao(setup.epoch_at(duty.slot))),
        DutySpec::Aggregation(duty) => one(duty, Signable::SlotSelection(duty.slot)),
        // Sign one selection proof for each of the validator's sync committee positions, even if two are in
        // the same subcommittee. The other operators expect one signature per position, and refuse a message
        // with fewer.
        DutySpec::Contribution(duty) => sync_selection_data(duty, setup)
            .map(|object| SignTask::new(duty, Signable::SyncSelection(object)))
            .collect(),
        DutySpec::AggregatorCommittee(duty) => {
            duty.validator_duties.iter().flat_map(|entry| selection_proof_tasks(entry, setup)).collect()
        }
        DutySpec::Registration(duty, registration) => one(duty, Signable::Registration(*registration)),
        DutySpec::Exit(duty, exit) => one(duty, Signable::Exit(*exit)),
    }
}

/// Returns the data of a sync selection proof for each of the validator's sync committee positions.
fn sync_selection_data<'a>(
    duty: &'a ValidatorDuty,
    setup: &'a RunnerSetup,
) -> impl Iterator<Item = SyncAggregatorSelectionData> + 'a {
    duty.validator_sync_committee_indices.iter().map(|position| SyncAggregatorSelectionData {
        slot: duty.slot,
        subcommittee_index: subcommittee_index(setup.preset, *position),
    })
}

/// Returns the selection proofs that a validator must sign in an aggregator committee duty. An attester signs
/// one, over the slot. A sync committee member signs one for each of its subcommittees.
fn selection_proof_tasks(duty: &ValidatorDuty, setup: &RunnerSetup) -> Vec<SignTask> {
    if duty.role != BeaconRole::SyncCommitteeContribution {
        return vec![SignTask::new(duty, Signable::SlotSelection(duty.slot))];
    }
    let mut seen = BTreeSet::new();
    sync_selection_data(duty, setup)
        .filter(|data| seen.insert(data.subcommittee_index))
        .map(|data| SignTask::new(duty, Signable::SyncSelection(data)))
        .collect()
}
