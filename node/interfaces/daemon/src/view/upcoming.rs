//! Upcoming duties, in the API's form.

use api::{SyncPeriod, Upcoming, UpcomingProposal};
use operator::Overview;
use types::{Slot, ValidatorIndex};

use super::hex;

pub(super) fn status(overview: &Overview) -> Upcoming {
    let all = overview.upcoming_duties();
    let proposals = all.proposals.into_iter().map(|(slot, validator, committee)| UpcomingProposal {
        slot: slot.get(),
        validator_index: validator.get(),
        committee_id: hex(&committee.0),
    });
    let periods = all.sync_committees.into_iter().map(|(slots, members)| SyncPeriod {
        from_slot: slots.start().get(),
        to_slot: slots.end().get(),
        validators: members.into_iter().map(ValidatorIndex::get).collect(),
    });
    Upcoming {
        proposals: proposals.collect(),
        proposals_known_until: all.proposals_known_until.map(Slot::get),
        sync_committees: periods.collect(),
    }
}
