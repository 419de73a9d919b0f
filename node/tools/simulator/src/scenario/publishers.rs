//! The beacon nodes through which an operator publishes a block and its payload: their software, their speed and their outages.

use std::ops::Range;

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};

use super::{Client, Kind, SLOT_MS, Scenario};
use crate::dice::Dice;

/// One beacon node of one operator. The operator's incidents hit all of its nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Publisher {
    pub operator: u64,
    pub client: BeaconClient,
    /// From the arrival of a block until the node takes its payload.
    pub import_ms: u64,
    /// How long a block that another node has published takes to arrive.
    pub gossip_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outage: Option<Outage>,
}

/// [`crate::world::publishers`] has their habits.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum BeaconClient {
    #[default]
    Lighthouse,
    Prysm,
    Teku,
    Nimbus,
}

/// A node publishes nothing during this part of every slot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Outage {
    pub kind: OutageKind,
    pub ms: Range<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum OutageKind {
    /// Requests wait for its end.
    Hung,
    /// Requests fail at once.
    Down,
}

impl Publisher {
    /// Its outage in a slot, in the history's milliseconds.
    pub fn outage_in(&self, slot: u64) -> Option<Range<u64>> {
        let start = slot * SLOT_MS;
        self.outage.as_ref().map(|outage| start + outage.ms.start..start + outage.ms.end)
    }

    fn draw(dice: &mut Dice, operator: u64) -> Self {
        use BeaconClient::{Lighthouse, Nimbus, Prysm, Teku};
        // A rare import ends just before the payload is due, or after that.
        let usual_ms = dice.pick(&[20, 80, 150, 150, 400, 1_200]);
        let import_ms = if dice.one_in(12) { 2_000 + dice.below(4_000) } else { usual_ms + dice.below(100) };
        Self {
            operator,
            client: dice.pick(&[Lighthouse, Prysm, Teku, Nimbus]),
            import_ms,
            gossip_ms: dice.pick(&[0, 5, 50, 300]),
            outage: None,
        }
    }
}

impl Outage {
    /// One that lasts, or one that begins at about this time of the slot and mostly ends before the payload is due.
    fn draw(dice: &mut Dice, may_last: bool, signed_ms: u64) -> Self {
        let kind = dice.pick(&[OutageKind::Hung, OutageKind::Down]);
        if may_last && !dice.one_in(3) {
            return Self { kind, ms: 0..SLOT_MS };
        }
        let start = (signed_ms + dice.below(600)).saturating_sub(400);
        Self { kind, ms: start..start + 50 + dice.below(3_000) }
    }
}

impl Scenario {
    /// Those of an operator. One that has none in the scenario has one that takes no time.
    pub fn publishers_of(&self, operator: u64) -> Vec<Publisher> {
        let mut own: Vec<_> =
            self.publishers.iter().filter(|node| node.operator == operator).cloned().collect();
        if own.is_empty() {
            let listed = self.beacon_nodes_of(operator).count();
            own.resize(listed.max(1), Publisher { operator, ..Publisher::default() });
        }
        own
    }

    /// The quickest import among an operator's nodes that have no outage.
    pub fn steady_import_ms(&self, operator: u64) -> Option<u64> {
        let steady = self.publishers_of(operator).into_iter().filter(|node| node.outage.is_none());
        steady.map(|node| node.import_ms).min()
    }

    /// Gives each operator up to three nodes, of which one may have an outage. On a day of blocks a few have no node without one.
    pub(super) fn choose_publishers(&mut self, dice: &mut Dice) {
        if self.duties.iter().all(|duty| duty.kind != Kind::Block) {
            return;
        }
        let is_block_day = !self.has_uniform_timing();
        for operator in self.operators() {
            let setup = self.setup(operator);
            let count = if setup.client == Client::Capstan { dice.pick(&[1, 1, 2, 2, 3]) } else { 1 };
            let mut nodes: Vec<_> = (0..count).map(|_| Publisher::draw(dice, operator)).collect();
            let signed_ms = setup.building_ms + 4 * self.links.latency_ms;
            if is_block_day && dice.one_in(8) {
                for (place, node) in nodes.iter_mut().enumerate() {
                    node.outage = Some(Outage::draw(dice, place > 0, signed_ms));
                }
            } else if count > 1 && !dice.one_in(3) {
                nodes[dice.index(count)].outage = Some(Outage::draw(dice, true, signed_ms));
            }
            self.publishers.extend(nodes);
        }
    }

    pub(super) fn validate_publishers(&self) -> Result<()> {
        for node in &self.publishers {
            let operators = self.operators();
            ensure!(
                operators.contains(&node.operator),
                "each publisher must be of an operator of {operators:?}"
            );
            ensure!(
                node.import_ms.max(node.gossip_ms) < SLOT_MS,
                "import_ms and gossip_ms must be less than a slot"
            );
            ensure!(
                node.outage.as_ref().is_none_or(|outage| !outage.ms.is_empty() && outage.ms.end <= SLOT_MS),
                "an outage must be a range within 0..{SLOT_MS}"
            );
            ensure!(
                self.setup(node.operator).client == Client::Capstan
                    || self.publishers_of(node.operator).len() == 1,
                "a Go node must have one publisher: its way with several is not simulated"
            );
        }
        Ok(())
    }
}
