//! Selects the ledger records that belong to one duty runner.

use journal::{DutyRecord, DutyRole};
use types::{CommitteeId, RunnerRole, Slot, ValidatorIndex};

/// Identifies the ledger records that one duty runner updates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Scope {
    pub slot: Slot,
    pub committee: CommitteeId,
    pub role: RunnerRole,
    /// The validator of a single-validator duty, or `None` for all validators of the committee.
    pub validator: Option<ValidatorIndex>,
}

impl Scope {
    /// Returns `true` if the record belongs to this runner.
    pub(crate) fn covers(&self, record: &DutyRecord) -> bool {
        record.committee_id == self.committee
            && self.includes_role(record.role)
            && self.validator.is_none_or(|validator| validator == record.validator_index)
    }

    const fn includes_role(&self, role: DutyRole) -> bool {
        match self.role {
            RunnerRole::Committee => matches!(role, DutyRole::Attester | DutyRole::SyncCommittee),
            RunnerRole::AggregatorCommittee => {
                matches!(role, DutyRole::Aggregator | DutyRole::SyncCommitteeContribution)
            }
            RunnerRole::Aggregator => matches!(role, DutyRole::Aggregator),
            RunnerRole::Proposer => matches!(role, DutyRole::Proposer),
            RunnerRole::SyncCommitteeContribution => matches!(role, DutyRole::SyncCommitteeContribution),
            RunnerRole::ValidatorRegistration => matches!(role, DutyRole::ValidatorRegistration),
            RunnerRole::VoluntaryExit => matches!(role, DutyRole::VoluntaryExit),
            RunnerRole::PayloadAttester => matches!(role, DutyRole::PayloadAttester),
            RunnerRole::ProposerPreferences => matches!(role, DutyRole::ProposerPreferences),
            RunnerRole::Other(_) => false,
        }
    }
}
