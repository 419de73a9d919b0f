//! Keeps validator statuses and duties up to date: at startup, ahead of each epoch and sync committee period,
//! when the validator set changes, and when a reorg changes a dependent root.
//!
//! Each update is idempotent and requests only what is missing. A failed request is repeated quickly at
//! first, and then twice per slot. On a large network, validator statuses take many requests, so they are
//! refreshed concurrently: duties are fetched for the validators known so far, and again when more are
//! known.

mod statuses;

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use beacon::{AttesterDuty, BeaconError, BeaconNodes, CommitteeSubscription, SyncDuty, SyncSubscription};
use common::Backoff;
use tokio::sync::Notify;
use types::rules::Timetable;
use types::{Address, Epoch, NetworkRules, ValidatorIndex};

use crate::clock::SlotClock;
use crate::state::directory::{OwnValidator, RegistrySnapshot};
use crate::state::duty_cache::{CachePolicy, DutyCache, IndexSet};
use crate::state::fee_recipients::ProposalRecipients;
use crate::state::registry_view::GossipRegistryView;
use crate::state::sync_membership::PERIOD_AHEAD_EPOCHS;
use crate::state::validator_statuses::{Statuses, ValidatorStatuses};

/// How many failures in a row are followed by a short pause. They last most of a slot. After them it is an
/// outage, and the beacon nodes are spared.
const QUICK_RETRIES: u32 = 12;

/// The task that fetches duties and validator statuses from the beacon nodes, with the caches that it fills.
pub(crate) struct DutyFetcher {
    pub clock: Arc<SlotClock>,
    pub beacon: BeaconNodes,
    pub directory: Arc<ArcSwap<RegistrySnapshot>>,
    pub statuses: ValidatorStatuses,
    pub duty_cache: Arc<DutyCache>,
    pub recipients: ProposalRecipients,
    /// The snapshot of the registry that gossip validation reads. Updated when the registry or a validator's
    /// status changes.
    pub registry_view: Arc<ArcSwap<GossipRegistryView>>,
    /// Notified when the registry changes or a reorg makes cached duties stale.
    pub wake_fetcher: Arc<Notify>,
}

/// The fee recipients or subnet subscriptions last sent to the beacon nodes, with the epoch and the value of
/// [`BeaconNodes::uninformed`] at that time. That counter rises whenever a beacon node may have lost such
/// data, as on a restart. The request is resent when any of the three changes.
type LastRequest<T> = Option<(Epoch, u64, T)>;

/// The fee recipients and subnet subscriptions that were last sent to the beacon nodes.
#[derive(Default)]
struct SentToBeacon {
    recipients: LastRequest<Vec<(ValidatorIndex, Address)>>,
    committees: LastRequest<Vec<AttesterDuty>>,
    seats: LastRequest<Vec<SyncSubscription>>,
}

/// One wake-up signal per kind of request, so that a slow or failing request does not delay the other kinds.
#[derive(Debug, Default)]
struct WakeupSignals {
    statuses: Notify,
    foreign: Notify,
    seats: Notify,
    /// Indexed by [`RequestKind`].
    requests: [Notify; RequestKind::Subscriptions as usize + 1],
}

/// The kinds of request that the duty fetcher sends to the beacon nodes: for duties, fee recipients and
/// subnet subscriptions.
#[derive(Debug, Clone, Copy)]
enum RequestKind {
    Attesters,
    Proposers,
    SyncCommittees,
    /// From Gloas on.
    PayloadVotes,
    /// The proposer duties needed for proposer preferences, from Gloas on.
    Preferences,
    // Future duties have their own loops, so a stalled request for them cannot delay current ones.
    NextAttesters,
    NextProposers,
    NextSyncCommittee,
    NextPayloadVotes,
    NextPreferences,
    Recipients,
    /// Subscriptions to the attestation and sync committee subnets of our duties.
    Subscriptions,
}

impl WakeupSignals {
    const fn wakeup_for(&self, kind: RequestKind) -> &Notify {
        &self.requests[kind as usize]
    }

    fn wake_request_loops(&self) {
        self.requests.iter().for_each(Notify::notify_one);
    }
}

impl DutyFetcher {
    /// Runs forever, updating duties and validator statuses in every slot and whenever `wake_fetcher` is
    /// notified.
    pub(crate) async fn run(self) {
        let wakeups = WakeupSignals::default();
        tokio::join!(
            self.trigger_updates(&wakeups),
            self.wake_at_slot_end(&wakeups),
            self.own_status_loop(&wakeups),
            self.foreign_status_loop(&wakeups),
            self.sync_member_loop(&wakeups),
            self.request_loop(&wakeups, RequestKind::Attesters),
            self.request_loop(&wakeups, RequestKind::Proposers),
            self.request_loop(&wakeups, RequestKind::SyncCommittees),
            self.request_loop(&wakeups, RequestKind::PayloadVotes),
            self.request_loop(&wakeups, RequestKind::Preferences),
            self.request_loop(&wakeups, RequestKind::NextAttesters),
            self.request_loop(&wakeups, RequestKind::NextProposers),
            self.request_loop(&wakeups, RequestKind::NextSyncCommittee),
            self.request_loop(&wakeups, RequestKind::NextPayloadVotes),
            self.request_loop(&wakeups, RequestKind::NextPreferences),
            self.request_loop(&wakeups, RequestKind::Recipients),
            self.request_loop(&wakeups, RequestKind::Subscriptions),
        );
    }

    /// Wakes the request loops at the start of every slot and whenever `wake_fetcher` is notified. If the
    /// registry has changed, first publishes the new snapshot to gossip validation.
    async fn trigger_updates(&self, wakeups: &WakeupSignals) {
        let mut shown = None;
        loop {
            let directory = self.directory.load_full();
            if !shown.as_ref().is_some_and(|shown| Arc::ptr_eq(shown, &directory)) {
                self.update_gossip_view();
                shown = Some(directory);
            }
            wakeups.statuses.notify_one();
            wakeups.wake_request_loops();
            let next = self.clock.slot_start_ms(self.clock.next_slot());
            tokio::select! {
                // This sleep also ends when the clock is set back, since `next` could then be hours away.
                _ = self.clock.try_sleep_until(next) => {}
                () = self.wake_fetcher.notified() => {}
            }
        }
    }

    /// Updates the snapshot of the registry and the validator statuses that gossip validation reads.
    fn update_gossip_view(&self) {
        GossipRegistryView::update(&self.registry_view, &self.directory, &self.statuses);
    }

    /// Runs forever, sending one kind of beacon node request whenever its wake-up signal arrives, and again
    /// after a failure.
    async fn request_loop(&self, wakeups: &WakeupSignals, kind: RequestKind) {
        let mut sent = SentToBeacon::default();
        let mut failures = 0_u32;
        loop {
            let pause = retry_pause(self.clock.times(), failures);
            let was_woken = wait_for_wakeup(wakeups.wakeup_for(kind), pause).await;
            let failed_before = std::mem::take(&mut failures);
            let epoch = self.clock.epoch();
            let next = epoch.next();
            let done = match kind {
                RequestKind::Attesters => self.fetch_attesters(epoch).await,
                RequestKind::Proposers => self.fetch_proposers(epoch).await,
                RequestKind::SyncCommittees => self.ensure_sync_duties(epoch).await,
                RequestKind::PayloadVotes => self.fetch_ptc_duties(epoch).await,
                RequestKind::Preferences => self.fetch_preference_duties(epoch).await,
                RequestKind::NextSyncCommittee => self.prefetch_sync_duties(epoch).await,
                RequestKind::NextAttesters
                | RequestKind::NextProposers
                | RequestKind::NextPayloadVotes
                | RequestKind::NextPreferences
                    if !self.is_past_mid_epoch(epoch) =>
                {
                    continue;
                }
                RequestKind::NextAttesters => self.fetch_attesters(next).await,
                RequestKind::NextPreferences => self.fetch_preference_duties(next).await,
                RequestKind::NextPayloadVotes if self.is_gloas(epoch) => self.fetch_ptc_duties(next).await,
                RequestKind::NextPayloadVotes => ignore_early(kind, self.fetch_ptc_duties(next).await),
                RequestKind::NextProposers => ignore_early(kind, self.fetch_proposers(next).await),
                // An observer only reads: its beacon nodes need not prepare duties for the observed
                // validators.
                RequestKind::Recipients | RequestKind::Subscriptions if self.directory.load().is_observer => {
                    Ok(())
                }
                RequestKind::Recipients => self.prepare_proposers(epoch, &mut sent).await,
                RequestKind::Subscriptions => self.subscribe_subnets(epoch, &mut sent).await,
            };
            match done {
                Err(error) => {
                    if was_woken {
                        tracing::warn!(page = ?kind, %error, "duties could not be updated; retrying");
                    }
                    failures = failed_before.saturating_add(1);
                }
                Ok(())
                    if matches!(
                        kind,
                        RequestKind::Attesters
                            | RequestKind::NextAttesters
                            | RequestKind::SyncCommittees
                            | RequestKind::NextSyncCommittee
                    ) =>
                {
                    wakeups.wakeup_for(RequestKind::Subscriptions).notify_one();
                }
                Ok(()) => {}
            }
        }
    }

    /// Sends our fee recipients to the beacon nodes in every epoch, when they change, and when a beacon node
    /// may have lost them. Beacon nodes forget them after two epochs and on restart.
    async fn prepare_proposers(&self, epoch: Epoch, sent: &mut SentToBeacon) -> Result<(), BeaconError> {
        let uninformed = *self.beacon.uninformed().borrow();
        let (directory, known) = (self.directory.load_full(), self.statuses.snapshot());
        let now = (epoch, uninformed, fee_recipients(&directory, &known, &self.recipients, epoch));
        // If the node serves several owners, do not resend the fee recipients just because validators were
        // removed. Otherwise one owner could remove a validator in every block, and so force a resend of all
        // owners' fee recipients each time.
        let has_all = |told: &[_]| now.2.iter().all(|one| told.binary_search(one).is_ok());
        let is_told = sent.recipients.as_ref().is_some_and(|told| {
            *told == now
                || (directory.has_several_owners && (told.0, told.1) == (now.0, now.1) && has_all(&told.2))
        });
        if !is_told {
            ignore_rejection(self.beacon.prepare_proposers(&now.2).await)?;
            sent.recipients = Some(now);
        }
        Ok(())
    }

    /// Subscribes the beacon nodes to the attestation and sync committee subnets of our duties. The
    /// subscriptions are resent in every epoch, when the duties change, and when a beacon node may have lost
    /// the subscriptions.
    async fn subscribe_subnets(&self, epoch: Epoch, sent: &mut SentToBeacon) -> Result<(), BeaconError> {
        // Send the sync committee subscriptions even if the attestation subscriptions fail.
        let committees = self.subscribe_committees(epoch, &mut sent.committees).await;
        self.subscribe_sync_committees(epoch, &mut sent.seats).await.and(committees)
    }

    /// Subscribes the beacon nodes to the attestation subnets of our upcoming duties, unless `sent` shows
    /// that this is already done.
    async fn subscribe_committees(
        &self,
        epoch: Epoch,
        sent: &mut LastRequest<Vec<AttesterDuty>>,
    ) -> Result<(), BeaconError> {
        let uninformed = *self.beacon.uninformed().borrow();
        let epochs = [epoch, epoch.saturating_add(1)];
        let duties = epochs.into_iter().flat_map(|epoch| self.duty_cache.epoch_attesters(epoch));
        let now = (epoch, uninformed, duties.collect());
        if sent.as_ref() != Some(&now) {
            let slot = self.clock.slot();
            let coming = now.2.iter().filter(|duty| duty.slot >= slot);
            let subscriptions: Vec<_> = coming.map(committee_subscription).collect();
            ignore_rejection(self.beacon.subscribe_committees(&subscriptions).await)?;
            *sent = Some(now);
        }
        Ok(())
    }

    /// Subscribes the beacon nodes to our sync committee subnets, unless `sent` shows that this is already
    /// done.
    async fn subscribe_sync_committees(
        &self,
        epoch: Epoch,
        sent: &mut LastRequest<Vec<SyncSubscription>>,
    ) -> Result<(), BeaconError> {
        let now = (epoch, *self.beacon.uninformed().borrow(), self.sync_subscriptions(epoch));
        if sent.as_ref() != Some(&now) {
            // An exited validator stays in the sync committee, but Prysm rejects a whole subscription request
            // that contains one. So subscribe exiting and exited validators in a separate request.
            let (leaving, active): (Vec<_>, Vec<_>) =
                now.2.iter().cloned().partition(|seat| self.statuses.has_exit_epoch(seat.validator_index));
            ignore_rejection(self.beacon.subscribe_sync_committees(&active).await)?;
            let result = self.beacon.subscribe_sync_committees(&leaving).await;
            result.or_else(|error| if error.is_final() { Ok(()) } else { Err(error) })?;
            *sent = Some(now);
        }
        Ok(())
    }

    /// Returns the subnet subscriptions for our validators in the current sync committee, and in the next one
    /// when its period is near.
    fn sync_subscriptions(&self, epoch: Epoch) -> Vec<SyncSubscription> {
        let (directory, network) = (self.directory.load_full(), &self.clock.rules().network);
        let per_period = network.preset.epochs_per_sync_committee_period();
        let is_own = |duty: &SyncDuty| directory.operates_validator(&duty.public_key);
        let of_period = |epoch| {
            let period = network.sync_period_of(epoch);
            let until_epoch = Epoch(period.saturating_add(1).saturating_mul(per_period));
            let own = self.duty_cache.own_sync_duties(period).into_iter().filter(is_own);
            let subscription = move |duty: SyncDuty| SyncSubscription {
                validator_index: duty.validator_index,
                seats: duty.seats,
                until_epoch,
            };
            own.map(subscription).collect::<Vec<_>>()
        };
        sync_request_epochs(network, epoch).into_iter().flat_map(of_period).collect()
    }

    /// Fetches the sync committee duties of the period after that of `epoch`, when it is near.
    async fn prefetch_sync_duties(&self, epoch: Epoch) -> Result<(), BeaconError> {
        match sync_request_epochs(&self.clock.rules().network, epoch).get(1) {
            Some(next) => self.ensure_sync_duties(*next).await,
            None => Ok(()),
        }
    }

    fn is_gloas(&self, epoch: Epoch) -> bool {
        self.clock.rules().beacon.fork_at(epoch).is_gloas()
    }

    /// Fetches our payload attestation (PTC) duties of `epoch`, unless they are already cached.
    async fn fetch_ptc_duties(&self, epoch: Epoch) -> Result<(), BeaconError> {
        if !self.is_gloas(epoch) {
            return Ok(());
        }
        let asked = self.statuses.own_indices(&self.directory.load(), |status| status.attests_in(epoch));
        if asked.is_empty() || self.duty_cache.has_ptc_duties(epoch, &asked, self.cache_policy()) {
            return Ok(());
        }
        let duties = self.beacon.ptc_duties(epoch, &Vec::from_iter(asked.clone())).await?;
        self.duty_cache.put_ptc_duties(epoch, asked, duties);
        Ok(())
    }

    /// Fetches the proposer duties needed for proposer preferences. For the first Gloas epoch, this happens
    /// in the epoch before the fork.
    async fn fetch_preference_duties(&self, epoch: Epoch) -> Result<(), BeaconError> {
        if self.is_gloas(epoch) && !self.duty_cache.has_preference_duties(epoch) {
            let duties = self.beacon.proposers_to_prefer(epoch).await?;
            self.duty_cache.put_preference_duties(epoch, duties);
        }
        Ok(())
    }

    /// Returns the [`CachePolicy`]: whether cached duties must have been fetched for exactly our
    /// validators, or at least for them.
    fn cache_policy(&self) -> CachePolicy {
        CachePolicy::for_registry(&self.directory.load())
    }

    /// Returns `true` if at least half of `epoch` has passed.
    fn is_past_mid_epoch(&self, epoch: Epoch) -> bool {
        let network = &self.clock.rules().network;
        let into_epoch = self.clock.slot().saturating_sub(network.first_slot(epoch).get()).get();
        into_epoch.saturating_mul(2) >= network.slots_per_epoch()
    }

    /// Fetches the proposer duties of `epoch`, unless they are already cached.
    async fn fetch_proposers(&self, epoch: Epoch) -> Result<(), BeaconError> {
        if !self.duty_cache.has_proposers(epoch) {
            let duties = self.beacon.proposer_duties(epoch).await?;
            self.duty_cache.put_proposers(epoch, duties);
        }
        Ok(())
    }

    /// Fetches our attester duties of `epoch`, unless the cache already holds a duty for every active
    /// validator.
    async fn fetch_attesters(&self, epoch: Epoch) -> Result<(), BeaconError> {
        let asked = self.statuses.own_indices(&self.directory.load(), |status| status.attests_in(epoch));
        let attesters = self.statuses.attester_indices(&self.directory.load(), epoch);
        let is_known = self.duty_cache.has_attesters(epoch, &asked, self.cache_policy());
        if asked.is_empty() || (is_known && self.duty_cache.has_attester_duty_for_each(epoch, &attesters)) {
            return Ok(());
        }
        if is_known {
            tracing::warn!(%epoch, "the beacon node returned no attester duty for an active validator; retrying");
        }
        let duties = self.beacon.attester_duties(epoch, &Vec::from_iter(asked.clone())).await?;
        self.duty_cache.put_attesters(epoch, asked, duties);
        Ok(())
    }

    /// Returns our validators that are eligible for the sync committee of `epoch`.
    fn sync_committee_candidates(&self, epoch: Epoch) -> IndexSet {
        let per_period = self.clock.rules().network.preset.epochs_per_sync_committee_period();
        self.statuses.own_indices(&self.directory.load(), |status| status.syncs_in(epoch, per_period))
    }

    /// Fetches our sync committee duties for the period of `epoch`, unless they are already cached.
    async fn ensure_sync_duties(&self, epoch: Epoch) -> Result<(), BeaconError> {
        let (period, asked) = (self.clock.sync_period_of(epoch), self.sync_committee_candidates(epoch));
        if asked.is_empty() || self.duty_cache.has_sync_duties(period, &asked, self.cache_policy()) {
            return Ok(());
        }
        self.fetch_sync_duties(epoch, asked).await
    }

    /// Fetches and caches the sync committee duties of the validators `asked`, for the period of `epoch`.
    async fn fetch_sync_duties(&self, epoch: Epoch, asked: IndexSet) -> Result<(), BeaconError> {
        let duties = self.beacon.sync_duties(epoch, &Vec::from_iter(asked.clone())).await?;
        self.duty_cache.put_sync_duties(self.clock.sync_period_of(epoch), asked, duties.duties);
        Ok(())
    }
}

/// Returns the pause before a request is repeated that has failed so many times in a row, if it has. Waiting
/// for the next slot instead would fetch that slot's duties too late.
fn retry_pause(times: Timetable, failures: u32) -> Option<Duration> {
    let backoff = Backoff::new(times.retry_pause(), times.max_submit_retry_pause());
    let quick = backoff.after(failures.checked_sub(1)?).pause();
    Some(if failures <= QUICK_RETRIES { quick } else { times.duties_retry_pause() })
}

/// Waits for the signal `wakeup`, and returns `true` when it arrives. Returns `false` after `max_wait`.
async fn wait_for_wakeup(wakeup: &Notify, max_wait: Option<Duration>) -> bool {
    if let Some(max_wait) = max_wait {
        return tokio::time::timeout(max_wait, wakeup.notified()).await.is_ok();
    }
    wakeup.notified().await;
    true
}

/// Ignores the failure of a request that not every beacon node serves in advance: the next epoch's proposers,
/// and the payload attestation duties of the first Gloas epoch. They are asked for again in their epoch.
#[allow(clippy::unnecessary_wraps, reason = "it stands where other requests return their result")]
fn ignore_early(kind: RequestKind, result: Result<(), BeaconError>) -> Result<(), BeaconError> {
    if let Err(error) = result {
        tracing::debug!(page = ?kind, %error, "the duties of the next epoch are not known yet");
    }
    Ok(())
}

/// Ignores the error, with a warning, if every beacon node rejected the request as invalid. The request then
/// counts as sent, and is repeated only when its content changes or in the next epoch.
fn ignore_rejection(result: Result<(), BeaconError>) -> Result<(), BeaconError> {
    match result {
        Err(error) if error.is_final() => {
            tracing::warn!(%error, "the beacon nodes rejected the duty preparation requests; retrying in the next epoch");
            Ok(())
        }
        result => result,
    }
}

/// Returns the beacon committee subscription for an attester duty.
const fn committee_subscription(duty: &AttesterDuty) -> CommitteeSubscription {
    CommitteeSubscription {
        validator_index: duty.validator_index,
        committee_index: duty.committee_index,
        committees_at_slot: duty.committees_at_slot,
        slot: duty.slot,
        // Aggregators are not selected until the slot begins, so subscribe every attester as one.
        is_aggregator: true,
    }
}

/// Returns the fee recipient of each of our active validators in `epoch`, ordered by validator index.
fn fee_recipients(
    directory: &RegistrySnapshot,
    known: &Statuses,
    recipients: &ProposalRecipients,
    epoch: Epoch,
) -> Vec<(ValidatorIndex, Address)> {
    let recipient = |own: &Arc<OwnValidator>| {
        let validator = known.get(&own.public_key).filter(|validator| validator.attests_in(epoch))?;
        Some((validator.index, recipients.to_build_for(own, epoch)))
    };
    let mut all: Vec<_> = directory.operated_validators().filter_map(recipient).collect();
    all.sort_unstable();
    all
}

/// Returns the epochs for which to request sync committee duties: `epoch`, and one in the next period when
/// that is near. The next period is needed early because its members already sign in the last slot before it.
///
/// At most one epoch per period is returned, because the cache holds one entry per period. Requests for two
/// epochs could list different validators, and each would keep overwriting the other's entry.
fn sync_request_epochs(network: &NetworkRules, epoch: Epoch) -> Vec<Epoch> {
    let ahead = epoch.saturating_add(PERIOD_AHEAD_EPOCHS);
    let next = (network.sync_period_of(ahead) != network.sync_period_of(epoch)).then_some(ahead);
    std::iter::once(epoch).chain(next).collect()
}

#[cfg(test)]
pub(crate) mod tests;
