//! How many requests web3signer has at a time. Each kind of work has places of its own, so that none waits behind another.

use std::time::Instant;

use tokio::sync::{Semaphore, SemaphorePermit};
use vault::{Message, NonSlashable};

use crate::error::{Result, SignerError};

/// For votes and blocks. With 3,000 validators a slot's 94 votes take three turns.
pub(crate) const URGENT: usize = 32;
/// For what is due later in its slot. With [`AHEAD`] it stays below web3signer's 20 workers, so some are always free for votes.
pub(crate) const IN_SLOT: usize = 12;
/// For what is signed ahead of time, often for all validators at once.
pub(crate) const AHEAD: usize = 4;

pub(super) struct Lanes {
    urgent: Semaphore,
    in_slot: Semaphore,
    ahead: Semaphore,
}

impl Lanes {
    pub(super) const fn new() -> Self {
        Self {
            urgent: Semaphore::const_new(URGENT),
            in_slot: Semaphore::const_new(IN_SLOT),
            ahead: Semaphore::const_new(AHEAD),
        }
    }

    /// Waits for a place. A slot's duty that gets one only when it is `stale` is given up, so that those of later slots do not queue without end.
    pub(super) async fn place(&self, message: &Message, stale: Instant) -> Result<SemaphorePermit<'_>> {
        let lane = self.of(message);
        let place = lane.acquire().await.ok();
        place
            .filter(|_| std::ptr::eq(lane, &raw const self.ahead) || Instant::now() < stale)
            .ok_or(SignerError::Busy)
    }

    const fn of(&self, message: &Message) -> &Semaphore {
        let Message::Object(_, object) = message else { return &self.urgent };
        match object {
            NonSlashable::Randao(_) | NonSlashable::Envelope(_) => &self.urgent,
            NonSlashable::SlotSelection(_)
            | NonSlashable::SyncSelection(_)
            | NonSlashable::Aggregate(_)
            | NonSlashable::AggregateElectra(_)
            | NonSlashable::AggregateGloas(_)
            | NonSlashable::Contribution(_)
            | NonSlashable::PayloadAttestation(_) => &self.in_slot,
            NonSlashable::Registration(_)
            | NonSlashable::Preferences(_)
            | NonSlashable::RequestAuth(_)
            | NonSlashable::Exit(_) => &self.ahead,
        }
    }
}
