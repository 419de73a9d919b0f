//! Arguments that all contract commands take.

use std::path::PathBuf;
use std::time::Duration;

use alloy_primitives::{Address, U256};
use clap::{ArgGroup, Args};
use common::address;
use common::networks;
use types::{COMMITTEE_SIZES, OperatorId};

use super::amount::{Amount, Money};
use super::error::ChainError;
use super::funds::Funds;
use super::registry::Registry;
use crate::exit::usage;

/// Which registry, and through which execution client.
#[derive(Debug, Clone, Args)]
pub struct ChainArgs {
    /// Name of a built-in network, or a network file
    #[arg(long, value_name = "NAME|FILE")]
    pub network: String,
    /// JSON-RPC address of an execution client of the network's chain (http, https, ws or wss)
    #[arg(long, value_name = "URL")]
    pub execution_url: String,
}

impl ChainArgs {
    /// Opens the network's registry.
    ///
    /// # Errors
    /// The network cannot be read, or [`ChainError`].
    pub async fn open(&self) -> anyhow::Result<Registry> {
        let network = networks::by_name_or_file(&self.network)?;
        match Registry::open(&self.execution_url, &network).await {
            Err(error @ ChainError::Url { .. }) => Err(usage(error.to_string())),
            other => Ok(other?),
        }
    }
}

/// What to do with the call: send it, or hand it to whoever signs.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Signing", group = ArgGroup::new("way").required(true))]
pub struct SendArgs {
    /// File with the secret key of the signing account: 32 bytes in hex, mode 0600
    #[arg(long, value_name = "FILE", group = "way")]
    pub signer_key_file: Option<PathBuf>,
    /// Keystore of the signing account, as geth and wallets write it
    #[arg(long, value_name = "FILE", group = "way")]
    pub signer_keystore: Option<PathBuf>,
    /// File with that keystore's password; asked for if absent
    #[arg(long, value_name = "FILE", requires = "signer_keystore")]
    pub signer_password_file: Option<PathBuf>,
    /// JSON-RPC address of a remote signer with eth_signTransaction
    #[arg(long, value_name = "URL", group = "way")]
    pub signer_url: Option<String>,
    /// Send nothing; print the contract address, the value and the calldata
    #[arg(long, group = "way")]
    pub calldata: bool,
    /// Send nothing; write a file for Safe's Transaction Builder, or numbered ones for several calls
    #[arg(long, value_name = "FILE", group = "way")]
    pub safe_batch: Option<PathBuf>,
    /// The calling account, where no key tells it and it is not the owner
    #[arg(long, value_name = "ADDRESS", value_parser = address::parse)]
    pub from: Option<Address>,
    /// How long to wait for a transaction to get into a block
    #[arg(long, value_name = "SECONDS", default_value_t = 180)]
    pub wait_seconds: u64,
    /// The highest gas price to pay, base fee and tip together; 100gwei if left out
    #[arg(long, value_name = "AMOUNT")]
    pub max_gas_price: Option<Amount>,
    /// The highest tip (priority fee) per gas to pay; 10gwei if left out
    #[arg(long, value_name = "AMOUNT")]
    pub max_tip: Option<Amount>,
}

impl SendArgs {
    /// How long to wait for a transaction.
    #[must_use]
    pub const fn wait(&self) -> Duration {
        Duration::from_secs(self.wait_seconds)
    }
}

/// Where and how to make a call.
#[derive(Debug, Clone, Args)]
pub struct CallArgs {
    /// Network and execution client.
    #[command(flatten)]
    pub chain: ChainArgs,
    /// How to send the call.
    #[command(flatten)]
    pub send: SendArgs,
}

/// What to pay into a cluster.
#[derive(Debug, Clone, Default, Args)]
pub struct FundingArgs {
    /// What to pay into the cluster: base units, or such as 1.5eth (registry v2) or 300ssv (v1)
    #[arg(long, value_name = "AMOUNT", conflicts_with = "days")]
    pub amount: Option<Amount>,
    /// Pay what the cluster lacks for a runway of so many days
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub days: Option<u32>,
}

impl FundingArgs {
    /// The deposit for a cluster with these funds; 0 if none was asked for.
    ///
    /// # Errors
    /// The amount is in the other asset (exit code 2).
    pub fn deposit(&self, registry: &Registry, funds: &Funds) -> anyhow::Result<Money> {
        let for_days = self.days.map_or(U256::ZERO, |days| funds.deposit_for(registry.blocks_in(days)));
        self.amount.unwrap_or(for_days.into()).of(funds.asset)
    }
}

/// A committee on the command line: operator ids in any order, made ascending.
///
/// # Errors
/// An id is repeated or zero, or their number makes no committee (exit code 2).
pub fn committee(ids: &[OperatorId]) -> anyhow::Result<Vec<OperatorId>> {
    let mut sorted = ids.to_vec();
    sorted.sort_unstable();
    if let Some(twice) = sorted.windows(2).find(|pair| pair[0] == pair[1]) {
        return Err(usage(format!("operator {} is named twice", twice[0])));
    }
    if sorted.first().is_some_and(|id| id.get() == 0) {
        return Err(usage("there is no operator 0: ids start at 1"));
    }
    if !COMMITTEE_SIZES.contains(&sorted.len()) {
        return Err(usage(format!("a committee has 4, 7, 10 or 13 operators, not {}", sorted.len())));
    }
    Ok(sorted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn committees_are_sorted_unique_and_of_a_size_that_exists() {
        let read = |ids: &[u64]| {
            let ids: Vec<_> = ids.iter().copied().map(OperatorId).collect();
            committee(&ids).map_err(|error| error.to_string())
        };
        assert_eq!(read(&[4, 1, 3, 2]), Ok(vec![OperatorId(1), OperatorId(2), OperatorId(3), OperatorId(4)]));
        assert_eq!(read(&[4, 1, 4, 2]), Err("operator 4 is named twice".into()));
        assert_eq!(read(&[0, 1, 3, 2]), Err("there is no operator 0: ids start at 1".into()));
        for wrong in [&[][..], &[1, 2, 3], &[1, 2, 3, 4, 5]] {
            assert_eq!(
                read(wrong),
                Err(format!("a committee has 4, 7, 10 or 13 operators, not {}", wrong.len()))
            );
        }
    }
}
