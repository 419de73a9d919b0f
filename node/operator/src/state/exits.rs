//! Voluntary exits that owners asked for on the contract, from the event to the beacon chain.
//!
//! ```text
//! registry's event ─> signing history (durable) ─> at its slot: a duty ─> signed by the committee ─> beacon nodes, until one takes it
//!                                                                                             ─> removed from the history
//! ```
//!
//! * The event is seen once, so the registry has a request written down before it goes past its block ([`crate::ShareArmer`]). What is told here
//!   is a word to look there.
//! * The duty's slot is the same at every operator: four slots after the block of the event (ssv `operator/duties/voluntary_exit.go`). A node that
//!   restarts begins the duty anew under that slot.
//! * A request is done when a beacon node took the exit, or when the chain knows of it by whatever way ([`crate::schedule::exits`]): the others may have
//!   completed it without this node, which then waits for partial signatures that nobody sends again.
//! * With the registration of its validator a request ends too: the history removes it, and what is pending here follows. So does one that a request
//!   of a later epoch replaces.
//! * Of foreign validators the requests are counted for [`KEPT_SLOTS`] slots: validation accepts messages of announced exits only.
//!
//! **Bounds**: requests of our validators are bounded by the history ([`vault::MAX_PENDING`]), announcements by [`MAX_ANNOUNCEMENTS`]; beyond
//! it the oldest leaves.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use registry::ExitRequest;
use tokio::sync::Semaphore;
use tokio::sync::broadcast::{self, error::RecvError};
use tokio::time::Instant;
use types::{CommitteeId, PublicKeyBytes, Slot, ValidatorIndex};
use vault::{HistoryError, PendingExit, Vault};

use crate::clock::{SlotClock, duty_slot_of_event};

/// Slots for which announcements of foreign exits are kept.
const KEPT_SLOTS: u64 = 32;
/// Announcements kept.
const MAX_ANNOUNCEMENTS: usize = 1 << 16;

/// Exits that are offered at once. Hundreds of refused ones would otherwise take every connection, slot after slot.
const MAX_CONCURRENT_SUBMISSIONS: usize = 8;
/// The time between two repeated partial signatures of this node, whatever their exits: a peer that penalises them after all sees few.
const BETWEEN_REPETITIONS: Duration = Duration::from_mins(5);

/// The exits that are asked for.
pub(crate) struct Exits {
    vault: Arc<Vault>,
    clock: Arc<SlotClock>,
    requests: Mutex<Requests>,
    /// For requests to the beacon nodes: [`MAX_CONCURRENT_SUBMISSIONS`] at once.
    pub offers: Semaphore,
    /// One erasure at a time: thousands of commits would hold up every signature that needs the history.
    erasing: Semaphore,
}

/// The duty that was begun for a request. The directory no longer tells once the validator is removed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ExitDuty {
    pub committee: CommitteeId,
    pub validator: ValidatorIndex,
}

#[derive(Default)]
struct Requests {
    /// How often an exit was asked for, by the slot of its duty.
    announced: BTreeMap<(Slot, PublicKeyBytes), u64>,
    /// Own requests, as in the history.
    pending: BTreeSet<PendingExit>,
    /// Own requests that were due in this process, with their duties once these are planned.
    begun: BTreeMap<PendingExit, Option<ExitDuty>>,
    /// Requests that are done and wait for the next erasure.
    to_erase: Vec<PendingExit>,
    last_repetition: Option<Instant>,
}

impl Exits {
    /// The exits of this history: those that an earlier run left are pending.
    ///
    /// # Errors
    /// A failure of the history.
    pub(crate) fn open(vault: Arc<Vault>, clock: Arc<SlotClock>) -> Result<Self, HistoryError> {
        let pending: BTreeSet<_> = vault.pending_exits()?.into_iter().collect();
        if !pending.is_empty() {
            tracing::info!(exits = pending.len(), "resuming exits from before the restart");
        }
        let announced = pending.iter().map(|exit| ((exit.slot, exit.validator), 1)).collect();
        let requests = Mutex::new(Requests { announced, pending, ..Requests::default() });
        Ok(Self {
            vault,
            clock,
            requests,
            offers: Semaphore::new(MAX_CONCURRENT_SUBMISSIONS),
            erasing: Semaphore::new(1),
        })
    }

    /// Takes requests on until the registry ends.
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

    pub(crate) async fn on_request(self: &Arc<Self>, request: ExitRequest) {
        let exit = pending(&self.clock, &request);
        self.requests().announce(exit);
        if request.own {
            self.load_pending(move |vault| Ok(Vec::from_iter(vault.holds_exit(exit)?.then_some(exit)))).await;
        }
    }

    /// Takes on what `read` finds in the history, which may have refused a request, or hold a newer one of the same validator.
    async fn load_pending(
        self: &Arc<Self>,
        read: impl FnOnce(&Vault) -> Result<Vec<PendingExit>, HistoryError> + Send + 'static,
    ) {
        let exits = Arc::clone(self);
        match tokio::task::spawn_blocking(move || read(&exits.vault)).await {
            Ok(Ok(held)) => self.requests().pending.extend(held),
            Ok(Err(error)) => {
                tracing::error!(%error, "cannot read pending exits; retrying at the next start");
            }
            // The node stops.
            Err(_) => {}
        }
    }

    /// Own requests whose time has come and whose duty this process has not begun; they count as begun from now on.
    pub(crate) fn due(&self, now: Slot) -> Vec<PendingExit> {
        let mut requests = self.requests();
        let due = requests.pending.iter().take_while(|exit| exit.slot <= now);
        let fresh: Vec<_> = due.filter(|exit| !requests.begun.contains_key(exit)).copied().collect();
        requests.begun.extend(fresh.iter().map(|exit| (*exit, None)));
        requests.forget(now);
        fresh
    }

    /// Notes the duty of a request that is due.
    pub(crate) fn begun(&self, exit: PendingExit, duty: ExitDuty) {
        if let Some(noted) = self.requests().begun.get_mut(&exit) {
            *noted = Some(duty);
        }
    }

    /// A duty that could not be made yet, because the chain does not know the validator, is due again.
    pub(crate) fn not_begun(&self, exit: PendingExit) {
        self.requests().begun.remove(&exit);
    }

    /// Own requests that are not done.
    pub(crate) fn pending(&self) -> Vec<PendingExit> {
        self.requests().pending.iter().copied().collect()
    }

    /// The pending request for which this duty was begun.
    pub(crate) fn request_of(&self, slot: Slot, validator: ValidatorIndex) -> Option<PendingExit> {
        let requests = self.requests();
        let mut begun = requests.begun.iter();
        let found = begun
            .find(|(exit, duty)| exit.slot == slot && duty.is_some_and(|duty| duty.validator == validator));
        found.map(|(exit, _)| *exit)
    }

    pub(crate) fn is_pending(&self, exit: PendingExit) -> bool {
        self.requests().pending.contains(&exit)
    }

    /// Whether a partial signature may be sent again now; if so, it counts as sent.
    pub(crate) fn claim_repetition(&self) -> bool {
        let (mut requests, now) = (self.requests(), Instant::now());
        let is_time = requests.last_repetition.is_none_or(|last| last + BETWEEN_REPETITIONS <= now);
        if is_time {
            requests.last_repetition = Some(now);
        }
        is_time
    }

    /// Forgets the requests that the history holds no more: their validators were removed, or newer requests took their place.
    /// Returns those whose duties were begun.
    pub(crate) async fn drop_cancelled(self: &Arc<Self>) -> Vec<(PendingExit, ExitDuty)> {
        let known = self.pending();
        if known.is_empty() {
            return Vec::new();
        }
        let exits = Arc::clone(self);
        let Ok(Ok(held)) = tokio::task::spawn_blocking(move || exits.vault.pending_exits()).await else {
            return Vec::new();
        };
        let mut begun = Vec::new();
        // Only of what was known before the history was read: a new request is there first.
        for exit in known.into_iter().filter(|exit| held.binary_search(exit).is_err()) {
            tracing::info!(validator = %exit.validator, slot = %exit.slot, "exit request cancelled");
            begun.extend(self.forget(exit).map(|duty| (exit, duty)));
        }
        begun
    }

    /// Removes a request whose duty has submitted the exit, and ends by itself.
    pub(crate) async fn done(self: &Arc<Self>, exit: PendingExit) {
        let _duty = self.forget(exit);
        self.erase(vec![exit]).await;
    }

    /// Takes a request off the list; returns its duty, if one was begun.
    pub(crate) fn forget(&self, exit: PendingExit) -> Option<ExitDuty> {
        let mut requests = self.requests();
        requests.pending.remove(&exit);
        requests.begun.remove(&exit).flatten()
    }

    /// Removes requests from the history, together with all that come while another erasure runs.
    pub(crate) async fn erase(self: &Arc<Self>, done: Vec<PendingExit>) {
        self.requests().to_erase.extend(done);
        let _turn = self.erasing.acquire().await;
        let batch = std::mem::take(&mut self.requests().to_erase);
        if batch.is_empty() {
            return;
        }
        let exits = Arc::clone(self);
        if let Ok(Err(error)) = tokio::task::spawn_blocking(move || exits.vault.end_exits(&batch)).await {
            tracing::error!(%error, "finished exits could not be removed from the slashing protection database; they are removed at the next start");
        }
    }

    /// How often an exit was asked for.
    pub(crate) fn announced(&self, slot: Slot, validator: &PublicKeyBytes) -> u64 {
        let requests = self.requests();
        // The announcement of an own exit may have been lost in a burst, or pushed out by foreign ones.
        let is_pending = requests.pending.contains(&PendingExit { slot, validator: *validator });
        requests.announced.get(&(slot, *validator)).copied().unwrap_or(u64::from(is_pending))
    }

    fn requests(&self) -> MutexGuard<'_, Requests> {
        self.requests.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Requests {
    fn announce(&mut self, exit: PendingExit) {
        let count = self.announced.entry((exit.slot, exit.validator)).or_default();
        *count = count.saturating_add(1);
        while self.announced.len() > MAX_ANNOUNCEMENTS {
            self.announced.pop_first();
        }
    }

    fn forget(&mut self, now: Slot) {
        let before = now.saturating_sub(KEPT_SLOTS);
        let pending = &self.pending;
        self.announced.retain(|(slot, validator), _| {
            *slot >= before || pending.contains(&PendingExit { slot: *slot, validator: *validator })
        });
    }
}

/// The exit that a request asks for.
pub(crate) fn pending(clock: &SlotClock, request: &ExitRequest) -> PendingExit {
    PendingExit { slot: duty_slot_of_event(clock.rules(), request.timestamp), validator: request.validator }
}

#[cfg(test)]
pub(crate) mod tests;
