//! Records the last slot in which this node may have sent an SSV message of any kind.

use store::HistoryTable;
use types::{CommitteeId, RunnerRole, Slot};

use crate::error::Result;
use crate::history::{SlashingDbTxn, stored_slot};
use crate::stopwatch::SigningIo;
use crate::vault::{ConsensusStart, Vault};

const LAST_SLOT: &[u8] = b"last_slot";

impl Vault {
    /// Returns the last slot in which this node may have sent an SSV message. [`Vault::record_send_slot`]
    /// stores it, so it survives a restart.
    ///
    /// # Errors
    /// The database failed.
    pub fn last_send_slot(&self) -> Result<Option<Slot>> {
        stored_slot(&self.history, HistoryTable::Binding, LAST_SLOT)
    }

    /// Records durably that this node sends SSV messages in `slot`. A later slot that is already recorded is
    /// normally kept. But if it is more than `max_slots_ahead` after `slot`, it is assumed to come from a
    /// wrong system clock, and is overwritten.
    ///
    /// # Errors
    /// The database failed.
    pub fn record_send_slot(&self, slot: Slot, max_slots_ahead: u64) -> Result<()> {
        self.record_send_slot_and_consensus(slot, max_slots_ahead, &[], slot).map(drop)
    }

    /// Records `slot` as the last one in which this node sends SSV messages, and records that it starts
    /// consensus for `committees`. This combines [`Vault::record_send_slot`] and
    /// [`Vault::begin_consensus_bounded`] in one transaction, to save a disk sync.
    ///
    /// # Errors
    /// The database failed. The node must not send messages then.
    pub fn record_send_slot_and_consensus(
        &self,
        slot: Slot,
        max_slots_ahead: u64,
        committees: &[(CommitteeId, RunnerRole)],
        max_slot: Slot,
    ) -> Result<Vec<ConsensusStart>> {
        let _timing = self.start_timing(SigningIo::History);
        self.history.transact(|transaction| {
            let last = SlashingDbTxn(&mut *transaction).get_slot(HistoryTable::Binding, LAST_SLOT)?;
            if !last.is_some_and(|last| (slot..=slot.saturating_add(max_slots_ahead)).contains(&last)) {
                transaction.put(HistoryTable::Binding, LAST_SLOT, &slot.get().to_le_bytes())?;
            }
            self.record_consensus_starts(&mut SlashingDbTxn(transaction), committees, slot, max_slot)
        })
    }
}
