//! The QBFT value checks of the aggregate or the sync contributions in a single-validator duty (ssv-spec
//! `ssv/value_check.go`). The beacon chain drops what breaks them, so the next round's leader should propose
//! instead.
//!
//! ssv-spec also bounds an aggregator's value, because it decodes aggregation bits of any length. Our decoder
//! takes no more bits than a slot has attesters, which is an eighth of that bound.

use std::collections::BTreeMap;

use qbft::ValueRefusal;
use types::beacon::{AggregateAndProof, AggregateAndProofElectra, BeaconFork};
use types::consensus_data::{Contributions, ValidatorConsensusData};
use types::{BeaconRole, Decode, Preset, RefusalCode, Slot, ValidatorIndex};

use crate::refusal::{refuse_value, refuse_without_code};

/// Checks that the aggregate or the contributions in a value belong to the value's duty.
pub(super) fn check_aggregated<P: Preset>(data: &ValidatorConsensusData) -> Result<(), ValueRefusal> {
    if data.duty.role == BeaconRole::Aggregator {
        check_aggregate::<P>(data)
    } else {
        check_contributions::<P>(data)
    }
}

fn check_aggregate<P: Preset>(data: &ValidatorConsensusData) -> Result<(), ValueRefusal> {
    let Some((aggregator, slot)) = aggregator_and_slot::<P>(data) else {
        return refuse_value(RefusalCode::QbftValueInvalid, "the aggregate does not decode");
    };
    if aggregator != data.duty.validator_index {
        return refuse_without_code("the aggregate names another aggregator");
    }
    if slot != data.duty.slot {
        return refuse_without_code("the aggregate is for another slot");
    }
    Ok(())
}

/// An aggregate of Gloas has the same bytes as one of Electra.
fn aggregator_and_slot<P: Preset>(data: &ValidatorConsensusData) -> Option<(ValidatorIndex, Slot)> {
    if data.version.fork().is_some_and(BeaconFork::has_electra_attestations) {
        let decoded = AggregateAndProofElectra::<P>::from_ssz_bytes(&data.data_ssz).ok()?;
        return Some((decoded.aggregator_index, decoded.aggregate.data.slot));
    }
    let decoded = AggregateAndProof::from_ssz_bytes(&data.data_ssz).ok()?;
    Some((decoded.aggregator_index, decoded.aggregate.data.slot))
}

/// ssv-spec accepts two different contributions for one subcommittee. We sign only one for each, and other
/// operators refuse a message that lacks a signature for any decided contribution.
fn check_contributions<P: Preset>(data: &ValidatorConsensusData) -> Result<(), ValueRefusal> {
    let Ok(Contributions(entries)) = Contributions::<P>::from_ssz_bytes(&data.data_ssz) else {
        return refuse_value(RefusalCode::QbftValueInvalid, "the contributions do not decode");
    };
    if entries.is_empty() {
        return refuse_without_code("there is no contribution");
    }
    let mut by_subcommittee = BTreeMap::new();
    for entry in entries.iter() {
        if entry.contribution.slot != data.duty.slot {
            return refuse_without_code("a contribution is for another slot");
        }
        match by_subcommittee.insert(entry.contribution.subcommittee_index, entry) {
            Some(earlier) if earlier == entry => return refuse_without_code("a contribution is repeated"),
            Some(_) => return refuse_without_code("two different contributions for one subcommittee"),
            None => {}
        }
    }
    Ok(())
}
