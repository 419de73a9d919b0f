//! The account of one epoch: what the chain paid, joined with what the ledger says of the rest.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::{Amounts, BlockRewards, Sums};
use journal::{BlockRecord, DutyRecord, DutyRole};
use registry::ValidatorRow;
use serde::{Deserialize, Serialize};
use types::{Address, Root, Slot, ValidatorIndex};

use crate::rewards::causes::Cause;
use crate::rewards::inquiry::Findings;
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
    pub(super) fn take(&mut self, records: &[DutyRecord], is_of_epoch: bool) {
        for record in records {
            let (index, slot) = (record.validator_index, record.slot);
            if record.role == DutyRole::SyncCommittee {
                self.sync.insert((index, slot.next()), Cause::of(record));
            } else if is_of_epoch && record.role == DutyRole::Proposer {
                let block = record.block.as_deref().cloned().unwrap_or_default();
                self.proposals.insert((slot, index), (Cause::of(record), block));
            // After a reorganisation a validator may have two; the one that a block holds counts.
            } else if is_of_epoch
                && record.role == DutyRole::Attester
                && (record.included.is_some() || !self.votes.contains_key(&index))
            {
                self.votes.insert(index, Cause::of(record));
            }
        }
    }

    pub(super) fn proposers(&self) -> BTreeMap<Slot, ValidatorIndex> {
        self.proposals.keys().copied().collect()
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
pub(super) struct Row(pub u64, Option<Packed>);

/// Attestations, sync committee, blocks, ideal; and the losses.
type Packed = ([i64; 4], BTreeMap<String, i64>, BTreeMap<u64, i64>);

impl Row {
    pub(super) fn sums(self) -> Sums {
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
            let pack = |it: Amounts| {
                (
                    [it.attestations, it.sync_committee, it.blocks, it.ideal],
                    it.lost_by_cause,
                    it.lost_by_operator,
                )
            };
            rows.push(Row(index.get(), gwei.map(pack)));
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
    let proposed = findings.blocks.proposed.iter().filter(|(header, _)| header.proposer == index).map(
        |(header, reward)| {
            let block = ledger.proposals.get(&(header.slot, index)).map(|(_, block)| block);
            let block = block.filter(|block| block.root == Some(header.root));
            BlockRewards {
                reward_gwei: Some(*reward),
                value_wei: block.and_then(|block| block.value_wei),
                origin: block.and_then(|block| block.origin),
                fee_recipient: block.and_then(recipient),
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
        note(
            &mut gwei,
            earned,
            ideal,
            ledger.proposals.get(&(Slot(block.slot), index)).map(|(cause, _)| cause),
        );
    }
    Some(gwei)
}

/// Adds one duty. Its operators share the loss evenly, to the last gwei.
fn note(gwei: &mut Amounts, earned: i64, ideal: i64, cause: Option<&Cause>) {
    gwei.earned += earned;
    gwei.ideal += ideal;
    let mut lost = ideal - earned;
    if lost == 0 {
        return;
    }
    let Cause { name, operators } = cause.cloned().unwrap_or_else(Cause::without_record);
    *gwei.lost_by_cause.entry(name).or_default() += lost;
    let sharing = (1..).zip(operators).collect::<Vec<(i64, _)>>();
    for (left, operator) in sharing.into_iter().rev() {
        let share = lost / left;
        *gwei.lost_by_operator.entry(operator.get()).or_default() += share;
        lost -= share;
    }
}
