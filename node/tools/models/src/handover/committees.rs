//! One honest operator of each committee, as every quorum has one. Whether it signs is decided by the product's own functions.

use std::sync::Arc;

use operator::{BlockPosition, Handover, RegistryFreshness};
use registry::{RegistryStatus, Tip};
use tokio::sync::watch;
use types::{Epoch, PublicKeyBytes, Slot};
use vault::{FloorStatus, WatermarkFloor, Watermarks, rules};

use super::chain::{Branch, CLOCK, Chain, epoch, network, time};
use super::{Client, Handovers, Rule, World};

const VALIDATOR: PublicKeyBytes = PublicKeyBytes([1; 48]);

/// Source and target.
pub type Vote = (Epoch, Epoch);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Operator {
    pub branch: Branch,
    /// The last slot that its stalled client knows: the execution client of the old operator, the beacon node of the new one.
    pub stalled: Option<u64>,
    /// It has yet to do its duty of this slot.
    pub is_due: bool,
    pub votes: Vec<Vote>,
}

impl Operator {
    pub const fn new() -> Self {
        Self { branch: Branch::Owners, stalled: None, is_due: false, votes: Vec::new() }
    }
}

/// The new operator's share.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Share {
    /// On disk.
    pub watermarks: Vote,
    /// The source of an open floor, in memory.
    pub open: Option<Epoch>,
    /// In memory, from its first duty on.
    pub handover: Option<Handover>,
}

impl Share {
    fn under(floor: WatermarkFloor, before: Option<Vote>) -> Self {
        let watermarks = floor.raise_watermarks(before.map(watermarks));
        let open = (floor.status != FloorStatus::Known).then_some(floor.source);
        Self { watermarks: (watermarks.source, watermarks.target), open, handover: None }
    }
}

const fn watermarks((source, target): Vote) -> Watermarks {
    Watermarks { source, target, slot: Slot(0) }
}

/// What an operator has read of a branch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reading {
    cursor: BlockPosition,
    tip: BlockPosition,
}

impl Reading {
    fn of(chain: Chain, branch: Branch, slot: u64) -> Self {
        Self {
            cursor: chain.block(branch, slot, network().follow_distance),
            tip: chain.block(branch, slot, 0),
        }
    }

    fn covers(self, slot: u64, is_leaving: bool) -> bool {
        let leaving = is_leaving.then_some(VALIDATOR).into_iter().collect();
        let (_registry, status) = watch::channel(RegistryStatus {
            block_time: Some(time(self.cursor.slot.get())),
            tip: Some(Arc::new(Tip { block_time: time(self.tip.slot.get()), leaving, ..Tip::default() })),
            ..RegistryStatus::default()
        });
        RegistryFreshness::new(Arc::clone(&CLOCK), status, None)
            .is_fresh_for_validator(Slot(slot), &VALIDATOR)
    }
}

impl World {
    /// Whether an event of the owner's is in a branch by this block.
    fn has(&self, event: Option<u64>, branch: Branch, block: BlockPosition) -> bool {
        event.is_some_and(|slot| self.chain.includes(branch, slot) && slot <= block.slot.get())
    }

    /// All that the old operator knows: its blocks, whether its cursor and its tip have the removal, and its beacon node's source.
    pub fn old_view(&self) -> (Reading, [bool; 2], Epoch) {
        let Operator { branch, stalled, .. } = self.old;
        let read = Reading::of(self.chain, branch, stalled.unwrap_or(self.slot));
        let removed = [read.cursor, read.tip].map(|block| self.has(self.removed, branch, block));
        (read, removed, self.chain.justified(branch, self.slot))
    }

    pub fn old_vote(&self, model: &Handovers) -> Option<Vote> {
        let (read, [is_removed, is_leaving], source) = self.old_view();
        let looks = model.old == Client::Capstan && model.keeps(Rule::RegistryAge);
        (!is_removed && (!looks || read.covers(self.slot, is_leaving)))
            .then_some((source, Epoch(epoch(self.slot))))
    }

    fn new_reading(&self) -> Reading {
        Reading::of(self.chain, self.new.branch, self.slot)
    }

    fn new_source(&self) -> Epoch {
        self.chain.justified(self.new.branch, self.new.stalled.unwrap_or(self.slot))
    }

    pub fn is_given(&self) -> bool {
        self.registered.is_some() && self.has(self.registered, self.new.branch, self.new_reading().cursor)
    }

    pub fn arm(&mut self, model: &Handovers, knows_justified: bool) {
        let (now, since) = (Slot(self.slot), Epoch(epoch(self.registered.unwrap())));
        let floor = match model.new {
            Client::Capstan => WatermarkFloor::for_new_share(
                network(),
                since,
                now,
                knows_justified.then(|| self.new_source()),
            ),
            Client::Other => WatermarkFloor {
                status: FloorStatus::Known,
                ..WatermarkFloor::at_current_slot(Epoch(epoch(self.slot)), now, None)
            },
        };
        self.share = Some(Share::under(floor, self.new.votes.last().copied()));
    }

    pub fn settle(&mut self) {
        let share = self.share.take().unwrap();
        let floor = WatermarkFloor::at_current_slot(share.watermarks.1, Slot(0), Some(self.new_source()));
        self.share = Some(Share { handover: share.handover, ..Share::under(floor, Some(share.watermarks)) });
    }

    /// A share whose floor was open gets that of this moment.
    pub fn restart(&mut self) {
        let share = self.share.take().unwrap();
        let floor = WatermarkFloor::at_current_slot(Epoch(epoch(self.slot)), Slot(self.slot), None)
            .with_min_target(share.watermarks.1);
        self.share = Some(match share.open {
            Some(_) => Share::under(floor, Some(share.watermarks)),
            None => Share { handover: None, ..share },
        });
    }

    pub fn new_vote(&mut self, model: &Handovers) -> Option<Vote> {
        let (read, vote) = (self.new_reading(), (self.new_source(), Epoch(epoch(self.slot))));
        let share = self.share.as_mut()?;
        // The value check comes first.
        let floor = watermarks((share.watermarks.0.max(share.open.unwrap_or_default()), share.watermarks.1));
        rules::check_attestation(&floor, vote.0, vote.1, false).ok()?;
        if model.new == Client::Capstan && !read.covers(self.slot, false) {
            return None;
        }
        if model.new == Client::Capstan && self.new.votes.is_empty() {
            // A rule is taken out by telling it that all is well.
            let counts = model.keeps(Rule::BlocksCounted);
            let told = |block: BlockPosition| {
                if counts { block } else { BlockPosition { number: block.slot.get(), ..block } }
            };
            let removed = told(self.chain.block(Branch::Owners, self.removed?, 0));
            let newest =
                if counts { read.tip } else { BlockPosition { number: self.slot, slot: Slot(self.slot) } };
            let source = model.keeps(Rule::RecentSource).then_some(vote.0);
            let registered = Slot(self.registered?);
            let handover =
                share.handover.get_or_insert_with(|| Handover::new(network(), removed, registered));
            if !handover.may_sign(network(), Slot(self.slot), source, newest) {
                self.was_held = true;
                return None;
            }
        }
        (share.watermarks, share.handover) = (vote, None);
        Some(vote)
    }
}
