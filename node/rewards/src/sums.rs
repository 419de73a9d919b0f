//! The answer of `GET /v1/rewards`. Everything in it adds up over epochs, so that a long time can be asked for in parts.

use std::collections::BTreeMap;

use journal::{Origin, Wei};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::Epoch;

/// `GET /v1/rewards`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Rewards {
    /// Totals over all epochs with known rewards.
    pub total: Sums,
    /// The epochs in this response, oldest first.
    pub epochs: Vec<EpochRewards>,
    /// By owner and operators.
    pub clusters: Vec<ClusterRewards>,
    /// By index; empty without `each_validator`.
    pub validators: Vec<ValidatorRewards>,
    /// The blocks that were proposed or missed, by slot.
    pub blocks: Vec<BlockRewards>,
}

/// The rewards of some validators in some epochs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Sums {
    /// Validators included in `gwei`, each counted once per epoch.
    pub known: u64,
    /// Validators excluded from `gwei` because the beacon node's data was incomplete.
    pub unknown: u64,
    /// The amounts; null if none is known.
    pub gwei: Option<Amounts>,
}

/// Amounts in gwei. Except for missed payloads, these are consensus layer amounts and exclude fees and MEV paid to fee recipients.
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
    /// Rewards with perfect performance; an estimate for missed blocks.
    pub ideal: i64,
    /// Lost rewards (`ideal` minus `earned`), by failure reason or warning, or `share_waiting`, `no_record` or `unexplained`.
    pub lost_by_cause: BTreeMap<String, i64>,
    /// Lost rewards attributed to operators.
    pub lost_by_operator: BTreeMap<u64, i64>,
    /// The payload value of missed blocks, by cause; not included in lost rewards.
    pub missed_payloads_by_cause: BTreeMap<String, Payloads>,
    /// The payload value of missed blocks attributed to operators.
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
    /// That of one block.
    #[must_use]
    pub fn of_one(gwei: Option<i64>) -> Self {
        Self { gwei, unknown: gwei.is_none().into() }
    }

    /// Adds others.
    pub fn add(&mut self, more: Self) {
        self.gwei = [self.gwei, more.gwei].into_iter().flatten().reduce(i64::saturating_add);
        self.unknown = self.unknown.saturating_add(more.unknown);
    }

    /// The sum; 0 where no block was missed, and `None` where none that was has a known value.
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
    /// Whether the blocks that the rewards depend on are finalized; until then a reorg may change the rewards.
    pub is_final: bool,
    /// The epoch's rewards; null if unknown.
    pub sums: Option<Sums>,
    /// Why the rewards are unknown.
    pub unknown_because: Option<String>,
    /// Whether the node has yet to ask for the epoch: it has read neither this one nor a later one, and no attempt has failed.
    #[serde(default)]
    pub is_pending: bool,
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
    /// The payload value; null if unknown. For a builder's bid, the amount that the protocol pays. For a missed block, the offered value,
    /// including promised payments.
    pub value_wei: Option<Wei>,
    /// Additional payment promised by a builder's bid; not verified as paid. Null for a missed block, or if the bid is unknown.
    pub promised_wei: Option<Wei>,
    /// Who built the payload; null if unknown.
    pub origin: Option<Origin>,
    /// The block's fee recipient, 0x-hex; null if unknown.
    pub fee_recipient: Option<String>,
}

fn add_to<K: Ord + Clone>(sums: &mut BTreeMap<K, i64>, more: &BTreeMap<K, i64>) {
    for (key, gwei) in more {
        let sum = sums.entry(key.clone()).or_default();
        *sum = sum.saturating_add(*gwei);
    }
}

impl Amounts {
    /// The difference from the ideal.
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

    /// Adds others.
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
    /// Those of one validator in one epoch.
    #[must_use]
    pub fn of_one(gwei: Option<Amounts>) -> Self {
        Self { known: gwei.is_some().into(), unknown: gwei.is_none().into(), gwei }
    }

    /// Adds others.
    pub fn add(&mut self, more: &Self) {
        self.known = self.known.saturating_add(more.known);
        self.unknown = self.unknown.saturating_add(more.unknown);
        if let Some(more) = &more.gwei {
            self.gwei.get_or_insert_default().add(more);
        }
    }
}

impl Rewards {
    /// The answer for an epoch of which nothing is known.
    #[must_use]
    pub fn unknown(epoch: Epoch, time: u64, why: String) -> Self {
        let epoch =
            EpochRewards { epoch: epoch.get(), time, unknown_because: Some(why), ..EpochRewards::default() };
        Self { epochs: vec![epoch], ..Self::default() }
    }

    /// One answer from those for different epochs.
    #[must_use]
    pub fn joined(parts: impl IntoIterator<Item = Self>) -> Self {
        let mut all = Self::default();
        let (mut clusters, mut validators) = (BTreeMap::<_, Sums>::new(), BTreeMap::<_, Sums>::new());
        for part in parts {
            all.total.add(&part.total);
            all.epochs.extend(part.epochs);
            all.blocks.extend(part.blocks);
            for one in part.clusters {
                clusters.entry((one.owner, one.operators)).or_default().add(&one.sums);
            }
            for one in part.validators {
                validators.entry(one.index).or_default().add(&one.sums);
            }
        }
        all.epochs.sort_by_key(|one| one.epoch);
        all.blocks.sort_by_key(|one| one.slot);
        let cluster = |((owner, operators), sums)| ClusterRewards { owner, operators, sums };
        all.clusters = clusters.into_iter().map(cluster).collect();
        all.validators =
            validators.into_iter().map(|(index, sums)| ValidatorRewards { index, sums }).collect();
        all
    }
}
