//! Tracks voluntary exits that owners request on the contract, from the event to the beacon chain.
//!
//! A request is stored in the slashing protection database and becomes a duty at its slot. The committee
//! signs the exit, and it is submitted until a beacon node accepts it. Then the request is deleted.
//!
//! * The contract event is seen only once, so the request is stored in the database before the registry moves
//!   past the event's block ([`crate::ShareLoader`]). The notification received here only prompts a read of
//!   the database.
//! * All operators use the same duty slot: four slots after the event's block
//!   (`operator/duties/voluntary_exit.go` of ssv 2.3). After a restart, the duty starts again with that
//!   slot.
//! * A request is done when a beacon node accepts the exit, or when the exit appears on chain
//!   ([`crate::schedule::exits`]). The other operators may have completed it without us, and will not resend
//!   their partial signatures.
//! * A request is cancelled when its validator is removed, or a request of a later epoch replaces it. The
//!   database deletes the request, and this module then drops it from memory.
//! * Requests for other operators' validators are remembered for [`KEPT_SLOTS`] slots, because gossip
//!   validation accepts messages only for exits that were requested on the contract.
//!
//! **Bounds**: [`vault::MAX_PENDING`] requests for our validators, and [`MAX_SEEN_REQUESTS`] requests
//! remembered for gossip validation, beyond which the oldest is dropped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use registry::ExitRequest;
use tokio::sync::Semaphore;
use tokio::sync::broadcast::{self, error::RecvError};
use tokio::time::Instant;
use types::{CommitteeId, PublicKeyBytes, Slot, ValidatorIndex};
use vault::{HistoryError, PendingExit, Vault};

use crate::clock::{SlotClock, duty_slot_of_event};

/// The number of slots for which exit requests of other operators' validators are remembered.
const KEPT_SLOTS: u64 = 32;
/// Maximum number of exit requests seen on the contract, for any validator, that are remembered for gossip
/// validation.
const MAX_SEEN_REQUESTS: usize = 1 << 16;

/// Maximum number of exits submitted concurrently. Hundreds of rejected exits would otherwise occupy every
/// beacon node connection in every slot.
const MAX_CONCURRENT_SUBMISSIONS: usize = 8;
/// Minimum interval between two resends of a voluntary exit's partial signature, counted across all exits.
/// Some peers penalise repeated messages, so resends must be rare.
const MIN_RESEND_INTERVAL: Duration = Duration::from_mins(5);

/// The voluntary exits that have been requested on the contract and are not yet done.
pub(crate) struct ExitTracker {
    vault: Arc<Vault>,
    clock: Arc<SlotClock>,
    requests: Mutex<ExitRequests>,
    /// Limits exit submissions to the beacon nodes to [`MAX_CONCURRENT_SUBMISSIONS`] at a time.
    pub offers: Semaphore,
    /// Allows only one deletion of finished exit requests at a time, so that requests which finish meanwhile
    /// are deleted in one batch. They are stored in the slashing protection database, where thousands of
    /// separate commits would delay the signing of attestations and blocks.
    erasing: Semaphore,
}

/// The committee and validator index of the duty started for an exit request. They are kept here because the
/// registry drops them when the validator is removed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ExitDuty {
    pub committee: CommitteeId,
    pub validator: ValidatorIndex,
}

/// The voluntary exit requests held in memory, with the progress of those for our validators.
#[derive(Default)]
struct ExitRequests {
    /// The number of exit requests on the contract, by duty slot and validator.
    announced: BTreeMap<(Slot, PublicKeyBytes), u64>,
    /// The requests for our validators, mirroring the slashing protection database.
    pending: BTreeSet<PendingExit>,
    /// The exit requests of our validators that have become due since the node started. The value is `None`
    /// until the request's duty has been planned.
    begun: BTreeMap<PendingExit, Option<ExitDuty>>,
    /// Completed requests that are waiting to be deleted from the database.
    to_erase: Vec<PendingExit>,
    last_repetition: Option<Instant>,
}

impl ExitTracker {
    /// Loads the pending exit requests that an earlier run left in the slashing protection database.
    ///
    /// # Errors
    /// [`HistoryError`] if the database cannot be read.
    pub(crate) fn open(vault: Arc<Vault>, clock: Arc<SlotClock>) -> Result<Self, HistoryError> {
        let pending: BTreeSet<_> = vault.pending_exits()?.into_iter().collect();
        if !pending.is_empty() {
            tracing::info!(exits = pending.len(), "resuming exits from before the restart");
        }
        let announced = pending.iter().map(|exit| ((exit.slot, exit.validator), 1)).collect();
        let requests = Mutex::new(ExitRequests { announced, pending, ..ExitRequests::default() });
        let offers = Semaphore::new(MAX_CONCURRENT_SUBMISSIONS);
        Ok(Self { vault, clock, requests, offers, erasing: Semaphore::new(1) })
    }

    /// Processes exit requests from the registry until its channel closes.
    pub(crate) async fn run(self: Arc<Self>, mut requests: broadcast::Receiver<ExitRequest>) {
        loop {
            match requests.recv().await {
                Ok(request) => self.on_request(request).await,
                Err(RecvError::Lagged(lost)) => {
                    tracing::warn!(
                        lost,
                        "exit request queue overflow: exit messages for other operators' validators will not be accepted"
                    );
                    self.load_pending(Vault::pending_exits).await;
                }
                Err(RecvError::Closed) => return,
            }
        }
    }

    /// Handles an exit request from the contract: remembers it for gossip validation and, if the validator is
    /// ours, loads it from the database as pending.
    pub(crate) async fn on_request(self: &Arc<Self>, request: ExitRequest) {
        let exit = pending_exit(&self.clock, &request);
        self.requests.lock().record_request(exit);
        if request.own {
            self.load_pending(move |vault| Ok(Vec::from_iter(vault.contains_exit(exit)?.then_some(exit))))
                .await;
        }
    }

    /// Loads pending exit requests from the slashing protection database with `read`. We rely on the database
    /// rather than the contract event, because the database may have refused the request, or may hold a newer
    /// one for the same validator.
    async fn load_pending(
        self: &Arc<Self>,
        read: impl FnOnce(&Vault) -> Result<Vec<PendingExit>, HistoryError> + Send + 'static,
    ) {
        let exits = Arc::clone(self);
        match tokio::task::spawn_blocking(move || read(&exits.vault)).await {
            Ok(Ok(held)) => self.requests.lock().pending.extend(held),
            Ok(Err(error)) => {
                tracing::error!(%error, "cannot read pending exits; retrying at the next start");
            }
            // The read task was cancelled at shutdown, or panicked.
            Err(_) => {}
        }
    }

    /// Returns our exit requests that are due and have not been started since the node started. Records them
    /// as started.
    pub(crate) fn take_due_exits(&self, now: Slot) -> Vec<PendingExit> {
        let mut requests = self.requests.lock();
        let due = requests.pending.iter().take_while(|exit| exit.slot <= now);
        let fresh: Vec<_> = due.filter(|exit| !requests.begun.contains_key(exit)).copied().collect();
        requests.begun.extend(fresh.iter().map(|exit| (*exit, None)));
        requests.prune(now);
        fresh
    }

    /// Records the duty that was planned for an exit request returned by [`Self::take_due_exits`].
    pub(crate) fn set_duty(&self, exit: PendingExit, duty: ExitDuty) {
        if let Some(noted) = self.requests.lock().begun.get_mut(&exit) {
            *noted = Some(duty);
        }
    }

    /// Marks an exit request as not started, so that [`Self::take_due_exits`] returns it again. Used when its
    /// duty could not be planned, because the beacon chain does not know the validator yet.
    pub(crate) fn mark_unstarted(&self, exit: PendingExit) {
        self.requests.lock().begun.remove(&exit);
    }

    /// Returns the exit requests of our validators that are not done yet.
    pub(crate) fn pending_exits(&self) -> Vec<PendingExit> {
        self.requests.lock().pending.iter().copied().collect()
    }

    /// Returns the pending exit request for which this duty was started.
    pub(crate) fn request_for_duty(&self, slot: Slot, validator: ValidatorIndex) -> Option<PendingExit> {
        let requests = self.requests.lock();
        let mut begun = requests.begun.iter();
        let found = begun
            .find(|(exit, duty)| exit.slot == slot && duty.is_some_and(|duty| duty.validator == validator));
        found.map(|(exit, _)| *exit)
    }

    /// Returns `true` if this exit request is for one of our validators and is not done yet.
    pub(crate) fn is_pending(&self, exit: PendingExit) -> bool {
        self.requests.lock().pending.contains(&exit)
    }

    /// Rate-limits resends of voluntary exits' partial signatures: returns `true` at most once per
    /// [`MIN_RESEND_INTERVAL`], across all exits.
    pub(crate) fn try_take_resend_permit(&self) -> bool {
        let (mut requests, now) = (self.requests.lock(), Instant::now());
        let is_time = requests.last_repetition.is_none_or(|last| last + MIN_RESEND_INTERVAL <= now);
        if is_time {
            requests.last_repetition = Some(now);
        }
        is_time
    }

    /// Drops the exit requests that the slashing protection database no longer holds, because their
    /// validators were removed or newer requests replaced them. Returns the dropped requests whose duties had
    /// been started.
    pub(crate) async fn drop_cancelled(self: &Arc<Self>) -> Vec<(PendingExit, ExitDuty)> {
        let known = self.pending_exits();
        if known.is_empty() {
            return Vec::new();
        }
        let exits = Arc::clone(self);
        let Ok(Ok(held)) = tokio::task::spawn_blocking(move || exits.vault.pending_exits()).await else {
            return Vec::new();
        };
        let mut begun = Vec::new();
        // Check only the exit requests that were pending before the database was read. A request that arrived
        // after the read is also missing from the result, `held`, but has not been cancelled.
        for exit in known.into_iter().filter(|exit| held.binary_search(exit).is_err()) {
            tracing::info!(validator = %exit.validator, slot = %exit.slot, "exit request cancelled");
            begun.extend(self.remove_from_memory(exit).map(|duty| (exit, duty)));
        }
        begun
    }

    /// Removes an exit request from memory and from the database, after its duty has submitted the exit. The
    /// caller ends the duty itself.
    pub(crate) async fn complete_exit(self: &Arc<Self>, exit: PendingExit) {
        let _duty = self.remove_from_memory(exit);
        self.delete_from_database(vec![exit]).await;
    }

    /// Removes an exit request from memory, and returns its duty if one was started.
    pub(crate) fn remove_from_memory(&self, exit: PendingExit) -> Option<ExitDuty> {
        let mut requests = self.requests.lock();
        requests.pending.remove(&exit);
        requests.begun.remove(&exit).flatten()
    }

    /// Deletes finished exit requests from the slashing protection database. Requests that arrive while a
    /// deletion is running are deleted together in the next one.
    pub(crate) async fn delete_from_database(self: &Arc<Self>, done: Vec<PendingExit>) {
        self.requests.lock().to_erase.extend(done);
        let _turn = self.erasing.acquire().await;
        let batch = std::mem::take(&mut self.requests.lock().to_erase);
        if batch.is_empty() {
            return;
        }
        let exits = Arc::clone(self);
        if let Ok(Err(error)) =
            tokio::task::spawn_blocking(move || exits.vault.remove_finished_exits(&batch)).await
        {
            tracing::error!(%error, "finished exits could not be removed from the slashing protection database; they are removed at the next start");
        }
    }

    /// Returns how many times the validator's exit was requested for this duty slot.
    pub(crate) fn request_count(&self, slot: Slot, validator: &PublicKeyBytes) -> u64 {
        let requests = self.requests.lock();
        // Count a pending exit of our own validator as one request even if it is missing from `announced`.
        // That happens if its contract event was lost in a queue overflow, or if newer requests evicted it.
        let is_pending = requests.pending.contains(&PendingExit { slot, validator: *validator });
        requests.announced.get(&(slot, *validator)).copied().unwrap_or(u64::from(is_pending))
    }
}

impl ExitRequests {
    /// Records an exit request seen on the contract, for gossip validation. At most [`MAX_SEEN_REQUESTS`]
    /// requests are kept, and the oldest is dropped first.
    fn record_request(&mut self, exit: PendingExit) {
        let count = self.announced.entry((exit.slot, exit.validator)).or_default();
        *count = count.saturating_add(1);
        while self.announced.len() > MAX_SEEN_REQUESTS {
            self.announced.pop_first();
        }
    }

    /// Forgets the exit requests seen on the contract that are older than [`KEPT_SLOTS`], except those still
    /// pending for our validators.
    fn prune(&mut self, now: Slot) {
        let before = now.saturating_sub(KEPT_SLOTS);
        let pending = &self.pending;
        self.announced.retain(|(slot, validator), _| {
            *slot >= before || pending.contains(&PendingExit { slot: *slot, validator: *validator })
        });
    }
}

/// Converts a contract event's exit request to a pending exit with its duty slot.
pub(crate) fn pending_exit(clock: &SlotClock, request: &ExitRequest) -> PendingExit {
    PendingExit { slot: duty_slot_of_event(clock.rules(), request.timestamp), validator: request.validator }
}

#[cfg(test)]
pub(crate) mod tests;
