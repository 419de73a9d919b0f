//! The last slot in which this node may have sent a message of any kind.

use store::HistoryTable;
use types::{CommitteeId, RunnerRole, Slot};

use crate::error::HistoryError;
use crate::history::{Tables, stored_slot};
use crate::stopwatch::Awaited;
use crate::vault::{ConsensusStart, Vault};

const LAST_SLOT: &[u8] = b"last_slot";

impl Vault {
    /// What [`Vault::record_slot`] has left, in this process or an earlier one.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn last_slot(&self) -> Result<Option<Slot>, HistoryError> {
        stored_slot(&self.history, HistoryTable::Binding, LAST_SLOT)
    }

    /// Records durably that messages are sent in `slot`. A later slot stays, unless it is more than `reach` slots ahead: a clock that was far off
    /// once must not hide all records after it.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn record_slot(&self, slot: Slot, reach: u64) -> Result<(), HistoryError> {
        self.record_slot_and_starts(slot, reach, &[], slot).map(drop)
    }

    /// [`Vault::record_slot`] with `reach` and [`Vault::begin_consensus_within`] with `starts_reach`, in one transaction.
    ///
    /// # Errors
    /// A failure of the history: the node must not speak.
    pub fn record_slot_and_starts(
        &self,
        slot: Slot,
        reach: u64,
        committees: &[(CommitteeId, RunnerRole)],
        starts_reach: Slot,
    ) -> Result<Vec<ConsensusStart>, HistoryError> {
        let _timing = self.timing(Awaited::History);
        self.history.transact(|transaction| {
            let last = Tables(&mut *transaction).slot(HistoryTable::Binding, LAST_SLOT)?;
            if !last.is_some_and(|last| (slot..=slot.saturating_add(reach)).contains(&last)) {
                transaction.put(HistoryTable::Binding, LAST_SLOT, &slot.get().to_le_bytes())?;
            }
            self.record_consensus_starts(&mut Tables(transaction), committees, slot, starts_reach)
        })
    }
}
