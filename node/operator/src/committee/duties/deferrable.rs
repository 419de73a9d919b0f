//! Which duties are deferrable: they can wait briefly, so that their signatures are made and verified in
//! batches.

use std::time::Duration;

use duty::Stage;
use types::RunnerRole;

/// Selection proofs and validator registrations wait 1/120 of a slot (100 ms of 12 s) to form a batch. That
/// does no harm, because selection proofs are started seconds before they are needed.
const DELAY_SLOT_DIVISOR: u64 = 120;

/// Returns how long the signatures of selection proofs and validator registrations are collected into one
/// batch.
pub(crate) const fn batching_delay(slot_millis: u64) -> Duration {
    Duration::from_millis(slot_millis / DELAY_SLOT_DIVISOR)
}

/// Returns `true` if this stage of a duty can be delayed by a few hundred milliseconds without harm. That
/// holds for aggregators' selection proofs and for validator registrations.
pub(crate) const fn is_deferrable(role: RunnerRole, stage: Stage) -> bool {
    match role {
        RunnerRole::Aggregator | RunnerRole::SyncCommitteeContribution | RunnerRole::AggregatorCommittee => {
            matches!(stage, Stage::Pre)
        }
        RunnerRole::ValidatorRegistration => true,
        RunnerRole::Committee
        | RunnerRole::Proposer
        | RunnerRole::VoluntaryExit
        | RunnerRole::PayloadAttester
        | RunnerRole::ProposerPreferences
        | RunnerRole::Other(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attestations_and_blocks_never_wait() {
        for stage in [Stage::Pre, Stage::Post] {
            assert!(
                !is_deferrable(RunnerRole::Committee, stage) && !is_deferrable(RunnerRole::Proposer, stage)
            );
        }
        let aggregator = |stage| is_deferrable(RunnerRole::Aggregator, stage);
        assert_eq!([aggregator(Stage::Pre), aggregator(Stage::Post)], [true, false]);
    }
}
