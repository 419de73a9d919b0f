//! Leaves a round whose leader has long been silent, without waiting for its end (`decisions/0138-silent-leaders.md`).
//!
//! To consensus that is a timer that runs out early, so it has no bearing on safety. The next round does not end sooner for it.

use std::sync::Arc;

use duty::Input;
use qbft::Instance;
use types::rules::{ChainRules, RoundEnd};
use types::{CommitteeId, OperatorId, Round, RunnerRole, Slot, SsvFork};

use crate::clock::unix_millis;
use crate::committee::duties::deadlines::cut_off;
use crate::committee::{CommitteeEvent, Context, Interpreter, Run};
use crate::state::directory::Committee;

/// The part of a quick round by which two operators' clocks may differ: 1 s of 2 s.
const CLOCK_MARGIN_ROUND_DIVISOR: u64 = 2;

/// In a committee of this size, those who draw the others into a round leave one operator to be drawn.
const MIN_COMMITTEE_SIZE: usize = 4;

/// Whether a vote that was decided so long after the start of its slot cannot have waited for the end of its first round.
pub(crate) fn is_before_first_timeout(rules: &ChainRules, slot: Slot, millis: u64) -> bool {
    let latest = millis.saturating_add(rules.network.timeouts.quick_ms / CLOCK_MARGIN_ROUND_DIVISOR);
    matches!(rules.round_end(slot, RunnerRole::Committee, Round::FIRST), Some(RoundEnd::SinceSlotStart(end)) if latest < end)
}

/// A round that need not be waited for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Skip {
    pub round: Round,
    pub leader: OperatorId,
    /// Milliseconds after the start of the slot before which it must not be left; `None` for at once.
    pub from: Option<u64>,
}

/// The leaders of one slot in a committee that has silent operators.
pub(crate) struct SlotLeaders {
    committee: Arc<Committee>,
    fork: SsvFork,
    slot: Slot,
    own: OperatorId,
    silent: Vec<OperatorId>,
    /// Whether f + 1 operators were seen to skip.
    others_skip: bool,
}

impl SlotLeaders {
    /// `None` if every round is waited for.
    pub(crate) fn with_silent(context: &Context, committee: CommitteeId, slot: Slot) -> Option<Self> {
        if !context.skips_silent_leaders {
            return None;
        }
        let committee = Arc::clone(context.directory.load().committee(committee)?);
        let own = context.identity.id;
        let mut silent = context.guards.quorums.silent_operators(&committee, context.clock.slot());
        silent.retain(|operator| *operator != own);
        let fork = context.clock.rules().network.fork_at(slot);
        let others_skip = context.guards.quorums.others_skip(committee.id, *silent.first()?);
        Some(Self { committee, fork, slot, own, silent, others_skip })
    }

    fn of(&self, round: Round) -> OperatorId {
        types::leader(self.fork, &self.committee.members, self.slot, round).unwrap_or_default()
    }

    /// The round of this instance, unless its end has to be waited for.
    pub(crate) fn skip(&self, rules: &ChainRules, role: RunnerRole, instance: &Instance) -> Option<Skip> {
        let round = instance.state().round;
        let leader = self.of(round);
        if !self.silent.contains(&leader) || round.next() >= cut_off(rules, role, self.slot) {
            return None;
        }
        if round == Round::FIRST {
            let is_ready = role != RunnerRole::Proposer || self.is_next_leader_ready(instance);
            return is_ready.then_some(Skip { round, leader, from: None });
        }
        // Peers ignore a round that is more than one ahead of their clock, and nothing is sent twice.
        let begins = self.round_end_millis(rules, role, Round(round.get().saturating_sub(1)))?;
        let from = begins.saturating_add(rules.network.timeouts.quick_ms / CLOCK_MARGIN_ROUND_DIVISOR);
        Some(Skip { round, leader, from: Some(from) })
    }

    /// If this operator leads the first round that is not skipped: when that would have begun, in milliseconds after the start of the slot.
    pub(crate) fn own_round_start_millis(&self, rules: &ChainRules, role: RunnerRole) -> Option<u64> {
        let rounds = (1..).map(Round).take(self.silent.len());
        let last = rounds.take_while(|round| self.silent.contains(&self.of(*round))).last()?;
        self.round_end_millis(rules, role, last).filter(|_| self.of(last.next()) == self.own)
    }

    /// The operators that have long been silent.
    pub(crate) fn silent(&self) -> &[OperatorId] {
        &self.silent
    }

    /// The second round of a block is its last, and the other clients time it from their entry: two of them that begin far apart would miss
    /// each other. So it is asked for only where at most one must be drawn there, and when its leader has its block, which that shows by asking first.
    fn is_next_leader_ready(&self, instance: &Instance) -> bool {
        if self.committee.members.len() > MIN_COMMITTEE_SIZE || !self.others_skip {
            return false;
        }
        let second = Round::FIRST.next();
        let leader = self.of(second);
        if leader == self.own {
            return instance.start_value().is_some();
        }
        instance.state().round_changes.of_round(second).iter().any(|asked| asked.signers() == [leader])
    }

    fn round_end_millis(&self, rules: &ChainRules, role: RunnerRole, round: Round) -> Option<u64> {
        match rules.round_end(self.slot, role, round)? {
            RoundEnd::SinceSlotStart(millis) => Some(millis),
            RoundEnd::SinceRoundEntry(_) => None,
        }
    }
}

impl Interpreter {
    /// Returns the duty's current round if it has no proposal yet, its leader is silent, and it may be skipped.
    pub(crate) fn skippable_round(&self, run: &Run) -> Option<Skip> {
        let instance = run.duty.runner.instance()?;
        if instance.state().decided || instance.state().accepted_proposal.is_some() {
            return None;
        }
        let leaders = SlotLeaders::with_silent(&self.context, self.committee, run.id.slot)?;
        leaders.skip(self.context.clock.rules(), run.id.role(), instance)
    }

    /// Returns the timeout that ends a silent leader's round, if the round may be skipped at once. If it may be
    /// skipped only later, schedules a [`CommitteeEvent::MaySkip`] for that time.
    pub(crate) fn skip_silent_leader(&self, run: &mut Run) -> Option<Input> {
        let Skip { round, leader, from } =
            self.skippable_round(run).filter(|skip| skip.round > run.skipped)?;
        run.skipped = round;
        let id = run.id;
        tracing::debug!(slot = %id.slot, role = ?id.role(), committee = %self.committee, %round, %leader, "skipping a silent leader");
        let Some(millis) = from else { return Some(Input::Timeout { round }) };
        let at = self.context.clock.start_of(id.slot).saturating_add(millis);
        self.send_at(at, CommitteeEvent::MaySkip { id, round });
        None
    }

    /// Reports a committee duty's decision to the quorum watch, which learns from it which operators are silent
    /// and whether the other operators skip silent leaders too.
    pub(crate) fn note_decided_round(&self, run: &Run, round: Round) {
        if run.id.role() != RunnerRole::Committee {
            return;
        }
        let (clock, quorums, slot) = (&self.context.clock, &self.context.guards.quorums, run.id.slot);
        quorums.record_decision(self.committee, slot);
        if run.skipped >= Round::FIRST {
            let millis = unix_millis().saturating_sub(clock.start_of(slot));
            let together = round > Round::FIRST && is_before_first_timeout(clock.rules(), slot, millis);
            quorums.record_leader_skip(self.committee, slot, together);
        }
    }
}
