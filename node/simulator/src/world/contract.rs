//! The registry of one node: reads the scenario's changes and exit requests, one block a slot, and passes them to the product in the order
//! that `registry::Armer` prescribes.

use std::rc::Rc;
use std::sync::Arc;

use tokio::sync::{broadcast, watch};
use types::{Address, ChainRules, Epoch, OperatorId, Root};

use super::{now_slot, with};
use crate::doubles::crypto::bls::SecretKey;
use crate::doubles::registry::{
    ArmFailed, Armer, Arming, BlockRef, ExitRequest, Member, OperatorRow, RegistryStatus, ShareKey,
    SharePlace, ShareToArm, ValidatorRow, ValidatorSet,
};
use crate::executor::{draw, now, sleep_until};
use crate::keys::Key;
use crate::product::operator::{Armory, ChainWitness, Directory, Justified, SlotClock, Surveyor};
use crate::product::vault::{self, ArmShare, Floor, Vault};
use crate::scenario::{Committee, EXIT_DELAY, Fault, Kind, SLOT_MS, Scenario, VALIDATORS};

/// A node reads a block so long after the start of its slot at most, in microseconds.
const LAG: u64 = 6_000_000;

pub struct Follower {
    pub directories: watch::Sender<Arc<Directory>>,
    pub status: watch::Sender<RegistryStatus>,
    pub exits: broadcast::Sender<ExitRequest>,
    scenario: Rc<Scenario>,
    rules: Arc<ChainRules>,
    operator: u64,
    armory: Armory,
    surveyor: Surveyor,
    /// The slot of the last block that was applied.
    applied: u64,
}

impl Follower {
    /// Arms the current host's shares, as at the start of a node.
    pub fn open(vault: &Arc<Vault>) -> Result<Self, ArmFailed> {
        let (scenario, rules) = with(|world| (Rc::clone(&world.scenario), Arc::clone(&world.rules)));
        let (operator, slot) = with(|world| (world.operator(), world.here().registry_slot));
        let witness = || ChainWitness::of(&with(|world| world.beacon_status()));
        let mut follower = Self {
            directories: watch::Sender::default(),
            status: watch::Sender::default(),
            exits: broadcast::Sender::new(4),
            armory: Armory::new(
                Arc::clone(vault),
                SlotClock::new(Arc::clone(&rules)),
                Justified::default(),
                witness,
            ),
            surveyor: Surveyor::default(),
            applied: slot,
            scenario,
            rules,
            operator,
        };

        let shares = (0..VALIDATORS).filter_map(|validator| follower.share(validator, slot));
        if now() == 0 {
            follower.arm_long_ago(vault, shares)?;
        } else {
            follower.armory.arm(shares.collect(), Arming::Resume)?;
        }
        follower.publish_set(slot);
        follower.note_applied(slot);
        Ok(follower)
    }

    fn arm_long_ago(&self, vault: &Vault, shares: impl Iterator<Item = ShareToArm>) -> Result<(), ArmFailed> {
        let epoch = Epoch(self.scenario.epoch - 4);
        let floor = Floor::now(epoch, self.rules.network.first_slot(epoch), None);
        let shares = shares.filter_map(|ShareToArm { place, secret, .. }| {
            let ShareKey::Plain(secret) = secret else { return None };
            Some(ArmShare { validator: place.validator, share: place.share, secret })
        });
        vault.arm(shares.collect(), floor, vault::Arming::Anew)?;
        with(|world| world.here().disk.back_up());
        Ok(())
    }

    pub async fn run(mut self) {
        loop {
            if !with(|world| world.suffers(Fault::RegistryStalled))
                && let Err(error) = self.apply(now_slot())
            {
                tracing::warn!(%error, "blocks not applied");
            }
            sleep_until((now_slot() + 1) * SLOT_MS * 1_000 + draw(LAG)).await;
        }
    }

    fn apply(&mut self, slot: u64) -> Result<(), ArmFailed> {
        for validator in 0..VALIDATORS {
            let change = self.scenario.last_change(validator, slot);
            if change == self.scenario.last_change(validator, self.applied) {
                continue;
            }
            if let Some(ShareToArm { place, .. }) = self.share(validator, self.applied) {
                self.armory.disarm(&[place])?;
                self.armory.remove_exits(&[place.validator])?;
            }
            if let Some(share) = self.share(validator, slot) {
                // No block gives the share that a reorganisation brings back.
                let since = share.since.filter(|_| change.is_some_and(|change| change.slot > self.applied));
                self.armory.claim(&[share.place])?;
                self.armory.arm(vec![ShareToArm { since, ..share }], Arming::Anew)?;
            }
            self.publish_set(slot);
        }
        for exit in self.scenario.duties.iter().filter(|duty| duty.kind == Kind::Exit) {
            let asked = exit.slot - EXIT_DELAY;
            if (self.applied + 1..=slot).contains(&asked)
                && let Some(ShareToArm { place, .. }) = self.share(exit.validator, slot)
            {
                let request = ExitRequest {
                    validator: place.validator,
                    own: true,
                    block: block(asked),
                    timestamp: self.time(asked),
                };
                self.armory.keep_exits(&[request])?;
                let _ = self.exits.send(request);
            }
        }
        self.note_applied(slot);
        Ok(())
    }

    fn note_applied(&mut self, slot: u64) {
        self.applied = slot;
        with(|world| world.here().registry_slot = slot);
        self.status.send_modify(|status| status.block_time = Some(self.time(slot)));
    }

    fn publish_set(&mut self, slot: u64) {
        let operator = |number: u64| {
            let (id, public_text) = (OperatorId(number), number.to_string().into_bytes());
            (id, Arc::new(OperatorRow { id, owner: Address::ZERO, public_text }))
        };
        let validator = |validator| {
            let (key, of) = (Key::of_validator(validator).bytes(), self.committee(validator, slot)?);
            let member = |number| Member {
                operator: OperatorId(number),
                share: Key::of_share(validator, of, number).bytes(),
            };
            let committee = of.operators().map(member).collect();
            Some((key, Arc::new(ValidatorRow { key, owner: Address::ZERO, committee, liquidated: false })))
        };
        let set = ValidatorSet {
            block: block(slot),
            own_operator: Some(OperatorId(self.operator)),
            operators: self.scenario.operators().map(operator).collect(),
            validators: (0..VALIDATORS).filter_map(validator).collect(),
        };
        self.directories.send_replace(self.surveyor.survey(&set));
    }

    fn committee(&self, validator: u64, slot: u64) -> Option<Committee> {
        self.scenario
            .last_change(validator, slot)
            .map_or(Some(Committee::first(self.scenario.size)), |change| change.to)
    }

    /// This operator's share of a validator, if it has one in a slot.
    fn share(&self, validator: u64, slot: u64) -> Option<ShareToArm> {
        let committee =
            self.committee(validator, slot).filter(|of| of.operators().contains(&self.operator))?;
        let key = Key::of_share(validator, committee, self.operator);
        let place = SharePlace { validator: Key::of_validator(validator).bytes(), share: key.bytes() };
        // A share from before the history dates from time 0.
        let since = self.scenario.last_change(validator, slot).map_or(0, |change| self.time(change.slot));
        Some(ShareToArm { place, secret: ShareKey::Plain(SecretKey(key)), since: Some(since) })
    }

    /// Unix seconds.
    fn time(&self, slot: u64) -> u64 {
        self.rules.slot_start_millis(self.scenario.slot(slot)) / 1_000
    }
}

const fn block(slot: u64) -> BlockRef {
    BlockRef { number: slot + 1, hash: Root::ZERO }
}
