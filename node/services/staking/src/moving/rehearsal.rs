//! A dry run of a move's registration, made while the validators still run.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use alloy_primitives::U256;
use common::words::{by_count, plural};
use keyshares::Item;
use types::{OperatorId, PublicKeyBytes};

use super::wait::HANDOVER_EPOCHS;
use super::{Mover, count_done};
use crate::chain::history::History;
use crate::chain::{Asset, Caller};
use crate::leave::{GAS_PER_VALIDATOR, MAX_VALIDATORS};
use crate::register::{self, Plan};
use crate::{Error, Result, Signing, Wallet};

/// Gas of a registration at Amsterdam's prices, with room to spare: for each transaction, and for each byte
/// of shares.
const GAS_PER_BATCH: u64 = 1_000_000;
const GAS_PER_BYTE: usize = 130;

impl Mover<'_> {
    /// Returns the new owner's history, and the most gas that the registration takes.
    pub(super) async fn dry_run(&self, all: &[Item]) -> Result<(History, U256)> {
        let registry = self.registry;
        if !self.how.register.trust_logs {
            registry.must_keep_up(self.beacon, "--trust-logs").await?;
        }
        // A Safe caller that never writes its file. Unlike calldata mode, it fails on every obstacle.
        let caller =
            Caller::open(registry, Signing::new(Wallet::Safe(PathBuf::new())), Some(self.owner)).await?;
        let reading = History::about_shares(registry, self.owner, all, self.how.register.proof());
        let history = registry.read_current(&caller, reading).await?;
        let (done, items) = all.split_at(count_done(all, &history));
        register::check_holders(&self.keys[..done.len()], &history)?;
        register::check_registered(done, &history)?;
        Box::pin(self.must_be_up_to_date(items, &history)).await?;
        Box::pin(self.must_end_before_fork(items, &history)).await?;
        let mut freed = BTreeMap::<OperatorId, u32>::new();
        for id in items.iter().flat_map(|item| history.claim(&item.data.public_key).operators) {
            *freed.entry(id).or_default() += 1;
        }
        let mut plan =
            Plan::of(registry, &caller, &history, self.how.register.funding, (done, items), &freed).await?;
        register::check_runways(registry, std::mem::take(&mut plan.outlooks), self.how.register).await?;
        caller.must_hold(&plan.deposits).await?;
        let bytes: usize = items.iter().map(|item| item.payload.shares_data.len()).sum();
        let gas =
            U256::from(bytes * GAS_PER_BYTE) + U256::from(plan.batches.len()) * U256::from(GAS_PER_BATCH);
        if !items.is_empty() {
            let sends = if self.account == self.owner {
                self.sends()
            } else {
                !registry.is_contract(self.owner).await?
            };
            if sends {
                self.must_afford_gas(&plan, gas).await?;
            } else if done.is_empty() {
                must_take_one_round(&plan)?;
            }
            self.must_be_observable(&history, done.len()).await?;
        }
        Ok((history, gas))
    }

    async fn must_afford_gas(&self, plan: &Plan<'_>, gas: U256) -> Result<()> {
        let (held, price) = self.registry.balance_and_gas_price(self.owner).await?;
        let deposits = plan.deposits.iter().filter(|_| self.registry.asset() == Asset::Eth);
        let needed = deposits.copied().fold(gas.saturating_mul(price), U256::saturating_add);
        if held < needed {
            return Err(Error::InsufficientFunds {
                account: self.owner,
                held: Asset::Eth.money(held),
                needed: Asset::Eth.money(needed),
            });
        }
        Ok(())
    }

    /// Rejects pending validators: another client with their key cannot be detected.
    async fn must_be_observable(&self, history: &History, done: usize) -> Result<()> {
        let since =
            history.last_block.saturating_sub(HANDOVER_EPOCHS * self.registry.rules.slots_per_epoch());
        // A key that left its operators some time ago may have been given to a client since.
        let is_outside = |key: &&_| {
            let claim = history.claim(key);
            claim.holder.is_none() && !(claim.was_run && claim.released >= Some(since))
        };
        let outside: Vec<_> = self.keys[done..].iter().filter(is_outside).copied().collect();
        let pending = self.beacon.not_yet_active(&outside, self.beacon.epoch(&self.registry.rules)).await?;
        pending.first().filter(|_| !self.how.allow_pending).map_or(Ok(()), |first| {
            Err(Error::Live(format!(
                "{} {} not active yet (the first: {first}), so another client with the same key cannot be detected: delete the \
                 keys from every validator client, then pass --allow-pending",
                plural(pending.len(), "validator"),
                by_count(pending.len(), "is", "are")
            )))
        })
    }
}

/// The most gas that the removal of these validators takes.
pub(super) fn removal_gas(keys: &[PublicKeyBytes], history: &History) -> U256 {
    let batches = removal_batches(keys, history);
    U256::from(batches) * U256::from(GAS_PER_BATCH) + U256::from(keys.len()) * U256::from(GAS_PER_VALIDATOR)
}

/// The most transactions that it takes.
pub(super) fn removal_batches(keys: &[PublicKeyBytes], history: &History) -> usize {
    let clusters: BTreeSet<_> = keys.iter().map(|key| history.claim(key).operators).collect();
    clusters.len() + keys.len() / MAX_VALIDATORS
}

/// Fails if a cluster needs several batches: unsent calls need a signing round for each, with the validators
/// offline throughout.
fn must_take_one_round(plan: &Plan<'_>) -> Result<()> {
    let clusters: BTreeSet<_> = plan.batches.iter().map(|batch| &batch.operators).collect();
    if clusters.len() < plan.batches.len() {
        return Err(Error::Argument(format!(
            "this move needs {} transactions that cannot be signed together: move the numbered keyshares files one at a time",
            plan.batches.len()
        )));
    }
    Ok(())
}
