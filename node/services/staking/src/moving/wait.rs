//! Waits for the old signer to stop, during a move.

use common::words::plural;
use types::{Epoch, PublicKeyBytes, Slot};

use super::silence::Silence;
use super::{Holders, Moved, Mover};
use crate::Result;
use crate::branches::{Removals, SPLIT_RISK, UNKNOWN_END, low_participation};
use crate::live::describe_live;

/// Any client misses a single attestation now and then, so one silent epoch proves little. Between operators
/// it is enough: there the removal stops the old signer, and the silence only confirms it.
const SILENT_EPOCHS: usize = 2;
/// Epochs after a removal in which the old signer is assumed to be the operators, not a newly started client.
pub const HANDOVER_EPOCHS: u64 = 4;
/// A healthy chain finalizes after two epochs.
const FINALITY_EPOCHS: u64 = 4;

/// A beacon node that cannot tell about the epoch before a removal for so many slots has pruned it.
const PRUNED_SLOTS: u32 = 3;

/// The latest removal of the validators.
#[derive(Clone)]
struct LastRemoval {
    block: Option<u64>,
    /// Operators ran all the validators until recently.
    is_handover: bool,
    /// `None` if the operators surely saw the removal: it is old, or the user trusts it.
    recent: Option<Removals>,
}

/// The wait's state.
pub struct Wait<'a> {
    mover: &'a Mover<'a>,
    keys: &'a [PublicKeyBytes],
    /// The validators' owners, now or at the start of this run.
    held: &'a Holders,
    is_leaving: bool,
    /// This run made the whole removal, and so saw the validators attest until then.
    has_removed: bool,
    silence: Silence,
    /// The epoch in which blocks were last checked.
    asked_in: Option<Epoch>,
    /// The slots in which only the end of the old operators was not known.
    untold_slots: u32,
    /// Read once all are removed.
    release: Option<LastRemoval>,
}

impl<'a> Wait<'a> {
    /// `is_leaving` if they will run outside SSV.
    pub fn new(
        mover: &'a Mover<'a>,
        keys: &'a [PublicKeyBytes],
        held: &'a Holders,
        moved: &Moved,
        is_leaving: bool,
    ) -> Self {
        let has_removed = moved.removed.is_some() && held.values().map(Vec::len).sum::<usize>() == keys.len();
        Self {
            mover,
            keys,
            held,
            is_leaving,
            has_removed,
            silence: Silence::default(),
            asked_in: None,
            untold_slots: 0,
            release: None,
        }
    }

    /// Waits until the validators are removed and silent. On timeout, returns the unmet condition. A failing
    /// beacon node or execution client is retried: the validators are offline until the move ends.
    pub async fn run(mut self) -> Result<Option<String>> {
        let Mover { registry, beacon, how, .. } = self.mover;
        registry.out.note(format_args!("step: waiting"));
        let last = beacon
            .slot()
            .saturating_add(registry.rules.slots_per_epoch().saturating_mul(how.max_epochs.into()));
        let (spec, mut told) = (beacon.spec().await?, String::new());
        loop {
            let slot = beacon.wait_until_late_in_slot(&spec).await;
            let Some(why) =
                Box::pin(self.check_slot(slot)).await.unwrap_or_else(|error| Some(error.to_string()))
            else {
                return Ok(None);
            };
            // Waiting cannot help.
            if self.silent_before().is_some() || self.untold_slots >= PRUNED_SLOTS {
                return Ok(Some(why));
            }
            if slot >= last {
                return Ok(Some(format!("{why}. Run the same command again to keep waiting")));
            }
            if why != told {
                registry.out.note(format_args!("waiting: {why}"));
                told = why;
            }
        }
    }

    /// Returns why to keep waiting, if at all.
    async fn check_slot(&mut self, slot: Slot) -> Result<Option<String>> {
        let Mover { registry, beacon, how, .. } = self.mover;
        let (rules, epoch) = (&registry.rules, registry.rules.epoch_of(slot));
        let sightings = beacon.recent_liveness(self.keys, slot, rules).await?;
        if let Some([previous, current]) = &sightings {
            self.silence.note(Epoch(epoch.get().saturating_sub(1)), previous, epoch.get() > 0);
            self.silence.note(epoch, current, slot == rules.last_slot(epoch));
        }
        let release = match self.find_removal().await? {
            Ok(release) => release,
            Err(why) => return Ok(Some(why)),
        };
        if let Some(why) = self.silent_before() {
            return Ok(Some(format!(
                "{why}; {SPLIT_RISK}. Make sure that they follow this chain or are stopped, then pass --trust-removal"
            )));
        }
        let (head, is_active) = (registry.block_number().await?, sightings.is_some());
        let depth = release.block.map(|block| head.saturating_sub(block));
        if let Some([previous, current]) = sightings {
            let needed =
                if release.is_handover && !self.is_leaving && !self.was_live_after_removal(slot, depth) {
                    1
                } else {
                    SILENT_EPOCHS
                };
            self.check_blocks(epoch, needed).await;
            let silent = self.silence.epochs();
            if silent < needed {
                let live = describe_live(&current.live).or_else(|| describe_live(&previous.live));
                let Some(live) = live else {
                    return Ok(Some(format!(
                        "the validators have been silent for {silent} of {needed} full epochs"
                    )));
                };
                let ahead = if release.is_handover { String::new() } else { self.proposal_hint(slot).await };
                return Ok(Some(format!(
                    "{live}; if they run outside SSV, stop that validator client and delete its keys{ahead}"
                )));
            }
        }
        // Operators that were down are silent too, and restart with their old registry state.
        let missing =
            depth.map_or(0, |depth| rules.slots_per_epoch().max(rules.follow_distance).saturating_sub(depth));
        if missing > 0 {
            return Ok(Some(format!(
                "the old operators need {} to process the removal",
                plural(missing, "more block")
            )));
        }
        if let Some(removals) = &release.recent
            && let Some(why) = self.sign_of_a_split(removals.epoch, epoch, is_active).await?
        {
            return Ok(Some(format!("{why}; {SPLIT_RISK}. --trust-removal accepts that risk")));
        }
        // After the other signs, since the flag that this names waives them too.
        if let Some(removals) = release.recent.as_ref().filter(|_| is_active && self.is_end_unknown(&release))
        {
            self.untold_slots = self.untold_slots.saturating_add(1);
            let before = removals.epoch.saturating_sub(1);
            return Ok(Some(format!(
                "{UNKNOWN_END}; {SPLIT_RISK}. Give a --beacon-url that has the rewards of epoch {before}, or ask the old operators \
                 and pass --trust-removal"
            )));
        }
        if self.is_leaving
            && !how.allow_unfinalized
            && beacon.finalized().await?.get().saturating_add(FINALITY_EPOCHS) < epoch.get()
        {
            return Ok(Some("the chain is not finalizing, and a reorg of the removal would make the old operators sign again; \
                 --allow-unfinalized accepts that risk".to_owned()));
        }
        Ok(None)
    }

    /// Returns a hint about the next proposal: the user may take epochs to stop the old client.
    async fn proposal_hint(&self, now: Slot) -> String {
        let schedule = self.mover.schedule(self.keys, now).await;
        match (schedule.proposals.first(), schedule.known_until) {
            (Some(duty), _) => {
                format!(", best after validator {} has proposed in slot {}", duty.validator_index, duty.slot)
            }
            (None, None) => " (whether one of them is about to propose is not known)".to_owned(),
            (None, Some(_)) => String::new(),
        }
    }

    /// Whether nobody has seen the validators attest until their removal.
    fn is_end_unknown(&self, release: &LastRemoval) -> bool {
        !self.has_removed && release.recent.as_ref().is_some_and(|removals| removals.is_unknown)
    }

    fn silent_before(&self) -> Option<&String> {
        self.release.as_ref()?.recent.as_ref()?.silent_before.as_ref()
    }

    /// Returns any sign of a chain split since the removal. Participation is sampled only for active
    /// validators.
    async fn sign_of_a_split(
        &mut self,
        removed: Epoch,
        now: Epoch,
        is_active: bool,
    ) -> Result<Option<String>> {
        let Mover { registry, beacon, how, .. } = self.mover;
        if is_active && low_participation(self.silence.most_seen(removed)).is_some() {
            // Blocks may show more than the liveness API.
            self.check_blocks(now, usize::MAX).await;
            if let Some(why) = low_participation(self.silence.most_seen(removed)) {
                return Ok(Some(why));
            }
        }
        if how.allow_unfinalized { Ok(None) } else { registry.justification_stall(beacon).await }
    }

    /// Whether a validator was live in an epoch that began after the operators read the removal: then
    /// something else signs.
    fn was_live_after_removal(&self, slot: Slot, depth: Option<u64>) -> bool {
        let rules = &self.mover.registry.rules;
        let read_by =
            slot.saturating_sub(depth.unwrap_or(0)).saturating_add(rules.follow_distance).saturating_add(2);
        self.silence.last_live.is_some_and(|epoch| rules.first_slot(epoch) > read_by)
    }

    /// Reads the liveness of two epochs ago from blocks. That is costly, but helps after startup and with a
    /// beacon node that sees few attestations.
    async fn check_blocks(&mut self, now: Epoch, needed: usize) {
        let epoch = Epoch(now.get().saturating_sub(2));
        if self.silence.epochs() < needed
            && self.silence.last_live <= Some(epoch)
            && self.asked_in != Some(now)
            && let Some(sighting) = self.mover.beacon.older_liveness(self.keys, now).await
        {
            self.silence.note_blocks(epoch, &sighting);
            self.asked_in = Some(now);
        }
    }

    /// The removal, or why there is none yet.
    async fn find_removal(&mut self) -> Result<Result<LastRemoval, String>> {
        let mover = self.mover;
        // A beacon node that could not tell may be able to in the next slot.
        let known = self.release.take().filter(|release| !self.is_end_unknown(release));
        for (holder, keys) in self.held {
            if !mover.registered_by(*holder, keys.last().map_or(&[], std::slice::from_ref)).await?.is_empty()
            {
                return Ok(Err(if *holder == mover.account {
                    "the removal was reverted by a reorg".to_owned()
                } else {
                    format!(
                        "{holder} has not removed the validators yet: run the same command with that owner's signer"
                    )
                }));
            }
        }
        let release = if let Some(known) = known {
            known
        } else {
            let history = mover.history().await?;
            let claims: Vec<_> = self.keys.iter().map(|key| history.claim(key)).collect();
            if let Some((key, holder)) =
                self.keys.iter().zip(&claims).find_map(|(key, claim)| Some((key, claim.holder?)))
            {
                return Ok(Err(format!(
                    "{holder} still has some of the validators registered (the first: {key})"
                )));
            }
            let since =
                history.last_block.saturating_sub(HANDOVER_EPOCHS * mover.registry.rules.slots_per_epoch());
            let recent = if mover.how.trust_removal {
                None
            } else {
                Box::pin(mover.registry.removals(mover.beacon, &history, self.keys)).await?
            };
            LastRemoval {
                recent,
                block: claims.iter().filter_map(|claim| claim.released).max(),
                is_handover: claims.iter().all(|claim| claim.was_run && claim.released >= Some(since)),
            }
        };
        Ok(Ok(self.release.insert(release).clone()))
    }
}
