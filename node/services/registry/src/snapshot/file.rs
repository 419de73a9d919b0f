//! The file of a snapshot. Integers are little-endian; rows are those of the database (SSZ), in the order of
//! their keys, each behind its length.
//!
//! | Part | Bytes |
//! |---|---|
//! | `capstan registry 1\n` | 19 |
//! | length and text of the network's name | 4 + n |
//! | chain id, contract, block number, block hash, digest | 8 + 20 + 8 + 32 + 32 |
//! | operators, validators, owners: number of rows, rows | 8 + rows, each |
//! | SHA-256 of everything before | 32 |
//!
//! The file is untrusted: every length is checked against its limit, rows are read one by one, and they must
//! be consistent with each other and the digest.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::sync::Arc;

use sha2::{Digest as _, Sha256};
use ssz::{Decode, Encode};
use types::{Address, COMMITTEE_SIZES, Root};

use super::{RegistryName, Result, Snapshot, SnapshotError};
use crate::state::rows::{OperatorRow, OwnerRow, ValidatorRow};
use crate::state::{Change, Changed, State};

const MAGIC: &[u8; 19] = b"capstan registry 1\n";
/// File size limit: over a million validators.
const MAX_BYTES: u64 = 512 * 1024 * 1024;
const MAX_NAME: u32 = 64;
/// An operator's key can be any text, but no transaction today holds more bytes.
const MAX_OPERATOR: u32 = 4 * 1024 * 1024;
/// Thirteen operators make 801 bytes.
const MAX_VALIDATOR: u32 = 1024;
const MAX_OWNER: u32 = 42;

impl Snapshot {
    /// Writes the file.
    ///
    /// # Errors
    /// Writing fails, or the block's hash is not known.
    pub fn write(&self, to: &mut dyn Write) -> Result<()> {
        let hash = self.block_hash.ok_or(SnapshotError::File("the hash of its block is not known"))?;
        let mut to = Hashed { inner: to, hasher: Sha256::new() };
        to.write_all(MAGIC)?;
        put(&mut to, self.of.network.as_bytes())?;
        to.write_all(&self.of.chain_id.to_le_bytes())?;
        to.write_all(self.of.contract.as_slice())?;
        to.write_all(&self.block.to_le_bytes())?;
        to.write_all(hash.as_slice())?;
        to.write_all(self.digest().as_slice())?;
        put_table(&mut to, self.state.operators.values().map(AsRef::as_ref))?;
        put_table(&mut to, self.state.validators.values().map(AsRef::as_ref))?;
        put_table(&mut to, self.state.owners.values())?;
        let sum = to.hasher.finalize();
        Ok(to.inner.write_all(&sum)?)
    }

    /// Reads an untrusted snapshot.
    ///
    /// # Errors
    /// It is malformed, damaged or inconsistent.
    pub fn read(from: &mut dyn Read) -> Result<Self> {
        let mut from = Source(Hashed { inner: from.take(MAX_BYTES), hasher: Sha256::new() });
        if from.array::<19>()? != *MAGIC {
            return Err(SnapshotError::File("wrong file header"));
        }
        let network = String::from_utf8(from.bytes(MAX_NAME)?)
            .map_err(|_| SnapshotError::File("the network name is not valid text"))?;
        let chain_id = from.number()?;
        let contract = Address::from(from.array::<20>()?);
        let block = from.number()?;
        let hash = Root::from(from.array::<32>()?);
        let named = Root::from(from.array::<32>()?);
        let state = from.state()?;
        let sum: [u8; 32] = from.0.hasher.clone().finalize().into();
        if from.array::<32>()? != sum {
            return Err(SnapshotError::File("its checksum is wrong"));
        }
        if from.0.read(&mut [0])? > 0 {
            return Err(SnapshotError::File("trailing data"));
        }
        let snapshot = Self::new(RegistryName { network, chain_id, contract }, block, Some(hash), state);
        let found = snapshot.digest();
        if found != named {
            return Err(SnapshotError::Digest { found, named });
        }
        Ok(snapshot)
    }
}

fn put(to: &mut dyn Write, bytes: &[u8]) -> Result<()> {
    let length = u32::try_from(bytes.len()).map_err(|_| SnapshotError::File("a row is too long"))?;
    to.write_all(&length.to_le_bytes())?;
    Ok(to.write_all(bytes)?)
}

fn put_table<'a, R: Encode + 'a>(
    to: &mut dyn Write,
    rows: impl ExactSizeIterator<Item = &'a R>,
) -> Result<()> {
    to.write_all(&u64::try_from(rows.len()).unwrap_or(u64::MAX).to_le_bytes())?;
    for row in rows {
        put(to, &row.as_ssz_bytes())?;
    }
    Ok(())
}

/// Hashes the bytes passing.
struct Hashed<I> {
    inner: I,
    hasher: Sha256,
}

impl<W: Write> Write for Hashed<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.inner.write(bytes)?;
        self.hasher.update(bytes.get(..written).unwrap_or_default());
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

impl<R: Read> Read for Hashed<R> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(bytes)?;
        self.hasher.update(bytes.get(..read).unwrap_or_default());
        Ok(read)
    }
}

struct Source<R>(Hashed<R>);

impl<R: Read> Source<R> {
    fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        let mut bytes = [0; N];
        self.0.read_exact(&mut bytes).map_err(truncation_error)?;
        Ok(bytes)
    }

    fn number(&mut self) -> Result<u64> {
        Ok(u64::from_le_bytes(self.array()?))
    }

    fn bytes(&mut self, most: u32) -> Result<Vec<u8>> {
        let length = u32::from_le_bytes(self.array()?);
        if length > most {
            return Err(SnapshotError::File("a row exceeds the maximum length"));
        }
        // Do not preallocate: the stated length is untrusted.
        let mut bytes = Vec::new();
        let read = (&mut self.0).take(u64::from(length)).read_to_end(&mut bytes)?;
        if u32::try_from(read) != Ok(length) {
            return Err(SnapshotError::File("the file is truncated"));
        }
        Ok(bytes)
    }

    /// The rows of a table, which must come in the order of their keys.
    fn table<R2: Decode, K: Ord>(
        &mut self,
        most: u32,
        key: impl Fn(&R2) -> K,
        mut each: impl FnMut(R2) -> Result<()>,
    ) -> Result<()> {
        let mut last = None;
        for _ in 0..self.number()? {
            let row =
                R2::from_ssz_bytes(&self.bytes(most)?).map_err(|_| SnapshotError::File("malformed row"))?;
            let next = Some(key(&row));
            if last >= next {
                return Err(SnapshotError::File("its rows are not in order"));
            }
            last = next;
            each(row)?;
        }
        Ok(())
    }

    fn state(&mut self) -> Result<State> {
        let mut state = State::default();
        self.table(
            MAX_OPERATOR,
            |row: &OperatorRow| row.id,
            |row| {
                if state.operator_with(&row.public_text).is_some() {
                    return Err(SnapshotError::File("two operators have the same key"));
                }
                state.apply_change(&Change::Operator(Changed::added(row.id, Arc::new(row))));
                Ok(())
            },
        )?;
        self.table(
            MAX_VALIDATOR,
            |row: &ValidatorRow| row.key,
            |row| {
                let operators: BTreeSet<_> = row.operators().into_iter().collect();
                if !COMMITTEE_SIZES.contains(&row.committee.len()) || operators.len() != row.committee.len() {
                    return Err(SnapshotError::File("a validator has an invalid committee"));
                }
                state.apply_change(&Change::Validator(Changed::added(row.key, Arc::new(row))));
                Ok(())
            },
        )?;
        self.table(
            MAX_OWNER,
            |row: &OwnerRow| row.owner,
            |row| {
                state.apply_change(&Change::Owner(Changed::added(row.owner, row)));
                Ok(())
            },
        )?;
        Ok(state)
    }
}

fn truncation_error(error: io::Error) -> SnapshotError {
    if error.kind() == io::ErrorKind::UnexpectedEof {
        return SnapshotError::File("the file is truncated");
    }
    error.into()
}
