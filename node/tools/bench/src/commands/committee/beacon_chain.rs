//! A beacon chain as large as the main network's, of which only the cluster's validators do anything.
//!
//! Every slot has a block, with the votes of the slots before it: those of the cluster as they were
//! submitted, and everybody else's.

use std::collections::{BTreeMap, HashMap, HashSet};

use alloy_primitives::keccak256;
use anyhow::{Context, Result};
use parking_lot::{Mutex, MutexGuard};
use types::beacon::{AttestationData, AttestationElectra};
use types::{Checkpoint, Epoch, Mainnet, PublicKeyBytes, Root, SignatureBytes, Slot};

use super::blocks;

pub const SECONDS_PER_SLOT: u64 = 12;
pub const SLOTS_PER_EPOCH: u64 = 32;
/// Where a chain has Gloas and Glamsterdam, they begin in this epoch, before any node starts.
pub const GLOAS_EPOCH: u64 = 990;
/// Beacon committees in a slot, and members of each: of a million validators.
pub const COMMITTEES: u64 = 64;
pub const MEMBERS: u64 = 488;
/// Attestations in a block: the votes of the slot before it, and late ones of those before that.
const SLOTS_IN_A_BLOCK: u64 = 8;
/// Blocks that are remembered.
const KEPT: usize = 64;
/// The cluster's first validator; lower ones are others'.
pub const FIRST_INDEX: u64 = 2_000_000;

/// Where a validator attests.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Seat {
    pub slot: Slot,
    pub committee: u64,
    pub place: u64,
}

struct Block {
    root: Root,
    ssz: Vec<u8>,
    /// What is right to vote for in its slot.
    data: AttestationData,
}

#[derive(Default)]
struct Memory {
    blocks: BTreeMap<Slot, Block>,
    /// Who of the cluster has voted, by slot.
    voted: BTreeMap<Slot, HashSet<u64>>,
}

pub struct BeaconChain {
    /// Unix seconds of slot 0.
    pub genesis: u64,
    pub slot_seconds: u64,
    pub has_gloas: bool,
    /// The cluster has no duties before this slot.
    pub first_duties: Slot,
    pub validators: Vec<PublicKeyBytes>,
    /// The index of every validator that can be asked for: the cluster's, and those of strangers.
    pub indices: HashMap<PublicKeyBytes, u64>,
    memory: Mutex<Memory>,
}

/// A root that follows from what it is about.
pub fn root_of(kind: &str, number: u64) -> Root {
    keccak256([kind.as_bytes(), &number.to_be_bytes()].concat())
}

pub fn checkpoint(epoch: u64) -> Checkpoint {
    Checkpoint { epoch: Epoch(epoch), root: root_of("checkpoint", epoch) }
}

impl BeaconChain {
    pub fn new(genesis: u64, validators: Vec<PublicKeyBytes>) -> Self {
        let indices = validators.iter().copied().zip(FIRST_INDEX..).collect();
        Self {
            genesis,
            slot_seconds: SECONDS_PER_SLOT,
            has_gloas: false,
            first_duties: Slot(0),
            validators,
            indices,
            memory: Mutex::default(),
        }
    }

    fn memory(&self) -> MutexGuard<'_, Memory> {
        self.memory.lock()
    }

    /// The seat of the validator with this number in the cluster: as many in each slot of an epoch, spread
    /// over the committees.
    pub fn seat(number: u64, epoch: u64) -> Seat {
        let (offset, rank) = (number % SLOTS_PER_EPOCH, number / SLOTS_PER_EPOCH);
        let slot = Slot(epoch.saturating_mul(SLOTS_PER_EPOCH).saturating_add(offset));
        Seat { slot, committee: rank % COMMITTEES, place: rank / COMMITTEES }
    }

    /// The cluster's validators that attest in a slot, with their seats.
    pub fn seats(&self, slot: Slot) -> impl Iterator<Item = (u64, Seat)> {
        let count = u64::try_from(self.validators.len()).unwrap_or_default();
        let step = usize::try_from(SLOTS_PER_EPOCH).unwrap_or(1);
        let numbers = (slot.0 % SLOTS_PER_EPOCH..count).step_by(step);
        numbers.map(move |number| (number, Self::seat(number, slot.0 / SLOTS_PER_EPOCH)))
    }

    /// The newest block, and its slot.
    pub fn head(&self) -> (Slot, Root) {
        let memory = self.memory();
        memory.blocks.last_key_value().map_or_else(Default::default, |(slot, block)| (*slot, block.root))
    }

    /// What to vote for in a slot.
    pub fn data(&self, slot: Slot) -> AttestationData {
        let known = self.memory().blocks.get(&slot).map(|block| block.data);
        known.unwrap_or_else(|| data(slot, self.head().1))
    }

    /// The block with this root, and its slot.
    pub fn block(&self, root: Root) -> Option<(Slot, Vec<u8>)> {
        let memory = self.memory();
        let mut blocks = memory.blocks.iter();
        blocks.find(|(_, block)| block.root == root).map(|(slot, block)| (*slot, block.ssz.clone()))
    }

    /// Notes that a validator of the cluster voted.
    pub fn vote(&self, slot: Slot, index: u64) {
        self.memory().voted.entry(slot).or_default().insert(index);
    }

    /// Adds the block of a slot; returns its root.
    pub fn propose(&self, slot: Slot) -> Result<Root> {
        let attestations: Vec<_> = (1..=SLOTS_IN_A_BLOCK)
            .map(|age| self.attestation(Slot(slot.0.saturating_sub(age))))
            .collect::<Result<_>>()?;
        let make = if self.has_gloas { blocks::of_gloas } else { blocks::of_fulu };
        let (root, ssz) = make(slot, self.head().1, attestations)?;
        let mut memory = self.memory();
        let made = Block { root, ssz, data: data(slot, root) };
        memory.blocks.insert(slot, made);
        while memory.blocks.len() > KEPT {
            memory.blocks.pop_first();
        }
        Ok(root)
    }

    /// The votes of a slot: of the cluster those that were submitted.
    pub fn attestation(&self, slot: Slot) -> Result<AttestationElectra<Mainnet>> {
        let mut attestation = everybody(self.data(slot), 0..COMMITTEES)?;
        let memory = self.memory();
        let voted = memory.voted.get(&slot);
        for (number, seat) in self.seats(slot) {
            let index = FIRST_INDEX.saturating_add(number);
            let bit = usize::try_from(seat.committee.saturating_mul(MEMBERS).saturating_add(seat.place))?;
            let is_in = voted.is_some_and(|voted| voted.contains(&index));
            attestation.aggregation_bits.set(bit, is_in).ok().context("no such bit")?;
        }
        Ok(attestation)
    }
}

/// An attestation by every member of these committees.
pub fn everybody(
    data: AttestationData,
    committees: std::ops::Range<u64>,
) -> Result<AttestationElectra<Mainnet>> {
    let members = usize::try_from(MEMBERS.saturating_mul(committees.end.saturating_sub(committees.start)))?;
    let mut bits = ssz::BitList::with_capacity(members).ok().context("too many members")?;
    for bit in 0..members {
        bits.set(bit, true).ok().context("no such bit")?;
    }
    let mut of = ssz::BitVector::new();
    for committee in committees {
        of.set(usize::try_from(committee)?, true).ok().context("no such committee")?;
    }
    Ok(AttestationElectra {
        aggregation_bits: bits,
        data,
        signature: SignatureBytes::default(),
        committee_bits: of,
    })
}

fn data(slot: Slot, head: Root) -> AttestationData {
    let epoch = slot.0 / SLOTS_PER_EPOCH;
    AttestationData {
        slot,
        beacon_block_root: head,
        source: checkpoint(epoch.saturating_sub(1)),
        target: checkpoint(epoch),
        ..AttestationData::default()
    }
}
