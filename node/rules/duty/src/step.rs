//! The inputs and effects that all duty runners share.
//!
//! Not every input applies to every kind of runner. A runner ignores those that do not apply to it.

use qbft::UnsignedMessage;
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::failure::FailureReason;
use types::{
    BeaconRole, OperatorId, Round, Signable, SignatureBytes, SignedSsvMessage, ValidatorDuty, ValidatorIndex,
};

use crate::answer::{SubmitError, WithholdReason};
use crate::collector::SignatureId;
use crate::committee::{CommitteeSubmission, LocalAttestationData, SignRequest, SigningResult};
use crate::recombine::{RecombineResult, RecombineTask};
use crate::refusal::Refusal;
use crate::runner::{FetchRequest, FetchedData, ShareSignRequest, Submission};

/// The result of one step of a duty runner: the effects to perform and, if the input was refused, the reason.
/// The caller must perform the effects even after a refusal, because the runner's state may already have
/// changed.
#[derive(Debug, Default)]
#[must_use = "effects that are not carried out stop the duty"]
pub struct Step {
    /// The effects to perform, in this order.
    pub effects: Vec<Effect>,
    /// Why the runner refused the input, or `None` if it accepted the input.
    pub refusal: Option<Refusal>,
}

/// The stage of a duty in which partial signatures are exchanged: pre-consensus or post-consensus.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Stage {
    /// Pre-consensus: selection proofs and the RANDAO reveal. Duties that run no consensus use this stage for
    /// all their signatures.
    Pre,
    /// Post-consensus: signatures over the blocks, attestations or other messages that QBFT decided on.
    Post,
}

/// An event that drives a duty runner: a message, a timeout, or the result of an [`Effect`].
#[derive(Debug, Clone)]
pub enum Input {
    /// The duty may start.
    Begin,
    /// The answer to [`Effect::BeginConsensus`]. `false` means that this node may already have sent QBFT
    /// messages for this duty before a restart: it then sends none, but still signs the decided value.
    ConsensusPermitted(bool),
    /// An SSV message for this duty: either from a peer, or one that we broadcast ourselves. The caller has
    /// already verified its RSA signatures.
    Message(SignedSsvMessage),
    /// The QBFT round timer started by [`Effect::ArmTimer`] has expired.
    Timeout {
        /// The round for which the timer was started.
        round: Round,
    },
    /// Tells a block proposal's runner to abandon QBFT round 1 and send a round change for round 2, even if
    /// our beacon node has not returned a block yet.
    SkipFirstRound,
    /// The answer to [`Effect::Recombine`].
    Recombined {
        /// Pre-consensus or post-consensus, copied from the request.
        stage: Stage,
        /// The result of each recombination task.
        results: Vec<RecombineResult>,
    },
    /// The duty has expired: every validator duty that is still pending ends as failed.
    GiveUp,
    /// Fallback attestation data from an earlier slot of the same epoch. The caller supplies it when our
    /// beacon node is slow to answer [`Effect::FetchAttestationData`]. The source and target checkpoints
    /// normally stay the same within an epoch, so the runner can use them to check a leader's QBFT proposal.
    EarlierAttestationData(LocalAttestationData),
    /// The answer to [`Effect::FetchAttestationData`]. `None`: no beacon node answered.
    AttestationData(Option<LocalAttestationData>),
    /// The answer to [`Effect::SignCommitteeDuty`]: one signing result for each task, in the order of the
    /// request.
    CommitteeDutySigned(Vec<SigningResult>),
    /// The answer to [`Effect::SubmitCommitteeDuty`].
    CommitteeDutySubmitted {
        /// The validator and role of each submitted attestation or sync committee message.
        objects: Vec<(ValidatorIndex, BeaconRole)>,
        /// Whether the beacon nodes accepted the submission.
        result: Result<(), SubmitError>,
    },
    /// The answer to [`Effect::Fetch`]. `None`: no beacon node answered.
    Fetched(Option<FetchedData>),
    /// The answer to [`Effect::FetchPayloadAttestationData`]. `None`: our beacon node saw no block in this
    /// slot.
    PayloadAttestationData(Option<PayloadAttestationData>),
    /// The answer to [`Effect::Sign`]: one result for each task, in the order of the request.
    Signed {
        /// Pre-consensus or post-consensus, copied from the request.
        stage: Stage,
        /// The partial signatures.
        signatures: Vec<Result<SignatureBytes, WithholdReason>>,
    },
    /// The answer to [`Effect::Sign`] for payload attestations and proposer preferences. Each result includes
    /// the message that it is for, because a reorg may have changed what the duty must sign since the
    /// request.
    ObjectsSigned(Vec<(Signable, Result<SignatureBytes, WithholdReason>)>),
    /// The answer to [`Effect::Submit`].
    Submitted {
        /// The validator and signing root of each submitted message.
        ids: Vec<SignatureId>,
        /// Whether the beacon nodes accepted the submission.
        result: Result<(), SubmitError>,
    },
}

/// An action that a duty runner asks its caller to perform.
#[derive(Debug, Clone)]
pub enum Effect {
    /// Record on disk that this node takes part in QBFT for this role and slot, so that it does not send
    /// conflicting messages after a restart; answer with [`Input::ConsensusPermitted`].
    BeginConsensus,
    /// Fetch attestation data from the beacon node, and read our shares' slashing protection watermarks;
    /// answer with [`Input::AttestationData`].
    FetchAttestationData,
    /// Ask the beacon node for a block or for aggregates; answer with [`Input::Fetched`].
    Fetch(FetchRequest),
    /// Fetch payload attestation data from the beacon node when payload attestations are due; answer with
    /// [`Input::PayloadAttestationData`].
    FetchPayloadAttestationData,
    /// Start the QBFT round timer, replacing the running one.
    ArmTimer {
        /// The round that begins.
        round: Round,
    },
    /// Sign the message with this operator's RSA key, publish it, and pass it back to this runner as
    /// [`Input::Message`].
    Broadcast(UnsignedMessage),
    /// Publish a QBFT decided message, which already holds the signatures of a quorum.
    PublishDecided(SignedSsvMessage),
    /// Sign the decided attestations and sync committee messages with our key shares; answer with
    /// [`Input::CommitteeDutySigned`].
    SignCommitteeDuty(SignRequest),
    /// Sign messages such as blocks, aggregates or exits with our key shares. Answer with
    /// [`Input::ObjectsSigned`] for payload attestations and proposer preferences, and with [`Input::Signed`]
    /// otherwise.
    Sign(ShareSignRequest),
    /// Recombine and verify signatures on the crypto thread pool; answer with [`Input::Recombined`].
    Recombine {
        /// Pre-consensus or post-consensus. The caller passes it back with the results.
        stage: Stage,
        /// The signatures to recombine.
        tasks: Vec<RecombineTask>,
    },
    /// Submit attestations or sync committee messages to the beacon nodes; answer with
    /// [`Input::CommitteeDutySubmitted`].
    SubmitCommitteeDuty(CommitteeSubmission),
    /// Submit signed messages such as blocks, aggregates or exits to the beacon nodes; answer with
    /// [`Input::Submitted`].
    Submit(Submission),
    /// The duty has reached a milestone, such as the QBFT decision. The caller stores the time in the duty's
    /// record.
    Reached(Milestone),
    /// An operator's partial signature failed verification.
    BadPartialSignature {
        /// The operator who sent the invalid partial signature.
        operator: OperatorId,
        /// For which validator.
        validator: ValidatorIndex,
    },
    /// An operator signed different pre-consensus data from ours, such as a builder registration or proposer
    /// preferences with another fee recipient, gas limit or timestamp. Emitted once per operator and duty.
    Disagrees {
        /// The operator who signed different data.
        operator: OperatorId,
        /// The validator, and the signing root that the other operator signed instead of ours.
        id: SignatureId,
    },
    /// One validator's duty has ended.
    Ended(Outcome),
}

/// A point in a duty's progress, such as the QBFT decision. The caller records the time at which it was
/// reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Milestone {
    /// The first quorum of pre-consensus or post-consensus partial signatures has been collected.
    Quorum(Stage),
    /// Pre-consensus or post-consensus signatures have been recombined and verified.
    Recombined(Stage),
    /// Our input value for consensus has arrived from the beacon node.
    Value,
    /// This node accepted a leader's QBFT proposal in the given round.
    Proposal {
        /// The round.
        round: Round,
        /// Who proposed.
        leader: OperatorId,
    },
    /// The committee reached a QBFT decision in the given round.
    Decided {
        /// The round.
        round: Round,
    },
}

/// The final result of one validator's duty. A runner emits exactly one for each validator and role.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Outcome {
    /// The validator.
    pub validator: ValidatorIndex,
    /// The kind of duty.
    pub role: BeaconRole,
    /// How the duty ended.
    pub end: DutyEnd,
}

/// Returns the key that identifies a validator's duty within a runner: its validator index and role.
pub(crate) const fn duty_key(duty: &ValidatorDuty) -> (ValidatorIndex, BeaconRole) {
    (duty.validator_index, duty.role)
}

/// How one validator's duty ended: submitted, not selected, or failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DutyEnd {
    /// A beacon node accepted the submission (HTTP 2xx).
    Submitted,
    /// There was nothing to do: the validator was not selected to aggregate, or a payload attester's slot had
    /// no block.
    NotSelected,
    /// It failed.
    Failed(FailureReason),
}

impl From<Result<(), FailureReason>> for DutyEnd {
    fn from(result: Result<(), FailureReason>) -> Self {
        match result {
            Ok(()) => Self::Submitted,
            Err(reason) => Self::Failed(reason),
        }
    }
}
