//! No payload is lost that one healthy beacon node could have published in time.
//!
//! [`super::possible`] decides from the scenario alone which blocks are owed, with their payloads. This rule begins where an operator has
//! signed, so it also holds for the blocks that were made by luck.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use types::Root;

use super::possible::{SPREAD_MS, overlap};
use super::{Invariant, require};
use crate::executor::{Host, host};
use crate::scenario::{Fault, Incident, Publisher, SLOT_MS};
use crate::world::{World, now_ms};

/// When in its slot a payload must be out for the committee that votes on payloads to count it.
pub const PAYLOAD_DUE_MS: u64 = SLOT_MS / 2;
/// What an operator may take to notice that a node is back, or that it has imported the block.
pub const NOTICE_MS: u64 = 500;

#[derive(Default)]
pub struct Payloads {
    /// By block: the honest host that has the signed payload, and since when.
    signed: BTreeMap<Root, (Host, u64)>,
    /// The blocks whose payload came to a node before their import there had ended.
    early: BTreeSet<Root>,
}

impl Payloads {
    pub fn note_early(&mut self, block: Root) {
        self.early.insert(block);
    }
}

/// What became of the signed payload of a block that is on the chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct PayloadFate {
    /// One healthy node could have published it in time.
    pub is_owed: bool,
    pub is_on_chain: bool,
    /// A node got it before it had imported the block.
    pub was_early: bool,
    /// A node of its operator hung or was down.
    pub had_outage: bool,
}

/// Each with the slot of its block.
pub fn fates(world: &World) -> impl Iterator<Item = (u64, PayloadFate)> {
    world.payloads.signed.iter().filter_map(|(block, &(host, signed_ms))| {
        let slot = world.slot_on_chain(*block)?;
        let holder = Holder { world, host, slot, signed_ms };
        let nodes = world.scenario.publishers_of(world.machines[host].operator);
        let fate = PayloadFate {
            is_owed: holder.is_at_work() && nodes.iter().any(|node| holder.could_publish_at(node)),
            is_on_chain: world.has_timely_envelope(*block),
            was_early: world.payloads.early.contains(block),
            had_outage: nodes.iter().any(|node| node.outage.is_some()),
        };
        Some((slot, fate))
    })
}

pub fn check(world: &World) {
    for (slot, fate) in fates(world) {
        require!(
            fate.is_on_chain || !fate.is_owed,
            Invariant::Payloads,
            "the payload of slot {slot} is lost, and one healthy beacon node could have published it in time"
        );
    }
}

impl World {
    /// The current host has the payload of a block, with the committee's signature.
    pub fn note_signed_payload(&mut self, block: Root) {
        self.payloads.signed.entry(block).or_insert_with(|| (host(), now_ms()));
    }
}

/// The host that has a signed payload.
struct Holder<'a> {
    world: &'a World,
    host: Host,
    slot: u64,
    signed_ms: u64,
}

impl Holder<'_> {
    /// Its incidents between the start of the slot and the payload's deadline.
    fn incidents(&self) -> impl Iterator<Item = &Incident> {
        let name = self.world.machines[self.host].name;
        let start = self.slot * SLOT_MS;
        let hits = move |one: &&Incident| {
            one.operators.contains(&name) && overlap(&one.ms, &(start..start + PAYLOAD_DUE_MS))
        };
        self.world.scenario.incidents.iter().filter(hits)
    }

    /// Whether it has no fault but those that publishing does not feel, and beacon nodes that are down.
    fn is_at_work(&self) -> bool {
        let is_borne = |fault: Fault| fault.is_harmless() || fault.is_of_links() || fault.is_beacon_down();
        self.incidents().all(|one| is_borne(one.fault))
    }

    /// The payload's deadline, by true time or by the host's clock if that is ahead.
    fn due_ms(&self) -> u64 {
        let clock_ms = self.world.scenario.setup(self.world.machines[self.host].operator).clock_ms;
        self.slot * SLOT_MS + PAYLOAD_DUE_MS - clock_ms.max(SPREAD_MS).unsigned_abs()
    }

    /// Whether a node is up for long enough to import the block and take the payload: from the signature on, or after an outage.
    fn could_publish_at(&self, node: &Publisher) -> bool {
        let down = self.incidents().filter(|one| one.fault.is_beacon_down()).map(|one| one.ms.clone());
        let outages: Vec<_> = down.chain(node.outage_in(self.slot)).collect();
        let work_ms = node.import_ms + NOTICE_MS;
        let ends = outages.iter().map(|outage| outage.end).filter(|end| *end > self.signed_ms);
        let mut tries = ends.map(|end| end..end + NOTICE_MS + work_ms);
        let succeeds =
            |ms: Range<u64>| ms.end <= self.due_ms() && !outages.iter().any(|outage| overlap(outage, &ms));
        succeeds(self.signed_ms..self.signed_ms + work_ms) || tries.any(succeeds)
    }
}
