//! The steps of a duty: when it reached each one, when each operator was heard, and its inclusion on chain.
//!
//! All times are microseconds since the start of the duty's slot.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::{OperatorId, Root, Round, Slot};

/// What triggered a duty.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum StartCause {
    /// The slot's head event arrived.
    HeadEvent,
    /// A third of the slot was over.
    Clock,
}

/// When a duty reached each step, in order; null if it did not.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Micros {
    /// The duty was scheduled; 0 if that was before its slot.
    pub scheduled: Option<u64>,
    /// The duty was started.
    pub start: Option<u64>,
    /// A quorum of pre-consensus partial signatures was reached.
    pub pre_quorum: Option<u64>,
    /// The local beacon node was asked for the data. Absent if it was not, and in records from older
    /// versions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub asked: Option<u64>,
    /// The local beacon node returned the data: attestation data, a block or an aggregate.
    pub data: Option<u64>,
    /// A proposal was accepted.
    pub proposal: Option<u64>,
    /// The committee decided.
    pub decided: Option<u64>,
    /// A quorum of post-consensus partial signatures was reached.
    pub post_quorum: Option<u64>,
    /// The signed object was sent to the beacon nodes.
    pub submit_start: Option<u64>,
    /// A beacon node returned 2xx.
    pub submitted: Option<u64>,
    /// The duty failed after its submission had begun. Absent otherwise.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed: Option<u64>,
    /// A block that includes the signed object was seen.
    pub included: Option<u64>,
}

/// When each operator's message first arrived.
///
/// **Bound**: [`MAX_OPERATORS`] entries, the largest committee size.
pub type Times = BTreeMap<OperatorId, u64>;

/// Operators of the largest committee.
pub const MAX_OPERATORS: usize = 13;

/// When `quorum` operators had been heard; `None` if fewer were.
#[must_use]
pub fn quorum_time(times: &Times, quorum: usize) -> Option<u64> {
    let mut sorted: Vec<u64> = times.values().copied().collect();
    sorted.sort_unstable();
    sorted.get(quorum.checked_sub(1)?).copied()
}

/// When each operator's messages arrived, including this node's. Consensus messages are from
/// [`Heard::round`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Heard {
    /// The reported round: the deciding round, or else the last round with any activity.
    pub round: Option<Round>,
    /// Proposals.
    pub proposals: Times,
    /// Prepares.
    pub prepares: Times,
    /// Commits, those inside a decided message included.
    pub commits: Times,
    /// Round changes to this round, after an earlier round failed.
    pub round_changes: Times,
    /// Partial signatures before consensus.
    pub pre_signatures: Times,
    /// Partial signatures after consensus.
    pub post_signatures: Times,
    /// The consensus messages of the other rounds. Absent if there are none, and in records from older
    /// versions.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub other_rounds: BTreeMap<Round, RoundHeard>,
}

/// When each operator's messages of one round arrived. A kind of which none arrived is absent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RoundHeard {
    /// Round changes to this round.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub round_changes: Times,
    /// Proposals.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub proposals: Times,
    /// Prepares.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub prepares: Times,
    /// Commits.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub commits: Times,
}

impl RoundHeard {
    /// Round changes, proposals, prepares and commits.
    #[must_use]
    pub const fn steps(&self) -> [&Times; 4] {
        [&self.round_changes, &self.proposals, &self.prepares, &self.commits]
    }
}

impl Heard {
    /// The messages of any round.
    #[must_use]
    pub fn in_round(&self, round: Round) -> RoundHeard {
        if self.round != Some(round) {
            return self.other_rounds.get(&round).cloned().unwrap_or_default();
        }
        RoundHeard {
            round_changes: self.round_changes.clone(),
            proposals: self.proposals.clone(),
            prepares: self.prepares.clone(),
            commits: self.commits.clone(),
        }
    }

    /// Whether anything at all of this operator was heard, in any round.
    #[must_use]
    pub fn any_of(&self, operator: OperatorId) -> bool {
        let all = [
            &self.proposals,
            &self.prepares,
            &self.commits,
            &self.round_changes,
            &self.pre_signatures,
            &self.post_signatures,
        ];
        let other_rounds = self.other_rounds.values().flat_map(RoundHeard::steps);
        all.into_iter().chain(other_rounds).any(|times| times.contains_key(&operator))
    }
}

/// The start and deadline of a consensus round on this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RoundSpan {
    /// When the node entered the round.
    pub start: u64,
    /// The round's deadline.
    pub end: u64,
    /// The round's leader, if the committee is known.
    #[serde(default)]
    pub leader: Option<OperatorId>,
}

impl RoundSpan {
    /// A round from `start` to `end`, with no leader.
    #[must_use]
    pub const fn new(start: u64, end: u64) -> Self {
        Self { start, end, leader: None }
    }
}

/// The block that includes the signed object, and whether the attestation was correct.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Inclusion {
    /// The slot of the block.
    pub slot: Slot,
    /// The root of the block.
    #[schemars(with = "String")]
    pub block_root: Root,
    /// Whether the head vote was correct; null if the duty has no head vote, or if the canonical
    /// block is not known here.
    pub head: Option<bool>,
    /// Whether the target vote was correct.
    pub target: Option<bool>,
    /// Whether the source vote was correct. An included attestation always has the correct source.
    pub source: Option<bool>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quorum_is_complete_with_its_last_member() {
        let times = Times::from([(OperatorId(1), 30), (OperatorId(2), 10), (OperatorId(3), 20)]);
        assert_eq!(quorum_time(&times, 3), Some(30));
        assert_eq!(quorum_time(&times, 2), Some(20));
        assert_eq!(quorum_time(&times, 4), None);
        assert_eq!(quorum_time(&times, 0), None);
    }

    #[test]
    fn operators_are_keys_in_json() {
        let heard = Heard { prepares: Times::from([(OperatorId(12), 5)]), ..Heard::default() };
        let text = serde_json::to_string(&heard).unwrap();
        assert!(text.contains(r#""prepares":{"12":5}"#), "{text}");
        assert_eq!(serde_json::from_str::<Heard>(&text).unwrap(), heard);
        assert!(heard.any_of(OperatorId(12)) && !heard.any_of(OperatorId(1)));
    }
}
