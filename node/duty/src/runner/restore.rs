//! A running duty, rebuilt from what it has done so far.

use qbft::Controller;
use types::{OperatorId, SignatureBytes};

use super::expected::ExpectedSignatures;
use super::setup::{Plan, PreviousDuty, RunnerSetup};
use super::{Runner, decided, pre_tasks};
use crate::collector::SignatureId;
use crate::consensus::Consensus;
use crate::refusal::Refusal;

/// One operator's partial signature.
pub type StoredSignature = (SignatureId, OperatorId, SignatureBytes);

/// What a duty that began has done so far (`ssv-spec ssv/runner_state.go`).
#[derive(Debug)]
pub struct Progress {
    /// Its consensus.
    pub controller: Controller,
    /// Whether consensus on this duty was started here.
    pub running: bool,
    /// Partial signatures from before consensus.
    pub pre: Vec<StoredSignature>,
    /// Partial signatures from after it.
    pub post: Vec<StoredSignature>,
    /// The decided value that this operator accepted.
    pub decided_value: Option<Vec<u8>>,
    /// Whether everything was submitted, or nothing was to be.
    pub finished: bool,
}

impl Runner {
    /// The machine of a duty that began. It may speak in consensus, and asks for nothing again that it asked for before.
    ///
    /// # Errors
    /// Those of [`Runner::new`], and a decided value that does not decode.
    pub fn restore(setup: RunnerSetup, plan: Plan, progress: Progress) -> Result<Self, Refusal> {
        let mut runner = Self::new(setup, plan, PreviousDuty::default())?;
        let slot = runner.plan.slot();
        runner.begun = true;
        runner.consensus = Consensus::restore(progress.controller, slot, progress.running);
        let tasks = pre_tasks::pre_consensus_tasks(&runner.plan, &runner.setup);
        runner.pre_expected = ExpectedSignatures::new(tasks, &runner.setup.domains);
        runner.pre.restore(progress.pre);
        runner.post.restore(progress.post);
        if let Some(bytes) = progress.decided_value {
            let decision = decided::read(&runner.plan, &runner.setup, &bytes)?;
            runner.store_decision(decision);
        }
        if progress.finished {
            runner.pending.clear();
        }
        Ok(runner)
    }
}
