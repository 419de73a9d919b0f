//! No honest share signs for a head that a beacon node of its operator holds as unverified.

use types::Root;

use super::{Invariant, require};
use crate::world::World;

impl World {
    /// The object with this signing root names a head, or builds on it.
    pub fn note_head(&mut self, root: Root, head: Root) {
        if self.is_unverified(head) {
            self.signatures.heads.insert(root, head);
        }
    }

    /// A share of the current host signs.
    pub fn check_head(&self, root: Root) {
        let head = self.signatures.heads.get(&root).filter(|head| self.is_unverified(**head));
        require!(head.is_none(), Invariant::VerifiedHead, "a share signed for the unverified head {head:?}");
    }
}
