//! Duty runners: state machines without I/O that take one duty from assignment to submission.
//!
//! A runner receives an [`Input`] and returns a [`Step`]: the effects to perform, in order, and possibly a
//! refusal. It has no access to a clock, the network, the disk or private keys. Anything slow or durable
//! (querying the beacon node, signing, recombining, submitting) is requested as an effect, and the result
//! comes back as an input.
//!
//! * [`committee`]: the committee duty, which covers the attestations and sync committee messages of one
//!   slot;
//! * [`runner`]: block proposals, aggregates, sync contributions, builder registrations and voluntary exits;
//! * [`sign_only`]: payload attestations and proposer preferences (from Gloas on), which need no consensus;
//! * [`collector`]: stores partial signatures until a quorum has signed the same root;
//! * [`recombine`]: recombines quorums of partial signatures into validator signatures, in batches;
//! * [`BufferQuotas`]: per-operator limits on buffered messages;
//! * [`FailureReason`]: why a duty failed; [`Warning`]: problems noted whatever its outcome.

#![deny(clippy::arithmetic_side_effects)]

mod acceptance;
mod answer;
mod bundle;
pub mod collector;
pub mod committee;
mod consensus;
mod quotas;
pub mod recombine;
mod refusal;
pub mod runner;
mod setup;
pub mod sign_only;
mod signature_exchange;
mod step;
mod waiting;

pub use answer::{SubmitError, WithholdReason};
pub use committee::{
    AnyBeaconVote, AttestationIndex, BeaconVoteCheck, CommitteeRunner, CommitteeSetup, CommitteeSubmission,
    LocalAttestationData, SignRequest, SignedObject, SigningResult, Watermark,
};
pub use quotas::{BufferQuotas, Quota};
pub use recombine::{
    CommitteeKeys, RecombineResult, RecombineTask, ValidatorKeys, recombine, recombine_with_keys,
};
pub use refusal::Refusal;
pub use runner::Runner;
pub use setup::CommonSetup;
pub use step::{DutyEnd, Effect, Input, Milestone, Outcome, Stage, Step};
pub use types::failure::{DutyPhase, FailureReason, Warning};
