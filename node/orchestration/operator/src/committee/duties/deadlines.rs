//! When a duty is due, and when it expires. An expired duty is given up, and its unfinished parts end as
//! failed.

use types::rules::{ChainRules, NetworkRules, RoundBase};
use types::{Round, RunnerRole, Slot};

/// Returns the number of slots that a duty stays useful after its scheduled slot, or `None` if it never
/// expires.
///
/// | Role | Slots | Because |
/// |---|---|---|
/// | committee, aggregators | an epoch | an attestation can be included until the end of the next epoch |
/// | proposer | 1 | no proposer builds on a block that arrives after the next one is due |
/// | contribution | 0 | gossip forwards a sync contribution only in its own slot |
/// | registration | an epoch | a registration stays valid until the next one replaces it |
/// | exit | for ever | the owner requests an exit only once |
/// | payload attestation | 0 | only the next slot's block can include it |
/// | preferences | 0 | they apply only to the block of their slot |
const fn lifetime_slots(rules: &NetworkRules, role: RunnerRole) -> Option<u64> {
    match role {
        RunnerRole::Committee
        | RunnerRole::Aggregator
        | RunnerRole::AggregatorCommittee
        | RunnerRole::ValidatorRegistration
        | RunnerRole::Other(_) => Some(rules.slots_per_epoch()),
        RunnerRole::Proposer => Some(1),
        RunnerRole::SyncCommitteeContribution
        | RunnerRole::PayloadAttester
        | RunnerRole::ProposerPreferences => Some(0),
        RunnerRole::VoluntaryExit => None,
    }
}

/// Returns `true` if a duty of `slot` has expired by slot `now`.
pub(crate) fn is_expired(rules: &NetworkRules, role: RunnerRole, slot: Slot, now: Slot) -> bool {
    lifetime_slots(rules, role).is_some_and(|slots| now > slot.saturating_add(slots))
}

/// Returns how many milliseconds into the slot a duty of this role is due. At that time the beacon node has
/// the duty's data, and QBFT should begin. Returns 0 for a role whose QBFT rounds are not timed from the
/// start of the slot.
pub(crate) fn due_offset_millis(rules: &ChainRules, role: RunnerRole, slot: Slot) -> u64 {
    match rules.role_rules(slot, role).and_then(|rules| rules.round_base) {
        Some(RoundBase::SlotStart(millis)) => millis,
        Some(RoundBase::RoundEntry) | None => 0,
    }
}

/// Returns the cutoff round, at which a duty's QBFT instance stops. Peers accept a role's messages only up to
/// a maximum round, so the cutoff is at most that maximum plus one.
pub fn cutoff_round(rules: &ChainRules, role: RunnerRole, slot: Slot) -> Round {
    let last = rules.role_rules(slot, role).and_then(|rules| rules.max_round);
    let cut_off = rules.network.timeouts.cutoff_round;
    last.map_or(cut_off, |last| cut_off.min(Round(last.get().saturating_add(1))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::plan::tests::gloas_chain;

    #[test]
    fn duties_end_when_they_help_nobody() {
        let rules = NetworkRules::builtin("mainnet").unwrap();
        let over = |role, now| is_expired(&rules, role, Slot(100), Slot(now));
        assert!(!over(RunnerRole::Proposer, 101) && over(RunnerRole::Proposer, 102));
        assert!(!over(RunnerRole::SyncCommitteeContribution, 100));
        assert!(over(RunnerRole::SyncCommitteeContribution, 101));
        assert!(!over(RunnerRole::Committee, 132) && over(RunnerRole::Committee, 133));
        assert!(!over(RunnerRole::VoluntaryExit, u64::MAX));
    }

    /// The last slot before Gloas, and the first of it.
    const AROUND_GLOAS: [Slot; 2] = [Slot(319), Slot(320)];

    #[test]
    fn attestations_and_aggregates_are_due_earlier_from_gloas_on() {
        let rules = gloas_chain(10);
        let roles = [RunnerRole::Committee, RunnerRole::Aggregator, RunnerRole::Proposer];
        let due = AROUND_GLOAS.map(|slot| roles.map(|role| due_offset_millis(&rules, role, slot)));
        assert_eq!(due, [[4_000, 8_000, 0], [3_000, 6_000, 0]]);
    }

    #[test]
    fn consensus_stops_at_the_last_useful_round() {
        let rules = gloas_chain(10);
        for slot in AROUND_GLOAS {
            let cut = |role| cutoff_round(&rules, role, slot);
            assert_eq!([cut(RunnerRole::Committee), cut(RunnerRole::Aggregator)], [Round(12); 2]);
            assert_eq!(cut(RunnerRole::Proposer), Round(3));
            assert_eq!(cut(RunnerRole::SyncCommitteeContribution), Round(7));
        }
    }
}
