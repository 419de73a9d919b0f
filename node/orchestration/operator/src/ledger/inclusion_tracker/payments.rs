//! Checks that a canonical block of our validator paid the owner's fee recipient. Only the execution payload
//! shows this, and a builder's payload is hidden until the block is signed.
//!
//! **Bound**: one block per slot, fetched at most [`MAX_ATTEMPTS`] times.

use std::collections::BTreeMap;

use beacon::{Paid, Payout};
use journal::{BlockFault, DutyRecord, DutyRole, Flaw, Origin, Outcome};
use types::{Address, CommitteeId, Root, Round, RunnerRole, Slot, ValidatorIndex};

use super::{BlockSource, InclusionTracker};
use crate::ledger::inclusion::Block;
use crate::ledger::scope::DutyScope;

/// Maximum number of attempts to check that a block paid its fee recipient: one when the block is seen, then
/// one per slot.
pub(super) const MAX_ATTEMPTS: u64 = 8;

/// A block proposed by one of our validators, whose payment to the fee recipient has not been checked yet.
#[derive(Debug, Clone, Copy)]
pub(super) struct UncheckedPayment {
    root: Root,
    proposer: ValidatorIndex,
    committee: CommitteeId,
    attempts: u64,
}

/// Our blocks whose payment to the fee recipient has not been checked yet, by slot.
pub(super) type UncheckedPayments = BTreeMap<Slot, UncheckedPayment>;

/// The result of one attempt to check that a block paid the owner's fee recipient.
enum PaymentCheck {
    /// There is no missed payment to report. Either the fee recipient was paid, or the wrong recipient was
    /// already reported before signing, or this node cannot check the payment.
    Nothing,
    NotKnown,
    /// The owner was not paid; the fees went to this address.
    Unpaid(Address),
}

impl<B: BlockSource> InclusionTracker<B> {
    /// Checks that a new canonical block paid the owner's fee recipient, if one of our validators proposed
    /// it.
    pub(super) async fn check_payment(&mut self, block: &Block) {
        let mut committee = None;
        self.ledger.update_slot_records(block.slot, |entry, _| {
            if is_proposal_of(&entry.record, block.proposer) {
                committee = Some(entry.record.committee_id);
            }
            false
        });
        if let Some(committee) = committee {
            let payment =
                UncheckedPayment { root: block.root, proposer: block.proposer, committee, attempts: 0 };
            self.try_payment_check(block.slot, payment).await;
        }
    }

    /// Retries the fee recipient checks that have no result yet, for blocks that are still canonical.
    pub(super) async fn recheck_payments(&mut self) {
        for (slot, payment) in std::mem::take(&mut self.unchecked) {
            if self.window.contains(payment.root) {
                self.try_payment_check(slot, payment).await;
            }
        }
    }

    /// Returns `true` if we have yet to check that the committee's block in `slot` paid its fee recipient.
    /// Until then, the block's inclusion is not written to the journal, so that a single write also records
    /// any missed payment.
    pub(super) fn awaits_payment_check(&self, slot: Slot, committee: CommitteeId) -> bool {
        self.unchecked.get(&slot).is_some_and(|payment| payment.committee == committee)
    }

    /// Makes one attempt to check a block's payment. Records a fault if the owner was not paid, and schedules
    /// a retry if the result is not known yet.
    async fn try_payment_check(&mut self, slot: Slot, payment: UncheckedPayment) {
        let mut records = self.ledger.slot_records(slot).into_iter().flatten();
        let Some(record) = records.find(|record| is_proposal_of(record, payment.proposer)) else { return };
        let attempts = payment.attempts.saturating_add(1);
        match self.look_up_payment(&record, payment.root).await {
            PaymentCheck::Nothing => {}
            PaymentCheck::NotKnown if attempts < MAX_ATTEMPTS => {
                self.unchecked.insert(slot, UncheckedPayment { attempts, ..payment });
            }
            PaymentCheck::NotKnown => tracing::warn!(
                %slot, validator = %payment.proposer,
                "payment not checked: no beacon node gave the block's payload; look the block up in an explorer"
            ),
            PaymentCheck::Unpaid(paid) => {
                // Attribute the missed payment to the QBFT leader that proposed the block. If we saw only the
                // decided message and not the proposal, use the scheduled leader of the deciding round.
                let (fork, round) =
                    (self.clock.rules().network.fork_at(slot), record.round.unwrap_or(Round::FIRST));
                let by_turn = types::leader(fork, &record.operators, slot, round);
                let proposed_by = record.block.and_then(|block| block.proposed_by);
                let leader = proposed_by.or(record.leader).or(by_turn).unwrap_or_default();
                let (committee, validator) = (payment.committee, Some(payment.proposer));
                self.ledger.record_block_fault(
                    DutyScope { slot, committee, role: RunnerRole::Proposer, validator },
                    BlockFault { leader, flaw: Flaw::Unpaid, was_signed: true, fee_recipient: Some(paid) },
                );
            }
        }
    }

    /// Determines whether the block paid the owner's fee recipient, fetching its execution payload if
    /// necessary.
    async fn look_up_payment(&self, record: &DutyRecord, root: Root) -> PaymentCheck {
        // If our proposal duty is still running, check the fee recipient's payment again later. The other
        // operators may have published the block before we received the decided value, which the check needs.
        let undecided =
            if record.outcome == Outcome::Running { PaymentCheck::NotKnown } else { PaymentCheck::Nothing };
        let Some(block) = record.block.as_ref().filter(|block| !block.owed_to.is_empty()) else {
            return undecided;
        };
        let is_reported =
            block.faults.iter().any(|fault| fault.flaw == Flaw::FeeRecipient && fault.was_signed);
        if is_reported || block.root.is_some_and(|signed| signed != root) {
            return PaymentCheck::Nothing;
        }
        let has_bid = self.clock.rules().forks_at(record.slot).beacon.is_gloas();
        let is_owed = block.fee_recipient.is_some_and(|named| block.owed_to.contains(&named));
        match (has_bid, block.origin) {
            (false, _) | (true, Some(Origin::Builder)) if is_owed => return PaymentCheck::Nothing,
            // From Gloas on, the protocol pays the fee recipient named in the builder's bid, which here is
            // not the owner's.
            (true, Some(Origin::Builder)) => {
                return PaymentCheck::Unpaid(block.fee_recipient.unwrap_or_default());
            }
            (true, None) => return undecided,
            // Fetch the execution payload to see who received the fees. Before Gloas, only the payload shows
            // this. From Gloas on, a self-built payload may name a different fee recipient than the bid in
            // its block.
            (false, _) | (true, Some(Origin::Local)) => {}
        }
        match self.blocks.fetch_payout(root, record.slot, &block.owed_to).await {
            None => PaymentCheck::NotKnown,
            Some(Payout { paid: Paid::No, fee_recipient }) => PaymentCheck::Unpaid(fee_recipient),
            Some(Payout { paid: Paid::Perhaps, .. }) => {
                tracing::info!(slot = %record.slot, validator = %record.validator_index, "payment not checked: the builder seems to pay through a contract");
                PaymentCheck::Nothing
            }
            Some(Payout { paid: Paid::Yes, .. }) => PaymentCheck::Nothing,
        }
    }
}

/// Returns `true` if the record is of a block proposal by `validator`.
fn is_proposal_of(record: &DutyRecord, validator: ValidatorIndex) -> bool {
    (record.role, record.validator_index) == (DutyRole::Proposer, validator)
}
