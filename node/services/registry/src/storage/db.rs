//! State, cursor and undo rows in the database (layout: `migrations/registry`).

use std::collections::BTreeMap;
use std::sync::Arc;

use execution::BlockRef;
use ssz::{Decode, Encode};
use ssz_derive::{Decode, Encode};
use store::{Batch, Generation, RegistryDb, RegistryTable, StoreError};
use types::{Address, OperatorId, PublicKeyBytes, Root};

use crate::error::RegistryError;
use crate::state::apply::Malformed;
use crate::state::rows::{OperatorRow, OwnerRow, ShareRow, ValidatorRow};
use crate::state::{Change, Changed, State};

/// The data needed to undo one block.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct UndoBlock {
    pub hash: Root,
    /// In the order in which the changes were made.
    pub rows: Vec<UndoRow>,
}

/// A row as it was before a change.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct UndoRow {
    table: u8,
    key: Vec<u8>,
    was_present: bool,
    value: Vec<u8>,
}

impl UndoRow {
    /// Its key and earlier value, if it is a row of `table`.
    pub(crate) fn in_table(&self, table: RegistryTable) -> Option<(&[u8], Option<&[u8]>)> {
        let own = match self.table {
            OPERATORS => RegistryTable::Operators,
            VALIDATORS => RegistryTable::Validators,
            SHARES => RegistryTable::Shares,
            OWNERS => RegistryTable::Owners,
            _ => return None,
        };
        (own == table).then(|| (self.key.as_slice(), self.was_present.then_some(self.value.as_slice())))
    }
}

const OPERATORS: u8 = 1;
const VALIDATORS: u8 = 2;
const SHARES: u8 = 3;
const OWNERS: u8 = 4;

/// Most changes per sled batch, which needs about 100 MB for them. A block range has fewer, a checkpoint
/// more.
const LARGEST_BATCH: usize = 16_384;
/// Changes in each part of a larger commit.
const PART: usize = 1_024;

/// Table, key, and the value before and after.
struct Row {
    table: RegistryTable,
    number: u8,
    key: Vec<u8>,
    before: Option<Vec<u8>>,
    after: Option<Vec<u8>>,
}

fn row_of(change: &Change) -> Row {
    fn row<K, V>(
        table: RegistryTable,
        number: u8,
        key: Vec<u8>,
        changed: &Changed<K, V>,
        bytes: impl Fn(&V) -> Vec<u8>,
    ) -> Row {
        Row {
            table,
            number,
            key,
            before: changed.before.as_ref().map(&bytes),
            after: changed.after.as_ref().map(&bytes),
        }
    }
    match change {
        Change::Operator(changed) => {
            let key = changed.key.get().to_be_bytes().to_vec();
            row(RegistryTable::Operators, OPERATORS, key, changed, |row| row.as_ssz_bytes())
        }
        Change::Validator(changed) => {
            let key = changed.key.0.to_vec();
            row(RegistryTable::Validators, VALIDATORS, key, changed, |row| row.as_ssz_bytes())
        }
        Change::Share(changed) => {
            let key = changed.key.0.to_vec();
            row(RegistryTable::Shares, SHARES, key, changed, |row| row.as_ssz_bytes())
        }
        Change::Owner(changed) => {
            let key = changed.key.as_slice().to_vec();
            row(RegistryTable::Owners, OWNERS, key, changed, OwnerRow::as_ssz_bytes)
        }
    }
}

/// Writes the new value of a changed row.
pub(crate) fn put_change(batch: &mut Batch<RegistryTable>, change: &Change) {
    let row = row_of(change);
    match row.after {
        Some(value) => batch.put(row.table, row.key, value),
        None => batch.remove(row.table, row.key),
    }
}

/// Atomically commits state changes and a batch of other rows. `validators` indicates the size of the file.
pub(crate) fn commit(
    db: &RegistryDb,
    changes: &[Change],
    rest: Batch<RegistryTable>,
    validators: usize,
) -> Result<Generation, StoreError> {
    let with = |mut batch, changes: &[Change]| {
        changes.iter().for_each(|change| put_change(&mut batch, change));
        batch
    };
    // A commit in parts rewrites the whole file, which pays only if much of it changes.
    if changes.len() <= LARGEST_BATCH.max(validators / 8) {
        return db.commit(with(rest, changes));
    }
    db.commit_in_parts(changes.chunks(PART).map(|part| with(Batch::new(), part)).chain([rest]))
}

/// The rows that undo these changes.
pub(crate) fn undo_rows(changes: &[Change]) -> Vec<UndoRow> {
    let undo = |change: &Change| {
        let row = row_of(change);
        let was_present = row.before.is_some();
        UndoRow { table: row.number, key: row.key, was_present, value: row.before.unwrap_or_default() }
    };
    changes.iter().map(undo).collect()
}

/// The change that brings a row back to what it was.
pub(crate) fn undo_change(state: &State, row: &UndoRow) -> Result<Change, RegistryError> {
    let value = row.was_present.then_some(row.value.as_slice());
    match row.table {
        OPERATORS => {
            let key = operator_id(&row.key)?;
            let before = state.operators.get(&key).cloned();
            Ok(Change::Operator(Changed { key, before, after: decode_shared(value, "undo")? }))
        }
        VALIDATORS => {
            let key = public_key(&row.key, "undo")?;
            let before = state.validators.get(&key).cloned();
            Ok(Change::Validator(Changed { key, before, after: decode_shared(value, "undo")? }))
        }
        SHARES => {
            let key = public_key(&row.key, "undo")?;
            let before = state.shares.get(&key).cloned();
            Ok(Change::Share(Changed { key, before, after: decode_shared(value, "undo")? }))
        }
        OWNERS => {
            let key = Address::try_from(row.key.as_slice()).map_err(|_| layout("undo"))?;
            let before = state.owners.get(&key).copied();
            let after = value.map(|value| decode(value, "undo")).transpose()?;
            Ok(Change::Owner(Changed { key, before, after }))
        }
        _ => Err(layout("undo")),
    }
}

fn decode_shared<R: Decode>(
    value: Option<&[u8]>,
    table: &'static str,
) -> Result<Option<Arc<R>>, RegistryError> {
    value.map(|value| decode(value, table).map(Arc::new)).transpose()
}

fn layout(table: &'static str) -> RegistryError {
    RegistryError::Layout { table }
}

fn decode<R: Decode>(bytes: &[u8], table: &'static str) -> Result<R, RegistryError> {
    R::from_ssz_bytes(bytes).map_err(|_| layout(table))
}

fn operator_id(key: &[u8]) -> Result<OperatorId, RegistryError> {
    let bytes: [u8; 8] = key.try_into().map_err(|_| layout("operators"))?;
    Ok(OperatorId(u64::from_be_bytes(bytes)))
}

fn public_key(key: &[u8], table: &'static str) -> Result<PublicKeyBytes, RegistryError> {
    PublicKeyBytes::try_from(key).map_err(|_| layout(table))
}

/// Reads the whole state.
pub(crate) fn load_state(db: &RegistryDb) -> Result<State, RegistryError> {
    let mut state = State::default();
    each(db, RegistryTable::Operators, |_, value| {
        let row: OperatorRow = decode(value, "operators")?;
        state.apply_change(&Change::Operator(Changed::added(row.id, Arc::new(row))));
        Ok(())
    })?;
    each(db, RegistryTable::Validators, |_, value| {
        let row: ValidatorRow = decode(value, "validators")?;
        state.apply_change(&Change::Validator(Changed::added(row.key, Arc::new(row))));
        Ok(())
    })?;
    each(db, RegistryTable::Shares, |key, value| {
        let row: ShareRow = decode(value, "shares")?;
        let key = public_key(key, "shares")?;
        state.apply_change(&Change::Share(Changed::added(key, Arc::new(row))));
        Ok(())
    })?;
    each(db, RegistryTable::Owners, |_, value| {
        let row: OwnerRow = decode(value, "owners")?;
        state.apply_change(&Change::Owner(Changed::added(row.owner, row)));
        Ok(())
    })?;
    Ok(state)
}

fn each(
    db: &RegistryDb,
    table: RegistryTable,
    visitor: impl FnMut(&[u8], &[u8]) -> Result<(), RegistryError>,
) -> Result<(), RegistryError> {
    db.visit(table, &[], visitor)
}

/// Key in the cursor table: the block up to which the history is proven complete. Older versions do not
/// update it, so the cursor gets ahead of it.
const PROVEN: &[u8] = b"proven";
/// Key in the cursor table that exists during the initial sync.
const FIRST_READING: &[u8] = b"first reading";

fn load_block(db: &RegistryDb, key: &[u8]) -> Result<Option<BlockRef>, RegistryError> {
    let Some(bytes) = db.get(RegistryTable::Cursor, key)? else { return Ok(None) };
    BlockRef::from_bytes(&bytes).map(Some).ok_or_else(|| layout("cursor"))
}

/// Reads the cursor.
pub(crate) fn load_cursor(db: &RegistryDb) -> Result<Option<BlockRef>, RegistryError> {
    load_block(db, &[])
}

/// Whether everything up to the cursor is proven complete.
pub(crate) fn load_proven(db: &RegistryDb) -> Result<bool, RegistryError> {
    Ok(load_block(db, PROVEN)? == load_cursor(db)?)
}

/// Whether the initial sync is in progress.
pub(crate) fn load_first_reading(db: &RegistryDb) -> Result<bool, RegistryError> {
    Ok(db.get(RegistryTable::Cursor, FIRST_READING)?.is_some())
}

/// Records whether the initial sync is in progress.
pub(crate) fn put_first_reading(batch: &mut Batch<RegistryTable>, is_first: bool) {
    if is_first {
        batch.put(RegistryTable::Cursor, FIRST_READING, []);
    } else {
        batch.remove(RegistryTable::Cursor, FIRST_READING);
    }
}

/// Writes the cursor, and whether everything up to it is proven complete.
pub(crate) fn put_cursor(batch: &mut Batch<RegistryTable>, block: BlockRef, is_proven: bool) {
    let value = block.to_bytes();
    if is_proven {
        batch.put(RegistryTable::Cursor, PROVEN, value.clone());
    }
    batch.put(RegistryTable::Cursor, [], value);
}

/// Numbers and hashes of the blocks that can be undone.
pub(crate) fn load_undo_index(db: &RegistryDb) -> Result<BTreeMap<u64, Root>, RegistryError> {
    let mut index = BTreeMap::new();
    each(db, RegistryTable::Undo, |key, value| {
        let number: [u8; 8] = key.try_into().map_err(|_| layout("undo"))?;
        index.insert(u64::from_be_bytes(number), decode::<UndoBlock>(value, "undo")?.hash);
        Ok(())
    })?;
    Ok(index)
}

/// Reads what is needed to undo a block.
pub(crate) fn load_undo(db: &RegistryDb, number: u64) -> Result<UndoBlock, RegistryError> {
    let bytes = db.get(RegistryTable::Undo, &number.to_be_bytes())?.ok_or_else(|| layout("undo"))?;
    decode(&bytes, "undo")
}

/// Writes what is needed to undo a block.
pub(crate) fn put_undo(batch: &mut Batch<RegistryTable>, number: u64, block: &UndoBlock) {
    batch.put(RegistryTable::Undo, number.to_be_bytes(), block.as_ssz_bytes());
}

/// Drops undo rows.
pub(crate) fn remove_undo(batch: &mut Batch<RegistryTable>, number: u64) {
    batch.remove(RegistryTable::Undo, number.to_be_bytes());
}

/// A log's position in the chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogPlace {
    /// The number of its block.
    pub block: u64,
    /// Its log index there.
    pub index: u64,
}

impl LogPlace {
    /// Reads what [`LogPlace::key`] wrote.
    #[must_use]
    pub fn from_key(key: &[u8]) -> Option<Self> {
        let (block, index) = key.split_first_chunk::<8>()?;
        Some(Self { block: u64::from_be_bytes(*block), index: u64::from_be_bytes(index.try_into().ok()?) })
    }

    /// A database key that sorts in chain order.
    #[must_use]
    pub fn key(self) -> Vec<u8> {
        [self.block.to_be_bytes(), self.index.to_be_bytes()].concat()
    }
}

/// Notes a skipped event.
pub(crate) fn put_skipped(batch: &mut Batch<RegistryTable>, place: LogPlace, reason: Malformed, topic: Root) {
    let value = [&[reason.code()], topic.as_slice()].concat();
    batch.put(RegistryTable::Skipped, place.key(), value);
}

/// Forgets a skipped event.
pub(crate) fn remove_skipped(batch: &mut Batch<RegistryTable>, place: LogPlace) {
    batch.remove(RegistryTable::Skipped, place.key());
}

/// Positions of the stored skipped events.
pub(crate) fn load_skipped(db: &RegistryDb) -> Result<Vec<LogPlace>, RegistryError> {
    let mut places = Vec::new();
    each(db, RegistryTable::Skipped, |key, _| {
        places.push(LogPlace::from_key(key).ok_or_else(|| layout("skipped"))?);
        Ok(())
    })?;
    Ok(places)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

    #[test]
    fn more_changes_than_a_batch_holds_are_one_commit_with_their_cursor() {
        let dir = tempfile::tempdir().unwrap();
        let db = RegistryDb::open(dir.path()).unwrap();
        let file = || dir.path().join("registry/db").metadata().unwrap().ino();
        let change = |number: usize| {
            let owner = Address::left_padding_from(&(number % 3).to_be_bytes());
            let row = OwnerRow { owner, fee_recipient: owner, next_nonce: number.try_into().unwrap() };
            Change::Owner(Changed::added(owner, row))
        };
        for (count, is_in_parts) in [(LARGEST_BATCH, false), (LARGEST_BATCH + 1, true)] {
            let (changes, mut rest) = ((0..count).map(change).collect::<Vec<_>>(), Batch::new());
            let end = BlockRef { number: count.try_into().unwrap(), hash: Root::ZERO };
            put_cursor(&mut rest, end, true);
            let (before, generation) = (file(), db.generation());
            assert_eq!(commit(&db, &changes, rest, 0).unwrap(), Generation(generation.0 + 1));
            assert_eq!(file() != before, is_in_parts);
            let mut expected = State::default();
            changes.iter().for_each(|change| expected.apply_change(change));
            assert_eq!(load_state(&db).unwrap().owners, expected.owners);
            assert_eq!(load_cursor(&db).unwrap(), Some(end));
        }
    }
}
