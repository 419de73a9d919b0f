//! Stores the partial signatures that a duty receives before or after consensus, requests their recombination
//! once there is a quorum, and drops invalid ones.

use std::collections::BTreeMap;
use std::sync::Arc;

use qbft::Committee;
use types::{OperatorId, PartialSignatureMessage, PartialSignatureMessages, SignatureBytes, Thresholds};

use crate::answer::WithholdReason;
use crate::bundle::signature_id;
use crate::collector::{InsertOutcome, PartialsCollector, SignatureId};
use crate::recombine::{CommitteeKeys, RecombineResult, RecombineTask};
use crate::step::{Effect, Milestone, Stage};

/// Returns the number of partial signatures needed to recombine a validator signature in this committee.
pub(crate) fn quorum_size(committee: &Committee) -> usize {
    Thresholds::of_size(committee.members().len()).quorum_len()
}

/// The results of a batch of recombinations, split into verified signatures and failures.
#[derive(Debug, Default)]
pub(crate) struct BatchResults {
    /// Verified signatures.
    pub verified: Vec<(SignatureId, SignatureBytes)>,
    /// The recombined signatures that failed verification.
    pub failed: Vec<SignatureId>,
    /// The signatures that failed verification but can be recombined again at once, from a different set of
    /// partial signatures.
    pub retry: Vec<SignatureId>,
}

/// Stores the pre-consensus or post-consensus partial signatures that a duty's operators exchange, and tracks
/// their recombination.
#[derive(Debug, Clone)]
pub(crate) struct SignatureExchange {
    stage: Stage,
    keys: Arc<CommitteeKeys>,
    collector: PartialsCollector,
    /// The number of partial signatures used in the last attempt to recombine each signature.
    tried: BTreeMap<SignatureId, usize>,
    saw_quorum: bool,
    /// The number of recombination requests whose results have not come back yet.
    pub recombining: usize,
    /// Whether any recombined signature has failed verification.
    pub saw_invalid: bool,
    /// Why this node did not make one of its partial signatures.
    pub withheld: Option<WithholdReason>,
}

impl SignatureExchange {
    /// Creates an empty store that holds up to `per_signer` partial signatures from each operator.
    pub(crate) fn new(
        stage: Stage,
        committee: &Committee,
        per_signer: usize,
        keys: &Arc<CommitteeKeys>,
    ) -> Self {
        Self {
            stage,
            keys: Arc::clone(keys),
            collector: PartialsCollector::with_limits(quorum_size(committee), per_signer),
            tried: BTreeMap::new(),
            saw_quorum: false,
            recombining: 0,
            saw_invalid: false,
            withheld: None,
        }
    }

    /// Returns the collector, which stores the partial signatures received so far.
    pub(crate) const fn collector(&self) -> &PartialsCollector {
        &self.collector
    }

    /// Loads the partial signatures from a snapshot of a duty, without triggering recombination.
    #[cfg(any(test, feature = "restore"))]
    pub(crate) fn restore(&mut self, signatures: Vec<(SignatureId, OperatorId, SignatureBytes)>) {
        for (id, signer, signature) in signatures {
            let _ = self.collector.insert(signer, id, signature);
        }
    }

    /// Stores the partial signatures of one operator's message, and returns the ids of the signatures
    /// that are now ready to recombine, in message order. If one replaces an invalid partial signature
    /// that the operator sent earlier, reports the invalid one with [`Effect::BadPartialSignature`].
    pub(crate) fn insert_partials(
        &mut self,
        signer: OperatorId,
        bundle: &PartialSignatureMessages,
        out: &mut Vec<Effect>,
    ) -> Vec<SignatureId> {
        let mut quorate = Vec::new();
        for entry in bundle.messages.iter() {
            let id = signature_id(entry);
            let mut answer = self.collector.insert(signer, id, entry.partial_signature);
            if answer == InsertOutcome::Conflict && self.should_replace_stored_signature(signer, entry) {
                out.push(Effect::BadPartialSignature { operator: signer, validator: id.validator });
                self.collector.remove(id, signer);
                answer = self.collector.insert(signer, id, entry.partial_signature);
            }
            if answer == InsertOutcome::NewlyQuorate {
                quorate.push(id);
            }
        }
        quorate
    }

    /// Returns `true` if an operator's new partial signature should replace a different one that we stored
    /// for the same root: the stored one is invalid and the new one is valid.
    fn should_replace_stored_signature(&self, signer: OperatorId, entry: &PartialSignatureMessage) -> bool {
        let id = signature_id(entry);
        let verifies = |signature| self.keys.is_valid_partial(id.validator, signer, id.root, signature);
        let held = self.collector.signature(id, signer);
        held.as_ref().is_some_and(|held| !verifies(held)) && verifies(&entry.partial_signature)
    }

    /// Builds the recombination tasks for `ids`, and records how many partial signatures each one uses.
    pub(crate) fn build_recombine_tasks(&mut self, ids: Vec<SignatureId>) -> Vec<RecombineTask> {
        let task = |id| RecombineTask { id, parts: self.collector.signatures(id) };
        let tasks: Vec<_> = ids.into_iter().map(task).collect();
        self.tried.extend(tasks.iter().map(|task| (task.id, task.parts.len())));
        tasks
    }

    /// Requests recombination of the signatures `ids`, if there are any. The first request also emits
    /// [`Milestone::Quorum`], so that the caller records when the first quorum was reached.
    pub(crate) fn request_recombination(&mut self, ids: Vec<SignatureId>, out: &mut Vec<Effect>) {
        if ids.is_empty() {
            return;
        }
        if !std::mem::replace(&mut self.saw_quorum, true) {
            out.push(Effect::Reached(Milestone::Quorum(self.stage)));
        }
        self.recombining = self.recombining.saturating_add(1);
        out.push(Effect::Recombine { stage: self.stage, tasks: self.build_recombine_tasks(ids) });
    }

    /// Splits recombination results into verified signatures and failures. Drops each invalid partial
    /// signature, and emits [`Effect::BadPartialSignature`] for the operator who sent it.
    pub(crate) fn split_results(
        &mut self,
        results: Vec<RecombineResult>,
        out: &mut Vec<Effect>,
    ) -> BatchResults {
        self.recombining = self.recombining.saturating_sub(1);
        let mut sorted = BatchResults::default();
        for RecombineResult { id, result } in results {
            match result {
                Ok(signature) => sorted.verified.push((id, signature)),
                Err(liars) => {
                    let validator = id.validator;
                    out.extend(
                        liars.iter().map(|&operator| Effect::BadPartialSignature { operator, validator }),
                    );
                    self.saw_invalid = true;
                    sorted.failed.push(id);
                    if self.remove_invalid_partials(id, &liars) {
                        sorted.retry.push(id);
                    }
                }
            }
        }
        sorted
    }

    /// Removes the invalid partial signatures for `id`; `liars` lists the operators who sent them. Returns
    /// `true` if a quorum remains, so that recombination can be retried now. If no operator was blamed, a
    /// retry with the same inputs would fail again, so returns `true` only if more partial signatures have
    /// arrived since the last attempt.
    fn remove_invalid_partials(&mut self, id: SignatureId, liars: &[OperatorId]) -> bool {
        if liars.is_empty() {
            let has_more = self.tried.get(&id).is_some_and(|tried| self.collector.signer_count(id) > *tried);
            if !has_more {
                self.collector.require_another_partial(id);
            }
            return has_more;
        }
        liars.iter().for_each(|operator| self.collector.remove(id, *operator));
        self.collector.has_quorum(id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::{Root, ValidatorIndex};

    #[test]
    fn a_quorum_that_failed_without_a_culprit_is_tried_again_when_there_is_more() {
        let id = SignatureId { validator: ValidatorIndex(5), root: Root::repeat_byte(7) };
        let members = [1, 2, 3, 4].map(OperatorId).to_vec();
        let committee = Committee::new(OperatorId(1), members, Thresholds::of_size(4));
        let mut exchange = SignatureExchange::new(Stage::Post, &committee, 8, &Arc::default());
        let put = |exchange: &mut SignatureExchange, operator: u8| {
            exchange.restore(vec![(id, OperatorId(operator.into()), SignatureBytes([operator; 96]))]);
        };
        [1, 2, 3].into_iter().for_each(|operator| put(&mut exchange, operator));
        assert_eq!(exchange.build_recombine_tasks(vec![id])[0].parts.len(), 3);
        assert!(!exchange.remove_invalid_partials(id, &[]), "the same again would fail again");
        put(&mut exchange, 4);
        assert!(exchange.remove_invalid_partials(id, &[]), "the fourth part came while the three were tried");
        assert_eq!(exchange.build_recombine_tasks(vec![id])[0].parts.len(), 4);
        assert!(!exchange.remove_invalid_partials(id, &[]));
    }
}
