//! The effective balance of this node's clusters on the beacon chain, including pending deposits and
//! consolidations.
//!
//! Mainnet's deposit queue has tens of megabytes, so it is read rarely, for all validators at once, and only
//! if some stake can grow. Without it, a read is spread over several slots.
//!
//! **Bound**: one [`Stake`] for each validator of this node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use api_client::{COMPOUNDING, MIN_ETHER, Stake, cluster_ether};
use operator::ValidatorSelection;
use registry::ValidatorRow;
use staking::chain::awaits_deposit;
use staking::chain::beacon::{Beacon, BeaconFailure};
use types::{NetworkRules, PublicKeyBytes};

use super::{Accounting, ClusterKey, operator_ids};

/// Epochs between two readings: 51 minutes. A consolidation waits for over a day, and the oracles report a
/// few times a day.
const EPOCHS_BETWEEN: u64 = 8;
/// Networks with shorter epochs than this are local ones, whose queues are small and quick: they are read in
/// each epoch.
const PUBLIC_EPOCH: u64 = 32;
/// Validators queried per slot, when no queue is read.
const VALIDATORS_PER_SLOT: usize = 128;

/// The validators of each cluster.
pub type Members = BTreeMap<ClusterKey, Vec<PublicKeyBytes>>;

#[derive(Default)]
pub(super) struct ClusterBalances {
    stakes: Arc<BTreeMap<PublicKeyBytes, Stake>>,
    /// ETH per cluster that has any queried validator.
    ether: BTreeMap<ClusterKey, u64>,
    /// The clusters whose `ether` is only the least that it will be.
    inexact: BTreeSet<ClusterKey>,
    has_queues: bool,
    problem: Option<String>,
}

impl ClusterBalances {
    pub(super) fn ether(&self, key: &ClusterKey) -> Option<u64> {
        self.ether.get(key).copied()
    }
}

/// Schedule of beacon reads, in one-slot rounds.
#[derive(Default)]
struct ReadSchedule {
    /// Next read's round.
    due: u64,
    /// First round in which a new validator triggers a read: anybody can register many.
    earliest: u64,
    /// Failures in a row.
    failures: u32,
}

impl ReadSchedule {
    const fn is_due(&self, round: u64, has_new: bool) -> bool {
        round >= if has_new { self.earliest } else { self.due }
    }

    fn note(&mut self, round: u64, epoch: u64, is_read: bool) {
        let usual = if epoch < PUBLIC_EPOCH { epoch } else { epoch.saturating_mul(EPOCHS_BETWEEN) };
        self.failures = if is_read { 0 } else { self.failures.saturating_add(1) };
        let retry = 2_u64.saturating_pow(self.failures).min(usual);
        let (earliest, due) = if is_read { (epoch, usual) } else { (retry, retry) };
        (self.earliest, self.due) = (round.saturating_add(earliest), round.saturating_add(due));
    }
}

/// Whether the queues can raise a validator's fees: only if it compounds, or may once it is on the chain.
fn can_grow(stake: &Stake) -> bool {
    stake.validator.as_ref().is_none_or(|known| known.withdrawal_credentials.0[0] == COMPOUNDING)
}

/// The stakes of these validators, and why a queue could not be read.
async fn read(
    beacon: &Beacon,
    keys: &[PublicKeyBytes],
    with_queues: bool,
    pause: Duration,
) -> Result<(Vec<Stake>, Option<BeaconFailure>), BeaconFailure> {
    let mut stakes = Vec::new();
    for portion in keys.chunks(VALIDATORS_PER_SLOT) {
        if !stakes.is_empty() {
            tokio::time::sleep(pause).await;
        }
        let held = beacon.held_stakes(portion).await?;
        if with_queues && held.iter().any(can_grow) {
            return Box::pin(beacon.known_stakes(keys)).await;
        }
        stakes.extend(held);
    }
    Ok((stakes, None))
}

fn members(rows: &[Arc<ValidatorRow>]) -> Members {
    let mut members = Members::new();
    for row in rows {
        members.entry((row.owner, operator_ids(row))).or_default().push(row.key);
    }
    members
}

impl Accounting {
    /// This node's validators' stakes at the last beacon chain read.
    pub(crate) fn stakes(&self) -> Arc<BTreeMap<PublicKeyBytes, Stake>> {
        Arc::clone(&self.accounts.lock().weights.stakes)
    }

    /// A cluster's ETH, if all of its stake is deposited and was read at the last attempt.
    pub fn exact_ether(&self, key: &ClusterKey) -> Option<u64> {
        let weights = &self.accounts.lock().weights;
        weights.ether(key).filter(|_| weights.problem.is_none() && !weights.inexact.contains(key))
    }

    /// Why the last reading of the beacon chain failed.
    pub fn stake_problem(&self) -> Option<String> {
        self.accounts.lock().weights.problem.clone()
    }

    /// Reads the beacon chain whenever that is due, for ever.
    pub(crate) async fn follow_stakes(
        self,
        beacon: Beacon,
        with_queues: bool,
        rules: Arc<NetworkRules>,
        registry: registry::Registry,
        selection: ValidatorSelection,
    ) {
        let (mut sets, mut own, mut timetable) = (registry.sets(), Members::new(), ReadSchedule::default());
        let slot = Duration::from_millis(rules.slot_millis());
        sets.mark_changed();
        for round in 0..=u64::MAX {
            tokio::time::sleep(slot).await;
            if registry.status().block_time.is_none() {
                continue;
            }
            if sets.has_changed().unwrap_or(false) {
                let set = sets.borrow_and_update().clone();
                own = members(&self.rows(&set, &selection));
                self.sum_cluster_balances(&own);
            }
            let known = self.stakes();
            let has_new = own.values().flatten().any(|key| !known.contains_key(key));
            if !own.is_empty() && timetable.is_due(round, has_new) {
                let is_read = self.read_stakes(&beacon, &own, with_queues, slot).await;
                timetable.note(round, rules.slots_per_epoch(), is_read);
            }
        }
    }

    /// Reads the stakes of only these validators, with a `pause` between batches; `false` if any read failed.
    /// A failure lowers no figure.
    pub async fn read_stakes(
        &self,
        beacon: &Beacon,
        members: &Members,
        with_queues: bool,
        pause: Duration,
    ) -> bool {
        let keys: Vec<_> = members.values().flatten().copied().collect();
        let (read, failure) =
            read(beacon, &keys, with_queues, pause).await.unwrap_or_else(|why| (Vec::new(), Some(why)));
        let before = self.stakes();
        let kept = keys.iter().filter(|_| failure.is_some()).filter_map(|key| before.get(key).cloned());
        let mut stakes = BTreeMap::<_, Stake>::new();
        for stake in kept.chain(read) {
            if stakes.get(&stake.public_key).is_none_or(|old| old.expected_ether() < stake.expected_ether()) {
                stakes.insert(stake.public_key, stake);
            }
        }
        if let (Some(error), None) = (&failure, self.stake_problem()) {
            tracing::warn!(%error, "cannot read validator balances: cluster runways may be shorter than shown");
        }
        self.accounts.lock().weights.stakes = Arc::new(stakes);
        self.accounts.lock().weights.problem = failure.as_ref().map(ToString::to_string);
        self.accounts.lock().weights.has_queues = with_queues;
        self.sum_cluster_balances(members);
        failure.is_none()
    }

    /// Sums up each cluster. The funds of those that have changed are read again.
    fn sum_cluster_balances(&self, members: &Members) {
        let stakes = self.stakes();
        let weight = |(cluster, keys): (&ClusterKey, &Vec<PublicKeyBytes>)| {
            let known: Vec<_> = keys.iter().filter_map(|key| stakes.get(key).cloned()).collect();
            let unknown = u64::try_from(keys.len().saturating_sub(known.len())).ok()?;
            let ether = cluster_ether(&known).saturating_add(unknown.saturating_mul(MIN_ETHER));
            (!known.is_empty()).then(|| (cluster.clone(), ether))
        };
        let ether: BTreeMap<_, _> = members.iter().filter_map(weight).collect();
        let has_queues = self.accounts.lock().weights.has_queues;
        let is_exact =
            |key| stakes.get(key).is_some_and(|one| !awaits_deposit(one) && (has_queues || !can_grow(one)));
        let inexact = members.iter().filter(|(_, keys)| !keys.iter().all(is_exact));
        let inexact = inexact.map(|(cluster, _)| cluster.clone()).collect();
        let accounts = &mut *self.accounts.lock();
        accounts.weights.inexact = inexact;
        for (key, account) in &mut accounts.clusters {
            if ether.get(key) != accounts.weights.ether.get(key) {
                account.invalidate();
            }
        }
        accounts.weights.ether = ether;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The rounds with a reading, of the first 600 on the main network.
    fn readings(has_new: bool, is_read: bool) -> Vec<u64> {
        let mut timetable = ReadSchedule::default();
        let reads = |round: &u64| {
            timetable.is_due(*round, has_new).then(|| timetable.note(*round, 32, is_read)).is_some()
        };
        (0..600).filter(reads).collect()
    }

    #[test]
    fn the_queues_are_read_seldom_whatever_is_registered_or_fails() {
        assert_eq!(readings(false, true), [0, 256, 512]);
        assert_eq!(readings(true, true)[..3], [0, 32, 64]);
        assert_eq!(readings(true, false), [0, 2, 6, 14, 30, 62, 126, 254, 510]);
    }
}
