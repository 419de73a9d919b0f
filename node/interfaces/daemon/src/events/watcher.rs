//! Polls the node's state for the event log, which reports what has changed. A failure never ends the node:
//! the next poll catches up.
//!
//! The contract is read when it changes, clusters once an epoch, and the rest once a slot. A slot without
//! changes writes nothing.

use std::sync::Arc;
use std::time::Duration;

use events::sources::{
    Brake, ClusterOutlook, ClusterRunway, FeeRaise, OwnValidator, ReadinessEvents, ScheduledFork,
    ValidatorState,
};
use events::{EventLog, EventsError};
use operator::{AssignedValidator, ConditionCause};
use registry::{Activity, Finalized, ValidatorSet};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::Instant;
use types::{Epoch, OperatorId, Slot};

use super::finality;
use crate::node::clusters::ClusterState;
use crate::node::{Known, RunningNode};

/// Poll interval until the registry is open.
const PAUSE_AT_START: Duration = Duration::from_millis(250);

#[derive(Default)]
struct Watcher {
    activity: Option<watch::Receiver<Option<Activity>>>,
    reported: Option<Activity>,
    /// The slot of the last poll of the validators.
    polled: Option<Slot>,
    /// The slot of the last reported committee health.
    judged: Slot,
    surveyed: Option<ValidatorSnapshot>,
    runways_of: Option<Epoch>,
    brakes: Vec<Brake>,
    /// A slashing or a release does not wait for the next slot.
    is_urgent: bool,
}

/// The inputs of validator events.
struct ValidatorSnapshot {
    validators: Vec<AssignedValidator>,
    set: Arc<ValidatorSet>,
    activity: Activity,
    /// A share is not armed yet, so no validator is newly ready.
    has_waiting: bool,
}

impl ValidatorSnapshot {
    fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.set, &other.set)
            && Arc::ptr_eq(&self.activity.entries, &other.activity.entries)
            && self.validators == other.validators
            && self.has_waiting == other.has_waiting
    }
}

pub(super) async fn run(node: &Arc<RunningNode>, readiness: &ReadinessEvents) {
    let (claim, claims) = watch::channel(None);
    tokio::join!(keep_polling(node, readiness, claim), finality::run(node, claims));
}

/// `claim` gets the execution client's finalized block once the log has the events up to it.
async fn keep_polling(
    node: &Arc<RunningNode>,
    readiness: &ReadinessEvents,
    claim: watch::Sender<Option<Finalized>>,
) {
    let (mut watcher, mut has_failed, mut due) = (Watcher::default(), false, Instant::now());
    loop {
        let (shared, now) = (Arc::clone(node), Instant::now());
        let is_due = due <= now;
        let mut done;
        (done, watcher) = spawn_blocking(move || (watcher.poll(&shared), watcher))
            .await
            .unwrap_or_else(|panic| (Err(panic.into()), Watcher::default()));
        claim.send_replace(watcher.reported.as_ref().and_then(|activity| activity.finalized));
        if is_due {
            done = done.and(report_readiness(node, readiness).await.map_err(Into::into));
            let known = node.known.load_full().filter(|_| watcher.activity.is_some());
            let slot = known.map(|known| Duration::from_millis(known.clock.rules().network.slot_millis()));
            due = now.checked_add(slot.unwrap_or(PAUSE_AT_START)).unwrap_or(now);
        }
        // A failed journal logs its own error.
        if let (Err(error), false, None) = (&done, has_failed, node.log.failure()) {
            tracing::error!(%error, "cannot write events; duties continue");
        }
        has_failed = done.is_err() || (has_failed && !is_due);
        match &mut watcher.activity {
            Some(activity) => tokio::select! {
                Ok(()) = activity.changed() => {}
                () = node.slashings.news.notified() => watcher.is_urgent = true,
                () = tokio::time::sleep_until(due) => {}
            },
            None => tokio::time::sleep_until(due).await,
        }
    }
}

pub(super) async fn report_readiness(
    node: &RunningNode,
    events: &ReadinessEvents,
) -> Result<(), EventsError> {
    let (operator, health) = (node.operator(), node.report());
    let (failure, events) = (node.log.failure(), events.clone());
    node.events.log().blocking(move |log| events.report(log, operator, &health, failure)).await
}

impl Watcher {
    fn poll(&mut self, node: &RunningNode) -> anyhow::Result<()> {
        let Some(known) = node.known.load_full() else { return Ok(()) };
        let (log, now) = (node.events.log(), known.clock.slot());
        // Read before the contract's events, so a validator is never ready before it is assigned.
        let is_due = std::mem::take(&mut self.is_urgent) || self.polled != Some(now);
        let overview = node.overview.load_full().filter(|_| is_due);
        let has_waiting = overview.as_ref().is_some_and(|overview| overview.waiting_share_count() > 0);
        let validators = overview.map(|overview| node.slashings.validators(&overview));
        let activity =
            self.activity.get_or_insert_with(|| known.registry.activity()).borrow_and_update().clone();
        let (Some(activity), set) = (activity, known.registry.set()) else { return Ok(()) };
        log.report_contract(&activity, self.reported.take().as_ref(), &set)?;
        self.reported = Some(activity.clone());
        log.report_forks(forks(node, &known))?;
        self.report_committees(node, log)?;
        let Some(validators) = validators else { return Ok(()) };
        let operator = set.own_operator;
        self.report_validators(log, ValidatorSnapshot { validators, set, activity, has_waiting })?;
        operator.map_or(Ok(()), |operator| self.report_brakes(node, log, operator))?;
        // Finding the clusters takes a pass over all validators of the network.
        let epoch = Some(known.clock.rules().network.epoch_of(now));
        if self.runways_of != epoch {
            let clusters: Vec<_> = known.cluster_states(&known.registry.set()).filter_map(outlook).collect();
            log.report_outlooks(&clusters)?;
            let runway = |one: ClusterOutlook| ClusterRunway {
                owner: one.owner,
                operators: one.operators,
                days: one.runway_days,
                is_upper_bound: one.is_upper_bound,
            };
            log.report_runways(clusters.into_iter().map(runway).collect())?;
            self.runways_of = epoch;
        }
        self.polled = Some(now);
        Ok(())
    }

    fn report_validators(&mut self, log: &EventLog, survey: ValidatorSnapshot) -> Result<(), EventsError> {
        if self.surveyed.as_ref().is_some_and(|last| last.is_same(&survey)) {
            return Ok(());
        }
        let ValidatorSnapshot { validators, set, activity, has_waiting } = &survey;
        let own: Vec<_> = validators.iter().filter_map(|one| own_validator(one, set, *has_waiting)).collect();
        log.report_validators(set.own_operator, &own, activity)?;
        self.surveyed = Some(survey);
        Ok(())
    }

    fn report_brakes(
        &mut self,
        node: &RunningNode,
        log: &EventLog,
        operator: OperatorId,
    ) -> Result<(), EventsError> {
        let now = node.slashings.epoch();
        let brake = |pause: vault::SlashingPause| Brake {
            owner: pause.owner,
            validator: pause.validator,
            double_vote_epoch: pause.double_vote.map(|epochs| epochs.first),
            is_released: !pause.holds_in(now),
        };
        let brakes: Vec<_> = node.slashings.brakes().into_iter().map(brake).collect();
        if brakes != self.brakes {
            log.report_brakes(operator, &brakes)?;
            self.brakes = brakes;
        }
        Ok(())
    }

    fn report_committees(&mut self, node: &RunningNode, log: &EventLog) -> Result<(), EventsError> {
        let judged = node.overview.load().as_ref().map(|overview| overview.committee_health());
        // Before the first check, the slot is 0 and the list empty: reporting it would erase earlier reports.
        if let Some((slot, committees)) = judged.filter(|(slot, _)| *slot != self.judged) {
            log.report_committees(slot, &committees)?;
            self.judged = slot;
        }
        Ok(())
    }
}

fn own_validator(one: &AssignedValidator, set: &ValidatorSet, has_waiting: bool) -> Option<OwnValidator> {
    let state = match one.cause {
        ConditionCause::Active if has_waiting => ValidatorState::Idle,
        ConditionCause::Active => ValidatorState::Ready,
        ConditionCause::Unusable(_) => ValidatorState::ShareUnusable,
        ConditionCause::LeavesIn(_) => ValidatorState::Exiting,
        ConditionCause::Left { .. } => ValidatorState::Exited,
        ConditionCause::Liquidated
        | ConditionCause::NotAsked
        | ConditionCause::UnknownToTheChain
        | ConditionCause::Pending(_)
        | ConditionCause::UnknownStatus => ValidatorState::Idle,
        ConditionCause::Removed | ConditionCause::OperatorRemoved => return None,
    };
    let row = set.validator(&one.public_key)?;
    Some(OwnValidator {
        key: row.key,
        index: one.index,
        owner: row.owner,
        operators: row.operators(),
        state,
        because: one.explanation(),
        slashed: one.slashed,
    })
}

/// `None` for a liquidated cluster.
fn outlook(cluster: ClusterState) -> Option<ClusterOutlook> {
    let outlook = cluster.account.outlook.as_ref();
    let raises = outlook.iter().flat_map(|outlook| &outlook.raises).map(|(operator, declared)| FeeRaise {
        operator: *operator,
        fee: declared.fee.to_string(),
        until: declared.until,
    });
    let expected_effective_balance = outlook.and_then(|outlook| outlook.expected);
    // Until stakes are read, the contract's runway would look like a deposit, and the true one be
    // re-reported.
    let is_asked = expected_effective_balance.is_some() || cluster.stake_problem.is_some();
    (!cluster.membership.liquidated).then_some(ClusterOutlook {
        owner: cluster.owner,
        operators: cluster.operators,
        effective_balance: outlook.and_then(|outlook| outlook.ether),
        expected_effective_balance,
        contract_runway_days: cluster.contract_runway_days,
        runway_days: cluster.runway_days.filter(|_| is_asked),
        is_upper_bound: cluster.is_upper_bound,
        raises: raises.collect(),
        runway_days_at_declared_fees: cluster.runway_days_at_declared_fees,
    })
}

fn forks(node: &RunningNode, known: &Known) -> Vec<ScheduledFork> {
    let chain = known.clock.rules();
    let now = chain.network.epoch_of(known.clock.slot());
    let ssv = chain.network.forks.rows().iter().map(|row| (row.fork.name(), row.epoch));
    let all = ssv.chain(chain.beacon.forks.rows().iter().map(|row| (row.fork.name(), row.epoch)));
    let followed =
        all.filter(|(_, epoch)| now < *epoch && *epoch < Epoch::FAR_FUTURE).map(|(name, epoch)| {
            ScheduledFork {
                name: name.to_owned(),
                epoch,
                begins_at: chain.slot_start_millis(chain.network.first_slot(epoch)) / 1000,
                problem: None,
            }
        });
    let notices = node.beacon.fork_notices();
    let troubled = notices.iter().map(|notice| ScheduledFork {
        name: notice.fork.clone(),
        epoch: notice.epoch,
        begins_at: notice.begins_at,
        problem: Some(notice.to_string()),
    });
    followed.chain(troubled).collect()
}
