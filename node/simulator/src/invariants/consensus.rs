//! Agreement, and the steps of its proof. A broken step is seen at once, long before a schedule turns it into two decisions.

use std::collections::BTreeMap;

use sha2::{Digest, Sha256};
use store::HistoryTable;
use types::{
    CommitteeId, MessageId, OperatorId, QbftMessage, QbftMessageType as Step, Root, Round, RunnerRole, Slot,
};

use super::{Invariant, require};
use crate::scenario::Committee;
use crate::world::{World, now_ms};

/// What honest operators said and decided.
#[derive(Default)]
pub struct Transcript(BTreeMap<(Committee, Slot, MessageId), Instance>);

#[derive(Default)]
struct Instance {
    said: Vec<Said>,
    decided: Option<Root>,
    decided_ms: Option<u64>,
    /// Operators that spoke in it with a clock that was ahead, and were restored from a backup before its slot had come.
    forgetful: Vec<u64>,
    /// One of them spoke again. More than f operators may then be faulty, so only durability is checked.
    is_void: bool,
}

#[derive(PartialEq)]
struct Said {
    operator: u64,
    kind: Step,
    round: Round,
    /// Zero for round changes.
    root: Root,
}

impl Transcript {
    /// An operator loses its record of where it has spoken. Up to `now` the time tells it where it may have.
    pub fn forget(&mut self, operator: u64, now: Slot) {
        for ((_, slot, _), instance) in &mut self.0 {
            if *slot > now && instance.said.iter().any(|said| said.operator == operator) {
                instance.forgetful.push(operator);
            }
        }
    }

    /// When the first honest operator decided on the votes of a slot.
    pub fn vote_decided_ms(&self, slot: Slot) -> Option<u64> {
        let votes =
            self.0.iter().filter(|((_, of, id), _)| *of == slot && id.role() == RunnerRole::Committee);
        votes.filter_map(|(_, instance)| instance.decided_ms).min()
    }
}

impl Instance {
    fn count(&self, kind: Step, round: Round, root: Root) -> usize {
        self.said.iter().filter(|said| (said.kind, said.round, said.root) == (kind, round, root)).count()
    }

    fn commits_before(&self, round: Round) -> impl Iterator<Item = &Said> {
        self.said.iter().filter(move |said| said.kind == Step::Commit && said.round < round)
    }
}

impl World {
    /// The current host's instance, and how many honest operators are in each of its quorums.
    fn instance(&mut self, id: MessageId, slot: Slot) -> (&mut Instance, usize) {
        let committee = self.scenario.committee_of(self.operator());
        (
            self.consensus.0.entry((committee, slot, id)).or_default(),
            self.scenario.honest_in_quorum(committee),
        )
    }

    pub fn check_step(&mut self, id: MessageId, step: &QbftMessage) {
        let &QbftMessage { msg_type: kind, height: slot, round, root, data_round, .. } = step;
        // The search for a second copy uses round changes that are no part of a consensus.
        let is_search = kind == Step::RoundChange && data_round == Round::NONE && root != Root::ZERO;
        require!(
            is_search || self.started(id) >= Some(slot),
            Invariant::Durability,
            "{kind:?} for slot {slot} before the start of consensus was on disk"
        );
        let operator = self.operator();
        let (instance, needed) = self.instance(id, slot);
        instance.is_void |= instance.forgetful.contains(&operator);
        if instance.is_void {
            self.is_exempt = true;
            return;
        }
        // A round change promises that no earlier round gets another vote.
        let has_left =
            |old: &Said| old.operator == operator && old.kind == Step::RoundChange && old.round > round;
        require!(
            !matches!(kind, Step::Prepare | Step::Commit) || !instance.said.iter().any(has_left),
            Invariant::Justification,
            "{kind:?} in slot {slot}, round {round} after a change to a later round"
        );
        let said =
            Said { operator, kind, round, root: if kind == Step::RoundChange { Root::ZERO } else { root } };
        match instance.said.iter().find(|old| (old.operator, old.kind, old.round) == (operator, kind, round))
        {
            Some(old) => require!(
                *old == said,
                Invariant::NoEquivocation,
                "two of {kind:?} in slot {slot}, round {round}"
            ),
            None => instance.said.push(said),
        }
        match kind {
            Step::Commit => {
                let prepares = instance.count(Step::Prepare, round, root);
                require!(
                    prepares >= needed,
                    Invariant::Quorum,
                    "a commit in slot {slot} on {prepares} honest prepares"
                );
            }
            Step::Prepare if round > Round::FIRST => {
                let asked = instance.count(Step::RoundChange, round, Root::ZERO);
                require!(
                    asked >= needed,
                    Invariant::Justification,
                    "a prepare in round {round} on {asked} honest round changes"
                );
                let is_locked = |old: &Said| {
                    old.root != root && instance.count(Step::Commit, old.round, old.root) >= needed
                };
                require!(
                    !instance.commits_before(round).any(is_locked),
                    Invariant::Justification,
                    "a prepare in round {round} although another value may be decided"
                );
            }
            Step::RoundChange => {
                let hides = instance
                    .commits_before(round)
                    .any(|old| old.operator == operator && old.round > data_round);
                require!(
                    !hides,
                    Invariant::Justification,
                    "a round change in slot {slot} hides the prepared value"
                );
            }
            Step::Proposal | Step::Prepare | Step::Other(_) => {}
        }
    }

    pub fn check_decision(&mut self, id: MessageId, step: &QbftMessage, value: &[u8]) {
        let (slot, root) = (step.height, Root::from_slice(&Sha256::digest(value)));
        tracing::debug!(role = ?id.role(), %slot, round = %step.round, %root, "decided");
        let (instance, needed) = self.instance(id, slot);
        instance.decided_ms.get_or_insert(now_ms());
        if instance.is_void {
            return;
        }
        require!(
            *instance.decided.get_or_insert(root) == root,
            Invariant::Agreement,
            "two decisions in slot {slot}"
        );
        let commits = instance.count(Step::Commit, step.round, root);
        require!(
            commits >= needed,
            Invariant::Quorum,
            "a decision in slot {slot} on {commits} honest commits"
        );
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
