//! Events become final. A proposal stays open, across restarts, until it was looked up in the finalized
//! chain.
//!
//! **Bound**: one row for each `proposal.made` in the log.

use common::time::unix_millis;
use registry::Finalized;
use serde::{Deserialize, Serialize};
use store::JournalTable;
use types::{Slot, ValidatorIndex};

use super::duties::missed_proposal;
use crate::event::Stored;
use crate::facts::{Fact, Gap};
use crate::log::Transaction;
use crate::{EventLog, EventsError};

const OPEN: &str = "proposal/";

/// A block that was reported as made, and not yet looked up in the finalized chain.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct OpenProposal {
    /// Its slot.
    pub slot: Slot,
    /// Its proposer.
    pub validator_index: ValidatorIndex,
    /// The id of its event.
    pub(super) id: String,
    /// The time of its event.
    pub(super) time: u64,
    /// Event to report if it is orphaned.
    pub(super) missed: Stored,
}

/// What the finalized chain says about a proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// It has the block.
    Canonical,
    /// It does not.
    Orphaned,
    /// No beacon node has that part of the chain.
    Unknown,
}

impl OpenProposal {
    pub(crate) fn key(id: &str) -> Vec<u8> {
        format!("{OPEN}{id}").into_bytes()
    }

    /// Returns whether the block is lost, and that was not reported before.
    fn close(self, transaction: &mut Transaction<'_>, verdict: Verdict) -> Result<bool, EventsError> {
        transaction.remove(JournalTable::States, &Self::key(&self.id));
        match verdict {
            // The ledger may have judged it on a reorged branch.
            Verdict::Canonical => {
                transaction.set_reverted(&self.missed.id, true)?;
                transaction.set_reverted(&missed_proposal(self.missed).id, true)?;
                transaction.set_reverted(&self.id, false).map(|()| false)
            }
            Verdict::Orphaned => {
                transaction.set_reverted(&self.id, true)?;
                let written = unix_millis();
                let missed = Stored { time: written / 1000, written, ..self.missed };
                transaction.append(&missed)?;
                transaction.append(&missed_proposal(missed))
            }
            Verdict::Unknown => {
                let because = format!(
                    "no beacon node can confirm whether the block at slot {} is canonical",
                    self.slot
                );
                transaction.report_local(&Fact::LogGap(Gap { left_out: None, because })).map(|_| false)
            }
        }
    }
}

impl EventLog {
    /// The proposals that need a verdict to become final with `finalized`, oldest first.
    ///
    /// # Errors
    /// The journal cannot be read.
    pub fn open_proposals(&self, finalized: Finalized) -> Result<Vec<OpenProposal>, EventsError> {
        let rows = self.rows::<OpenProposal>(JournalTable::States, OPEN)?.into_iter();
        let mut open: Vec<_> = rows.map(|(_, one)| one).filter(|one| one.time <= finalized.time).collect();
        open.sort_by_key(|one| one.slot);
        Ok(open)
    }

    /// Finalizes events, up to the first proposal without a verdict. Contract events must be reported up to
    /// `finalized`. Returns the proposals newly found to be lost.
    ///
    /// # Errors
    /// The journal failed; the next call reports what this one could not.
    pub fn report_finality(
        &self,
        mut finalized: Finalized,
        verdicts: &[(OpenProposal, Verdict)],
    ) -> Result<Vec<OpenProposal>, EventsError> {
        self.transact(|transaction| {
            let mut lost = Vec::new();
            for open in self.open_proposals(finalized)? {
                match verdicts.iter().find(|(judged, _)| judged.id == open.id) {
                    Some((judged, verdict)) => {
                        lost.extend(open.close(transaction, *verdict)?.then(|| judged.clone()));
                    }
                    None => finalized.time = finalized.time.min(open.time.saturating_sub(1)),
                }
                transaction.checkpoint()?;
            }
            transaction.finalize(finalized);
            Ok(lost)
        })
    }
}
