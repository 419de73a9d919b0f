//! What a refusal means for those who forwarded the message.
//!
//! **Deviation.** Nodes read the registry contract seconds apart, and hours apart when one was down. What a newer or older state of it explains is
//! therefore nobody's fault, and is ignored where the reference rejects; node/decisions/0050 has the reasons. So is equivocation: the peer
//! that forwards one of the versions cannot know of the other (node/decisions/0054). And so is what one release of the reference rejects and
//! another relays (node/decisions/0149).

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
    /// The policy: whether the message is dropped in silence or at the cost of those who forwarded it. `role` is that of its message id; a message whose
    /// id cannot be read breaks a rule that does not look at it.
    #[must_use]
    pub const fn verdict(self, role: RunnerRole) -> Verdict {
        if self.may_be_registry_lag(role) || self.is_equivocation() || self.depends_on_release(role) {
            Verdict::Ignore
        } else {
            self.verdict_of_the_reference()
        }
    }

    /// Whether the message may be right by what the registry says one block earlier or later. The id of a committee is made of its operators, so they
    /// never change; its validators do. A validator changes its committee, and with it the signers, their quorum and the leader.
    pub(crate) const fn may_be_registry_lag(self, role: RunnerRole) -> bool {
        if role.is_committee_role() {
            matches!(self, Self::NoValidators | Self::TooManyPartialSignatures)
        } else {
            matches!(self, Self::SignerNotInCommittee | Self::DecidedNotEnoughSigners | Self::SignerNotLeader)
        }
    }

    /// Whether an operator contradicts itself: gossip brings identical messages once, so a repeated step is a second version. A node that
    /// got both from different peers forwards both in good faith.
    pub(crate) const fn is_equivocation(self) -> bool {
        matches!(
            self,
            Self::DifferentProposalData | Self::DuplicatedMessage | Self::InvalidPartialSignatureTypeCount
        )
    }

    /// Whether some release of the reference relays the message. Later ones take Boole's size of partial signatures in every fork, and those that
    /// know no Gloas take registrations at any slot.
    const fn depends_on_release(self, role: RunnerRole) -> bool {
        matches!(
            (self, role),
            (Self::PartialSignaturesTooBig, _) | (Self::InvalidRole, RunnerRole::ValidatorRegistration)
        )
    }

    /// The reference's policy. It has no rules about [`Self::Overweight`] and [`Self::MissingValue`], so its nodes relay that in good faith.
    const fn verdict_of_the_reference(self) -> Verdict {
        match self {
            Self::DataTooBig
            | Self::UnknownOperator
            | Self::WrongDomain
            | Self::NonExistentCommittee
            | Self::UnknownValidator
            | Self::ValidatorLiquidated
            | Self::NoShareMetadata
            | Self::ValidatorNotAttesting
            | Self::IncorrectTopic
            | Self::Overweight
            | Self::MissingValue
            | Self::RoundTooHigh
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
    fn the_reference_ignores_exactly_these_rules() {
        let ignored: Vec<u8> = Refusal::ALL
            .iter()
            .filter(|refusal| refusal.verdict_of_the_reference() == Verdict::Ignore)
            .map(|refusal| refusal.rule())
            .collect();
        assert_eq!(
            ignored,
            [2, 13, 19, 21, 23, 24, 25, 26, 28, 34, 34, 39, 46, 49, 50, 51, 52, 53, 54, 55, 65, 68]
        );
    }
}
