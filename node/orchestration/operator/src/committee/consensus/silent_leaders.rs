//! Skips a QBFT round whose leader has been offline for many slots, without waiting for the round's timeout
//! (`decisions/0138-silent-leaders.md`).
//!
//! For QBFT, skipping a round is the same as an early timeout, so it does not affect safety. It does not
//! shorten the next round.

use std::sync::Arc;

use duty::Input;
use qbft::Instance;
use types::rules::{ChainRules, RoundEnd, whole_millis};
use types::{CommitteeId, OperatorId, Round, RunnerRole, Slot, SsvFork};

use crate::clock::unix_millis;
use crate::committee::duties::deadlines::cutoff_round;
use crate::committee::{CommitteeEvent, Context, DutyRun, EffectExecutor};
use crate::state::directory::Committee;

/// Number of operators in the smallest committee. Only a committee of this size skips an offline leader's
/// first QBFT round in a block proposal. With four operators, f + 1 is 2 and a quorum is 3. So once two
/// operators have skipped, just one more must follow them to start the second round.
const MIN_COMMITTEE_SIZE: usize = 4;

/// Returns `true` if `millis` into `slot` is clearly before a committee duty's first QBFT round times out,
/// allowing for differences between the operators' clocks.
pub(crate) fn is_before_first_timeout(rules: &ChainRules, slot: Slot, millis: u64) -> bool {
    let latest = millis.saturating_add(whole_millis(rules.network.timeouts.clock_margin()));
    matches!(rules.round_end(slot, RunnerRole::Committee, Round::FIRST), Some(RoundEnd::SinceSlotStart(end)) if latest < end)
}

/// A QBFT round that may be skipped because its leader has sent no message for many slots.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SkippableRound {
    pub round: Round,
    pub leader: OperatorId,
    /// The earliest time to leave the round, in milliseconds after the start of the slot. `None` means at
    /// once.
    pub from: Option<u64>,
}

/// The QBFT leaders of one slot, in a committee where some operators have sent no message for many slots.
pub(crate) struct SlotLeaders {
    committee: Arc<Committee>,
    fork: SsvFork,
    slot: Slot,
    own: OperatorId,
    silent: Vec<OperatorId>,
    /// Whether earlier duties showed that at least f + 1 operators skip the QBFT round of an offline leader
    /// without waiting for its timeout.
    others_skip: bool,
}

impl SlotLeaders {
    /// Returns the QBFT leaders of `slot` if any other operator is silent (sent no message in the committee's
    /// latest duties). Returns `None` if none is, or if skipping the rounds of silent leaders is disabled.
    pub(crate) fn new_if_any_silent(context: &Context, committee: CommitteeId, slot: Slot) -> Option<Self> {
        if !context.skips_silent_leaders {
            return None;
        }
        let committee = Arc::clone(context.directory.load().committee(committee)?);
        let own = context.identity.id;
        let mut silent = context.monitors.quorums.silent_operators(&committee, context.clock.slot());
        silent.retain(|operator| *operator != own);
        let fork = context.clock.rules().network.fork_at(slot);
        let others_skip =
            context.monitors.quorums.others_skip_offline_leaders(committee.id, *silent.first()?);
        Some(Self { committee, fork, slot, own, silent, others_skip })
    }

    /// Returns the leader of a QBFT round.
    fn leader_of(&self, round: Round) -> OperatorId {
        types::leader(self.fork, &self.committee.members, self.slot, round).unwrap_or_default()
    }

    /// Returns the current QBFT round if it may be skipped because its leader has been offline for many
    /// slots. Returns `None` if this operator must wait for the round's timeout.
    pub(crate) fn round_to_skip(
        &self,
        rules: &ChainRules,
        role: RunnerRole,
        instance: &Instance,
    ) -> Option<SkippableRound> {
        let round = instance.state().round;
        let leader = self.leader_of(round);
        if !self.silent.contains(&leader) || round.next() >= cutoff_round(rules, role, self.slot) {
            return None;
        }
        if round == Round::FIRST {
            let is_ready = role != RunnerRole::Proposer || self.is_next_leader_ready(instance);
            return is_ready.then_some(SkippableRound { round, leader, from: None });
        }
        // After round 1, do not skip an offline leader's round before its scheduled start. Peers ignore a
        // round change that is more than one round ahead of their clock, and we send ours only once.
        let begins = self.round_end_millis(rules, role, Round(round.get().saturating_sub(1)))?;
        let from = begins.saturating_add(whole_millis(rules.network.timeouts.clock_margin()));
        Some(SkippableRound { round, leader, from: Some(from) })
    }

    /// Returns when our own QBFT round (the one we lead) would start if no round were skipped, in
    /// milliseconds into the slot. Returns `None` unless there are earlier rounds and all their leaders are
    /// offline.
    pub(crate) fn own_round_start_millis(&self, rules: &ChainRules, role: RunnerRole) -> Option<u64> {
        let rounds = (1..).map(Round).take(self.silent.len());
        let last = rounds.take_while(|round| self.silent.contains(&self.leader_of(*round))).last()?;
        self.round_end_millis(rules, role, last).filter(|_| self.leader_of(last.next()) == self.own)
    }

    /// Returns the other operators that have sent no message for many slots.
    pub(crate) fn silent_operators(&self) -> &[OperatorId] {
        &self.silent
    }

    /// Returns `true` if the next (second) QBFT round's leader is ready to propose a block, and the committee
    /// can safely skip the first round. That leader shows that it has a block by sending its round change.
    ///
    /// A block proposal has no third round, and other SSV clients time the second from when they enter it. An
    /// operator that enters it early may thus time out before a late one arrives. So we skip only in a
    /// committee of four in which two operators (f + 1) are known to skip: just one more must then follow for
    /// a quorum of three.
    fn is_next_leader_ready(&self, instance: &Instance) -> bool {
        if self.committee.members.len() > MIN_COMMITTEE_SIZE || !self.others_skip {
            return false;
        }
        let second = Round::FIRST.next();
        let leader = self.leader_of(second);
        if leader == self.own {
            return instance.start_value().is_some();
        }
        instance.state().round_changes.round_messages(second).iter().any(|asked| asked.signers() == [leader])
    }

    /// Returns when a round times out, in milliseconds after the start of the slot, if its timer is tied to
    /// the slot.
    fn round_end_millis(&self, rules: &ChainRules, role: RunnerRole, round: Round) -> Option<u64> {
        match rules.round_end(self.slot, role, round)? {
            RoundEnd::SinceSlotStart(millis) => Some(millis),
            RoundEnd::SinceRoundEntry(_) => None,
        }
    }
}

impl Context {
    /// Returns the operators that sent no message while this committee decided its latest duties.
    pub(crate) fn silent_operators(&self, committee: CommitteeId) -> Vec<OperatorId> {
        let directory = self.directory.load();
        let Some(committee) = directory.committee(committee) else { return Vec::new() };
        self.monitors.quorums.silent_operators(committee, self.clock.slot())
    }
}

impl EffectExecutor {
    /// Returns the duty's current round if it has no proposal yet, its leader is offline, and it may be
    /// skipped.
    pub(crate) fn skippable_round(&self, run: &DutyRun) -> Option<SkippableRound> {
        let instance = run.duty.runner.instance()?;
        if instance.state().decided || instance.state().accepted_proposal.is_some() {
            return None;
        }
        let leaders = SlotLeaders::new_if_any_silent(&self.context, self.committee, run.id.slot)?;
        leaders.round_to_skip(self.context.clock.rules(), run.id.role(), instance)
    }

    /// Skips the QBFT round of a leader that has been offline for many slots, by returning an early timeout
    /// for the runner. If the round may be skipped only later, schedules a [`CommitteeEvent::MaySkip`] for
    /// that time and returns `None`.
    pub(crate) fn skip_silent_leader(&self, run: &mut DutyRun) -> Option<Input> {
        let SkippableRound { round, leader, from } =
            self.skippable_round(run).filter(|skip| skip.round > run.skipped)?;
        run.skipped = round;
        let id = run.id;
        tracing::debug!(slot = %id.slot, role = ?id.role(), committee = %self.committee, %round, %leader, "skipping a silent leader");
        let Some(millis) = from else { return Some(Input::Timeout { round }) };
        let at = self.context.clock.slot_start_ms(id.slot).saturating_add(millis);
        self.send_at(at, CommitteeEvent::MaySkip { id, round });
        None
    }

    /// Records that a committee duty decided, and whether skipping an offline leader's QBFT round made it
    /// decide sooner. From these records the node learns which operators are offline, and whether the other
    /// operators also skip the rounds of offline leaders.
    pub(crate) fn record_decided_round(&self, run: &DutyRun, round: Round) {
        if run.id.role() != RunnerRole::Committee {
            return;
        }
        let (clock, quorums, slot) = (&self.context.clock, &self.context.monitors.quorums, run.id.slot);
        quorums.record_decision(self.committee, slot);
        if run.skipped >= Round::FIRST {
            let millis = unix_millis().saturating_sub(clock.slot_start_ms(slot));
            let together = round > Round::FIRST && is_before_first_timeout(clock.rules(), slot, millis);
            quorums.record_leader_skip(self.committee, slot, together);
        }
    }
}
