//! Our shares at the vault: armed before their validators are published, disarmed once they are gone.
//!
//! The armed shares and the shares the registry says are ours are two sets. After any failure they converge
//! with the next blocks, even empty ones.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::state::ports::{ArmFailed, Armer, Arming, SharePlace, ShareToArm};

pub(crate) struct Shares {
    armer: Arc<dyn Armer>,
    /// Shares that were armed in the vault.
    armed: BTreeSet<SharePlace>,
    /// Ours at the last commit.
    ours: BTreeSet<SharePlace>,
}

impl Shares {
    pub(crate) const fn new(armer: Arc<dyn Armer>) -> Self {
        Self { armer, armed: BTreeSet::new(), ours: BTreeSet::new() }
    }

    pub(crate) const fn ours(&self) -> &BTreeSet<SharePlace> {
        &self.ours
    }

    pub(crate) fn is_armed(&self, place: &SharePlace) -> bool {
        self.armed.contains(place)
    }

    /// Rearms the shares that we had before startup.
    pub(crate) fn resume(&mut self, shares: Vec<ShareToArm>) -> Result<(), ArmFailed> {
        self.arm(shares, Arming::Resume)?;
        self.ours.clone_from(&self.armed);
        Ok(())
    }

    /// Returns the armed shares, which stay in the vault while the database is reopened.
    pub(crate) fn into_armed(self) -> BTreeSet<SharePlace> {
        self.armed
    }

    /// Adds shares that were armed before the database was reopened, and disarms those that are no longer
    /// ours.
    pub(crate) fn take_over(&mut self, armed: BTreeSet<SharePlace>) {
        self.armed.extend(armed);
        self.disarm_stale();
    }

    pub(crate) fn arm(&mut self, shares: Vec<ShareToArm>, arming: Arming) -> Result<(), ArmFailed> {
        if shares.is_empty() {
            return Ok(());
        }
        let places: Vec<SharePlace> = shares.iter().map(|share| share.place).collect();
        self.armer.arm(shares, arming)?;
        self.armed.extend(places);
        Ok(())
    }

    /// Sets our shares, after a commit.
    pub(crate) fn settle(&mut self, ours: BTreeSet<SharePlace>) {
        self.ours = ours;
    }

    /// Armed shares that are no longer ours.
    pub(crate) fn stale(&self) -> impl Iterator<Item = &SharePlace> {
        self.armed.difference(&self.ours)
    }

    /// Disarms shares that are not ours. A failure is retried with later blocks.
    pub(crate) fn disarm_stale(&mut self) {
        let gone: Vec<SharePlace> = self.stale().copied().collect();
        if gone.is_empty() {
            return;
        }
        match self.armer.disarm(&gone) {
            Ok(()) => gone.iter().for_each(|place| {
                self.armed.remove(place);
            }),
            Err(error) => {
                tracing::error!(%error, shares = gone.len(), "shares could not be deactivated; retrying with the next block");
            }
        }
    }
}
