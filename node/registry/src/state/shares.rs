//! Our shares at the vault: armed before their validators are published, disarmed once they are gone.
//!
//! What is armed and what the registry says is ours are two sets. Whatever fails, they meet again with the next blocks, with or without changes
//! in them.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::state::ports::{ArmFailed, Armer, Arming, SharePlace, ShareToArm};

pub(crate) struct Shares {
    armer: Arc<dyn Armer>,
    /// Those that the vault was told to hold.
    armed: BTreeSet<SharePlace>,
    /// Those of the last commit.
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

    /// Arms what was ours before this process began.
    pub(crate) fn resume(&mut self, shares: Vec<ShareToArm>) -> Result<(), ArmFailed> {
        self.arm(shares, Arming::Resume)?;
        self.ours.clone_from(&self.armed);
        Ok(())
    }

    /// What the vault holds. It outlives this registry when the database is opened anew.
    pub(crate) fn into_armed(self) -> BTreeSet<SharePlace> {
        self.armed
    }

    /// The vault holds these too, from before the database was opened anew: those that are not ours are disarmed.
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

    /// These are ours by what is committed.
    pub(crate) fn settle(&mut self, ours: BTreeSet<SharePlace>) {
        self.ours = ours;
    }

    /// Those that the vault holds and that are not ours.
    pub(crate) fn stale(&self) -> impl Iterator<Item = &SharePlace> {
        self.armed.difference(&self.ours)
    }

    /// Disarms what is not ours. What fails is tried again with the next blocks.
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
