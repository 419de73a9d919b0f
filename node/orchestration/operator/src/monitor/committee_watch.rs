//! Evaluates the health of each of our committees once per slot, for the API and readiness.
//! [`health::committee`] defines the states, and [`crate::monitor::quorum_watch`] collects the evidence.
//!
//! **Bound**: one entry for each of our committees.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use arc_swap::ArcSwap;
use health::committee::{Committee, Committees, Health, State};
use parking_lot::Mutex;
use types::{Address, CommitteeId, NetworkRules, Slot};

use crate::ledger::Ledger;
use crate::monitor::quorum_watch::QuorumMonitor;
use crate::state::directory::RegistrySnapshot;
use crate::state::validator_statuses::ValidatorStatuses;

/// Every committee with an active validator should have had a duty within this many epochs of this node's
/// first duty. Validators attest in every epoch, but we allow more, because key shares skip an epoch when the
/// slashing protection database is new.
const FIRST_EPOCHS: u64 = 3;

/// The inputs for evaluating the health of our committees.
#[derive(Clone, Copy)]
pub(crate) struct HealthInputs<'a> {
    pub rules: &'a NetworkRules,
    pub directory: &'a RegistrySnapshot,
    pub statuses: &'a ValidatorStatuses,
    pub quorums: &'a QuorumMonitor,
    pub ledger: &'a Ledger,
}

/// A committee's validators in clusters that are not liquidated, counted by owner.
#[derive(Default)]
struct ValidatorCounts {
    by_owner: BTreeMap<Address, usize>,
    /// Whether at least one of the validators is active, or has an unknown status.
    is_active: bool,
}

/// The latest evaluated health of each of our committees.
#[derive(Debug, Default)]
pub(crate) struct CommitteeMonitor {
    latest: ArcSwap<(Slot, Arc<Committees>)>,
    acknowledged: ArcSwap<BTreeSet<CommitteeId>>,
    last_idle: Mutex<Option<Slot>>,
}

impl CommitteeMonitor {
    /// Returns the slot of the last evaluation, and the committees' health at that slot.
    pub(crate) fn latest_health(&self) -> (Slot, Arc<Committees>) {
        (**self.latest.load()).clone()
    }

    /// Returns the last slot in which this node had no validator.
    pub(crate) fn last_idle_slot(&self) -> Option<Slot> {
        *self.last_idle.lock()
    }

    /// Sets the committees that the node's administrator has acknowledged as not working. Takes effect at the
    /// next health evaluation.
    pub(crate) fn set_muted_committees(&self, committees: Arc<BTreeSet<CommitteeId>>) {
        self.acknowledged.store(committees);
    }

    /// Evaluates the health of each of our committees and logs the changes. It also mutes the duty failure
    /// alerts of committees that are expected to fail.
    pub(crate) fn update_health(&self, sources: HealthInputs<'_>, now: Slot) {
        let HealthInputs { rules, directory, quorums, ledger, .. } = sources;
        if directory.own_validators().next().is_none() {
            *self.last_idle.lock() = Some(now);
        }
        let mut counts = count_validators(sources, now);
        let is_in_chain =
            |id, slot| ledger.committee_duty_record(slot, id).is_some_and(|record| record.included.is_some());
        let mut verdicts = quorums.check_health(directory, now, |id| counts.contains_key(&id), is_in_chain);
        let acknowledged = self.acknowledged.load();
        let all = directory.own_committees().map(|committee| {
            let ValidatorCounts { by_owner, is_active } = counts.remove(&committee.id).unwrap_or_default();
            let mut owners: Vec<_> = by_owner.into_iter().collect();
            owners.sort_by_key(|(_, validators)| Reverse(*validators));
            let state = if is_active { State::Unknown } else { State::Idle };
            Committee {
                id: committee.id,
                operators: committee.members.clone(),
                owners: owners.into_iter().map(|(owner, _)| owner).collect(),
                validators: committee.validators,
                is_acknowledged: acknowledged.contains(&committee.id),
                health: verdicts.remove(&committee.id).unwrap_or(Health { state, ..Health::default() }),
            }
        });
        let early = FIRST_EPOCHS.saturating_mul(rules.slots_per_epoch());
        let is_early = quorums.first_duty_slot().is_none_or(|began| now < began.saturating_add(early));
        let all = Arc::new(Committees::new(all, is_early));
        let written_off = all.iter().filter(|one| one.is_written_off());
        ledger.mute_alerts_for(written_off.map(|one| (one.id, one.is_acknowledged)), now);
        let before = self.latest.swap(Arc::new((now, Arc::clone(&all))));
        log_changes(&before.1, &all);
    }
}

/// Counts each committee's validators by owner, leaving out liquidated clusters.
fn count_validators(
    HealthInputs { rules, directory, statuses, .. }: HealthInputs<'_>,
    now: Slot,
) -> HashMap<CommitteeId, ValidatorCounts> {
    let epoch = rules.epoch_of(now);
    let known = statuses.snapshot();
    let mut counts = HashMap::<_, ValidatorCounts>::new();
    for own in directory.own_validators().filter(|own| !own.liquidated) {
        let committee = counts.entry(own.committee).or_default();
        let count = committee.by_owner.entry(own.owner).or_default();
        *count = count.saturating_add(1);
        committee.is_active = committee.is_active
            || known
                .get(&own.public_key)
                .map_or_else(|| !statuses.is_not_on_chain(&own.public_key), |one| one.attests_in(epoch));
    }
    counts
}

/// Logs the committees that have started or stopped failing since the last evaluation.
fn log_changes(before: &Committees, now: &Committees) {
    let state_in = |all: &Committees, id| all.get(id).map(|one| one.health.state).unwrap_or_default();
    let failing = now.iter().filter(|one| one.health.state.is_failing());
    for one in failing.filter(|one| state_in(before, one.id) != one.health.state) {
        if one.is_acknowledged {
            tracing::info!(acknowledged = true, "{one}");
        } else {
            tracing::warn!("{one}");
        }
    }
    for one in
        before.iter().filter(|one| one.health.state.is_failing() && !state_in(now, one.id).is_failing())
    {
        let committee = one.id;
        if one.health.state == State::NeverDecides {
            tracing::info!(%committee, "the committee decides again, or has no duties left");
        } else {
            tracing::info!(%committee, "the committee has a quorum again, or has no duties left");
        }
    }
}
