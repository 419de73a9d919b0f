//! Guards for live validators: a second signer gets them slashed, and without a signer they are penalised.

use common::words::{by_count, plural};
use types::PublicKeyBytes;

use crate::branches::SPLIT_RISK;
use crate::chain::Registry;
use crate::chain::beacon::{Beacon, BeaconFailure, Liveness};
use crate::chain::history::History;
use crate::{Error, Result, Risk};

/// Minimum share of other validators, per mille, that a beacon node must see live for silence to count.
pub(crate) const LEAST_SEEN: usize = 667;

/// Describes the validators that were seen live, if any.
pub(crate) fn describe_live(live: &[PublicKeyBytes]) -> Option<String> {
    live.first()
        .map(|first| format!("{} attested recently (the first: {first})", plural(live.len(), "validator")))
}

impl Registry {
    /// Returns the validators that were live in this or the last epoch.
    ///
    /// # Errors
    /// The beacon node sees too few others for silence to mean anything.
    pub(crate) async fn recently_live(
        &self,
        beacon: &Beacon,
        keys: &[PublicKeyBytes],
    ) -> Result<Vec<PublicKeyBytes>> {
        Ok(self.checked_liveness(beacon, keys).await?.map(|sighting| sighting.live).unwrap_or_default())
    }

    /// Returns recent liveness; `None` if no validator is active.
    pub(crate) async fn checked_liveness(
        &self,
        beacon: &Beacon,
        keys: &[PublicKeyBytes],
    ) -> Result<Option<Liveness>> {
        let slot = beacon.slot();
        let Some([Liveness { active, mut live, mut seen }, current]) =
            beacon.recent_liveness(keys, slot, &self.rules).await?
        else {
            return Ok(None);
        };
        if seen < LEAST_SEEN
            && let Some(older) = beacon.older_liveness(keys, self.rules.epoch_of(slot)).await
        {
            seen = seen.max(older.seen);
            live.extend(older.live);
        }
        if seen < LEAST_SEEN {
            return Err(Error::Beacon(BeaconFailure::new(format!(
                "liveness check inconclusive, as it saw only {} % of other validators attest",
                seen / 10
            ))));
        }
        live.extend(current.live);
        live.sort_unstable();
        live.dedup();
        Ok(Some(Liveness { active, live, seen }))
    }

    /// Checks before operators start to sign for validators that nothing else does. `remedy` says what to
    /// do about live ones.
    ///
    /// # Errors
    /// Unless `is_waived`: [`Error::Live`], or [`Error::Unchecked`].
    pub async fn must_be_silent(
        &self,
        history: &History,
        keys: &[PublicKeyBytes],
        remedy: &str,
        is_waived: bool,
    ) -> Result<()> {
        let check = Box::pin(self.check_silence(history, keys, remedy));
        Risk::SecondSigner.rule_out(is_waived || keys.is_empty(), check).await
    }

    async fn check_silence(&self, history: &History, keys: &[PublicKeyBytes], remedy: &str) -> Result<()> {
        let beacon = self.usable_beacon()?;
        // A stalled beacon node misses newly activated validators, and sees none live.
        self.await_same_head(beacon, "--allow-live").await?;
        let lately = self.checked_liveness(beacon, keys).await?;
        if let Some(why) = lately.as_ref().and_then(|lately| describe_live(&lately.live)) {
            return Err(Error::Live(format!(
                "{why}, and a doppelganger would get them slashed: {remedy}, or pass --allow-live"
            )));
        }
        let doubt = Box::pin(self.doubt_after_removal(beacon, history, keys, lately.is_some())).await?;
        doubt.map_or(Ok(()), |why| {
            Err(Error::Live(format!(
                "{why}; {SPLIT_RISK}: make sure that they follow this chain or are stopped, then pass --allow-live"
            )))
        })
    }

    /// Checks before operators stop signing for validators that these have no more duties.
    ///
    /// # Errors
    /// Unless `is_waived`: [`Error::Live`], or [`Error::Unchecked`].
    pub async fn must_have_exited(&self, keys: &[PublicKeyBytes], is_waived: bool) -> Result<()> {
        Risk::NoSigner.rule_out(is_waived || keys.is_empty(), Box::pin(self.check_exits(keys))).await
    }

    async fn check_exits(&self, keys: &[PublicKeyBytes]) -> Result<()> {
        let beacon = self.usable_beacon()?;
        // A validator unknown to the beacon node counts as unstaked.
        self.await_same_head(beacon, "--allow-live").await?;
        let staked = still_staked(beacon, keys).await?;
        staked.first().map_or(Ok(()), |first| {
            Err(Error::Live(format!(
                "{} {} not exited (the first: {first}), and would be offline and penalised: exit first, use `capstan validator move`, or \
                 give --allow-live",
                plural(staked.len(), "validator"),
                by_count(staked.len(), "has", "have")
            )))
        })
    }
}

async fn still_staked(beacon: &Beacon, keys: &[PublicKeyBytes]) -> Result<Vec<PublicKeyBytes>> {
    let mut stakes = beacon.stakes(keys).await?;
    stakes.retain(|stake| {
        stake.validator.as_ref().map_or(!stake.pending_deposits.is_empty(), |one| !one.has_exited())
    });
    Ok(stakes.iter().map(|stake| stake.public_key).collect())
}
