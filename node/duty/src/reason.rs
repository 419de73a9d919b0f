//! Why a duty did not reach the chain. One enum: the same variant is the ledger's reason, the metric's label, the span's field and the
//! row of the documentation (`deploy/REASONS.md` is generated from it). What is to be said of a duty that was submitted all the same
//! is a [`Warning`](crate::Warning).

use std::fmt;

use crate::step::End;

/// The phase in which a duty failed, in the order of its life. Records, metrics and documents call it `room`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum DutyPhase {
    /// The duty was planned but its machine never ran, or not to its end.
    Schedule,
    /// Too few good partial signatures came together before consensus.
    PreConsensus,
    /// The own beacon node did not give what consensus is about.
    Beacon,
    /// The committee did not decide, or decided something this operator may not sign.
    Consensus,
    /// The partial signature was refused or withheld.
    Vault,
    /// Too few good partial signatures came together.
    PostConsensus,
    /// The beacon nodes did not take the signed object.
    Submission,
}

impl DutyPhase {
    /// Every phase, in order.
    pub const ALL: [Self; 7] = [
        Self::Schedule,
        Self::PreConsensus,
        Self::Beacon,
        Self::Consensus,
        Self::Vault,
        Self::PostConsensus,
        Self::Submission,
    ];

    /// What happens there, for people.
    #[must_use]
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::Schedule => "the duty is planned and started",
            Self::PreConsensus => {
                "the operators sign what must be known before consensus: randomness, selection"
            }
            Self::Beacon => "the own beacon node says what consensus is to be about",
            Self::Consensus => "the committee agrees on one value",
            Self::Vault => "the own share signs, if the signing history permits it",
            Self::PostConsensus => "a quorum of partial signatures becomes the validator's signature",
            Self::Submission => "the signed object is handed to the beacon nodes",
        }
    }

    /// The name used in records, metrics and documentation.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Schedule => "schedule",
            Self::PreConsensus => "pre_consensus",
            Self::Beacon => "beacon",
            Self::Consensus => "consensus",
            Self::Vault => "vault",
            Self::PostConsensus => "post_consensus",
            Self::Submission => "submission",
        }
    }
}

/// Why a duty failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum FailureReason {
    /// The node stopped, or was too busy, before the duty started.
    NeverStarted,
    /// The node was stopped or killed while the duty was running.
    NodeStopped,
    /// The committee left the registry while the duty was running.
    CommitteeLeft,
    /// The validator was removed, or its exit was requested again, while the duty to exit was running.
    ExitCancelled,
    /// Fewer selection proofs or parts of the randomness than a quorum arrived.
    PreSignaturesMissing,
    /// Enough operators signed, but not all the same: for a registration the fee recipient, the gas limit or the time differ.
    PreSignaturesDisagree,
    /// A quorum of them arrived, but too many of them are bad.
    PreSignaturesInvalid,
    /// No beacon node answered in time with the data of an attestation or a payload attestation.
    NoAttestationData,
    /// No beacon node answered with a block, an aggregate or a contribution in time.
    NoOwnValue,
    /// The own value failed the own value check (the beacon node contradicts itself or our signing history).
    OwnValueRefused,
    /// No proposal was accepted before the duty expired.
    NoProposal,
    /// A proposal was accepted, but the committee did not decide before the duty expired.
    NotDecided,
    /// The decided value fails the own value check, so this operator does not sign it.
    DecidedValueRefused,
    /// The committee decided without this validator, which was selected to aggregate.
    NotInDecidedValue,
    /// The vault refused to sign: the vote would be slashable, or the signing history could not be written.
    SigningRefused,
    /// The validator is under observation, because it may be running elsewhere too: the own signature was withheld.
    Doppelganger,
    /// The contract was not read for too long: the validator may have other operators by now, so the own signature was withheld.
    RegistryTooOld,
    /// The own beacon nodes know the head only as optimistic, so the own signature was withheld.
    HeadUnverified,
    /// Fewer partial signatures than a quorum arrived.
    PartialSignaturesMissing,
    /// A quorum of partial signatures arrived, but too many of them are bad.
    PartialSignaturesInvalid,
    /// Every beacon node refused the signed object.
    SubmissionRefused,
    /// No beacon node answered the submission.
    SubmissionUnanswered,
}

impl FailureReason {
    /// Every reason, for tables and tests.
    pub const ALL: [Self; 22] = [
        Self::NeverStarted,
        Self::NodeStopped,
        Self::CommitteeLeft,
        Self::ExitCancelled,
        Self::PreSignaturesMissing,
        Self::PreSignaturesDisagree,
        Self::PreSignaturesInvalid,
        Self::NoAttestationData,
        Self::NoOwnValue,
        Self::OwnValueRefused,
        Self::NoProposal,
        Self::NotDecided,
        Self::DecidedValueRefused,
        Self::NotInDecidedValue,
        Self::SigningRefused,
        Self::Doppelganger,
        Self::RegistryTooOld,
        Self::HeadUnverified,
        Self::PartialSignaturesMissing,
        Self::PartialSignaturesInvalid,
        Self::SubmissionRefused,
        Self::SubmissionUnanswered,
    ];

    /// The phase in which the duty ended.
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
            Self::SigningRefused | Self::Doppelganger | Self::RegistryTooOld | Self::HeadUnverified => {
                DutyPhase::Vault
            }
            Self::PartialSignaturesMissing | Self::PartialSignaturesInvalid => DutyPhase::PostConsensus,
            Self::SubmissionRefused | Self::SubmissionUnanswered => DutyPhase::Submission,
        }
    }

    /// Whether the cause lies with this node: its machine, its clients or its signing history.
    #[must_use]
    pub const fn is_own(self) -> bool {
        matches!(self.phase(), DutyPhase::Beacon | DutyPhase::Vault | DutyPhase::Submission)
            || matches!(self, Self::NeverStarted | Self::OwnValueRefused | Self::DecidedValueRefused)
    }

    /// The name used in records, metrics and documentation.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::NeverStarted => "never_started",
            Self::NodeStopped => "node_stopped",
            Self::CommitteeLeft => "committee_left",
            Self::ExitCancelled => "exit_cancelled",
            Self::PreSignaturesMissing => "pre_signatures_missing",
            Self::PreSignaturesDisagree => "pre_signatures_disagree",
            Self::PreSignaturesInvalid => "pre_signatures_invalid",
            Self::NoAttestationData => "no_attestation_data",
            Self::NoOwnValue => "no_own_value",
            Self::OwnValueRefused => "own_value_refused",
            Self::NoProposal => "no_proposal",
            Self::NotDecided => "not_decided",
            Self::DecidedValueRefused => "decided_value_refused",
            Self::NotInDecidedValue => "not_in_decided_value",
            Self::SigningRefused => "signing_refused",
            Self::Doppelganger => "doppelganger",
            Self::RegistryTooOld => "registry_too_old",
            Self::HeadUnverified => "head_unverified",
            Self::PartialSignaturesMissing => "partial_signatures_missing",
            Self::PartialSignaturesInvalid => "partial_signatures_invalid",
            Self::SubmissionRefused => "submission_refused",
            Self::SubmissionUnanswered => "submission_unanswered",
        }
    }

    /// What happened, in one sentence for people.
    #[must_use]
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::NeverStarted => "The duty was due, but this node did not start it.",
            Self::NodeStopped => "This node was stopped or killed while the duty was running.",
            Self::CommitteeLeft => {
                "The last validator of this committee left the contract while the duty was running."
            }
            Self::ExitCancelled => {
                "The owner removed the validator, or requested its exit again in a later epoch, before this exit was complete."
            }
            Self::PreSignaturesMissing => {
                "Too few operators sent their partial signature of the selection or the randomness, so the duty could not begin."
            }
            Self::PreSignaturesDisagree => {
                "Enough operators signed before consensus, but not all of them the same."
            }
            Self::PreSignaturesInvalid => {
                "Enough operators sent a partial signature of the selection or the randomness, but too many of them do not verify."
            }
            Self::NoAttestationData => {
                "No beacon node of this node answered in time with the data of an attestation or a payload attestation."
            }
            Self::NoOwnValue => {
                "No beacon node of this node answered with a block, an aggregate or a contribution in time."
            }
            Self::OwnValueRefused => {
                "The value that this node's beacon node proposed contradicts itself or what this node has signed before."
            }
            Self::NoProposal => {
                "No proposal was accepted: the operators that led the rounds sent none in time."
            }
            Self::NotDecided => {
                "There was a proposal, but too few operators agreed on it before the duty expired."
            }
            Self::DecidedValueRefused => {
                "The committee decided something that this node must not sign: it would be slashable, or is no valid vote."
            }
            Self::NotInDecidedValue => {
                "The committee decided to aggregate without this validator, which was selected."
            }
            Self::SigningRefused => {
                "This node's signing history did not permit the signature, or could not be written."
            }
            Self::Doppelganger => {
                "This validator may be running elsewhere too, so this node watched and did not sign."
            }
            Self::RegistryTooOld => {
                "This node had not read the contract for too long, or a block that is not applied yet takes the validator away: it may have other operators by now, so this node did not sign."
            }
            Self::HeadUnverified => {
                "The committee decided on a block that no execution client of this node has verified, so this node did not sign."
            }
            Self::PartialSignaturesMissing => {
                "The committee decided, but too few operators sent their partial signature afterwards."
            }
            Self::PartialSignaturesInvalid => {
                "Enough operators sent a partial signature, but too many of them do not verify."
            }
            Self::SubmissionRefused => {
                "The signature was whole, but every beacon node refused the signed object."
            }
            Self::SubmissionUnanswered => {
                "The signature was whole, but no beacon node answered when the signed object was handed in."
            }
        }
    }

    /// What to do about it, for the operator of this node.
    #[must_use]
    pub const fn advice(self) -> &'static str {
        match self {
            Self::NeverStarted => {
                "Look whether the machine slept, was overloaded, or had its clock set at that time. If it happens often, give the node more processor."
            }
            Self::NodeStopped => {
                "Nothing, if you stopped it. Otherwise look in the log of that time for why it ended (out of memory, power)."
            }
            Self::CommitteeLeft => "Nothing: the owner has removed the validator, and the duty went with it.",
            Self::ExitCancelled => {
                "A new request has a duty of its own. After a removal, look at the beacon chain: another operator may have submitted the exit. If a reorganisation undid the removal, request the exit again."
            }
            Self::PreSignaturesMissing | Self::PartialSignaturesMissing => {
                "Contact the operators that are named as missing. If this node is among them, look at its peers in /v1/peers and at its beacon node."
            }
            Self::PreSignaturesDisagree => {
                "For a registration or preferences: compare fee recipient (has everybody read the contract to its head?), proposals.gas_limit and clock with the operators that are named; all must be the same. What each of them has instead stands in /v1/status under safety.registrations_differ."
            }
            Self::Doppelganger => {
                "After a start this is what safety.doppelganger is for: wait until the validator was silent for two epochs, or its committee was seen at work. If it goes on, the validator is active elsewhere: find that copy and stop it."
            }
            Self::RegistryTooOld => {
                "`capstan status` tells whether the execution client or the chain lacks blocks. Signing resumes by itself with the next block. If it was the client, a second one in execution.urls would have carried the duty."
            }
            Self::HeadUnverified => {
                "Your beacon node is optimistic: wait until its execution client has synced. If that client is healthy, the block is invalid: contact the operator that led the round."
            }
            Self::PreSignaturesInvalid | Self::PartialSignaturesInvalid => {
                "Contact the operators that are named: their share or their software is wrong. If this node is named, make sure that it runs the key it was registered with."
            }
            Self::NoAttestationData | Self::NoOwnValue => {
                "Look at your beacon node: is it running, synced, reachable, and fast enough? A second one in beacon.urls takes over when the first fails."
            }
            Self::OwnValueRefused => {
                "A new or restored share signs no block until its slashing protection allows it: at most two epochs, with nothing to do. Otherwise look at your beacon node: it serves an old or wrong view of the chain, or is on another fork than before. If it is right, `capstan status` tells whether the signing history is ahead of the chain."
            }
            Self::NoProposal => {
                "Look at who led the rounds and who was heard at all. If nobody was heard, this node is cut off: check its peers and its ports. Otherwise contact the operators that are missing."
            }
            Self::NotDecided => {
                "Contact the operators that are named as missing or late. If this node's own messages were late, look at its clock and at its beacon node."
            }
            Self::DecidedValueRefused => {
                "Look whether your beacon node sees the same chain as the others. If yours is right, the operator that led the round has a faulty beacon node: contact that operator."
            }
            Self::NotInDecidedValue => {
                "The leader had not heard enough partial signatures for this validator in time. If it happens often, look for operators that are named as late."
            }
            Self::SigningRefused => {
                "Look in the log of that slot. If the disk failed, repair it: signing resumes by itself. If the vote was refused, make sure that no second node runs this operator's key."
            }
            Self::SubmissionRefused => {
                "Look at what the beacon node said. One that is behind, or on another fork, refuses what is right."
            }
            Self::SubmissionUnanswered => {
                "Look at your beacon node: is it running and reachable? A second one in beacon.urls would have taken it."
            }
        }
    }

    /// The reason with this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|reason| reason.name() == name)
    }
}

impl fmt::Display for FailureReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl From<Result<(), FailureReason>> for End {
    fn from(result: Result<(), FailureReason>) -> Self {
        match result {
            Ok(()) => Self::Submitted,
            Err(reason) => Self::Failed(reason),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reason_and_phase_is_told_in_sentences() {
        for reason in FailureReason::ALL {
            for text in [reason.meaning(), reason.advice()] {
                assert!(text.ends_with('.') && text.len() > 30, "{reason}: {text}");
            }
            assert!(DutyPhase::ALL.contains(&reason.phase()));
        }
        for phase in DutyPhase::ALL {
            assert!(!phase.meaning().ends_with('.'), "{}", phase.name());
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
