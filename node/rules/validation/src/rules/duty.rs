//! Checks that a duty exists (rules 52, 67), and limits duties per epoch (rules 55, 71).

use types::{PartialSignatureType, RunnerRole, Slot, ValidatorIndex};

use super::ResolvedMessage;
use super::address::Executor;
use crate::ports::DutyKnowledge;
use crate::refusal::{Refusal, Result};
use crate::seen::{Observation, Update};

impl ResolvedMessage<'_> {
    /// Rules 52 and 67. `partial` is set for a partial signature message.
    pub(super) fn duty_exists(&self, slot: Slot, partial: Option<PartialSignatureType>) -> Result<()> {
        let Executor::Validator(_, index) = self.assignee.executor else {
            return Ok(());
        };
        let duties = self.context.duties;
        let exists = match self.role() {
            RunnerRole::Proposer => match duties.proposes(slot, index) {
                DutyKnowledge::Yes => true,
                DutyKnowledge::No => false,
                DutyKnowledge::NotFetched => {
                    partial == Some(PartialSignatureType::Randao) && self.epoch_begins_now(slot)
                }
            },
            RunnerRole::SyncCommitteeContribution => {
                duties.in_sync_committee(self.context.rules.network.epoch_of(slot), index)
            }
            RunnerRole::PayloadAttester => duties.attests_payload(slot, index) != DutyKnowledge::No,
            RunnerRole::ProposerPreferences => duties.tells_builders(slot, index) != DutyKnowledge::No,
            RunnerRole::Committee
            | RunnerRole::Aggregator
            | RunnerRole::ValidatorRegistration
            | RunnerRole::VoluntaryExit
            | RunnerRole::AggregatorCommittee
            | RunnerRole::Other(_) => true,
        };
        if exists { Ok(()) } else { Err(Refusal::NoDuty) }
    }

    /// Whether `slot` starts an epoch and is not over: its duties may be unfetched.
    fn epoch_begins_now(&self, slot: Slot) -> bool {
        let rules = self.context.rules;
        let first = rules.network.first_slot(rules.network.epoch_of(slot));
        let now = rules.slot_at(self.inbound.received_at_millis).unwrap_or(Slot(0));
        slot == first && now <= slot
    }

    /// Builds this message's seen-state update, with its signers' duty limit.
    pub(super) fn update(&self, slot: Slot, observation: Observation) -> Update {
        let epoch = self.context.rules.network.epoch_of(slot);
        let signers = self.message.operator_ids.as_slice();
        let mask = self.assignee.operators.iter().zip(0_u16..).fold(0_u16, |mask, (operator, place)| {
            let bit = 1_u16.checked_shl(u32::from(place)).unwrap_or(0);
            if signers.contains(operator) { mask | bit } else { mask }
        });
        Update {
            id: self.message_id(),
            forwarder: self.inbound.forwarder.clone(),
            slot,
            epoch,
            signers: signers.to_vec(),
            signer_mask: mask,
            observation,
            duty_limit: self.duty_limit(slot),
            slots_may_overlap: slots_may_overlap(self.role()),
        }
    }

    /// Max duties per signer in `slot`'s epoch; `None` if unlimited.
    fn duty_limit(&self, slot: Slot) -> Option<u64> {
        match self.assignee.executor {
            Executor::Committee { registered, known } => {
                Some(self.committee_duty_limit(slot, registered, known))
            }
            Executor::Validator(key, _) => match self.role() {
                RunnerRole::Aggregator | RunnerRole::ValidatorRegistration | RunnerRole::PayloadAttester => {
                    Some(2)
                }
                // A validator could propose in every slot.
                RunnerRole::ProposerPreferences => Some(self.context.rules.network.slots_per_epoch()),
                RunnerRole::VoluntaryExit => Some(self.context.duties.exits(slot, &key)),
                RunnerRole::Committee
                | RunnerRole::Proposer
                | RunnerRole::SyncCommitteeContribution
                | RunnerRole::AggregatorCommittee
                | RunnerRole::Other(_) => None,
            },
        }
    }

    /// Max duties per epoch: each validator attests once, or twice after a reorg; a sync committee member has
    /// a duty in every slot.
    fn committee_duty_limit(&self, slot: Slot, registered: usize, known: &[ValidatorIndex]) -> u64 {
        let network = &self.context.rules.network;
        let slots = network.slots_per_epoch();
        let attestations = u64::try_from(registered).unwrap_or(u64::MAX).saturating_mul(2);
        let epoch = network.epoch_of(slot);
        let syncs = || known.iter().any(|index| self.context.duties.in_sync_committee(epoch, *index));
        if attestations < slots && syncs() { slots } else { attestations.min(slots) }
    }
}

/// Whether a signer's messages may arrive out of slot order: a committee works on many slots at once, and
/// preferences are sent for all proposals of two epochs.
const fn slots_may_overlap(role: RunnerRole) -> bool {
    role.is_committee_role() || matches!(role, RunnerRole::ProposerPreferences)
}
