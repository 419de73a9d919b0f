//! Selects the duty records that belong to one duty runner.

use journal::{DutyRecord, DutyRole};
use types::{CommitteeId, RunnerRole, Slot, ValidatorIndex};

/// Selects the duty records that one runner updates: by slot, committee, role and, optionally, validator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct DutyScope {
    pub slot: Slot,
    pub committee: CommitteeId,
    pub role: RunnerRole,
    /// The validator of a single-validator duty, or `None` for all validators of the committee.
    pub validator: Option<ValidatorIndex>,
}

impl DutyScope {
    /// Returns `true` if the duty record matches this scope's committee, role and validator. The slot is not
    /// compared.
    pub(crate) fn matches_record(&self, record: &DutyRecord) -> bool {
        record.committee_id == self.committee
            && runner_roles(record.role).contains(&self.role)
            && self.validator.is_none_or(|validator| validator == record.validator_index)
    }
}

/// Returns the roles of the runners that can perform a duty. Aggregation has two, because it runs per
/// validator or per committee depending on the SSV fork.
pub(super) const fn runner_roles(role: DutyRole) -> &'static [RunnerRole] {
    match role {
        DutyRole::Attester | DutyRole::SyncCommittee => &[RunnerRole::Committee],
        DutyRole::Aggregator => &[RunnerRole::Aggregator, RunnerRole::AggregatorCommittee],
        DutyRole::SyncCommitteeContribution => {
            &[RunnerRole::SyncCommitteeContribution, RunnerRole::AggregatorCommittee]
        }
        DutyRole::Proposer => &[RunnerRole::Proposer],
        DutyRole::ValidatorRegistration => &[RunnerRole::ValidatorRegistration],
        DutyRole::VoluntaryExit => &[RunnerRole::VoluntaryExit],
        DutyRole::PayloadAttester => &[RunnerRole::PayloadAttester],
        DutyRole::ProposerPreferences => &[RunnerRole::ProposerPreferences],
    }
}
