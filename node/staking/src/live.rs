//! Guards for live validators: a second signer gets them slashed, and without a signer they are penalised.

use common::words::{by_count, plural};
use types::PublicKeyBytes;

use crate::branches::SPLIT_RISK;
use crate::chain::beacon::{Beacon, Liveness};
use crate::chain::history::History;
use crate::chain::{Caller, Registry};
use crate::{Error, Result};

/// The warning for splitting or registering unchecked keys.
pub(crate) const STOP_OLD_CLIENT: &str = "operators start signing as soon as a validator is registered. If another validator client still has these keys, the \
     validators will be slashed: for running validators, use `capstan validator move`";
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
            return Err(Error::Live(format!(
                "liveness check inconclusive: the beacon node saw only {} % of other validators attest; wait, or use another --beacon-url",
                seen / 10
            )));
        }
        live.extend(current.live);
        live.sort_unstable();
        live.dedup();
        Ok(Some(Liveness { active, live, seen }))
    }

    /// Fails if validators are live. Warns of unverifiable risks; without a beacon node, pauses at a
    /// terminal.
    pub(crate) async fn must_be_silent(
        &self,
        caller: &Caller<'_>,
        history: &History,
        keys: &[PublicKeyBytes],
        is_allowed: bool,
    ) -> Result<()> {
        if let Some(beacon) = self.beacon().filter(|_| !is_allowed) {
            // A stalled beacon node misses newly activated validators, and sees none live.
            self.await_requests(beacon).await?;
            let lately = self.checked_liveness(beacon, keys).await?;
            if let Some(why) = lately.as_ref().and_then(|lately| describe_live(&lately.live)) {
                return Err(Error::Live(format!(
                    "{why}, and a second signer would get them slashed: use `capstan validator move`, which waits until they \
                     stop attesting, or pass --allow-live"
                )));
            }
            if let Some(why) =
                Box::pin(self.doubt_after_removal(beacon, history, keys, lately.is_some())).await?
            {
                return Err(Error::Live(format!(
                    "{why}; {SPLIT_RISK}: make sure that they follow this chain or are stopped, then pass --allow-live"
                )));
            }
            if beacon.not_yet_active(keys, beacon.epoch(&self.rules)).await?.is_empty() {
                return Ok(());
            }
        } else if keys.iter().any(|key| history.claim(key).released.is_some()) {
            self.out.warn(format_args!(
                "some of these validators were with operators before. In a chain split {SPLIT_RISK}: `capstan validator move` checks that"
            ));
        }
        self.out.warn(STOP_OLD_CLIENT);
        if !is_allowed && self.beacon().is_none() {
            caller.pause().await;
        }
        Ok(())
    }

    /// Fails if still staked. With no beacon node, warns and may pause.
    pub(crate) async fn must_have_exited(
        &self,
        caller: &Caller<'_>,
        keys: &[PublicKeyBytes],
        is_allowed: bool,
    ) -> Result<()> {
        let Some(beacon) = self.beacon().filter(|_| !is_allowed) else {
            self.out.warn("a removed validator that has not exited is offline and penalised, and its operators can no longer exit it. \
                 In a chain split they may not see the removal and keep signing: start its key elsewhere only through `capstan validator move`");
            if !is_allowed {
                caller.pause().await;
            }
            return Ok(());
        };
        // A validator unknown to the beacon node counts as unstaked.
        self.await_requests(beacon).await?;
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
