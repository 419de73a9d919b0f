//! Caches the beacon chain status of validators that the node does not poll for duties: liquidated, removed,
//! or without a usable share.
//!
//! **Bound**: one request per validator and epoch, until it is withdrawable. An entry is dropped
//! [`KEPT_EPOCHS`] after its last use.

use std::collections::BTreeMap;

use anyhow::Context;
use beacon::{BeaconNodes, Validator, ValidatorStatus};
use registry::SharedMap;
use types::{Epoch, PublicKeyBytes, ValidatorIndex};

use crate::pace::Pace;
use crate::roster::CountedValidator;

const KEPT_EPOCHS: u64 = 8;
/// Validators per status request.
const BATCH: usize = 512;

/// Cached statuses, each with the last epoch in which it was valid; `None` for a key that is not on the
/// beacon chain.
#[derive(Default)]
pub(crate) struct Statuses(BTreeMap<PublicKeyBytes, (Epoch, Option<Validator>)>);

/// Inputs of a lookup.
pub(crate) struct StatusLookup<'a> {
    pub beacon: &'a BeaconNodes,
    pub pace: &'a Pace<'a>,
    /// Statuses that the node polls for its duties.
    pub known: SharedMap<PublicKeyBytes, Validator>,
    pub now: Epoch,
}

impl Statuses {
    /// Returns the `candidates` that count in `epoch`.
    pub(crate) async fn counted(
        &mut self,
        StatusLookup { beacon, pace, known, now }: StatusLookup<'_>,
        candidates: Vec<CountedValidator>,
        epoch: Epoch,
    ) -> anyhow::Result<BTreeMap<ValidatorIndex, CountedValidator>> {
        // The node's status of a validator without duties may be months old, and a pending one may be active
        // by now.
        let of_node = |one: &CountedValidator| {
            let has_duties = !one.row.liquidated && one.gone_for == 0 && one.lasting.is_none();
            known.get(&one.row.key).filter(|it| has_duties && it.activation_epoch != Epoch::FAR_FUTURE)
        };
        let mut open = Vec::new();
        for key in candidates.iter().filter(|one| of_node(one).is_none()).map(|one| one.row.key) {
            match self.0.get_mut(&key) {
                Some((at, answer)) if *at == now || answer.as_ref().is_some_and(is_withdrawable) => *at = now,
                _ => open.push(key),
            }
        }
        for keys in open.chunks(BATCH) {
            pace.wait_for_window().await;
            match beacon.validators(keys).await {
                Ok(found) => {
                    // Validators never leave the beacon state, so keep a cached status that the response
                    // omits.
                    keys.iter().for_each(|key| self.0.entry(*key).or_insert((now, None)).0 = now);
                    self.0.extend(found.into_iter().map(|one| (one.public_key, (now, Some(one)))));
                }
                // Activations and exits are known some epochs ahead.
                Err(_) if keys.iter().all(|key| self.0.get(key).is_some_and(|(at, _)| *at >= epoch)) => {}
                Err(error) => {
                    return Err(error).context("beacon chain status not yet known for some validators");
                }
            }
        }
        self.0.retain(|_, (at, _)| at.saturating_add(KEPT_EPOCHS) >= now);
        let counted = |subject: CountedValidator| {
            let key = subject.row.key;
            let validator = of_node(&subject).or_else(|| self.0.get(&key)?.1.as_ref())?;
            Some((validator.index, subject.on_chain(validator, epoch)?))
        };
        Ok(candidates.into_iter().filter_map(counted).collect())
    }
}

const fn is_withdrawable(validator: &Validator) -> bool {
    matches!(validator.status, ValidatorStatus::WithdrawalPossible | ValidatorStatus::WithdrawalDone)
}
