//! Lists our upcoming block proposals and sync committee memberships, from the duty cache.

use std::ops::RangeInclusive;

use beacon::{BeaconError, BeaconNodes};
use types::rules::NetworkRules;
use types::{CommitteeId, Epoch, PublicKeyBytes, Slot, ValidatorIndex};

use super::Overview;
use crate::state::duty_cache::DutyCache;

/// The current and future proposal and sync committee duties of our validators.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UpcomingDuties {
    /// Proposals from the current slot on, the nearest first.
    pub proposals: Vec<(Slot, ValidatorIndex, CommitteeId)>,
    /// The last slot up to which all proposers are known.
    pub proposals_known_until: Option<Slot>,
    /// For each sync committee period whose members are known: its slots, and our validators in it.
    pub sync_committees: Vec<(RangeInclusive<Slot>, Vec<ValidatorIndex>)>,
}

impl Overview {
    /// Returns the upcoming proposal and sync committee duties of our validators.
    #[must_use]
    pub fn upcoming_duties(&self) -> UpcomingDuties {
        let directory = self.directory.load();
        let committee_of = |key: &PublicKeyBytes| directory.operated_validator(key).map(|own| own.committee);
        let network = &self.clock.rules().network;
        collect_upcoming_duties(&self.duty_cache, network, self.clock.slot(), committee_of)
    }

    /// Looks up our seats in the next sync committee, unless they are known. The chain fixes them a whole
    /// period ahead, long before duties need them.
    ///
    /// # Errors
    /// No beacon node tells.
    pub async fn foresee_sync_committee(&self, beacon: &BeaconNodes) -> Result<(), BeaconError> {
        let epoch = self.clock.epoch();
        let length = self.clock.rules().network.preset.epochs_per_sync_committee_period();
        let period = self.clock.sync_period_of(epoch).saturating_add(1);
        let asked =
            self.statuses.own_indices(&self.directory.load(), |status| status.syncs_in(epoch, length));
        if asked.is_empty() || self.duty_cache.has_foreseen_sync_duties(period, &asked) {
            return Ok(());
        }
        let first = Epoch(period.saturating_mul(length));
        let seats = beacon.sync_duties(first, &Vec::from_iter(asked.clone())).await?;
        self.duty_cache.put_foreseen_sync_duties(period, asked, seats.duties);
        Ok(())
    }
}

/// Collects upcoming duties. `committee_of` returns `None` for validators that this node does not serve.
fn collect_upcoming_duties(
    duties: &DutyCache,
    network: &NetworkRules,
    now: Slot,
    committee_of: impl Fn(&PublicKeyBytes) -> Option<CommitteeId>,
) -> UpcomingDuties {
    let (mut all, current) = (UpcomingDuties::default(), network.epoch_of(now));
    let epochs = [current, current.saturating_add(1)];
    for epoch in epochs.into_iter().take_while(|epoch| duties.has_proposers(*epoch)) {
        let last = network.last_slot(epoch);
        let slots = (network.first_slot(epoch).max(now).get()..=last.get()).map(Slot);
        for duty in slots.flat_map(|slot| duties.proposer_duties(epoch, slot)) {
            let committee = committee_of(&duty.public_key);
            all.proposals.extend(committee.map(|committee| (duty.slot, duty.validator_index, committee)));
        }
        all.proposals_known_until = Some(last);
    }
    let (period, length) =
        (network.sync_period_of(current), network.preset.epochs_per_sync_committee_period());
    let start = |period: u64| network.first_slot(Epoch(period.saturating_mul(length)));
    for period in [period, period.saturating_add(1)] {
        let Some(sync_duties) = duties.known_sync_duties(period) else { continue };
        let own = sync_duties.into_iter().filter(|duty| committee_of(&duty.public_key).is_some());
        let mut members: Vec<_> = own.map(|duty| duty.validator_index).collect();
        members.sort_unstable();
        all.sync_committees
            .push((start(period)..=start(period.saturating_add(1)).saturating_sub(1), members));
    }
    all
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use beacon::{ProposerDuties, ProposerDuty, SyncDuty};
    use types::Root;

    use super::*;

    const COMMITTEE: CommitteeId = CommitteeId([7; 32]);

    /// In slot 40 of mainnet. Validators below 10 are ours.
    fn ahead(duties: &DutyCache) -> UpcomingDuties {
        let network = NetworkRules::builtin("mainnet").unwrap();
        collect_upcoming_duties(duties, &network, Slot(40), |key| (key.0[0] < 10).then_some(COMMITTEE))
    }

    fn proposers(slots: &[(u64, u8)]) -> ProposerDuties {
        let duty = |(slot, validator): &(u64, u8)| ProposerDuty {
            public_key: PublicKeyBytes([*validator; 48]),
            validator_index: ValidatorIndex((*validator).into()),
            slot: Slot(*slot),
        };
        let duties = slots.iter().map(duty).collect();
        ProposerDuties { dependent_root: Root::ZERO, execution_optimistic: false, duties }
    }

    #[test]
    fn own_proposals_are_told_from_now_on_as_far_as_all_are_known() {
        let duties = DutyCache::default();
        duties.put_proposers(Epoch(2), proposers(&[(64, 3), (95, 11)]));
        assert_eq!(ahead(&duties), UpcomingDuties::default(), "nothing is known of this epoch");
        duties.put_proposers(Epoch(1), proposers(&[(39, 1), (40, 2), (41, 12)]));
        let all = ahead(&duties);
        let own = [(40, 2), (64, 3)].map(|(slot, index)| (Slot(slot), ValidatorIndex(index), COMMITTEE));
        assert_eq!((all.proposals, all.proposals_known_until), (own.to_vec(), Some(Slot(95))));
    }

    #[test]
    fn a_period_without_a_seat_is_told_from_one_that_is_not_known() {
        let duties = DutyCache::default();
        let seat = |validator: u8| SyncDuty {
            public_key: PublicKeyBytes([validator; 48]),
            validator_index: ValidatorIndex(validator.into()),
            seats: vec![0],
        };
        duties.put_sync_duties(0, BTreeSet::new(), vec![seat(11)]);
        assert_eq!(ahead(&duties).sync_committees, [(Slot(0)..=Slot(8_191), vec![])]);
        duties.put_foreseen_sync_duties(1, BTreeSet::new(), vec![seat(3)]);
        assert_eq!(ahead(&duties).sync_committees[1].1, [ValidatorIndex(3)]);
        assert!(duties.own_sync_duties(1).is_empty(), "no duty rests on what was foreseen");
        duties.put_sync_duties(1, BTreeSet::new(), vec![seat(5), seat(4)]);
        let next = (Slot(8_192)..=Slot(16_383), vec![ValidatorIndex(4), ValidatorIndex(5)]);
        assert_eq!(ahead(&duties).sync_committees[1], next);
    }
}
