//! Hands each consensus message and decision of an honest operator to its [`Instance`], and checks that its start was on disk.

use std::collections::BTreeMap;

use sha2::{Digest, Sha256};
use store::HistoryTable;
use types::{
    CommitteeId, MessageId, OperatorId, QbftMessage, QbftMessageType, Root, Round, RunnerRole, Slot,
};

use super::instance::{Instance, Step};
use super::{Invariant, require};
use crate::scenario::Committee;
use crate::world::{World, now_ms};

/// What honest operators said and decided.
#[derive(Default)]
pub struct Transcript {
    instances: BTreeMap<(Committee, Slot, MessageId), Instance>,
    votes_decided_ms: BTreeMap<Slot, u64>,
}

impl Transcript {
    /// An operator loses its record of where it has spoken. Up to `now` the time tells it where it may have.
    pub fn forget(&mut self, operator: u64, now: Slot) {
        for ((_, slot, _), instance) in &mut self.instances {
            if *slot > now {
                instance.forget(operator);
            }
        }
    }

    /// When the first honest operator decided on the votes of a slot.
    pub fn vote_decided_ms(&self, slot: Slot) -> Option<u64> {
        self.votes_decided_ms.get(&slot).copied()
    }
}

impl World {
    /// The instance of the current host's committee.
    fn instance(&mut self, id: MessageId, slot: Slot) -> &mut Instance {
        let committee = self.scenario.committee_of(self.operator());
        let new = || Instance::new(slot, committee, self.scenario.traitors_in(committee));
        self.consensus.instances.entry((committee, slot, id)).or_insert_with(new)
    }

    /// The current host signs a consensus message.
    pub fn check_step(&mut self, id: MessageId, step: &QbftMessage) {
        let &QbftMessage { msg_type: kind, height: slot, round, root, data_round, .. } = step;
        // The search for a duplicate instance uses round changes that are no part of a consensus.
        let is_search =
            kind == QbftMessageType::RoundChange && data_round == Round::NONE && root != Root::ZERO;
        require!(
            is_search || self.started(id) >= Some(slot),
            Invariant::Durability,
            "{kind:?} for slot {slot} before the start of consensus was on disk"
        );
        let step = Step { operator: self.operator(), kind, round, root, data_round };
        let exemption = self.instance(id, slot).check_step(step);
        self.exemptions.extend(exemption);
    }

    /// The current host decides on a value.
    pub fn check_decision(&mut self, id: MessageId, step: &QbftMessage, value: &[u8]) {
        let (slot, root) = (step.height, Root::from_slice(&Sha256::digest(value)));
        tracing::debug!(role = ?id.role(), %slot, round = %step.round, %root, "decided");
        if id.role() == RunnerRole::Committee {
            self.consensus.votes_decided_ms.entry(slot).or_insert(now_ms());
        }
        let exemption = self.instance(id, slot).check_decision(step.round, root);
        self.exemptions.extend(exemption);
    }

    /// The last slot whose consensus is on the current host's disk (layout: `migrations/history`).
    fn started(&mut self, id: MessageId) -> Option<Slot> {
        let speaker = if id.role().is_committee_role() {
            id.committee_id().0
        } else {
            let members: Vec<_> =
                self.scenario.committee_of(self.operator()).operators().map(OperatorId).collect();
            Sha256::new()
                .chain_update(CommitteeId::of(&members).0)
                .chain_update(id.executor())
                .finalize()
                .into()
        };
        let key = [&speaker[..], &id.role().number().to_be_bytes()].concat();
        Some(Slot(u64::from_le_bytes(self.here().disk.get(HistoryTable::Started, &key)?.try_into().ok()?)))
    }
}
