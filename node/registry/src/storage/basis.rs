//! The checkpoint that a registry was taken from, and what the audit says of it.

use execution::BlockRef;
use serde::{Deserialize, Serialize};
use store::{Batch, RegistryDb, RegistryTable};
use types::{PublicKeyBytes, Root};

use crate::error::RegistryError;
use crate::state::oddities::Oddities;
use crate::state::receipts::{Receipts, Search};
use crate::state::word::{UnprovenShares, Word};
use crate::storage::origin::Finding;

/// Row of the binding table: [`Taken`], in JSON.
const TAKEN: &[u8] = b"checkpoint";
const LAYOUT: RegistryError = RegistryError::Layout { table: "binding" };

/// The checkpoint that a registry was last taken from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Basis {
    /// Its block.
    pub block: BlockRef,
    /// Its digest.
    pub digest: Root,
    /// What the contract's history says of it. While that is unread, the registry rests on it.
    pub finding: Finding,
    /// This operator was registered after its block, so no share rests on it.
    pub is_operator_new: bool,
    /// Shares that rest on it are signed with.
    pub signs_unproven: bool,
}

/// The same as it is stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Taken {
    pub block: u64,
    pub block_hash: Root,
    pub digest: Root,
    pub finding: Finding,
    pub word: Word,
    /// Validators with the shares that are said to be theirs, in the order of the chain, of which the signing history is told if they come to be trusted.
    /// **Bound**: the checkpoint's registrations with us, and later ones, each of which has cost gas.
    pub unclaimed: Vec<(PublicKeyBytes, PublicKeyBytes)>,
    /// None for a new operator, after the audit, and in the row of an earlier version.
    #[serde(default)]
    pub receipts: Option<Receipts>,
    /// Empty after the audit.
    #[serde(default)]
    pub odd: Oddities,
}

impl Taken {
    pub(crate) fn load(db: &RegistryDb) -> Result<Option<Self>, RegistryError> {
        let bytes = db.get(RegistryTable::Binding, TAKEN)?;
        bytes.map(|bytes| serde_json::from_slice(&bytes).map_err(|_| LAYOUT)).transpose()
    }

    pub(crate) fn put(&self, batch: &mut Batch<RegistryTable>) -> Result<(), RegistryError> {
        batch.put(RegistryTable::Binding, TAKEN, serde_json::to_vec(self).map_err(|_| LAYOUT)?);
        Ok(())
    }

    /// Adds what a search has proven.
    pub(crate) fn add_proofs(&mut self, found: Search) {
        self.word.recipients.extend(found.proven_recipients());
        if let Some(receipts) = &mut self.receipts {
            receipts.take_over(found.receipts);
        }
    }

    /// What holds shares back, until the audit is done.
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
