//! The validators that came from other operators, as far as the newest events tell. They are stored, so a restart knows the same.

use std::collections::BTreeMap;

use types::{OperatorId, PublicKeyBytes};

use crate::storage::activity::{Action, Activity};

/// How a validator came to its present operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Move {
    /// The block that last took it from other operators.
    pub removed_block: u64,
    /// The time of that block, in Unix seconds.
    pub removed_time: u64,
    /// The time of the block that registered it with the present ones.
    pub registered_time: u64,
}

/// A removal: the operators, the block and its time.
type Removal<'a> = (&'a [OperatorId], u64, u64);

impl Activity {
    /// The registered validators that other operators had before. One that returns to the same operators has not moved by that.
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
