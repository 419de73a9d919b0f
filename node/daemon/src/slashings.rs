//! Slashings of this node's validators, and the brake that they engage (`decisions/0146-slashing-brake.md`).
//!
//! [`watch`] receives slashings and accepts those that [`proof`] verifies. The vault stores the brakes, and
//! the operator's signer obeys them. This module serves the status and commands.
//!
//! **Bound**: entries for this node's validators only.

mod proof;
mod second_opinion;
pub(crate) mod watch;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};

use anyhow::{Context, bail, ensure};
use api::StoppedOwner;
use common::sync::Mutex;
use health::Reason;
use operator::{AssignedValidator, ConditionCause, Overview};
use tokio::sync::Notify;
use tokio::task::spawn_blocking;
use types::{Address, PublicKeyBytes};
use vault::{HistoryError, SlashingPause, Vault};

use crate::control::Released;

/// What is known of slashings.
#[derive(Default)]
pub struct Slashings {
    /// `safety.slashing_brake`. A brake that is engaged holds without it.
    is_on: bool,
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
}

impl Slashings {
    pub(crate) fn new(is_on: bool) -> Self {
        Self { is_on, ..Self::default() }
    }

    pub(crate) fn keep_brakes_in(&self, vault: &Arc<Vault>) {
        self.vault.get_or_init(|| Arc::clone(vault));
    }

    /// All brakes, even released.
    pub(crate) fn brakes(&self) -> Vec<SlashingPause> {
        self.vault.get().map(|vault| vault.slashing_pauses()).unwrap_or_default()
    }

    pub(crate) fn is_braked(&self, owner: Address) -> bool {
        self.vault.get().is_some_and(|vault| vault.is_owner_paused(owner))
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

    pub(crate) fn status(&self, validators: &[api::Validator]) -> api::SlashingBrake {
        let mut engaged: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for brake in self.brakes().into_iter().filter(|brake| !brake.is_released) {
            engaged.entry(format!("{:#x}", brake.owner)).or_default().push(brake.validator.to_string());
        }
        let stopped = |(owner, slashed): (String, _)| StoppedOwner {
            validators: validators.iter().filter(|one| one.owner.as_ref() == Some(&owner)).count(),
            owner,
            slashed,
        };
        api::SlashingBrake {
            is_on: self.is_on,
            stopped: engaged.into_iter().map(stopped).collect(),
            unconfirmed: self.found.lock().unconfirmed.iter().map(ToString::to_string).collect(),
        }
    }

    /// Releases an owner's brake, durably.
    pub(crate) async fn release(&self, owner: Address) -> anyhow::Result<Released> {
        let vault = self.vault.get().cloned();
        let vault =
            vault.context("nothing was released: the node is an observer, or waits for its beacon node")?;
        let slashed = match spawn_blocking(move || vault.release_pauses(owner)).await? {
            Err(error @ HistoryError::Fenced) => {
                bail!("nothing was released: {error}; run this on the active machine")
            }
            released => released.context("nothing was released")?,
        };
        ensure!(
            !slashed.is_empty(),
            "no brake is engaged for the owner {owner:#x}: `capstan status` names the stopped owners"
        );
        tracing::warn!(
            owner = format!("{owner:#x}"),
            slashings = slashed.len(),
            "slashing brake released: this owner's validators attest and propose again"
        );
        self.news.notify_one();
        Ok(Released { owner, slashed })
    }
}

/// Notes, not obstacles: one owner must not make the node unready for the others.
pub(crate) fn reasons(brake: &api::SlashingBrake) -> Vec<Reason> {
    let stopped =
        |one: &StoppedOwner| Reason::SlashingBrake { owner: one.owner.clone(), validators: one.validators };
    let count = brake.unconfirmed.len();
    let unconfirmed =
        brake.unconfirmed.first().map(|first| Reason::SlashingUnconfirmed { first: first.clone(), count });
    brake.stopped.iter().map(stopped).chain(unconfirmed).collect()
}

#[cfg(test)]
mod tests;
