//! Until when each step of a block's consensus can begin, if the block is to be in time (`decisions/0144-the-leaders-block.md`).
//!
//! How long a message takes is read from this very duty: the first quorum is heard that long after the start of the slot.

use types::BeaconFork;
use types::rules::NetworkRules;

/// The part of a slot that a message is taken to need at least: 0.1 s of 12 s.
const MIN_HOP_SLOT_DIVISOR: u64 = 120;
/// The part of a slot that a published block needs to reach the attesters: 0.5 s of 12 s.
const PROPAGATION_SLOT_DIVISOR: u64 = 24;
/// The part of a slot for which the Go node waits for a leader, once it has its own block: 2 s of 12 s.
const GO_ROUND_SLOT_DIVISOR: u64 = 6;
/// Messages in a row from a proposal to the signed block: proposal, prepare, commit, partial signature.
const ROUND_HOPS: u64 = 4;
/// Round changes in a row before a second round: of who asks first, of who follows, and of those whom they draw along.
const CHANGE_HOPS: u64 = 3;

/// The times of one proposal, in milliseconds; moments count from the start of its slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RoundTimes {
    /// The length of a round.
    pub round: u64,
    /// When attestations are due.
    pub due: u64,
    /// How long a message takes to the other operators.
    pub hop: u64,
    slot: u64,
}

impl RoundTimes {
    /// Those of a slot of `fork` in which a quorum was heard at this moment.
    pub fn of(rules: &NetworkRules, fork: BeaconFork, quorum_heard: u64) -> Self {
        let slot = rules.slot_millis();
        let hop = quorum_heard.max(slot / MIN_HOP_SLOT_DIVISOR);
        Self { round: rules.timeouts.proposer_ms, due: rules.votes_due_millis(fork), hop, slot }
    }

    /// The last moment for a proposal.
    pub(crate) const fn last_proposal(self) -> u64 {
        self.due.saturating_sub(self.slot / PROPAGATION_SLOT_DIVISOR).saturating_sub(self.hops(ROUND_HOPS))
    }

    /// The last moment to ask for the second round.
    pub(crate) const fn last_round_change(self) -> u64 {
        self.last_proposal().saturating_sub(self.hops(CHANGE_HOPS))
    }

    /// When the commits for a proposal have come, counted from its arrival, with one message to spare.
    pub(crate) const fn commits_due(self, proposed: u64) -> u64 {
        proposed.saturating_add(self.hops(ROUND_HOPS - 1))
    }

    /// Whether Go nodes that have had their blocks since this moment would make one in time, if the first leader proposed nothing.
    pub(crate) const fn leaves_time_for_go_nodes(self, built: u64) -> bool {
        built.saturating_add(self.slot / GO_ROUND_SLOT_DIVISOR).saturating_add(self.hops(ROUND_HOPS + 1))
            <= self.due
    }

    /// The last moment for a first leader's proposal that is committed before the timer of even the quickest Go node runs out.
    pub(crate) const fn last_proposal_for_go_nodes(self) -> u64 {
        (self.slot / GO_ROUND_SLOT_DIVISOR).saturating_sub(self.hops(ROUND_HOPS - 1))
    }

    /// So many messages in a row.
    pub(crate) const fn hops(self, count: u64) -> u64 {
        self.hop.saturating_mul(count)
    }
}
