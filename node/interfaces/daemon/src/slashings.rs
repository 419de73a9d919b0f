//! Slashings and double votes of this node's validators, and the brake that they engage
//! (`decisions/0146-slashing-brake.md`).
//!
//! [`watch`] receives slashings, and [`double_votes`] the operator's suspicions. Both accept what [`proof`]
//! verifies. The vault stores the brakes, and the operator's signer obeys them. This module serves the status
//! and commands.
//!
//! **Bound**: entries for this node's validators only.

mod double_votes;
mod proof;
mod second_opinion;
pub(crate) mod watch;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};

use anyhow::{Context, bail, ensure};
use api::StoppedOwner;
use api_client::ErrorCode;
use common::time::unix_millis;
use health::Reason;
use operator::{AssignedValidator, ConditionCause, Overview};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::spawn_blocking;
use types::{Address, Epoch, PublicKeyBytes};
use vault::{HistoryError, SlashingPause, Vault};

use crate::control::Released;
use crate::errors::coded;

/// What is known of slashings.
#[derive(Default)]
pub struct Slashings {
    /// `safety.slashing_brake_release` is manual: a new brake has no end but its release.
    holds_until_release: bool,
    /// Set once the chain is known; an observer has none.
    vault: OnceLock<Arc<Vault>>,
    found: Mutex<Found>,
    /// Notified when there is something to write to the event log.
    pub(crate) news: Notify,
}

#[derive(Default)]
struct Found {
    /// Slashings proven since startup; `true` if recent enough to engage the brake.
    proven: HashMap<PublicKeyBytes, bool>,
    /// Reported slashed by a beacon node; neither proven nor refuted.
    unconfirmed: BTreeSet<PublicKeyBytes>,
    /// Suspected of a double vote; neither proven nor refuted.
    unconfirmed_votes: BTreeSet<PublicKeyBytes>,
}

impl Slashings {
    pub(crate) fn new(holds_until_release: bool) -> Self {
        Self { holds_until_release, ..Self::default() }
    }

    pub(crate) fn keep_brakes_in(&self, vault: &Arc<Vault>) {
        self.vault.get_or_init(|| Arc::clone(vault));
    }

    /// All brakes, even released.
    pub(crate) fn brakes(&self) -> Vec<SlashingPause> {
        self.vault.get().map(|vault| vault.slashing_pauses()).unwrap_or_default()
    }

    /// The brakes that hold now.
    pub(crate) fn engaged(&self) -> Vec<SlashingPause> {
        let now = self.epoch();
        self.brakes().into_iter().filter(|brake| brake.holds_in(now)).collect()
    }

    pub(crate) fn is_braked(&self, owner: Address) -> bool {
        self.vault.get().is_some_and(|vault| vault.is_owner_paused(owner, self.epoch()))
    }

    pub(crate) fn epoch(&self) -> Epoch {
        self.vault.get().and_then(|vault| vault.chain().epoch_at(unix_millis())).unwrap_or_default()
    }

    /// The node's validators, with the slashings that their status does not show yet.
    pub(crate) fn validators(&self, overview: &Overview) -> Vec<AssignedValidator> {
        let (mut all, found) = (overview.validators(), self.found.lock());
        // Once a validator has left, use its status, which shows a freed stake.
        for one in all.iter_mut().filter(|one| !matches!(one.cause, ConditionCause::Left { .. })) {
            one.slashed |= found.proven.contains_key(&one.public_key);
        }
        all
    }

    /// `owners` has the owner of each of the node's validators.
    pub(crate) fn status(&self, owners: &[Address]) -> api::SlashingBrake {
        let mut engaged: BTreeMap<Address, Vec<SlashingPause>> = BTreeMap::new();
        for brake in self.engaged() {
            engaged.entry(brake.owner).or_default().push(brake);
        }
        let stopped = |(owner, brakes): (Address, Vec<SlashingPause>)| StoppedOwner {
            validators: owners.iter().filter(|one| **one == owner).count(),
            owner: format!("{owner:#x}"),
            slashed: slashed(&brakes).map(|key| key.to_string()).collect(),
            double_voted: double_voted(&brakes).map(|key| key.to_string()).collect(),
            until_epoch: brakes.iter().try_fold(0, |last, brake| Some(brake.until?.get().max(last))),
        };
        let found = self.found.lock();
        let release =
            if self.holds_until_release { api::BrakeRelease::Manual } else { api::BrakeRelease::Automatic };
        api::SlashingBrake {
            release: release.into(),
            stopped: engaged.into_iter().map(stopped).collect(),
            unconfirmed: found.unconfirmed.union(&found.unconfirmed_votes).map(ToString::to_string).collect(),
        }
    }

    /// Releases an owner's brake, durably.
    pub(crate) async fn release(&self, owner: Address) -> anyhow::Result<Released> {
        let vault = self.vault.get().cloned();
        let vault =
            vault.context("nothing was released: the node is an observer, or waits for its beacon node")?;
        let now = self.epoch();
        let released = match spawn_blocking(move || vault.release_pauses(owner, now)).await? {
            Err(error @ HistoryError::Fenced) => {
                bail!("nothing was released: {error}; run this on the active machine")
            }
            released => released.context("nothing was released")?,
        };
        ensure!(
            !released.is_empty() || !self.is_braked(owner),
            "nothing was released: the pause of the owner {owner:#x} ends by itself; `capstan status` says when"
        );
        ensure!(
            !released.is_empty(),
            coded(
                ErrorCode::NotFound,
                format!(
                    "no brake is engaged for the owner {owner:#x}: `capstan status` names the stopped owners"
                )
            )
        );
        tracing::warn!(
            owner = format!("{owner:#x}"),
            validators = released.len(),
            "slashing brake released: this owner's validators attest and propose again"
        );
        self.news.notify_one();
        let mut brakes = self.brakes();
        brakes.retain(|brake| brake.owner == owner && released.contains(&brake.validator));
        Ok(Released {
            owner,
            slashed: slashed(&brakes).collect(),
            double_voted: double_voted(&brakes).collect(),
        })
    }
}

fn slashed(brakes: &[SlashingPause]) -> impl Iterator<Item = PublicKeyBytes> {
    brakes.iter().filter(|brake| brake.double_vote.is_none()).map(|brake| brake.validator)
}

fn double_voted(brakes: &[SlashingPause]) -> impl Iterator<Item = PublicKeyBytes> {
    brakes.iter().filter(|brake| brake.double_vote.is_some()).map(|brake| brake.validator)
}

/// Notes, not obstacles: one owner must not make the node unready for the others.
pub(crate) fn reasons(brake: &api::SlashingBrake) -> Vec<Reason> {
    let stopped = |one: &StoppedOwner| Reason::SlashingBrake {
        owner: one.owner.clone(),
        validators: one.validators,
        until: one.until_epoch,
    };
    let count = brake.unconfirmed.len();
    let unconfirmed =
        brake.unconfirmed.first().map(|first| Reason::SlashingUnconfirmed { first: first.clone(), count });
    brake.stopped.iter().map(stopped).chain(unconfirmed).collect()
}

#[cfg(test)]
mod tests;
