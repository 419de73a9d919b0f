//! `GET /v1/stakes`: a key's stake on the beacon chain, now and once the queues are processed. Amounts are in
//! gwei.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::status::ValidatorStatus;
use types::{Open, PublicKeyBytes, Root};

/// Gwei in an ether.
pub const GWEI_PER_ETHER: u64 = 1_000_000_000;
/// ETH needed to activate a validator, and the least that the contract charges for.
pub const MIN_ETHER: u64 = 32;
/// Maximum effective balance, in ETH.
pub const MAX_ETHER: u64 = 2048;
/// First byte of compounding withdrawal credentials.
pub const COMPOUNDING: u8 = 2;

/// Effective balance cap, in ETH, for these credentials.
#[must_use]
pub const fn max_ether(credentials: &Root) -> u64 {
    if credentials.0[0] == COMPOUNDING { MAX_ETHER } else { MIN_ETHER }
}

/// `GET /v1/stakes`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Stakes {
    /// One entry per key, in request order.
    pub stakes: Vec<Stake>,
}

/// What the beacon chain holds for one key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Stake {
    /// The validator's public key, 0x-hex.
    #[schemars(with = "String")]
    pub public_key: PublicKeyBytes,
    /// Null until the first deposit has left the queue.
    pub validator: Option<StakedValidator>,
    /// Queued deposits, oldest first, excluding deposits that the chain will drop for an invalid signature.
    pub pending_deposits: Vec<QueuedDeposit>,
    /// Gwei incoming from pending consolidations.
    pub consolidating_in: u64,
    /// The index of the target validator, if this validator is being consolidated.
    pub consolidating_into: Option<u64>,
    /// Gwei in pending partial withdrawals.
    pub pending_withdrawals: u64,
}

/// A validator of the beacon chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StakedValidator {
    /// The validator index.
    pub index: u64,
    /// The Beacon API status, such as `active_ongoing`.
    pub status: Open<ValidatorStatus>,
    /// 0x-hex.
    #[schemars(with = "String")]
    pub withdrawal_credentials: Root,
    /// In gwei.
    pub effective_balance: u64,
    /// In gwei.
    pub balance: u64,
    /// 2^64 - 1 while none is set.
    pub activation_epoch: u64,
    /// 2^64 - 1 while none is set.
    pub exit_epoch: u64,
}

/// A deposit in the queue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct QueuedDeposit {
    /// 0x-hex.
    #[schemars(with = "String")]
    pub withdrawal_credentials: Root,
    /// In gwei.
    pub amount: u64,
}

impl StakedValidator {
    /// Whether it has exited.
    #[must_use]
    pub fn has_exited(&self) -> bool {
        self.status.known().is_some_and(ValidatorStatus::has_exited)
    }
}

impl Stake {
    /// Empty stake, for a key unknown on chain.
    #[must_use]
    pub const fn none(public_key: PublicKeyBytes) -> Self {
        Self {
            public_key,
            validator: None,
            pending_deposits: Vec::new(),
            consolidating_in: 0,
            consolidating_into: None,
            pending_withdrawals: 0,
        }
    }

    /// The withdrawal credentials that it has, or will get from the first deposit in the queue.
    #[must_use]
    pub fn credentials(&self) -> Option<Root> {
        let queued = self.pending_deposits.first().map(|deposit| deposit.withdrawal_credentials);
        self.validator.as_ref().map(|validator| validator.withdrawal_credentials).or(queued)
    }

    /// Its balance with the deposits in the queue, in gwei.
    #[must_use]
    pub fn deposited(&self) -> u64 {
        let balance = self.validator.as_ref().map_or(0, |validator| validator.balance);
        self.pending_deposits.iter().map(|deposit| deposit.amount).fold(balance, u64::saturating_add)
    }

    /// The most ETH that the oracles may report for the key while its deposits and consolidations are queued.
    #[must_use]
    pub fn expected_ether(&self) -> u64 {
        let effective = self.validator.as_ref().map_or(0, |validator| validator.effective_balance);
        let grows = !self.pending_deposits.is_empty() || self.consolidating_in > 0;
        let later = if grows { self.deposited().saturating_add(self.consolidating_in) } else { 0 };
        let most = self.credentials().as_ref().map_or(MIN_ETHER, max_ether);
        (effective.max(later) / GWEI_PER_ETHER).clamp(MIN_ETHER, most)
    }
}

/// Each validator's ETH in a cluster, now or after the queues are processed, whichever total is larger. Stake
/// that moves within the cluster counts once.
#[must_use]
pub fn ether_of_each(stakes: &[Stake]) -> Vec<u64> {
    let indices: BTreeSet<_> =
        stakes.iter().flat_map(|stake| &stake.validator).map(|one| one.index).collect();
    let now = |stake: &Stake| {
        stake
            .validator
            .as_ref()
            .map_or(0, |one| one.effective_balance / GWEI_PER_ETHER)
            .clamp(MIN_ETHER, MAX_ETHER)
    };
    let later = |stake: &Stake| {
        let stays = stake.consolidating_into.is_some_and(|target| indices.contains(&target));
        if stays { MIN_ETHER } else { stake.expected_ether() }
    };
    std::cmp::max_by_key(
        stakes.iter().map(now).collect(),
        stakes.iter().map(later).collect(),
        |each: &Vec<u64>| each.iter().sum::<u64>(),
    )
}

/// The effective balance that the oracles will report for a cluster, in ether.
#[must_use]
pub fn cluster_ether(stakes: &[Stake]) -> u64 {
    ether_of_each(stakes).iter().sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn staked(index: u64, kind: u8, ether: u64) -> Stake {
        let validator = StakedValidator {
            index,
            status: ValidatorStatus::ActiveOngoing.into(),
            withdrawal_credentials: Root::repeat_byte(kind),
            effective_balance: ether * GWEI_PER_ETHER,
            balance: ether * GWEI_PER_ETHER + GWEI_PER_ETHER / 2,
            activation_epoch: 0,
            exit_epoch: u64::MAX,
        };
        Stake { validator: Some(validator), ..Stake::none(PublicKeyBytes([0; 48])) }
    }

    #[test]
    fn the_first_credentials_bound_what_deposits_add() {
        let deposit = |kind, ether: u64| QueuedDeposit {
            withdrawal_credentials: Root::repeat_byte(kind),
            amount: ether * GWEI_PER_ETHER,
        };
        let with = |stake: Stake, pending_deposits| Stake { pending_deposits, ..stake }.expected_ether();
        let new = || Stake::none(PublicKeyBytes([0; 48]));
        assert_eq!(with(new(), vec![]), 32);
        assert_eq!(with(new(), vec![deposit(2, 1), deposit(1, 99)]), 100);
        assert_eq!(with(new(), vec![deposit(1, 1), deposit(2, 99)]), 32);
        assert_eq!(with(staked(0, 2, 100), vec![]), 100);
        assert_eq!(with(staked(0, 2, 2000), vec![deposit(2, 99)]), 2048);
    }

    #[test]
    fn stake_that_moves_within_a_cluster_counts_once() {
        let target = Stake { consolidating_in: 100 * GWEI_PER_ETHER, ..staked(1, 2, 64) };
        let source = |into| Stake { consolidating_into: Some(into), ..staked(2, 2, 100) };
        assert_eq!(cluster_ether(&[target.clone(), source(1)]), 164 + 32);
        assert_eq!(cluster_ether(&[target, source(9)]), 164 + 100);
        let full = Stake { consolidating_in: 100 * GWEI_PER_ETHER, ..staked(1, 2, 2048) };
        assert_eq!(cluster_ether(&[full, source(1)]), 2048 + 100, "until it is through");
    }
}
