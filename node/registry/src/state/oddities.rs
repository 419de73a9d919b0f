//! Clusters and operators of a checkpoint that the contract does not confirm.

use serde::{Deserialize, Serialize};

/// What the contract does not confirm, though a true history can have it (`deploy/manual/ODD-CLUSTERS.md`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Oddities {
    /// The first few in words, our own clusters before all others.
    pub named: Vec<String>,
    /// How many are not named.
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
