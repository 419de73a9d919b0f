//! When a block is requested, and how long the node waits for a better one
//! (`decisions/0134-the-best-block.md`).
//!
//! | With 12 s slots | Before Gloas | From Gloas on |
//! |---|---|---|
//! | longest delay | 2 s | 1 s |
//! | the wait ends at the latest | 2.5 s | 1.5 s |
//! | a node that has not answered is asked for a local block | 3 s | 2 s |
//! | attestations are due | 4 s | 3 s |

use types::BeaconFork;
use types::rules::NetworkRules;

use crate::committee::blocks::settings::{LOCAL, ProposalConfig};

/// Time reserved for QBFT, signing and the block's propagation to attesters: 1/8 of a slot (1.5 s of 12 s).
const PROPAGATION_SLOT_DIVISOR: u64 = 8;
/// A beacon node needs 1/24 of a slot (0.5 s of 12 s) to build a block locally.
const BUILD_SLOT_DIVISOR: u64 = 24;
/// The last 1/6 of a proposer's QBFT round (0.25 s of 1.5 s) is reserved for exchanging QBFT messages. The
/// leader may spend the rest waiting for better blocks.
const CONSENSUS_ROUND_DIVISOR: u64 = 6;

/// The timing of a proposal's block request, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct BlockRequestTimes {
    /// Time from the start of the slot until the block is requested.
    pub delay: u64,
    /// Time into the slot at which the node stops waiting for better blocks, and takes the best so far.
    deadline: u64,
    /// Maximum time that the node waits for better blocks after it has sent the request.
    max_wait: u64,
    /// Time into the slot at which a beacon node that has not answered is asked for a locally built block.
    /// After this time, a builder's block would miss the attestation deadline.
    last_resort: u64,
    /// The length of a QBFT round. A beacon node gets at least this long to answer before it is asked for a
    /// locally built block instead.
    round: u64,
}

impl BlockRequestTimes {
    /// Returns when to request a block and how long to wait for it, in a slot of `fork` under these settings.
    pub(crate) fn new(rules: &NetworkRules, fork: BeaconFork, settings: &ProposalConfig) -> Self {
        let deadline =
            rules.votes_due_millis(fork).saturating_sub(rules.slot_millis() / PROPAGATION_SLOT_DIVISOR);
        let building = rules.slot_millis() / BUILD_SLOT_DIVISOR;
        let delay = settings.gloas_delay_millis.filter(|_| fork.is_gloas()).unwrap_or(settings.delay_millis);
        // Wait less than one QBFT round for a better block. An operator without an MEV relay gets its own
        // block quickly and starts its round timer at once. If we lead and wait longer, that operator leaves
        // the round before our proposal arrives.
        let round = rules.timeouts.proposer_ms;
        let max_wait = if settings.boost_factor() == LOCAL {
            building / 2
        } else {
            round.saturating_sub(round / CONSENSUS_ROUND_DIVISOR)
        };
        let last_resort = deadline.saturating_add(building);
        Self { delay: delay.min(deadline.saturating_sub(building)), deadline, max_wait, last_resort, round }
    }

    /// Returns how long to wait for better blocks, for a request sent `elapsed` milliseconds into the slot.
    pub(crate) fn best_block_wait_millis(self, elapsed: u64) -> u64 {
        self.max_wait.min(self.deadline.saturating_sub(elapsed))
    }

    /// Returns how long a beacon node may take before it is asked for a local block instead, for a request
    /// sent `elapsed` milliseconds into the slot.
    pub(crate) fn local_fallback_millis(self, elapsed: u64) -> u64 {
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
        let delays =
            |settings| [BeaconFork::Fulu, BeaconFork::Gloas].map(|fork| times(fork, &settings).delay);
        let longest = ProposalConfig { delay_millis: 2_000, ..ProposalConfig::default() };
        assert_eq!(delays(longest.clone()), [2_000, 1_000]);
        assert_eq!(delays(ProposalConfig { gloas_delay_millis: Some(0), ..longest }), [2_000, 0]);
        assert_eq!(delays(ProposalConfig { delay_millis: 300, ..ProposalConfig::default() }), [300, 300]);
    }

    #[test]
    fn a_node_is_asked_again_only_a_second_before_the_attestations_and_never_within_a_round() {
        let given = |fork| {
            [100, 1_000, 2_000]
                .map(|elapsed| times(fork, &ProposalConfig::default()).local_fallback_millis(elapsed))
        };
        assert_eq!(given(BeaconFork::Fulu), [2_900, 2_000, 1_500]);
        assert_eq!(given(BeaconFork::Gloas), [1_900, 1_500, 1_500]);
    }

    #[test]
    fn the_wait_ends_within_the_round_and_before_the_forks_deadline() {
        let waits = |fork| {
            [100, 1_000, 2_000, 3_000]
                .map(|elapsed| times(fork, &ProposalConfig::default()).best_block_wait_millis(elapsed))
        };
        assert_eq!(waits(BeaconFork::Fulu), [1_250, 1_250, 500, 0]);
        assert_eq!(waits(BeaconFork::Gloas), [1_250, 500, 0, 0]);
        let local = ProposalConfig { builder: false, ..ProposalConfig::default() };
        assert_eq!(times(BeaconFork::Fulu, &local).best_block_wait_millis(100), 250);
    }
}
