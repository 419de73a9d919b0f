//! Finds validators that moved from other operators, in the newest events. These are stored, so moves survive
//! a restart.

use std::collections::BTreeMap;

use types::{OperatorId, PublicKeyBytes};

use crate::storage::activity::{Action, Activity};

/// A validator's move to its current operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Move {
    /// The block that removed it from other operators.
    pub removed_block: u64,
    /// The time of that block, in Unix seconds.
    pub removed_time: u64,
    /// Unix time of the block that registered it with its new ones.
    pub registered_time: u64,
}

/// A removal: the operators, the block and its time.
type Removal<'a> = (&'a [OperatorId], u64, u64);

impl Activity {
    /// The registered validators that had other operators before. Returning to the same operators does not
    /// count as a move.
    pub(crate) fn moves(&self) -> BTreeMap<PublicKeyBytes, Move> {
        let (mut removals, mut moves) = (BTreeMap::<_, Vec<Removal<'_>>>::new(), BTreeMap::new());
        for (place, entry) in self.earlier.iter().chain(self.entries.iter()) {
            if let Action::ValidatorRemoved { validator, operators, .. } = &entry.action {
                removals.entry(validator).or_default().push((operators, place.block, entry.time));
                moves.remove(validator);
            } else if let Action::ValidatorAdded { validator, operators, .. } = &entry.action
                && let Some(earlier) = removals.get(validator)
                && let Some(&(_, removed_block, removed_time)) =
                    earlier.iter().rfind(|(former, ..)| *former != operators.as_slice())
            {
                moves.insert(*validator, Move { removed_block, removed_time, registered_time: entry.time });
            }
        }
        moves
    }
}
