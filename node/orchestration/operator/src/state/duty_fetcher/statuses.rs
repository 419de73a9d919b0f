//! Refreshes the status of our validators, the status of other operators' validators, and sync committee
//! membership. The three loops run independently, except that other operators' validators are refreshed after
//! ours. Work that grows with the registry runs on blocking threads.

use std::collections::BTreeSet;
use std::sync::Arc;

use beacon::BeaconError;
use tokio::task::spawn_blocking;
use types::Epoch;

use super::{DutyFetcher, WakeupSignals, wait_for_wakeup};
use crate::clock::unix_millis;
use crate::state::epoch_position::EpochPosition;
use crate::state::foreign_refresh::ForeignStatusPoller;
use crate::state::own_refresh::OwnStatusPoller;
use crate::state::registry_view::GossipRegistryView;
use crate::state::sync_membership::SyncMembership;
use crate::state::validator_statuses::MAX_BATCH_VALIDATORS;

/// Runs `work` on `state` on a blocking thread. If the work panics or is cancelled, `state` is reset to its
/// default and `None` is returned.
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
    /// Returns the current time's position within its slot and epoch.
    fn epoch_position(&self) -> EpochPosition {
        EpochPosition::at_time(self.clock.rules(), unix_millis())
    }

    /// Near the end of each slot, when its duties are done, wakes the loops that fetch validator statuses and
    /// sync committee members.
    pub(super) async fn wake_at_slot_end(&self, wakeups: &WakeupSignals) {
        loop {
            let now = self.epoch_position();
            let slot = if now.is_quiet { now.slot.next() } else { now.slot };
            if self.clock.try_sleep_until(EpochPosition::idle_start_millis(self.clock.rules(), slot)).await {
                wakeups.statuses.notify_one();
                wakeups.seats.notify_one();
            }
        }
    }

    /// Refreshes the statuses of our validators on every wake-up, forever. Wakes the loop for other
    /// operators' validators after each refresh.
    pub(super) async fn own_status_loop(&self, wakeups: &WakeupSignals) {
        let mut refresh = OwnStatusPoller::default();
        let mut retry_pause = None;
        loop {
            let was_woken = wait_for_wakeup(&wakeups.statuses, retry_pause.take()).await;
            let now = self.epoch_position();
            if let Err(error) = self.refresh_own_statuses(&mut refresh, now, wakeups).await
                && was_woken
                && !now.is_quiet
            {
                tracing::warn!(%error, "some validators could not be looked up; retrying");
                retry_pause = Some(self.clock.times().duties_retry_pause());
            }
            wakeups.foreign.notify_one();
        }
    }

    /// Fetches the statuses of those of our validators that are due for a refresh, in batches. If a batch
    /// changes any status, it is published to gossip validation at once, and duties are refetched.
    async fn refresh_own_statuses(
        &self,
        refresh: &mut OwnStatusPoller,
        now: EpochPosition,
        wakeups: &WakeupSignals,
    ) -> Result<(), BeaconError> {
        let keys = refresh.keys_to_fetch(&self.directory.load(), &self.statuses.snapshot(), now);
        for keys in keys.chunks(MAX_BATCH_VALIDATORS) {
            let found = self.beacon.validators(keys).await;
            self.statuses
                .record_fetch_result(self.clock.epoch(), found.as_ref().err().map(ToString::to_string));
            let is_news = self.statuses.apply_response(keys, &found?);
            refresh.mark_fetched(keys, now.epoch);
            if is_news {
                self.update_gossip_view();
                wakeups.wake_request_loops();
                wakeups.seats.notify_one();
            }
        }
        Ok(())
    }

    /// Refreshes the statuses of other operators' validators on every wake-up, forever.
    pub(super) async fn foreign_status_loop(&self, wakeups: &WakeupSignals) {
        let mut foreign = ForeignStatusPoller::default();
        loop {
            wakeups.foreign.notified().await;
            let now = self.epoch_position();
            if let Err(error) = self.refresh_foreign_statuses(&mut foreign, wakeups).await
                && now.is_quiet
            {
                tracing::warn!(%error, "some validators could not be looked up; retrying");
            }
        }
    }

    /// Fetches the statuses of other operators' validators that are due for a refresh. Each batch is
    /// published to gossip validation at once.
    async fn refresh_foreign_statuses(
        &self,
        foreign: &mut ForeignStatusPoller,
        wakeups: &WakeupSignals,
    ) -> Result<(), BeaconError> {
        let mut answer = None;
        loop {
            let (directory, view) = (Arc::clone(&self.directory), Arc::clone(&self.registry_view));
            let (statuses, now) = (self.statuses.clone(), self.epoch_position());
            let forks = self.clock.rules().network.subscribed_forks(now.slot);
            let work = move |foreign: &mut ForeignStatusPoller| {
                let is_news = answer.is_some_and(|(batch, found): (_, Vec<_>)| {
                    foreign.mark_fetched(&batch);
                    statuses.apply_response(&batch.keys, &found)
                });
                foreign.apply_registry(&directory.load_full(), &forks, &statuses);
                let next = foreign.next_batch(now, &statuses);
                GossipRegistryView::update(&view, &directory, &statuses);
                (is_news, next)
            };
            let (is_news, next) = run_blocking(foreign, work).await.unwrap_or_default();
            if is_news {
                wakeups.seats.notify_one();
            }
            let Some(batch) = next else { return Ok(()) };
            let found = self.beacon.validators(&batch.keys).await?;
            answer = Some((batch, found));
        }
    }

    /// Keeps the cached sync committee members on our subnets up to date, forever. Once per epoch, compares
    /// them with the beacon node's full list of members.
    pub(super) async fn sync_member_loop(&self, wakeups: &WakeupSignals) {
        let (mut seats, mut checked) = (SyncMembership::default(), None);
        loop {
            wakeups.seats.notified().await;
            if let Err(error) = self.fetch_sync_members(&mut seats).await {
                // Log this failure only at debug level, because our own validators' sync duties are fetched
                // separately, with a warning on failure.
                tracing::debug!(%error, "the sync committee positions of other validators are not known yet");
            }
            let now = self.epoch_position();
            if now.allows_background_requests()
                && checked.replace(now.epoch) != Some(now.epoch)
                && let Err(error) = self.verify_sync_members(now.epoch).await
            {
                tracing::debug!(%error, "the sync committee could not be checked");
            }
        }
    }

    /// Verifies the cached sync committee members against the beacon node's full member list, and adds any
    /// that are missing, including ours. Each validator's sync duties are requested only once per period, so
    /// a member omitted from that response would otherwise stay unknown for the whole period.
    async fn verify_sync_members(&self, epoch: Epoch) -> Result<(), BeaconError> {
        let period = self.clock.sync_period_of(epoch);
        let members = self.beacon.sync_committee(epoch).await?;
        let mut missing: BTreeSet<_> = members.into_iter().collect();
        let own = self.sync_committee_candidates(epoch);
        let planned: BTreeSet<_> =
            self.duty_cache.own_sync_duties(period).iter().map(|duty| duty.validator_index).collect();
        if own.intersection(&missing).any(|index| !planned.contains(index)) {
            self.fetch_sync_duties(epoch, own).await?;
        }
        missing.retain(|index| !self.duty_cache.is_in_sync_committee(period, *index));
        if !missing.is_empty() {
            let seated = self.beacon.sync_duties(epoch, &Vec::from_iter(missing)).await?;
            self.duty_cache.add_sync_members(period, &seated.duties);
        }
        Ok(())
    }

    /// Requests the sync committee duties of the validators that `seats` lists as due, and caches which of
    /// them are members.
    async fn fetch_sync_members(&self, seats: &mut SyncMembership) -> Result<(), BeaconError> {
        loop {
            let (rules, now, known) =
                (Arc::clone(self.clock.rules()), self.epoch_position(), self.statuses.snapshot());
            let next = run_blocking(seats, move |seats| seats.next_batch(&rules.network, now, &known)).await;
            let Some(request) = next.flatten() else { return Ok(()) };
            let seated = self.beacon.sync_duties(request.epoch, &request.indices).await?;
            self.duty_cache.add_sync_members(request.period, &seated.duties);
            seats.mark_fetched(&request, now);
        }
    }
}
