//! What the beacon chain knows of the validators that the node itself does not ask for: liquidated and removed ones, and those without a usable share.
//!
//! **Bound**: each is asked for once an epoch, and no more when it can be withdrawn. An answer is dropped [`KEPT_EPOCHS`] after its last use.

use std::collections::BTreeMap;

use anyhow::Context;
use beacon::{BeaconNodes, Validator, ValidatorStatus};
use registry::SharedMap;
use types::{Epoch, PublicKeyBytes, ValidatorIndex};

use crate::pace::Pace;
use crate::roster::Subject;

const KEPT_EPOCHS: u64 = 8;
/// Validators that are asked for in one turn.
const BATCH: usize = 512;

/// The answers, each with the last epoch in which it was known to hold; `None` for a key that the chain does not know.
#[derive(Default)]
pub(crate) struct Statuses(BTreeMap<PublicKeyBytes, (Epoch, Option<Validator>)>);

/// What is needed to ask.
pub(crate) struct Asking<'a> {
    pub beacon: &'a BeaconNodes,
    pub pace: &'a Pace<'a>,
    /// What the node keeps up to date for its duties.
    pub known: SharedMap<PublicKeyBytes, Validator>,
    pub now: Epoch,
}

impl Statuses {
    /// Those of the `candidates` that are counted in an epoch.
    pub(crate) async fn counted(
        &mut self,
        Asking { beacon, pace, known, now }: Asking<'_>,
        candidates: Vec<Subject>,
        epoch: Epoch,
    ) -> anyhow::Result<BTreeMap<ValidatorIndex, Subject>> {
        // What the node has of one without duties may be months old, and one that waited may have been activated since.
        let of_node = |one: &Subject| {
            let has_duties = !one.row.liquidated && one.gone_for == 0 && one.lasting.is_none();
            known.get(&one.row.key).filter(|it| has_duties && it.activation_epoch != Epoch::FAR_FUTURE)
        };
        let mut open = Vec::new();
        for key in candidates.iter().filter(|one| of_node(one).is_none()).map(|one| one.row.key) {
            match self.0.get_mut(&key) {
                Some((at, answer)) if *at == now || answer.as_ref().is_some_and(is_done) => *at = now,
                _ => open.push(key),
            }
        }
        for keys in open.chunks(BATCH) {
            pace.turn().await;
            match beacon.validators(keys).await {
                Ok(found) => {
                    // No validator leaves the chain's list, so an answer without one does not take it out of the books.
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
        let counted = |subject: Subject| {
            let key = subject.row.key;
            let validator = of_node(&subject).or_else(|| self.0.get(&key)?.1.as_ref())?;
            Some((validator.index, subject.on_chain(validator, epoch)?))
        };
        Ok(candidates.into_iter().filter_map(counted).collect())
    }
}

const fn is_done(validator: &Validator) -> bool {
    matches!(validator.status, ValidatorStatus::WithdrawalPossible | ValidatorStatus::WithdrawalDone)
}
