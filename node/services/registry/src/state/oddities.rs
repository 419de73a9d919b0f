//! Clusters and operators of a checkpoint that the contract does not confirm.

use serde::{Deserialize, Serialize};

/// Harmless mismatches between a checkpoint and the contract (`deploy/manual/ODD-CLUSTERS.md`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Oddities {
    /// Descriptions of the first few, our own clusters first.
    pub named: Vec<String>,
    /// Number of the others.
    pub more: usize,
}

impl Oddities {
    const NAMED: usize = 8;

    /// Whether the contract has confirmed everything.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.named.is_empty()
    }
}

impl FromIterator<String> for Oddities {
    fn from_iter<I: IntoIterator<Item = String>>(all: I) -> Self {
        let mut all = all.into_iter().fuse();
        Self { named: all.by_ref().take(Self::NAMED).collect(), more: all.count() }
    }
}
