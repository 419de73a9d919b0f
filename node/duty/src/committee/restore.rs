//! A running duty, rebuilt from what it has done so far.

use std::sync::Arc;

use qbft::Controller;
use types::{CommitteeDuty, OperatorId, SignatureBytes};

use super::CommitteeRunner;
use super::attestation_data::LocalAttestationData;
use super::beacon_vote_check::BeaconVoteCheck;
use super::setup::Setup;
use crate::collector::SignatureId;
use crate::consensus::Consensus;
use crate::refusal::Refusal;

/// What a committee's duty that began has done so far (`ssv-spec ssv/runner_state.go`).
#[derive(Debug)]
pub struct Progress {
    /// Its consensus.
    pub controller: Controller,
    /// Whether consensus on this duty was started here.
    pub running: bool,
    /// The own view of the chain and of the signing history.
    pub view: Option<LocalAttestationData>,
    /// Partial signatures.
    pub post: Vec<(SignatureId, OperatorId, SignatureBytes)>,
    /// The decided vote that this operator accepted.
    pub decided_value: Option<Vec<u8>>,
    /// Whether everything was submitted.
    pub finished: bool,
}

impl CommitteeRunner {
    /// The machine of a duty that began. It may speak in consensus, and asks for nothing again that it asked for before.
    ///
    /// # Errors
    /// Those of [`CommitteeRunner::new`], and a decided value that is no vote.
    pub fn restore(setup: Setup, duty: CommitteeDuty, progress: Progress) -> Result<Self, Refusal> {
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
