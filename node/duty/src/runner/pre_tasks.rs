//! The objects that each kind of duty signs before consensus.

use std::collections::BTreeSet;

use types::beacon::SyncAggregatorSelectionData;
use types::{BeaconRole, ValidatorDuty};

use super::object::ShareObject;
use super::request::ShareTask;
use super::selection::subcommittee_of;
use super::setup::{Plan, RunnerSetup};

/// Returns what a duty signs first: the RANDAO reveal, selection proofs, a registration or an exit.
pub(super) fn pre_consensus_tasks(plan: &Plan, setup: &RunnerSetup) -> Vec<ShareTask> {
    let one = |duty: &ValidatorDuty, object| vec![ShareTask::of(duty, object)];
    match plan {
        Plan::Proposal(duty) => one(duty, ShareObject::Randao(setup.epoch_of(duty.slot))),
        Plan::Aggregation(duty) => one(duty, ShareObject::SlotSelection(duty.slot)),
        // One proof per sync committee position, even for two in one subcommittee: peers check the count.
        Plan::Contribution(duty) => sync_selection_data(duty, setup)
            .map(|object| ShareTask::of(duty, ShareObject::SyncSelection(object)))
            .collect(),
        Plan::AggregatorCommittee(duty) => {
            duty.validator_duties.iter().flat_map(|entry| selection_proof_tasks(entry, setup)).collect()
        }
        Plan::Registration(duty, registration) => one(duty, ShareObject::Registration(*registration)),
        Plan::Exit(duty, exit) => one(duty, ShareObject::Exit(*exit)),
    }
}

/// Returns the data of a sync selection proof for each of the validator's sync committee positions.
fn sync_selection_data<'a>(
    duty: &'a ValidatorDuty,
    setup: &'a RunnerSetup,
) -> impl Iterator<Item = SyncAggregatorSelectionData> + 'a {
    duty.validator_sync_committee_indices.iter().map(|position| SyncAggregatorSelectionData {
        slot: duty.slot,
        subcommittee_index: subcommittee_of(setup.preset, *position),
    })
}

/// Returns a validator's selection proofs to sign in an aggregator committee duty: one for the slot, or one
/// for each of its sync subcommittees.
fn selection_proof_tasks(duty: &ValidatorDuty, setup: &RunnerSetup) -> Vec<ShareTask> {
    if duty.role != BeaconRole::SyncCommitteeContribution {
        return vec![ShareTask::of(duty, ShareObject::SlotSelection(duty.slot))];
    }
    let mut seen = BTreeSet::new();
    sync_selection_data(duty, setup)
        .filter(|data| seen.insert(data.subcommittee_index))
        .map(|data| ShareTask::of(duty, ShareObject::SyncSelection(data)))
        .collect()
}
