//! The committees whose failed duties are expected and raise no alert. These are committees known to be
//! inactive, which have an alert of their own, and those that the node operator has acknowledged as inactive.
//!
//! **Bound**: one entry for each of our committees that was in that state during the slots that the ledger
//! keeps.

use std::collections::HashMap;

use journal::DutyRecord;
use types::{CommitteeId, Slot};

use super::Ledger;

/// An exemption from alerts for an inactive committee, whose duties are expected to fail.
#[derive(Debug, Clone, Copy)]
pub(super) struct AlertExemption {
    /// The slot in which the inactive committee became active again. Its alert exemption is kept after that
    /// slot, because a duty from the inactive period can still fail up to an epoch later.
    until: Option<Slot>,
    pub is_acknowledged: bool,
}

/// The committees whose failed duties raise no alert, because they are known or acknowledged to be inactive.
#[derive(Debug, Default)]
pub(super) struct AlertExemptions(HashMap<CommitteeId, AlertExemption>);

impl AlertExemptions {
    /// Returns the alert exemption that covers this duty, or `None` if its committee has none or was active
    /// again by the duty's slot.
    pub(super) fn for_duty(&self, record: &DutyRecord) -> Option<AlertExemption> {
        let written_off = self.0.get(&record.committee_id).copied();
        written_off.filter(|one| one.until.is_none_or(|back| record.slot < back))
    }
}

impl Ledger {
    /// Mutes the alerts about failed duties for these inactive committees. Each `bool` is `true` if the node
    /// operator has acknowledged that the committee is inactive.
    pub(crate) fn mute_alerts_for(&self, committees: impl Iterator<Item = (CommitteeId, bool)>, now: Slot) {
        let AlertExemptions(all) = &mut self.inner.lock().alert_exemptions;
        all.retain(|_, one| one.until.get_or_insert(now).saturating_add(Self::SLOTS) >= now);
        all.extend(
            committees.map(|(id, is_acknowledged)| (id, AlertExemption { until: None, is_acknowledged })),
        );
    }
}

#[cfg(test)]
mod tests {
    use duty::{DutyEnd, FailureReason};
    use types::{BeaconRole, Epoch, OperatorId, PublicKeyBytes, ValidatorDuty, ValidatorIndex};

    use super::*;

    #[test]
    fn failures_of_a_dead_committee_are_counted_apart_also_when_they_end_after_its_return() {
        for (is_acknowledged, failed_proposals) in [(false, 2), (true, 1)] {
            let (ledger, id) =
                (Ledger { own: Some(OperatorId(1)), ..Ledger::default() }, CommitteeId([1; 32]));
            ledger.mute_alerts_for([(id, is_acknowledged)].into_iter(), Slot(9));
            ledger.mute_alerts_for(std::iter::empty(), Slot(20));
            let (role, validator) = (BeaconRole::Proposer, ValidatorIndex(7));
            for slot in [19, 20].map(Slot) {
                let duty = ValidatorDuty::without_committee(role, PublicKeyBytes([1; 48]), validator, slot);
                ledger.schedule(Epoch(0), id, &[duty]);
                ledger.end_duty(slot, validator, role, DutyEnd::Failed(FailureReason::NoProposal));
            }
            let ended =
                ledger.duty_metrics().ended.into_iter().map(|(end, count)| (end.in_dead_committee, count));
            assert_eq!(ended.collect::<Vec<_>>(), [(false, 1), (true, 1)]);
            assert_eq!((ledger.failed_proposals(), ledger.duty_counts().failed), (failed_proposals, 2));
            ledger.mute_alerts_for(std::iter::empty(), Slot(21 + Ledger::SLOTS));
            assert!(ledger.inner.lock().alert_exemptions.0.is_empty());
        }
    }
}
