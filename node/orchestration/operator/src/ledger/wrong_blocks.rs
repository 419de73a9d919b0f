//! Reports faulty blocks proposed by QBFT leaders: in the duty's record, in the log and in a counter.
//!
//! **Bound**: one counter for each kind of flaw and each operator that has led one of our proposals.

use journal::{BlockFault, Flaw};
use types::OperatorId;

use crate::ledger::Ledger;
use crate::ledger::scope::DutyScope;

impl Ledger {
    /// Records and logs a fault (wrong parent, wrong fee recipient or missed payment) in a block that a QBFT
    /// leader proposed. Each kind of fault counts once per leader and duty.
    pub(crate) fn record_block_fault(&self, scope: DutyScope, fault: BlockFault) {
        let mut inner = self.inner.lock();
        let mut entries = inner.slots.get_mut(&scope.slot).into_iter().flatten();
        let Some(entry) = entries.find(|entry| scope.matches_record(&entry.record)) else { return };
        let (validator, faults) =
            (entry.record.validator_index, &mut entry.record.block.get_or_insert_default().faults);
        if faults.iter().any(|known| (known.leader, known.flaw) == (fault.leader, fault.flaw)) {
            return;
        }
        faults.push(fault);
        inner.unwritten.insert((scope.slot, scope.committee));
        let count = inner.wrong_blocks.entry((fault.leader, fault.flaw)).or_default();
        *count = count.saturating_add(1);
        drop(inner);
        tracing::error!(
            slot = %scope.slot, %validator, leader = %fault.leader, flaw = fault.flaw.name(), signed = fault.was_signed,
            fee_recipient = %fault.fee_recipient.unwrap_or_default(),
            "wrong block from a leader: ask that operator to check its beacon node and relays"
        );
    }

    /// Returns the number of faults found in proposed blocks since the node started, by QBFT leader and kind
    /// of fault, such as a wrong fee recipient.
    pub(crate) fn block_fault_counts(&self) -> Vec<((OperatorId, Flaw), u64)> {
        self.inner.lock().wrong_blocks.iter().map(|(key, count)| (*key, *count)).collect()
    }
}
