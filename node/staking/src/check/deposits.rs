//! Deposit data against the validators: one valid deposit for each, and none for any other key.

use std::collections::BTreeMap;
use std::path::PathBuf;

use alloy_primitives::{Address, U256};
use common::files::FileError;
use common::text;
use dkg::terms::{Deposit, chain_of};
use types::{ForkVersion, PublicKeyBytes};

use super::report::Candidate;
use crate::chain::nodes::Answer;
use crate::chain::{Asset, Registry};
use crate::{Error, Result};

/// The largest file that is read: some 80,000 deposits.
const MAX_FILE_BYTES: u64 = 64 * 1024 * 1024;
const WEI_PER_GWEI: u64 = 1_000_000_000;

/// The deposits that are to be made.
#[derive(Debug, Clone)]
pub struct DepositData {
    /// The `deposit_data` files.
    pub files: Vec<PathBuf>,
    /// The account that they must withdraw to.
    pub withdrawal: Address,
    /// The genesis fork version of the beacon chain. Needed only for a chain that is not public.
    pub fork_version: Option<ForkVersion>,
}

pub struct Deposits {
    by_key: BTreeMap<PublicKeyBytes, Vec<Deposit>>,
    fork: ForkVersion,
    withdrawal: Address,
}

impl DepositData {
    pub(super) fn read(&self, registry: &Registry) -> Result<Deposits> {
        let warn = |warning| registry.out.note(format_args!("{warning}"));
        let fork = fork_version(&registry.rules.name, self.fork_version, warn)?;
        let mut by_key = BTreeMap::<_, Vec<_>>::new();
        for path in &self.files {
            let wrong = |why: String| {
                Error::Argument(format!(
                    "{} is not a deposit_data file (a JSON list of deposits): {why}",
                    path.display()
                ))
            };
            let text = text::read(path, MAX_FILE_BYTES).map_err(|source| FileError::Io {
                what: format!("cannot read {}", path.display()),
                source,
            })?;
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
        Ok(Deposits { by_key, fork, withdrawal: self.withdrawal })
    }
}

/// The fork version that deposits must be signed for. That of a public chain wins over the given one, with a warning if they differ.
fn fork_version(network: &str, given: Option<ForkVersion>, warn: impl FnOnce(String)) -> Result<ForkVersion> {
    let Some(public) = chain_of(network) else {
        return given.ok_or_else(|| {
            Error::Argument(format!("--fork-version is needed: {network} is no public chain"))
        });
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
                (Err(why), _) => (Answer::No, why),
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

    fn judge(&self, validator: &Candidate, deposits: &[Deposit]) -> Result<String, String> {
        let [deposit] = deposits else {
            return Err(format!("the deposit data have {} deposits for it, not one", deposits.len()));
        };
        // Owner and nonce are no part of a deposit.
        let verified = deposit.verify(validator.owner.unwrap_or(self.withdrawal), 0);
        let (_, terms) = verified.map_err(|error| error.to_string())?;
        if terms.fork != self.fork {
            return Err(format!(
                "signed for another chain (fork version {}): the stake would be lost",
                terms.fork
            ));
        }
        let withdrawal = Address::from_word(terms.withdrawal_credentials);
        if withdrawal != self.withdrawal {
            return Err(format!("withdraws to {withdrawal}, not to {}", self.withdrawal));
        }
        if validator.index.is_some() {
            return Err(
                "already on the beacon chain: the withdrawal address of its first deposit counts".to_owned()
            );
        }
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
