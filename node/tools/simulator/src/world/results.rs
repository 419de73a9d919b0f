//! What each attestation, sync committee message and block is worth to its validator, judged by the chain alone.

use std::collections::BTreeMap;

use types::beacon::{SingleAttestation, SyncCommitteeMessage};
use types::{Root, Slot, ValidatorIndex};

use super::beacon_nodes::FORK;
use super::chain::root;
use super::proposals::STRANGER;
use super::{World, now_ms};
use crate::scenario::{Kind, SLOT_MS};

/// The first time that the best version of a duty reached the chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Outcome {
    /// Of an attestation, how many of source, target and head are right, in that order. Otherwise 1 for the right block, and 2 for a proposal that also pays no stranger.
    pub worth: usize,
    /// How long before its deadline: that of aggregates, or for a block that of attestations.
    pub margin_ms: i64,
}

/// By kind, validator and the history's slot. What is worth nothing is left out.
pub type Results = BTreeMap<(Kind, u64, i64), Outcome>;

impl World {
    /// The chain's newest block up to a slot.
    fn right_head(&self, slot: Slot) -> Root {
        root(self.scenario.any_slot(self.scenario.chain.head(self.place_of(slot))).0, 0)
    }

    fn record(&mut self, kind: Kind, ValidatorIndex(validator): ValidatorIndex, slot: Slot, worth: usize) {
        if worth == 0 || self.here().conduct.is_some() {
            return;
        }
        let place = self.place_of(slot);
        let due = self.votes_due_ms(slot);
        let deadline =
            place * SLOT_MS.cast_signed() + due.cast_signed() * if kind == Kind::Block { 1 } else { 2 };
        let outcome = Outcome { worth, margin_ms: deadline - now_ms().cast_signed() };
        let best = self.results.entry((kind, validator, place)).or_insert(outcome);
        if worth > best.worth {
            *best = outcome;
        }
    }

    pub fn judge_attestation(&mut self, vote: &SingleAttestation) {
        let (data, scenario) = (vote.data, &self.scenario);
        let is_assigned = scenario.duties.iter().any(|duty| {
            (duty.kind, duty.validator, scenario.slot(duty.slot))
                == (Kind::Attestation, vote.attester_index.0, data.slot)
        });
        let source = scenario.justified(data.target.epoch);
        let parts = [
            is_assigned && (data.source.epoch, data.source.root) == (source, root(source.0, 0)),
            data.target.root == root(data.target.epoch.0, 0),
            data.beacon_block_root == self.right_head(data.slot),
        ];
        let worth = parts.into_iter().take_while(|is_right| *is_right).count();
        if data.source.root == root(data.source.epoch.0, FORK) {
            self.other_sources.push(self.place_of(data.slot));
        }
        self.record(Kind::Attestation, vote.attester_index, data.slot, worth);
    }

    pub fn judge_sync_message(&mut self, message: &SyncCommitteeMessage) {
        let is_right = message.beacon_block_root == self.right_head(message.slot);
        self.record(Kind::SyncMessage, message.validator_index, message.slot, is_right.into());
    }

    pub fn judge_block(&mut self, block: Root, proposer: ValidatorIndex, slot: Slot) {
        let parent = self.right_head(slot.saturating_sub(1));
        let built = self.blocks.built.get(&block).filter(|built| built.parent_root == parent);
        let worth = built.map_or(0, |built| 1 + usize::from(built.payee != STRANGER));
        self.record(Kind::Block, proposer, slot, worth);
    }
}
