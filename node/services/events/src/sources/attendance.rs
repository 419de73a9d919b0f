//! Operators that fall silent and come back, and what that means for their committees: the changes of
//! [`health::committee`]'s verdicts.
//!
//! **Bound**: one entry for each operator of each committee that is watched.

use std::collections::BTreeSet;

use health::committee::{Committee, Committees, State};
use types::{OperatorId, Slot, Thresholds};

use crate::facts::{Attendance, Fact, Quorum};
use crate::log::Transaction;
use crate::{EventLog, EventsError};

impl EventLog {
    /// Reports changes in the committee health of `slot`, and forgets unlisted committees. A reported state
    /// holds until the opposite is known, even across restarts or if this node hears nobody.
    ///
    /// # Errors
    /// The journal failed; the next call reports what this one could not.
    pub fn report_committees(&self, slot: Slot, committees: &Committees) -> Result<(), EventsError> {
        let all = || committees.iter().map(|one| (one.id, one));
        let mut told = BTreeSet::new();
        self.update_states("committee", all(), |transaction, _, one, silent: &mut BTreeSet<OperatorId>| {
            let before = spare_operators(one, silent);
            // Not the verdict's slot: nodes with the same messages must give the same id.
            let changed = report_operators(transaction, one, silent)?.unwrap_or(slot);
            let now = spare_operators(one, silent);
            if now != before && now.min(before) <= 0 {
                told.insert(one.id);
                report_quorum(transaction, changed, one, silent)?;
            }
            Ok(())
        })?;
        self.update_states("undecided", all(), |transaction, _, one, was_stuck: &mut bool| {
            let state = one.health.state;
            // A quorum event of this slot supersedes the stuck one.
            let is_told = told.contains(&one.id);
            let is_stuck = state == State::NeverDecides || (*was_stuck && !state.works() && !is_told);
            if std::mem::replace(was_stuck, is_stuck) != is_stuck && !is_told {
                report_quorum(transaction, slot, one, &one.health.silent.keys().copied().collect())?;
            }
            Ok(())
        })
    }
}

/// Returns the latest slot in a new event.
fn report_operators(
    transaction: &mut Transaction<'_>,
    committee: &Committee,
    silent: &mut BTreeSet<OperatorId>,
) -> Result<Option<Slot>, EventsError> {
    let (committee_id, health, mut latest) = (committee.id, &committee.health, None);
    for operator in committee.operators.iter().copied() {
        let (fact, slot, is_news): (fn(_) -> _, _, _) =
            match (health.silent.get(&operator), health.present.get(&operator)) {
                (Some(slot), _) => (Fact::OperatorSilent, *slot, silent.insert(operator)),
                (None, Some(slot)) => (Fact::OperatorBack, *slot, silent.remove(&operator)),
                (None, None) => continue,
            };
        if is_news {
            let data = Attendance { operator, committee_id, operators: committee.operators.clone(), slot };
            transaction.report_to(
                &committee.owners,
                format_args!("{operator}:{slot}:{committee_id}"),
                &fact(data),
            )?;
            latest = latest.max(Some(slot));
        }
    }
    Ok(latest)
}

fn report_quorum(
    transaction: &mut Transaction<'_>,
    slot: Slot,
    committee: &Committee,
    silent: &BTreeSet<OperatorId>,
) -> Result<(), EventsError> {
    let (committee_id, state, spare) =
        (committee.id, committee.health.state, spare_operators(committee, silent));
    let fact =
        if spare > 0 && state != State::NeverDecides { Fact::QuorumRestored } else { Fact::QuorumAtRisk };
    let data = Quorum {
        committee_id,
        operators: committee.operators.clone(),
        silent: silent.iter().copied().collect(),
        spare,
        slot,
        state: state.name(),
        acknowledged: committee.is_acknowledged,
    };
    transaction.report_to(&committee.owners, format_args!("{slot}:{committee_id}"), &fact(data))?;
    Ok(())
}

fn spare_operators(committee: &Committee, silent: &BTreeSet<OperatorId>) -> i64 {
    let size = committee.operators.len();
    let present = i64::try_from(size.saturating_sub(silent.len())).unwrap_or(i64::MAX);
    present.saturating_sub_unsigned(Thresholds::of_size(size).quorum())
}
