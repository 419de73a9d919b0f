//! What the election asks of the rest of the node.

use health::Reason;
use types::Slot;

/// The rest of the node.
pub trait Machine: Send + Sync {
    /// All that is wrong with it; each reason knows what it means for a group. `None` while no conductor runs.
    fn reasons(&self) -> Option<Vec<Reason>>;

    /// Whether duties of this slot are running.
    fn is_busy(&self, slot: Slot) -> bool;

    /// Raises the watermarks of all shares to the current epoch. Blocks.
    ///
    /// # Errors
    /// Why the present is not certain, or the history failed.
    fn raise_to_present(&self) -> Result<(), String>;
}
