//! The handling of our own partial signatures and of recombination results, before and after consensus.

use types::{PartialSignatureType, RefusalCode, SignatureBytes};

use super::Runner;
use super::setup::DutySpec;
use crate::answer::WithholdReason;
use crate::bundle;
use crate::collector::SignatureId;
use crate::recombine::RecombineResult;
use crate::refusal::Result;
use crate::signature_exchange::{BatchResults, SignatureExchange};
use crate::step::{Effect, Milestone, Stage};

impl Runner {
    /// Broadcasts our partial signatures once our key shares have signed. If some are missing, an aggregator
    /// committee duty broadcasts the rest. A single-validator duty then broadcasts nothing, because other
    /// operators refuse an incomplete set. As an exception, a block's signature is broadcast even if its
    /// payload envelope was not signed.
    pub(super) fn on_signed(
        &mut self,
        stage: Stage,
        signatures: &[Result<SignatureBytes, WithholdReason>],
        out: &mut Vec<Effect>,
    ) -> Result<()> {
        let signer = self.setup.common.committee.own_id();
        let tasks: Vec<SignatureId> = match stage {
            Stage::Pre => self.pre_expected.iter().map(|(_, id)| id).collect(),
            Stage::Post => self.own_post_consensus_tasks().into_iter().map(|(_, id)| id).collect(),
        };
        let entry = |(id, signature): (&SignatureId, &Result<SignatureBytes, WithholdReason>)| {
            Some(bundle::new_partial(signer, *id, signature.ok()?))
        };
        let messages: Vec<_> = tasks.iter().zip(signatures).filter_map(entry).collect();
        let is_complete = messages.len() == tasks.len();
        let withheld = signatures.iter().find_map(|signature| signature.err());
        self.signatures_mut(stage).withheld = withheld.or((!is_complete).then_some(WithholdReason::Refused));
        // The block's signature is sent even if its payload envelope could not be signed.
        let has_first = tasks.first().is_some_and(|id| messages.iter().any(|m| m.signing_root == id.root));
        let may_be_partial =
            self.is_aggregator_committee() || (self.is_proposal_post_consensus(stage) && has_first);
        if messages.is_empty() || (!is_complete && !may_be_partial) {
            return Ok(());
        }
        let (kind, slot) = match (stage, &self.decision) {
            (Stage::Pre, _) => (self.plan.pre_consensus_type(), self.plan.slot()),
            (Stage::Post, Some(decision)) => (PartialSignatureType::PostConsensus, decision.slot),
            (Stage::Post, None) => return Err(RefusalCode::NoDecidedValue.into()),
        };
        let message = bundle::encode_partials(self.setup.common.fork, self.id, kind, slot, messages)?;
        out.push(Effect::Broadcast(message));
        Ok(())
    }

    /// Handles recombination results: drops invalid partial signatures, and retries each failed recombination
    /// that still has a quorum. Returns the valid recombined signatures, and whether all results were valid.
    pub(super) fn process_recombination_results(
        &mut self,
        stage: Stage,
        results: Vec<RecombineResult>,
        out: &mut Vec<Effect>,
    ) -> (Vec<(SignatureId, SignatureBytes)>, bool) {
        let exchange = self.signatures_mut(stage);
        let BatchResults { verified, failed, retry } = exchange.split_results(results, out);
        if !verified.is_empty() {
            out.push(Effect::Reached(Milestone::Recombined(stage)));
        }
        exchange.request_recombination(retry, out);
        (verified, failed.is_empty())
    }

    /// Returns `true` for the post-consensus stage of a block proposal, in which the payload envelope's
    /// signature is optional.
    pub(super) const fn is_proposal_post_consensus(&self, stage: Stage) -> bool {
        matches!((&self.plan, stage), (DutySpec::Proposal(_), Stage::Post))
    }

    /// Returns the store of pre-consensus or post-consensus partial signatures.
    const fn signatures_mut(&mut self, stage: Stage) -> &mut SignatureExchange {
        match stage {
            Stage::Pre => &mut self.pre,
            Stage::Post => &mut self.post,
        }
    }
}
