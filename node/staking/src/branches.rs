//! Whether the old operators of validators hear of their removal.
//!
//! In a chain split they may follow a branch that never has it. Their attestations are missing on ours, so the validators look as silent as
//! if the operators had stopped. Silence is evidence only if it began with the removal, and on a chain that nearly everybody is on.

use std::collections::{BTreeMap, BTreeSet};

use common::words::plural;
use types::{Epoch, PublicKeyBytes, Slot};

use crate::Result;
use crate::chain::Registry;
use crate::chain::beacon::{Beacon, Sighting};
use crate::chain::history::History;
use crate::live::LEAST_SEEN;

/// How many in a thousand other validators must attest. The rest may be on another branch.
const LEAST_PRESENT: usize = 900;
/// After so many epochs a removal is taken to be known everywhere, as operators take it (decision 0044).
const SETTLED_EPOCHS: u64 = 256;
/// Operators count the empty slots among about so many blocks (decision 0044).
const COUNTED_BLOCKS: u64 = 128;

/// What any doubt means.
pub(crate) const RISK: &str = "the old operators may be signing on another branch of the chain, where the removal never arrives, and a second \
     signer would get the validators slashed";

/// The recent removals of some validators.
#[derive(Debug, Clone)]
pub(crate) struct Removals {
    /// The epoch of the last one.
    pub epoch: Epoch,
    /// Why their silence proves nothing, however long it lasts.
    pub silent_before: Option<String>,
    /// Whether they attested until then could not be found out.
    pub is_untold: bool,
}

impl Registry {
    /// Before a removal: why it may not reach the operators. `running` are those of `keys` whose cluster is not liquidated, by cluster.
    pub(crate) async fn doubt_before_removal(
        &self,
        beacon: &Beacon,
        keys: &[PublicKeyBytes],
        running: &[&[PublicKeyBytes]],
    ) -> Result<Option<String>> {
        let Some(lately) = self.lately(beacon, keys).await? else { return Ok(None) };
        Ok(running.iter().find_map(|keys| silent(keys, &lately)).or_else(|| absent(Some(lately.seen))))
    }

    /// Whether the chain has ceased to justify, in words.
    pub(crate) async fn unjustified(&self, beacon: &Beacon) -> Result<Option<String>> {
        let (justified, now) = (beacon.justified().await?, beacon.epoch(&self.rules));
        Ok((justified.saturating_add(2) < now)
            .then(|| format!("the chain is not justifying (the last justified epoch is {justified})")))
    }

    /// Tells the owner if new operators would take the chain for split, although nearly everybody may attest.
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

    /// `None` if no operators had any of these validators lately. The history must be about them.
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
        // Running a move again must not end a doubt, only because a newer checkpoint has passed the removal.
        let owners: BTreeMap<_, _> =
            claims.iter().filter_map(|(key, _, claim)| Some((*key, claim.released_before_by?))).collect();
        let (earlier, is_certain) = Box::pin(self.removals_before(&owners, since)).await?;
        if !is_certain {
            self.out.warn("the validators were removed before the checkpoint, and the execution client has pruned that event or \
                 cannot show it, so it is not known whether they attested until then. If they did not, make sure that their old operators follow this chain or are stopped");
        }
        let mut removed = BTreeMap::<_, Vec<_>>::new();
        for (key, block, claim) in claims {
            removed
                .entry(earlier.get(&key).copied().unwrap_or((block, claim.was_run)))
                .or_default()
                .push(key);
        }
        let (spec, now) = (beacon.spec().await?, beacon.epoch(&self.rules));
        let (mut last, mut silent_before, mut is_untold) = (None, None, false);
        // A transaction removes the validators of one cluster.
        for ((block, was_run), keys) in removed {
            let seconds = self.block_time(block).await?.saturating_sub(spec.genesis.genesis_time);
            let epoch = self.rules.epoch_of(Slot(seconds / spec.seconds_per_slot.max(1))).min(now);
            last = Some(epoch);
            if !was_run || silent_before.is_some() {
                continue;
            }
            match beacon.sighting_in(&keys, epoch.saturating_sub(1), now).await {
                Ok(None) => {}
                Ok(Some(mut before)) if before.seen >= LEAST_SEEN => {
                    let then = beacon.sighting_in(&keys, epoch, now).await.ok().flatten();
                    before.live.extend(then.into_iter().flat_map(|then| then.live));
                    silent_before = silent(&keys, &before);
                }
                Ok(Some(_)) | Err(_) => is_untold = true,
            }
        }
        if is_untold {
            self.out.warn("the beacon node cannot tell whether the validators attested until their removal. If they did not, make sure that \
                 their old operators follow this chain or are stopped");
        }
        Ok(last.map(|epoch| Removals { epoch, silent_before, is_untold: is_untold || !is_certain }))
    }

    /// Before a registration, in one look: why the operators who had these validators may not have stopped. Others are only sampled
    /// if one of them `is_active`.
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
        if is_active {
            let (now, mut seen) = (beacon.epoch(&self.rules), None);
            for epoch in [1, 2].map(|back| now.saturating_sub(back)) {
                if epoch > removals.epoch && absent(seen).is_some() {
                    let sighting = beacon.sighting_in(keys, epoch, now).await.ok().flatten();
                    seen = seen.max(sighting.map(|sighting| sighting.seen));
                }
            }
            if let Some(why) = absent(seen) {
                return Ok(Some(why));
            }
        }
        let untold = || {
            (is_active && removals.is_untold)
                .then(|| "it is not known whether the validators attested until their removal".to_owned())
        };
        Ok(self.unjustified(beacon).await?.or_else(untold))
    }
}

/// Whether too few validators attest, in words. `seen` is of a thousand. After a removal only later epochs count: in its own, a split may
/// have begun too late to show.
pub(crate) fn absent(seen: Option<usize>) -> Option<String> {
    match seen {
        None => Some("no whole epoch was seen since the removal".to_owned()),
        Some(LEAST_PRESENT..) => None,
        Some(seen) => Some(format!("participation is low ({} % of other validators attest)", seen / 10)),
    }
}

/// Whether the operators of one cluster are missing, in words. Some validators miss an attestation by chance, but not a quarter of them.
fn silent(cluster: &[PublicKeyBytes], sighting: &Sighting) -> Option<String> {
    let (active, live) = (BTreeSet::from_iter(&sighting.active), BTreeSet::from_iter(&sighting.live));
    let asked: Vec<_> = cluster.iter().filter(|key| active.contains(key)).collect();
    let silent: Vec<_> = asked.iter().filter(|key| !live.contains(**key)).collect();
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
            let sighting = Sighting { active: keys[..8].to_vec(), live: keys[..live].to_vec(), seen: 990 };
            silent(&keys[..cluster], &sighting).is_some()
        };
        assert_eq!([is_silent(8, 8), is_silent(8, 6), is_silent(8, 5)], [false, false, true]);
        assert_eq!([is_silent(1, 1), is_silent(1, 0)], [false, true]);
        assert!(!is_silent(10, 6), "those that are not active do not count");
    }
}
