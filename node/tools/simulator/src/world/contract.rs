//! The registry of one node: reads the scenario's changes and exit requests once a slot, and passes them to the product in the order that
//! `registry::Armer` prescribes. Blocks within the follow distance only make up the tip.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use tokio::sync::{broadcast, watch};
use types::{Address, ChainRules, Epoch, OperatorId, Root};

use super::proposals::{FIRST_RECIPIENT, NEW_RECIPIENT};
use super::receipts::Offer;
use super::{neighbour, now_ms, now_slot, with};
use crate::doubles::crypto::bls::SecretKey;
use crate::doubles::registry::{
    ArmFailed, Armer, Arming, BlockRef, ExitRequest, Member, Move, OperatorRow, RecipientChange,
    RegistryStatus, ShareFault, ShareKey, SharePlace, ShareToArm, Tip, ValidatorRow, ValidatorSet,
};
use crate::executor::{draw, now, sleep_until};
use crate::invariants::{Invariant, require};
use crate::keys::Key;
use crate::product::operator::{RegistrySnapshot, ShareLoader, SnapshotBuilder};
use crate::product::receipts::NO_VALIDATOR;
use crate::product::vault::{self, EncryptedShare, SecretShare, SignerId, Vault, WatermarkFloor};
use crate::product::word::{UnprovenShares, Word};
use crate::scenario::{
    Change, Choice, Client, Committee, DISGUISED, EXIT_DELAY, Fault, Kind, Lie, MOVED, Neighbour, Occasion,
    Proofs, SLOT_MS, Scenario, VALIDATORS,
};

/// A node reads a block so long after the start of its slot at most, in microseconds.
const LAG: u64 = 6_000_000;
/// The slot from which the status counts blocks: before any cursor.
const LONG_AGO: i64 = -64;

pub struct Follower {
    pub directories: watch::Sender<Arc<RegistrySnapshot>>,
    pub status: watch::Sender<RegistryStatus>,
    pub exits: broadcast::Sender<ExitRequest>,
    pub recipient_changes: broadcast::Sender<RecipientChange>,
    scenario: Rc<Scenario>,
    rules: Arc<ChainRules>,
    operator: u64,
    has_remote_signer: bool,
    armer: Arc<ShareLoader>,
    builder: SnapshotBuilder,
    /// The slot in which blocks were last applied.
    applied: u64,
    /// Validators whose change was begun and has failed. A reorganisation does not take back what it did to the vault.
    unsettled: BTreeSet<u64>,
    /// Until the audit.
    checkpoint: Option<Checkpoint>,
}

/// A checkpoint that the registry rests on.
struct Checkpoint {
    lie: Lie,
    word: Word,
    /// Unix seconds of its block.
    time: u64,
    /// The fee recipient that it names.
    recipient: Address,
    /// Shares that the signing history knows as another validator's.
    foreign: Vec<SharePlace>,
}

/// What the current host's execution client knows in a slot.
fn followed_in(slot: u64) -> Rc<Scenario> {
    with(|world| Rc::clone(world.followed_in(slot)))
}

/// Lie, proofs, trust and absence, if the current host rests on a checkpoint now.
fn checkpoint_now() -> Option<(Lie, Proofs, bool, bool)> {
    with(|world| {
        world.incidents_at(now_ms()).find_map(|incident| {
            let Fault::Checkpoint { lie, proofs, trusts, was_away } = incident.fault else { return None };
            Some((lie, proofs, trusts, was_away))
        })
    })
}

impl Follower {
    /// Arms the current host's shares, as at the start of a node.
    pub fn open(vault: &Vault, armer: Arc<ShareLoader>) -> Result<Self, ArmFailed> {
        let (scenario, rules) = with(|world| (Rc::clone(&world.scenario), Arc::clone(&world.rules)));
        let (operator, stored) = with(|world| (world.operator(), world.here().registry_slot));
        let slot = stored.unwrap_or_else(now_slot);
        let mut follower = Self {
            directories: watch::Sender::default(),
            status: watch::Sender::default(),
            exits: broadcast::Sender::new(4),
            recipient_changes: broadcast::Sender::new(4),
            has_remote_signer: with(|world| world.is_equipped_with(Choice::RemoteSigner)),
            armer,
            builder: SnapshotBuilder::default(),
            applied: slot,
            unsettled: BTreeSet::new(),
            checkpoint: None,
            scenario,
            rules,
            operator,
        };
        follower.take_checkpoint(slot)?;

        let shares = (0..VALIDATORS).filter_map(|validator| follower.share(validator, slot));
        let shares = shares.chain(neighbour::shares(&follower.scenario, operator));
        if follower.scenario.neighbour == Some(Neighbour::Braked) {
            vault.pause_owner(neighbour::OWNER, Key::of_validator(VALIDATORS).bytes(), None);
        }
        if now() == 0 {
            follower.arm_long_ago(vault, shares)?;
        } else if stored.is_some() {
            follower.armer.arm(shares.collect(), Arming::Resume)?;
        } else {
            let shares: Vec<_> = shares.collect();
            follower.armer.claim(&shares.iter().map(|share| share.place).collect::<Vec<_>>())?;
            follower.armer.arm(shares, Arming::Anew)?;
            follower.keep_exits(0, slot)?;
        }
        follower.publish_set(slot);
        follower.note_applied(slot);
        Ok(follower)
    }

    /// As `registry` does once the contract has confirmed one. Its block is the last that is applied.
    fn take_checkpoint(&mut self, slot: u64) -> Result<(), ArmFailed> {
        let Some((lie, proofs, trusts, was_away)) = checkpoint_now() else { return Ok(()) };
        let mut word = Word::default();
        word.unproven = if trusts { UnprovenShares::Sign } else { UnprovenShares::Hold };
        if was_away {
            let before = (0..VALIDATORS).filter_map(|validator| self.share(validator, 0));
            word.proven = before.map(|share| (share.place.validator, share.place.share)).collect();
        }
        if lie == Lie::IgnoredRegistration {
            word.add_rival(Key::of_validator(MOVED).bytes(), Address::repeat_byte(1), 0);
        }
        let (time, recipient) = (self.time(self.cursor(slot).cast_signed()), self.fee_recipient(slot));
        let listed = |validator| self.committee_by(Some(lie), validator, slot);
        let offer = Offer::new((lie, proofs), Committee::first(self.scenario.size), listed, recipient);
        let mut search = offer.search(self.operator, |place| word.is_proven(place));
        word.recipients
            .extend(search.proven_recipients().chain(was_away.then_some((Address::ZERO, recipient))));
        // The signing history is told of the shares that are proven, and then of those that need no proof.
        let firsts = search.receipts.firsts().into_iter().filter(|(_, first)| *first != NO_VALIDATOR);
        let firsts: Vec<_> = firsts.map(|(share, validator)| SharePlace { validator, share }).collect();
        self.armer.claim(&firsts)?.iter().for_each(|place| search.receipts.refuse(place.share));
        word.firsts = search.receipts.firsts();
        let given: Vec<_> =
            offer.given(self.operator).filter(|place| trusts || word.is_proven(place)).collect();
        let foreign = self.armer.claim(&given)?;
        self.checkpoint = Some(Checkpoint { lie, word, time, recipient, foreign });
        Ok(())
    }

    /// The contract's history takes the place of the checkpoint.
    fn audit(&mut self, slot: u64) -> Result<(), ArmFailed> {
        let shares =
            |it: &Self| (0..VALIDATORS).filter_map(|validator| it.share(validator, slot)).collect::<Vec<_>>();
        let mut gone: Vec<_> = shares(self).iter().map(|share| share.place).collect();
        let checkpoint = self.checkpoint.take();
        let (kept, new): (Vec<_>, Vec<_>) =
            shares(self).into_iter().partition(|share| gone.contains(&share.place));
        gone.retain(|place| kept.iter().all(|share| share.place != *place));
        let rebound = self.rebind(&gone);
        let armed =
            rebound.and_then(|()| self.armer.arm(new, Arming::Anew)).and_then(|()| self.armer.disarm(&gone));
        match armed {
            Ok(()) => self.publish_set(slot),
            Err(_) => self.checkpoint = checkpoint,
        }
        armed
    }

    /// Tells the signing history whose the first shares are. It must not take one that is `gone` for a false validator's any more.
    fn rebind(&self, gone: &[SharePlace]) -> Result<(), ArmFailed> {
        let firsts: Vec<_> = (0..VALIDATORS).filter_map(|validator| self.place(validator, 0)).collect();
        self.armer.rebind(&firsts)?;
        let lies: Vec<_> = gone.iter().filter(|place| !firsts.contains(place)).copied().collect();
        let refused = self.armer.claim(&lies)?;
        require!(refused == lies, Invariant::NoSlashing, "a share stays a false validator's after the audit");
        Ok(())
    }

    fn lie(&self) -> Option<Lie> {
        self.checkpoint.as_ref().map(|checkpoint| checkpoint.lie)
    }

    /// Why this operator's share must not sign.
    fn fault(&self, place: &SharePlace) -> Option<ShareFault> {
        let Checkpoint { word, recipient, foreign, .. } = self.checkpoint.as_ref()?;
        foreign
            .contains(place)
            .then_some(ShareFault::OtherValidator)
            .or_else(|| word.hold(place, Address::ZERO, *recipient, false))
    }

    fn arm_long_ago(&self, vault: &Vault, shares: impl Iterator<Item = ShareToArm>) -> Result<(), ArmFailed> {
        let epoch = Epoch(self.scenario.epoch - 4);
        let floor = WatermarkFloor::at_current_slot(
            epoch,
            self.rules.network.first_slot(epoch),
            Some(self.scenario.justified(epoch)),
        );
        let is_alone = !with(|world| world.is_equipped_with(Choice::Standby));
        for ShareToArm { place: SharePlace { validator, share }, secret, .. } in shares {
            // Its committee was heard then.
            if is_alone {
                vault.close_watches(&[(validator, epoch)])?;
            } else if !self.scenario.starts_late() {
                with(|world| world.etcd.note_heard(validator, epoch));
            }
            match secret {
                ShareKey::Plain(secret) => {
                    vault.load_shares(
                        vec![SecretShare { validator, share, secret }],
                        floor,
                        vault::LoadReason::Anew,
                    )?;
                }
                ShareKey::Encrypted(ciphertext) => {
                    let share = EncryptedShare { signer: SignerId { validator, share }, ciphertext };
                    vault.load_encrypted_shares(vec![(share, floor)], vault::LoadReason::Anew)?;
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
        if self.checkpoint.is_some() && checkpoint_now().is_none() {
            self.audit(slot)?;
        }
        for validator in 0..VALIDATORS {
            let change = self.last_change(validator, slot);
            if change == self.last_change(validator, self.applied) && !self.unsettled.contains(&validator) {
                continue;
            }
            self.unsettled.insert(validator);
            if let Some(ShareToArm { place, .. }) = self.share(validator, self.applied) {
                self.armer.disarm(&[place])?;
                self.armer.remove_exits(&[place.validator])?;
            }
            if let Some(share) = self.share(validator, slot) {
                // No block gives the share that a reorganisation brings back.
                let is_new = change.is_some_and(|change| change.slot > self.last_common_block(slot));
                let since = share.since.filter(|_| is_new);
                self.armer.claim(&[share.place])?;
                let armed = self.armer.arm(vec![ShareToArm { since, ..share }], Arming::Anew);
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
        if let Some(changed) = self.scenario.new_recipient
            && self.fee_recipient(slot) != self.fee_recipient(self.applied)
        {
            self.publish_set(slot);
            let (block, timestamp) = (block(changed), self.time(changed.cast_signed()));
            let _ = self.recipient_changes.send(RecipientChange { owner: Address::ZERO, block, timestamp });
        }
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
                self.armer.keep_exits(&[request])?;
                let _ = self.exits.send(request);
            }
        }
        Ok(())
    }

    fn note_applied(&mut self, slot: u64) {
        self.applied = slot;
        with(|world| world.here().registry_slot = Some(slot));
        let followed = followed_in(slot);
        let chain = &followed.chain;
        let (head, cursor) = (chain.head(slot.cast_signed()), chain.cursor(slot.cast_signed()));
        // Each change begins with a removal.
        let leaves = |validator: &u64| {
            followed.last_change(*validator, slot) != self.last_change(*validator, slot)
                && self.share(*validator, slot).is_some()
        };
        let leaving = (0..VALIDATORS).filter(leaves).map(|validator| Key::of_validator(validator).bytes());
        let is_coming = |changed: &u64| (self.cursor(slot) + 1..=slot).contains(changed);
        let recipients =
            self.scenario.new_recipient.filter(is_coming).map(|_| (Address::ZERO, NEW_RECIPIENT));
        let tip = (head > cursor).then(|| {
            Arc::new(Tip {
                block_time: self.time(head),
                leaving: leaving.collect(),
                recipients: recipients.into_iter().collect(),
            })
        });
        let number = |slot: i64| (slot - LONG_AGO).unsigned_abs() - chain.empty_slots(LONG_AGO, slot);
        // A checkpoint has no events.
        let moved = |validator| {
            self.place(validator, slot).filter(|_| self.checkpoint.is_none())?;
            let [removed, registered] =
                followed.handover(validator, self.cursor(slot), slot)?.map(u64::cast_signed);
            let (removed_time, registered_time) = (self.time(removed), self.time(registered));
            let handover = Move { removed_block: number(removed), removed_time, registered_time };
            Some((Key::of_validator(validator).bytes(), handover))
        };
        let change = self.scenario.new_recipient.filter(|changed| *changed <= self.cursor(slot));
        let change = change.map(|changed| (Address::ZERO, self.time(changed.cast_signed()), NEW_RECIPIENT));
        let first = [Address::ZERO, neighbour::OWNER].map(|owner| (owner, 0, FIRST_RECIPIENT));
        self.status.send_modify(|status| {
            status.recipients = Arc::new(first.into_iter().chain(change).collect());
            status.block = Some(BlockRef { number: number(cursor), hash: Root::ZERO });
            status.block_time = Some(self.time(cursor));
            status.tip_block = tip.is_some().then(|| number(head));
            status.tip = tip;
            status.moves = Arc::new((0..VALIDATORS).filter_map(moved).collect());
        });
    }

    /// The owner's, by the blocks that are applied in `slot`.
    fn fee_recipient(&self, slot: u64) -> Address {
        let is_changed = self.scenario.new_recipient.is_some_and(|changed| changed <= self.cursor(slot));
        if is_changed { NEW_RECIPIENT } else { FIRST_RECIPIENT }
    }

    /// The slot of the last block that is applied in `slot`, or 0 for one before the history.
    fn cursor(&self, slot: u64) -> u64 {
        followed_in(slot).chain.cursor(slot.cast_signed()).max(0).unsigned_abs()
    }

    /// The slot of the last applied block that the branch of `slot` has too, or a later one before their fork.
    fn last_common_block(&self, slot: u64) -> u64 {
        let has_switched = followed_in(self.applied).chain.is_losing != followed_in(slot).chain.is_losing;
        let left = self.scenario.chain.split.as_ref().filter(|_| has_switched);
        self.cursor(self.applied).min(left.map_or(u64::MAX, |split| split.slots.start - 1))
    }

    /// The last change of a validator that is applied in `slot`.
    fn last_change(&self, validator: u64, slot: u64) -> Option<Change> {
        followed_in(slot).last_change_until(validator, self.cursor(slot), slot)
    }

    fn publish_set(&mut self, slot: u64) {
        let operator = |number: u64| {
            let (id, public_text) = (OperatorId(number), number.to_string().into_bytes());
            (id, Arc::new(OperatorRow { id, owner: Address::ZERO, public_text }))
        };
        let is_liquidation =
            self.scenario.second_signer.as_ref().is_some_and(|it| it.occasion == Occasion::Reactivation);
        let validator = |validator| {
            let key = Key::of_validator(validator).bytes();
            let operated_by = self.committee(validator, slot);
            let liquidated = operated_by.is_none();
            let of = operated_by.or(is_liquidation.then_some(Committee::first(self.scenario.size)))?;
            let member = |number| Member {
                operator: OperatorId(number),
                share: self.share_key(validator, of, number).bytes(),
            };
            let committee = of.operators().map(member).collect();
            Some((key, Arc::new(ValidatorRow { key, owner: Address::ZERO, committee, liquidated })))
        };
        let mut set = ValidatorSet {
            block: block(self.cursor(slot)),
            fee_recipient: self.fee_recipient(slot),
            own_operator: Some(OperatorId(self.operator)),
            operators: self.scenario.operators().map(operator).collect(),
            validators: (0..VALIDATORS).filter_map(validator).collect(),
            faults: (0..VALIDATORS)
                .filter_map(|validator| self.place(validator, slot))
                .filter_map(|place| Some((place.validator, self.fault(&place)?)))
                .collect(),
        };
        neighbour::register(&self.scenario, self.operator, &mut set);
        self.directories.send_replace(self.builder.build(&set));
    }

    fn committee(&self, validator: u64, slot: u64) -> Option<Committee> {
        self.committee_by(self.lie(), validator, slot)
    }

    fn committee_by(&self, lie: Option<Lie>, validator: u64, slot: u64) -> Option<Committee> {
        let is_with_the_first = validator == MOVED && lie == Some(Lie::IgnoredRegistration)
            || validator == DISGUISED && lie.is_some_and(Lie::disguises);
        self.last_change(validator, slot)
            .filter(|_| !is_with_the_first)
            .map_or(Some(Committee::first(self.scenario.size)), |change| change.to)
    }

    fn share_key(&self, validator: u64, committee: Committee, operator: u64) -> &'static Key {
        let is_disguise = validator == DISGUISED && self.lie().is_some_and(Lie::disguises);
        Key::of_share(if is_disguise { MOVED } else { validator }, committee, operator)
    }

    /// This operator's share of a validator, if it has one in a slot.
    fn place(&self, validator: u64, slot: u64) -> Option<SharePlace> {
        let committee =
            self.committee(validator, slot).filter(|of| of.operators().contains(&self.operator))?;
        let share = self.share_key(validator, committee, self.operator).bytes();
        Some(SharePlace { validator: Key::of_validator(validator).bytes(), share })
    }

    /// The same, if it may sign.
    fn share(&self, validator: u64, slot: u64) -> Option<ShareToArm> {
        let place = self.place(validator, slot).filter(|place| self.fault(place).is_none())?;
        let key = Key::find(&place.share)?;
        // A share from before the history dates from time 0.
        let since =
            self.last_change(validator, slot).map_or(0, |change| self.time(change.slot.cast_signed()));
        let since = self.checkpoint.as_ref().map_or(since, |checkpoint| checkpoint.time);
        // ssv 2.5 does not wait by the time of the block: it attests from the epoch after the one in which it reads it.
        let since = if self.scenario.setup(self.operator).client == Client::Capstan { since } else { 0 };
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
