//! How fit a machine is to be the active one.

use serde::{Deserialize, Serialize};
use types::Slot;

/// From best to worst. The lease goes to the best machine.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fitness {
    /// It has no obstacle.
    #[default]
    Eligible,
    /// It would miss some duties.
    Impaired,
    /// It has not heard what another machine has: it is cut off, or has just started.
    Unproven,
    /// It would miss most duties.
    Unable,
    /// It must not be active, even as the last machine.
    Barred,
}

/// The health of the rest of the node.
#[derive(Debug, Clone, Default)]
pub struct Health {
    /// What keeps this machine from its duties, and might not keep another one.
    pub obstacles: Vec<String>,
    /// How bad the worst of them is.
    pub fitness: Fitness,
    /// It searches for a second copy, and is off the network under its own name for that.
    pub is_searching: bool,
}

/// The rest of the node.
pub trait Machine: Send + Sync {
    /// `None` while no conductor runs.
    fn health(&self) -> Option<Health>;

    /// Whether duties of this slot are running.
    fn is_busy(&self, slot: Slot) -> bool;

    /// Raises the marks of all shares to the current epoch. Blocks.
    ///
    /// # Errors
    /// Why the present is not certain, or the history failed.
    fn raise_to_present(&self) -> Result<(), String>;
}
