//! Lists the signatures that a duty expects before or after consensus, and checks an operator's partial
//! signatures against that list.

use std::collections::BTreeSet;

use types::{Domains, PartialSignatureMessage, RefusalCode, Root};

use super::request::SignTask;
use crate::collector::SignatureId;

/// The signatures that a duty expects before or after consensus, in the order in which we sign them. A
/// signing root occurs more than once if, for example, a validator has two positions in one sync
/// subcommittee.
#[derive(Debug, Default)]
pub(super) struct ExpectedSignatures {
    tasks: Vec<SignTask>,
    ids: Vec<SignatureId>,
}

impl ExpectedSignatures {
    /// Creates the list of expected signatures, and computes the signing root of each task.
    pub(super) fn new(tasks: Vec<SignTask>, domains: &Domains) -> Self {
        let id = |task: &SignTask| SignatureId {
            validator: task.validator,
            root: domains.signing_root(&task.object),
        };
        let ids = tasks.iter().map(id).collect();
        Self { tasks, ids }
    }

    /// Returns the signing task of each expected signature, in order: the validator and the message that it
    /// signs.
    pub(super) fn tasks(&self) -> &[SignTask] {
        &self.tasks
    }

    /// Iterates over the signing tasks, each with the id of its signature.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&SignTask, SignatureId)> {
        self.tasks.iter().zip(self.ids.iter().copied())
    }

    /// Returns `true` if no signature is expected.
    pub(super) fn is_empty(&self) -> bool {
        self.tasks.is_empty()
    }

    /// Returns the first signing task for this validator and signing root.
    pub(super) fn task(&self, id: SignatureId) -> Option<&SignTask> {
        self.iter().find_map(|(task, other)| (other == id).then_some(task))
    }

    /// Returns the index of the signature `id` in our signing order. If it is listed twice, returns the first
    /// index.
    pub(super) fn signing_order_index(&self, id: SignatureId) -> Option<usize> {
        self.ids.iter().position(|other| *other == id)
    }

    /// Returns `true` if a signature for this validator and signing root is expected.
    pub(super) fn contains(&self, id: SignatureId) -> bool {
        self.ids.contains(&id)
    }

    /// Returns the validator and signing root of each expected signature, without duplicates.
    pub(super) fn distinct_ids(&self) -> BTreeSet<SignatureId> {
        self.ids.iter().copied().collect()
    }

    /// Checks an operator's post-consensus partial signatures for a block proposal. The block's signature is
    /// required and the payload envelope's is optional, in either order. An unknown or repeated signing root
    /// is refused.
    pub(super) fn check_block_signatures(
        &self,
        entries: &[PartialSignatureMessage],
    ) -> Result<(), RefusalCode> {
        if entries.len() > self.ids.len() {
            return Err(RefusalCode::WrongRootsCount);
        }
        let roots: BTreeSet<_> = entries.iter().map(|entry| entry.signing_root).collect();
        let is_known = |root: &Root| self.ids.iter().any(|id| id.root == *root);
        if !roots.iter().all(is_known) {
            return Err(RefusalCode::WrongSigningRoot);
        }
        let has_first = self.ids.first().is_some_and(|id| roots.contains(&id.root));
        if has_first && roots.len() == entries.len() { Ok(()) } else { Err(RefusalCode::WrongRootsCount) }
    }

    /// Checks that the partial signatures of a single-validator duty have exactly the expected signing roots,
    /// in any order.
    pub(super) fn check_roots_match(&self, entries: &[PartialSignatureMessage]) -> Result<(), RefusalCode> {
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
