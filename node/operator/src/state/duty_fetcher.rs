//! Keeps the validators' status and their duties up to date: at start, ahead of each epoch and period, when the validator set changes, and
//! when the chain reorganises under what duties depend on.
//!
//! Everything here is idempotent: each round asks for what is missing. A question that fails is asked again after half a slot, and at the next. What the
//! chain knows of validators takes many questions on a large network, so it is kept up to date beside the duties: these are asked for with
//! what is known, and asked for again when more is.

mod statuses;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use beacon::{AttesterDuty, BeaconError, BeaconNodes, CommitteeSubscription, SyncDuty, SyncSubscription};
use tokio::sync::Notify;
use types::{Address, Epoch, NetworkRules, ValidatorIndex};

use crate::clock::SlotClock;
use crate::state::directory::{Directory, OwnValidator};
use crate::state::duty_cache::{Coverage, DutyCache};
use crate::state::registry_view::DirectoryView;
use crate::state::sync_membership::PERIOD_AHEAD_EPOCHS;
use crate::state::validator_statuses::{Statuses, ValidatorStatuses};

/// The task that fetches duties and statuses, and where it stores them.
pub(crate) struct DutyFetcher {
    pub clock: Arc<SlotClock>,
    pub beacon: BeaconNodes,
    pub directory: Arc<ArcSwap<Directory>>,
    pub statuses: ValidatorStatuses,
    pub duty_cache: Arc<DutyCache>,
    /// What validation sees; it changes with the directory and the validators' status.
    pub registry_view: Arc<ArcSwap<DirectoryView>>,
    /// Rung when something has changed that duties depend on.
    pub wake_fetcher: Arc<Notify>,
}

/// What was last sent to the beacon nodes: in which epoch, the value of [`BeaconNodes::uninformed`] then, and the content. It is sent
/// again when one of the three changes.
type Sent<T> = Option<(Epoch, u64, T)>;

/// The fee recipients and subscriptions that were sent last.
#[derive(Default)]
struct LastSent {
    recipients: Sent<Vec<(ValidatorIndex, Address)>>,
    committees: Sent<Vec<AttesterDuty>>,
    seats: Sent<Vec<SyncSubscription>>,
}

/// One wake-up for each kind of request, so that none waits for the answer to another, and one that fails or is never answered costs
/// no other duty.
#[derive(Debug, Default)]
struct Wakeups {
    statuses: Notify,
    foreign: Notify,
    seats: Notify,
    attesters: Notify,
    proposers: Notify,
    sync_committees: Notify,
    payload_attesters: Notify,
    preferences: Notify,
    recipients: Notify,
    subscriptions: Notify,
}

/// What the beacon nodes are asked for or told ahead of duties.
#[derive(Debug, Clone, Copy)]
enum RequestKind {
    Attesters,
    Proposers,
    SyncCommittees,
    /// From Gloas on.
    PayloadVotes,
    /// The proposals that preferences are for, from Gloas on.
    Preferences,
    Recipients,
    /// The subnets on which the nodes are to collect votes for our duties.
    Subscriptions,
}

impl Wakeups {
    const fn of(&self, page: RequestKind) -> &Notify {
        match page {
            RequestKind::Attesters => &self.attesters,
            RequestKind::Proposers => &self.proposers,
            RequestKind::SyncCommittees => &self.sync_committees,
            RequestKind::PayloadVotes => &self.payload_attesters,
            RequestKind::Preferences => &self.preferences,
            RequestKind::Recipients => &self.recipients,
            RequestKind::Subscriptions => &self.subscriptions,
        }
    }

    fn wake_requests(&self) {
        let own = [&self.attesters, &self.proposers, &self.sync_committees, &self.payload_attesters];
        for page in own.into_iter().chain([&self.preferences, &self.recipients, &self.subscriptions]) {
            page.notify_one();
        }
    }
}

impl DutyFetcher {
    /// Runs for ever: a round at each slot, and whenever the bell rings.
    pub(crate) async fn run(self) {
        let due = Wakeups::default();
        tokio::join!(
            self.trigger_updates(&due),
            self.trigger_quiet_updates(&due),
            self.keep_own_statuses(&due),
            self.keep_foreign_statuses(&due),
            self.keep_sync_members(&due),
            self.keep_updated(&due, RequestKind::Attesters),
            self.keep_updated(&due, RequestKind::Proposers),
            self.keep_updated(&due, RequestKind::SyncCommittees),
            self.keep_updated(&due, RequestKind::PayloadVotes),
            self.keep_updated(&due, RequestKind::Preferences),
            self.keep_updated(&due, RequestKind::Recipients),
            self.keep_updated(&due, RequestKind::Subscriptions),
        );
    }

    /// Begins the rounds. A directory that is new is shown to validation before anything is asked about it.
    async fn trigger_updates(&self, due: &Wakeups) {
        let mut shown = None;
        loop {
            let directory = self.directory.load_full();
            if !shown.as_ref().is_some_and(|shown| Arc::ptr_eq(shown, &directory)) {
                self.update_view();
                shown = Some(directory);
            }
            due.statuses.notify_one();
            due.wake_requests();
            let next = self.clock.start_of(self.clock.next_slot());
            tokio::select! {
                // Also when the clock is set back: `next` may be hours away then.
                _ = self.clock.try_sleep_until(next) => {}
                () = self.wake_fetcher.notified() => {}
            }
        }
    }

    /// Lets validation see what is known now.
    fn update_view(&self) {
        DirectoryView::update(&self.registry_view, &self.directory, &self.statuses);
    }

    /// Waits for a round, and returns whether one has come. After one that failed it waits half a slot at most: an answer in the next round would
    /// be too late for a block of that slot.
    async fn wait(&self, round: &Notify, has_failed: bool) -> bool {
        if has_failed {
            let half = Duration::from_millis(self.clock.rules().network.slot_millis() / 2);
            return tokio::time::timeout(half, round.notified()).await.is_ok();
        }
        round.notified().await;
        true
    }

    /// Keeps one page up to date whenever it is woken.
    async fn keep_updated(&self, due: &Wakeups, page: RequestKind) {
        let (mut sent, mut has_failed) = (LastSent::default(), false);
        loop {
            let is_round = self.wait(due.of(page), std::mem::take(&mut has_failed)).await;
            let epoch = self.clock.epoch();
            let done = match page {
                RequestKind::Attesters => self.attesters(epoch).await,
                RequestKind::Proposers => self.proposers(epoch).await,
                RequestKind::SyncCommittees => self.sync_committees(epoch).await,
                RequestKind::PayloadVotes => self.payload_attesters(epoch).await,
                RequestKind::Preferences => self.preferences(epoch).await,
                // An observer only asks: its beacon nodes build nothing for these validators.
                RequestKind::Recipients | RequestKind::Subscriptions if self.directory.load().is_observer => {
                    Ok(())
                }
                RequestKind::Recipients => self.prepare_proposers(epoch, &mut sent).await,
                RequestKind::Subscriptions => self.subscribe(epoch, &mut sent).await,
            };
            match done {
                Err(error) if is_round => {
                    tracing::warn!(?page, %error, "duties could not be updated; retrying");
                    has_failed = true;
                }
                Ok(()) if matches!(page, RequestKind::Attesters | RequestKind::SyncCommittees) => {
                    due.subscriptions.notify_one();
                }
                Ok(()) | Err(_) => {}
            }
        }
    }

    /// Tells the beacon nodes who receives the fees of the blocks they build, in each epoch, when something changes, and when one of them may
    /// not know it: they forget it after two epochs, and when they are restarted.
    async fn prepare_proposers(&self, epoch: Epoch, sent: &mut LastSent) -> Result<(), BeaconError> {
        let uninformed = *self.beacon.uninformed().borrow();
        let (directory, known) = (self.directory.load_full(), self.statuses.all());
        let now = (epoch, uninformed, recipients(&directory, &known, epoch));
        // As with `Coverage::AtLeast`, a validator that leaves is no reason to tell all others again.
        let has_all = |told: &[_]| now.2.iter().all(|one| told.binary_search(one).is_ok());
        let is_told = sent.recipients.as_ref().is_some_and(|told| {
            *told == now
                || (directory.has_several_owners && (told.0, told.1) == (now.0, now.1) && has_all(&told.2))
        });
        if !is_told {
            ignore_final_error(self.beacon.prepare_proposers(&now.2).await)?;
            sent.recipients = Some(now);
        }
        Ok(())
    }

    /// Tells the beacon nodes on which subnets to collect for us, as often as they are told of fee recipients and for the same reasons.
    async fn subscribe(&self, epoch: Epoch, sent: &mut LastSent) -> Result<(), BeaconError> {
        // One that is refused does not keep the other back.
        let committees = self.subscribe_committees(epoch, &mut sent.committees).await;
        self.subscribe_sync_committees(epoch, &mut sent.seats).await.and(committees)
    }

    async fn subscribe_committees(
        &self,
        epoch: Epoch,
        sent: &mut Sent<Vec<AttesterDuty>>,
    ) -> Result<(), BeaconError> {
        let uninformed = *self.beacon.uninformed().borrow();
        let epochs = [epoch, epoch.saturating_add(1)];
        let now = (
            epoch,
            uninformed,
            epochs.into_iter().flat_map(|epoch| self.duty_cache.epoch_attesters(epoch)).collect(),
        );
        if sent.as_ref() != Some(&now) {
            let slot = self.clock.slot();
            let coming = now.2.iter().filter(|duty| duty.slot >= slot);
            let subscriptions: Vec<_> = coming.map(committee_subscription).collect();
            ignore_final_error(self.beacon.subscribe_committees(&subscriptions).await)?;
            *sent = Some(now);
        }
        Ok(())
    }

    async fn subscribe_sync_committees(
        &self,
        epoch: Epoch,
        sent: &mut Sent<Vec<SyncSubscription>>,
    ) -> Result<(), BeaconError> {
        let now = (epoch, *self.beacon.uninformed().borrow(), self.sync_subscriptions(epoch));
        if sent.as_ref() != Some(&now) {
            // A validator keeps its seat after it has left, but Prysm refuses every list that names one.
            let (leaving, active): (Vec<_>, Vec<_>) =
                now.2.iter().cloned().partition(|seat| self.statuses.has_exit_epoch(seat.validator_index));
            ignore_final_error(self.beacon.subscribe_sync_committees(&active).await)?;
            self.beacon
                .subscribe_sync_committees(&leaving)
                .await
                .or_else(|error| if error.is_final() { Ok(()) } else { Err(error) })?;
            *sent = Some(now);
        }
        Ok(())
    }

    /// The seats of our validators in the sync committee of this period, and of the next one when it is near.
    fn sync_subscriptions(&self, epoch: Epoch) -> Vec<SyncSubscription> {
        let (directory, network) = (self.directory.load_full(), &self.clock.rules().network);
        let per_period = network.preset.epochs_per_sync_committee_period();
        let is_own = |duty: &SyncDuty| directory.is_running(&duty.public_key);
        let of_period = |epoch| {
            let period = network.sync_period_of(epoch);
            let until_epoch = Epoch(period.saturating_add(1).saturating_mul(per_period));
            let own = self.duty_cache.sync_members(period).into_iter().filter(is_own);
            let subscription = move |duty: SyncDuty| SyncSubscription {
                validator_index: duty.validator_index,
                seats: duty.seats,
                until_epoch,
            };
            own.map(subscription).collect::<Vec<_>>()
        };
        period_epochs(network, epoch).into_iter().flat_map(of_period).collect()
    }

    /// The attesters of this epoch, and of the next one when it is near.
    async fn attesters(&self, epoch: Epoch) -> Result<(), BeaconError> {
        self.fetch_attesters(epoch).await?;
        if self.is_in_second_half(epoch) {
            self.fetch_attesters(epoch.saturating_add(1)).await
        } else {
            Ok(())
        }
    }

    /// The proposers of this epoch, and of the next one when it is near.
    async fn proposers(&self, epoch: Epoch) -> Result<(), BeaconError> {
        self.fetch_proposers(epoch).await?;
        if self.is_in_second_half(epoch) {
            self.coming_proposers(epoch.saturating_add(1)).await;
        }
        Ok(())
    }

    /// The sync committee of this period, and of the next one when it is near.
    async fn sync_committees(&self, epoch: Epoch) -> Result<(), BeaconError> {
        for epoch in period_epochs(&self.clock.rules().network, epoch) {
            self.fetch_period_if_missing(epoch).await?;
        }
        Ok(())
    }

    /// This epoch from Gloas on, and the next one when it is near.
    fn gloas_epochs(&self, epoch: Epoch) -> impl Iterator<Item = Epoch> + use<> {
        let next = self.is_in_second_half(epoch).then(|| epoch.saturating_add(1));
        let rules = Arc::clone(self.clock.rules());
        std::iter::once(epoch).chain(next).filter(move |epoch| rules.beacon.fork_at(*epoch).is_gloas())
    }

    /// Who votes on payloads. Not every node knows those of the fork's first epoch before it has begun.
    async fn payload_attesters(&self, now: Epoch) -> Result<(), BeaconError> {
        for epoch in self.gloas_epochs(now) {
            match self.fetch_ptc_duties(epoch).await {
                Err(error) if !self.clock.rules().beacon.fork_at(now).is_gloas() => {
                    tracing::debug!(%epoch, %error, "payload attestation duties are not known yet");
                }
                done => done?,
            }
        }
        Ok(())
    }

    async fn fetch_ptc_duties(&self, epoch: Epoch) -> Result<(), BeaconError> {
        let asked = self.statuses.own(&self.directory.load(), |validator| validator.attests_in(epoch));
        if asked.is_empty() || self.duty_cache.has_ptc_duties(epoch, &asked, self.coverage()) {
            return Ok(());
        }
        let indices: Vec<_> = asked.iter().copied().collect();
        let duties = self.beacon.ptc_duties(epoch, &indices).await?;
        self.duty_cache.put_ptc_duties(epoch, asked, duties);
        Ok(())
    }

    /// Who proposes, for the preferences that are sent ahead: in the epoch before the fork for its first one, too.
    async fn preferences(&self, now: Epoch) -> Result<(), BeaconError> {
        for epoch in self.gloas_epochs(now) {
            if !self.duty_cache.has_preferences(epoch) {
                let duties = self.beacon.proposers_to_prefer(epoch).await?;
                self.duty_cache.put_preferences(epoch, duties);
            }
        }
        Ok(())
    }

    fn coverage(&self) -> Coverage {
        Coverage::of(&self.directory.load())
    }

    /// Whether half of the epoch is over.
    fn is_in_second_half(&self, epoch: Epoch) -> bool {
        let network = &self.clock.rules().network;
        let into_epoch = self.clock.slot().saturating_sub(network.first_slot(epoch).get()).get();
        into_epoch.saturating_mul(2) >= network.slots_per_epoch()
    }

    async fn fetch_proposers(&self, epoch: Epoch) -> Result<(), BeaconError> {
        if !self.duty_cache.has_proposers(epoch) {
            let duties = self.beacon.proposer_duties(epoch).await?;
            self.duty_cache.put_proposers(epoch, duties);
        }
        Ok(())
    }

    /// The proposers of the next epoch, so that its first slot needs no question. Not every node knows them before it has begun; those that
    /// are told too early go stale with the first head of the epoch.
    async fn coming_proposers(&self, epoch: Epoch) {
        if let Err(error) = self.fetch_proposers(epoch).await {
            tracing::debug!(%epoch, %error, "the proposers of the next epoch are not known yet");
        }
    }

    async fn fetch_attesters(&self, epoch: Epoch) -> Result<(), BeaconError> {
        let asked = self.statuses.own(&self.directory.load(), |validator| validator.attests_in(epoch));
        let attesters = self.statuses.attesters(&self.directory.load(), epoch);
        let is_known = self.duty_cache.has_attesters(epoch, &asked, self.coverage());
        if asked.is_empty() || (is_known && self.duty_cache.has_attester_duty_for_each(epoch, &attesters)) {
            return Ok(());
        }
        if is_known {
            tracing::warn!(%epoch, "the beacon node returned no attester duty for an active validator; retrying");
        }
        let indices: Vec<_> = asked.iter().copied().collect();
        let duties = self.beacon.attester_duties(epoch, &indices).await?;
        self.duty_cache.put_attesters(epoch, asked, duties);
        Ok(())
    }

    /// Our validators that can sit in the sync committee of this epoch.
    fn sync_committee_candidates(&self, epoch: Epoch) -> BTreeSet<ValidatorIndex> {
        let per_period = self.clock.rules().network.preset.epochs_per_sync_committee_period();
        self.statuses.own(&self.directory.load(), |validator| validator.syncs_in(epoch, per_period))
    }

    async fn fetch_period_if_missing(&self, epoch: Epoch) -> Result<(), BeaconError> {
        let (period, asked) =
            (self.clock.rules().network.sync_period_of(epoch), self.sync_committee_candidates(epoch));
        if asked.is_empty() || self.duty_cache.has_sync_duties(period, &asked, self.coverage()) {
            return Ok(());
        }
        self.fetch_period(epoch, asked).await
    }

    async fn fetch_period(&self, epoch: Epoch, asked: BTreeSet<ValidatorIndex>) -> Result<(), BeaconError> {
        let indices: Vec<_> = asked.iter().copied().collect();
        let duties = self.beacon.sync_duties(epoch, &indices).await?;
        self.duty_cache.put_sync_duties(
            self.clock.rules().network.sync_period_of(epoch),
            asked,
            duties.duties,
        );
        Ok(())
    }
}

/// An announcement that every node finds fault with counts as made: it is made anew when it changes, and in the next epoch.
fn ignore_final_error(told: Result<(), BeaconError>) -> Result<(), BeaconError> {
    match told {
        Err(error) if error.is_final() => {
            tracing::warn!(%error, "the beacon nodes rejected the duty preparation requests; retrying in the next epoch");
            Ok(())
        }
        told => told,
    }
}

const fn committee_subscription(duty: &AttesterDuty) -> CommitteeSubscription {
    CommitteeSubscription {
        validator_index: duty.validator_index,
        committee_index: duty.committee_index,
        committees_at_slot: duty.committees_at_slot,
        slot: duty.slot,
        // Who is selected is known when the slot begins; until then each may be.
        is_aggregator: true,
    }
}

/// Who receives the fees of our validators' blocks, in the order of the validators.
fn recipients(directory: &Directory, known: &Statuses, epoch: Epoch) -> Vec<(ValidatorIndex, Address)> {
    let running = directory.own_validators().filter(|own| !own.liquidated);
    let recipient = |own: &Arc<OwnValidator>| {
        let validator = known.get(&own.public_key).filter(|validator| validator.attests_in(epoch))?;
        Some((validator.index, own.fee_recipient))
    };
    let mut recipients: Vec<_> = running.filter_map(recipient).collect();
    recipients.sort_unstable();
    recipients
}

/// Epochs by which sync committee duties are asked for: one of each period, so that no period is asked for twice with the validators of
/// two epochs, in turns. Messages of the last slot before a period are already those of its members.
fn period_epochs(network: &NetworkRules, epoch: Epoch) -> Vec<Epoch> {
    let ahead = epoch.saturating_add(PERIOD_AHEAD_EPOCHS);
    let next = (network.sync_period_of(ahead) != network.sync_period_of(epoch)).then_some(ahead);
    std::iter::once(epoch).chain(next).collect()
}

#[cfg(test)]
pub(crate) mod tests;
