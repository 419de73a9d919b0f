//! Checks that old operators saw their validators' removal.
//!
//! In a chain split they may follow a branch without the removal. Their attestations are then missing on
//! ours, as if they had stopped. So silence is evidence only if it began with the removal, and on a chain
//! that nearly all validators follow.

use std::collections::{BTreeMap, BTreeSet};

use common::words::plural;
use types::{Epoch, PublicKeyBytes, Slot};

use crate::Result;
use crate::chain::Registry;
use crate::chain::beacon::{Beacon, Liveness};
use crate::chain::history::History;
use crate::live::LEAST_SEEN;

/// Minimum participation of other validators, per mille. The rest may be on a fork.
const MIN_PARTICIPATION: usize = 900;
/// Epochs after which a removal counts as known everywhere, as it does for operators (decision 0044).
const SETTLED_EPOCHS: u64 = 256;
/// Operators count empty slots over about this many blocks (decision 0044).
const COUNTED_BLOCKS: u64 = 128;

/// Chain split warning.
pub(crate) const SPLIT_RISK: &str = "the old operators may be signing on another branch of the chain, where the removal never arrives, and a \
     doppelganger would get the validators slashed";

pub(crate) const UNKNOWN_END: &str = "it is not known whether the validators attested until their removal";

/// The recent removals of some validators.
#[derive(Debug, Clone)]
pub(crate) struct Removals {
    /// Epoch of the last removal.
    pub epoch: Epoch,
    /// A validator of that removal.
    pub validator: PublicKeyBytes,
    /// Why the validators' silence can never prove anything.
    pub silent_before: Option<String>,
    /// It is unknown if they attested until their removal.
    pub is_unknown: bool,
}

impl Registry {
    /// Returns why a planned removal may not reach the operators. `running` holds the `keys` of unliquidated
    /// clusters, by cluster.
    pub(crate) async fn doubt_before_removal(
        &self,
        beacon: &Beacon,
        keys: &[PublicKeyBytes],
        running: &[&[PublicKeyBytes]],
    ) -> Result<Option<String>> {
        let Some(lately) = self.checked_liveness(beacon, keys).await? else { return Ok(None) };
        let attended = attendance(&lately);
        Ok(running
            .iter()
            .find_map(|keys| cluster_silence(keys, &attended))
            .or_else(|| low_participation(Some(lately.seen))))
    }

    /// Returns a warning if justification has stalled.
    pub(crate) async fn justification_stall(&self, beacon: &Beacon) -> Result<Option<String>> {
        let (justified, now) = (beacon.justified().await?, beacon.epoch(&self.rules));
        Ok((justified.saturating_add(2) < now)
            .then(|| format!("the chain is not justifying (the last justified epoch is {justified})")))
    }

    /// Warns if empty slots could make new operators suspect a chain split, even if participation is high.
    pub(crate) async fn warn_of_empty_slots(&self, beacon: &Beacon, head: u64) -> Result<()> {
        let Some(first) = head.checked_sub(COUNTED_BLOCKS) else { return Ok(()) };
        let seconds = self.block_time(head).await?.saturating_sub(self.block_time(first).await?);
        let slots = seconds / beacon.spec().await?.seconds_per_slot.max(1);
        let empty = slots.saturating_sub(COUNTED_BLOCKS);
        if empty > slots / self.rules.slots_per_empty() {
            self.out.warn(format_args!(
                "the chain lacks blocks ({empty} of the last {slots} slots): new operators that run Capstan may take that for a \
                 split, and leave the validators offline for up to {SETTLED_EPOCHS} epochs"
            ));
        }
        Ok(())
    }

    /// Finds recent removals of these validators, if any. `history` must cover them.
    pub(crate) async fn removals(
        &self,
        beacon: &Beacon,
        history: &History,
        keys: &[PublicKeyBytes],
    ) -> Result<Option<Removals>> {
        let since = history.last_block.saturating_sub(SETTLED_EPOCHS * self.rules.slots_per_epoch());
        let recent = |key: &PublicKeyBytes| {
            let claim = history.claim(key);
            Some((*key, claim.released.filter(|block| *block >= since)?, claim))
        };
        let claims: Vec<_> = keys.iter().filter_map(recent).collect();
        // A rerun of a move must not skip this check just because a newer checkpoint is past the removal.
        let owners: BTreeMap<_, _> =
            claims.iter().filter_map(|(key, _, claim)| Some((*key, claim.released_before_by?))).collect();
        let (earlier, is_certain) = Box::pin(self.removals_before(&owners, since)).await?;
        let mut removed = BTreeMap::<_, Vec<_>>::new();
        for (key, block, claim) in claims {
            removed
                .entry(earlier.get(&key).copied().unwrap_or((block, claim.was_run)))
                .or_default()
                .push(key);
        }
        let (spec, now) = (beacon.spec().await?, beacon.epoch(&self.rules));
        let (mut last, mut silent_before, mut is_unknown) = (None, None, false);
        let mut step = self.out.steps("checking the removals", removed.len());
        // A transaction removes the validators of one cluster.
        for ((block, was_run), keys) in removed {
            step();
            let seconds = self.block_time(block).await?.saturating_sub(spec.genesis.genesis_time);
            let epoch = self.rules.epoch_of(Slot(seconds / spec.seconds_per_slot.max(1))).min(now);
            last = keys.first().map(|key| (epoch, *key));
            if !was_run || silent_before.is_some() {
                continue;
            }
            match beacon.liveness_in(&keys, epoch.saturating_sub(1), now).await {
                Ok(None) => {}
                Ok(Some(mut before)) if before.seen >= LEAST_SEEN => {
                    let then = beacon.liveness_in(&keys, epoch, now).await.ok().flatten();
                    before.live.extend(then.into_iter().flat_map(|then| then.live));
                    silent_before = cluster_silence(&keys, &attendance(&before));
                }
                Ok(Some(_)) | Err(_) => is_unknown = true,
            }
        }
        Ok(last.map(|(epoch, validator)| Removals {
            epoch,
            validator,
            silent_before,
            is_unknown: is_unknown || !is_certain,
        }))
    }

    /// Checks once, before a registration, and returns why the old operators may still sign. Participation is
    /// sampled only if one of `keys` `is_active`.
    pub(crate) async fn doubt_after_removal(
        &self,
        beacon: &Beacon,
        history: &History,
        keys: &[PublicKeyBytes],
        is_active: bool,
    ) -> Result<Option<String>> {
        let Some(removals) = self.removals(beacon, history, keys).await? else { return Ok(None) };
        if removals.silent_before.is_some() {
            return Ok(removals.silent_before);
        }
        let named = |why: String| format!("validator {} was removed recently, and {why}", removals.validator);
        if is_active {
            let (now, mut seen) = (beacon.epoch(&self.rules), None);
            for epoch in [1, 2].map(|back| now.saturating_sub(back)) {
                if epoch > removals.epoch && low_participation(seen).is_some() {
                    let sighting = beacon.liveness_in(keys, epoch, now).await.ok().flatten();
                    seen = seen.max(sighting.map(|sighting| sighting.seen));
                }
            }
            if let Some(why) = low_participation(seen) {
                return Ok(Some(named(why)));
            }
        }
        let untold = || (is_active && removals.is_unknown).then(|| UNKNOWN_END.to_owned());
        Ok(self.justification_stall(beacon).await?.or_else(untold).map(named))
    }
}

/// Returns a warning if participation (`seen`, per mille) is too low. Only epochs after the removal's count:
/// in that epoch, a split may have begun too late to show.
pub(crate) fn low_participation(seen: Option<usize>) -> Option<String> {
    match seen {
        None => Some("no whole epoch was seen since the removal".to_owned()),
        Some(MIN_PARTICIPATION..) => None,
        Some(seen) => Some(format!("participation is low ({} % of other validators attest)", seen / 10)),
    }
}

/// Whether each active validator attested.
fn attendance(sighting: &Liveness) -> BTreeMap<PublicKeyBytes, bool> {
    let live = BTreeSet::from_iter(&sighting.live);
    sighting.active.iter().map(|key| (*key, live.contains(key))).collect()
}

/// Returns a warning if over a quarter of a cluster's active validators did not attest. Fewer may miss an
/// attestation by chance.
fn cluster_silence(cluster: &[PublicKeyBytes], attended: &BTreeMap<PublicKeyBytes, bool>) -> Option<String> {
    let asked: Vec<_> = cluster.iter().filter(|key| attended.contains_key(key)).collect();
    let silent: Vec<_> = asked.iter().filter(|key| attended.get(**key) == Some(&false)).collect();
    let first = silent.first().filter(|_| silent.len() * 4 > asked.len())?;
    Some(format!(
        "silence before the removal proves nothing: {} did not attest (the first: {first})",
        plural(silent.len(), "validator")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_missed_attestations_are_no_silence() {
        let keys: Vec<_> = (0..10).map(|n| PublicKeyBytes([n; 48])).collect();
        let is_silent = |cluster: usize, live: usize| {
            let sighting = Liveness { active: keys[..8].to_vec(), live: keys[..live].to_vec(), seen: 990 };
            cluster_silence(&keys[..cluster], &attendance(&sighting)).is_some()
        };
        assert_eq!([is_silent(8, 8), is_silent(8, 6), is_silent(8, 5)], [false, false, true]);
        assert_eq!([is_silent(1, 1), is_silent(1, 0)], [false, true]);
        assert!(!is_silent(10, 6), "those that are not active do not count");
    }
}
