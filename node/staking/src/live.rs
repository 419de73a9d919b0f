//! Guards for validators that are at work: a second signer gets them slashed, and without any they are penalised.

use common::words::{by_count, plural};
use types::PublicKeyBytes;

use crate::branches::RISK;
use crate::chain::beacon::{Beacon, Sighting};
use crate::chain::history::History;
use crate::chain::{Caller, Registry};
use crate::{Error, Result};

/// For whoever splits or registers keys of which nothing is known.
pub(crate) const STOP_OLD_CLIENT: &str = "operators start signing as soon as a validator is registered. If another validator client still has these keys, the \
     validators will be slashed: for running validators, use `capstan validator move`";
/// How many in a thousand other validators a beacon node must see at work for its silence to be of use.
pub(crate) const LEAST_SEEN: usize = 667;

/// Names validators that were seen at work, if there are any.
pub(crate) fn attested(live: &[PublicKeyBytes]) -> Option<String> {
    live.first()
        .map(|first| format!("{} attested recently (the first: {first})", plural(live.len(), "validator")))
}

impl Registry {
    /// Those of these validators that were at work in this or the last epoch.
    ///
    /// # Errors
    /// The beacon node sees too few others for silence to mean anything.
    pub(crate) async fn lately_live(
        &self,
        beacon: &Beacon,
        keys: &[PublicKeyBytes],
    ) -> Result<Vec<PublicKeyBytes>> {
        Ok(self.lately(beacon, keys).await?.map(|sighting| sighting.live).unwrap_or_default())
    }

    /// The same with all that was seen; `None` if none of them is active.
    pub(crate) async fn lately(&self, beacon: &Beacon, keys: &[PublicKeyBytes]) -> Result<Option<Sighting>> {
        let slot = beacon.slot();
        let Some([Sighting { active, mut live, mut seen }, current]) =
            beacon.sightings(keys, slot, &self.rules).await?
        else {
            return Ok(None);
        };
        if seen < LEAST_SEEN
            && let Some(older) = beacon.older_sighting(keys, self.rules.epoch_of(slot)).await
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
        Ok(Some(Sighting { active, live, seen }))
    }

    /// Before a registration. It warns of what no beacon node can rule out, and without one it pauses at a terminal.
    pub(crate) async fn must_be_silent(
        &self,
        caller: &Caller<'_>,
        history: &History,
        keys: &[PublicKeyBytes],
        is_allowed: bool,
    ) -> Result<()> {
        if let Some(beacon) = self.beacon().filter(|_| !is_allowed) {
            // A node that stands still knows no validator that was activated since, and sees none at work.
            self.await_requests(beacon).await?;
            let lately = self.lately(beacon, keys).await?;
            if let Some(why) = lately.as_ref().and_then(|lately| attested(&lately.live)) {
                return Err(Error::Live(format!(
                    "{why}, and a second signer would get them slashed: use `capstan validator move`, which waits until they \
                     stop attesting, or pass --allow-live"
                )));
            }
            if let Some(why) =
                Box::pin(self.doubt_after_removal(beacon, history, keys, lately.is_some())).await?
            {
                return Err(Error::Live(format!(
                    "{why}; {RISK}: make sure that they follow this chain or are stopped, then pass --allow-live"
                )));
            }
            if beacon.not_yet_active(keys, beacon.epoch(&self.rules)).await?.is_empty() {
                return Ok(());
            }
        } else if keys.iter().any(|key| history.claim(key).released.is_some()) {
            self.out.warn(format_args!(
                "some of these validators were with operators before. In a chain split {RISK}: `capstan validator move` checks that"
            ));
        }
        self.out.warn(STOP_OLD_CLIENT);
        if !is_allowed && self.beacon().is_none() {
            caller.pause().await;
        }
        Ok(())
    }

    /// Before a removal. Without a beacon node it warns, and pauses at a terminal.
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
        // A validator that the node does not know counts as one without stake.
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
