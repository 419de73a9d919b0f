//! The answer of `GET /v1/rewards`. Everything in it adds up over epochs, so that a long time can be asked for in parts.

use std::collections::BTreeMap;

use journal::{Origin, Wei};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::Epoch;

/// `GET /v1/rewards`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Rewards {
    /// Of all epochs that have sums.
    pub total: Sums,
    /// The epochs of this answer, oldest first.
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
    /// Validators that are in `gwei`, each counted once an epoch.
    pub known: u64,
    /// Those that are not, because the beacon node did not tell all about them.
    pub unknown: u64,
    /// The amounts; null if none is known.
    pub gwei: Option<Amounts>,
}

/// Amounts in gwei. All but the missed payloads are of the beacon chain, and have nothing of what payloads pay to fee recipients.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Amounts {
    /// Rewards less penalties: the sum of the next three.
    pub earned: i64,
    /// For attestations, less inactivity penalties.
    pub attestations: i64,
    /// In the sync committee.
    pub sync_committee: i64,
    /// For blocks.
    pub blocks: i64,
    /// What would have been earned without a fault; for a missed block that is an estimate.
    pub ideal: i64,
    /// The difference, by the ledger's reason or warning, or `no_record` or `unexplained`.
    pub lost_by_cause: BTreeMap<String, i64>,
    /// The part of it that is put down to operators.
    pub lost_by_operator: BTreeMap<u64, i64>,
    /// Beside that loss: what the payloads of missed blocks would have paid, by cause.
    pub missed_payloads_by_cause: BTreeMap<String, Payloads>,
    /// The part of that which is put down to operators.
    pub missed_payloads_by_operator: BTreeMap<u64, Payloads>,
}

/// What the payloads of missed blocks would have paid, by what this node's beacon nodes offered.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Payloads {
    /// Of those whose value is known; null if there is none.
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
    /// Its number.
    pub epoch: u64,
    /// When it began, in seconds since 1970.
    pub time: u64,
    /// Whether the blocks that its rewards depend on are finalized; until then a reorganisation may change them.
    pub is_final: bool,
    /// Its rewards; null if they are not known.
    pub sums: Option<Sums>,
    /// Why they are not.
    pub unknown_because: Option<String>,
}

/// One owner's validators with one committee.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClusterRewards {
    /// The owner, 0x-hex.
    pub owner: String,
    /// The operators.
    pub operators: Vec<u64>,
    /// Their rewards.
    pub sums: Sums,
}

/// One validator.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ValidatorRewards {
    /// Its number on the beacon chain.
    pub index: u64,
    /// Its rewards.
    pub sums: Sums,
}

/// One block that a validator proposed or missed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BlockRewards {
    /// Its slot.
    pub slot: u64,
    /// The proposer.
    pub validator_index: u64,
    /// Why the chain does not have it; null if it does.
    pub missed_because: Option<String>,
    /// The beacon chain's reward in gwei; of a missed block an estimate, or null.
    pub reward_gwei: Option<i64>,
    /// What its payload paid; null where this node cannot know that. Of a builder's bid, what the protocol pays. Of a missed block, what was
    /// offered, promises included.
    pub value_wei: Option<Wei>,
    /// What a builder's bid promised beyond that: nobody has checked that it was paid. Null for a missed block, and where the bid is not known.
    pub promised_wei: Option<Wei>,
    /// Who built the payload; null where this node cannot know that.
    pub origin: Option<Origin>,
    /// The fee recipient that the block names, 0x-hex; null likewise.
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
