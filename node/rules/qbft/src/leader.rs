//! Round-robin selection of the QBFT leader ([`types::leader`]), whose formula depends on the SSV fork.
//!
//! Operators who use different formulas disagree on the leader, and cannot reach consensus. The fork is
//! therefore chosen by the duty's slot, not by the current time, so that all operators switch formulas at the
//! same duty.

use types::{OperatorId, Round, Slot, SsvFork};

use crate::LeaderSelector;

/// Selects the QBFT leader of one committee by round robin. The formula depends on which SSV fork is active
/// at the instance's height.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoundRobin {
    ascending: Vec<OperatorId>,
    boole_from: Option<Slot>,
}

impl RoundRobin {
    /// Creates the leader selection of a committee. `boole_from` is the first slot of the SSV Boole fork, if
    /// that fork is scheduled.
    #[must_use]
    pub fn new(mut members: Vec<OperatorId>, boole_from: Option<Slot>) -> Self {
        members.sort_unstable();
        Self { ascending: members, boole_from }
    }
}

impl LeaderSelector for RoundRobin {
    /// Returns the leader of the round. For an empty committee it returns operator 0, which does not exist.
    fn leader(&self, height: Slot, round: Round) -> OperatorId {
        let fork = match self.boole_from {
            Some(from) if height >= from => SsvFork::Boole,
            _ => SsvFork::Alan,
        };
        types::leader(fork, &self.ascending, height, round).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn committee() -> Vec<OperatorId> {
        [4, 2, 1, 3].map(OperatorId).to_vec()
    }

    #[test]
    fn worked_examples_of_the_protocol_page() {
        let leader = |boole_from, height, round| {
            RoundRobin::new(committee(), boole_from).leader(Slot(height), Round(round)).get()
        };
        let alan = None;
        let boole = Some(Slot(0));
        assert_eq!([leader(alan, 12, 1), leader(boole, 12, 1)], [1, 1]);
        assert_eq!([leader(alan, 44, 1), leader(boole, 44, 1)], [1, 2]);
        assert_eq!([leader(alan, 44, 2), leader(boole, 44, 2)], [2, 3]);
    }

    #[test]
    fn the_formula_changes_with_the_height_of_the_duty() {
        let leaders = RoundRobin::new(committee(), Some(Slot(44)));
        assert_eq!(leaders.leader(Slot(43), Round(1)), OperatorId(4));
        assert_eq!(leaders.leader(Slot(44), Round(1)), OperatorId(2));
    }

    #[test]
    fn nobody_leads_an_empty_committee() {
        assert_eq!(RoundRobin::new(Vec::new(), None).leader(Slot(u64::MAX), Round(u64::MAX)), OperatorId(0));
    }
}
