//! Reports slots without duty records. The last duty is stored with the duty records, so it needs no commit
//! of its own.

use std::collections::BTreeMap;
use std::time::SystemTime;

use journal::{DutyRecord, DutyRole, Outcome};
use serde::{Deserialize, Serialize};
use store::JournalTable;
use types::failure::FailureReason;
use types::{Epoch, Slot};

use crate::facts::{Fact, Interruption};
use crate::log::Transaction;
use crate::{EventLog, EventsError};

const LAST_VOTE: &[u8] = b"last-vote";

#[derive(Serialize, Deserialize)]
struct LastVote {
    slot: Slot,
    epoch: Epoch,
    run: SystemTime,
}

impl EventLog {
    /// Reports the gap between the last attester or sync duty and `records`, if the node restarted or skipped
    /// an epoch.
    pub(super) fn report_interruption(
        &self,
        transaction: &mut Transaction<'_>,
        records: &[&DutyRecord],
    ) -> Result<(), EventsError> {
        let last: Option<LastVote> = transaction.get(JournalTable::States, LAST_VOTE)?;
        let is_new_vote = |record: &&DutyRecord| {
            matches!(record.role, DutyRole::Attester | DutyRole::SyncCommittee)
                && record.outcome != Outcome::Running
                && record.failure() != Some(FailureReason::NodeStopped)
                && last.as_ref().is_none_or(|last| last.slot < record.slot)
        };
        let votes: BTreeMap<_, _> =
            records.iter().copied().filter(is_new_vote).map(|vote| (vote.slot, vote)).collect();
        let (run, mut last) = (self.opened(), last);
        for (slot, vote) in votes {
            // Every active validator attests each epoch.
            if let Some(last) = &last
                && last.slot.next() < slot
                && (last.run != run || last.epoch.saturating_add(1) < vote.epoch)
            {
                let (operator, from_slot, to_slot) =
                    (vote.own_operator, last.slot.next(), slot.saturating_sub(1));
                transaction.report_local(&Fact::DutyGap(Interruption { operator, from_slot, to_slot }))?;
            }
            transaction.put(
                JournalTable::States,
                LAST_VOTE,
                last.insert(LastVote { slot, epoch: vote.epoch, run }),
            )?;
        }
        Ok(())
    }
}
