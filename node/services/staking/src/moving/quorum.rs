//! Checks that the new operators run, before anything is stopped.

use std::collections::BTreeSet;

use api_client::ErrorCode;
use keyshares::Item;
use types::PublicKeyBytes;

use super::wait::HANDOVER_EPOCHS;
use super::{Mover, holders};
use crate::chain::history::History;
use crate::judgement::Judgement;
use crate::{Answer, Error, Quorum, Result};

impl Mover<'_> {
    /// Judges the committees of the shares that are still to be registered.
    ///
    /// One that is known to be dead is refused, unless the validators are removed already: an interrupted
    /// move must be able to end after its own removal has taken the evidence away. One that is merely unknown
    /// is refused if its validators would leave a signer that works. Those that are offline lose nothing.
    pub(super) async fn must_have_quorum(&self, items: &[Item], history: &History) -> Result<Vec<Quorum>> {
        let key_of = |item: &Item| item.data.public_key;
        let old = items.iter().flat_map(|item| history.claim(&key_of(item)).operators);
        let new = items.iter().flat_map(|item| item.payload.operator_ids.iter().copied());
        let ids: BTreeSet<_> = old.chain(new).collect();
        let judgement = self.registry.judge_operators(ids).await;
        let mut quorums = Vec::new();
        for (committee, items) in crate::grouped(items, |item| item.payload.operator_ids.clone()) {
            let quorum = judgement.quorum(&committee);
            let keys: Vec<_> = items.into_iter().map(key_of).collect();
            let is_refused = match quorum.answer {
                _ if self.how.trust_operators => false,
                Answer::Yes => false,
                Answer::Unknown => self.have_working_signer(&keys, history, &judgement).await?,
                Answer::No => {
                    !holders(&keys, history).is_empty() || !self.are_stranded(&keys, history).await?
                }
            };
            if is_refused {
                let failure = judgement.failure().filter(|_| quorum.answer == Answer::Unknown);
                let cause = failure.map_or(ErrorCode::OperatorsNotRunning, Error::code);
                return Err(Error::NoQuorum { quorum, cause });
            }
            self.registry.tell_quorum(&quorum);
            quorums.push(quorum);
        }
        Ok(quorums)
    }

    /// Whether any of these validators attests, or waits for its activation with operators that run.
    async fn have_working_signer(
        &self,
        keys: &[PublicKeyBytes],
        history: &History,
        judgement: &Judgement,
    ) -> Result<bool> {
        let mut committees: BTreeSet<_> = keys.iter().map(|key| history.claim(key).operators).collect();
        committees.retain(|ids| !ids.is_empty());
        let may_work = |ids: &Vec<_>| match judgement.quorum(ids).answer {
            Answer::Yes => true,
            Answer::Unknown => judgement.failure().is_some(),
            Answer::No => false,
        };
        if committees.iter().any(may_work) {
            return Ok(true);
        }
        let since =
            history.last_block.saturating_sub(HANDOVER_EPOCHS * self.registry.rules.slots_per_epoch());
        let has_just_left = |key: &PublicKeyBytes| {
            let claim = history.claim(key);
            claim.holder.is_none() && claim.released >= Some(since)
        };
        let others: Vec<_> = keys.iter().copied().filter(|key| !has_just_left(key)).collect();
        Ok(!self.registry.recently_live(self.beacon, &others).await?.is_empty())
    }
}
