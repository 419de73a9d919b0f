//! Shows the node's state to the event log, which reports what has changed. A failure never ends the node: the next look reports what this one could not.

use std::sync::Arc;
use std::time::Duration;

use api::NodeView;
use events::sources::{Absences, ClusterRunway, OwnValidator, ScheduledFork, ValidatorState, Vote};
use events::{EventLog, EventsError};
use operator::{AssignedValidator, Cause};
use registry::{Activity, ValidatorSet};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use types::{Epoch, OperatorId, Slot};

use crate::view::{Known, View};

/// The contract is also looked at when it changes; validators, committees, clusters and
/// forks once a slot.
const LOOKS_PER_SLOT: u64 = 2;
/// Between two looks while the registry is not open.
const PAUSE_AT_START: Duration = Duration::from_millis(250);
/// Slots after which everybody has spoken about a vote.
const VOTE_OVER: u64 = 2;
/// Slots that one look catches up with, after a suspended machine or a changed clock.
const CATCH_UP: u64 = 64;

#[derive(Default)]
struct Watcher {
    activity: Option<watch::Receiver<Option<Activity>>>,
    reported: Option<Activity>,
    /// The slots of the first and the last look at the validators.
    slots: Option<(Slot, Slot)>,
    absences: Absences,
}

pub(super) async fn run(view: &Arc<View>) {
    let (mut watcher, mut has_failed) = (Watcher::default(), false);
    loop {
        let shared = Arc::clone(view);
        let looked;
        (looked, watcher) = spawn_blocking(move || (watcher.look(&shared), watcher))
            .await
            .unwrap_or_else(|panic| (Err(panic.into()), Watcher::default()));
        let done = looked.and(report_readiness(view).await.map_err(Into::into));
        if let (Err(error), false) = (&done, has_failed) {
            tracing::error!(%error, "events cannot be written; duties go on");
        }
        has_failed = done.is_err();
        let slot_millis =
            view.known.load().as_ref().map_or(0, |known| known.clock.rules().network.slot_millis());
        match &mut watcher.activity {
            Some(activity) => tokio::select! {
                Ok(()) = activity.changed() => {}
                () = tokio::time::sleep(Duration::from_millis(slot_millis / LOOKS_PER_SLOT)) => {}
            },
            None => tokio::time::sleep(PAUSE_AT_START).await,
        }
    }
}

pub(super) async fn report_readiness(view: &View) -> Result<(), EventsError> {
    let (operator, obstacles) = view.readiness();
    view.events.deliveries.log().blocking(move |log| log.report_readiness(operator, obstacles)).await
}

impl Watcher {
    fn look(&mut self, view: &View) -> anyhow::Result<()> {
        let Some(known) = view.known.load_full() else { return Ok(()) };
        let (log, now) = (view.events.deliveries.log(), known.clock.slot());
        // Before the contract's events are read: a validator is then never ready before it is assigned.
        let overview = view.overview.load_full().filter(|_| self.slots.is_none_or(|(_, last)| last != now));
        let validators = overview.map(|overview| overview.validators());
        let activity =
            self.activity.get_or_insert_with(|| known.registry.activity()).borrow_and_update().clone();
        let (Some(activity), set) = (activity, known.registry.set()) else { return Ok(()) };
        log.report_contract(&activity, self.reported.as_ref(), &set)?;
        let activity = self.reported.insert(activity);
        log.report_forks(forks(view, &known))?;
        let Some(validators) = validators else { return Ok(()) };
        let own: Vec<_> = validators.iter().filter_map(|one| own_validator(one, &set)).collect();
        log.report_validators(set.own_operator, &own, activity)?;
        log.report_runways(view.clusters().into_iter().filter_map(runway).collect())?;
        self.count_votes(view, log, &validators, now)
    }

    fn count_votes(
        &mut self,
        view: &View,
        log: &EventLog,
        validators: &[AssignedValidator],
        now: Slot,
    ) -> anyhow::Result<()> {
        let (first, last) = self.slots.unwrap_or((now, now));
        self.slots = Some((first.min(now), now));
        let watched = validators.iter().map(|one| one.committee).collect();
        for passed in last.max(now.saturating_sub(CATCH_UP)).get().saturating_add(1)..=now.get() {
            // Of earlier votes this process has heard a part at most.
            let slot = Slot(passed).saturating_sub(VOTE_OVER);
            if slot > first {
                self.absences.report(log, &watched, &Vote::among(&view.duties(slot)?))?;
            }
        }
        Ok(())
    }
}

fn own_validator(one: &AssignedValidator, set: &ValidatorSet) -> Option<OwnValidator> {
    let state = match one.cause {
        Cause::Active => ValidatorState::Ready,
        Cause::Unusable(_) => ValidatorState::ShareUnusable,
        Cause::LeavesIn(_) => ValidatorState::Exiting,
        Cause::Left { .. } => ValidatorState::Exited,
        Cause::Liquidated
        | Cause::NotAsked
        | Cause::UnknownToTheChain
        | Cause::Pending(_)
        | Cause::UnknownStatus => ValidatorState::Idle,
        Cause::Removed | Cause::OperatorRemoved => return None,
    };
    let row = set.validator(&one.public_key)?;
    Some(OwnValidator {
        key: row.key,
        index: one.index,
        owner: row.owner,
        operators: row.operators(),
        state,
        because: one.cause.to_string(),
    })
}

fn runway(cluster: api::Cluster) -> Option<ClusterRunway> {
    let operators = cluster.operators.into_iter().map(OperatorId).collect();
    let owner = cluster.owner.parse().ok()?;
    (!cluster.liquidated).then_some(ClusterRunway { owner, operators, days: cluster.runway_days })
}

fn forks(view: &View, known: &Known) -> Vec<ScheduledFork> {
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
    let notices = view.beacon.fork_notices();
    let troubled = notices.iter().map(|notice| ScheduledFork {
        name: notice.fork.clone(),
        epoch: notice.epoch,
        begins_at: notice.begins_at,
        problem: Some(notice.to_string()),
    });
    followed.chain(troubled).collect()
}
