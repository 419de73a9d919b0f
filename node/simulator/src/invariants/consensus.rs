//! Agreement, and the steps of its proof. A broken step is seen at once, long before a schedule turns it into two decisions.

use std::collections::BTreeMap;

use sha2::{Digest, Sha256};
use store::HistoryTable;
use types::{CommitteeId, MessageId, OperatorId, QbftMessage, QbftMessageType as Step, Root, Round, Slot};

use super::{Invariant, require};
use crate::scenario::Committee;
use crate::world::World;

/// What honest operators said and decided.
#[derive(Default)]
pub struct Transcript(BTreeMap<(Committee, Slot, MessageId), Instance>);

#[derive(Default)]
struct Instance {
    said: Vec<Said>,
    decided: Option<Root>,
    /// Operators that spoke in it and then had an older signing history restored.
    forgetful: Vec<u64>,
    /// One of them spoke again, its clock being set back too. More than f operators may then be faulty, so only durability is checked.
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
    /// An operator loses its record of where it has spoken.
    pub fn forget(&mut self, operator: u64) {
        let spoken =
            self.0.values_mut().filter(|instance| instance.said.iter().any(|said| said.operator == operator));
        spoken.for_each(|instance| instance.forgetful.push(operator));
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
            return;
        }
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
