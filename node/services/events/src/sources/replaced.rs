//! The log outlives its network's contract: events, sequence and cursors go on, and only what was last
//! reported of the old registry is forgotten.

use store::JournalTable;
use types::Address;

use super::contract::SYNC_STATE;
use crate::facts::{Fact, Gap};
use crate::{EventLog, EventsError};

/// Key of the contract that the log follows. Only written on a network that has had another one.
const FOLLOWED: &[u8] = b"followed-contract";
/// States that rest on a registration, or are named by operator ids.
const OF_THE_REGISTRY: [&str; 6] =
    ["validator/", "cluster/", "outlook/", "committee/", "undecided/", "brake/"];

impl EventLog {
    /// Whether the log is known to follow this contract.
    ///
    /// # Errors
    /// The journal cannot be read.
    pub fn follows(&self, contract: Address) -> Result<bool, EventsError> {
        Ok(self.get(JournalTable::States, FOLLOWED)? == Some(contract))
    }

    /// Notes that the log has never followed another contract than this one.
    ///
    /// # Errors
    /// The journal failed.
    pub fn begin_with_contract(&self, contract: Address) -> Result<(), EventsError> {
        self.transact(|transaction| transaction.put(JournalTable::States, FOLLOWED, &contract))
    }

    /// Tells every reader that `contract` has replaced `retired`, and follows it from now on, in one commit.
    ///
    /// # Errors
    /// The journal failed. Nothing is changed then.
    pub fn report_replaced_contract(&self, retired: Address, contract: Address) -> Result<(), EventsError> {
        self.transact(|transaction| {
            // The new registry lacks these logs, so their events would be reverted as after a reorg.
            for (key, _) in self.rows::<serde::de::IgnoredAny>(JournalTable::Logs, "")? {
                transaction.remove(JournalTable::Logs, &key);
            }
            transaction.remove(JournalTable::States, SYNC_STATE);
            for prefix in OF_THE_REGISTRY {
                for (key, _) in self.rows::<serde::de::IgnoredAny>(JournalTable::States, prefix)? {
                    transaction.remove(JournalTable::States, &key);
                }
            }
            let because = format!(
                "the contract {retired} was replaced by {contract}: its operators and validators are gone, and the operator \
                 ids of earlier events now belong to other operators"
            );
            transaction.report_local(&Fact::LogGap(Gap { left_out: None, because }))?;
            transaction.put(JournalTable::States, FOLLOWED, &contract)
        })
    }
}
