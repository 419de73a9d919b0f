//! The registry of one node: reads the scenario's changes and exit requests once a slot, and passes them to the product in the order that
//! `registry::Armer` prescribes. Blocks within the follow distance only make up the tip.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use tokio::sync::{broadcast, watch};
use types::{Address, ChainRules, Epoch, OperatorId, Root};

use super::{now_slot, with};
use crate::doubles::crypto::bls::SecretKey;
use crate::doubles::registry::{
    ArmFailed, Armer, Arming, BlockRef, ExitRequest, Member, OperatorRow, RegistryStatus, ShareKey,
    SharePlace, ShareToArm, Tip, ValidatorRow, ValidatorSet,
};
use crate::executor::{draw, now, sleep_until};
use crate::invariants::{Invariant, require};
use crate::keys::Key;
use crate::product::operator::{Armory, Directory, Surveyor};
use crate::product::vault::{self, ArmShare, EncryptedShare, Floor, Signer, Vault};
use crate::scenario::{Change, Choice, Committee, EXIT_DELAY, Fault, Kind, SLOT_MS, Scenario, VALIDATORS};

/// A node reads a block so long after the start of its slot at most, in microseconds.
const LAG: u64 = 6_000_000;

pub struct Follower {
    pub directories: watch::Sender<Arc<Directory>>,
    pub status: watch::Sender<RegistryStatus>,
    pub exits: broadcast::Sender<ExitRequest>,
    scenario: Rc<Scenario>,
    rules: Arc<ChainRules>,
    operator: u64,
    has_remote_signer: bool,
    armory: Arc<Armory>,
    surveyor: Surveyor,
    /// The slot in which blocks were last applied.
    applied: u64,
    /// Validators whose change was begun and has failed. A reorganisation does not take back what it did to the vault.
    unsettled: BTreeSet<u64>,
}

impl Follower {
    /// Arms the current host's shares, as at the start of a node.
    pub fn open(vault: &Vault, armory: Arc<Armory>) -> Result<Self, ArmFailed> {
        let (scenario, rules) = with(|world| (Rc::clone(&world.scenario), Arc::clone(&world.rules)));
        let (operator, stored) = with(|world| (world.operator(), world.here().registry_slot));
        let slot = stored.unwrap_or_else(now_slot);
        let mut follower = Self {
            directories: watch::Sender::default(),
            status: watch::Sender::default(),
            exits: broadcast::Sender::new(4),
            has_remote_signer: with(|world| world.is_equipped_with(Choice::RemoteSigner)),
            armory,
            surveyor: Surveyor::default(),
            applied: slot,
            unsettled: BTreeSet::new(),
            scenario,
            rules,
            operator,
        };

        let shares = (0..VALIDATORS).filter_map(|validator| follower.share(validator, slot));
        if now() == 0 {
            follower.arm_long_ago(vault, shares)?;
        } else if stored.is_some() {
            follower.armory.arm(shares.collect(), Arming::Resume)?;
        } else {
            let shares: Vec<_> = shares.collect();
            follower.armory.claim(&shares.iter().map(|share| share.place).collect::<Vec<_>>())?;
            follower.armory.arm(shares, Arming::Anew)?;
            follower.keep_exits(0, slot)?;
        }
        follower.publish_set(slot);
        follower.note_applied(slot);
        Ok(follower)
    }

    fn arm_long_ago(&self, vault: &Vault, shares: impl Iterator<Item = ShareToArm>) -> Result<(), ArmFailed> {
        let epoch = Epoch(self.scenario.epoch - 4);
        let floor =
            Floor::now(epoch, self.rules.network.first_slot(epoch), Some(self.scenario.justified(epoch)));
        for ShareToArm { place: SharePlace { validator, share }, secret, .. } in shares {
            match secret {
                ShareKey::Plain(secret) => {
                    vault.arm(vec![ArmShare { validator, share, secret }], floor, vault::Arming::Anew)?;
                }
                ShareKey::Encrypted(ciphertext) => {
                    let share = EncryptedShare { signer: Signer { validator, share }, ciphertext };
                    vault.arm_encrypted(vec![(share, floor)], vault::Arming::Anew)?;
                }
            }
        }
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
            let change = self.last_change(validator, slot);
            if change == self.last_change(validator, self.applied) && !self.unsettled.contains(&validator) {
                continue;
            }
            self.unsettled.insert(validator);
            if let Some(ShareToArm { place, .. }) = self.share(validator, self.applied) {
                self.armory.disarm(&[place])?;
                self.armory.remove_exits(&[place.validator])?;
            }
            if let Some(share) = self.share(validator, slot) {
                // No block gives the share that a reorganisation brings back.
                let is_new = change.is_some_and(|change| change.slot > self.cursor(self.applied));
                let since = share.since.filter(|_| is_new);
                self.armory.claim(&[share.place])?;
                let armed = self.armory.arm(vec![ShareToArm { since, ..share }], Arming::Anew);
                // Only a block of the node's future, or a share without a block, leaves no floor to store.
                let may_fail =
                    with(|world| world.here().disk.has_failed() || world.wall_clock() < world.true_clock());
                require!(
                    armed.is_ok() || may_fail || since.is_none(),
                    Invariant::Liveness,
                    "a share that cannot be armed holds the registry: {armed:?}"
                );
                armed?;
            }
            self.publish_set(slot);
        }
        self.keep_exits(self.applied, slot)?;
        self.unsettled.clear();
        self.note_applied(slot);
        Ok(())
    }

    /// Hands on the requests in the blocks that have passed the follow distance between two slots.
    fn keep_exits(&self, before: u64, slot: u64) -> Result<(), ArmFailed> {
        for exit in self.scenario.duties.iter().filter(|duty| duty.kind == Kind::Exit) {
            let asked = exit.slot - EXIT_DELAY;
            if (self.cursor(before) + 1..=self.cursor(slot)).contains(&asked)
                && let Some(ShareToArm { place, .. }) = self.share(exit.validator, slot)
            {
                let request = ExitRequest {
                    validator: place.validator,
                    own: true,
                    block: block(asked),
                    timestamp: self.time(asked.cast_signed()),
                };
                self.armory.keep_exits(&[request])?;
                let _ = self.exits.send(request);
            }
        }
        Ok(())
    }

    fn note_applied(&mut self, slot: u64) {
        self.applied = slot;
        with(|world| world.here().registry_slot = Some(slot));
        let chain = &self.scenario.chain;
        let (head, cursor) = (chain.head(slot.cast_signed()), chain.cursor(slot.cast_signed()));
        // Each change begins with a removal.
        let leaves = |validator: &u64| {
            self.scenario.last_change(*validator, slot) != self.last_change(*validator, slot)
                && self.share(*validator, slot).is_some()
        };
        let leaving = (0..VALIDATORS).filter(leaves).map(|validator| Key::of_validator(validator).bytes());
        let tip = (head > cursor)
            .then(|| Arc::new(Tip { block_time: self.time(head), leaving: leaving.collect() }));
        self.status.send_modify(|status| (status.block_time, status.tip) = (Some(self.time(cursor)), tip));
    }

    /// The slot of the last block that is applied in `slot`, or 0 for one before the history.
    fn cursor(&self, slot: u64) -> u64 {
        self.scenario.chain.cursor(slot.cast_signed()).max(0).unsigned_abs()
    }

    /// The last change of a validator that is applied in `slot`.
    fn last_change(&self, validator: u64, slot: u64) -> Option<Change> {
        self.scenario.last_change_until(validator, self.cursor(slot), slot)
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
            block: block(self.cursor(slot)),
            own_operator: Some(OperatorId(self.operator)),
            operators: self.scenario.operators().map(operator).collect(),
            validators: (0..VALIDATORS).filter_map(validator).collect(),
        };
        self.directories.send_replace(self.surveyor.survey(&set));
    }

    fn committee(&self, validator: u64, slot: u64) -> Option<Committee> {
        self.last_change(validator, slot)
            .map_or(Some(Committee::first(self.scenario.size)), |change| change.to)
    }

    /// This operator's share of a validator, if it has one in a slot.
    fn share(&self, validator: u64, slot: u64) -> Option<ShareToArm> {
        let committee =
            self.committee(validator, slot).filter(|of| of.operators().contains(&self.operator))?;
        let key = Key::of_share(validator, committee, self.operator);
        let place = SharePlace { validator: Key::of_validator(validator).bytes(), share: key.bytes() };
        // A share from before the history dates from time 0.
        let since =
            self.last_change(validator, slot).map_or(0, |change| self.time(change.slot.cast_signed()));
        // The simulated signer finds a secret by its public key.
        let secret = if self.has_remote_signer {
            ShareKey::Encrypted(Vec::new())
        } else {
            ShareKey::Plain(SecretKey(key))
        };
        Some(ShareToArm { place, secret, since: Some(since) })
    }

    /// Unix seconds.
    fn time(&self, slot: i64) -> u64 {
        self.rules.slot_start_millis(self.scenario.any_slot(slot)) / 1_000
    }
}

const fn block(slot: u64) -> BlockRef {
    BlockRef { number: slot + 1, hash: Root::ZERO }
}
