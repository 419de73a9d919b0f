//! Rebuilds a [`Runner`] from a snapshot of its state, for ssv-spec's test vectors and our tests.

use qbft::Controller;
use types::{OperatorId, SignatureBytes};

use super::expected::ExpectedSignatures;
use super::setup::{DutySpec, PreviousDuty, RunnerSetup};
use super::{Runner, decided, pre_tasks};
use crate::collector::SignatureId;
use crate::consensus::Consensus;
use crate::refusal::Result;

/// One operator's partial signature.
pub type StoredSignature = (SignatureId, OperatorId, SignatureBytes);

/// A snapshot of a running duty's progress, from which tests restore a runner (ssv-spec
/// `ssv/runner_state.go`).
#[derive(Debug)]
pub struct RunnerSnapshot {
    /// The QBFT controller.
    pub controller: Controller,
    /// Whether this node has started the duty's QBFT instance.
    pub running: bool,
    /// The pre-consensus partial signatures received.
    pub pre: Vec<StoredSignature>,
    /// The post-consensus partial signatures received.
    pub post: Vec<StoredSignature>,
    /// The decided value that this operator accepted.
    pub decided_value: Option<Vec<u8>>,
    /// Whether the duty is finished: everything was submitted, or there was nothing to submit.
    pub finished: bool,
}

impl Runner {
    /// Rebuilds the runner of a started duty from a snapshot. The rebuilt runner is allowed to send QBFT
    /// messages. Effects from before the snapshot are not emitted again.
    ///
    /// # Errors
    /// The errors of [`Runner::new`], and a refusal if the decided value does not decode.
    pub fn restore(setup: RunnerSetup, plan: DutySpec, progress: RunnerSnapshot) -> Result<Self> {
        let mut runner = Self::new(setup, plan, PreviousDuty::default())?;
        let slot = runner.plan.slot();
        runner.begun = true;
        runner.consensus = Consensus::restore(progress.controller, slot, progress.running);
        let tasks = pre_tasks::pre_consensus_tasks(&runner.plan, &runner.setup);
        runner.pre_expected = ExpectedSignatures::new(tasks, &runner.setup.domains);
        runner.pre.restore(progress.pre);
        runner.post.restore(progress.post);
        if let Some(bytes) = progress.decided_value {
            let decision = decided::decode_decision(&runner.plan, &runner.setup, &bytes)?;
            runner.store_decision(decision);
        }
        if progress.finished {
            runner.pending.clear();
        }
        Ok(runner)
    }
}
