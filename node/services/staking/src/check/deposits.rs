//! Checks deposit data against the validators and the beacon chain: one valid deposit each, none for other
//! keys, and the right withdrawal address.

use std::collections::BTreeMap;
use std::path::PathBuf;

use alloy_primitives::Address;
use api_client::{COMPOUNDING, GWEI_PER_ETHER, MIN_ETHER, QueuedDeposit, Stake, max_ether};
use dkg::terms::chain_of;
use types::{ForkVersion, PublicKeyBytes, Root};

use super::Check;
use super::report::{Candidate, Verdict};
use super::stakes::StakeViews;
use crate::chain::Registry;
use crate::chain::nodes::Answer;
use crate::deposit_data::{self, Entry};
use crate::requests::ether;
use crate::{Error, Result};

const FULL: u64 = MIN_ETHER * GWEI_PER_ETHER;
const ON_CHAIN: &str = "already on the beacon chain: the withdrawal address of the first deposit applies";
const NO_ADDRESS: &str =
    "nothing says where the stake must go: give --withdrawal with --deposit-data, or pass --waive withdrawal";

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
    by_key: BTreeMap<PublicKeyBytes, Vec<Entry>>,
    fork: ForkVersion,
    withdrawal: Address,
}

impl DepositData {
    pub(super) fn read(&self, registry: &Registry) -> Result<Deposits> {
        let fork = fork_version(&registry.rules.name, self.fork_version, |text| registry.out.warn(text))?;
        let mut by_key = BTreeMap::<_, Vec<_>>::new();
        for entry in deposit_data::read(&self.files)? {
            by_key.entry(entry.key).or_default().push(entry);
        }
        Ok(Deposits { by_key, fork, withdrawal: self.withdrawal })
    }
}

/// The fork version that deposits must be signed for. That of a public chain wins over the given one, with a
/// warning if they differ.
fn fork_version(network: &str, given: Option<ForkVersion>, warn: impl FnOnce(String)) -> Result<ForkVersion> {
    let Some(public) = chain_of(network) else {
        return given.ok_or_else(|| {
            Error::Argument(format!("--fork-version is required: {network} is not a public network"))
        });
    };
    if let Some(given) = given.filter(|given| *given != public) {
        warn(format!(
            "--fork-version {given} is ignored: deposits are checked against {public}, the genesis fork version of {network}"
        ));
    }
    Ok(public)
}

impl Deposits {
    /// Appends the planned deposits to these stakes.
    pub fn add_to(&self, stakes: &mut [Stake]) {
        for stake in stakes {
            let queued = |entry: &Entry| QueuedDeposit {
                withdrawal_credentials: entry.credentials,
                amount: entry.gwei,
            };
            stake
                .pending_deposits
                .extend(self.by_key.get(&stake.public_key).into_iter().flatten().map(queued));
        }
    }

    /// Adds findings to each validator, and a failing entry for each deposit whose key is not among them.
    pub fn check(
        mut self,
        registry: &Registry,
        args: &Check,
        views: &StakeViews,
        validators: &mut Vec<Candidate>,
    ) {
        let mut step = registry.out.steps("verifying the deposits", validators.len());
        for one in validators.iter_mut() {
            step();
            let (entries, doubt) =
                (self.by_key.remove(&one.public_key).unwrap_or_default(), views.doubt(&one.operators));
            let verdict = match (
                self.judge(one, &entries, args, views),
                doubt.as_ref().and(one.deposit_doubt.as_ref()),
            ) {
                (Ok((Answer::Yes, words)), Some(why)) => {
                    (Answer::Unknown, format!("{words}, but an earlier deposit is not ruled out: {why}"))
                }
                (Ok(verdict), _) => verdict,
                (Err(why), _) => (Answer::No, why),
            };
            one.record("deposit", verdict);
            if let Some(why) = doubt {
                one.record(
                    "deposit_queue",
                    (Answer::Unknown, format!("an earlier deposit may be waiting in the queue: {why}")),
                );
            }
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

    fn judge(
        &self,
        one: &Candidate,
        entries: &[Entry],
        args: &Check,
        views: &StakeViews,
    ) -> Result<Verdict, String> {
        let [entry] = entries else {
            return Err(format!(
                "the deposit data has {} deposits for this validator, expected one: check one step at a time",
                entries.len()
            ));
        };
        entry.verify(self.fork)?;
        check_credentials(entry.credentials, self.withdrawal, args)?;
        let mut seen: Vec<_> = views.of(one).cloned().collect();
        if one.index.is_some() && seen.iter().all(|stake| stake.validator.is_none()) {
            return Err(ON_CHAIN.to_owned());
        }
        seen.extend(seen.is_empty().then(|| Stake::none(one.public_key)));
        let verdicts: Result<Vec<_>, _> =
            seen.iter().map(|stake| self.judge_on_top_of(stake, entry, args)).collect();
        Ok(verdicts?.into_iter().max().unwrap_or((Answer::Unknown, String::new())))
    }

    /// Judges a valid deposit on top of the key's existing stake.
    fn judge_on_top_of(&self, stake: &Stake, entry: &Entry, args: &Check) -> Result<Verdict, String> {
        let place = if stake.validator.is_some() { "on the beacon chain" } else { "in the deposit queue" };
        let counting = stake.credentials().unwrap_or(entry.credentials);
        let to = check_credentials(counting, self.withdrawal, args)
            .map_err(|why| format!("an earlier deposit {place} takes precedence, and it {why}"))?;
        let (before, amount) = (stake.deposited(), ether(entry.gwei));
        let (total, most) = (before.saturating_add(entry.gwei), max_ether(&counting));
        if stake.validator.as_ref().is_some_and(|validator| validator.exit_epoch != u64::MAX) {
            return Err("the validator has exited or is exiting: a deposit would stake nothing".to_owned());
        }
        let is_staked = before >= FULL
            || stake.validator.as_ref().is_some_and(|validator| validator.activation_epoch != u64::MAX);
        if is_staked && !args.is_top_up {
            return Err(format!("already {place} with {}: to add more, pass --top-up", ether(before)));
        }
        if total > most * GWEI_PER_ETHER {
            return Err(format!(
                "{} on 0x{:02x} credentials, which stake at most {most} ETH: the rest earns nothing",
                ether(total),
                counting.0[0]
            ));
        }
        let is_first = stake.credentials().is_none();
        if is_first && entry.gwei == GWEI_PER_ETHER {
            return Ok((
                Answer::Yes,
                format!("a first step of {amount}, {to}: check again before depositing the rest"),
            ));
        }
        if total < FULL && !is_staked {
            return Err(format!(
                "{} in total, but activation needs 32 ETH; a first step must be 1 ETH",
                ether(total)
            ));
        }
        Ok(match stake.validator {
            _ if is_first => (Answer::Yes, format!("{amount} each, {to}")),
            None => (
                Answer::Unknown,
                "the first deposit is still in the queue: check again once the validator is on the beacon chain"
                    .to_owned(),
            ),
            Some(_) => (Answer::Yes, format!("{amount} more, {to}, as the beacon chain shows")),
        })
    }
}

/// Checks the validators' withdrawal address on the beacon chain.
pub fn check_withdrawal(args: &Check, views: &StakeViews, validators: &mut [Candidate]) {
    for one in validators {
        let Some(withdrawal) = args.withdrawal else {
            one.record("withdrawal", (Answer::Unknown, NO_ADDRESS.to_owned()));
            continue;
        };
        let judge = |stake: &Stake| match stake
            .credentials()
            .map(|found| check_credentials(found, withdrawal, args))
        {
            None => (Answer::Unknown, "the beacon chain has no deposit for this validator yet".to_owned()),
            Some(Err(why)) => (Answer::No, why),
            Some(Ok(to)) if stake.validator.is_none() => {
                (Answer::Unknown, format!("{to}, but its first deposit is still in the queue"))
            }
            Some(Ok(to)) => (Answer::Yes, to),
        };
        let doubt = views.doubt(&one.operators).map(|why| (Answer::Unknown, why));
        let verdict = views.of(one).map(judge).chain(doubt).max();
        let unseen = || (Answer::Unknown, "no source shows this validator: give --beacon-url".to_owned());
        one.record("withdrawal", verdict.unwrap_or_else(unseen));
    }
}

/// Returns the credentials' address as text, or why they are wrong.
fn check_credentials(found: Root, wanted: Address, args: &Check) -> Result<String, String> {
    let (kind, address) = (found.0[0], Address::from_word(found));
    if !(1..=COMPOUNDING).contains(&kind) {
        Err(format!("has 0x{kind:02x} credentials, which have no withdrawal address"))
    } else if address.is_zero() {
        Err("withdraws to the zero address: the stake would be burnt".to_owned())
    } else if address != wanted {
        Err(format!("withdraws to {address}, not to {wanted}"))
    } else if args.compounding.is_some_and(|compounding| compounding != (kind == COMPOUNDING)) {
        Err(format!("has 0x{kind:02x} credentials, not the requested type"))
    } else {
        Ok(format!("withdrawing to {address} with 0x{kind:02x} credentials"))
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
