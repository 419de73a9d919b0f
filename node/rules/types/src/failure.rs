//! Why a duty failed. The same [`FailureReason`] variant names the failure in the stored duty records (the
//! duty ledger), in metric labels, in tracing spans and in `deploy/manual/REASONS.md`, which is generated
//! from it. A problem that need not fail the duty is a [`Warning`] instead.

mod warning;

pub use self::warning::Warning;

crate::named_enum! {
    /// The phase in which a duty failed. The variants are in chronological order. In stored records, metrics
    /// and documentation, the phase appears under the legacy field name `room`.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
    pub enum DutyPhase {
        /// The duty was scheduled, but its runner never started or was stopped early.
        Schedule => "schedule",
        /// Fewer than a quorum of operators sent valid pre-consensus partial signatures.
        PreConsensus => "pre_consensus",
        /// Our beacon node did not supply the input value for consensus.
        Beacon => "beacon",
        /// The committee did not reach a QBFT decision, or decided a value that fails our value check.
        Consensus => "consensus",
        /// This node produced no partial signature: its vault (key share store) or remote signer gave none,
        /// or a safety check had paused signing.
        Vault => "vault",
        /// Fewer than a quorum of operators sent valid post-consensus partial signatures.
        PostConsensus => "post_consensus",
        /// The beacon nodes did not accept the duty's signed message, such as an attestation or a block.
        Submission => "submission",
    }
}

impl DutyPhase {
    /// Returns a human-readable description of what happens in this phase of a duty.
    #[must_use]
    pub const fn description(self) -> &'static str {
        match self {
            Self::Schedule => "the duty is planned and started",
            Self::PreConsensus => "the operators exchange the duty's first partial signatures",
            Self::Beacon => "the local beacon node supplies the value for consensus",
            Self::Consensus => "the committee agrees on one value",
            Self::Vault => "the local share signs, if slashing protection permits it",
            Self::PostConsensus => "a quorum of partial signatures becomes the validator's signature",
            Self::Submission => "the signed object is submitted to the beacon nodes",
        }
    }
}

crate::named_enum! {
    /// Why a duty failed.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
    pub enum FailureReason {
        /// The duty never started, because this node stopped first or was too busy.
        NeverStarted => "never_started",
        /// This node was stopped or killed while the duty was running.
        NodeStopped => "node_stopped",
        /// The committee was removed from our copy of the SSV registry while the duty was running.
        CommitteeLeft => "committee_left",
        /// A running voluntary exit duty was cancelled, because the validator was removed or its exit was
        /// requested again.
        ExitCancelled => "exit_cancelled",
        /// Less than a quorum of partial signatures arrived before consensus, such as for a selection proof
        /// or the RANDAO reveal.
        PreSignaturesMissing => "pre_signatures_missing",
        /// Enough operators sent pre-consensus partial signatures, but over different data. For a builder
        /// registration, this means that their fee recipients, gas limits or timestamps differ.
        PreSignaturesDisagree => "pre_signatures_disagree",
        /// A quorum of pre-consensus partial signatures arrived, but too many of them are invalid.
        PreSignaturesInvalid => "pre_signatures_invalid",
        /// No beacon node returned attestation data or payload attestation data in time.
        NoAttestationData => "no_attestation_data",
        /// No beacon node answered with a block, an aggregate or a contribution in time.
        NoOwnValue => "no_own_value",
        /// The input value from our beacon node failed our QBFT value check: it is invalid, or conflicts with
        /// what our key shares have already signed.
        OwnValueRefused => "own_value_refused",
        /// This node accepted no QBFT proposal before the duty expired.
        NoProposal => "no_proposal",
        /// This node accepted a QBFT proposal, but the committee did not decide before the duty expired.
        NotDecided => "not_decided",
        /// The decided value fails our value check, so this operator does not sign it.
        DecidedValueRefused => "decided_value_refused",
        /// The decided value omits this validator, although it was selected to aggregate.
        NotInDecidedValue => "not_in_decided_value",
        /// The vault, which holds our key shares, refused to sign: the message would be slashable, or the
        /// slashing protection database could not be written.
        SigningRefused => "signing_refused",
        /// The remote signer refused to sign, or did not answer.
        SignerFailed => "signer_failed",
        /// This node did not sign, because the validator was recently moved to our committee. Its previous
        /// operators may not have seen the SSV contract event of the move yet, and may still be signing for
        /// it.
        HeldAfterMove => "held_after_move",
        /// This node did not sign, because the validator's doppelganger check had not finished: the validator
        /// may also be running elsewhere.
        Doppelganger => "doppelganger",
        /// This node did not sign, because its copy of the SSV registry is stale, so the validator may have
        /// moved to other operators.
        RegistryTooOld => "registry_too_old",
        /// This node did not sign, because its beacon nodes had imported the chain head only optimistically.
        HeadUnverified => "head_unverified",
        /// This node did not sign, because it paused signing for all of the owner's validators after one of
        /// them was slashed or attested twice.
        SlashingBrake => "slashing_brake",
        /// Less than a quorum of post-consensus partial signatures arrived.
        PartialSignaturesMissing => "partial_signatures_missing",
        /// A quorum of post-consensus partial signatures arrived, but too many of them are invalid.
        PartialSignaturesInvalid => "partial_signatures_invalid",
        /// Every beacon node refused the duty's signed message, such as an attestation or a block.
        SubmissionRefused => "submission_refused",
        /// No beacon node answered the submission.
        SubmissionUnanswered => "submission_unanswered",
    }
}

impl FailureReason {
    /// Returns `true` if this node withheld its signature because an owner's keys may sign elsewhere. That
    /// says nothing of the node's health.
    #[must_use]
    pub const fn is_owners_doing(self) -> bool {
        matches!(self, Self::Doppelganger | Self::SlashingBrake)
    }

    /// Returns the phase in which a duty fails for this reason.
    #[must_use]
    pub const fn phase(self) -> DutyPhase {
        match self {
            Self::NeverStarted | Self::NodeStopped | Self::CommitteeLeft | Self::ExitCancelled => {
                DutyPhase::Schedule
            }
            Self::PreSignaturesMissing | Self::PreSignaturesDisagree | Self::PreSignaturesInvalid => {
                DutyPhase::PreConsensus
            }
            Self::NoAttestationData | Self::NoOwnValue => DutyPhase::Beacon,
            Self::OwnValueRefused
            | Self::NoProposal
            | Self::NotDecided
            | Self::DecidedValueRefused
            | Self::NotInDecidedValue => DutyPhase::Consensus,
            Self::SigningRefused
            | Self::SignerFailed
            | Self::HeldAfterMove
            | Self::Doppelganger
            | Self::RegistryTooOld
            | Self::HeadUnverified
            | Self::SlashingBrake => DutyPhase::Vault,
            Self::PartialSignaturesMissing | Self::PartialSignaturesInvalid => DutyPhase::PostConsensus,
            Self::SubmissionRefused | Self::SubmissionUnanswered => DutyPhase::Submission,
        }
    }

    /// Returns `true` if the failure is our own node's, and not caused by other operators: it lies with our
    /// host, our Ethereum clients or our slashing protection.
    #[must_use]
    pub const fn is_own_fault(self) -> bool {
        matches!(self.phase(), DutyPhase::Beacon | DutyPhase::Vault | DutyPhase::Submission)
            || matches!(self, Self::NeverStarted | Self::OwnValueRefused | Self::DecidedValueRefused)
    }

    /// Returns a human-readable description of the failure.
    #[must_use]
    pub const fn description(self) -> &'static str {
        match self {
            Self::NeverStarted => "The duty was due, but this node did not start it.",
            Self::NodeStopped => "This node was stopped or killed while the duty was running.",
            Self::CommitteeLeft => {
                "The committee's last validator was removed from the contract while the duty was running."
            }
            Self::ExitCancelled => {
                "The owner removed the validator, or requested its exit again in a later epoch, before this exit was complete."
            }
            Self::PreSignaturesMissing => {
                "Too few operators sent their first partial signature, so the duty could not go on."
            }
            Self::PreSignaturesDisagree => {
                "Enough operators signed before consensus, but they did not all sign the same data."
            }
            Self::PreSignaturesInvalid => {
                "Enough operators sent their first partial signature, but too many of the signatures are invalid."
            }
            Self::NoAttestationData => {
                "None of this node's beacon nodes returned attestation data or payload attestation data in time."
            }
            Self::NoOwnValue => {
                "None of this node's beacon nodes returned a block, an aggregate or a contribution in time."
            }
            Self::OwnValueRefused => {
                "The value from this node's beacon node is inconsistent, or conflicts with what this node has signed before."
            }
            Self::NoProposal => "No proposal was accepted: the round leaders sent none in time.",
            Self::NotDecided => {
                "There was a proposal, but too few operators agreed on it before the duty expired."
            }
            Self::DecidedValueRefused => {
                "The committee decided on a value that this node must not sign: it is slashable or invalid."
            }
            Self::NotInDecidedValue => {
                "The committee's decided value left out this validator, although it was selected to aggregate."
            }
            Self::SigningRefused => {
                "Slashing protection refused the signature, or its database could not be written."
            }
            Self::SignerFailed => "This node's remote signer refused the signature, or did not respond.",
            Self::HeldAfterMove => {
                "The validator was moved here, and its former operators may still be signing on another branch, so this node did not sign."
            }
            Self::Doppelganger => {
                "The validator may also be running elsewhere, so this node did not sign during the doppelganger check."
            }
            Self::RegistryTooOld => {
                "This node's registry was out of date, or a block that is not applied yet removes the validator. It may have moved to other operators, so this node did not sign."
            }
            Self::HeadUnverified => {
                "The committee decided on a block that none of this node's execution clients has verified, so this node did not sign."
            }
            Self::SlashingBrake => {
                "A validator of the same owner was slashed or attested twice, so this node did not sign."
            }
            Self::PartialSignaturesMissing => {
                "The committee decided, but too few operators sent their partial signature afterwards."
            }
            Self::PartialSignaturesInvalid => {
                "Enough operators sent a partial signature, but too many of the signatures are invalid."
            }
            Self::SubmissionRefused => {
                "The signature was complete, but every beacon node rejected the signed object."
            }
            Self::SubmissionUnanswered => {
                "The signature was complete, but no beacon node responded when the signed object was submitted."
            }
        }
    }

    /// Returns advice for this node's operator on how to fix the failure.
    #[must_use]
    pub const fn advice(self) -> &'static str {
        match self {
            Self::NeverStarted => {
                "`capstan duty` shows the cause if the node knew it. Otherwise check whether the machine was suspended, was overloaded, waited for its disk, or had its clock changed at that time."
            }
            Self::NodeStopped => {
                "Nothing, if you stopped the node. Otherwise check the log from that time for why it exited (out of memory, power loss)."
            }
            Self::CommitteeLeft => "Nothing: the owner removed the validator, which cancelled the duty.",
            Self::ExitCancelled => {
                "A new request starts a new duty. After a removal, check the beacon chain: another operator may have submitted the exit. If a reorg undid the removal, request the exit again."
            }
            Self::PreSignaturesMissing | Self::PartialSignaturesMissing => {
                "Contact the operators listed as missing. If this node is among them, or heard no other, begin with `capstan status`."
            }
            Self::PreSignaturesDisagree => {
                "For a builder registration or proposer preferences: compare the fee recipient (is every registry synced?), proposals.gas_limit (proposals.gloas_gas_limit for preferences) and the clock with the listed operators; all must match. /v1/status shows their values under safety.registrations_differ."
            }
            Self::Doppelganger => {
                "The validator signs once it was silent for two epochs, or its committee is seen to sign. If this persists, it is active elsewhere: have the owner find that instance and stop it."
            }
            Self::HeldAfterMove => {
                "Wait: a moved validator begins by itself once the chain justifies and has nearly all its blocks."
            }
            Self::SignerFailed => {
                "`capstan status` shows whether the signer is up and holds the shares. The node's log and the signer's say why it refused."
            }
            Self::RegistryTooOld => {
                "`capstan status` shows whether the execution client is behind or the chain has no new blocks. Signing resumes automatically with the next block. If the client was at fault, add a fallback to execution.urls."
            }
            Self::HeadUnverified => {
                "Your beacon node is optimistic: wait until its execution client has synced. If that client is healthy, the block is invalid: contact the round leader."
            }
            Self::SlashingBrake => {
                "Have the owner find and stop whatever else signs with its keys. The pause ends by itself after two whole epochs; with safety.slashing_brake_release = \"manual\", run `capstan release-brake OWNER`."
            }
            Self::PreSignaturesInvalid | Self::PartialSignaturesInvalid => {
                "Contact the listed operators: their share or their software is faulty. If this node is listed, check that it uses the operator key that it was registered with."
            }
            Self::NoAttestationData | Self::NoOwnValue => {
                "Check that your beacon nodes are running, synced, reachable and fast enough. `capstan status` names each one that fails, and the requests that it fails."
            }
            Self::OwnValueRefused => {
                "Check your beacon node: it serves a stale or wrong view of the chain, or has switched forks. If the beacon node is right, `capstan status` shows whether the slashing protection watermarks are ahead of the chain."
            }
            Self::NoProposal => {
                "Check who led the rounds and which operators sent messages. If none did, this node is disconnected: check its peers and ports. Otherwise contact the missing operators."
            }
            Self::NotDecided => {
                "Contact the operators listed as missing or late. If this node is listed, `capstan duty` shows what it waited for."
            }
            Self::DecidedValueRefused => {
                "Check whether your beacon node sees the same chain as the others. If yours is right, the round leader has a faulty beacon node: contact that operator."
            }
            Self::NotInDecidedValue => {
                "The leader did not receive enough partial signatures for this validator in time. If it happens often, look for operators listed as late."
            }
            Self::SigningRefused => {
                "Check the log for that slot. If the disk failed, fix it: signing resumes automatically. If the attestation was refused, make sure that no duplicate instance uses this operator's key."
            }
            Self::SubmissionRefused => {
                "Check the beacon node's response. A beacon node that is behind, or on a different fork, rejects valid objects."
            }
            Self::SubmissionUnanswered => {
                "Check that your beacon nodes are running and reachable. `capstan status` names each one that fails, and the requests that it fails."
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reason_and_phase_is_told_in_sentences() {
        for reason in FailureReason::ALL {
            for text in [reason.description(), reason.advice()] {
                assert!(text.ends_with('.') && text.len() > 30, "{reason}: {text}");
            }
            assert!(DutyPhase::ALL.contains(&reason.phase()));
        }
        for phase in DutyPhase::ALL {
            assert!(!phase.description().ends_with('.'), "{}", phase.name());
        }
    }

    #[test]
    fn names_are_unique_and_lead_back() {
        for reason in FailureReason::ALL {
            assert_eq!(FailureReason::from_name(reason.name()), Some(reason));
            assert_eq!(FailureReason::ALL.iter().filter(|other| other.name() == reason.name()).count(), 1);
        }
        assert_eq!(FailureReason::from_name("lost"), None);
    }
}
