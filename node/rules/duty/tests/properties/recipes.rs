//! The duties that each runner is tried with.

use duty::runner::DutySpec;
use types::beacon::{ValidatorRegistration, VoluntaryExit};
use types::{
    Address, AggregatorCommitteeDuty, BeaconFork, BeaconRole, Epoch, SsvFork, ValidatorDuty, ValidatorIndex,
};

use super::duties;
use super::runner::{Recipe, Selects};
use super::standin::{FIRST, SLOT, STANDING};

/// A duty of one of the two validators.
pub fn entry(role: BeaconRole, index: u64) -> ValidatorDuty {
    duties::entry(role, index, STANDING.public_keys[usize::from(index != FIRST)])
}

fn recipe(plan: DutySpec, fork: SsvFork, beacon_fork: BeaconFork, selects: Selects) -> Recipe {
    Recipe { plan, fork, beacon_fork, selects }
}

pub fn proposer() -> Vec<Recipe> {
    let one = |fork, beacon| {
        recipe(DutySpec::Proposal(entry(BeaconRole::Proposer, FIRST)), fork, beacon, Selects::All)
    };
    vec![
        one(SsvFork::Alan, BeaconFork::Electra),
        one(SsvFork::Boole, BeaconFork::Electra),
        one(SsvFork::Boole, BeaconFork::Electra),
        one(SsvFork::Alan, BeaconFork::Capella),
    ]
}

pub fn aggregator() -> Vec<Recipe> {
    let one = |beacon, selects| {
        recipe(DutySpec::Aggregation(entry(BeaconRole::Aggregator, FIRST)), SsvFork::Alan, beacon, selects)
    };
    vec![
        one(BeaconFork::Deneb, Selects::All),
        one(BeaconFork::Fulu, Selects::All),
        one(BeaconFork::Fulu, Selects::All),
        one(BeaconFork::Fulu, Selects::Nobody),
    ]
}

pub fn contribution() -> Vec<Recipe> {
    let one = |selects| {
        let duty = entry(BeaconRole::SyncCommitteeContribution, FIRST);
        recipe(DutySpec::Contribution(duty), SsvFork::Alan, BeaconFork::Fulu, selects)
    };
    vec![one(Selects::All), one(Selects::All), one(Selects::Some), one(Selects::Nobody)]
}

/// Two aggregators, the first of them in the sync committee too.
pub fn aggregator_committee_plan() -> DutySpec {
    let validator_duties = vec![
        entry(BeaconRole::Aggregator, FIRST),
        entry(BeaconRole::Aggregator, FIRST + 1),
        entry(BeaconRole::SyncCommitteeContribution, FIRST),
    ];
    DutySpec::AggregatorCommittee(AggregatorCommitteeDuty { slot: SLOT, validator_duties })
}

pub fn aggregator_committee() -> Vec<Recipe> {
    let one = |beacon, selects| recipe(aggregator_committee_plan(), SsvFork::Boole, beacon, selects);
    vec![
        one(BeaconFork::Fulu, Selects::All),
        one(BeaconFork::Deneb, Selects::All),
        one(BeaconFork::Fulu, Selects::Some),
        one(BeaconFork::Fulu, Selects::Nobody),
    ]
}

pub fn registration() -> Vec<Recipe> {
    let registration = ValidatorRegistration {
        fee_recipient: Address::repeat_byte(1),
        gas_limit: 30_000_000,
        timestamp: 1_616_508_000,
        pubkey: STANDING.public_keys[0],
    };
    let plan = DutySpec::Registration(entry(BeaconRole::ValidatorRegistration, FIRST), registration);
    [SsvFork::Alan, SsvFork::Boole]
        .map(|fork| recipe(plan.clone(), fork, BeaconFork::Fulu, Selects::All))
        .into()
}

pub fn exit() -> Vec<Recipe> {
    let exit = VoluntaryExit { epoch: Epoch(1), validator_index: ValidatorIndex(FIRST) };
    let plan = DutySpec::Exit(entry(BeaconRole::VoluntaryExit, FIRST), exit);
    [SsvFork::Alan, SsvFork::Boole]
        .map(|fork| recipe(plan.clone(), fork, BeaconFork::Fulu, Selects::All))
        .into()
}
