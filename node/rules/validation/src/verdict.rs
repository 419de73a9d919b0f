//! Decides whether a refusal penalises the forwarding peers.
//!
//! **Deviation.** Nodes read the registry contract seconds apart, or hours apart after downtime. So a refusal
//! that a newer or older registry explains is ignored where ssv 2.3 rejects (node/decisions/0050). So is
//! equivocation: a peer that forwards one version cannot know of the other (node/decisions/0054). And so is a
//! message that one release of ssv, from 2.3 to 3.0, rejects and another relays (node/decisions/0149).

use types::RunnerRole;

use crate::refusal::Refusal;

/// What to do with a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Verdict {
    /// Deliver and forward.
    Accept,
    /// Drop; nobody is to blame.
    Ignore,
    /// Drop, and count an invalid delivery against everyone who forwarded it.
    Reject,
}

impl Refusal {
    /// Returns whether to ignore the message or to reject it, which penalises its forwarders. `role` comes
    /// from the message ID; if that is unreadable, the broken rule does not depend on it.
    #[must_use]
    pub const fn verdict(self, role: RunnerRole) -> Verdict {
        if self.may_be_registry_lag(role) || self.is_equivocation() || self.depends_on_release(role) {
            Verdict::Ignore
        } else {
            self.go_node_verdict()
        }
    }

    /// Whether the message could be valid by the registry one block earlier or later. A committee's ID fixes
    /// its operators, but not its validators. A validator can change committee, and with it the signers,
    /// quorum and leader.
    pub(crate) const fn may_be_registry_lag(self, role: RunnerRole) -> bool {
        if role.is_committee_role() {
            matches!(self, Self::NoValidators | Self::TooManyPartialSignatures)
        } else {
            matches!(self, Self::SignerNotInCommittee | Self::DecidedNotEnoughSigners | Self::SignerNotLeader)
        }
    }

    /// Whether an operator contradicts itself: gossip drops identical messages, so a repeated step is a
    /// second version. A node that got both from different peers forwards both in good faith.
    pub(crate) const fn is_equivocation(self) -> bool {
        matches!(
            self,
            Self::DifferentProposalData | Self::DuplicatedMessage | Self::InvalidPartialSignatureTypeCount
        )
    }

    /// Whether ssv relays the message in a release from 2.3 to 3.0. Later ones allow Boole's size of partial
    /// signatures in every fork, and pre-Gloas ones accept registrations at any slot.
    const fn depends_on_release(self, role: RunnerRole) -> bool {
        matches!(
            (self, role),
            (Self::PartialSignaturesTooBig, _) | (Self::InvalidRole, RunnerRole::ValidatorRegistration)
        )
    }

    /// The verdict of ssv 3.0.0. Rejecting what it only ignores would penalise honest peers for relaying.
    const fn go_node_verdict(self) -> Verdict {
        match self {
            Self::DataTooBig
            | Self::UnknownOperator
            | Self::WrongDomain
            | Self::MessageIdPadding
            | Self::NonExistentCommittee
            | Self::UnknownValidator
            | Self::ValidatorLiquidated
            | Self::NoShareMetadata
            | Self::ValidatorNotAttesting
            | Self::IncorrectTopic
            | Self::Overweight
            | Self::RoundTooHigh
            | Self::UnexpectedDataRound
            | Self::JustificationWithFullData
            | Self::MissingValue
            | Self::RoundAlreadyAdvanced
            | Self::DecidedWithSameSigners
            | Self::EstimatedRoundTooFar
            | Self::SlotAlreadyAdvanced
            | Self::NoDuty
            | Self::EarlySlot
            | Self::LateSlot
            | Self::TooManyDuties
            | Self::ValidatorIndexMismatch
            | Self::KnownAuthorisations => Verdict::Ignore,
            Self::NoData
            | Self::Malformed
            | Self::NoSigners
            | Self::NoSignatures
            | Self::WrongSignatureSize
            | Self::SignersNotSorted
            | Self::SignerCountMismatch
            | Self::ZeroSigner
            | Self::DuplicatedSigner
            | Self::EmptyData
            | Self::EventMessage
            | Self::UnknownMessageType
            | Self::InvalidRole
            | Self::NoValidators
            | Self::SignerNotInCommittee
            | Self::UndecodableData
            | Self::NonDecidedWithMultipleSigners
            | Self::DecidedNotEnoughSigners
            | Self::PrepareOrCommitWithFullData
            | Self::InvalidHash
            | Self::UnknownQbftType
            | Self::ZeroRound
            | Self::UnexpectedConsensus
            | Self::MismatchedIdentifier
            | Self::MalformedPrepareJustifications
            | Self::UnexpectedPrepareJustifications
            | Self::MalformedRoundChangeJustifications
            | Self::UnexpectedRoundChangeJustifications
            | Self::SignerNotLeader
            | Self::DifferentProposalData
            | Self::DuplicatedMessage
            | Self::PartialSignaturesTooBig
            | Self::PartialSignatureOneSigner
            | Self::FullDataNotInConsensus
            | Self::InvalidPartialSignatureType
            | Self::PartialSignatureTypeRoleMismatch
            | Self::NoPartialSignatures
            | Self::InconsistentSigners
            | Self::InconsistentValidators
            | Self::InvalidPartialSignatureTypeCount
            | Self::TooManyPartialSignatures
            | Self::TripleValidatorIndex
            | Self::SextupleValidatorIndex
            | Self::SignatureVerification => Verdict::Reject,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_go_node_ignores_exactly_these_rules() {
        let ignored: Vec<u8> = Refusal::ALL
            .iter()
            .filter(|refusal| refusal.go_node_verdict() == Verdict::Ignore)
            .map(|refusal| refusal.rule())
            .collect();
        assert_eq!(
            ignored,
            [
                2, 13, 19, 20, 21, 23, 24, 25, 26, 28, 34, 39, 44, 44, 44, 46, 49, 50, 51, 52, 53, 54, 55,
                65, 68
            ]
        );
    }
}
