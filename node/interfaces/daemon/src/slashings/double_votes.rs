//! Proves the double votes that the operator suspects in blocks, and engages the brake
//! (`decisions/0174-the-brake-needs-no-slashing.md`). The operator has verified its committee's signature, so
//! what is left to prove is that of the aggregate.
//!
//! **Bound**: one proof at a time, of [`BUDGET`] signers in an epoch; [`KEPT`] unconfirmed double votes, of
//! which one is tried again in each epoch.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;

use beacon::{SignedMessage, Slashable};
use operator::{CommitteeVote, DoubleVote};
use tokio::time::timeout;
use types::{Address, Epoch, PublicKeyBytes, ValidatorIndex};

use super::proof::{self, Verdict};
use super::watch::{BUDGET, Watch, log_engaged};

/// The least that one proof takes of the budget.
pub(super) const MIN_COST: usize = BUDGET / 256;
const KEPT: usize = 8;

/// State kept between rounds of proofs.
#[derive(Default)]
pub(super) struct ProofState {
    epoch: Epoch,
    spent: usize,
    /// A faulty beacon node must not flood the log.
    has_logged_forgery: bool,
    /// Neither proven nor refuted; the next to try first.
    unconfirmed: VecDeque<DoubleVote>,
}

/// A validator whose double vote would engage the brake.
struct Accused {
    owner: Address,
    vote: CommitteeVote,
}

impl Watch {
    /// Judges the double votes that `take` has, as far as this epoch's budget reaches.
    pub(super) async fn prove_double_votes(
        &self,
        state: &mut ProofState,
        mut take: impl FnMut() -> Option<DoubleVote>,
        now: Epoch,
    ) {
        if state.epoch != now {
            state.epoch = now;
            state.spent = 0;
            state.has_logged_forgery = false;
            self.forget_settled(state);
            if self.beacon.witnesses_needed() > 1
                && let Some(again) = state.unconfirmed.pop_front()
            {
                self.judge_double_vote(again, state).await;
            }
        }
        while state.spent < BUDGET
            && let Some(double_vote) = take()
        {
            self.judge_double_vote(double_vote, state).await;
        }
        let votes = state.unconfirmed.iter().flat_map(|one| &one.contradicted);
        self.slashings.found.lock().unconfirmed_votes = votes.map(|vote| vote.public_key).collect();
    }

    fn forget_settled(&self, state: &mut ProofState) {
        state
            .unconfirmed
            .retain(|one| self.is_recent(one.data.target.epoch) && !self.accused_by(one).is_empty());
    }

    /// Leaves out validators that are no longer ours, and double votes that a pause has answered.
    fn accused_by(&self, double_vote: &DoubleVote) -> Vec<Accused> {
        let Some(vault) = self.slashings.vault.get() else { return Vec::new() };
        let owners: HashMap<_, _> = (self.ours)().into_iter().map(|one| (one.key, one.owner)).collect();
        let signers: HashSet<_> = double_vote.signers.iter().collect();
        let votes = double_vote.contradicted.iter().filter(|vote| signers.contains(&vote.index));
        votes
            .filter_map(|vote| Some(Accused { owner: *owners.get(&vote.public_key)?, vote: *vote }))
            .filter(|one| !vault.has_answered_double_vote(one.owner, one.vote.public_key, one.vote.epoch))
            .collect()
    }

    async fn judge_double_vote(&self, double_vote: DoubleVote, state: &mut ProofState) {
        let accused = self.accused_by(&double_vote);
        let Some(first) = accused.first() else { return };
        let validator = first.vote.public_key;
        let block_slot = double_vote.block_slot;
        state.spent = state.spent.saturating_add(double_vote.signers.len().max(MIN_COST));
        match self.verify_aggregate(&double_vote).await {
            Verdict::Proven => {
                accused.iter().for_each(|one| self.accept_double_vote(one, &double_vote));
                self.forget_settled(state);
                // `poll` retries, and logs a failure.
                let _unsaved = self.save().await;
            }
            Verdict::Forged | Verdict::UnknownSigner => {
                if !std::mem::replace(&mut state.has_logged_forgery, true) {
                    tracing::warn!(
                        %validator, %block_slot,
                        "suspected double vote ignored: the signature is not of the signers that the beacon node names; unless a reorg has just changed the duties, check the beacon nodes"
                    );
                }
            }
            Verdict::Open => {
                tracing::warn!(
                    %validator, %block_slot, validators = accused.len(),
                    "double vote not confirmed: two beacon nodes must agree on the keys of the aggregate's other signers; ask the owner whether this key signs elsewhere, and put two working beacon nodes in beacon.urls"
                );
                state.unconfirmed.retain(|earlier| *earlier != double_vote);
                if state.unconfirmed.len() >= KEPT {
                    state.unconfirmed.pop_front();
                }
                state.unconfirmed.push_back(double_vote);
            }
        }
    }

    async fn verify_aggregate(&self, double_vote: &DoubleVote) -> Verdict {
        let listed = (self.ours)().into_iter().filter_map(|one| Some((one.index?, one.key)));
        let mut keys: HashMap<ValidatorIndex, PublicKeyBytes> = listed.collect();
        // The keys that are accused must be the ones that are verified, whatever index they have now.
        keys.extend(double_vote.contradicted.iter().map(|vote| (vote.index, vote.public_key)));
        let has_co_signers = double_vote.signers.iter().any(|index| !keys.contains_key(index));
        let is_one_word = has_co_signers && self.beacon.witnesses_needed() == 1;
        let aggregate = [SignedMessage {
            signers: double_vote.signers.clone(),
            message: Slashable::Attestation(double_vote.data),
            signature: double_vote.signature,
        }];
        let key = |index| keys.get(&index).copied();
        let judged = proof::judge(&aggregate, key, &self.beacon, Arc::clone(self.clock.rules()));
        let verdict = timeout(self.epoch_length(), judged).await.unwrap_or(Verdict::Open);
        // The only beacon node could have made up a co-signer's key that cancels ours.
        if verdict == Verdict::Proven && is_one_word { Verdict::Open } else { verdict }
    }

    fn accept_double_vote(&self, accused: &Accused, double_vote: &DoubleVote) {
        let Accused { owner, vote } = *accused;
        let Some(vault) = self.slashings.vault.get() else { return };
        let until = self.end_of_new_pause();
        if !vault.pause_after_double_vote(owner, vote.public_key, vote.epoch, until) {
            return;
        }
        tracing::error!(
            validator = %vote.public_key, owner = format!("{owner:#x}"), epoch = %vote.epoch,
            committee_slot = %vote.slot, other_slot = %double_vote.data.slot, block_slot = %double_vote.block_slot,
            "double vote proven: a block has an attestation of this validator that its committee did not sign, so its key signs elsewhere; notify the owner and the committee now"
        );
        log_engaged(vote.public_key, owner, until);
        self.slashings.news.notify_one();
    }
}
