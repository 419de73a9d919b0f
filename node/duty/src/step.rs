//! What can happen to a duty, and what a duty wants done: the same types for every machine.
//!
//! A machine is never asked for what only another one knows, and such an answer changes nothing in it.

use qbft::Unsigned;
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::{BeaconRole, OperatorId, Round, SignatureBytes, SignedSsvMessage, ValidatorDuty, ValidatorIndex};

use crate::answer::{SubmitError, Withheld};
use crate::collector::SignatureId;
use crate::committee::{CommitteeSubmission, LocalAttestationData, SignRequest, Signed};
use crate::reason::FailureReason;
use crate::recombine::{RecombineTask, Recombined};
use crate::refusal::Refusal;
use crate::runner::{Fetch, Fetched, ShareObject, ShareRequest, Submission};

/// What one input led to. Both parts count: a refused message may have changed something before it was refused.
#[derive(Debug, Default)]
#[must_use = "effects that are not carried out stop the duty"]
pub struct Step {
    /// To be carried out in this order.
    pub effects: Vec<Effect>,
    /// Why the input was refused.
    pub refusal: Option<Refusal>,
}

/// Before consensus or after it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Stage {
    /// Selection proofs, randomness, or all there is.
    Pre,
    /// The decided objects.
    Post,
}

/// What can happen to a duty.
#[derive(Debug, Clone)]
pub enum Input {
    /// The duty may start.
    Begin,
    /// The answer to [`Effect::BeginConsensus`]: true if the node may speak in this consensus, false if it may have spoken before a restart. Then it
    /// sends no consensus message, and signs what is decided.
    ConsensusPermitted(bool),
    /// A message for this duty, from a peer or our own coming back. Its RSA signatures are verified.
    Message(SignedSsvMessage),
    /// The timer of [`Effect::ArmTimer`] ran out.
    Timeout {
        /// The round it was armed for.
        round: Round,
    },
    /// This operator gives up the first round of a block and asks for the second, also if it has no block of its own yet.
    SkipFirstRound,
    /// The answer to [`Effect::Recombine`].
    Recombined {
        /// The stage of the tasks.
        stage: Stage,
        /// What became of them.
        results: Vec<Recombined>,
    },
    /// The duty has expired: everything open ends as failed.
    GiveUp,
    /// The answer to [`Effect::FetchAttestationData`] is slow, and this is what the own beacon node said for an earlier slot of the same epoch, in which the
    /// checkpoints do not change.
    EarlierAttestationData(LocalAttestationData),
    /// The answer to [`Effect::FetchAttestationData`]. `None`: no beacon node answered.
    AttestationData(Option<LocalAttestationData>),
    /// The answer to [`Effect::SignCommitteeDuty`], in the order of the request.
    CommitteeDutySigned(Vec<Signed>),
    /// The answer to [`Effect::SubmitCommitteeDuty`].
    CommitteeDutySubmitted {
        /// Which objects this is about.
        objects: Vec<(ValidatorIndex, BeaconRole)>,
        /// How the beacon nodes answered.
        result: Result<(), SubmitError>,
    },
    /// The answer to [`Effect::Fetch`]. `None`: no beacon node answered.
    Fetched(Option<Fetched>),
    /// The answer to [`Effect::FetchPayloadAttestationData`]. `None`: the own beacon node saw no block.
    PayloadAttestationData(Option<PayloadAttestationData>),
    /// The answer to [`Effect::Sign`]: one for each task in its order.
    Signed {
        /// The stage of the request.
        stage: Stage,
        /// The partial signatures.
        signatures: Vec<Result<SignatureBytes, Withheld>>,
    },
    /// The answer to [`Effect::Sign`] for what a validator only signs: by object, because the duty may have begun anew meanwhile.
    ObjectsSigned(Vec<(ShareObject, Result<SignatureBytes, Withheld>)>),
    /// The answer to [`Effect::Submit`].
    Submitted {
        /// Which objects this is about.
        ids: Vec<SignatureId>,
        /// How the beacon nodes answered.
        result: Result<(), SubmitError>,
    },
}

/// One thing to do.
#[derive(Debug, Clone)]
pub enum Effect {
    /// Write down that this node speaks in the consensus of this role and slot, durably, and answer with [`Input::ConsensusPermitted`].
    BeginConsensus,
    /// Ask the beacon node what to vote for, and the vault for the watermarks; answer with [`Input::AttestationData`].
    FetchAttestationData,
    /// Ask the beacon node for a block or for aggregates; answer with [`Input::Fetched`].
    Fetch(Fetch),
    /// Ask the beacon node what it saw of the slot's payload, when votes on it are due; answer with [`Input::PayloadAttestationData`].
    FetchPayloadAttestationData,
    /// Start the round timer anew, replacing the one that runs.
    ArmTimer {
        /// The round that begins.
        round: Round,
    },
    /// Sign with the operator's RSA key, publish, and give back as [`Input::Message`].
    Broadcast(Unsigned),
    /// Publish a decided message, which carries its signatures.
    PublishDecided(SignedSsvMessage),
    /// Ask the vault for the partial signatures of decided votes; answer with [`Input::CommitteeDutySigned`].
    SignCommitteeDuty(SignRequest),
    /// Ask the vault for any other partial signatures; answer with [`Input::Signed`].
    Sign(ShareRequest),
    /// Recombine and verify on the crypto pool; answer with [`Input::Recombined`].
    Recombine {
        /// To be given back.
        stage: Stage,
        /// The work.
        tasks: Vec<RecombineTask>,
    },
    /// Give votes or sync committee messages to the beacon nodes; answer with [`Input::CommitteeDutySubmitted`].
    SubmitCommitteeDuty(CommitteeSubmission),
    /// Give anything else to the beacon nodes; answer with [`Input::Submitted`].
    Submit(Submission),
    /// Something the ledger notes the time of.
    Reached(Milestone),
    /// An operator's partial signature does not verify.
    BadPartialSignature {
        /// Whose.
        operator: OperatorId,
        /// For which validator.
        validator: ValidatorIndex,
    },
    /// An operator signed something else before consensus than we did (code 41): for a registration or preferences its fee
    /// recipient, gas limit or time differ. Told once for each operator of a duty.
    Disagrees {
        /// Who.
        operator: OperatorId,
        /// For which validator, and the signing root that we did not expect.
        id: SignatureId,
    },
    /// One entry of the duty ended.
    Ended(Outcome),
}

/// A step of the duty that is done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Milestone {
    /// A quorum of partial signatures of this stage is there.
    Quorum(Stage),
    /// The first signatures of this stage are whole and verified.
    Recombined(Stage),
    /// The own value for consensus is there.
    Value,
    /// A proposal was accepted in this round.
    Proposal {
        /// The round.
        round: Round,
        /// Who proposed.
        leader: OperatorId,
    },
    /// The committee decided in this round.
    Decided {
        /// The round.
        round: Round,
    },
}

/// How one entry of a duty ended: the one record it leaves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Outcome {
    /// The validator.
    pub validator: ValidatorIndex,
    /// The kind of duty.
    pub role: BeaconRole,
    /// How.
    pub end: End,
}

/// What tells the entries of a duty apart.
pub(crate) const fn duty_key(duty: &ValidatorDuty) -> (ValidatorIndex, BeaconRole) {
    (duty.validator_index, duty.role)
}

/// How an entry of a duty ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum End {
    /// A beacon node answered 2xx.
    Submitted,
    /// The validator does not aggregate in this slot, or there was no block to vote on: nothing was to be done.
    NotSelected,
    /// It failed.
    Failed(FailureReason),
}
