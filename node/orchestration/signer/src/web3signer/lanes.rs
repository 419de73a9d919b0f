//! Limits concurrent requests to web3signer. Each kind of work has its own lane, so that none waits behind
//! another.

use std::time::Instant;

use tokio::sync::{Semaphore, SemaphorePermit};
use types::Signable;

use crate::error::{Result, SignerError};

/// Limit for attestations and blocks. 3,000 validators (94 a slot) need 3 turns.
pub(crate) const URGENT: usize = 32;
/// Limit for duties due later in the slot. Even with [`AHEAD`], some of web3signer's 20 workers stay free for
/// attestations.
pub(crate) const IN_SLOT: usize = 12;
/// Limit for work signed in advance, often for all validators at once.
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

    /// Waits for a permit. A slot's duty that gets one only after `stale` is given up, so that later slots'
    /// duties do not queue without end.
    pub(super) async fn acquire(&self, object: &Signable, stale: Instant) -> Result<SemaphorePermit<'_>> {
        let lane = self.of(object);
        let permit = lane.acquire().await.ok();
        permit
            .filter(|_| std::ptr::eq(lane, &raw const self.ahead) || Instant::now() < stale)
            .ok_or(SignerError::Busy)
    }

    const fn of(&self, object: &Signable) -> &Semaphore {
        match object {
            Signable::Attestation(_)
            | Signable::Block(_)
            | Signable::SyncMessage(_)
            | Signable::Randao(_)
            | Signable::Envelope(_) => &self.urgent,
            Signable::SlotSelection(_)
            | Signable::SyncSelection(_)
            | Signable::Aggregate(_)
            | Signable::Contribution(_)
            | Signable::PayloadAttestation(_) => &self.in_slot,
            Signable::Registration(_)
            | Signable::Preferences(_)
            | Signable::RequestAuth(_)
            | Signable::Exit(_) => &self.ahead,
        }
    }
}
