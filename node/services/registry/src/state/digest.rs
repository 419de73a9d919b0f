//! The digest of the state at a block: two nodes that read the same log have the same one.
//!
//! SHA-256 over three tables, each as the number of its rows (u64, little-endian) and the SSZ rows in key
//! order: operators (id, owner, key text), validators (key, owner, committee with share keys, liquidated),
//! owners (owner, fee recipient, next nonce); then the block number (u64, little-endian).

use sha2::{Digest as _, Sha256};
use ssz::Encode;
use types::Root;

use crate::state::State;

/// The hash state after all rows, before the block number. Cached until a row changes.
#[derive(Clone, Default)]
pub(crate) struct RowsDigest(Sha256);

impl RowsDigest {
    pub(crate) fn of(state: &State) -> Self {
        let mut digest = Self::default();
        digest.add_table(state.operators.values().map(AsRef::as_ref));
        digest.add_table(state.validators.values().map(AsRef::as_ref));
        digest.add_table(state.owners.values());
        digest
    }

    fn add_table<'a, R: Encode + 'a>(&mut self, rows: impl ExactSizeIterator<Item = &'a R>) {
        self.begin_table(rows.len());
        rows.for_each(|row| self.add_row(&row.as_ssz_bytes()));
    }

    pub(crate) fn begin_table(&mut self, rows: usize) {
        self.0.update(u64::try_from(rows).unwrap_or(u64::MAX).to_le_bytes());
    }

    pub(crate) fn add_row(&mut self, ssz: &[u8]) {
        self.0.update(ssz);
    }

    pub(crate) fn at(&self, block: u64) -> Root {
        let mut hasher = self.0.clone();
        hasher.update(block.to_le_bytes());
        Root::from(<[u8; 32]>::from(hasher.finalize()))
    }
}
