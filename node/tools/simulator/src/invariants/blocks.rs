//! The chain judges a block as Ethereum would, and every block that [`super::possible`] calls for is on it and pays its owner.

use std::collections::BTreeMap;

use tokio::sync::watch;
use types::beacon::AnySignedProposal;
use types::beacon::gloas::payload::SignedExecutionPayloadEnvelope;
use types::{Address, BeaconDomainType, Root, Slot, TreeHash, ValidatorIndex};

use super::payloads::PAYLOAD_DUE_MS;
use super::possible::{Owed, due_ms, owed};
use super::{Invariant, require};
use crate::keys::Key;
use crate::scenario::{CLOCK_DISPARITY_MS, Duty, Fault, Kind, SLOT_MS};
use crate::world::proposals::{FIRST_RECIPIENT, NEW_RECIPIENT};
use crate::world::submissions::Submitted;
use crate::world::{World, chain, now_ms};

/// Slots after the registries have applied a new fee recipient in which a beacon node may still have the former.
const TELLING_SLOTS: u64 = 2;

/// What a beacon node has put into a block.
#[derive(Clone, Copy)]
pub struct Built {
    pub parent_root: Root,
    /// Who gets its fees, or the builder's payment.
    pub payee: Address,
    /// Only that node has the payload.
    pub is_local: bool,
}

/// The first block of a slot that a beacon node of an honest operator has passed on.
struct Published {
    root: Root,
    proposer: ValidatorIndex,
    /// After the start of the slot, by true time.
    ms: i64,
    envelope_ms: Option<i64>,
}

#[derive(Default)]
pub struct Blocks {
    /// By block root. Any other block fails the state transition.
    pub built: BTreeMap<Root, Built>,
    published: BTreeMap<Slot, Published>,
    /// Of each that is published.
    news: watch::Sender<()>,
}

/// What became of a proposal, the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    Paid,
    /// On the chain, and pays somebody else.
    Unpaid,
    Late,
    NoPayload,
    WrongParent,
    WrongProposer,
    Invalid,
    NotSigned,
}

impl Fate {
    pub fn settles(self, owed: Owed) -> bool {
        match owed {
            Owed::Paid => self == Self::Paid,
            Owed::Made => self <= Self::Unpaid,
            Owed::Nothing => true,
        }
    }
}

/// Each proposal of the scenario, with what was owed and what became of it.
pub fn fates(world: &World) -> impl Iterator<Item = (&Duty, Owed, Fate)> {
    let proposals = world.scenario.duties.iter().filter(|duty| duty.kind == Kind::Block);
    proposals.map(|duty| (duty, owed(world, duty), world.fate(duty)))
}

pub fn check(world: &World) {
    for (duty, owed, fate) in fates(world) {
        require!(fate.settles(owed), Invariant::Blocks, "{duty:?} could have been {owed:?}, and is {fate:?}");
    }
}

impl World {
    fn ms_into(&self, slot: Slot) -> i64 {
        now_ms().cast_signed() - self.place_of(slot) * SLOT_MS.cast_signed()
    }

    /// A stalled node has no peers that listen, and a traitor could as well keep a block to itself.
    fn reaches_the_network(&mut self) -> bool {
        self.here().conduct.is_none() && !self.suffers(Fault::BeaconStalled)
    }

    /// False if the node refuses it: no relay has the payload of a local block that comes blinded.
    pub fn publish_block(&mut self, block: &AnySignedProposal) -> bool {
        self.submit(block);
        let Some((proposer, slot, root, _)) = block.claim() else { return false };
        if block.is_blinded() && self.blocks.built.get(&root).is_some_and(|built| built.is_local) {
            return false;
        }
        let ms = self.ms_into(slot);
        if self.reaches_the_network() && ms >= -CLOCK_DISPARITY_MS {
            self.judge_block(root, proposer, slot);
            self.blocks.published.entry(slot).or_insert(Published { root, proposer, ms, envelope_ms: None });
            self.blocks.news.send_replace(());
        }
        true
    }

    /// A node that has imported the block passes its envelope on, with the blobs.
    pub fn publish_envelope(&mut self, envelope: &SignedExecutionPayloadEnvelope) {
        let Some((slot, proposer)) = self.published(envelope.message.beacon_block_root) else { return };
        let root =
            self.signing_root(envelope.message.tree_hash_root(), BeaconDomainType::BeaconBuilder, slot);
        let is_valid = Key::of_validator(proposer.0).verifies(root, &envelope.signature);
        require!(is_valid, Invariant::ValidSignature, "an envelope submitted with a bad signature");
        let ms = self.ms_into(slot);
        if self.reaches_the_network() {
            tracing::info!(%slot, "envelope on the chain");
            self.blocks.published.entry(slot).and_modify(|block| _ = block.envelope_ms.get_or_insert(ms));
        }
    }

    /// The slot and the proposer of a block of ours that the network has.
    pub fn published(&self, root: Root) -> Option<(Slot, ValidatorIndex)> {
        let (slot, block) = self.blocks.published.iter().find(|(_, block)| block.root == root)?;
        Some((*slot, block.proposer))
    }

    /// The history's millisecond in which the network got it.
    pub fn published_ms(&self, root: Root) -> Option<u64> {
        let (slot, block) = self.blocks.published.iter().find(|(_, block)| block.root == root)?;
        (self.place_of(*slot) * SLOT_MS.cast_signed() + block.ms).try_into().ok()
    }

    /// The history's slot of a block of ours that is on the chain, with its payload or without.
    pub fn slot_on_chain(&self, root: Root) -> Option<u64> {
        let (slot, _) = self.published(root)?;
        let is_its = |duty: &&Duty| duty.kind == Kind::Block && self.scenario.slot(duty.slot) == slot;
        let duty = self.scenario.duties.iter().find(is_its)?;
        matches!(self.fate(duty), Fate::Paid | Fate::Unpaid | Fate::NoPayload).then_some(duty.slot)
    }

    /// While a slot of the history waits for the committee's block: when that is due, and what tells of it.
    pub fn awaited_block(&self, slot: u64) -> Option<(u64, watch::Receiver<()>)> {
        let (scenario, blocks) = (&self.scenario, &self.blocks);
        let due = slot * SLOT_MS + due_ms(scenario, slot).unsigned_abs();
        let is_ours = scenario.duties.iter().any(|duty| (duty.kind, duty.slot) == (Kind::Block, slot));
        (is_ours && now_ms() < due && !blocks.published.contains_key(&scenario.slot(slot)))
            .then(|| (due, blocks.news.subscribe()))
    }

    pub fn has_envelope(&self, root: Root) -> bool {
        self.blocks.published.values().any(|block| block.root == root && block.envelope_ms.is_some())
    }

    pub fn has_timely_envelope(&self, root: Root) -> bool {
        let is_timely = |ms| ms <= PAYLOAD_DUE_MS.cast_signed();
        self.blocks
            .published
            .values()
            .any(|block| block.root == root && block.envelope_ms.is_some_and(is_timely))
    }

    fn fate(&self, duty: &Duty) -> Fate {
        let (scenario, slot) = (&self.scenario, self.scenario.slot(duty.slot));
        let Some(block) = self.blocks.published.get(&slot) else {
            let is_signed = self.on_chain.contains_key(&(Kind::Block, duty.validator, slot));
            return if is_signed { Fate::NoPayload } else { Fate::NotSigned };
        };
        let Some(built) = self.blocks.built.get(&block.root) else { return Fate::Invalid };
        let head = scenario.any_slot(scenario.chain.head(duty.slot.cast_signed() - 1));
        let is_gloas = scenario.is_gloas(duty.slot);
        // Relays and gossip keep what they were told before a change; a beacon node can be told anew.
        let is_outdated = |changed| {
            built.is_local && !is_gloas && scenario.chain.applied(changed) + TELLING_SLOTS <= duty.slot
        };
        let pays_owner = built.payee == NEW_RECIPIENT
            || (built.payee == FIRST_RECIPIENT && !scenario.new_recipient.is_some_and(is_outdated));
        if block.proposer.0 != duty.validator {
            Fate::WrongProposer
        } else if built.parent_root != chain::root(head.0, 0) {
            Fate::WrongParent
        } else if block.ms > due_ms(scenario, duty.slot) {
            Fate::Late
        } else if is_gloas && built.is_local && !self.has_timely_envelope(block.root) {
            Fate::NoPayload
        } else if pays_owner {
            Fate::Paid
        } else {
            Fate::Unpaid
        }
    }
}
