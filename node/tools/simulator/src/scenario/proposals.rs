//! What decides the fate of a block and is no fault: the operators' software, clocks and beacon nodes, a reorg, and a new fee recipient.

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};

use super::{Activation, Conduct, NEXT_EPOCH, SLOT_MS, Scenario, VALIDATORS};

/// Beacon nodes tolerate so much (`MAXIMUM_GOSSIP_CLOCK_DISPARITY`), and a node says "ready" with it.
pub const CLOCK_DISPARITY_MS: i64 = 500;

/// How one operator is set up for a whole history.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Setup {
    pub operator: u64,
    pub client: Client,
    /// How far its clock is ahead.
    pub clock_ms: i64,
    /// How long its beacon node takes for a block.
    pub building_ms: u64,
    /// Its beacon node has no builder, so nobody else has the payload of its blocks.
    pub builds_locally: bool,
}

/// The Go nodes are the product with the switches of [`crate::edits`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Client {
    #[default]
    Capstan,
    /// ssv 2.3.7, which drops what is more than 50 ms early, and has longer rounds for a block.
    OldGo,
    /// ssv 2.5, and 3.0 where Gloas comes.
    Go,
}

/// A reorg that gives the history's second epoch other proposers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Reorg {
    /// The slot of the first head that shows it.
    pub slot: u64,
    /// The validator that had the blocks of that epoch before; `None` for a stranger.
    pub former: Option<u64>,
}

impl Scenario {
    /// A leader that lies about its block does not check it first, which the Go node does not either.
    pub fn setup(&self, operator: u64) -> Setup {
        let setup = self.setups.iter().find(|setup| setup.operator == operator).copied().unwrap_or_default();
        let lies = self.conduct(operator).is_some_and(Conduct::lies_about_blocks);
        if lies { Setup { client: Client::Go, builds_locally: false, ..setup } } else { setup }
    }

    /// Whether all operators are Capstans with right clocks, whose beacon nodes build at once, and that can always publish.
    pub fn has_uniform_timing(&self) -> bool {
        let is_plain =
            |setup: Setup| (setup.client, setup.clock_ms, setup.building_ms) == (Client::Capstan, 0, 0);
        self.operators()
            .all(|operator| is_plain(self.setup(operator)) && self.steady_import_ms(operator).is_some())
    }

    /// How far apart the clocks are set.
    pub fn clock_skew_ms(&self) -> u64 {
        let clocks = self.setups.iter().map(|setup| setup.clock_ms);
        clocks.clone().fold(0, i64::max).abs_diff(clocks.fold(0, i64::min))
    }

    /// Whether a slot is one of Gloas.
    pub fn is_gloas(&self, slot: u64) -> bool {
        self.gloas == Activation::Before || (self.gloas == Activation::Midway && slot >= NEXT_EPOCH)
    }

    /// The reorg, if it has chosen the proposer of this slot.
    pub fn reorg_of(&self, slot: u64) -> Option<Reorg> {
        self.reorg.filter(|_| self.epoch_of(slot) == self.epoch_of(NEXT_EPOCH))
    }

    pub(super) fn validate_proposals(&self) -> Result<()> {
        for (place, setup) in self.setups.iter().enumerate() {
            let is_first = self.setups[..place].iter().all(|other| other.operator != setup.operator);
            ensure!(
                is_first && self.operators().contains(&setup.operator),
                "each setup must be of another operator of {:?}",
                self.operators()
            );
            ensure!(
                (-CLOCK_DISPARITY_MS..=CLOCK_DISPARITY_MS).contains(&setup.clock_ms),
                "clock_ms must be at most {CLOCK_DISPARITY_MS} either way: more is an incident"
            );
            ensure!(setup.building_ms < SLOT_MS, "building_ms must be less than a slot");
            ensure!(
                setup.client != Client::OldGo || self.gloas == Activation::Never,
                "OldGo does not know Gloas"
            );
        }
        let has_block = |slot: u64| i64::try_from(slot).is_ok_and(|slot| self.chain.has_block(slot));
        if let Some(Reorg { slot, former }) = self.reorg {
            ensure!(
                (1..NEXT_EPOCH).contains(&slot) && has_block(slot),
                "a reorg must be in a slot of 1..{NEXT_EPOCH} that has a block"
            );
            ensure!(former.is_none_or(|former| former < VALIDATORS), "former must be below {VALIDATORS}");
        }
        ensure!(
            self.new_recipient.is_none_or(|slot| (1..self.slots()).contains(&slot) && has_block(slot)),
            "new_recipient must be a slot of the history that has a block"
        );
        Ok(())
    }
}

impl Client {
    /// How long a round of a block lasts.
    pub const fn round_ms(self) -> u64 {
        match self {
            Self::Capstan | Self::Go => 1_500,
            Self::OldGo => 2_000,
        }
    }
}

impl Conduct {
    /// It behaves well, but for what is in its own blocks.
    pub const fn lies_about_blocks(self) -> bool {
        matches!(self, Self::PaysStranger | Self::OldParent)
    }
}
