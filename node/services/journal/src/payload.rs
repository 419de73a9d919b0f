//! What the chain did with the payload of a block. From Gloas on, a block can be on the chain without it.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::failure::FailureReason;
use types::{OperatorId, Round};

use crate::record::{DutyRecord, Outcome};

/// Whether the chain has the payload of a block that it has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "state", rename_all = "snake_case")]
pub enum PayloadState {
    /// Not known yet: the blocks that tell have not come, or could not be read.
    Awaited,
    /// The next block builds on the payload.
    Included,
    /// The next block builds without the payload.
    Lost(PayloadLoss),
}

types::named_enum! {
    /// Why a payload is not on the chain, as far as this node can tell.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
    pub enum PayloadCause {
        /// It was this node's to publish, and the beacon nodes refused it or did not import it.
        #[serde(rename = "payload_refused")]
        Refused => "payload_refused",
        /// It was this node's to publish, and no beacon node confirmed that it took it.
        #[serde(rename = "payload_unconfirmed")]
        Unconfirmed => "payload_unconfirmed",
        /// It was this node's to publish, and too few operators signed it.
        #[serde(rename = "payload_not_signed")]
        NotSigned => "payload_not_signed",
        /// This node published it, and the next block does not build on it.
        #[serde(rename = "payload_passed_over")]
        PassedOver => "payload_passed_over",
        /// It was for the leader that built the block to publish.
        #[serde(rename = "payload_of_leader")]
        OfLeader => "payload_of_leader",
        /// It was a builder's, who withheld it or published it late.
        #[serde(rename = "payload_withheld")]
        Withheld => "payload_withheld",
    }
}

impl PayloadCause {
    /// What happened, as a clause.
    #[must_use]
    pub const fn description(self) -> &'static str {
        match self {
            Self::Refused => "this node's beacon nodes refused the payload, or did not import it",
            Self::Unconfirmed => "no beacon node confirmed that it took the payload from this node",
            Self::NotSigned => "too few operators signed the payload, so this node could not publish it",
            Self::PassedOver => "this node published the payload, but the next block does not build on it",
            Self::OfLeader => "only the leader that built the block could publish the payload",
            Self::Withheld => "the builder withheld the payload, or published it late",
        }
    }

    /// What this node's operator can do.
    #[must_use]
    pub const fn advice(self) -> &'static str {
        match self {
            Self::Refused => "Read the beacon node's response, and check its log and its execution client.",
            Self::Unconfirmed => {
                "Check the beacon nodes' logs and load, and whether this node was stopped in that slot."
            }
            Self::NotSigned => "Contact the operators whose partial signatures were missing or invalid.",
            Self::PassedOver => {
                "Check when it was published. If that was in time, check the beacon nodes' peers and upload speed; the next proposer may also be at fault."
            }
            Self::OfLeader => "Ask that operator: its own record says whether it published the payload.",
            Self::Withheld => {
                "Check when the block was submitted: a builder may withhold the payload of a late block. If it was in time, stop using that builder."
            }
        }
    }
}

/// Why the chain has a block without its payload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PayloadLoss {
    /// The cause.
    pub cause: PayloadCause,
    /// The operator that was to publish the payload; null for a builder's, or if this node does not know.
    pub leader: Option<OperatorId>,
}

impl PayloadLoss {
    /// The loss of a builder's payload.
    pub const WITHHELD: Self = Self { cause: PayloadCause::Withheld, leader: None };

    /// Explains the loss of a self-built payload by the record of its proposal.
    #[must_use]
    pub fn of_self_built(record: &DutyRecord) -> Self {
        let leader = building_leader(record);
        let cause = match (record.outcome, record.failure()) {
            _ if leader.is_none() || leader != record.own_operator => PayloadCause::OfLeader,
            (Outcome::Submitted, _) => PayloadCause::PassedOver,
            (_, Some(FailureReason::SubmissionRefused)) => PayloadCause::Refused,
            (_, Some(FailureReason::PartialSignaturesMissing | FailureReason::PartialSignaturesInvalid)) => {
                PayloadCause::NotSigned
            }
            (Outcome::Failed | Outcome::Running | Outcome::NotSelected, _) => PayloadCause::Unconfirmed,
        };
        Self { cause, leader }
    }

    /// The leader to ask about the loss, unless that is this node's operator.
    #[must_use]
    pub fn other_leader(self) -> Option<OperatorId> {
        self.leader.filter(|_| self.cause == PayloadCause::OfLeader)
    }
}

impl fmt::Display for PayloadLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.cause.description())?;
        self.other_leader().map_or(Ok(()), |leader| write!(f, ", and that was operator {leader}"))
    }
}

/// The operator whose beacon node built the decided block. The leader of a later round may only have repeated
/// another's proposal, so it is not taken for that.
fn building_leader(record: &DutyRecord) -> Option<OperatorId> {
    let is_of_first_round = record.micros.decided.is_some() && record.round == Some(Round::FIRST);
    let proposed_by = record.block.as_ref().and_then(|block| block.proposed_by);
    proposed_by.or(record.leader.filter(|_| is_of_first_round))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::BlockRecord;

    #[test]
    fn names_are_those_of_the_json_and_an_older_block_has_no_verdict() {
        for cause in PayloadCause::ALL {
            let lost = PayloadState::Lost(PayloadLoss { cause, leader: Some(OperatorId(2)) });
            let stored = json!({ "state": "lost", "cause": cause.name(), "leader": 2 });
            assert_eq!(serde_json::to_value(lost).unwrap(), stored);
            assert_eq!(serde_json::from_value::<PayloadState>(stored).unwrap(), lost);
        }
        let older =
            json!({ "root": null, "fee_recipient": null, "origin": "local", "value_wei": "7", "offers": [] });
        let block: BlockRecord = serde_json::from_value(older.clone()).unwrap();
        assert_eq!((block.payload, serde_json::to_value(&block).unwrap()), (None, older));
    }
}
