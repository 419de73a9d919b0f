//! Arguments for the validators' effective balance, the basis of registry v2 fees.

use std::path::PathBuf;

use clap::Args;
use staking::chain::Registry;
use types::rules::Glamsterdam;

use super::args::ChainArgs;
use crate::exit::usage;
use crate::output::Output;

/// Where effective balances come from, beside the beacon node. The largest figure counts.
#[derive(Debug, Clone, Default, Args)]
pub struct StakeArgs {
    /// deposit_data files with the validators' stake
    #[arg(long, value_name = "FILE", num_args = 1..)]
    pub deposit_data: Vec<PathBuf>,
    /// Effective balance of each validator, in whole ETH, where it will be higher than the other sources
    /// show or none shows it
    #[arg(long, value_name = "ETHER", value_parser = clap::value_parser!(u32).range(32..=2048))]
    pub effective_balance: Option<u32>,
}

impl StakeArgs {
    /// Opens the registry of `chain` with these sources, and with its beacon node.
    pub(crate) async fn open(&self, chain: &ChainArgs, out: Output) -> anyhow::Result<Registry> {
        let registry = self.open_for_call(chain, out).await?;
        if let Err(failure @ staking::Error::Beacon(_)) = registry.usable_beacon() {
            return Err(failure.into());
        }
        Ok(registry)
    }

    /// As [`Self::open`], for a command that cannot do without a beacon node.
    pub(crate) async fn open_with_beacon(&self, chain: &ChainArgs, out: Output) -> anyhow::Result<Registry> {
        if chain.beacon_urls()?.is_empty() {
            return Err(usage(
                "this command needs a beacon node: pass --beacon-url, or a --config that names one",
            ));
        }
        self.open(chain, out).await
    }

    /// As [`Self::open`], but a beacon node that cannot be used fails only the checks that need it.
    pub(crate) async fn open_for_call(&self, chain: &ChainArgs, out: Output) -> anyhow::Result<Registry> {
        let mut registry = self.open_without_beacon(chain, out).await?;
        for url in chain.beacon_urls()? {
            if registry.beacon().is_none() {
                registry = registry.trying_beacon_node(&url).await;
            }
        }
        Ok(registry)
    }

    /// As [`Self::open_for_call`], for a command that asks a beacon node only for the date of the fork. It
    /// does not wait for the configured ones where that is certain.
    pub(crate) async fn open_with_fork_date(
        &self,
        chain: &ChainArgs,
        out: Output,
    ) -> anyhow::Result<Registry> {
        let rules = chain.rules()?;
        let is_certain = rules.layouts().is_ok() && !matches!(rules.glamsterdam, Glamsterdam::WithGloas(_));
        if is_certain && chain.beacon_url.is_none() {
            self.open_without_beacon(chain, out).await
        } else {
            self.open_for_call(chain, out).await
        }
    }

    /// Opens the registry of `chain` with the other sources.
    pub(crate) async fn open_without_beacon(
        &self,
        chain: &ChainArgs,
        out: Output,
    ) -> anyhow::Result<Registry> {
        let registry = chain.registry(out).await?.with_deposit_data(&self.deposit_data)?;
        Ok(match self.effective_balance {
            Some(ether) => registry.with_effective_balance(ether),
            None => registry,
        })
    }
}
