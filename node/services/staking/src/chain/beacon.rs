//! Reads validators from the beacon chain: their stake, pending queue entries and liveness.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use api_client::{COMPOUNDING, ErrorCode, QueuedDeposit, Stake, StakedValidator};
use beacon::{
    Balance, BeaconError, BeaconNodes, Expectations, PendingConsolidation, PendingDeposit, PendingWithdrawal,
    Settings, Validator,
};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use types::rules::{BeaconSpec, Timetable, whole_millis};
use types::{Epoch, ForkVersion, NetworkRules, PublicKeyBytes, Slot, ValidatorIndex};

use crate::live::LEAST_SEEN;
use crate::{deposit_data, grouped};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The pending queues are cached for this multiple of their fetch time: the response is large on mainnet.
const CACHE_TIME_FACTOR: u32 = 10;
/// How long the beacon node may take to reach the execution client's head.
const CATCH_UP_SLOTS: u64 = 4;
/// Size of each of two samples of other validators, used to check that a beacon node sees attestations at
/// all.
const SAMPLE_SIZE: u64 = 256;
/// Slots until an epoch normally has a block.
const EARLY_SLOTS: u64 = 3;

/// Why the beacon chain's state is not known.
#[derive(Debug, Clone, thiserror::Error)]
#[error("the beacon node cannot be used: {why}")]
pub struct BeaconFailure {
    code: ErrorCode,
    why: String,
}

impl BeaconFailure {
    /// A failure that may pass.
    pub(crate) fn new(why: impl std::fmt::Display) -> Self {
        Self::with_code(ErrorCode::BeaconNodeUnavailable, why)
    }

    pub(crate) fn with_code(code: ErrorCode, why: impl std::fmt::Display) -> Self {
        Self { code, why: why.to_string() }
    }

    /// As [`crate::Error::code`].
    #[must_use]
    pub const fn code(&self) -> ErrorCode {
        self.code
    }
}

impl From<beacon::ChainError> for BeaconFailure {
    fn from(error: beacon::ChainError) -> Self {
        Self::with_code(ErrorCode::WrongNetwork, error)
    }
}

impl From<BeaconError> for BeaconFailure {
    fn from(error: BeaconError) -> Self {
        if error.is_final() {
            Self::with_code(ErrorCode::BeaconNodeUnusable, error)
        } else {
            Self::new(error)
        }
    }
}

/// Beacon nodes of the registry's chain. Clones share everything.
#[derive(Debug, Clone)]
pub struct Beacon {
    nodes: BeaconNodes,
    queues: Arc<Mutex<Option<CachedQueues>>>,
}

/// The cached pending queues, with their expiry time.
type CachedQueues = (Instant, Weak<Queues>);

/// The pending queues, indexed, as they are asked about each cluster. A beacon node may lack any of them.
#[derive(Debug)]
struct Queues {
    deposits: Result<BTreeMap<PublicKeyBytes, Vec<PendingDeposit>>, BeaconFailure>,
    consolidations: Result<Consolidations, BeaconFailure>,
    /// By validator index.
    withdrawals: Result<BTreeMap<u64, Vec<PendingWithdrawal>>, BeaconFailure>,
}

/// Queued consolidations, with their places in the queue.
#[derive(Debug)]
struct Consolidations {
    by_source: BTreeMap<u64, Vec<(usize, PendingConsolidation)>>,
    by_target: BTreeMap<u64, Vec<(usize, PendingConsolidation)>>,
}

impl Consolidations {
    fn of(queue: &[PendingConsolidation]) -> Self {
        let placed = || queue.iter().copied().enumerate();
        Self {
            by_source: grouped(placed(), |(_, one)| one.source_index),
            by_target: grouped(placed(), |(_, one)| one.target_index),
        }
    }

    /// Those that take stake from these validators, or may bring them stake by any way, in the queue's order.
    fn concerning(&self, mut indices: Vec<u64>) -> Vec<PendingConsolidation> {
        let mut found = BTreeMap::new();
        let leaving: Vec<_> =
            indices.iter().filter_map(|index| self.by_source.get(index)).flatten().collect();
        let mut seen = BTreeSet::new();
        while let Some(index) = indices.pop() {
            for &(place, one) in
                self.by_target.get(&index).filter(|_| seen.insert(index)).into_iter().flatten()
            {
                found.insert(place, one);
                indices.push(one.source_index);
            }
        }
        found.extend(leaving.into_iter().copied());
        found.into_values().collect()
    }
}

/// Which of some validators attested in one epoch.
#[derive(Debug, Clone, Default)]
pub(crate) struct Liveness {
    /// Active validators.
    pub active: Vec<PublicKeyBytes>,
    /// Validators seen live.
    pub live: Vec<PublicKeyBytes>,
    /// Other validators seen live, per mille. Low if the beacon node has just started, or reports only its
    /// own subnets.
    pub seen: usize,
}

/// What an active validator did lately.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Attendance {
    /// The latest epoch in which it was seen.
    Attested(Epoch),
    /// It did not attest in this epoch, and was not seen since.
    Missed { epoch: Epoch, activation: Epoch },
}

/// Validators to query.
struct Sample {
    own: BTreeMap<ValidatorIndex, PublicKeyBytes>,
    /// `own` plus a sample.
    asked: Vec<ValidatorIndex>,
}

impl Sample {
    fn tally(&self, answers: Vec<(ValidatorIndex, bool)>) -> Result<Liveness, BeaconFailure> {
        let (answers, mut live, mut witnesses) = (BTreeMap::from_iter(answers), Vec::new(), 0);
        for index in &self.asked {
            let left_out = || BeaconFailure::new(format!("no liveness result for validator {index}"));
            match (answers.get(index).ok_or_else(left_out)?, self.own.get(index)) {
                (true, Some(key)) => live.push(*key),
                (true, None) => witnesses += 1,
                (false, _) => {}
            }
        }
        let others = self.asked.len().saturating_sub(self.own.len());
        let active = self.own.values().copied().collect();
        Ok(Liveness { active, live, seen: (witnesses * 1_000_usize).checked_div(others).unwrap_or(1_000) })
    }
}

impl Beacon {
    /// Wraps already running beacon nodes.
    #[must_use]
    pub fn new(nodes: BeaconNodes) -> Self {
        Self { nodes, queues: Arc::default() }
    }

    /// Opens a beacon node.
    ///
    /// # Errors
    /// It does not answer, is syncing, or is on another chain.
    pub async fn connect(url: &str, network: &NetworkRules) -> Result<Self, BeaconFailure> {
        let url = common::urls::only(url)
            .map_err(|why| BeaconFailure::with_code(ErrorCode::InvalidArgument, why))?;
        let settings = Settings::new(vec![url], Duration::from_millis(network.slot_millis()));
        let nodes = BeaconNodes::start(&settings, Expectations::of(network, None));
        let beacon =
            Self::new(nodes.map_err(|error| BeaconFailure::with_code(ErrorCode::InvalidArgument, error))?);
        beacon.spec().await?;
        Ok(beacon)
    }

    /// The chain's configuration.
    ///
    /// # Errors
    /// No beacon node is in sync with this chain.
    pub async fn spec(&self) -> Result<Arc<BeaconSpec>, BeaconFailure> {
        let spec = timeout(CONNECT_TIMEOUT, self.nodes.chain()).await.ok().transpose()?;
        let best = self.nodes.status().nodes.into_iter().next();
        match best.and_then(|node| Some(format!("{}: {}", node.name, node.not_ready_because?))) {
            Some(why) => Err(BeaconFailure::new(why)),
            None => spec.ok_or_else(|| BeaconFailure::new("no response")),
        }
    }

    /// The chain's configuration as it was last read, even if no beacon node is in sync just now.
    pub(crate) async fn known_spec(&self) -> Result<Arc<BeaconSpec>, BeaconFailure> {
        let spec = timeout(CONNECT_TIMEOUT, self.nodes.chain()).await;
        Ok(spec.map_err(|_| BeaconFailure::new("no response"))??)
    }

    /// The beacon nodes.
    pub(crate) const fn nodes(&self) -> &BeaconNodes {
        &self.nodes
    }

    /// The slot by this machine's clock.
    #[must_use]
    pub fn slot(&self) -> Slot {
        self.nodes.status().slot.unwrap_or_default()
    }

    /// The epoch by this machine's clock.
    #[must_use]
    pub fn epoch(&self, network: &NetworkRules) -> Epoch {
        network.epoch_of(self.slot())
    }

    /// Returns each key's stake, in the same order.
    ///
    /// # Errors
    /// [`BeaconFailure`]
    pub async fn stakes(&self, keys: &[PublicKeyBytes]) -> Result<Vec<Stake>, BeaconFailure> {
        let (stakes, unread) = self.known_stakes(keys).await?;
        unread.map_or(Ok(stakes), Err)
    }

    /// Returns the stakes as far as known, and the error if a relevant pending queue was unreadable.
    ///
    /// # Errors
    /// The validator lookup itself failed.
    pub async fn known_stakes(
        &self,
        keys: &[PublicKeyBytes],
    ) -> Result<(Vec<Stake>, Option<BeaconFailure>), BeaconFailure> {
        let fork = self.spec().await?.genesis.genesis_fork_version;
        // Queues first: an entry processed meanwhile is then counted twice, not missed.
        let queues = self.queues().await;
        let mut stakes: BTreeMap<_, _> = keys.iter().map(|key| (*key, Stake::none(*key))).collect();
        for balance in self.nodes.balances(keys).await? {
            stakes
                .entry(balance.validator.public_key)
                .and_modify(|stake| stake.validator = Some(to_staked_validator(&balance)));
        }
        let shared = Arc::clone(&queues);
        let verify = move || {
            for (key, stake) in &mut stakes {
                for deposit in shared.deposits.iter().filter_map(|all| all.get(key)).flatten() {
                    add_pending_deposit(stake, deposit, fork);
                }
            }
            stakes
        };
        let mut stakes = tokio::task::spawn_blocking(verify).await.map_err(BeaconFailure::new)?;
        let mut by_index: BTreeMap<_, _> =
            stakes.values_mut().filter_map(|stake| Some((stake.validator.as_ref()?.index, stake))).collect();
        let compounds =
            by_index.values().filter_map(|stake| stake.credentials()).any(|of| of.0[0] == COMPOUNDING);
        for (index, stake) in &mut by_index {
            let own = queues.withdrawals.iter().filter_map(|all| all.get(index)).flatten();
            stake.pending_withdrawals = own.map(|one| one.amount).fold(0, u64::saturating_add);
        }
        let consolidations = queues.consolidations.as_ref();
        let consolidations =
            consolidations.map(|all| all.concerning(by_index.keys().copied().collect())).unwrap_or_default();
        // In reverse, since a target may be a later source.
        let mut reached = BTreeMap::<u64, Vec<u64>>::new();
        for PendingConsolidation { source_index, target_index } in consolidations.into_iter().rev() {
            by_index.entry(source_index).and_modify(|stake| stake.consolidating_into = Some(target_index));
            let mut targets = reached.get(&target_index).cloned().unwrap_or_default();
            targets.extend(by_index.contains_key(&target_index).then_some(target_index));
            reached.extend((!targets.is_empty()).then_some((source_index, targets)));
        }
        for source in self.nodes.balances(&reached.keys().collect::<Vec<_>>()).await? {
            for target in reached.get(&source.validator.index.get()).into_iter().flatten() {
                let add = |stake: &mut &mut Stake| {
                    stake.consolidating_in = stake.consolidating_in.saturating_add(source.effective);
                };
                by_index.entry(*target).and_modify(add);
            }
        }
        // The other two queues matter only for compounding validators.
        let others =
            queues.consolidations.as_ref().err().or(queues.withdrawals.as_ref().err()).filter(|_| compounds);
        let unread = queues.deposits.as_ref().err().or(others).cloned();
        Ok((keys.iter().filter_map(|key| stakes.get(key).cloned()).collect(), unread))
    }

    /// Returns the stake of each key, in the same order, ignoring the pending queues.
    ///
    /// # Errors
    /// [`BeaconFailure`]
    pub async fn held_stakes(&self, keys: &[PublicKeyBytes]) -> Result<Vec<Stake>, BeaconFailure> {
        self.spec().await?;
        let balances = self.nodes.balances(keys).await?;
        let held: BTreeMap<_, _> = balances.iter().map(|one| (one.validator.public_key, one)).collect();
        let stake = |key: &PublicKeyBytes| Stake {
            validator: held.get(key).copied().map(to_staked_validator),
            ..Stake::none(*key)
        };
        Ok(keys.iter().map(stake).collect())
    }

    /// Returns a validator's withdrawal credentials, without reading the queues.
    pub(crate) async fn credentials_of(
        &self,
        key: PublicKeyBytes,
    ) -> Result<Option<types::Root>, BeaconFailure> {
        Ok(self.nodes.balances(&[key]).await?.first().map(|balance| balance.withdrawal_credentials))
    }

    /// The last reported head slot.
    pub(crate) fn head_slot(&self) -> Slot {
        self.nodes.status().nodes.first().and_then(|node| node.head_slot).unwrap_or_default()
    }

    /// The head's time, in Unix seconds.
    pub(crate) async fn head_time(&self) -> Result<u64, BeaconFailure> {
        let spec = self.spec().await?;
        let head = self.head_slot();
        Ok(spec.genesis.genesis_time.saturating_add(head.get().saturating_mul(spec.seconds_per_slot)))
    }

    /// Waits until the beacon head has processed the execution block with this timestamp, then clears the
    /// queue cache.
    pub(crate) async fn catch_up(
        &self,
        unix_seconds: u64,
        network: &NetworkRules,
    ) -> Result<(), BeaconFailure> {
        let spec = self.spec().await?;
        let slot = unix_seconds.saturating_sub(spec.genesis.genesis_time) / spec.seconds_per_slot.max(1);
        // From Gloas, the next block applies a payload's requests.
        let is_later = spec.fork_at(self.epoch(network)) >= types::BeaconFork::Gloas;
        let needed = Slot(slot.min(self.slot().get()).saturating_add(is_later.into()));
        let until =
            Instant::now() + Duration::from_secs(spec.seconds_per_slot.saturating_mul(CATCH_UP_SLOTS));
        while self.nodes.status().nodes.first().and_then(|node| node.head_slot) < Some(needed) {
            if Instant::now() >= until {
                return Err(BeaconFailure::new(format!(
                    "its head is behind the execution client: no block at slot {needed} or later"
                )));
            }
            sleep(Duration::from_millis(100)).await;
        }
        *self.queues.lock().await = None;
        Ok(())
    }

    async fn queues(&self) -> Arc<Queues> {
        let mut latest = self.queues.lock().await;
        let began = Instant::now();
        if let Some(queues) =
            latest.as_ref().filter(|(until, _)| began < *until).and_then(|(_, queues)| queues.upgrade())
        {
            return queues;
        }
        let deposits = self.nodes.pending_deposits().await;
        let consolidations = self.nodes.pending_consolidations().await;
        let withdrawals = self.nodes.pending_withdrawals().await;
        let queues = Arc::new(Queues {
            deposits: deposits.map(|all| grouped(all, |one| one.pubkey)).map_err(Into::into),
            consolidations: consolidations.map(|all| Consolidations::of(&all)).map_err(Into::into),
            withdrawals: withdrawals.map(|all| grouped(all, |one| one.validator_index)).map_err(Into::into),
        });
        let (until, kept) = (Instant::now() + began.elapsed() * CACHE_TIME_FACTOR, Arc::clone(&queues));
        *latest = Some((until, Arc::downgrade(&queues)));
        // Free the memory when the cache expires, not only at the next request.
        tokio::spawn(async move {
            sleep_until(until).await;
            drop(kept);
        });
        queues
    }

    /// Returns these validators' liveness in the previous and the current epoch; `None` if none of them is
    /// active.
    pub(crate) async fn recent_liveness(
        &self,
        keys: &[PublicKeyBytes],
        slot: Slot,
        network: &NetworkRules,
    ) -> Result<Option<[Liveness; 2]>, BeaconFailure> {
        let epoch = network.epoch_of(slot);
        let previous = Epoch(epoch.get().saturating_sub(1));
        let Some(sample) = self.sample(keys, previous, epoch).await? else { return Ok(None) };
        let previous = sample.tally(self.nodes.liveness_of_sample(previous, &sample.asked).await?)?;
        let current = match self.nodes.liveness_of_sample(epoch, &sample.asked).await {
            // Prysm rejects an epoch before its first block.
            Err(_) if slot < network.first_slot(epoch).saturating_add(EARLY_SLOTS) => Liveness::default(),
            answers => sample.tally(answers?)?,
        };
        Ok(Some([previous, current]))
    }

    /// Returns liveness two epochs before `now`, from the attestations in blocks. `None` if the beacon node
    /// cannot tell.
    pub(crate) async fn older_liveness(&self, keys: &[PublicKeyBytes], now: Epoch) -> Option<Liveness> {
        let epoch = Epoch(now.get().checked_sub(2)?);
        let sample = self.sample(keys, epoch, now).await.ok()??;
        sample.tally(self.nodes.attested(epoch, &sample.asked).await.ok()?).ok()
    }

    /// Returns liveness in `epoch`: from the liveness API if recent, else from blocks. `None` if no validator
    /// was active.
    pub(crate) async fn liveness_in(
        &self,
        keys: &[PublicKeyBytes],
        epoch: Epoch,
        now: Epoch,
    ) -> Result<Option<Liveness>, BeaconFailure> {
        let Some(sample) = self.sample(keys, epoch, epoch).await? else { return Ok(None) };
        let answers = if epoch.next() >= now {
            self.nodes.liveness_of_sample(epoch, &sample.asked).await?
        } else {
            self.nodes.attested(epoch, &sample.asked).await?
        };
        sample.tally(answers).map(Some)
    }

    /// Returns what these validators did lately. Those without duties are left out, and so are those that
    /// the beacon node cannot tell of, for the reason that is returned too.
    ///
    /// A sighting always counts. Silence counts if the beacon node saw most other validators; otherwise the
    /// blocks tell, of an epoch earlier.
    pub(crate) async fn attendance(
        &self,
        keys: &[PublicKeyBytes],
        network: &NetworkRules,
    ) -> Result<(BTreeMap<PublicKeyBytes, Attendance>, Option<BeaconFailure>), BeaconFailure> {
        self.spec().await?;
        let mut active = self.nodes.validators(keys).await?;
        let now = self.epoch(network);
        let previous = Epoch(now.get().saturating_sub(1));
        active.retain(|one| one.attests_in(now) && now < one.exit_epoch);
        let mut found = BTreeMap::new();
        let Some(sample) = self.beside_others(&active, previous).await? else { return Ok((found, None)) };
        let lately = self.liveness_of(&sample, previous).await;
        // Prysm rejects an epoch before its first block.
        let current = self.liveness_of(&sample, now).await;
        for (epoch, liveness) in [(previous, &lately), (now, &current)] {
            let live = liveness.iter().flat_map(|liveness| &liveness.live);
            found.extend(live.map(|key| (*key, Attendance::Attested(epoch))));
        }
        active.retain(|one| !found.contains_key(&one.public_key));
        if lately.as_ref().is_ok_and(|lately| lately.seen >= LEAST_SEEN) {
            let missed = |activation| Attendance::Missed { epoch: previous, activation };
            found.extend(active.iter().map(|one| (one.public_key, missed(one.activation_epoch))));
            return Ok((found, None));
        }
        match (self.attendance_in_blocks(&active, now).await, lately) {
            (Ok(older), _) => found.extend(older),
            (Err(rewards), Ok(_)) => {
                let why = format!("it sees few validators attest, and tells no rewards ({})", rewards.why);
                return Ok((found, Some(BeaconFailure { why, ..rewards })));
            }
            (Err(_), Err(liveness)) => return Err(liveness),
        }
        Ok((found, None))
    }

    async fn liveness_of(&self, sample: &Sample, epoch: Epoch) -> Result<Liveness, BeaconFailure> {
        sample.tally(self.nodes.liveness_of_sample(epoch, &sample.asked).await?)
    }

    /// Attendance two epochs before `now`.
    async fn attendance_in_blocks(
        &self,
        validators: &[Validator],
        now: Epoch,
    ) -> Result<Vec<(PublicKeyBytes, Attendance)>, BeaconFailure> {
        let Some(epoch) = now.get().checked_sub(2).map(Epoch) else { return Ok(Vec::new()) };
        // One that was not active has no penalty, and so would seem to have attested.
        let on_duty = validators.iter().filter(|one| one.activation_epoch <= epoch);
        let on_duty: BTreeMap<_, _> = on_duty.map(|one| (one.index, one)).collect();
        // An empty list asks for every validator of the chain.
        if on_duty.is_empty() {
            return Ok(Vec::new());
        }
        let answers = self.nodes.attested(epoch, &Vec::from_iter(on_duty.keys().copied())).await?;
        let attendance = |(index, has_attested): (ValidatorIndex, bool)| {
            let one = on_duty.get(&index)?;
            let missed = Attendance::Missed { epoch, activation: one.activation_epoch };
            Some((one.public_key, if has_attested { Attendance::Attested(epoch) } else { missed }))
        };
        Ok(answers.into_iter().filter_map(attendance).collect())
    }

    /// Returns the keys that were not activated before epoch `now`.
    pub(crate) async fn not_yet_active(
        &self,
        keys: &[PublicKeyBytes],
        now: Epoch,
    ) -> Result<Vec<PublicKeyBytes>, BeaconFailure> {
        let known = self.nodes.validators(keys).await?.into_iter();
        let begun: BTreeSet<_> =
            known.filter(|one| one.activation_epoch < now).map(|one| one.public_key).collect();
        Ok(keys.iter().filter(|key| !begun.contains(key)).copied().collect())
    }

    /// The latest justified epoch.
    pub(crate) async fn justified(&self) -> Result<Epoch, BeaconFailure> {
        Ok(self.nodes.finality().await?.current_justified.epoch)
    }

    /// The latest finalized epoch.
    pub(crate) async fn finalized(&self) -> Result<Epoch, BeaconFailure> {
        Ok(self.nodes.finality().await?.finalized.epoch)
    }

    /// Selects the validators that are active within these epochs (`None` if none is), plus others to compare
    /// with.
    async fn sample(
        &self,
        keys: &[PublicKeyBytes],
        first: Epoch,
        last: Epoch,
    ) -> Result<Option<Sample>, BeaconFailure> {
        self.spec().await?;
        let mut own = self.nodes.validators(keys).await?;
        own.retain(|one| one.activation_epoch <= last && first < one.exit_epoch);
        self.beside_others(&own, first).await
    }

    /// These validators (`None` if there is none), plus others that attest in `epoch`.
    async fn beside_others(&self, own: &[Validator], epoch: Epoch) -> Result<Option<Sample>, BeaconFailure> {
        let own: BTreeMap<_, _> = own.iter().map(|one| (one.index, one.public_key)).collect();
        let Some(highest) = own.keys().last() else { return Ok(None) };
        let spread: BTreeSet<_> =
            (0..SAMPLE_SIZE).flat_map(|n| [n, highest.get() / SAMPLE_SIZE * n]).collect();
        let others = self.nodes.balances(&Vec::from_iter(spread)).await?.into_iter().map(|one| one.validator);
        let others = others.filter(|one| one.attests_in(epoch) && !own.contains_key(&one.index));
        let asked = own.keys().copied().chain(others.map(|one| one.index)).collect();
        Ok(Some(Sample { own, asked }))
    }

    /// Waits until a slot's attestations and aggregates have spread, and returns that slot.
    pub(crate) async fn wait_until_late_in_slot(&self, spec: &BeaconSpec) -> Slot {
        let length = spec.seconds_per_slot.saturating_mul(1_000).max(1);
        let now = common::time::unix_millis().saturating_sub(spec.genesis.genesis_time.saturating_mul(1_000));
        let late = whole_millis(Timetable::new(Duration::from_millis(length)).idle_from());
        let slot = now / length + u64::from(now % length >= late);
        sleep(Duration::from_millis(slot * length + late - now)).await;
        Slot(slot)
    }
}

fn to_staked_validator(
    Balance { validator, withdrawal_credentials, effective, actual }: &Balance,
) -> StakedValidator {
    StakedValidator {
        index: validator.index.get(),
        status: validator.status.into(),
        withdrawal_credentials: *withdrawal_credentials,
        effective_balance: *effective,
        balance: *actual,
        activation_epoch: validator.activation_epoch.get(),
        exit_epoch: validator.exit_epoch.get(),
    }
}

/// Adds a queued deposit to `stake`. Anyone can deposit for any key; the chain verifies only the deposit that
/// creates the validator.
fn add_pending_deposit(stake: &mut Stake, deposit: &PendingDeposit, fork: ForkVersion) {
    let &PendingDeposit { pubkey, withdrawal_credentials, amount, signature } = deposit;
    let is_signed =
        |signature| deposit_data::is_signed(&pubkey, withdrawal_credentials, amount, &signature, fork);
    if stake.credentials().is_some() || signature.is_none_or(is_signed) {
        stake.pending_deposits.push(QueuedDeposit { withdrawal_credentials, amount });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consolidations_are_followed_through_other_validators_and_keep_their_order() {
        let queue = [(1, 2), (8, 9), (2, 3), (3, 4), (4, 5), (2, 1)]
            .map(|(source_index, target_index)| PendingConsolidation { source_index, target_index });
        assert_eq!(Consolidations::of(&queue).concerning(vec![3]), [0, 2, 3, 5].map(|place| queue[place]));
    }
}
