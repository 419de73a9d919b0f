//! A registry's digest and sizes, from a walk over its rows that holds none of them.

use std::collections::BTreeMap;
use std::path::Path;

use store::{RegistryDb, RegistryTable};
use types::Root;

use super::{Place, RegistryName, Result, Snapshot, copy};
use crate::error::RegistryError;
use crate::state::digest::RowsDigest;
use crate::storage::db::UndoRow;

/// What a [`Snapshot`] says of itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// Network, contract.
    pub of: RegistryName,
    /// The last block included.
    pub block: u64,
    /// As [`Snapshot::block_hash`].
    pub block_hash: Option<Root>,
    /// As [`Snapshot::digest`].
    pub digest: Root,
    /// As [`Snapshot::operators`].
    pub operators: usize,
    /// As [`Snapshot::validators`].
    pub validators: usize,
    /// As [`Snapshot::owners`].
    pub owners: usize,
}

impl Snapshot {
    /// Its digest and sizes.
    #[must_use]
    pub fn summary(&self) -> Summary {
        Summary {
            of: self.of.clone(),
            block: self.block,
            block_hash: self.block_hash,
            digest: self.digest(),
            operators: self.operators(),
            validators: self.validators(),
            owners: self.owners(),
        }
    }
}

impl Summary {
    /// The summary of [`Snapshot::of_data_folder`].
    ///
    /// # Errors
    /// As there.
    pub fn of_data_folder(dir: &Path, block: Option<u64>) -> Result<Self> {
        copy::with(dir, |db| Self::of_database(db, block))
    }

    fn of_database(db: &RegistryDb, block: Option<u64>) -> Result<Self> {
        let Place { of, block, block_hash, undo } = Place::find(db, block)?;
        let mut digest = RowsDigest::default();
        let operators = add_table(&mut digest, db, RegistryTable::Operators, &undo)?;
        let validators = add_table(&mut digest, db, RegistryTable::Validators, &undo)?;
        let owners = add_table(&mut digest, db, RegistryTable::Owners, &undo)?;
        Ok(Self { of, block, block_hash, digest: digest.at(block), operators, validators, owners })
    }
}

/// Adds a table as it is after `undo`, and returns the number of its rows.
fn add_table(
    digest: &mut RowsDigest,
    db: &RegistryDb,
    table: RegistryTable,
    undo: &[UndoRow],
) -> Result<usize, RegistryError> {
    let earlier: BTreeMap<_, _> = undo.iter().filter_map(|row| row.in_table(table)).collect();
    let mut count = 0_usize;
    visit(db, table, &earlier, |_| count = count.saturating_add(1))?;
    digest.begin_table(count);
    visit(db, table, &earlier, |row| digest.add_row(row))?;
    Ok(count)
}

/// Visits the values of a table in key order, with those of `earlier` in place of its own.
fn visit(
    db: &RegistryDb,
    table: RegistryTable,
    earlier: &BTreeMap<&[u8], Option<&[u8]>>,
    mut visitor: impl FnMut(&[u8]),
) -> Result<(), RegistryError> {
    let mut due = earlier.iter().filter_map(|(key, value)| Some((*key, (*value)?))).peekable();
    db.visit::<RegistryError>(table, &[], |key, value| {
        while let Some((_, value)) = due.next_if(|(earlier_key, _)| *earlier_key <= key) {
            visitor(value);
        }
        if !earlier.contains_key(key) {
            visitor(value);
        }
        Ok(())
    })?;
    due.for_each(|(_, value)| visitor(value));
    Ok(())
}
