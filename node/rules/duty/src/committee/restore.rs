//! Rebuilds a running committee duty from a snapshot of its state, for ssv-spec's test vectors and our tests.

use std::sync::Arc;

use qbft::Controller;
use types::{CommitteeDuty, OperatorId, SignatureBytes};

use super::CommitteeRunner;
use super::attestation_data::LocalAttestationData;
use super::beacon_vote_check::BeaconVoteCheck;
use super::setup::CommitteeSetup;
use crate::collector::SignatureId;
use crate::consensus::Consensus;
use crate::refusal::Refusal;

/// A snapshot of a committee duty's progress (QBFT state, partial signatures, decided value), from which
/// tests restore a runner (ssv-spec `ssv/runner_state.go`).
#[derive(Debug)]
pub struct RunnerSnapshot {
    /// The QBFT controller.
    pub controller: Controller,
    /// Whether this node has started the duty's QBFT instance.
    pub running: bool,
    /// Our beacon node's attestation data, and the slashing protection watermarks of our shares.
    pub view: Option<LocalAttestationData>,
    /// Partial signatures.
    pub post: Vec<(SignatureId, OperatorId, SignatureBytes)>,
    /// The SSZ encoding of the decided beacon vote, if this operator accepted one.
    pub decided_value: Option<Vec<u8>>,
    /// Whether everything was submitted.
    pub finished: bool,
}

impl CommitteeRunner {
    /// Restores the runner of a started committee duty from a snapshot, for tests. Unlike a runner after a
    /// real node restart, it may always send QBFT messages. Effects from before the snapshot are not emitted
    /// again.
    ///
    /// # Errors
    /// The errors of [`CommitteeRunner::new`], and [`Refusal::Undecodable`] if the decided value is not a
    /// beacon vote.
    pub fn restore(
        setup: CommitteeSetup,
        duty: CommitteeDuty,
        progress: RunnerSnapshot,
    ) -> Result<Self, Refusal> {
        let mut runner = Self::new(setup, duty)?;
        runner.begun = true;
        runner.consensus = Consensus::restore(progress.controller, runner.duty.slot, progress.running);
        runner.check = progress.view.as_ref().map(|data| Arc::new(BeaconVoteCheck::new(data)));
        runner.local_data = progress.view;
        runner.post.restore(progress.post);
        if let Some(bytes) = progress.decided_value {
            let vote = runner.decode_beacon_vote(&bytes)?;
            runner.store_decision(vote);
        }
        if progress.finished {
            runner.pending.clear();
        }
        Ok(runner)
    }
}
