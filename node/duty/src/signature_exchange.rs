//! One exchange of partial signatures, before consensus or after it: bundles go in, quorums come out, bad parts are dropped.

use std::collections::BTreeMap;

use qbft::Committee;
use types::{OperatorId, PartialSignatureMessage, SignatureBytes, Thresholds};

use crate::bundle::signature_id;
use crate::collector::{Collector, Insert, SignatureId};
use crate::recombine::{CommitteeKeys, RecombineTask, Recombined};
use crate::step::Effect;

/// How many partial signatures of this committee make the whole one.
pub(crate) fn quorum_size(committee: &Committee) -> usize {
    Thresholds::of_size(committee.members().len()).quorum_len()
}

/// The results of a recombination, by outcome.
#[derive(Debug, Default)]
pub(crate) struct SortedResults {
    /// Verified signatures.
    pub whole: Vec<(SignatureId, SignatureBytes)>,
    /// Those that did not verify.
    pub failed: Vec<SignatureId>,
    /// Those of the failed ones that are worth another try at once.
    pub retry: Vec<SignatureId>,
}

/// The partial signatures of one phase.
#[derive(Debug, Clone)]
pub(crate) struct SignatureExchange {
    collector: Collector,
    /// How many parts the last try at each signature had.
    tried: BTreeMap<SignatureId, usize>,
}

impl SignatureExchange {
    pub(crate) const fn new(quorum: usize, per_signer: usize) -> Self {
        Self { collector: Collector::with_limits(quorum, per_signer), tried: BTreeMap::new() }
    }

    /// What is held.
    pub(crate) const fn collector(&self) -> &Collector {
        &self.collector
    }

    /// Holds one signature as it was held before.
    #[cfg(any(test, feature = "restore"))]
    pub(crate) fn put_back(&mut self, id: SignatureId, signer: OperatorId, signature: SignatureBytes) {
        let _ = self.collector.insert(signer, id, signature);
    }

    /// Holds the entries of one operator's bundle, and reports bad signatures that they replace. Returns what newly has a quorum, in the
    /// order of the bundle.
    pub(crate) fn count(
        &mut self,
        signer: OperatorId,
        entries: &[PartialSignatureMessage],
        keys: &CommitteeKeys,
        out: &mut Vec<Effect>,
    ) -> Vec<SignatureId> {
        let mut quorate = Vec::new();
        for entry in entries {
            let id = signature_id(entry);
            let mut answer = self.collector.insert(signer, id, entry.partial_signature);
            if answer == Insert::Conflict && self.should_replace(signer, entry, keys) {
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
    fn should_replace(
        &self,
        signer: OperatorId,
        entry: &PartialSignatureMessage,
        keys: &CommitteeKeys,
    ) -> bool {
        let id = signature_id(entry);
        let verifies = |signature: &SignatureBytes| keys.verifies(id.validator, signer, id.root, signature);
        let held = self.collector.signature(id, signer);
        held.is_some_and(|held| !verifies(&held)) && verifies(&entry.partial_signature)
    }

    /// The work that makes whole signatures of these.
    pub(crate) fn tasks(&mut self, ids: Vec<SignatureId>) -> Vec<RecombineTask> {
        let task = |id| RecombineTask { id, parts: self.collector.signatures(id) };
        let tasks: Vec<_> = ids.into_iter().map(task).collect();
        self.tried.extend(tasks.iter().map(|task| (task.id, task.parts.len())));
        tasks
    }

    /// Sorts the results of [`Self::tasks`]. Bad parts are dropped, and their operators reported.
    pub(crate) fn sort(&mut self, results: Vec<Recombined>, out: &mut Vec<Effect>) -> SortedResults {
        let mut sorted = SortedResults::default();
        for Recombined { id, result } in results {
            match result {
                Ok(signature) => sorted.whole.push((id, signature)),
                Err(liars) => {
                    let validator = id.validator;
                    out.extend(
                        liars.iter().map(|&operator| Effect::BadPartialSignature { operator, validator }),
                    );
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
        let mut exchange = SignatureExchange::new(3, 8);
        let put = |exchange: &mut SignatureExchange, operator: u8| {
            exchange.put_back(id, OperatorId(operator.into()), SignatureBytes([operator; 96]));
        };
        [1, 2, 3].into_iter().for_each(|operator| put(&mut exchange, operator));
        assert_eq!(exchange.tasks(vec![id])[0].parts.len(), 3);
        assert!(!exchange.remove_invalid(id, &[]), "the same again would fail again");
        put(&mut exchange, 4);
        assert!(exchange.remove_invalid(id, &[]), "the fourth part came while the three were tried");
        assert_eq!(exchange.tasks(vec![id])[0].parts.len(), 4);
        assert!(!exchange.remove_invalid(id, &[]));
    }
}
