//! Which duties can wait a moment, so that their signatures are made and verified together with those of others.

use std::time::Duration;

use duty::Stage;
use types::RunnerRole;

/// The part of a slot that such a duty waits: 100 ms at 12 s. Selection proofs are begun seconds before they are needed.
const DELAY_SLOT_DIVISOR: u64 = 120;

/// How long such a duty waits.
pub(crate) const fn batching_delay(slot_millis: u64) -> Duration {
    Duration::from_millis(slot_millis / DELAY_SLOT_DIVISOR)
}

/// Whether nothing hangs on this stage of a duty for some hundred milliseconds: selection proofs of aggregators, and what is signed long ahead.
pub(crate) const fn can_wait(role: RunnerRole, stage: Stage) -> bool {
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
    fn votes_and_blocks_never_wait() {
        for stage in [Stage::Pre, Stage::Post] {
            assert!(!can_wait(RunnerRole::Committee, stage) && !can_wait(RunnerRole::Proposer, stage));
        }
        let aggregator = |stage| can_wait(RunnerRole::Aggregator, stage);
        assert_eq!([aggregator(Stage::Pre), aggregator(Stage::Post)], [true, false]);
    }
}
