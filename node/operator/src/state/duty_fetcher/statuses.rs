//! The questions about validators: the status of our own, that of strangers, and the seats of all. None waits for another kind's answer but
//! the strangers' for our own, and what grows with the registry is worked out off the runtime's threads.

use std::collections::BTreeSet;
use std::sync::Arc;

use beacon::BeaconError;
use tokio::task::spawn_blocking;
use types::Epoch;

use super::{DutyFetcher, Wakeups};
use crate::clock::unix_millis;
use crate::state::epoch_position::EpochPosition;
use crate::state::foreign_refresh::ForeignStatusRefresh;
use crate::state::own_refresh::OwnStatusRefresh;
use crate::state::registry_view::DirectoryView;
use crate::state::sync_membership::SyncMembership;
use crate::state::validator_statuses::MAX_BATCH_VALIDATORS;

/// Does some work on a state, off the runtime's threads. Work that is lost takes the state with it, which then begins anew.
async fn run_blocking<S: Default + Send + 'static, T: Send + 'static>(
    state: &mut S,
    work: impl FnOnce(&mut S) -> T + Send + 'static,
) -> Option<T> {
    let mut taken = std::mem::take(state);
    let (result, back) = spawn_blocking(move || (work(&mut taken), taken)).await.ok()?;
    *state = back;
    Some(result)
}

impl DutyFetcher {
    fn now(&self) -> EpochPosition {
        EpochPosition::at(self.clock.rules(), unix_millis())
    }

    /// Wakes the questions that can wait, when a slot's duties are done.
    pub(super) async fn trigger_quiet_updates(&self, due: &Wakeups) {
        loop {
            let now = self.now();
            let slot = if now.is_quiet { now.slot.next() } else { now.slot };
            if self.clock.try_sleep_until(EpochPosition::quiet_from(self.clock.rules(), slot)).await {
                due.statuses.notify_one();
                due.seats.notify_one();
            }
        }
    }

    pub(super) async fn keep_own_statuses(&self, due: &Wakeups) {
        let (mut refresh, mut has_failed) = (OwnStatusRefresh::default(), false);
        loop {
            let is_round = self.wait(&due.statuses, std::mem::take(&mut has_failed)).await;
            let now = self.now();
            if let Err(error) = self.refresh_own_statuses(&mut refresh, now, due).await
                && is_round
                && !now.is_quiet
            {
                tracing::warn!(%error, "some validators could not be looked up; retrying");
                has_failed = true;
            }
            due.foreign.notify_one();
        }
    }

    /// Asks the chain for our own validators; what is learned is seen at once, and duties are asked for with it.
    async fn refresh_own_statuses(
        &self,
        refresh: &mut OwnStatusRefresh,
        now: EpochPosition,
        due: &Wakeups,
    ) -> Result<(), BeaconError> {
        let keys = refresh.due(&self.directory.load(), &self.statuses.all(), now);
        for keys in keys.chunks(MAX_BATCH_VALIDATORS) {
            let found = self.beacon.validators(keys).await;
            self.statuses.note_failure(self.clock.epoch(), found.as_ref().err().map(ToString::to_string));
            let is_news = self.statuses.apply_response(keys, &found?);
            refresh.note(keys, now.epoch);
            if is_news {
                self.update_view();
                due.wake_requests();
                due.seats.notify_one();
            }
        }
        Ok(())
    }

    pub(super) async fn keep_foreign_statuses(&self, due: &Wakeups) {
        let mut foreign = ForeignStatusRefresh::default();
        loop {
            due.foreign.notified().await;
            let now = self.now();
            if let Err(error) = self.refresh_foreign_statuses(&mut foreign, due).await
                && now.is_quiet
            {
                tracing::warn!(%error, "some validators could not be looked up; retrying");
            }
        }
    }

    /// Asks for what is due, portion by portion; what is learned is seen at once.
    async fn refresh_foreign_statuses(
        &self,
        foreign: &mut ForeignStatusRefresh,
        due: &Wakeups,
    ) -> Result<(), BeaconError> {
        let mut answer = None;
        loop {
            let (directory, view) = (Arc::clone(&self.directory), Arc::clone(&self.registry_view));
            let (statuses, now) = (self.statuses.clone(), self.now());
            let forks = self.clock.rules().network.subscribed_forks(now.slot);
            let work = move |foreign: &mut ForeignStatusRefresh| {
                let is_news = answer.is_some_and(|(batch, found): (_, Vec<_>)| {
                    foreign.note(&batch);
                    statuses.apply_response(&batch.keys, &found)
                });
                foreign.follow(&directory.load_full(), &forks, &statuses);
                let next = foreign.next(now, &statuses);
                DirectoryView::update(&view, &directory, &statuses);
                (is_news, next)
            };
            let (is_news, next) = run_blocking(foreign, work).await.unwrap_or_default();
            if is_news {
                due.seats.notify_one();
            }
            let Some(batch) = next else { return Ok(()) };
            let found = self.beacon.validators(&batch.keys).await?;
            answer = Some((batch, found));
        }
    }

    pub(super) async fn keep_sync_members(&self, due: &Wakeups) {
        let (mut seats, mut checked) = (SyncMembership::default(), None);
        loop {
            due.seats.notified().await;
            if let Err(error) = self.fetch_sync_members(&mut seats).await {
                // Our own are asked for apart, and their failure is a warning.
                tracing::debug!(%error, "the sync committee positions of other validators are not known yet");
            }
            let now = self.now();
            if now.allows_background_requests()
                && checked.replace(now.epoch) != Some(now.epoch)
                && let Err(error) = self.verify_sync_members(now.epoch).await
            {
                tracing::debug!(%error, "the sync committee could not be checked");
            }
        }
    }

    /// Adds the members of the sync committee that earlier answers have left out, ours too: each validator is named only once for a period.
    async fn verify_sync_members(&self, epoch: Epoch) -> Result<(), BeaconError> {
        let period = self.clock.rules().network.sync_period_of(epoch);
        let members = self.beacon.sync_committee(epoch).await?;
        let mut missing: BTreeSet<_> = members.into_iter().collect();
        let own = self.sync_committee_candidates(epoch);
        let planned: BTreeSet<_> =
            self.duty_cache.sync_members(period).iter().map(|duty| duty.validator_index).collect();
        if own.intersection(&missing).any(|index| !planned.contains(index)) {
            self.fetch_period(epoch, own).await?;
        }
        missing.retain(|index| !self.duty_cache.is_in_sync_committee(period, *index));
        if !missing.is_empty() {
            let seated = self.beacon.sync_duties(epoch, &Vec::from_iter(missing)).await?;
            self.duty_cache.add_sync_members(period, &seated.duties);
        }
        Ok(())
    }

    async fn fetch_sync_members(&self, seats: &mut SyncMembership) -> Result<(), BeaconError> {
        loop {
            let (rules, now, known) = (Arc::clone(self.clock.rules()), self.now(), self.statuses.all());
            let next = run_blocking(seats, move |seats| seats.next(&rules.network, now, &known)).await;
            let Some(question) = next.flatten() else { return Ok(()) };
            let seated = self.beacon.sync_duties(question.epoch, &question.indices).await?;
            self.duty_cache.add_sync_members(question.period, &seated.duties);
            seats.note(&question, now);
        }
    }
}
