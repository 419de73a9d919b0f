//! Chains that split, and validators that move meanwhile.

use anyhow::{Context, Result, ensure};

use super::chain::{epoch, first_slot};
use super::validate::SLOTS;
use super::{
    Chain, Change, Choice, Committee, Duty, Fault, Kind, MOVED, NEXT_EPOCH, SLOT_MS, SLOTS_PER_EPOCH,
    Scenario, Split,
};
use crate::dice::Dice;

/// New operators do not take so many empty slots since the removal for a sign of another branch.
const FEW_EMPTY: u64 = 4;
/// Nor one in so many.
const EMPTY_ONE_IN: u64 = 16;

/// How an owner goes about a move.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Owner {
    /// Registers in the block of the removal, or in one of the next.
    Hasty,
    /// Waits for a silent epoch and an epoch of blocks, as `validator move --trust-removal` does.
    Trusting,
    /// Also for nine in ten validators to attest, as `validator move` does.
    Careful,
}

impl Chain {
    /// Whether it has more empty slots since a removal than a chain that has not split.
    pub(super) fn looks_split(&self, removed: u64, until: i64) -> bool {
        let slots = (until - removed.cast_signed()).max(0).unsigned_abs();
        self.empty_slots(removed.cast_signed(), until) > FEW_EMPTY.max(slots / EMPTY_ONE_IN)
    }
}

impl Scenario {
    /// The same with the blocks, justified epochs and registry of the branch that loses the split.
    pub fn losing_branch(&self) -> Option<Self> {
        let fork = self.chain.split.as_ref()?.slots.start;
        let common = self.registry.iter().filter(|change| change.slot < fork);
        Some(Self {
            chain: Chain { is_losing: true, ..self.chain.clone() },
            registry: common.chain(&self.lost_registry).copied().collect(),
            ..self.clone()
        })
    }

    pub fn is_on_losing_branch(&self, machine: u64, slot: u64) -> bool {
        self.incidents.iter().any(|one| one.fault == Fault::LosingBranch && one.hits(machine, slot * SLOT_MS))
    }

    /// Whether a node with this fault may see an epoch justified that the chain does not justify.
    pub(super) fn justifies_apart(&self, fault: Fault) -> bool {
        let loser_justifies = self.chain.split.as_ref().is_some_and(|split| split.loser_justifies);
        !self.chain.unjustified.is_empty()
            && (fault == Fault::BeaconSplit || (fault == Fault::LosingBranch && loser_justifies))
    }

    /// The slots of a validator's removal and registration, if its operators in the block of slot `block` have it from others.
    pub fn handover(&self, validator: u64, block: u64, now: u64) -> Option<[u64; 2]> {
        let (mut former, mut removed, mut handover) = (Committee::first(self.size), None, None);
        for change in self.changes_until(validator, block, now) {
            let since = *removed.get_or_insert(change.slot);
            handover = change.to.filter(|to| *to != former).map(|_| [since, change.slot]);
            if let Some(to) = change.to {
                (former, removed) = (to, None);
            }
        }
        handover
    }

    /// Whether new operators may hold a duty back, as the chain has looked split or has not justified in this epoch or the last.
    pub fn may_await_handover(&self, duty: &Duty) -> bool {
        self.handover(duty.validator, duty.slot, duty.slot).is_some_and(|[removed, _]| {
            let mut lately = duty.slot.saturating_sub(2 * SLOTS_PER_EPOCH).max(removed)..=duty.slot;
            lately.any(|slot| {
                self.chain.looks_split(removed, slot.cast_signed())
                    || (epoch(slot) + 1 >= epoch(duty.slot) && self.chain.unjustified.contains(&epoch(slot)))
            })
        })
    }

    pub(super) fn validate_split(&self) -> Result<()> {
        let mut followers = self.incidents.iter().filter(|one| one.fault == Fault::LosingBranch);
        let (Some(Split { slots, one_in, .. }), Some(losing)) = (&self.chain.split, self.losing_branch())
        else {
            ensure!(
                followers.next().is_none() && self.lost_registry.is_empty(),
                "LosingBranch and lost_registry need a split"
            );
            return Ok(());
        };
        ensure!(
            0 < slots.start && slots.start < slots.end && slots.end < SLOTS && *one_in > 1,
            "a split needs slots within 1..{SLOTS}, and one_in above 1"
        );
        ensure!(
            followers.all(|one| one.ms == (slots.start * SLOT_MS..slots.end * SLOT_MS)),
            "LosingBranch must last exactly as long as the split"
        );
        ensure!(
            self.lost_registry.iter().all(|change| slots.contains(&change.slot)),
            "lost_registry must be within the split"
        );
        ensure!(
            self.new_recipient.is_none() && self.duties.iter().all(|duty| duty.kind != Kind::Exit),
            "a split is not run with exits or a new fee recipient"
        );
        losing.validate_registry().context("lost_registry")
    }

    pub(super) fn split(&mut self, split: Split, losers: &[u64]) {
        if !losers.is_empty() {
            self.suffer(Fault::LosingBranch, losers, split.slots.start * SLOT_MS..split.slots.end * SLOT_MS);
        }
        self.chain.split = Some(split);
    }

    /// The validator has duties in the epochs in which one committee should stop and the other begin.
    pub(super) fn add_move_in_a_split(&mut self, dice: &mut Dice) {
        // It has a duty in every slot, and these histories are long.
        self.options.retain(|choice| *choice != Choice::SyncCommittee);
        self.duties.retain(|duty| duty.kind != Kind::Exit);
        self.chain.follow_distance = dice.pick(&[0, 0, 2, 5]);
        let registered = if dice.one_in(8) {
            self.move_beside_a_justifying_branch(dice)
        } else {
            self.move_on_a_branch(dice)
        };
        let (waits, place) = (epoch(registered) + 1, dice.below(SLOTS_PER_EPOCH));
        self.attest(first_slot(waits) + place, MOVED);
        self.attest(first_slot(waits + 1) + place, MOVED);
        if dice.one_in(3) {
            self.add(first_slot(waits + 1) + dice.below(SLOTS_PER_EPOCH), MOVED, Kind::Block);
        }
        if dice.one_in(4) {
            let (fault, stop) = (
                dice.pick(&[
                    Fault::Crash { events: 0 },
                    Fault::Rebuild,
                    Fault::Restore,
                    Fault::RegistryStalled,
                ]),
                first_slot(waits) * SLOT_MS + dice.below(2 * SLOTS_PER_EPOCH * SLOT_MS),
            );
            let committee = dice.pick(&[Committee::first(4), Committee::SECOND]);
            let operators: Vec<_> = committee.operators().collect();
            self.suffer(fault, &operators, stop..stop + dice.pick(&[500, 3 * SLOT_MS]));
        }
    }

    /// All see the move, but the old operators vote with a source that the new ones do not know. Returns the slot of the registration.
    fn move_beside_a_justifying_branch(&mut self, dice: &mut Dice) -> u64 {
        // Late in its epoch, so that the old operators sign in the next one as far as the follow distance reaches.
        let slot = NEXT_EPOCH - 1;
        self.chain.unjustified = -2..dice.pick(&[3, 4]);
        self.registry.push(Change { slot, validator: MOVED, to: Some(Committee::SECOND), undone: None });
        self.attest(slot - 1, MOVED);
        self.suffer(Fault::BeaconSplit, &[1, 2, 3, 4], 500..first_slot(2) * SLOT_MS);
        slot
    }

    /// The owner acts on one branch. The other has those transactions late, or never. Returns the slot of the registration.
    fn move_on_a_branch(&mut self, dice: &mut Dice) -> u64 {
        let (fork, one_in) = (2 + dice.below(SLOTS_PER_EPOCH), dice.pick(&[2, 3, 4, 4, 4, 5, 12]));
        let (minority_wins, majority_justifies) = (dice.one_in(4), one_in > 3 && !dice.one_in(6));
        let mut split = Split {
            slots: fork..SLOTS,
            one_in,
            minority_wins,
            loser_justifies: minority_wins && majority_justifies,
        };
        let owner = dice.pick(&[
            Owner::Hasty,
            Owner::Hasty,
            Owner::Trusting,
            Owner::Trusting,
            Owner::Trusting,
            Owner::Careful,
        ]);
        // `validator move` removes nothing on a minority's branch.
        let owner_loses = minority_wins != (owner == Owner::Hasty && one_in < 12 && dice.one_in(3));
        let [own, other] = [owner_loses, !owner_loses].map(|is_losing| Chain {
            split: Some(split.clone()),
            is_losing,
            ..self.chain.clone()
        });

        let removed = own.next_block(if dice.one_in(8) { fork - 1 } else { fork + dice.below(4) });
        let blocks_later = |count: u64| (0..count).fold(removed, |block, _| own.next_block(block + 1));
        let registered = match owner {
            Owner::Hasty => blocks_later(dice.below(3)),
            Owner::Trusting | Owner::Careful => {
                own.next_block(blocks_later(SLOTS_PER_EPOCH).max(first_slot(epoch(removed) + 2)))
            }
        };
        let outwaits = owner == Owner::Careful && (one_in < 10 || !majority_justifies);
        let begins = first_slot(epoch(registered) + 2);
        split.slots.end = if outwaits { registered } else { begins + dice.pick(&[2, 8, 12, 12, 12]) - 4 };
        let end = split.slots.end;

        let delay = dice.one_in(5).then(|| dice.pick(&[0, 4, 12]));
        let removal = Change { slot: removed, validator: MOVED, to: None, undone: None };
        let registration = Change { slot: registered, to: Some(Committee::SECOND), ..removal };
        for change in [removal, registration] {
            let is_lost = |loses: bool, slot: u64| loses && split.slots.contains(&slot);
            let copy = delay.filter(|_| split.slots.contains(&change.slot));
            let copy = copy.map(|delay| other.next_block(change.slot + delay)).filter(|slot| *slot < end);
            for (loses, slot) in [(owner_loses, Some(change.slot)), (!owner_loses, copy)] {
                let Some(slot) = slot else { continue };
                let list = if is_lost(loses, slot) { &mut self.lost_registry } else { &mut self.registry };
                list.push(Change { slot, ..change });
            }
        }
        if minority_wins || !majority_justifies {
            self.chain.unjustified = epoch(fork)..epoch(end - 1) + 1;
        }
        // How many of each committee are not on the owner's branch.
        let [old, new] = [dice.pick(&[4, 4, 3, 3, 3, 2, 0]), dice.pick(&[0, 0, 0, 0, 1, 4])];
        let apart =
            [dice.some(old, Committee::first(4).operators()), dice.some(new, Committee::SECOND.operators())]
                .concat();
        let losers: Vec<_> = self.operators().filter(|one| apart.contains(one) != owner_loses).collect();
        self.split(split, &losers);
        registered
    }
}
