//! The checkpoint that a registry was loaded from, and its audit result.

use execution::BlockRef;
use serde::{Deserialize, Serialize};
use store::{Batch, RegistryDb, RegistryTable};
use types::{PublicKeyBytes, Root};

use crate::error::RegistryError;
use crate::state::oddities::Oddities;
use crate::state::receipts::{Receipts, Search};
use crate::state::word::{UnprovenShares, Word};
use crate::storage::origin::Finding;

/// Binding row: [`CheckpointRecord`] as JSON.
const TAKEN: &[u8] = b"checkpoint";
const LAYOUT: RegistryError = RegistryError::Layout { table: "binding" };

/// The checkpoint a registry was last loaded from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Basis {
    /// Its block.
    pub block: BlockRef,
    /// Its digest.
    pub digest: Root,
    /// The audit's result. While it is `Unread`, the registry relies on the checkpoint.
    pub finding: Finding,
    /// This operator is newer than the checkpoint, so has no share in it.
    pub is_operator_new: bool,
    /// Whether unproven shares may sign.
    pub signs_unproven: bool,
}

/// A checkpoint's record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CheckpointRecord {
    pub block: u64,
    pub block_hash: Root,
    pub digest: Root,
    pub finding: Finding,
    pub word: Word,
    /// Unproven (validator, share) pairs in chain order, to be recorded in the signing history if they become
    /// trusted. **Bound**: the checkpoint's registrations with us, and later ones, each of which has cost
    /// gas.
    pub unclaimed: Vec<(PublicKeyBytes, PublicKeyBytes)>,
    /// `None` for a new operator, after the audit, and if stored by an older version.
    #[serde(default)]
    pub receipts: Option<Receipts>,
    /// Empty after the audit.
    #[serde(default)]
    pub odd: Oddities,
}

impl CheckpointRecord {
    pub(crate) fn load(db: &RegistryDb) -> Result<Option<Self>, RegistryError> {
        let bytes = db.get(RegistryTable::Binding, TAKEN)?;
        bytes.map(|bytes| serde_json::from_slice(&bytes).map_err(|_| LAYOUT)).transpose()
    }

    pub(crate) fn put(&self, batch: &mut Batch<RegistryTable>) -> Result<(), RegistryError> {
        batch.put(RegistryTable::Binding, TAKEN, serde_json::to_vec(self).map_err(|_| LAYOUT)?);
        Ok(())
    }

    /// Adds a search's proofs.
    pub(crate) fn add_proofs(&mut self, found: Search) {
        self.word.recipients.extend(found.proven_recipients());
        if let Some(receipts) = &mut self.receipts {
            receipts.take_over(found.receipts);
        }
    }

    /// Evidence for shares, until the audit is done.
    pub(crate) fn word(&self) -> Option<&Word> {
        (self.finding == Finding::Unread).then_some(&self.word)
    }

    pub(crate) fn basis(&self) -> Basis {
        Basis {
            block: BlockRef { number: self.block, hash: self.block_hash },
            digest: self.digest,
            finding: self.finding,
            is_operator_new: self.word.is_operator_new,
            signs_unproven: self.word.unproven == UnprovenShares::Sign,
        }
    }
}
