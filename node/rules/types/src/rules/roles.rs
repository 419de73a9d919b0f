//! What each role may do and for how long, as data keyed by the forks of the slot.
//!
//! Source: `ssv-spec qbft/timeout.go`, `ssv message/validation/const.go`, `ssv protocol/v2/qbft/roundtimer`;
//! for Gloas `SIPs sips/epbs_support.md`, `sips/qbft_round_timers_glamsterdam_non_proposer.md`.

use super::{NetworkRules, SlotForks, whole_millis};
use crate::ids::Round;
use crate::message::PartialSignatureType;
use crate::role::RunnerRole;

/// What a role's round timers count from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoundBase {
    /// From a moment after the start of the slot, in milliseconds: every operator's timer fires at the same
    /// time.
    SlotStart(u64),
    /// From the moment this operator enters the round.
    RoundEntry,
}

/// When a slot's messages are first accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Opening {
    /// Milliseconds before the slot: clocks differ, and an operator may be ready early.
    BeforeSlot(u64),
    /// From the start of the epoch before that of the slot, less the usual margin for clocks.
    EpochBefore,
}

/// The rules of one role under given forks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RoleRules {
    /// What the round timers count from; `None` for a role without consensus.
    pub round_base: Option<RoundBase>,
    /// The last round whose messages are accepted; `None` for a role without consensus.
    pub max_round: Option<Round>,
    /// When messages are first accepted.
    pub opening: Opening,
    /// Slots for which a message stays valid after its own; `None` if unlimited.
    pub ttl_slots: Option<u64>,
    /// The role's partial signature bundle types.
    pub partial_types: &'static [PartialSignatureType],
}

/// Extra slots that a message may be late, in any role.
const LATE_SLOT_ALLOWANCE: u64 = 2;

/// How early a message may arrive (`ssv message/validation/const.go`, from 2.5.0 on). Partial signatures are
/// sent once, as the slot begins by their sender's clock.
pub(super) const EARLY_MILLIS: u64 = 1_050;

impl NetworkRules {
    /// The rules of a role, or `None` where the forks do not have it.
    #[must_use]
    pub fn role_rules(&self, forks: SlotForks, role: RunnerRole) -> Option<RoleRules> {
        use PartialSignatureType as Type;
        if !role.exists_in(forks) {
            return None;
        }
        let votes = Some(RoundBase::SlotStart(whole_millis(self.times().votes_due(forks.beacon))));
        let aggregates = Some(RoundBase::SlotStart(whole_millis(self.times().aggregates_due(forks.beacon))));
        let long = Some(self.slots_per_epoch().saturating_add(LATE_SLOT_ALLOWANCE));
        let short = Some(LATE_SLOT_ALLOWANCE.saturating_add(1));
        let (round_base, max_round, ttl_slots, partial_types): (_, _, _, &'static [Type]) = match role {
            RunnerRole::Committee => (votes, Some(Round(12)), long, &[Type::PostConsensus]),
            RunnerRole::Aggregator => {
                (aggregates, Some(Round(12)), long, &[Type::PostConsensus, Type::SelectionProof])
            }
            RunnerRole::AggregatorCommittee => {
                (aggregates, Some(Round(12)), long, &[Type::PostConsensus, Type::AggregatorCommittee])
            }
            // Two rounds: a later block would be orphaned (`SIPs sips/qbft_round_timeouts_glamsterdam.md`).
            RunnerRole::Proposer => {
                (Some(RoundBase::RoundEntry), Some(Round(2)), short, &[Type::PostConsensus, Type::Randao])
            }
            RunnerRole::SyncCommitteeContribution => {
                (aggregates, Some(Round(6)), short, &[Type::PostConsensus, Type::ContributionProofs])
            }
            RunnerRole::ValidatorRegistration => (None, None, None, &[Type::ValidatorRegistration]),
            RunnerRole::VoluntaryExit => (None, None, None, &[Type::VoluntaryExit]),
            RunnerRole::PayloadAttester => (None, None, short, &[Type::PayloadAttestation]),
            RunnerRole::ProposerPreferences => (
                None,
                None,
                Some(LATE_SLOT_ALLOWANCE),
                &[Type::ProposerPreferences, Type::BuilderRequestAuth],
            ),
            RunnerRole::Other(_) => return None,
        };
        let opening = if role == RunnerRole::ProposerPreferences {
            Opening::EpochBefore
        } else {
            Opening::BeforeSlot(EARLY_MILLIS)
        };
        Some(RoleRules { round_base, max_round, opening, ttl_slots, partial_types })
    }

    /// When a round of a role ends, in milliseconds.
    ///
    /// `None` for a role without consensus or that the forks do not have.
    #[must_use]
    pub fn round_end(&self, forks: SlotForks, role: RunnerRole, round: Round) -> Option<RoundEnd> {
        Some(match self.role_rules(forks, role)?.round_base? {
            RoundBase::SlotStart(base) => {
                RoundEnd::SinceSlotStart(base.saturating_add(self.timeouts.total_millis(round)))
            }
            RoundBase::RoundEntry => RoundEnd::SinceRoundEntry(self.timeouts.proposer_ms),
        })
    }

    /// The highest round that one operator can be in, this long after the slot's start; `None` where only
    /// [`RoleRules::max_round`] counts.
    ///
    /// Before Gloas the role's [`RoundBase`] is deliberately not subtracted
    /// (`ssv message/validation/consensus_validation.go`).
    #[must_use]
    pub fn estimated_round(
        &self,
        forks: SlotForks,
        role: RunnerRole,
        since_slot_millis: u64,
    ) -> Option<Round> {
        match self.role_rules(forks, role)?.round_base? {
            RoundBase::RoundEntry => None,
            RoundBase::SlotStart(base) if forks.beacon.is_gloas() => {
                Some(self.timeouts.estimated_round(since_slot_millis.saturating_sub(base)))
            }
            RoundBase::SlotStart(_) => Some(self.timeouts.estimated_round(since_slot_millis)),
        }
    }
}

/// When a round ends, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoundEnd {
    /// After the start of the slot.
    SinceSlotStart(u64),
    /// After this operator entered the round.
    SinceRoundEntry(u64),
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::beacon::BeaconFork;
    use crate::role::SsvFork;

    const ALAN: SlotForks = SlotForks { ssv: SsvFork::Alan, beacon: BeaconFork::Fulu };
    const BOOLE: SlotForks = SlotForks { ssv: SsvFork::Boole, beacon: BeaconFork::Fulu };
    const GLOAS: SlotForks = SlotForks { ssv: SsvFork::Alan, beacon: BeaconFork::Gloas };
    const BOOLE_GLOAS: SlotForks = SlotForks { ssv: SsvFork::Boole, beacon: BeaconFork::Gloas };

    fn mainnet() -> NetworkRules {
        NetworkRules::builtin("mainnet").unwrap()
    }

    #[test]
    fn published_ends_of_rounds() {
        let rules = mainnet();
        let end = |forks, role, round| rules.round_end(forks, role, Round(round)).unwrap();
        for (round, seconds) in [(1, 6), (2, 8), (8, 20), (9, 140), (10, 260), (11, 380)] {
            let expected = RoundEnd::SinceSlotStart(seconds * 1000);
            assert_eq!(end(ALAN, RunnerRole::Committee, round), expected);
            let expected = RoundEnd::SinceSlotStart((seconds + 4) * 1000);
            assert_eq!(end(ALAN, RunnerRole::Aggregator, round), expected);
            assert_eq!(end(ALAN, RunnerRole::SyncCommitteeContribution, round), expected);
            assert_eq!(end(BOOLE, RunnerRole::AggregatorCommittee, round), expected);
        }
        assert_eq!(rules.round_end(ALAN, RunnerRole::VoluntaryExit, Round(1)), None);
    }

    #[test]
    fn published_ends_of_rounds_at_gloas() {
        let rules = mainnet();
        let end = |forks, role, round| rules.round_end(forks, role, Round(round)).unwrap();
        let seconds = [5, 7, 9, 11, 13, 15, 17, 19, 139, 259, 379, 499];
        for (round, seconds) in (1..).zip(seconds) {
            let expected = RoundEnd::SinceSlotStart(seconds * 1000);
            assert_eq!(end(GLOAS, RunnerRole::Committee, round), expected);
            assert_eq!(end(BOOLE_GLOAS, RunnerRole::Committee, round), expected);
            let expected = RoundEnd::SinceSlotStart((seconds + 3) * 1000);
            assert_eq!(end(GLOAS, RunnerRole::Aggregator, round), expected);
            assert_eq!(end(GLOAS, RunnerRole::SyncCommitteeContribution, round), expected);
            assert_eq!(end(BOOLE_GLOAS, RunnerRole::AggregatorCommittee, round), expected);
        }
    }

    #[test]
    fn a_proposer_has_two_short_rounds_at_every_slot() {
        let rules = mainnet();
        for forks in [ALAN, BOOLE, GLOAS, BOOLE_GLOAS] {
            let proposer = rules.role_rules(forks, RunnerRole::Proposer).unwrap();
            assert_eq!(proposer.max_round, Some(Round(2)));
            for round in [1, 2] {
                let end = rules.round_end(forks, RunnerRole::Proposer, Round(round));
                assert_eq!(end, Some(RoundEnd::SinceRoundEntry(1_500)));
            }
            assert_eq!(rules.estimated_round(forks, RunnerRole::Proposer, 0), None);
        }
    }

    /// With t seconds since the start of the slot: 1 until the head start is over, then as the rounds end.
    #[test]
    fn the_estimate_at_gloas_counts_from_where_the_rounds_do() {
        let rules = mainnet();
        let at = |forks, role, millis| rules.estimated_round(forks, role, millis).unwrap().get();
        let table = [(0, 1), (2_999, 1), (4_999, 1), (5_000, 2), (17_000, 8), (19_000, 9), (139_000, 10)];
        for (millis, round) in table {
            assert_eq!(at(GLOAS, RunnerRole::Committee, millis), round, "{millis}");
            assert_eq!(at(GLOAS, RunnerRole::Aggregator, millis + 3_000), round, "{millis}");
        }
        assert_eq!(at(ALAN, RunnerRole::Committee, 2_000), 2, "before Gloas from the start of the slot");
    }

    #[test]
    fn windows_follow_the_preset() {
        let ttl = |role| mainnet().role_rules(ALAN, role).unwrap().ttl_slots;
        assert_eq!(ttl(RunnerRole::Committee), Some(34));
        assert_eq!(ttl(RunnerRole::Proposer), Some(3));
        assert_eq!(ttl(RunnerRole::VoluntaryExit), None);
    }

    #[test]
    fn a_role_of_another_fork_has_no_rules() {
        let rules = mainnet();
        assert_eq!(rules.role_rules(ALAN, RunnerRole::AggregatorCommittee), None);
        assert_eq!(rules.role_rules(BOOLE, RunnerRole::Aggregator), None);
        assert_eq!(rules.role_rules(BOOLE, RunnerRole::PayloadAttester), None);
        assert_eq!(rules.role_rules(GLOAS, RunnerRole::ValidatorRegistration), None);
    }
}
