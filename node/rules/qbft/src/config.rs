//! The fixed parameters of a QBFT instance: committee, leader selection, signature verifier, and the cut-off
//! round at which it gives up.

use std::sync::Arc;

use types::rules::RoundTimeouts;
use types::{CommitteeMember, OperatorId, Round, Thresholds};

use crate::{LeaderSelector, SignatureVerifier};

/// The operators who take part in QBFT, which of them is this node, and their quorum thresholds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Committee {
    own: OperatorId,
    members: Vec<OperatorId>,
    thresholds: Thresholds,
}

impl Committee {
    /// Creates a committee of the operators in `members`, in the given order. `own` is this node's operator
    /// ID.
    #[must_use]
    pub fn new(own: OperatorId, members: Vec<OperatorId>, thresholds: Thresholds) -> Self {
        Self { own, members, thresholds }
    }

    /// Returns this node's operator ID.
    #[must_use]
    pub fn own_id(&self) -> OperatorId {
        self.own
    }

    /// Returns the IDs of all operators in the committee, in the order given at its creation.
    #[must_use]
    pub fn members(&self) -> &[OperatorId] {
        &self.members
    }

    /// Returns `true` if the operator is a member of the committee.
    #[must_use]
    pub fn contains(&self, operator: OperatorId) -> bool {
        self.members.contains(&operator)
    }

    /// Returns `true` if `operators`, a count of distinct operators, reaches the quorum of 2f + 1.
    #[must_use]
    pub fn has_quorum(&self, operators: usize) -> bool {
        self.thresholds.has_quorum(operators)
    }

    /// Returns `true` if `operators`, a count of distinct operators, reaches the partial quorum of f + 1. At
    /// most f operators are faulty, so such a group includes an honest one.
    #[must_use]
    pub fn has_partial_quorum(&self, operators: usize) -> bool {
        self.thresholds.has_partial_quorum(operators)
    }
}

impl From<&CommitteeMember> for Committee {
    fn from(member: &CommitteeMember) -> Self {
        Self::new(member.operator_id, member.operator_ids().collect(), member.thresholds())
    }
}

/// The parameters shared by all QBFT instances of a controller.
#[derive(Debug, Clone)]
pub struct Config {
    /// The operators of the committee.
    pub committee: Committee,
    /// Selects the leader of each round.
    pub leader_selector: Arc<dyn LeaderSelector>,
    /// Verifies the RSA signatures in justifications and decided messages.
    pub verifier: Arc<dyn SignatureVerifier>,
    /// The round at which a QBFT instance gives up; see [`types::rules::RoundTimeouts::cutoff_round`].
    pub cut_off: Round,
    /// The maximum number of instances that a controller keeps; see [`INSTANCE_CAPACITY`].
    pub capacity: usize,
}

/// The cut-off round used on public networks: a QBFT instance that reaches this round gives up. The rounds
/// before it (8 with a short timeout, then 3 with a long one) together last about one epoch.
pub const CUT_OFF_ROUND: Round = RoundTimeouts::PUBLIC.cutoff_round;

/// The number of QBFT instances that a controller keeps: one for the current duty, and one for the previous
/// duty, whose messages may still arrive late.
pub const INSTANCE_CAPACITY: usize = 2;
