//! The snapshot a registry was restored from, and whether it proved right.
//!
//! A snapshot is untrusted. Its state lists the other operators and their validators, and is followed from
//! its block on. It gives this operator no share, and neither does a later block: only all earlier
//! registrations can show whether a share belongs to its validator (`node/decisions/0051`). So nothing is
//! signed on its basis. The contract's history is synced beside it ([`crate::follower::second_reading`]), as
//! quickly as on any first start, and replaces it; a second resync then verifies it against the headers.

use execution::BlockRef;
use store::{Batch, RegistryDb, RegistryTable};
use types::Root;

use crate::error::RegistryError;

pub use types::status::Finding;

/// Key in the binding table: number, hash and digest of the snapshot's block, and the verification result.
const ORIGIN: &[u8] = b"snapshot";
/// Key in the binding table: number, hash and digest of the milestone block.
const MILESTONE: &[u8] = b"milestone";

/// A block, and the digest of the state there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Milestone {
    /// The block.
    pub block: BlockRef,
    /// The digest.
    pub digest: Root,
}

impl Milestone {
    fn bytes(&self) -> Vec<u8> {
        [self.block.to_bytes().as_slice(), self.digest.as_slice()].concat()
    }

    fn read(bytes: &[u8]) -> Option<Self> {
        let (block, digest) = bytes.split_last_chunk::<32>()?;
        Some(Self { block: BlockRef::from_bytes(block)?, digest: Root::from(*digest) })
    }
}

/// The snapshot a registry started from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Origin {
    /// Its block and digest.
    pub snapshot: Milestone,
    /// The result of verifying it.
    pub finding: Finding,
}

impl Origin {
    /// Whether the live state is still the snapshot's.
    pub(crate) const fn is_in_use(&self) -> bool {
        matches!(self.finding, Finding::Unread)
    }

    /// Sets the finding by comparing with a resync's state at the snapshot's block; `None` if it passed none.
    pub(crate) fn checked_against(self, found: Option<Milestone>) -> Self {
        let finding = match found {
            Some(found) if found == self.snapshot => Finding::Same,
            Some(found) if found.block == self.snapshot.block => Finding::OtherState,
            Some(_) | None => Finding::OtherBlock,
        };
        Self { finding, ..self }
    }
}

fn layout() -> RegistryError {
    RegistryError::Layout { table: "binding" }
}

/// The snapshot that a registry began from, if it did.
pub(crate) fn load_origin(db: &RegistryDb) -> Result<Option<Origin>, RegistryError> {
    let Some(bytes) = db.get(RegistryTable::Binding, ORIGIN)? else { return Ok(None) };
    let (code, bytes) = bytes.split_last().ok_or_else(layout)?;
    let finding = Finding::ALL.get(usize::from(*code)).copied().ok_or_else(layout)?;
    let snapshot = Milestone::read(bytes).ok_or_else(layout)?;
    Ok(Some(Origin { snapshot, finding }))
}

/// Stores the snapshot's record.
pub(crate) fn put_origin(batch: &mut Batch<RegistryTable>, origin: &Origin) {
    let code = match origin.finding {
        Finding::Unread => 0,
        Finding::Same => 1,
        Finding::OtherBlock => 2,
        Finding::OtherState => 3,
    };
    batch.put(RegistryTable::Binding, ORIGIN, [origin.snapshot.bytes(), vec![code]].concat());
}

/// Loads the milestone block and digest, if reached.
pub(crate) fn load_milestone(db: &RegistryDb) -> Result<Option<Milestone>, RegistryError> {
    let Some(bytes) = db.get(RegistryTable::Binding, MILESTONE)? else { return Ok(None) };
    Milestone::read(&bytes).map(Some).ok_or_else(layout)
}

pub(crate) fn put_milestone(batch: &mut Batch<RegistryTable>, milestone: &Milestone) {
    batch.put(RegistryTable::Binding, MILESTONE, milestone.bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_finding_is_written_by_its_place() {
        let dir = tempfile::tempdir().unwrap();
        let db = RegistryDb::open(dir.path()).unwrap();
        assert_eq!(load_origin(&db).unwrap(), None);
        let block = BlockRef { number: 7, hash: Root::repeat_byte(1) };
        let snapshot = Milestone { block, digest: Root::repeat_byte(2) };
        for finding in Finding::ALL {
            let (mut batch, origin) = (Batch::new(), Origin { snapshot, finding });
            put_origin(&mut batch, &origin);
            db.commit(batch).unwrap();
            assert_eq!(load_origin(&db).unwrap(), Some(origin));
        }
    }

    #[test]
    fn a_snapshot_is_the_same_only_if_block_and_state_are() {
        let block = |number, hash| BlockRef { number, hash: Root::repeat_byte(hash) };
        let milestone = |block, digest| Milestone { block, digest: Root::repeat_byte(digest) };
        let origin = Origin { snapshot: milestone(block(7, 1), 2), finding: Finding::Unread };
        let finding = |found| origin.checked_against(found).finding;
        assert_eq!(finding(Some(milestone(block(7, 1), 2))), Finding::Same);
        assert_eq!(finding(Some(milestone(block(7, 1), 3))), Finding::OtherState);
        assert_eq!(finding(Some(milestone(block(7, 9), 2))), Finding::OtherBlock);
        assert_eq!(finding(None), Finding::OtherBlock);
    }
}
