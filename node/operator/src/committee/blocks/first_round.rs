//! Whether to stay in the first round of a block: a function of who was heard, without a clock or a question
//! (`decisions/0144-the-leaders-block.md`).
//!
//! A block has two rounds, and there is no way back from the second. So the first is left only for a second that can do better. To
//! consensus, every verdict is a timer that runs out early or late, or a message that is delayed: safety does not depend on it.

use std::collections::BTreeSet;

use types::{OperatorId, Thresholds};

use crate::committee::blocks::check::Objection;
use crate::committee::blocks::round_times::RoundTimes;

/// Who has said what about one block.
#[derive(Debug, Default)]
pub struct Heard {
    /// Anything at all. Whoever takes part sends its RANDAO signature as the slot begins.
    pub alive: BTreeSet<OperatorId>,
    /// When the first round's proposal came, in milliseconds after the start of the slot.
    pub proposed: Option<u64>,
    /// A prepare in the first round.
    pub prepared: BTreeSet<OperatorId>,
    /// A commit in the first round.
    pub committed: BTreeSet<OperatorId>,
    /// A round change: they have left the first round.
    pub left: BTreeSet<OperatorId>,
}

/// A block that is kept from consensus: the leader's proposal, or this operator's own block if it leads.
#[derive(Debug, Clone, Copy)]
pub struct Held {
    /// What speaks against it.
    pub objection: Objection,
    /// When the proposal came, or the own beacon node's first block, in milliseconds after the start of the slot.
    pub since: u64,
}

/// What this operator could propose in the second round.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum OwnBlock {
    /// Nothing yet.
    #[default]
    Missing,
    /// On an old parent.
    Stale,
    /// It pays a stranger.
    Unpaid,
    /// Nothing speaks against it.
    Sound,
}

/// What to do now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// Nothing yet.
    Stay,
    /// Give the held block to consensus.
    Release,
    /// Ask for the second round.
    Leave,
}

/// The first round as one operator sees it at one moment.
pub struct FirstRound<'a> {
    /// The committee.
    pub members: &'a [OperatorId],
    /// This operator.
    pub own: OperatorId,
    /// The leader of the first round.
    pub leader: OperatorId,
    /// The leader of the second round.
    pub next_leader: OperatorId,
    /// Those that have been silent for many slots.
    pub silent: &'a [OperatorId],
    /// What was said so far.
    pub heard: &'a Heard,
    /// What this operator could propose.
    pub own_block: OwnBlock,
    /// The wrong block, if there is one.
    pub held: Option<Held>,
    /// The round timer has run out.
    pub is_overdue: bool,
    /// Milliseconds after the start of the slot.
    pub now: u64,
    /// The deadlines of this proposal.
    pub times: RoundTimes,
}

impl FirstRound<'_> {
    /// What to do now.
    pub fn verdict(&self) -> Verdict {
        match self.held.map_or(Verdict::Stay, |held| self.verdict_on_held(held)) {
            Verdict::Stay if self.is_round_lost() || self.is_round_expired() => Verdict::Leave,
            verdict @ (Verdict::Stay | Verdict::Release | Verdict::Leave) => verdict,
        }
    }

    /// Whether time alone can still change the verdict.
    pub fn depends_on_time(&self) -> bool {
        let waits = self.held.is_some() || self.is_overdue || !self.heard.left.is_empty();
        waits && self.now < self.times.due.max(self.times.round)
    }

    fn verdict_on_held(&self, Held { objection, since }: Held) -> Verdict {
        // A block on an old parent is lost anyway. Any other earns the consensus reward, which a late second round would forfeit.
        let is_worthless = objection == Objection::OldParent;
        let is_next_no_better = self.own == self.next_leader
            && (self.own_block == OwnBlock::Stale || (self.own_block == OwnBlock::Unpaid && !is_worthless));
        let thresholds = self.thresholds();
        if !self.is_present(self.next_leader)
            || is_next_no_better
            || thresholds.has_quorum(self.heard.prepared.len())
            || (!is_worthless && self.now > self.times.last_round_change())
        {
            return Verdict::Release;
        }
        if self.own == self.leader {
            // Nothing tells whether the others are Go nodes, which follow no single operator and wait for their timers.
            if !is_worthless && !self.times.leaves_time_for_go_nodes(since) {
                return Verdict::Release;
            }
            return if self.heard.alive.contains(&self.next_leader) { Verdict::Leave } else { Verdict::Stay };
        }
        // The Go node prepares once it has its own block. So does a Capstan whose beacon node vouches for the parent: ours is heard first.
        let is_confirmed = objection == Objection::Payee || self.own_block != OwnBlock::Missing;
        let is_ready =
            self.is_next_ready() || (self.heard.prepared.contains(&self.next_leader) && is_confirmed);
        if is_worthless {
            return if is_ready { Verdict::Leave } else { Verdict::Stay };
        }
        // Fewer than f + 1 draw nobody along: the others would wait for their timers. And they may all be in error.
        let objectors = self.count(|one| one != self.leader && !self.heard.prepared.contains(&one));
        if !thresholds.has_partial_quorum(objectors) {
            return Verdict::Release;
        }
        let are_counted = self.now >= since.saturating_add(self.times.hops(2))
            || thresholds.has_partial_quorum(self.heard.left.len().saturating_add(1));
        if is_ready && are_counted { Verdict::Leave } else { Verdict::Stay }
    }

    /// Whether the round cannot decide any more, and the next one can.
    fn is_round_lost(&self) -> bool {
        if self.heard.left.contains(&self.leader) && self.heard.proposed.is_none() && self.is_next_ready() {
            return true;
        }
        let remaining =
            self.count(|one| !self.heard.left.contains(&one) || self.heard.committed.contains(&one));
        let thresholds = self.thresholds();
        !thresholds.has_quorum(remaining)
            && thresholds.has_quorum(self.count(|_| true))
            && self.is_present(self.next_leader)
    }

    /// Whether the round's time is over, and waiting longer would not help.
    fn is_round_expired(&self) -> bool {
        let is_leader_at_work = self.own != self.leader
            && self.is_present(self.leader)
            && !self.heard.left.contains(&self.leader);
        // Without an operator to spare, the second round needs the leader too, so that it cannot begin before the leader has its block.
        let is_needed = !self.thresholds().has_quorum(self.count(|one| one != self.own));
        let settled = self.heard.proposed.map_or(0, |proposed| self.times.commits_due(proposed));
        let waits_for_leader = is_leader_at_work
            && (is_needed || !self.is_next_ready())
            && self.now < self.times.last_round_change().max(settled);
        self.is_overdue && self.is_present(self.next_leader) && !waits_for_leader
    }

    /// The next leader shows that it has its block by asking first.
    fn is_next_ready(&self) -> bool {
        if self.own == self.next_leader {
            return matches!(self.own_block, OwnBlock::Unpaid | OwnBlock::Sound);
        }
        self.heard.left.contains(&self.next_leader)
    }

    /// Whether an operator takes part, or may yet: clocks differ, so everybody is given a round to be heard in.
    fn is_present(&self, operator: OperatorId) -> bool {
        operator == self.own
            || self.heard.alive.contains(&operator)
            || (self.now < self.times.round && !self.silent.contains(&operator))
    }

    /// Those that are present, and of which this holds.
    fn count(&self, holds: impl Fn(OperatorId) -> bool) -> usize {
        self.members.iter().filter(|one| self.is_present(**one) && holds(**one)).count()
    }

    fn thresholds(&self) -> Thresholds {
        Thresholds::of_size(self.members.len())
    }
}

#[cfg(test)]
mod tests;
