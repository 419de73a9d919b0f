//! One exchange of partial signatures, before consensus or after it: bundles go in, quorums come out, bad parts are dropped.

use std::collections::BTreeMap;
use std::sync::Arc;

use qbft::Committee;
use types::{OperatorId, PartialSignatureMessage, PartialSignatureMessages, SignatureBytes, Thresholds};

use crate::answer::Withheld;
use crate::bundle::signature_id;
use crate::collector::{Collector, Insert, SignatureId};
use crate::recombine::{CommitteeKeys, RecombineTask, Recombined};
use crate::step::{Effect, Milestone, Stage};

/// How many partial signatures of this committee make the whole one.
pub(crate) fn quorum_size(committee: &Committee) -> usize {
    Thresholds::of_size(committee.members().len()).quorum_len()
}

/// The results of a recombination, by outcome.
#[derive(Debug, Default)]
pub(crate) struct SortedResults {
    /// Verified signatures.
    pub verified: Vec<(SignatureId, SignatureBytes)>,
    /// Those that did not verify.
    pub failed: Vec<SignatureId>,
    /// Those of the failed ones that are worth another try at once.
    pub retry: Vec<SignatureId>,
}

/// The partial signatures of one phase.
#[derive(Debug, Clone)]
pub(crate) struct SignatureExchange {
    stage: Stage,
    keys: Arc<CommitteeKeys>,
    collector: Collector,
    /// How many parts the last try at each signature had.
    tried: BTreeMap<SignatureId, usize>,
    saw_quorum: bool,
    /// The number of [`Effect::Recombine`] that [`Self::recombine`] has emitted and that are not answered yet.
    pub recombining: usize,
    /// Whether any recombined signature has failed verification.
    pub saw_invalid: bool,
    /// Why this node did not make one of its partial signatures.
    pub withheld: Option<Withheld>,
}

impl SignatureExchange {
    pub(crate) fn new(
        stage: Stage,
        committee: &Committee,
        per_signer: usize,
        keys: &Arc<CommitteeKeys>,
    ) -> Self {
        Self {
            stage,
            keys: Arc::clone(keys),
            collector: Collector::with_limits(quorum_size(committee), per_signer),
            tried: BTreeMap::new(),
            saw_quorum: false,
            recombining: 0,
            saw_invalid: false,
            withheld: None,
        }
    }

    /// What is held.
    pub(crate) const fn collector(&self) -> &Collector {
        &self.collector
    }

    /// Stores the partial signatures of a restored duty.
    #[cfg(any(test, feature = "restore"))]
    pub(crate) fn restore(&mut self, signatures: Vec<(SignatureId, OperatorId, SignatureBytes)>) {
        for (id, signer, signature) in signatures {
            let _ = self.collector.insert(signer, id, signature);
        }
    }

    /// Holds the entries of one operator's bundle, and reports bad signatures that they replace. Returns what newly has a quorum, in the
    /// order of the bundle.
    pub(crate) fn insert_bundle(
        &mut self,
        signer: OperatorId,
        bundle: &PartialSignatureMessages,
        out: &mut Vec<Effect>,
    ) -> Vec<SignatureId> {
        let mut quorate = Vec::new();
        for entry in bundle.messages.iter() {
            let id = signature_id(entry);
            let mut answer = self.collector.insert(signer, id, entry.partial_signature);
            if answer == Insert::Conflict && self.should_replace(signer, entry) {
                out.push(Effect::BadPartialSignature { operator: signer, validator: id.validator });
                self.collector.remove(id, signer);
                answer = self.collector.insert(signer, id, entry.partial_signature);
            }
            if answer == Insert::NewlyQuorate {
                quorate.push(id);
            }
        }
        quorate
    }

    /// Two different signatures of one operator: the first stays, unless only the second is one.
    fn should_replace(&self, signer: OperatorId, entry: &PartialSignatureMessage) -> bool {
        let id = signature_id(entry);
        let verifies = |signature| self.keys.verifies(id.validator, signer, id.root, signature);
        let held = self.collector.signature(id, signer);
        held.as_ref().is_some_and(|held| !verifies(held)) && verifies(&entry.partial_signature)
    }

    /// The work that makes whole signatures of these.
    pub(crate) fn recombine_tasks(&mut self, ids: Vec<SignatureId>) -> Vec<RecombineTask> {
        let task = |id| RecombineTask { id, parts: self.collector.signatures(id) };
        let tasks: Vec<_> = ids.into_iter().map(task).collect();
        self.tried.extend(tasks.iter().map(|task| (task.id, task.parts.len())));
        tasks
    }

    /// Emits an [`Effect::Recombine`] for `ids`, if there are any. The first one also reports the quorum.
    pub(crate) fn recombine(&mut self, ids: Vec<SignatureId>, out: &mut Vec<Effect>) {
        if ids.is_empty() {
            return;
        }
        if !std::mem::replace(&mut self.saw_quorum, true) {
            out.push(Effect::Reached(Milestone::Quorum(self.stage)));
        }
        self.recombining = self.recombining.saturating_add(1);
        out.push(Effect::Recombine { stage: self.stage, tasks: self.recombine_tasks(ids) });
    }

    /// Sorts the results of [`Self::tasks`]. Bad parts are dropped, and their operators reported.
    pub(crate) fn sort_results(&mut self, results: Vec<Recombined>, out: &mut Vec<Effect>) -> SortedResults {
        self.recombining = self.recombining.saturating_sub(1);
        let mut sorted = SortedResults::default();
        for Recombined { id, result } in results {
            match result {
                Ok(signature) => sorted.verified.push((id, signature)),
                Err(liars) => {
                    let validator = id.validator;
                    out.extend(
                        liars.iter().map(|&operator| Effect::BadPartialSignature { operator, validator }),
                    );
                    self.saw_invalid = true;
                    sorted.failed.push(id);
                    if self.remove_invalid(id, &liars) {
                        sorted.retry.push(id);
                    }
                }
            }
        }
        sorted
    }

    /// Drops bad parts; true if what is left is still a quorum and worth another try. Where nobody is named, one part more is.
    fn remove_invalid(&mut self, id: SignatureId, liars: &[OperatorId]) -> bool {
        if liars.is_empty() {
            let has_more = self.tried.get(&id).is_some_and(|tried| self.collector.count(id) > *tried);
            if !has_more {
                self.collector.wait_for_more(id);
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
        assert_eq!(exchange.recombine_tasks(vec![id])[0].parts.len(), 3);
        assert!(!exchange.remove_invalid(id, &[]), "the same again would fail again");
        put(&mut exchange, 4);
        assert!(exchange.remove_invalid(id, &[]), "the fourth part came while the three were tried");
        assert_eq!(exchange.recombine_tasks(vec![id])[0].parts.len(), 4);
        assert!(!exchange.remove_invalid(id, &[]));
    }
}
