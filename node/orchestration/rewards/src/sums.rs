//! The response of `GET /v1/rewards`. All of it adds up over epochs, so a long range can be requested in
//! parts.

use std::collections::BTreeMap;

use journal::{Origin, PayloadLoss, Wei};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::Epoch;

/// `GET /v1/rewards`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Rewards {
    /// Totals over all epochs with a record.
    pub total: Sums,
    /// The epochs in this response, oldest first; empty with `by_day`.
    pub epochs: Vec<EpochRewards>,
    /// By owner and operators.
    pub clusters: Vec<ClusterRewards>,
    /// By index; empty without `each_validator`.
    pub validators: Vec<ValidatorRewards>,
    /// The blocks that were proposed or missed, by slot.
    pub blocks: Vec<BlockRewards>,
    /// The days in this response, oldest first; empty without `by_day`.
    pub days: Vec<DayRewards>,
    /// When the first epoch of this response began, in Unix seconds.
    pub time: Option<u64>,
    /// When the last epoch of this response ended, in Unix seconds.
    pub end_time: Option<u64>,
    /// If this response is partial: the `to_epoch` with which to request the rest.
    pub rest_to_epoch: Option<u64>,
    /// The fields of every `gwei` in this response that are estimates. The others are what the chain paid.
    pub estimates: EstimatedFields,
}

/// The names of the amounts that are estimates.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct EstimatedFields(Vec<String>);

impl Default for EstimatedFields {
    fn default() -> Self {
        let losses = ["ideal", "lost_by_cause", "lost_by_operator"];
        let payloads = ["missed_payloads_by_cause", "missed_payloads_by_operator"];
        Self(losses.into_iter().chain(payloads).map(str::to_owned).collect())
    }
}

/// How far a figure can be trusted: `known` agrees with the change of a balance, `unchecked` was reported but
/// not compared with one, and `unknown` is missing or contradicted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// It agrees with the change of a balance.
    Known,
    /// It was reported, but there was no balance to compare it with.
    #[default]
    Unchecked,
    /// It is missing or contradicted, and in no sum.
    Unknown,
}

types::named_enum! {
    /// What a validator is paid for.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum Part {
        /// Attestation rewards.
        Attestations => "attestations",
        /// Sync committee rewards.
        SyncCommittee => "sync_committee",
        /// Block proposal rewards.
        Blocks => "blocks",
        /// What blocks paid the fee recipient.
        Payments => "payments",
    }
}

/// Validators by the state of one part, each counted once per epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Tally {
    /// In the sum, and checked against a balance.
    pub known: u64,
    /// In the sum, but not checked.
    pub unchecked: u64,
    /// Not in the sum.
    pub unknown: u64,
}

/// How complete each part of a sum is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Parts {
    /// Of `gwei.attestations`.
    pub attestations: Tally,
    /// Of `gwei.sync_committee`.
    pub sync_committee: Tally,
    /// Of `gwei.blocks`.
    pub blocks: Tally,
    /// Of `received_wei`.
    pub payments: Tally,
}

/// The rewards of some validators in some epochs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Sums {
    /// Validators whose rewards and payments are all included and checked, each counted once per epoch:
    /// those of `checked` whose payments are known too.
    pub known: u64,
    /// Validators of which `gwei` lacks a part or all, because the beacon nodes' data was incomplete or
    /// contradictory.
    pub unknown: u64,
    /// The amounts; null if none is known. A part counts as 0 where `parts` says that it is unknown.
    pub gwei: Option<Amounts>,
    /// Validators wholly included in `gwei`, and checked against their balances.
    pub checked: u64,
    /// Validators wholly included in `gwei`, but not checked against their balances.
    pub unchecked: u64,
    /// Fees and MEV that arrived at the owners' fee recipients; null if none is known. Not included in
    /// `gwei`, and incomplete if `parts.payments` has unknown ones.
    pub received_wei: Option<Wei>,
    /// How complete each part is.
    pub parts: Parts,
}

/// Amounts in gwei. Except for missed payloads, these are consensus layer amounts and exclude fees and MEV
/// paid to fee recipients.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Amounts {
    /// Rewards minus penalties: the sum of `attestations`, `sync_committee` and `blocks`.
    pub earned: i64,
    /// Attestation rewards, minus inactivity penalties.
    pub attestations: i64,
    /// Sync committee rewards.
    pub sync_committee: i64,
    /// Block proposal rewards.
    pub blocks: i64,
    /// An estimate of the rewards with perfect performance.
    pub ideal: i64,
    /// An estimate of lost rewards (`ideal` minus `earned`), by failure reason, warning, or another cause
    /// such as `no_record`.
    pub lost_by_cause: BTreeMap<String, i64>,
    /// Lost rewards attributed to operators.
    pub lost_by_operator: BTreeMap<u64, i64>,
    /// The value of payloads that are not on the chain, with or without their blocks, by cause; not included
    /// in lost rewards.
    pub missed_payloads_by_cause: BTreeMap<String, Payloads>,
    /// The value of such payloads that is attributed to operators.
    pub missed_payloads_by_operator: BTreeMap<u64, Payloads>,
}

/// The payload value of missed blocks, based on the blocks that this node's beacon nodes offered.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Payloads {
    /// The total of the known values; null if no value is known.
    pub gwei: Option<i64>,
    /// Missed blocks whose value is not known.
    pub unknown: u64,
}

impl Payloads {
    /// Value of a block.
    #[must_use]
    pub fn of_one(gwei: Option<i64>) -> Self {
        Self { gwei, unknown: gwei.is_none().into() }
    }

    /// Adds `more`.
    pub fn add(&mut self, more: Self) {
        self.gwei = [self.gwei, more.gwei].into_iter().flatten().reduce(i64::saturating_add);
        self.unknown = self.unknown.saturating_add(more.unknown);
    }

    /// The sum in gwei; 0 if no block was missed, `None` if no missed block has a known value.
    #[must_use]
    pub fn amount(self) -> Option<i64> {
        self.gwei.or((self.unknown == 0).then_some(0))
    }
}

/// One epoch.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EpochRewards {
    /// The epoch number.
    pub epoch: u64,
    /// The epoch's start time, in Unix seconds.
    pub time: u64,
    /// Whether `sums` can be booked: the epoch is finalized, and every reward and payment is included and
    /// checked.
    pub is_final: bool,
    /// Whether the blocks that the rewards depend on are finalized; until then a reorg may change the
    /// rewards. A missing payment may be added even later.
    pub is_finalized: bool,
    /// The epoch's rewards; null if unknown.
    pub sums: Option<Sums>,
    /// Why the rewards are unknown.
    pub unknown_because: Option<String>,
    /// Whether the node has yet to ask for the epoch: it has read neither this one nor a later one, and no
    /// attempt has failed.
    pub is_pending: bool,
    /// Why parts of `sums` are unknown.
    pub unknown_parts: Vec<UnknownPart>,
    /// If this row stands for more than 256 consecutive epochs without a record: the last of them.
    pub last_epoch: Option<u64>,
}

/// Why a part is unknown for some validators.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnknownPart {
    /// The part.
    pub part: Part,
    /// The reason, with the name of the client.
    pub why: String,
}

/// The epochs that began on one day in UTC, as far as they are in the requested range.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DayRewards {
    /// The day, as `YYYY-MM-DD`.
    pub day: String,
    /// The start time of `first_epoch`, in Unix seconds.
    pub time: u64,
    /// The first epoch.
    pub first_epoch: u64,
    /// The last epoch.
    pub last_epoch: u64,
    /// Epochs that are not in `sums`, because they have no record.
    pub unknown_epochs: u64,
    /// Epochs in `sums` that were not finalized.
    pub open_epochs: u64,
    /// The day's rewards; null if no epoch has a record.
    pub sums: Option<Sums>,
}

/// One owner's validators with one committee.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClusterRewards {
    /// The owner, 0x-hex.
    pub owner: String,
    /// The operators.
    pub operators: Vec<u64>,
    /// The cluster's rewards.
    pub sums: Sums,
    /// The cluster was on a contract that the network has left since, and other operators have its ids now.
    /// No other row attributes its losses to an operator. Left out if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub retired_contract: bool,
}

/// One validator.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ValidatorRewards {
    /// The validator index.
    pub index: u64,
    /// The validator's rewards.
    pub sums: Sums,
}

/// One block that a validator proposed or missed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BlockRewards {
    /// The block's slot.
    pub slot: u64,
    /// The proposer.
    pub validator_index: u64,
    /// Why the block was missed; null if it is in the chain.
    pub missed_because: Option<String>,
    /// The consensus layer reward in gwei; for a missed block, an estimate or null.
    pub reward_gwei: Option<i64>,
    /// The payload value as offered, which is in no sum; null if unknown. For a builder's bid, the amount
    /// that the protocol pays. For a missed block, the offered value, including promised payments.
    pub value_wei: Option<Wei>,
    /// Additional payment promised by a builder's bid; not verified as paid. Null for a missed block, or if
    /// the bid is unknown.
    pub promised_wei: Option<Wei>,
    /// Who built the payload; null if unknown.
    pub origin: Option<Origin>,
    /// The block's fee recipient, 0x-hex; null if unknown.
    pub fee_recipient: Option<String>,
    /// The slot's start time, in Unix seconds.
    #[serde(default)]
    pub time: u64,
    /// The state of `reward_gwei`; `unchecked` or `unknown` for the estimate of a missed block.
    #[serde(default)]
    pub reward_state: State,
    /// What arrived at the owner's fee recipient for this block; null if unknown.
    #[serde(default)]
    pub received_wei: Option<Wei>,
    /// The state of `received_wei`.
    #[serde(default)]
    pub received_state: State,
    /// The owner's fee recipient at which `received_wei` arrived, 0x-hex; null if unknown.
    #[serde(default)]
    pub paid_to: Option<String>,
    /// Why the chain has the block without its payload. Absent for any other block.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub payload_loss: Option<PayloadLoss>,
    /// An estimate of what that cost: the fees of a self-built payload, or what a builder only promised.
    /// Absent if it is unknown, or without `payload_loss`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missed_payload_wei: Option<Wei>,
}

impl State {
    /// JSON name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Known => "known",
            Self::Unchecked => "unchecked",
            Self::Unknown => "unknown",
        }
    }
}

impl Tally {
    pub(crate) fn of_one(state: State) -> Self {
        let [known, unchecked, unknown] =
            [State::Known, State::Unchecked, State::Unknown].map(|one| u64::from(one == state));
        Self { known, unchecked, unknown }
    }

    /// The worst state of any validator.
    #[must_use]
    pub const fn state(self) -> State {
        match (self.unknown, self.unchecked) {
            (0, 0) => State::Known,
            (0, _) => State::Unchecked,
            _ => State::Unknown,
        }
    }

    const fn add(&mut self, more: Self) {
        self.known = self.known.saturating_add(more.known);
        self.unchecked = self.unchecked.saturating_add(more.unchecked);
        self.unknown = self.unknown.saturating_add(more.unknown);
    }
}

impl Parts {
    /// In the order of [`Part::ALL`].
    pub(crate) const fn of([attestations, sync_committee, blocks, payments]: [Tally; 4]) -> Self {
        Self { attestations, sync_committee, blocks, payments }
    }

    /// One part's tally.
    #[must_use]
    pub const fn get(&self, part: Part) -> Tally {
        match part {
            Part::Attestations => self.attestations,
            Part::SyncCommittee => self.sync_committee,
            Part::Blocks => self.blocks,
            Part::Payments => self.payments,
        }
    }
}

impl EpochRewards {
    /// How many epochs the row stands for.
    #[must_use]
    pub fn epochs(&self) -> u64 {
        self.last_epoch.map_or(0, |last| last.saturating_sub(self.epoch)).saturating_add(1)
    }
}

impl DayRewards {
    /// How many epochs the row stands for.
    #[must_use]
    pub const fn epochs(&self) -> u64 {
        self.last_epoch.saturating_sub(self.first_epoch).saturating_add(1)
    }

    /// Adds later epochs.
    pub(crate) fn add(&mut self, more: &Self) {
        self.last_epoch = more.last_epoch;
        self.unknown_epochs = self.unknown_epochs.saturating_add(more.unknown_epochs);
        self.open_epochs = self.open_epochs.saturating_add(more.open_epochs);
        if let Some(more) = &more.sums {
            self.sums.get_or_insert_default().add(more);
        }
    }
}

fn add_to<K: Ord + Clone>(sums: &mut BTreeMap<K, i64>, more: &BTreeMap<K, i64>) {
    for (key, gwei) in more {
        let sum = sums.entry(key.clone()).or_default();
        *sum = sum.saturating_add(*gwei);
    }
}

impl Amounts {
    /// Gwei lost against the ideal.
    #[must_use]
    pub const fn lost(&self) -> i64 {
        self.ideal.saturating_sub(self.earned)
    }

    /// The missed payloads of all causes.
    #[must_use]
    pub fn missed_payloads(&self) -> Payloads {
        let mut all = Payloads::default();
        self.missed_payloads_by_cause.values().for_each(|one| all.add(*one));
        all
    }

    /// Adds `more`.
    pub fn add(&mut self, more: &Self) {
        self.earned = self.earned.saturating_add(more.earned);
        self.attestations = self.attestations.saturating_add(more.attestations);
        self.sync_committee = self.sync_committee.saturating_add(more.sync_committee);
        self.blocks = self.blocks.saturating_add(more.blocks);
        self.ideal = self.ideal.saturating_add(more.ideal);
        add_to(&mut self.lost_by_cause, &more.lost_by_cause);
        add_to(&mut self.lost_by_operator, &more.lost_by_operator);
        for (cause, payloads) in &more.missed_payloads_by_cause {
            self.missed_payloads_by_cause.entry(cause.clone()).or_default().add(*payloads);
        }
        for (operator, payloads) in &more.missed_payloads_by_operator {
            self.missed_payloads_by_operator.entry(*operator).or_default().add(*payloads);
        }
    }
}

impl Sums {
    /// Sums of one validator: all parts known and no block payment, or all unknown if `gwei` is `None`.
    #[must_use]
    pub fn of_one(gwei: Option<Amounts>) -> Self {
        let (state, received) =
            if gwei.is_some() { (State::Known, Some(Wei(0))) } else { (State::Unknown, None) };
        Self::of_states([state; 4], gwei, received)
    }

    /// Counts validators by the worst state of their three consensus layer parts.
    #[must_use]
    pub const fn validators(&self) -> Tally {
        Tally { known: self.checked, unchecked: self.unchecked, unknown: self.unknown }
    }

    /// Builds sums from validator counts. These do not tell whose payments are in doubt, so for several
    /// validators or epochs `known` may be too low.
    pub(crate) fn of_tallies(
        Tally { known: checked, unchecked, unknown }: Tally,
        parts: Parts,
        gwei: Option<Amounts>,
        received_wei: Option<Wei>,
    ) -> Self {
        let doubtful_payments = parts.payments.unchecked.saturating_add(parts.payments.unknown);
        Self {
            known: checked.saturating_sub(doubtful_payments),
            unknown,
            gwei,
            checked,
            unchecked,
            received_wei,
            parts,
        }
    }

    /// Whether there are validators, and none of them is wholly included.
    #[must_use]
    pub const fn has_only_unknown(&self) -> bool {
        self.unknown > 0 && self.checked == 0 && self.unchecked == 0
    }

    /// Wei received by the fee recipients; `None` if the sum is 0 and some payments are unknown.
    #[must_use]
    pub fn received(&self) -> Option<Wei> {
        self.received_wei.filter(|wei| wei.0 > 0 || self.parts.payments.unknown == 0)
    }

    /// Whether a block was missed whose payload has no estimate.
    pub(crate) fn lacks_missed_payloads(&self) -> bool {
        self.gwei.as_ref().is_some_and(|gwei| gwei.missed_payloads().unknown > 0)
    }

    /// The worst state of any part of any validator.
    #[must_use]
    pub fn state(&self) -> State {
        self.validators().state().max(self.parts.payments.state())
    }

    /// Adds `more`.
    pub fn add(&mut self, more: &Self) {
        self.known = self.known.saturating_add(more.known);
        self.unknown = self.unknown.saturating_add(more.unknown);
        self.checked = self.checked.saturating_add(more.checked);
        self.unchecked = self.unchecked.saturating_add(more.unchecked);
        self.parts.attestations.add(more.parts.attestations);
        self.parts.sync_committee.add(more.parts.sync_committee);
        self.parts.blocks.add(more.parts.blocks);
        self.parts.payments.add(more.parts.payments);
        if let Some(Wei(more)) = more.received_wei {
            self.received_wei = Some(Wei(self.received_wei.map_or(0, |wei| wei.0).saturating_add(more)));
        }
        if let Some(more) = &more.gwei {
            self.gwei.get_or_insert_default().add(more);
        }
    }
}

impl Rewards {
    /// The response for an epoch without a record.
    #[must_use]
    pub fn unknown(epoch: Epoch, time: u64, why: String) -> Self {
        let epoch =
            EpochRewards { epoch: epoch.get(), time, unknown_because: Some(why), ..EpochRewards::default() };
        Self { epochs: vec![epoch], ..Self::default() }
    }

    /// Merges responses for different epochs.
    #[must_use]
    pub fn joined(parts: impl IntoIterator<Item = Self>) -> Self {
        let mut all = Joined::default();
        parts.into_iter().for_each(|part| all.add(part));
        all.finish()
    }

    /// Its first and last epoch, if it has any.
    #[must_use]
    pub fn span(&self) -> Option<(u64, u64)> {
        let epochs = self.epochs.first().zip(self.epochs.last());
        let days = self.days.first().zip(self.days.last());
        let epochs = epochs.map(|(first, last)| (first.epoch, last.last_epoch.unwrap_or(last.epoch)));
        epochs.or(days.map(|(first, last)| (first.first_epoch, last.last_epoch)))
    }

    /// How many of its epochs have no record.
    #[must_use]
    pub fn unknown_epochs(&self) -> u64 {
        let epochs = self.epochs.iter().filter(|one| one.sums.is_none()).map(EpochRewards::epochs);
        epochs.chain(self.days.iter().map(|one| one.unknown_epochs)).fold(0, u64::saturating_add)
    }
}

/// Merges responses for different epochs. The cost of adding one does not grow with the earlier ones.
#[derive(Debug, Default)]
pub struct Joined {
    all: Rewards,
    clusters: BTreeMap<(String, Vec<u64>, bool), Sums>,
    validators: BTreeMap<u64, Sums>,
}

impl Joined {
    /// Adds one.
    pub fn add(&mut self, part: Rewards) {
        let all = &mut self.all;
        all.total.add(&part.total);
        all.epochs.extend(part.epochs);
        all.days.extend(part.days);
        all.blocks.extend(part.blocks);
        all.time = all.time.into_iter().chain(part.time).min();
        all.end_time = all.end_time.max(part.end_time);
        for one in part.clusters {
            self.clusters.entry((one.owner, one.operators, one.retired_contract)).or_default().add(&one.sums);
        }
        for one in &part.validators {
            self.validators.entry(one.index).or_default().add(&one.sums);
        }
    }

    /// Merged result.
    #[must_use]
    pub fn finish(self) -> Rewards {
        let Self { mut all, clusters, validators } = self;
        all.epochs.sort_by_key(|one| one.epoch);
        all.days.sort_by_key(|one| one.first_epoch);
        all.blocks.sort_by_key(|one| one.slot);
        let cluster = |((owner, operators, retired_contract), sums)| ClusterRewards {
            owner,
            operators,
            sums,
            retired_contract,
        };
        all.clusters = clusters.into_iter().map(cluster).collect();
        all.validators =
            validators.into_iter().map(|(index, sums)| ValidatorRewards { index, sums }).collect();
        all
    }
}
