//! Arguments for the validators' effective balance, the basis of registry v2 fees.

use std::path::PathBuf;

use clap::Args;
use staking::chain::Registry;

use super::args::ChainArgs;
use crate::output::Output;

/// Where effective balances come from. The largest figure counts.
#[derive(Debug, Clone, Default, Args)]
pub struct StakeArgs {
    /// HTTP API of a beacon node, to read the validators' effective balance, including pending queues
    #[arg(long, value_name = "URL")]
    pub beacon_url: Option<String>,
    /// deposit_data files with the validators' stake
    #[arg(long, value_name = "FILE", num_args = 1..)]
    pub deposit_data: Vec<PathBuf>,
    /// Effective balance of each validator, in whole ETH; 32 is assumed if no source gives it
    #[arg(long, value_name = "ETHER", value_parser = clap::value_parser!(u32).range(32..=2048))]
    pub effective_balance: Option<u32>,
}

impl StakeArgs {
    /// Opens the registry of `chain` with these sources, and with the beacon node of its configuration.
    pub(crate) async fn open(&self, chain: &ChainArgs, out: Output) -> anyhow::Result<Registry> {
        let stake = Self { beacon_url: chain.beacon_url(self.beacon_url.as_deref())?, ..self.clone() };
        stake.apply(chain.registry(out).await?).await
    }

    /// Adds these balance sources.
    ///
    /// # Errors
    /// A file or the beacon node cannot be used.
    pub async fn apply(&self, registry: Registry) -> anyhow::Result<Registry> {
        let mut registry = registry.with_deposit_data(&self.deposit_data)?;
        if let Some(ether) = self.effective_balance {
            registry = registry.with_effective_balance(ether);
        }
        Ok(match &self.beacon_url {
            Some(url) => registry.with_beacon_node(url).await?,
            None => registry,
        })
    }
}
