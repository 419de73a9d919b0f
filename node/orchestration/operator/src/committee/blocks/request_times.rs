//! When a block is requested, and how long the node waits for a better one
//! (`decisions/0134-the-best-block.md`). The times are those of the [`types::rules::Timetable`].

use std::time::Duration;

use types::BeaconFork;
use types::rules::NetworkRules;

use crate::committee::blocks::settings::ProposalConfig;

/// The timing of a proposal's block request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct BlockRequestTimes {
    /// Time from the start of the slot until the block is requested.
    pub delay: Duration,
    /// Time into the slot at which the node stops waiting for better blocks, and takes the best so far.
    deadline: Duration,
    /// Maximum time that the node waits for better blocks after it has sent the request.
    max_wait: Duration,
    /// Time into the slot at which a beacon node that has not answered is asked for a locally built block.
    /// After this time, a builder's block would miss the attestation deadline.
    last_resort: Duration,
    /// The length of a QBFT round. A beacon node gets at least this long to answer before it is asked for a
    /// locally built block instead.
    round: Duration,
}

impl BlockRequestTimes {
    /// Returns when to request a block and how long to wait for it, in a slot of `fork` under these settings.
    pub(crate) fn new(rules: &NetworkRules, fork: BeaconFork, settings: &ProposalConfig) -> Self {
        let times = rules.times();
        let asks_builders = settings.wants_builders_block(fork);
        Self {
            delay: Duration::from_millis(settings.delay_millis_in(fork)).min(times.max_block_delay(fork)),
            deadline: times.best_block_until(fork),
            max_wait: if asks_builders { rules.timeouts.block_choice() } else { times.local_block_choice() },
            last_resort: times.local_block_at(fork),
            round: Duration::from_millis(rules.timeouts.proposer_ms),
        }
    }

    /// Returns how long to wait for better blocks, for a request sent `elapsed` into the slot.
    pub(crate) fn best_block_wait(self, elapsed: Duration) -> Duration {
        self.max_wait.min(self.deadline.saturating_sub(elapsed))
    }

    /// Returns how long a beacon node may take before it is asked for a local block instead, for a request
    /// sent `elapsed` into the slot.
    pub(crate) fn local_fallback(self, elapsed: Duration) -> Duration {
        self.round.max(self.last_resort.saturating_sub(elapsed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn times(fork: BeaconFork, settings: &ProposalConfig) -> BlockRequestTimes {
        BlockRequestTimes::new(&NetworkRules::builtin("mainnet").unwrap(), fork, settings)
    }

    #[test]
    fn the_delay_is_cut_to_what_the_fork_allows() {
        let delays = |settings| {
            [BeaconFork::Fulu, BeaconFork::Gloas].map(|fork| times(fork, &settings).delay.as_millis())
        };
        let longest = ProposalConfig { delay_millis: 2_000, ..ProposalConfig::default() };
        assert_eq!(delays(longest.clone()), [2_000, 0]);
        assert_eq!(delays(ProposalConfig { gloas_delay_millis: 2_000, ..longest }), [2_000, 1_000]);
        assert_eq!(delays(ProposalConfig { delay_millis: 300, ..ProposalConfig::default() }), [300, 0]);
    }

    #[test]
    fn a_node_is_asked_again_only_a_second_before_the_attestations_and_never_within_a_round() {
        let given = |fork| {
            [100, 1_000, 2_000]
                .map(Duration::from_millis)
                .map(|elapsed| times(fork, &ProposalConfig::default()).local_fallback(elapsed).as_millis())
        };
        assert_eq!(given(BeaconFork::Fulu), [2_900, 2_000, 1_500]);
        assert_eq!(given(BeaconFork::Gloas), [1_900, 1_500, 1_500]);
    }

    #[test]
    fn the_wait_ends_within_the_round_and_before_the_forks_deadline() {
        let waits = |fork| {
            [100, 1_000, 2_000, 3_000]
                .map(Duration::from_millis)
                .map(|elapsed| times(fork, &ProposalConfig::default()).best_block_wait(elapsed).as_millis())
        };
        assert_eq!(waits(BeaconFork::Fulu), [1_250, 1_250, 500, 0]);
        assert_eq!(waits(BeaconFork::Gloas), [1_250, 500, 0, 0]);
        let local = ProposalConfig { builder: false, ..ProposalConfig::default() };
        assert_eq!(
            times(BeaconFork::Fulu, &local).best_block_wait(Duration::from_millis(100)).as_millis(),
            250
        );
    }
}
