//! Answers gossip validation's queries about beacon duties from the [`DutyCache`].

use types::rules::NetworkRules;
use types::{Epoch, PublicKeyBytes, Slot, ValidatorIndex};
use validation::{DutyKnowledge, DutyView};

use crate::state::duty_cache::DutyCache;
use crate::state::exits::ExitTracker;

/// Gives gossip validation read access to the cached duties and to the exits requested on the contract.
pub(crate) struct DutyCacheView<'a> {
    pub duty_cache: &'a DutyCache,
    /// The requested voluntary exits. `None` in an observer node, which tracks no exits and ignores their
    /// messages.
    pub exits: Option<&'a ExitTracker>,
    pub rules: &'a NetworkRules,
}

impl DutyView for DutyCacheView<'_> {
    /// Returns whether the validator proposes in `slot`, according to the cached duties.
    fn proposes(&self, slot: Slot, validator: ValidatorIndex) -> DutyKnowledge {
        to_duty_knowledge(self.duty_cache.is_proposer(self.rules.epoch_of(slot), slot, validator))
    }

    /// Returns whether the validator may publish proposer preferences for `slot`, which requires that it
    /// proposes in that slot.
    fn tells_builders(&self, slot: Slot, validator: ValidatorIndex) -> DutyKnowledge {
        to_duty_knowledge(self.duty_cache.may_send_preferences(self.rules.epoch_of(slot), slot, validator))
    }

    /// Returns `true` if the validator is in the sync committee of `epoch` or of the epoch after. The latter
    /// counts because a new period's members already sign in the last slot before it.
    fn in_sync_committee(&self, epoch: Epoch, validator: ValidatorIndex) -> bool {
        let of = |epoch| self.duty_cache.is_in_sync_committee(self.rules.sync_period_of(epoch), validator);
        of(epoch) || of(epoch.saturating_add(1))
    }

    /// Returns how many times the validator's exit was requested on the contract for this duty slot.
    fn exits(&self, slot: Slot, validator: &PublicKeyBytes) -> u64 {
        self.exits.map_or(0, |exits| exits.request_count(slot, validator))
    }
}

/// Converts a duty cache lookup to a [`DutyKnowledge`]: the validator has the duty, does not have it, or
/// (`None`) the duties are not fetched yet.
const fn to_duty_knowledge(has_duty: Option<bool>) -> DutyKnowledge {
    match has_duty {
        Some(true) => DutyKnowledge::Yes,
        Some(false) => DutyKnowledge::No,
        None => DutyKnowledge::NotFetched,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use beacon::{Head, ProposerDuties, ProposerDuty, SyncDuty};
    use std::collections::BTreeSet;
    use types::Root;

    #[test]
    fn what_is_not_fetched_is_told_from_what_is_not() {
        let (rules, duty_cache) = (NetworkRules::builtin("mainnet").unwrap(), DutyCache::default());
        let exits = crate::state::exits::tests::none();
        let view = DutyCacheView { duty_cache: &duty_cache, exits: Some(&exits), rules: &rules };
        let key = PublicKeyBytes([1; 48]);
        assert_eq!(view.proposes(Slot(33), ValidatorIndex(5)), DutyKnowledge::NotFetched);
        let duty = ProposerDuty { public_key: key, validator_index: ValidatorIndex(5), slot: Slot(33) };
        let duties =
            ProposerDuties { dependent_root: Root::ZERO, execution_optimistic: false, duties: vec![duty] };
        duty_cache.put_proposers(Epoch(1), duties);
        assert_eq!(view.proposes(Slot(33), ValidatorIndex(5)), DutyKnowledge::Yes);
        assert_eq!(view.proposes(Slot(34), ValidatorIndex(5)), DutyKnowledge::No);
    }

    /// Peers tell builders anew as soon as they see the reorganisation, which may be before we have asked who
    /// proposes now.
    #[test]
    fn after_a_reorganisation_nobody_is_known_to_have_no_proposal() {
        let (rules, duty_cache) = (NetworkRules::builtin("mainnet").unwrap(), DutyCache::default());
        let exits = crate::state::exits::tests::none();
        let view = DutyCacheView { duty_cache: &duty_cache, exits: Some(&exits), rules: &rules };
        let tells = |index| view.tells_builders(Slot(70), ValidatorIndex(index));
        assert_eq!(tells(5), DutyKnowledge::NotFetched);
        let proposals = |root| {
            let (public_key, validator_index) = (PublicKeyBytes([1; 48]), ValidatorIndex(5));
            let duties = vec![ProposerDuty { public_key, validator_index, slot: Slot(70) }];
            ProposerDuties { dependent_root: Root::repeat_byte(root), execution_optimistic: false, duties }
        };
        duty_cache.put_proposers(Epoch(2), proposals(1));
        duty_cache.put_preference_duties(Epoch(2), proposals(1));
        assert_eq!([tells(5), tells(6)], [DutyKnowledge::Yes, DutyKnowledge::No]);
        let head = Head {
            slot: Slot(50),
            block: Root::repeat_byte(9),
            epoch_transition: false,
            previous_duty_dependent_root: Root::repeat_byte(8),
            current_duty_dependent_root: Root::repeat_byte(2),
            execution_optimistic: false,
        };
        duty_cache.invalidate(Epoch(1), &head);
        assert_eq!([tells(5), tells(6)], [DutyKnowledge::NotFetched; 2]);
    }

    #[test]
    fn a_seat_is_one_from_the_last_epoch_before_its_period_on() {
        let (rules, duty_cache) = (NetworkRules::builtin("mainnet").unwrap(), DutyCache::default());
        let duty = SyncDuty {
            public_key: PublicKeyBytes([1; 48]),
            validator_index: ValidatorIndex(5),
            seats: vec![3],
        };
        duty_cache.put_sync_duties(1, BTreeSet::from([ValidatorIndex(5)]), vec![duty]);
        let exits = crate::state::exits::tests::none();
        let view = DutyCacheView { duty_cache: &duty_cache, exits: Some(&exits), rules: &rules };
        let sits = |epoch| view.in_sync_committee(Epoch(epoch), ValidatorIndex(5));
        assert!(!sits(254) && sits(255) && sits(256) && sits(511) && !sits(512));
    }
}
