//! The election's interface to the node.

use health::Reason;
use types::Slot;

/// The rest of the node.
pub trait Machine: Send + Sync {
    /// The node's health problems, each with its fitness for a group. `None` while no conductor runs.
    fn reasons(&self) -> Option<Vec<Reason>>;

    /// Whether duties of this slot are running.
    fn is_busy(&self, slot: Slot) -> bool;

    /// Raises the watermarks of all shares to the current epoch. Blocks.
    ///
    /// # Errors
    /// The current slot is uncertain, or a write failed.
    fn raise_to_present(&self) -> Result<(), String>;
}
