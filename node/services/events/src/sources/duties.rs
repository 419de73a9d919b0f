//! Duty events, written in the same commit as their records. A record is written several times; the id
//! deduplicates its event.

use std::sync::Arc;

use journal::{BlockFault, Committer, DutyRecord, DutyRole, LogError, Outcome};
use registry::ValidatorSet;
use store::{Batch, JournalTable};
use tokio::sync::watch;
use types::failure::{DutyPhase, FailureReason, Warning};

use super::OpenProposal;
use crate::event::{FinalAt, Stored};
use crate::facts::{Duty, Fact, LostPayload, MissedDuty, Proposal, WrongBlock};
use crate::log::Transaction;
use crate::{EventLog, EventsError};

/// Adds events to the commits of a [`journal::DutyLog`].
pub struct DutyEvents {
    /// The log in the same journal.
    pub log: EventLog,
    /// Used to look up the owners.
    pub sets: watch::Receiver<Arc<ValidatorSet>>,
    /// A failure reason to ignore, such as an observer's shutdown.
    pub harmless: Option<FailureReason>,
}

impl Committer for DutyEvents {
    fn commit(&self, batch: Batch<JournalTable>, records: &[&DutyRecord]) -> Result<(), LogError> {
        let done = self.log.transact_with(batch, |transaction| {
            self.log.report_interruption(transaction, records)?;
            for record in records {
                self.report(transaction, record)?;
                self.report_payload(transaction, record)?;
            }
            Ok(())
        });
        match done {
            Ok(()) => Ok(()),
            Err(EventsError::Store(error)) => Err(error.into()),
            Err(error) => Err(LogError::Encode(serde::ser::Error::custom(error))),
        }
    }
}

/// Derives `proposal.missed` from a proposer's `duty.missed`, the only event that an [`OpenProposal`] stores.
pub(super) fn missed_proposal(duty: Stored) -> Stored {
    let id = duty.id.replacen("duty-missed", "proposal-missed", 1);
    Stored { id, kind: "proposal.missed".to_owned(), ..duty }
}

/// Whether a signed builder registration failed at submission. It is retried, and the relay's state shows the
/// outage.
fn waits_for_relay(role: DutyRole, reason: FailureReason) -> bool {
    role == DutyRole::ValidatorRegistration && reason.phase() == DutyPhase::Submission
}

impl DutyEvents {
    fn report(&self, transaction: &mut Transaction<'_>, record: &DutyRecord) -> Result<(), EventsError> {
        let DutyRecord { slot, role, committee_id, validator_index, .. } = *record;
        self.report_faults(transaction, record)?;
        let is_harmless = |reason| Some(reason) == self.harmless || waits_for_relay(role, reason);
        let mut lost = [Warning::NotIncluded, Warning::NotCanonical].into_iter();
        let missed = match record.outcome {
            Outcome::Running | Outcome::NotSelected => return Ok(()),
            Outcome::Failed if record.failure().is_some_and(is_harmless) => None,
            Outcome::Failed => record.reason.as_deref(),
            Outcome::Submitted => lost.find(|warning| record.has_warning(*warning)).map(Warning::name),
        };
        if (role, record.outcome) == (DutyRole::Proposer, Outcome::Submitted) {
            let block = record.block.as_deref();
            let made = Fact::ProposalMade(Proposal {
                duty: self.duty(record),
                value_wei: block.and_then(|block| block.value_wei),
                origin: block.and_then(|block| block.origin),
                fee_recipient: block.and_then(|block| block.fee_recipient).map(Into::into),
            });
            let id = self.log.id(format_args!("{}:{slot}:{committee_id}:{validator_index}", made.kind()));
            let event = Stored::new(id.clone(), &made)?;
            let (time, key) = (event.time, OpenProposal::key(&id));
            // The block is older than its record, so it is final once a block of this time is.
            if transaction.append(&Stored { final_at: Some(FinalAt::Time(time)), ..event })? {
                let missed = self.missed(record, Warning::NotCanonical.name())?;
                transaction.put(
                    JournalTable::States,
                    &key,
                    &OpenProposal { slot, validator_index, id: id.clone(), time, missed },
                )?;
            } else if transaction.get::<OpenProposal>(JournalTable::States, &key)?.is_none() {
                // The finalized chain has decided.
                return Ok(());
            }
            transaction.set_reverted(&id, missed.is_some())?;
        }
        if let Some(reason) = missed {
            let missed = self.missed(record, reason)?;
            transaction.append(&missed)?;
            if role == DutyRole::Proposer {
                transaction.append(&missed_proposal(missed))?;
            }
        }
        Ok(())
    }

    /// Reports a block without its payload for any outcome, and reverts that after a reorg.
    fn report_payload(
        &self,
        transaction: &mut Transaction<'_>,
        record: &DutyRecord,
    ) -> Result<(), EventsError> {
        let DutyRecord { slot, role, committee_id, validator_index, own_operator: operator, .. } = *record;
        if role != DutyRole::Proposer {
            return Ok(());
        }
        let reporter = operator.unwrap_or_default();
        let id = self
            .log
            .id(format_args!("proposal.payload_lost:{reporter}:{slot}:{committee_id}:{validator_index}"));
        let loss = record.payload_loss();
        if let Some(loss) = loss {
            let fact = Fact::ProposalPayloadLost(LostPayload { duty: self.duty(record), loss, operator });
            let event = Stored::new(id.clone(), &fact)?;
            transaction.append(&Stored { final_at: Some(FinalAt::Time(event.time)), ..event })?;
        }
        transaction.set_reverted(&id, loss.is_none())
    }

    /// Reports wrong blocks for any outcome: they are found both during and after the duty.
    fn report_faults(
        &self,
        transaction: &mut Transaction<'_>,
        record: &DutyRecord,
    ) -> Result<(), EventsError> {
        let DutyRecord { slot, committee_id, validator_index, .. } = *record;
        let Some(block) = &record.block else { return Ok(()) };
        for &BlockFault { leader, flaw, was_signed, fee_recipient } in &block.faults {
            let fact = Fact::ProposalWrong(WrongBlock {
                duty: self.duty(record),
                leader,
                flaw,
                was_signed,
                fee_recipient: fee_recipient.map(Into::into),
                owed_to: block.owed_to.first().copied().map(Into::into),
            });
            let (kind, flaw) = (fact.kind(), flaw.name());
            let id =
                self.log.id(format_args!("{kind}:{slot}:{committee_id}:{validator_index}:{leader}:{flaw}"));
            transaction.append(&Stored::new(id, &fact)?)?;
        }
        Ok(())
    }

    fn missed(&self, record: &DutyRecord, reason: &str) -> Result<Stored, EventsError> {
        let DutyRecord { slot, role, committee_id, validator_index, .. } = *record;
        let operator = record.own_operator.or_else(|| self.sets.borrow().own_operator);
        let fact = Fact::DutyMissed(MissedDuty {
            duty: self.duty(record),
            role,
            reason: reason.to_owned(),
            operator,
        });
        let reporter = operator.unwrap_or_default();
        let id = self.log.id(format_args!(
            "{}:{reporter}:{}:{slot}:{committee_id}:{validator_index}",
            fact.kind(),
            role.name()
        ));
        Ok(Stored::new(id, &fact)?)
    }

    fn duty(&self, record: &DutyRecord) -> Duty {
        let row = self.sets.borrow().validator(&record.public_key).cloned();
        Duty {
            slot: record.slot,
            validator: record.public_key,
            validator_index: record.validator_index,
            owner: row.as_ref().map(|row| row.owner.into()),
            committee_id: record.committee_id,
            // A duty that never began has no operator list.
            operators: row
                .filter(|_| record.operators.is_empty())
                .map_or_else(|| record.operators.clone(), |row| row.operators()),
        }
    }
}
