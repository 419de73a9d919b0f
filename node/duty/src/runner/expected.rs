//! What a stage signs, and how a bundle is held against it.

use std::collections::BTreeSet;

use types::{PartialSignatureMessage, RefusalCode, Root};

use super::object::Domains;
use super::request::ShareTask;
use crate::collector::SignatureId;

/// The signatures of a stage, in the order in which they are signed. Two entries may be for the same slot.
#[derive(Debug, Default)]
pub(super) struct ExpectedSignatures {
    tasks: Vec<ShareTask>,
    ids: Vec<SignatureId>,
}

impl ExpectedSignatures {
    pub(super) fn new(tasks: Vec<ShareTask>, domains: &Domains) -> Self {
        let id = |task: &ShareTask| SignatureId {
            validator: task.validator,
            root: domains.signing_root(&task.object),
        };
        let ids = tasks.iter().map(id).collect();
        Self { tasks, ids }
    }

    pub(super) fn tasks(&self) -> &[ShareTask] {
        &self.tasks
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&ShareTask, SignatureId)> {
        self.tasks.iter().zip(self.ids.iter().copied())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.tasks.is_empty()
    }

    /// The first task of a slot.
    pub(super) fn task(&self, id: SignatureId) -> Option<&ShareTask> {
        self.iter().find_map(|(task, other)| (other == id).then_some(task))
    }

    /// The place of a slot among all.
    pub(super) fn position(&self, id: SignatureId) -> Option<usize> {
        self.ids.iter().position(|other| *other == id)
    }

    pub(super) fn contains(&self, id: SignatureId) -> bool {
        self.ids.contains(&id)
    }

    pub(super) fn distinct(&self) -> BTreeSet<SignatureId> {
        self.ids.iter().copied().collect()
    }

    /// A proposer's bundle after consensus: the block's signature, and with it those of what else belongs to the proposal, in any order. Another
    /// root, or one twice, makes it invalid (41).
    pub(super) fn check_proposal_bundle(
        &self,
        entries: &[PartialSignatureMessage],
    ) -> Result<(), RefusalCode> {
        if entries.len() > self.ids.len() {
            return Err(RefusalCode::WrongRootsCount);
        }
        let roots: BTreeSet<_> = entries.iter().map(|entry| entry.signing_root).collect();
        let is_known = |root: &Root| self.ids.iter().any(|id| id.root == *root);
        let has_first = self.ids.first().is_some_and(|id| roots.contains(&id.root));
        if has_first && roots.len() == entries.len() && roots.iter().all(is_known) {
            return Ok(());
        }
        Err(RefusalCode::WrongSigningRoot)
    }

    /// One validator's bundle is exactly what is expected: its index (48), the count (49), the roots in any order (41).
    pub(super) fn check_exact_match(&self, entries: &[PartialSignatureMessage]) -> Result<(), RefusalCode> {
        if entries.len() != self.ids.len() {
            return Err(RefusalCode::WrongRootsCount);
        }
        let mut got: Vec<_> = entries.iter().map(|entry| entry.signing_root).collect();
        let mut wanted: Vec<_> = self.ids.iter().map(|id| id.root).collect();
        got.sort_unstable();
        wanted.sort_unstable();
        if got == wanted { Ok(()) } else { Err(RefusalCode::WrongSigningRoot) }
    }
}
