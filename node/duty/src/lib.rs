//! One duty from assignment to submission as a pure machine, per runner role.
//!
//! A machine is fed [`Input`]s and answers with a [`Step`]: effects in the order in which they must happen, and perhaps a
//! refusal. It knows no clock, no socket, no disk and no key. What takes time or must be durable (the own view of the
//! chain, signing, the heavy mathematics, submitting) leaves as an effect and comes back as an input.
//!
//! * [`committee`]: attestations and sync committee messages of one committee and slot, decided together;
//! * [`runner`]: every other duty: proposal, aggregation, contribution, registration, exit;
//! * [`sign_only`]: what a validator only signs, from Gloas on: votes on payloads, and proposer preferences;
//! * [`collector`]: partial signatures until a quorum signs the same;
//! * [`recombine`]: from a quorum of partial signatures to the validator's signature, many at once;
//! * [`Quotas`]: room for messages that wait, a quota for each operator;
//! * [`reason`]: why a duty failed, and in which phase; [`Warning`]: what went wrong beside its outcome.

#![deny(clippy::arithmetic_side_effects)]

mod acceptance;
mod answer;
mod bundle;
pub mod collector;
pub mod committee;
mod consensus;
mod quotas;
pub mod reason;
pub mod recombine;
mod refusal;
pub mod runner;
mod setup;
pub mod sign_only;
mod signature_exchange;
mod step;
mod waiting;
mod warning;

pub use answer::{SubmitError, Withheld};
pub use committee::{
    AnyBeaconVote, AttestationIndex, BeaconVoteCheck, CommitteeRunner, CommitteeSubmission,
    LocalAttestationData, Setup, SignRequest, Signed, SignedObject, SigningObject, SigningTask, Watermark,
};
pub use quotas::{Quota, Quotas};
pub use reason::{DutyPhase, FailureReason};
pub use recombine::{CommitteeKeys, RecombineTask, Recombined, ValidatorKeys, recombine, recombine_each};
pub use refusal::Refusal;
pub use runner::Runner;
pub use setup::CommonSetup;
pub use step::{Effect, End, Input, Milestone, Outcome, Stage, Step};
pub use warning::Warning;
