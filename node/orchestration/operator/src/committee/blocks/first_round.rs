//! Decides whether to stay in the first QBFT round of a block proposal. This is a pure function of the
//! messages received and the time (`decisions/0144-the-leaders-block.md`).
//!
//! A proposal has only two rounds, and an operator cannot go back to the first. So it leaves the first only
//! if the second is likely to give a better result. These decisions cannot harm QBFT's safety: each merely
//! makes a timer expire early or late, or delays a message.

use std::collections::BTreeSet;

use types::{OperatorId, Thresholds};

use crate::committee::blocks::check::BlockObjection;
use crate::committee::blocks::round_times::RoundDeadlines;

/// The operators from which we have received a message during one block proposal, listed by type of message.
#[derive(Debug, Default)]
pub struct SeenOperators {
    /// Operators that have sent any message. Every live operator sends its RANDAO partial signature as the
    /// slot begins.
    pub alive: BTreeSet<OperatorId>,
    /// When the first round's proposal arrived, in milliseconds after the start of the slot.
    pub proposed: Option<u64>,
    /// Operators that have sent a prepare in the first round.
    pub prepared: BTreeSet<OperatorId>,
    /// Operators that have sent a commit in the first round.
    pub committed: BTreeSet<OperatorId>,
    /// Operators that have sent a round change, and so have left the first round.
    pub left: BTreeSet<OperatorId>,
}

/// A block that this operator withholds from its QBFT instance, because the parent or fee recipient
/// looks wrong. It is the leader's proposal, or our own block if this operator leads.
#[derive(Debug, Clone, Copy)]
pub struct WithheldBlock {
    /// Why this operator considers the block wrong: its parent or its fee recipient.
    pub objection: BlockObjection,
    /// When the proposal or our beacon node's first block arrived, in milliseconds after the start of the
    /// slot.
    pub since: u64,
}

/// The state of this operator's own block, which it requests from its beacon node: missing, on an outdated
/// parent, paying the wrong fee recipient, or fit to propose.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum OwnBlockStatus {
    /// Our beacon node has not returned a block yet.
    #[default]
    Missing,
    /// This operator leads the first round, and all its beacon nodes have failed to build a block so far.
    Failed,
    /// The block builds on an outdated parent.
    Stale,
    /// The block pays the wrong fee recipient.
    Unpaid,
    /// The block's parent and fee recipient are both acceptable.
    Sound,
}

/// What an operator should do in a block proposal's first QBFT round: stay, accept a withheld block, or send
/// a round change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RoundAction {
    /// Stay in the first QBFT round. If a block's parent or fee recipient looks wrong, keep withholding that
    /// block from our QBFT instance.
    Stay,
    /// Pass the withheld block to QBFT, although it failed our parent or fee recipient check.
    Release,
    /// Send a round change for the second round.
    Leave,
}

/// A snapshot of a block proposal's first QBFT round, as this operator sees it.
pub struct FirstRoundState<'a> {
    /// The operators of the committee.
    pub members: &'a [OperatorId],
    /// This operator.
    pub own: OperatorId,
    /// The leader of the first round.
    pub leader: OperatorId,
    /// The leader of the second round.
    pub next_leader: OperatorId,
    /// The operators that count as offline, because they sent no message in the committee's latest duties.
    pub silent: &'a [OperatorId],
    /// The messages received so far for this proposal.
    pub heard: &'a SeenOperators,
    /// Whether our beacon node has returned a block for this operator to propose, and whether that block's
    /// parent and fee recipient are acceptable.
    pub own_block: OwnBlockStatus,
    /// The first-round leader's block, if we withhold it from our QBFT instance because its parent or fee
    /// recipient looks wrong.
    pub held: Option<WithheldBlock>,
    /// Whether the first round's timer has expired.
    pub is_overdue: bool,
    /// The current time, in milliseconds after the start of the slot.
    pub now: u64,
    /// The deadlines of this proposal.
    pub times: RoundDeadlines,
}

impl FirstRoundState<'_> {
    /// Decides whether to stay in a proposal's first QBFT round, move to the second, or accept the leader's
    /// block although its parent or fee recipient looks wrong.
    pub fn next_action(&self) -> RoundAction {
        match self.held.map_or(RoundAction::Stay, |held| self.action_for_withheld_block(held)) {
            RoundAction::Stay
                if self.should_pass()
                    || self.is_quorum_unreachable()
                    || self.should_leave_expired_round() =>
            {
                RoundAction::Leave
            }
            verdict @ (RoundAction::Stay | RoundAction::Release | RoundAction::Leave) => verdict,
        }
    }

    /// Returns `true` if the decision to stay in the first QBFT round can change as time passes, even if no
    /// new message arrives.
    pub fn needs_recheck_timer(&self) -> bool {
        let waits = self.held.is_some() || self.is_overdue || !self.heard.left.is_empty();
        waits && self.now < self.times.due.max(self.times.round)
    }

    /// Decides what to do about a block that we hold back for a wrong parent or fee recipient: keep holding
    /// it, accept it anyway, or move to the second QBFT round for a better block.
    fn action_for_withheld_block(&self, WithheldBlock { objection, since }: WithheldBlock) -> RoundAction {
        // A block on an outdated parent will be orphaned, so refusing it loses nothing. A block with a wrong
        // fee recipient or an unknown parent can still earn the proposer's consensus-layer reward. Refusing
        // such a block risks that reward, because the second QBFT round may finish too late.
        let is_worthless = objection == BlockObjection::OldParent;
        let is_next_no_better = self.own == self.next_leader
            && (self.own_block == OwnBlockStatus::Stale
                || (self.own_block == OwnBlockStatus::Unpaid && !is_worthless));
        let thresholds = self.thresholds();
        if !self.is_online(self.next_leader)
            || is_next_no_better
            || thresholds.has_quorum(self.heard.prepared.len())
            || (!is_worthless
                && (self.now > self.times.round_change_deadline() || self.is_next_leader_overdue()))
        {
            return RoundAction::Release;
        }
        if self.own == self.leader {
            // We lead round 1, but our own block failed our checks. ssv 2.5 ignores a single round
            // change, and enters round 2 only on its timeout. If that is too late for the slot, propose the
            // block anyway.
            if !is_worthless && !self.times.go_timeout_fits_slot(since) {
                return RoundAction::Release;
            }
            let is_next_leader_alive = self.heard.alive.contains(&self.next_leader);
            return if is_next_leader_alive { RoundAction::Leave } else { RoundAction::Stay };
        }
        // Leave round 1 only if the leader of round 2 has a block. A prepare from it shows that, because
        // ssv 2.5 prepares only after fetching its own block. If we object to the proposed parent, also
        // wait for our own block: our beacon node may choose the same parent, in which case Capstan nodes
        // accept the proposal.
        let is_confirmed = objection == BlockObjection::Payee || self.own_block != OwnBlockStatus::Missing;
        let is_ready =
            self.next_leader_has_block() || (self.heard.prepared.contains(&self.next_leader) && is_confirmed);
        if is_worthless {
            return if is_ready { RoundAction::Leave } else { RoundAction::Stay };
        }
        // Accept the leader's block if fewer than f + 1 operators object to it (are online but have sent no
        // prepare). It takes f + 1 round changes to make the other operators move to the second round, and f
        // or fewer objectors could all be faulty.
        let objectors = self.count_online(|one| one != self.leader && !self.heard.prepared.contains(&one));
        if !thresholds.has_partial_quorum(objectors) {
            return RoundAction::Release;
        }
        let are_counted = self.now >= since.saturating_add(self.times.network_delay_ms(2))
            || thresholds.has_partial_quorum(self.heard.left.len().saturating_add(1));
        if is_ready && are_counted { RoundAction::Leave } else { RoundAction::Stay }
    }

    /// Returns `true` if the next leader should have been heard by now, and was not. It may still count as
    /// online, but holding a block back for that long would outlast the first round of ssv 2.5.
    fn is_next_leader_overdue(&self) -> bool {
        self.own != self.next_leader
            && !self.heard.alive.contains(&self.next_leader)
            && self.now >= self.times.heard_by
    }

    /// Returns `true` if this operator leads without a block, and the next leader is there to take over.
    /// Otherwise the others would sit out their timers.
    fn should_pass(&self) -> bool {
        self.own_block == OwnBlockStatus::Failed && self.heard.alive.contains(&self.next_leader)
    }

    /// Returns `true` if the first QBFT round can no longer reach a decision because operators have left it,
    /// while the second round still can.
    fn is_quorum_unreachable(&self) -> bool {
        if self.heard.left.contains(&self.leader)
            && self.heard.proposed.is_none()
            && self.next_leader_has_block()
        {
            return true;
        }
        let remaining =
            self.count_online(|one| !self.heard.left.contains(&one) || self.heard.committed.contains(&one));
        let thresholds = self.thresholds();
        !thresholds.has_quorum(remaining)
            && thresholds.has_quorum(self.count_online(|_| true))
            && self.is_online(self.next_leader)
    }

    /// Returns `true` if this operator should leave a proposal's first QBFT round because the round timer has
    /// expired, and waiting longer for the leader's block would not help.
    fn should_leave_expired_round(&self) -> bool {
        let is_leader_at_work =
            self.own != self.leader && self.is_online(self.leader) && !self.heard.left.contains(&self.leader);
        // With exactly a quorum online, round 2 also needs the vote of round 1's leader, who votes only once
        // it has fetched a block. So keep waiting for its proposal.
        let is_needed = !self.thresholds().has_quorum(self.count_online(|one| one != self.own));
        let settled = self.heard.proposed.map_or(0, |proposed| self.times.commits_due_millis(proposed));
        let waits_for_leader = is_leader_at_work
            && (is_needed || !self.next_leader_has_block())
            && self.now < self.times.round_change_deadline().max(settled);
        self.is_overdue && self.is_online(self.next_leader) && !waits_for_leader
    }

    /// Returns `true` if the leader of the next (second) QBFT round has a block to propose. If that leader is
    /// another operator, we assume that it has a block once it has sent a round change.
    fn next_leader_has_block(&self) -> bool {
        if self.own == self.next_leader {
            return matches!(self.own_block, OwnBlockStatus::Unpaid | OwnBlockStatus::Sound);
        }
        self.heard.left.contains(&self.next_leader)
    }

    /// Returns `true` if an operator counts as online for this block proposal, which it does once it has sent
    /// any message. Because clocks differ, it is also presumed online for one QBFT round's length after the
    /// slot starts, unless it was already silent in the committee's latest duties.
    fn is_online(&self, operator: OperatorId) -> bool {
        operator == self.own
            || self.heard.alive.contains(&operator)
            || (self.now < self.times.round && !self.silent.contains(&operator))
    }

    /// Counts the operators that are online for this block proposal, or may still be, and that match
    /// `predicate`.
    fn count_online(&self, predicate: impl Fn(OperatorId) -> bool) -> usize {
        self.members.iter().filter(|one| self.is_online(**one) && predicate(**one)).count()
    }

    /// Returns the quorum sizes of the committee.
    fn thresholds(&self) -> Thresholds {
        Thresholds::of_size(self.members.len())
    }
}

#[cfg(test)]
mod tests;
