//! Operators that fall silent and come back, and what that means for their committees' quorums.
//!
//! **Bound**: one entry for each operator of each committee that is watched.

use std::collections::{BTreeMap, BTreeSet};

use journal::{DutyRecord, DutyRole};
use types::{CommitteeId, OperatorId, Slot, Thresholds};

use crate::facts::{Attendance, Fact, Quorum};
use crate::log::Transaction;
use crate::{EventLog, EventsError};

/// Slots from the first missed vote to the one that makes an operator silent: a restart is quicker.
const SILENT_AFTER_SLOTS: u64 = 8;

/// Who took part in a committee's vote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Vote {
    /// Its slot.
    pub slot: Slot,
    /// The committee.
    pub operators: Vec<OperatorId>,
    /// Those that were heard.
    pub heard: BTreeSet<OperatorId>,
}

impl Vote {
    /// The votes among the records of one slot. This node's own operator is never silent.
    #[must_use]
    pub fn among(records: &[DutyRecord]) -> BTreeMap<CommitteeId, Self> {
        let mut votes = BTreeMap::new();
        for record in records
            .iter()
            .filter(|record| matches!(record.role, DutyRole::Attester | DutyRole::SyncCommittee))
        {
            let mut heard =
                record.operators.iter().copied().filter(|one| record.heard.any_of(*one)).peekable();
            // An operator that did not even hear itself did not listen. An observer has no records of such slots.
            let is_observed = record.own_operator.is_none() && !record.operators.is_empty();
            if is_observed || heard.peek().is_some() {
                let new = || Self {
                    slot: record.slot,
                    operators: record.operators.clone(),
                    heard: BTreeSet::new(),
                };
                votes
                    .entry(record.committee_id)
                    .or_insert_with(new)
                    .heard
                    .extend(heard.chain(record.own_operator));
            }
        }
        votes
    }
}

/// The first of the votes that each operator has missed in a row. Not stored: a node that was off does not know who voted.
#[derive(Debug, Default)]
pub struct Absences(BTreeMap<(CommitteeId, OperatorId), Slot>);

impl Absences {
    /// Reports what the next `votes` change. Committees that are not `watched` are forgotten.
    ///
    /// # Errors
    /// The journal failed; the next call reports what this one could not.
    pub fn report(
        &mut self,
        log: &EventLog,
        watched: &BTreeSet<CommitteeId>,
        votes: &BTreeMap<CommitteeId, Vote>,
    ) -> Result<(), EventsError> {
        self.0.retain(|(committee, _), _| watched.contains(committee));
        log.update_states("committee", watched.iter().map(|id| (id, id)), |transaction, _, id, silent| {
            votes.get(id).map_or(Ok(()), |vote| self.count(transaction, *id, vote, silent))
        })
    }

    fn count(
        &mut self,
        transaction: &mut Transaction<'_>,
        committee_id: CommitteeId,
        vote: &Vote,
        silent: &mut BTreeSet<OperatorId>,
    ) -> Result<(), EventsError> {
        let spare_before = spare(vote, silent);
        for operator in vote.operators.iter().copied() {
            let (fact, slot, is_news): (fn(_) -> _, _, _) = if vote.heard.contains(&operator) {
                self.0.remove(&(committee_id, operator));
                (Fact::OperatorBack, vote.slot, silent.remove(&operator))
            } else {
                let since = *self.0.entry((committee_id, operator)).or_insert(vote.slot);
                (
                    Fact::OperatorSilent,
                    since,
                    since.saturating_add(SILENT_AFTER_SLOTS) <= vote.slot && silent.insert(operator),
                )
            };
            if is_news {
                let data = Attendance { operator, committee_id, operators: vote.operators.clone(), slot };
                transaction.report(format_args!("{operator}:{slot}:{committee_id}"), &fact(data))?;
            }
        }
        let spare = spare(vote, silent);
        if spare != spare_before && spare.min(spare_before) <= 0 {
            let fact = if spare > 0 { Fact::QuorumRestored } else { Fact::QuorumAtRisk };
            let (operators, silent, slot) =
                (vote.operators.clone(), silent.iter().copied().collect(), vote.slot);
            transaction.report(
                format_args!("{slot}:{committee_id}"),
                &fact(Quorum { committee_id, operators, silent, spare, slot }),
            )?;
        }
        Ok(())
    }
}

fn spare(vote: &Vote, silent: &BTreeSet<OperatorId>) -> i64 {
    let size = vote.operators.len();
    let present = i64::try_from(size.saturating_sub(silent.len())).unwrap_or(i64::MAX);
    present.saturating_sub_unsigned(Thresholds::of_size(size).quorum())
}
