//! The latest times at which the steps of a block's consensus can begin if the block is to be in time
//! (`decisions/0144-the-leaders-block.md`).
//!
//! The message latency is estimated from the duty itself, as the time from the start of the slot until
//! messages from a quorum of operators have arrived.

use types::BeaconFork;
use types::rules::{NetworkRules, whole_millis};

/// Number of network hops from a QBFT proposal to the signed block: proposal, prepare, commit and partial
/// signature.
const ROUND_HOPS: u64 = 4;
/// Number of network hops needed to start a second QBFT round. First, one operator sends a round change.
/// Second, the others that object to the leader's block send theirs. Third, the remaining operators send
/// theirs, having seen f + 1 round changes.
const CHANGE_HOPS: u64 = 3;

/// The timing of one block proposal's QBFT rounds, in milliseconds. Deadlines count from the start of the
/// slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RoundDeadlines {
    /// The length of a proposer's QBFT round.
    pub round: u64,
    /// When attestations are due.
    pub due: u64,
    /// The estimated time that a message needs to reach the other operators.
    pub hop: u64,
    /// By this time a live operator has been heard, even if its clock is late.
    pub(crate) heard_by: u64,
    /// The time that a published block needs to reach the attesters.
    propagation: u64,
    /// The length of a round at ssv 2.5 or Anchor 1.5. Its timer starts when that node has its own block.
    go_round: u64,
}

impl RoundDeadlines {
    /// Computes the QBFT round times of a block proposal in a slot of `fork`. `quorum_millis` is the time
    /// into the slot by which a quorum of operators' first messages had arrived. Operators send those at the
    /// start of the slot, so it serves as an estimate of the network latency.
    pub fn for_proposal(rules: &NetworkRules, fork: BeaconFork, quorum_millis: u64) -> Self {
        let times = rules.times();
        Self {
            round: rules.timeouts.proposer_ms,
            due: whole_millis(times.votes_due(fork)),
            hop: quorum_millis.max(whole_millis(times.min_hop())),
            heard_by: whole_millis(rules.timeouts.clock_margin()),
            propagation: whole_millis(times.block_propagation()),
            go_round: whole_millis(rules.timeouts.peer_block_round()),
        }
    }

    /// Returns the latest time at which a leader can send its QBFT proposal, if the block is to reach the
    /// attesters before their deadline.
    pub(crate) const fn proposal_deadline(self) -> u64 {
        self.due.saturating_sub(self.propagation).saturating_sub(self.network_delay_ms(ROUND_HOPS))
    }

    /// Returns the latest time to send a round change, if the second QBFT round's block is to reach the
    /// attesters before their deadline.
    pub(crate) const fn round_change_deadline(self) -> u64 {
        self.proposal_deadline().saturating_sub(self.network_delay_ms(CHANGE_HOPS))
    }

    /// Returns when the QBFT commits should have arrived, given that the leader's proposal arrived at time
    /// `proposed`. The result includes the latency of one more message as a margin.
    pub(crate) const fn commits_due_millis(self, proposed: u64) -> u64 {
        proposed.saturating_add(self.network_delay_ms(ROUND_HOPS - 1))
    }

    /// Returns `true` if the slot leaves time for ssv 2.5 to time out of the first QBFT round and finish
    /// a second before attestations are due. Their timers are assumed to start `built` milliseconds into the
    /// slot, when they got their own blocks.
    pub(crate) const fn go_timeout_fits_slot(self, built: u64) -> bool {
        built.saturating_add(self.go_round).saturating_add(self.network_delay_ms(ROUND_HOPS + 1)) <= self.due
    }

    /// Returns the latest time at which the first QBFT round's leader can send its proposal, so that the
    /// round decides before the round timer of any operator that runs ssv 2.5 expires.
    pub(crate) const fn go_node_proposal_deadline(self) -> u64 {
        self.go_round.saturating_sub(self.network_delay_ms(ROUND_HOPS - 1))
    }

    /// Returns the estimated duration of `count` network hops in milliseconds. A hop is one message's trip
    /// from an operator to the others.
    pub(crate) const fn network_delay_ms(self, count: u64) -> u64 {
        self.hop.saturating_mul(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn deadlines(fork: BeaconFork) -> RoundDeadlines {
        RoundDeadlines::for_proposal(&NetworkRules::builtin("mainnet").unwrap(), fork, 100)
    }

    /// Three hops before the 1.5 s of ssv 2.5.0 are over.
    #[test]
    fn a_sole_leader_proposes_before_a_go_node_leaves_the_round() {
        for fork in [BeaconFork::Fulu, BeaconFork::Gloas] {
            assert_eq!(deadlines(fork).go_node_proposal_deadline(), 1_200, "{fork:?}");
        }
    }

    #[test]
    fn a_second_round_fits_if_a_go_node_has_its_block_two_seconds_before_the_attestations() {
        for (fork, latest) in [(BeaconFork::Fulu, 2_000), (BeaconFork::Gloas, 1_000)] {
            assert!(deadlines(fork).go_timeout_fits_slot(latest), "{fork:?}");
            assert!(!deadlines(fork).go_timeout_fits_slot(latest + 1), "{fork:?}");
        }
    }
}
