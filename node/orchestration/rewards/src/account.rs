//! Builds an epoch's record from what the chain paid and the duty ledger's causes of losses.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use alloy_primitives::hex::encode_prefixed;
use beacon::Builder;
use journal::{BlockRecord, Origin, PayloadLoss, PayloadState, Wei};
use types::{Address, OperatorId, Root, Slot, ValidatorIndex};

use crate::causes::Cause;
use crate::entry::{Entry, EpochRecord, Estimates, Figure};
use crate::findings::{BlockFindings, Findings, ProposedBlock};
use crate::ledger::Ledger;
use crate::payments::{self, Claim, Owed, Payload, Received, WEI_PER_GWEI};
use crate::roster::CountedValidator;
use crate::{BlockRewards, Payloads, State};

const NOT_ASKED: &str = "the execution client has not responded yet";
/// Reason for the unknown figures of a validator the registry found late.
pub(crate) const ROSTER_CHANGED: &str = "validators changed while the registry was behind";

impl EpochRecord {
    /// Block payments stay unknown until [`Self::record_payment`].
    pub(crate) fn of(
        subjects: &BTreeMap<ValidatorIndex, CountedValidator>,
        findings: &Findings,
        ledger: &Ledger,
    ) -> Self {
        let entries =
            subjects.iter().filter_map(|(index, subject)| build_entry(*index, subject, findings, ledger));
        Self { closing: findings.closing, entries: entries.collect(), claims: Vec::new() }
    }

    /// Updates the record to the epoch's actual validators. Added ones get unknown figures.
    pub(crate) fn correct_validators(
        &mut self,
        subjects: &BTreeMap<ValidatorIndex, CountedValidator>,
        ledger: &Ledger,
    ) {
        let mut before: BTreeMap<_, _> = self.entries.drain(..).map(|entry| (entry.index, entry)).collect();
        for (index, subject) in subjects {
            let (owner, operators) = (subject.row.owner, sorted_operators(subject));
            match before.remove(&index.get()) {
                Some(entry) if attested_elsewhere(*index, subject, ledger, entry.attestations.value()) => {}
                Some(entry) => self.entries.push(Entry { owner, operators, ..entry }),
                None if subject.votes && subject.gone_for == 0 => self.entries.push(Entry {
                    index: index.get(),
                    owner,
                    operators,
                    attestations: Figure::Unknown(ROSTER_CHANGED.into()),
                    sync_committee: Figure::Unknown(ROSTER_CHANGED.into()),
                    blocks: Figure::Unknown(ROSTER_CHANGED.into()),
                    received: Figure::Unknown(ROSTER_CHANGED.into()),
                    estimates: Estimates::default(),
                    block_rows: Vec::new(),
                }),
                None => {}
            }
        }
    }

    /// Adds a block whose payment is to be looked up, unless it is known to have paid nothing.
    pub(crate) fn add_claim(&mut self, claim: Claim) {
        if let Some(row) = self.entry_of(&claim).and_then(|entry| row_of(entry, claim.slot))
            && row.received_wei.is_none()
        {
            row.paid_to = claim.owed.accounts.first().map(encode_prefixed);
            self.claims.push(claim);
        }
    }

    /// Records a block's payment, or why the lookup failed.
    pub(crate) fn record_payment(&mut self, root: Root, outcome: &Result<Received, String>) {
        let Some(claim) = self.claims.iter().find(|claim| claim.root == root).cloned() else { return };
        self.claims.retain(|other| other.root != root || outcome.is_err());
        let Some(entry) = self.entry_of(&claim) else { return };
        if let Some((row, Received { wei, account })) = row_of(entry, claim.slot).zip(outcome.as_ref().ok()) {
            (row.received_wei, row.received_state) = (wei.value().map(Wei), wei.state());
            row.paid_to = Some(encode_prefixed(account));
        }
        let unknown = match outcome {
            Err(why) => Figure::Unknown(why.clone()),
            Ok(Received { wei: unknown @ Figure::Unknown(_), .. }) => unknown.clone(),
            // Keep the reason: another block may still need it.
            Ok(_) => entry.received.clone(),
        };
        let of_row = |row: &BlockRewards| match (row.received_wei, row.received_state) {
            (Some(wei), State::Known) => Figure::Known(wei.0),
            (Some(wei), State::Unchecked) => Figure::Unchecked(wei.0),
            (None, _) | (_, State::Unknown) => unknown.clone(),
        };
        entry.received = payments::sum(
            entry.block_rows.iter().filter(|row| row.missed_because.is_none()).map(of_row),
            u128::saturating_add,
        );
    }

    fn entry_of(&mut self, claim: &Claim) -> Option<&mut Entry> {
        self.entries.iter_mut().find(|entry| entry.index == claim.validator.get())
    }
}

fn row_of(entry: &mut Entry, slot: Slot) -> Option<&mut BlockRewards> {
    entry.block_rows.iter_mut().find(|row| row.slot == slot.get())
}

/// Lists the block payments to look up. `owed` returns an owner's valid fee recipients in a slot.
pub(crate) fn claims(
    subjects: &BTreeMap<ValidatorIndex, CountedValidator>,
    blocks: &BlockFindings,
    ledger: &Ledger,
    owed: impl Fn(Address, Slot) -> Owed,
) -> Vec<Claim> {
    let claim = |block: &ProposedBlock| {
        let (slot, validator, record) = (block.header.slot, block.header.proposer, record_of(block, ledger));
        let owner = subjects.get(&validator)?.row.owner;
        let then = record.map(|record| record.owed_to.clone()).unwrap_or_default();
        let is_certain = !then.is_empty();
        let offered = match block.payment.map(|payment| payment.builder) {
            Some(Builder::Bidder { promised, .. }) => Some(wei(promised)),
            None if block.has_bid => None,
            Some(Builder::Own | Builder::Untold) | None => record.and_then(|record| record.value_wei),
        };
        let (owed, payload) =
            (Owed::new(then, is_certain).and(&owed(owner, slot)), block.payment.and_then(Payload::of));
        Some(Claim { slot, validator, root: block.header.root, owner, owed, offered, payload })
    };
    blocks.proposed.iter().filter_map(claim).collect()
}

/// Returns `None` if the validator had no duties, or has moved to other operators.
fn build_entry(
    index: ValidatorIndex,
    subject: &CountedValidator,
    findings: &Findings,
    ledger: &Ledger,
) -> Option<Entry> {
    let (vote, sync) =
        (findings.votes.get(&index).filter(|_| subject.votes), findings.blocks.sync.get(&index));
    let proposed: Vec<_> =
        findings.blocks.proposed.iter().filter(|one| one.header.proposer == index).collect();
    let missed: Vec<_> =
        findings.blocks.missed.iter().filter(|(_, proposer, _)| *proposer == index).collect();
    let is_idle = !subject.votes && sync.is_none() && proposed.is_empty() && missed.is_empty();
    if is_idle
        || attested_elsewhere(index, subject, ledger, vote.and_then(Figure::value).map(|paid| paid.earned))
    {
        return None;
    }
    let mut estimates = Estimates::default();
    let attestations = match vote {
        Some(paid) => amount_figure(paid, |paid| {
            // If no ideal is known, only a penalty is lost.
            let ideal = paid.ideal.unwrap_or(paid.earned.max(0));
            estimates.add_duty(paid.earned, ideal, || ledger.attestation_cause(index, subject));
            paid.earned
        }),
        None if subject.votes => Figure::Unknown("no beacon node was asked for its attestation".into()),
        None => Figure::Known(0),
    };
    let sync_committee = match sync {
        Some(paid) => amount_figure(paid, |paid| {
            for (slot, earned) in &paid.by_slot {
                estimates.add_duty(*earned, paid.ideal, || ledger.sync_cause(*slot, index, subject));
            }
            paid.by_slot.values().sum()
        }),
        None => amount_figure(&findings.blocks.not_in_sync, |_| 0),
    };
    let blocks = payments::sum(
        proposed.iter().map(|one| amount_figure(&one.reward, |gwei| *gwei)),
        i64::saturating_add,
    );
    estimates.ideal += blocks.value().unwrap_or(0);
    let mut block_rows = Vec::new();
    for block in proposed {
        let mut row = proposed_row(block, ledger);
        if let Some(loss) = payload_loss(block, findings, ledger) {
            note_lost_payload(&mut row, loss, ledger.block(block.header.slot, index));
            estimates.add_missed_payload(row.missed_payload_wei, Cause::of_payload(loss));
        }
        block_rows.push(row);
    }
    let is_owed = block_rows.iter().any(|row| row.received_wei.is_none());
    for (slot, _, near) in missed {
        let cause = ledger.proposal_cause(*slot, index, subject);
        let row = missed_row(*slot, index, *near, ledger.block(*slot, index), &cause);
        estimates.add_duty(0, row.reward_gwei.unwrap_or(0), || cause.clone());
        estimates.add_missed_payload(row.value_wei, cause);
        block_rows.push(row);
    }
    let operators = sorted_operators(subject);
    let received = if is_owed { Figure::Unknown(NOT_ASKED.into()) } else { Figure::Known(0) };
    let (index, owner) = (index.get(), subject.row.owner);
    Some(Entry {
        index,
        owner,
        operators,
        attestations,
        sync_committee,
        blocks,
        received,
        estimates,
        block_rows,
    })
}

/// Whether a removed validator attested without this operator, which sees a removal some blocks late and
/// signs until then.
fn attested_elsewhere(
    index: ValidatorIndex,
    subject: &CountedValidator,
    ledger: &Ledger,
    earned: Option<i64>,
) -> bool {
    subject.gone_for > 0 && !ledger.has_served(index) && earned.is_some_and(|gwei| gwei >= 0)
}

fn sorted_operators(subject: &CountedValidator) -> Vec<u64> {
    let mut operators: Vec<_> = subject.row.committee.iter().map(|member| member.operator.get()).collect();
    operators.sort_unstable();
    operators
}

/// Converts a finding to an amount to store, keeping its certainty.
fn amount_figure<T>(found: &Figure<T>, amount: impl FnOnce(&T) -> i64) -> Figure<i64> {
    if let Figure::Contradicted(why) = found {
        return Figure::Unknown(why.clone());
    }
    found.with(found.as_ref().map_or(0, amount))
}

/// Our duty record of exactly this block.
fn record_of<'a>(
    ProposedBlock { header, .. }: &ProposedBlock,
    ledger: &'a Ledger,
) -> Option<&'a BlockRecord> {
    ledger.block(header.slot, header.proposer).filter(|block| block.root == Some(header.root))
}

fn wei(gwei: u64) -> Wei {
    Wei(u128::from(gwei) * WEI_PER_GWEI)
}

fn proposed_row(proposed: &ProposedBlock, ledger: &Ledger) -> BlockRewards {
    let (block, payment) = (record_of(proposed, ledger), proposed.payment);
    let (value, origin) = block.map_or((None, None), |block| (block.value_wei, block.origin));
    let (value_wei, promised_wei, origin) = match payment.map(|payment| payment.builder) {
        Some(Builder::Bidder { value, promised, .. }) => {
            (Some(wei(value)), Some(wei(promised)), Some(Origin::Builder))
        }
        Some(Builder::Own) => (value, Some(Wei(0)), Some(Origin::Local)),
        // The ledger only has the sum of bid and promise.
        None if proposed.has_bid && origin != Some(Origin::Local) => (None, None, origin),
        Some(Builder::Untold) | None => (value, Some(Wei(0)), origin),
    };
    let named = payment.and_then(|it| it.fee_recipient).or(block.and_then(|block| block.fee_recipient));
    BlockRewards {
        slot: proposed.header.slot.get(),
        validator_index: proposed.header.proposer.get(),
        reward_gwei: proposed.reward.value(),
        reward_state: proposed.reward.state(),
        value_wei,
        promised_wei,
        origin,
        fee_recipient: named.map(encode_prefixed),
        received_state: State::Unknown,
        ..BlockRewards::default()
    }
}

/// Why the block's payload is not on the chain, if it is not. The duty's record tells if the beacon nodes do
/// not.
fn payload_loss(block: &ProposedBlock, findings: &Findings, ledger: &Ledger) -> Option<PayloadLoss> {
    let header = &block.header;
    let Some(is_included) = findings.payloads.get(&header.root) else {
        let PayloadState::Lost(loss) = ledger.block(header.slot, header.proposer)?.payload? else {
            return None;
        };
        return Some(loss);
    };
    let is_self_built = block.payment?.builder == Builder::Own;
    let loss =
        if is_self_built { ledger.payload_loss(header.slot, header.proposer) } else { PayloadLoss::WITHHELD };
    (!is_included).then_some(loss)
}

/// A self-built block without its payload pays nothing. A builder's bid is paid from its stake all the same,
/// so only its promise is lost.
fn note_lost_payload(row: &mut BlockRewards, loss: PayloadLoss, block: Option<&BlockRecord>) {
    row.payload_loss = Some(loss);
    if loss == PayloadLoss::WITHHELD {
        row.missed_payload_wei = row.promised_wei;
        return;
    }
    // Only the leader knows its payload's value; the others estimate it by their own.
    row.missed_payload_wei = row.value_wei.or_else(|| block?.offers.first()?.value_wei);
    row.received_wei = Some(Wei(0));
    row.received_state = State::Known;
}

/// `near` is a nearby block's reward.
fn missed_row(
    slot: Slot,
    index: ValidatorIndex,
    near: Option<i64>,
    block: Option<&BlockRecord>,
    cause: &Cause,
) -> BlockRewards {
    let offer = block.and_then(|block| block.offers.first());
    let offered = offer.and_then(|offer| u32::try_from(offer.consensus_value_wei?.0 / WEI_PER_GWEI).ok());
    BlockRewards {
        slot: slot.get(),
        validator_index: index.get(),
        missed_because: Some(cause.name.clone()),
        // Some beacon nodes report 0 for a value they did not compute.
        reward_gwei: offered.filter(|gwei| *gwei > 0).map(i64::from).or(near),
        value_wei: block.and_then(|block| block.value_wei).or(offer.and_then(|offer| offer.value_wei)),
        origin: block.and_then(|block| block.origin).or(offer.map(|offer| offer.origin)),
        fee_recipient: block.and_then(|block| block.fee_recipient).map(encode_prefixed),
        ..BlockRewards::default()
    }
}

impl Estimates {
    fn add_duty(&mut self, earned: i64, ideal: i64, cause: impl FnOnce() -> Cause) {
        self.ideal += ideal;
        let lost = ideal - earned;
        if lost == 0 {
            return;
        }
        let Cause { name, operators } = cause();
        *self.lost_by_cause.entry(name).or_default() += lost;
        for (operator, share) in split_loss(lost, operators) {
            *self.lost_by_operator.entry(operator).or_default() += share;
        }
    }

    /// Adds the value of a payload that is not on the chain.
    fn add_missed_payload(&mut self, value: Option<Wei>, Cause { name, operators }: Cause) {
        let lost = value.and_then(|wei| i64::try_from(wei.0 / WEI_PER_GWEI).ok());
        self.missed_payloads_by_cause.entry(name).or_default().add(Payloads::of_one(lost));
        for (operator, share) in split_loss(lost.unwrap_or(0), operators) {
            let share = Payloads::of_one(lost.and(Some(share)));
            self.missed_payloads_by_operator.entry(operator).or_default().add(share);
        }
    }
}

/// Splits a loss evenly by operator, to the gwei.
fn split_loss(mut lost: i64, operators: Vec<OperatorId>) -> impl Iterator<Item = (u64, i64)> {
    let sharing = (1..).zip(operators).collect::<Vec<(i64, _)>>();
    sharing.into_iter().rev().map(move |(left, operator)| {
        let share = lost / left;
        lost -= share;
        (operator.get(), share)
    })
}
