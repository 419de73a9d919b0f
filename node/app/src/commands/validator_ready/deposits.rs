//! Deposit data against the validators: one valid deposit for each, and none for any other key.

use std::collections::BTreeMap;
use std::path::PathBuf;

use alloy_primitives::{Address, U256};
use anyhow::{Context, bail, ensure};
use clap::Args;
use common::address;
use common::text;
use dkg::terms::{Deposit, chain_of};
use types::{ForkVersion, PublicKeyBytes};

use super::report::Candidate;
use crate::chain::Asset;
use crate::chain::nodes::Answer;
use crate::exit::usage;
use crate::output::Output;

/// The largest file that is read: some 80,000 deposits.
const MAX_FILE_BYTES: u64 = 64 * 1024 * 1024;
const WEI_PER_GWEI: u64 = 1_000_000_000;

#[derive(Debug, Args)]
pub struct DepositArgs {
    /// The deposit_data files that will be deposited
    #[arg(long, value_name = "FILE", num_args = 1.., requires = "withdrawal")]
    deposit_data: Vec<PathBuf>,
    /// The account that the deposits must withdraw to
    #[arg(long, value_name = "ADDRESS", value_parser = address::parse, requires = "deposit_data")]
    withdrawal: Option<Address>,
    /// Genesis fork version of the beacon chain, in hex. Needed for deposit data with a network file
    #[arg(long, value_name = "HEX")]
    fork_version: Option<ForkVersion>,
}

pub struct Deposits {
    by_key: BTreeMap<PublicKeyBytes, Vec<Deposit>>,
    fork: ForkVersion,
    withdrawal: Address,
}

impl DepositArgs {
    /// Reads the files, if there are any.
    pub fn read(&self, network: &str, out: Output) -> anyhow::Result<Option<Deposits>> {
        let Some(withdrawal) = self.withdrawal else { return Ok(None) };
        let fork = fork_version(network, self.fork_version, |warning| out.note(warning))?;
        let mut by_key = BTreeMap::<_, Vec<_>>::new();
        for path in &self.deposit_data {
            let wrong = |why: String| {
                usage(format!(
                    "{} is not a deposit_data file (a JSON list of deposits): {why}",
                    path.display()
                ))
            };
            let text = text::read(path, MAX_FILE_BYTES)
                .with_context(|| format!("cannot read {}", path.display()))?;
            for mut deposit in
                serde_json::from_str::<Vec<Deposit>>(&text).map_err(|error| wrong(error.to_string()))?
            {
                for root in [&mut deposit.deposit_message_root, &mut deposit.deposit_data_root] {
                    *root = root.to_lowercase().trim_start_matches("0x").to_owned();
                }
                let key = deposit
                    .pubkey
                    .parse()
                    .map_err(|_| wrong("a pubkey is not 48 bytes in hex".to_owned()))?;
                by_key.entry(key).or_default().push(deposit);
            }
        }
        Ok(Some(Deposits { by_key, fork, withdrawal }))
    }
}

/// The fork version that deposits must be signed for. That of a public chain wins over the given one, with a warning if they differ.
fn fork_version(
    network: &str,
    given: Option<ForkVersion>,
    warn: impl FnOnce(String),
) -> anyhow::Result<ForkVersion> {
    let Some(public) = chain_of(network) else {
        return given.ok_or_else(|| usage(format!("--fork-version is needed: {network} is no public chain")));
    };
    if let Some(given) = given.filter(|given| *given != public) {
        warn(format!(
            "warning: --fork-version {given} is ignored: deposits are checked against {public}, the genesis fork version of {network}"
        ));
    }
    Ok(public)
}

impl Deposits {
    /// Adds a finding to each validator, and a validator for each deposit that has none: nobody is known to run it.
    pub fn check(mut self, validators: &mut Vec<Candidate>) {
        for one in validators.iter_mut() {
            let deposits = self.by_key.remove(&one.public_key).unwrap_or_default();
            let verdict = match (self.judge(one, &deposits), &one.deposit_doubt) {
                (Ok(words), None) => (Answer::Yes, words),
                (Ok(words), Some(why)) => {
                    (Answer::Unknown, format!("{words}, but an earlier deposit is not ruled out: {why}"))
                }
                (Err(error), _) => (Answer::No, error.to_string()),
            };
            one.record("deposit", verdict);
        }
        for key in self.by_key.into_keys() {
            let mut stray = Candidate::new(key, None);
            stray.record(
                "deposit",
                (Answer::No, "in the deposit data, but not among the validators given".to_owned()),
            );
            validators.push(stray);
        }
    }

    fn judge(&self, validator: &Candidate, deposits: &[Deposit]) -> anyhow::Result<String> {
        let [deposit] = deposits else {
            bail!("the deposit data have {} deposits for it, not one", deposits.len())
        };
        // Owner and nonce are no part of a deposit.
        let (_, terms) = deposit.verify(validator.owner.unwrap_or(self.withdrawal), 0)?;
        ensure!(
            terms.fork == self.fork,
            "signed for another chain (fork version {}): the stake would be lost",
            terms.fork
        );
        let withdrawal = Address::from_word(terms.withdrawal_credentials);
        ensure!(withdrawal == self.withdrawal, "withdraws to {withdrawal}, not to {}", self.withdrawal);
        ensure!(
            validator.index.is_none(),
            "already on the beacon chain: the withdrawal address of its first deposit counts"
        );
        Ok(format!(
            "{} each, withdrawing to {withdrawal}",
            Asset::Eth.money(U256::from(terms.amount) * U256::from(WEI_PER_GWEI))
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fork_version_that_contradicts_a_public_chain_is_ignored_with_a_warning() {
        let (mainnet, other) = (ForkVersion([0; 4]), ForkVersion([0, 0, 0, 1]));
        let choose = |network, given| {
            let mut warning = None;
            let fork = fork_version(network, given, |text| warning = Some(text)).ok();
            (fork, warning)
        };
        let (fork, warning) = choose("mainnet", Some(other));
        assert_eq!(fork, Some(mainnet));
        let expected = format!("{other} is ignored: deposits are checked against {mainnet}");
        assert!(warning.unwrap().contains(&expected));
        assert_eq!(choose("mainnet", Some(mainnet)), (Some(mainnet), None));
        assert_eq!(choose("mainnet", None), (Some(mainnet), None));
        assert_eq!(choose("local", Some(other)), (Some(other), None));
        assert_eq!(choose("local", None), (None, None));
    }
}
