//! Streams a checkpoint's head and rows.

use std::io::{self, BufReader, BufWriter, Read, Write};

use aws_lc_rs::digest::{Context, SHA256};
use ssz::Encode;
use ssz_derive::{Decode, Encode};
use types::receipts::ReceiptProof;
use types::rules::NetworkRules;
use types::{Address, Root};

use crate::error::CheckpointError;
use crate::proofs::{ProofReader, write_proof};
use crate::rows::{self, Row, Subject};

/// Size limit of a checkpoint, in bytes. 130,000 validators take about a tenth of it.
pub const MAX_BYTES: u64 = 2 << 30;
/// Size limit of a row, in bytes. An operator's key can be any text, but no block has the gas for this much.
pub(crate) const MAX_ROW: u32 = 16 << 20;
pub(crate) const BUFFER: usize = 256 << 10;
/// Includes version.
const MAGIC: &[u8; 16] = b"capstan-ckpt\x01\0\0\0";
/// Magic of a file with proofs after its rows. Older versions then ask for an upgrade, instead of calling the
/// file corrupt.
const MAGIC_WITH_PROOFS: &[u8; 16] = b"capstan-ckpt\x02\0\0\0";
/// Bytes of the head that the digest covers.
const DIGESTED_LEN: usize = Head::LEN - 8 - 32;

/// The header of a checkpoint. Checkpoints with the same head have the same rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Encode, Decode)]
pub struct Head {
    /// The chain.
    pub chain_id: u64,
    /// The contract.
    pub contract: Address,
    /// The last block the checkpoint covers.
    pub block: u64,
    /// The hash of that block.
    pub block_hash: Root,
    /// Bytes of the file without its proofs.
    pub length: u64,
    /// Covers chain, contract, block, rows.
    pub digest: Root,
}

impl Head {
    /// Encoded size, bytes.
    pub const LEN: usize = MAGIC.len() + 8 + 20 + 8 + 32 + 8 + 32;

    /// Reads the first [`Head::LEN`] bytes. The rows are not verified.
    ///
    /// # Errors
    /// They are no checkpoint head, or give a length over [`MAX_BYTES`].
    pub fn read(from: impl Read) -> Result<Self, CheckpointError> {
        Ok(Self::read_with_version(from)?.0)
    }

    /// Reads the head and whether proofs follow.
    ///
    /// # Errors
    /// As [`Head::read`].
    pub fn read_with_version(mut from: impl Read) -> Result<(Self, bool), CheckpointError> {
        let mut bytes = [0; Self::LEN];
        let (magic, fields) = bytes.split_at_mut(MAGIC.len());
        from.read_exact(magic)?;
        let has_proofs = magic == MAGIC_WITH_PROOFS;
        if magic != MAGIC && !has_proofs {
            return Err(CheckpointError::Unknown);
        }
        from.read_exact(fields)?;
        let head: Self = rows::decode(fields)?;
        let is_possible = (Self::LEN as u64..=MAX_BYTES).contains(&head.length);
        is_possible.then_some((head, has_proofs)).ok_or(CheckpointError::Damaged("length out of bounds"))
    }

    /// Encodes it.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        [MAGIC.as_slice(), &self.as_ssz_bytes()].concat()
    }

    /// Encodes the head of a file with proofs.
    #[must_use]
    pub fn to_bytes_with_proofs(&self) -> Vec<u8> {
        [MAGIC_WITH_PROOFS.as_slice(), &self.as_ssz_bytes()].concat()
    }

    /// Compares chain and contract with a network's.
    ///
    /// # Errors
    /// [`CheckpointError::OtherNetwork`]
    pub fn check_network(&self, rules: &NetworkRules) -> Result<(), CheckpointError> {
        let Self { chain_id, contract, .. } = *self;
        let is_same = (chain_id, contract) == (rules.chain_id, rules.contract);
        is_same.then_some(()).ok_or(CheckpointError::OtherNetwork { chain_id, contract })
    }
}

/// Length and digest of the rows so far.
pub(crate) struct RowHasher {
    head: Head,
    /// Not `sha2`, which is much slower on a processor without SHA extensions.
    hasher: Context,
}

impl RowHasher {
    pub(crate) fn new(head: Head) -> Self {
        let mut hasher = Context::new(&SHA256);
        hasher.update(&head.to_bytes()[..DIGESTED_LEN]);
        Self { head: Head { length: Head::LEN as u64, ..head }, hasher }
    }

    fn add(&mut self, bytes: &[u8]) {
        self.hasher.update(bytes);
        self.head.length = self.head.length.saturating_add(bytes.len() as u64);
    }

    /// Hashes and writes a row.
    pub(crate) fn put(&mut self, row: &Row, to: &mut impl Write) -> io::Result<()> {
        let (kind, body) = row.encode();
        let length = u32::try_from(body.len()).map_err(io::Error::other)?.to_le_bytes();
        [&[kind], length.as_slice(), &body].into_iter().try_for_each(|part| {
            self.add(part);
            to.write_all(part)
        })
    }

    pub(crate) fn head(&self) -> Head {
        Head { digest: Root::from_slice(self.hasher.clone().finish().as_ref()), ..self.head }
    }
}

/// Streams the rows of a checkpoint. They are verified against the head's digest only once iteration has
/// ended without an error.
pub struct Reader<R> {
    from: BufReader<R>,
    head: Head,
    sum: RowHasher,
    last: Option<(Subject, u64, u32)>,
    has_ended: bool,
    has_proofs: bool,
}

impl<R: Read> Reader<R> {
    /// Reads the head.
    ///
    /// # Errors
    /// As [`Head::read`].
    pub fn new(from: R) -> Result<Self, CheckpointError> {
        let mut from = BufReader::with_capacity(BUFFER, from);
        let (head, has_proofs) = Head::read_with_version(&mut from)?;
        Ok(Self { from, head, sum: RowHasher::new(head), last: None, has_ended: false, has_proofs })
    }

    /// The file's head, as claimed.
    pub const fn head(&self) -> Head {
        self.head
    }

    /// Reads the proofs. Call this after the last row.
    pub fn proofs(self) -> ProofReader<BufReader<R>> {
        ProofReader::new(self.from)
    }

    fn row(&mut self) -> Result<Option<Row>, CheckpointError> {
        let left = self.head.length.saturating_sub(self.sum.head.length);
        if left == 0 {
            if self.sum.head() != self.head {
                return Err(CheckpointError::Damaged("digest mismatch"));
            }
            let is_last = self.has_proofs || self.from.read(&mut [0])? == 0;
            return is_last.then_some(None).ok_or(CheckpointError::Damaged("trailing data"));
        }
        let mut start = [0; 5];
        self.from.read_exact(&mut start)?;
        let [kind, length @ ..] = start;
        let length = u32::from_le_bytes(length);
        if length > MAX_ROW || u64::from(length).saturating_add(5) > left {
            return Err(CheckpointError::Damaged("row too long"));
        }
        let mut body = vec![0; length as usize];
        self.from.read_exact(&mut body)?;
        self.sum.add(&start);
        self.sum.add(&body);
        let row = Row::decode(kind, &body)?;
        let before = self.last.replace(row.sort_key());
        if before >= self.last {
            return Err(CheckpointError::Damaged("rows out of order"));
        }
        Ok(Some(row))
    }
}

impl<R: Read> Iterator for Reader<R> {
    type Item = Result<Row, CheckpointError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.has_ended {
            return None;
        }
        let row = self.row().transpose();
        self.has_ended = !matches!(row, Some(Ok(_)));
        row
    }
}

/// Reads a whole checkpoint, verifies its rows against its head, and returns the head.
///
/// # Errors
/// The first defect found in the checkpoint.
pub fn verify(from: impl Read) -> Result<Head, CheckpointError> {
    let mut reader = Reader::new(from)?;
    reader.try_for_each(|row| row.map(drop))?;
    Ok(reader.head)
}

/// Sorts `rows` and writes them as a checkpoint, filling in the length and digest of `head`.
///
/// # Errors
/// Writing fails.
pub fn write(head: Head, rows: &[Row], to: &mut dyn Write) -> Result<Head, CheckpointError> {
    let mut rows: Vec<&Row> = rows.iter().collect();
    rows.sort_by_cached_key(|row| row.sort_key());
    let (mut sum, mut body) = (RowHasher::new(head), Vec::new());
    rows.into_iter().try_for_each(|row| sum.put(row, &mut body))?;
    let mut to = BufWriter::new(to);
    to.write_all(&sum.head().to_bytes())?;
    to.write_all(&body)?;
    to.flush()?;
    Ok(sum.head())
}

/// Writes a checkpoint with proofs.
///
/// # Errors
/// Writing fails.
pub fn write_with_proofs(
    head: Head,
    rows: &[Row],
    proofs: &[ReceiptProof],
    to: &mut dyn Write,
) -> Result<Head, CheckpointError> {
    let mut bytes = Vec::new();
    let head = write(head, rows, &mut bytes)?;
    bytes.splice(..Head::LEN, head.to_bytes_with_proofs());
    proofs.iter().try_for_each(|proof| write_proof(proof, &mut bytes))?;
    to.write_all(&bytes)?;
    Ok(head)
}
