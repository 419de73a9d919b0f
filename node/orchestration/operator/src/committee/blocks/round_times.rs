//! The latest times at which the steps of a block's consensus can begin if the block is to be in time
//! (`decisions/0144-the-leaders-block.md`).
//!
//! The message latency is estimated from the duty itself, as the time from the start of the slot until
//! messages from a quorum of operators have arrived.

use types::BeaconFork;
use types::rules::NetworkRules;

/// A message between operators is assumed to need at least 1/120 of a slot (0.1 s of 12 s).
const MIN_HOP_SLOT_DIVISOR: u64 = 120;
/// A published block needs 1/24 of a slot (0.5 s of 12 s) to reach the attesters.
const PROPAGATION_SLOT_DIVISOR: u64 = 24;
/// The Go SSV node's first QBFT round of a block proposal lasts 1/6 of a slot (2 s of 12 s). Its timer starts
/// when that node has fetched its own block.
const GO_ROUND_SLOT_DIVISOR: u64 = 6;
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
    slot: u64,
}

impl RoundDeadlines {
    /// Computes the QBFT round times of a block proposal in a slot of `fork`. `quorum_millis` is the time
    /// into the slot by which a quorum of operators' first messages had arrived. Operators send those at the
    /// start of the slot, so it serves as an estimate of the network latency.
    pub fn for_proposal(rules: &NetworkRules, fork: BeaconFork, quorum_millis: u64) -> Self {
        let slot = rules.slot_millis();
        let hop = quorum_millis.max(slot / MIN_HOP_SLOT_DIVISOR);
        Self { round: rules.timeouts.proposer_ms, due: rules.votes_due_millis(fork), hop, slot }
    }

    /// Returns the latest time at which a leader can send its QBFT proposal, if the block is to reach the
    /// attesters before their deadline.
    pub(crate) const fn proposal_deadline(self) -> u64 {
        self.due
            .saturating_sub(self.slot / PROPAGATION_SLOT_DIVISOR)
            .saturating_sub(self.network_delay_ms(ROUND_HOPS))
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

    /// Returns `true` if the slot leaves time for Go SSV nodes to time out of the first QBFT round and finish
    /// a second before attestations are due. Their timers are assumed to start `built` milliseconds into the
    /// slot, when they got their own blocks.
    pub(crate) const fn go_timeout_fits_slot(self, built: u64) -> bool {
        built
            .saturating_add(self.slot / GO_ROUND_SLOT_DIVISOR)
            .saturating_add(self.network_delay_ms(ROUND_HOPS + 1))
            <= self.due
    }

    /// Returns the latest time at which the first QBFT round's leader can send its proposal, so that the
    /// round decides before the round timer of any operator that runs the Go SSV node expires.
    pub(crate) const fn go_node_proposal_deadline(self) -> u64 {
        (self.slot / GO_ROUND_SLOT_DIVISOR).saturating_sub(self.network_delay_ms(ROUND_HOPS - 1))
    }

    /// Returns the estimated duration of `count` network hops in milliseconds. A hop is one message's trip
    /// from an operator to the others.
    pub(crate) const fn network_delay_ms(self, count: u64) -> u64 {
        self.hop.saturating_mul(count)
    }
}
