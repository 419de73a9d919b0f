//! The wait between the old signer and the new one.

use common::words::plural;
use types::{Epoch, PublicKeyBytes, Slot};

use super::silence::Silence;
use super::{Holders, Mover};
use crate::Result;
use crate::branches::{RISK, Removals, absent};
use crate::live::attested;

/// Any client misses a single attestation now and then, so one silent epoch proves little. Between operators it is enough: there the removal
/// stops the old signer, and the silence only confirms it.
const SILENT_EPOCHS: usize = 2;
/// For so long after a removal, the old signer is taken to be its operators, and no client that was started since.
pub const HANDOVER_EPOCHS: u64 = 4;
/// A chain that works finalises after two epochs.
const FINALITY_EPOCHS: u64 = 4;

/// The latest removal of the validators.
#[derive(Clone)]
struct Release {
    block: Option<u64>,
    /// Operators ran all of them until shortly before it.
    is_handover: bool,
    /// `None` if there is no doubt that operators have heard of it: it is long ago, or the owner says so.
    recent: Option<Removals>,
}

/// A wait under way.
pub struct Wait<'a> {
    mover: &'a Mover<'a>,
    keys: &'a [PublicKeyBytes],
    /// The owners that have them, or had them when this run began.
    held: &'a Holders,
    is_leaving: bool,
    silence: Silence,
    /// The epoch in which the blocks were last asked.
    asked_in: Option<Epoch>,
    /// Read once no owner has them.
    release: Option<Release>,
}

impl<'a> Wait<'a> {
    /// `is_leaving` if they will run outside SSV.
    pub fn new(
        mover: &'a Mover<'a>,
        keys: &'a [PublicKeyBytes],
        held: &'a Holders,
        is_leaving: bool,
    ) -> Self {
        Self { mover, keys, held, is_leaving, silence: Silence::default(), asked_in: None, release: None }
    }

    /// Waits until no owner has the validators and they are silent. Returns what is still missing if the time runs out. A client that
    /// fails meanwhile is waited for too: the validators are offline until the move ends.
    pub async fn run(mut self) -> Result<Option<String>> {
        let Mover { registry, beacon, how, .. } = self.mover;
        registry.out.note(format_args!("step: waiting"));
        let last = beacon
            .slot()
            .saturating_add(registry.rules.slots_per_epoch().saturating_mul(how.max_epochs.into()));
        let (spec, mut told) = (beacon.spec().await?, String::new());
        loop {
            let slot = beacon.late_in_a_slot(&spec).await;
            let Some(why) = Box::pin(self.look(slot)).await.unwrap_or_else(|error| Some(error.to_string()))
            else {
                return Ok(None);
            };
            // No wait changes that.
            if self.silent_before().is_some() {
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

    /// What is missing in this slot, if anything.
    async fn look(&mut self, slot: Slot) -> Result<Option<String>> {
        let Mover { registry, beacon, how, .. } = self.mover;
        let (rules, epoch) = (&registry.rules, registry.rules.epoch_of(slot));
        let sightings = beacon.sightings(self.keys, slot, rules).await?;
        if let Some([previous, current]) = &sightings {
            self.silence.note(Epoch(epoch.get().saturating_sub(1)), previous, epoch.get() > 0);
            self.silence.note(epoch, current, slot == rules.last_slot(epoch));
        }
        let release = match self.release().await? {
            Ok(release) => release,
            Err(why) => return Ok(Some(why)),
        };
        if let Some(why) = self.silent_before() {
            return Ok(Some(format!(
                "{why}; {RISK}. Make sure that they follow this chain or are stopped, then pass --trust-removal"
            )));
        }
        let (head, is_active) = (registry.block_number().await?, sightings.is_some());
        let depth = release.block.map(|block| head.saturating_sub(block));
        if let Some([previous, current]) = sightings {
            let needed = if release.is_handover && !self.is_leaving && !self.has_outlived(slot, depth) {
                1
            } else {
                SILENT_EPOCHS
            };
            self.ask_the_blocks(epoch, needed).await;
            let silent = self.silence.epochs();
            if silent < needed {
                let live = attested(&current.live).or_else(|| attested(&previous.live));
                let Some(live) = live else {
                    return Ok(Some(format!(
                        "the validators have been silent for {silent} of {needed} full epochs"
                    )));
                };
                let ahead = if release.is_handover { String::new() } else { self.block_ahead(slot).await };
                return Ok(Some(format!(
                    "{live}; if they run outside SSV, stop that validator client and delete its keys{ahead}"
                )));
            }
        }
        // Operators that were down are silent too, and come back with the registry that they had.
        let missing =
            depth.map_or(0, |depth| rules.slots_per_epoch().max(rules.follow_distance).saturating_sub(depth));
        if missing > 0 {
            return Ok(Some(format!(
                "the old operators need {} to process the removal",
                plural(missing, "more block")
            )));
        }
        if let Some(removals) = release.recent
            && let Some(why) = self.sign_of_a_split(removals.epoch, epoch, is_active).await?
        {
            return Ok(Some(format!("{why}; {RISK}. --trust-removal accepts that risk")));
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

    /// The user may take epochs to stop the old client, and new proposals become known meanwhile.
    async fn block_ahead(&self, now: Slot) -> String {
        let schedule = self.mover.schedule(self.keys, now).await;
        match (schedule.proposals.first(), schedule.known_until) {
            (Some(duty), _) => {
                format!(", best after validator {} has proposed in slot {}", duty.validator_index, duty.slot)
            }
            (None, None) => " (whether one of them is about to propose is not known)".to_owned(),
            (None, Some(_)) => String::new(),
        }
    }

    fn silent_before(&self) -> Option<&String> {
        self.release.as_ref()?.recent.as_ref()?.silent_before.as_ref()
    }

    /// What the chain has shown since the epoch of the removal. Validators that are not active have no sample of others.
    async fn sign_of_a_split(
        &mut self,
        removed: Epoch,
        now: Epoch,
        is_active: bool,
    ) -> Result<Option<String>> {
        let Mover { registry, beacon, how, .. } = self.mover;
        if is_active && absent(self.silence.most_seen(removed)).is_some() {
            // The beacon node may see less than the blocks hold.
            self.ask_the_blocks(now, usize::MAX).await;
            if let Some(why) = absent(self.silence.most_seen(removed)) {
                return Ok(Some(why));
            }
        }
        if how.allow_unfinalized { Ok(None) } else { registry.unjustified(beacon).await }
    }

    /// Whether they were at work in an epoch that began after the operators had read the removal: then something else signs.
    fn has_outlived(&self, slot: Slot, depth: Option<u64>) -> bool {
        let rules = &self.mover.registry.rules;
        let read_by =
            slot.saturating_sub(depth.unwrap_or(0)).saturating_add(rules.follow_distance).saturating_add(2);
        self.silence.last_live.is_some_and(|epoch| rules.first_slot(epoch) > read_by)
    }

    /// The epoch before the last is known only from blocks. It helps after a start, and with a beacon node that sees little. The question is costly.
    async fn ask_the_blocks(&mut self, now: Epoch, needed: usize) {
        let epoch = Epoch(now.get().saturating_sub(2));
        if self.silence.epochs() < needed
            && self.silence.last_live <= Some(epoch)
            && self.asked_in != Some(now)
            && let Some(sighting) = self.mover.beacon.older_sighting(self.keys, now).await
        {
            self.silence.note_blocks(epoch, &sighting);
            self.asked_in = Some(now);
        }
    }

    /// The removal, or who has yet to make it.
    async fn release(&mut self) -> Result<Result<Release, String>> {
        let (mover, known) = (self.mover, self.release.take());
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
            if let Some(holder) = claims.iter().find_map(|claim| claim.holder) {
                return Ok(Err(format!("{holder} still has some of the validators registered")));
            }
            let since =
                history.last_block.saturating_sub(HANDOVER_EPOCHS * mover.registry.rules.slots_per_epoch());
            let recent = if mover.how.trust_removal {
                None
            } else {
                Box::pin(mover.registry.removals(mover.beacon, &history, self.keys)).await?
            };
            Release {
                recent,
                block: claims.iter().filter_map(|claim| claim.released).max(),
                is_handover: claims.iter().all(|claim| claim.was_run && claim.released >= Some(since)),
            }
        };
        Ok(Ok(self.release.insert(release).clone()))
    }
}
