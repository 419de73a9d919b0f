//! What the two stages of partial signatures, before consensus and after it, have in common.

use types::{OperatorId, PartialSignatureMessages, PartialSignatureType, RefusalCode, SignatureBytes};

use super::Runner;
use super::expected::ExpectedSignatures;
use super::setup::{Plan, RunnerSetup};
use crate::answer::Withheld;
use crate::bundle;
use crate::collector::SignatureId;
use crate::recombine::Recombined;
use crate::refusal::Refusal;
use crate::signature_exchange::{SignatureExchange, SortedResults, quorum_size};
use crate::step::{Effect, Milestone, Stage};

/// One stage of partial signatures.
#[derive(Debug)]
pub(super) struct StageState {
    pub exchange: SignatureExchange,
    pub expected: ExpectedSignatures,
    saw_quorum: bool,
    /// Recombinations that were asked for and not answered.
    pub recombining: usize,
    pub saw_invalid: bool,
    /// Why an own partial signature is missing.
    pub withheld: Option<Withheld>,
}

impl StageState {
    pub(super) fn new(setup: &RunnerSetup) -> Self {
        let per_signer = PartialSignatureMessages::max_messages(setup.fork);
        Self {
            exchange: SignatureExchange::new(quorum_size(&setup.committee), per_signer),
            expected: ExpectedSignatures::default(),
            saw_quorum: false,
            recombining: 0,
            saw_invalid: false,
            withheld: None,
        }
    }
}

impl Runner {
    /// Bundles the own partial signatures. A committee leaves out what the vault refused; one validator's bundle is whole or not
    /// sent, because others refuse any other count.
    pub(super) fn on_signed(
        &mut self,
        stage: Stage,
        signatures: &[Result<SignatureBytes, Withheld>],
        out: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        let signer = self.setup.committee.own();
        let tasks: Vec<SignatureId> = match stage {
            Stage::Pre => self.pre.expected.iter().map(|(_, id)| id).collect(),
            Stage::Post => self.own_post_tasks().into_iter().map(|(_, id)| id).collect(),
        };
        let entry = |(id, signature): (&SignatureId, &Result<SignatureBytes, Withheld>)| {
            Some(bundle::entry(signer, *id, signature.ok()?))
        };
        let messages: Vec<_> = tasks.iter().zip(signatures).filter_map(entry).collect();
        let whole = messages.len() == tasks.len();
        let withheld = signatures.iter().find_map(|signature| signature.err());
        self.state_mut(stage).withheld = withheld.or((!whole).then_some(Withheld::Refused));
        // A block must not be lost with its envelope.
        let has_first = tasks.first().is_some_and(|id| messages.iter().any(|m| m.signing_root == id.root));
        let may_be_partial =
            self.is_aggregator_committee() || (self.is_proposal_post_consensus(stage) && has_first);
        if messages.is_empty() || (!whole && !may_be_partial) {
            return Ok(());
        }
        let (kind, slot) = match (stage, &self.decision) {
            (Stage::Pre, _) => (self.plan.pre_type(), self.plan.slot()),
            (Stage::Post, Some(decision)) => (PartialSignatureType::PostConsensus, decision.slot),
            (Stage::Post, None) => return Err(RefusalCode::NoDecidedValue.into()),
        };
        let head = bundle::Head { fork: self.setup.fork, id: self.id, kind, slot };
        out.push(Effect::Broadcast(bundle::close(&head, messages)?));
        Ok(())
    }

    /// Holds the entries of a bundle; returns what newly has a quorum.
    pub(super) fn count(
        &mut self,
        stage: Stage,
        signer: OperatorId,
        bundle: &PartialSignatureMessages,
        out: &mut Vec<Effect>,
    ) -> Vec<SignatureId> {
        let keys = std::sync::Arc::clone(&self.setup.keys);
        self.state_mut(stage).exchange.count(signer, &bundle.messages, &keys, out)
    }

    pub(super) fn recombine(&mut self, stage: Stage, ids: Vec<SignatureId>, out: &mut Vec<Effect>) {
        if ids.is_empty() {
            return;
        }
        let state = self.state_mut(stage);
        if !state.saw_quorum {
            state.saw_quorum = true;
            out.push(Effect::Reached(Milestone::Quorum(stage)));
        }
        state.recombining = state.recombining.saturating_add(1);
        let tasks = state.exchange.tasks(ids);
        out.push(Effect::Recombine { stage, tasks });
    }

    /// Takes the whole ones out of `results`; drops bad parts and tries again what is still a quorum. True if all were whole.
    pub(super) fn process_recombined(
        &mut self,
        stage: Stage,
        results: Vec<Recombined>,
        out: &mut Vec<Effect>,
    ) -> (Vec<(SignatureId, SignatureBytes)>, bool) {
        let state = self.state_mut(stage);
        state.recombining = state.recombining.saturating_sub(1);
        let SortedResults { whole, failed, retry } = state.exchange.sort(results, out);
        state.saw_invalid |= !failed.is_empty();
        if !whole.is_empty() {
            out.push(Effect::Reached(Milestone::Recombined(stage)));
        }
        self.recombine(stage, retry, out);
        (whole, failed.is_empty())
    }

    /// Whether a bundle of this stage is a block, or a block with its envelope.
    pub(super) const fn is_proposal_post_consensus(&self, stage: Stage) -> bool {
        matches!((&self.plan, stage), (Plan::Proposal(_), Stage::Post))
    }

    const fn state_mut(&mut self, stage: Stage) -> &mut StageState {
        match stage {
            Stage::Pre => &mut self.pre,
            Stage::Post => &mut self.post,
        }
    }
}
