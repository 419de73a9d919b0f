//! The account of one epoch: what the chain paid, joined with what the ledger says of the rest.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::{Amounts, BlockRewards, Payloads, Sums};
use beacon::Builder;
use journal::{BlockRecord, DutyRecord, DutyRole, Origin, Wei};
use registry::ValidatorRow;
use serde::{Deserialize, Serialize};
use types::{Address, OperatorId, Root, Slot, SsvFork, ValidatorIndex};

use crate::rewards::causes::Cause;
use crate::rewards::inquiry::{Findings, Proposed};
use crate::tasks::accounting::operator_ids;

const WEI_PER_GWEI: u128 = 1_000_000_000;

/// A validator that this node looks after.
pub(super) struct Subject {
    pub row: Arc<ValidatorRow>,
    /// Whether its attestation was due.
    pub votes: bool,
}

/// What is kept of an epoch's duty records.
#[derive(Default)]
pub(super) struct Ledger {
    votes: BTreeMap<ValidatorIndex, Cause>,
    sync: BTreeMap<(ValidatorIndex, Slot), Cause>,
    proposals: BTreeMap<(Slot, ValidatorIndex), (Cause, BlockRecord)>,
}

impl Ledger {
    /// Takes the records of a slot. Of the one before the epoch only sync messages count: the epoch's first block pays for them.
    pub(super) fn take(&mut self, records: &[DutyRecord], is_of_epoch: bool, fork: SsvFork) {
        for record in records {
            let (index, slot) = (record.validator_index, record.slot);
            if record.role == DutyRole::SyncCommittee {
                self.sync.insert((index, slot.next()), Cause::of(record, fork));
            } else if is_of_epoch && record.role == DutyRole::Proposer {
                let block = record.block.as_deref().cloned().unwrap_or_default();
                self.proposals.insert((slot, index), (Cause::of(record, fork), block));
            // After a reorganisation a validator may have two; the one that a block holds counts.
            } else if is_of_epoch
                && record.role == DutyRole::Attester
                && (record.included.is_some() || !self.votes.contains_key(&index))
            {
                self.votes.insert(index, Cause::of(record, fork));
            }
        }
    }

    /// Takes the duties of a slot that have no record because their shares waited. Records say more, so they are taken first.
    pub(super) fn take_waiting(&mut self, slot: Slot, duties: &[(ValidatorIndex, DutyRole)]) {
        for (index, role) in duties {
            if *role == DutyRole::Proposer {
                self.proposals
                    .entry((slot, *index))
                    .or_insert_with(|| (Cause::waiting(), BlockRecord::default()));
            } else {
                self.votes.entry(*index).or_insert_with(Cause::waiting);
            }
        }
    }

    pub(super) fn proposers(&self) -> impl Iterator<Item = (Slot, Option<ValidatorIndex>)> {
        self.proposals.keys().map(|(slot, index)| (*slot, Some(*index)))
    }
}

/// An epoch by clusters.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Summary {
    /// The last block that it depends on.
    pub closing: Root,
    pub clusters: Vec<Cluster>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Cluster {
    pub owner: Address,
    pub operators: Vec<u64>,
    pub sums: Sums,
    pub blocks: Vec<BlockRewards>,
}

/// A validator's index and amounts, without the names of fields: there may be 130,000 of these in each epoch.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Row(
    pub u64,
    Option<Packed>,
    #[serde(default, skip_serializing_if = "Option::is_none")] Option<Box<MissedPayloads>>,
);

/// Attestations, sync committee, blocks, ideal; and the losses.
type Packed = ([i64; 4], BTreeMap<String, i64>, BTreeMap<u64, i64>);
/// By cause and by operator.
type MissedPayloads = (BTreeMap<String, Payloads>, BTreeMap<u64, Payloads>);

impl Row {
    fn of(index: ValidatorIndex, gwei: Option<Amounts>) -> Self {
        let Some(it) = gwei else { return Self(index.get(), None, None) };
        let amounts = [it.attestations, it.sync_committee, it.blocks, it.ideal];
        let missed = (it.missed_payloads_by_cause, it.missed_payloads_by_operator);
        let missed = (!missed.0.is_empty()).then(|| Box::new(missed));
        Self(index.get(), Some((amounts, it.lost_by_cause, it.lost_by_operator)), missed)
    }

    pub(super) fn sums(self) -> Sums {
        let (missed_payloads_by_cause, missed_payloads_by_operator) = *self.2.unwrap_or_default();
        Sums::of_one(self.1.map(
            |([attestations, sync_committee, blocks, ideal], lost_by_cause, lost_by_operator)| {
                let earned = attestations.saturating_add(sync_committee).saturating_add(blocks);
                Amounts {
                    earned,
                    attestations,
                    sync_committee,
                    blocks,
                    ideal,
                    lost_by_cause,
                    lost_by_operator,
                    missed_payloads_by_cause,
                    missed_payloads_by_operator,
                }
            },
        ))
    }
}

/// An epoch, with the validators of each of its clusters.
pub(super) struct Account {
    pub summary: Summary,
    pub rows: Vec<Vec<Row>>,
}

impl Account {
    pub(super) fn of(
        subjects: &BTreeMap<ValidatorIndex, Subject>,
        findings: &Findings,
        ledger: &Ledger,
    ) -> Self {
        let mut clusters = BTreeMap::<_, (Sums, Vec<_>, Vec<_>)>::new();
        for (index, subject) in subjects {
            let blocks = blocks_of(*index, findings, ledger);
            if !subject.votes && blocks.is_empty() && !findings.blocks.sync.contains_key(index) {
                continue;
            }
            let gwei = amounts(*index, subject, &blocks, findings, ledger);
            let (sums, all_blocks, rows) =
                clusters.entry((subject.row.owner, operator_ids(&subject.row))).or_default();
            sums.add(&Sums::of_one(gwei.clone()));
            all_blocks.extend(blocks);
            rows.push(Row::of(*index, gwei));
        }
        let split =
            |((owner, operators), (sums, blocks, rows))| (Cluster { owner, operators, sums, blocks }, rows);
        let (clusters, rows) = clusters.into_iter().map(split).unzip();
        Self { summary: Summary { closing: findings.closing, clusters }, rows }
    }
}

fn blocks_of(index: ValidatorIndex, findings: &Findings, ledger: &Ledger) -> Vec<BlockRewards> {
    let plain = |slot: Slot| BlockRewards {
        slot: slot.get(),
        validator_index: index.get(),
        ..BlockRewards::default()
    };
    let recipient = |block: &BlockRecord| block.fee_recipient.map(alloy_primitives::hex::encode_prefixed);
    let proposed = findings.blocks.proposed.iter().filter(|one| one.header.proposer == index).map(
        |Proposed { header, reward, has_bid, payment }| {
            let block = ledger.proposals.get(&(header.slot, index)).map(|(_, block)| block);
            let block = block.filter(|block| block.root == Some(header.root));
            let (value, origin) = block.map_or((None, None), |block| (block.value_wei, block.origin));
            let wei = |gwei: u64| Some(Wei(u128::from(gwei) * WEI_PER_GWEI));
            let (value_wei, promised_wei, origin) = match payment.map(|payment| payment.builder) {
                Some(Builder::Bidder { value, promised }) => {
                    (wei(value), wei(promised), Some(Origin::Builder))
                }
                Some(Builder::Own) => (value, wei(0), Some(Origin::Local)),
                // The ledger has a bid's value and promise in one sum.
                None if *has_bid && origin != Some(Origin::Local) => (None, None, origin),
                Some(Builder::Untold) | None => (value, wei(0), origin),
            };
            let named = payment.and_then(|it| it.fee_recipient).map(alloy_primitives::hex::encode_prefixed);
            BlockRewards {
                reward_gwei: Some(*reward),
                value_wei,
                promised_wei,
                origin,
                fee_recipient: named.or(block.and_then(recipient)),
                ..plain(header.slot)
            }
        },
    );
    let missed =
        findings.blocks.missed.iter().filter(|(_, proposer, _)| *proposer == index).map(|(slot, _, near)| {
            let (cause, block) =
                ledger.proposals.get(&(*slot, index)).map(|(cause, block)| (cause, block)).unzip();
            let offer = block.and_then(|block| block.offers.first());
            let offered =
                offer.and_then(|offer| u32::try_from(offer.consensus_value_wei?.0 / WEI_PER_GWEI).ok());
            BlockRewards {
                missed_because: Some(cause.cloned().unwrap_or_else(Cause::without_record).name),
                // Some beacon nodes say 0 for a value that they have not computed.
                reward_gwei: offered.filter(|gwei| *gwei > 0).map(i64::from).or(*near),
                value_wei: block
                    .and_then(|block| block.value_wei)
                    .or(offer.and_then(|offer| offer.value_wei)),
                origin: block.and_then(|block| block.origin).or(offer.map(|offer| offer.origin)),
                fee_recipient: block.and_then(recipient),
                ..plain(*slot)
            }
        });
    proposed.chain(missed).collect()
}

/// `None` unless all of them are known.
fn amounts(
    index: ValidatorIndex,
    subject: &Subject,
    blocks: &[BlockRewards],
    findings: &Findings,
    ledger: &Ledger,
) -> Option<Amounts> {
    let mut gwei = Amounts::default();
    if subject.votes {
        let paid = findings.votes.get(&index)?;
        gwei.attestations = paid.earned;
        note(&mut gwei, paid.earned, paid.ideal, ledger.votes.get(&index));
    }
    if let Some(paid) = findings.blocks.sync.get(&index) {
        // A missed message costs what it would have earned, and that is the same in every block of an epoch.
        let ideal = paid.values().map(|gwei| gwei.abs()).max().unwrap_or(0);
        for (slot, earned) in paid {
            gwei.sync_committee += earned;
            note(&mut gwei, *earned, ideal, ledger.sync.get(&(index, *slot)));
        }
    }
    for block in blocks {
        let ideal = block.reward_gwei?;
        let earned = if block.missed_because.is_none() { ideal } else { 0 };
        gwei.blocks += earned;
        let cause = ledger.proposals.get(&(Slot(block.slot), index)).map(|(cause, _)| cause);
        note(&mut gwei, earned, ideal, cause);
        if block.missed_because.is_some() {
            note_payload(&mut gwei, block.value_wei, cause);
        }
    }
    Some(gwei)
}

/// Adds one duty.
fn note(gwei: &mut Amounts, earned: i64, ideal: i64, cause: Option<&Cause>) {
    gwei.earned += earned;
    gwei.ideal += ideal;
    let lost = ideal - earned;
    if lost == 0 {
        return;
    }
    let Cause { name, operators } = cause.cloned().unwrap_or_else(Cause::without_record);
    *gwei.lost_by_cause.entry(name).or_default() += lost;
    for (operator, share) in shares(lost, operators) {
        *gwei.lost_by_operator.entry(operator).or_default() += share;
    }
}

/// Adds the payload of a missed block.
fn note_payload(gwei: &mut Amounts, value: Option<Wei>, cause: Option<&Cause>) {
    let lost = value.and_then(|wei| i64::try_from(wei.0 / WEI_PER_GWEI).ok());
    let Cause { name, operators } = cause.cloned().unwrap_or_else(Cause::without_record);
    gwei.missed_payloads_by_cause.entry(name).or_default().add(Payloads::of_one(lost));
    for (operator, share) in shares(lost.unwrap_or(0), operators) {
        let share = Payloads::of_one(lost.and(Some(share)));
        gwei.missed_payloads_by_operator.entry(operator).or_default().add(share);
    }
}

/// Operators share a loss evenly, to the last gwei.
fn shares(mut lost: i64, operators: Vec<OperatorId>) -> impl Iterator<Item = (u64, i64)> {
    let sharing = (1..).zip(operators).collect::<Vec<(i64, _)>>();
    sharing.into_iter().rev().map(move |(left, operator)| {
        let share = lost / left;
        lost -= share;
        (operator.get(), share)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_waiting_share_loses_is_not_put_down_to_a_node_that_was_down() {
        let (mut ledger, mut gwei) = (Ledger::default(), Amounts::default());
        ledger.take_waiting(Slot(9), &[(ValidatorIndex(1), DutyRole::Attester)]);
        for index in [1, 2].map(ValidatorIndex) {
            note(&mut gwei, -3, 4, ledger.votes.get(&index));
        }
        assert_eq!(gwei.lost_by_cause, [("no_record".to_owned(), 7), ("share_waiting".to_owned(), 7)].into());
    }
}
