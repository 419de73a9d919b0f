//! The tail file: the changes since the base. Append-only, until rewritten for a later base.
//!
//! A frame is its length (u32), its CRC-32, a kind (u8), a block (u64) and a body. A range of blocks is
//! `BEGIN` with its first block, its facts, and `END` with its last block and that block's hash; it counts
//! only with its `END`. A range that begins at a block already read undoes everything from there on, so a
//! reorg is a range without facts. `HASH` gives the hash of a block for which checkpoints are offered.

use std::collections::{BTreeMap, HashSet};
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::os::unix::fs::FileExt;

use types::Root;

use super::OFFERED;
use super::fact::Fact;
use crate::error::CheckpointError;
use crate::file::{BUFFER, MAX_ROW};
use crate::rows::Subject;

const BEGIN: u8 = 32;
const END: u8 = 33;
const HASH: u8 = 34;

/// A block and its hash.
pub(super) type Block = (u64, Root);

struct Frame {
    kind: u8,
    block: u64,
    body: Vec<u8>,
}

fn write_frame(to: &mut Vec<u8>, kind: u8, block: u64, body: &[u8]) {
    let content = [&[kind], block.to_le_bytes().as_slice(), body].concat();
    to.extend(u32::try_from(content.len()).unwrap_or(u32::MAX).to_le_bytes());
    to.extend(crc32fast::hash(&content).to_le_bytes());
    to.extend(content);
}

/// Reads a frame and its length; `None` if torn or at the end.
fn read_frame(from: &mut impl Read) -> io::Result<Option<(Frame, u64)>> {
    let mut fill = |bytes: &mut [u8]| match from.read_exact(bytes) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(false),
        other => other.map(|()| true),
    };
    let (mut length, mut sum) = ([0; 4], [0; 4]);
    if !fill(&mut length)? || !fill(&mut sum)? || u32::from_le_bytes(length) > MAX_ROW {
        return Ok(None);
    }
    let mut content = vec![0; u32::from_le_bytes(length) as usize];
    if !fill(&mut content)? || crc32fast::hash(&content).to_le_bytes() != sum {
        return Ok(None);
    }
    let Some(([kind, block @ ..], body)) = content.split_first_chunk::<9>() else { return Ok(None) };
    let frame = Frame { kind: *kind, block: u64::from_le_bytes(*block), body: body.to_vec() };
    Ok(Some((frame, (content.len() as u64).saturating_add(8))))
}

/// Encodes a block range.
pub(super) fn encode_range(first: u64, facts: &[(u64, Fact)], (last, hash): Block) -> Vec<u8> {
    // Bulk registrations repeat owner and cluster rows: keep the last.
    let mut told = HashSet::new();
    let matters =
        |(block, fact): &&(u64, Fact)| !fact.replaces_all() || told.insert((*block, fact.subject()));
    let kept: Vec<_> = facts.iter().rev().filter(matters).collect();
    let mut bytes = Vec::new();
    write_frame(&mut bytes, BEGIN, first, &[]);
    for (block, fact) in kept.into_iter().rev() {
        let (kind, body) = fact.encode();
        write_frame(&mut bytes, kind, *block, &body);
    }
    write_frame(&mut bytes, END, last, hash.as_slice());
    bytes
}

/// Encodes a block's `HASH` frame.
pub(super) fn encode_hash((block, hash): Block) -> Vec<u8> {
    let mut bytes = Vec::new();
    write_frame(&mut bytes, HASH, block, hash.as_slice());
    bytes
}

/// Extent of base and tail.
#[derive(Clone, Debug)]
pub(super) struct Extent {
    /// The first block that the tail covers.
    pub first: u64,
    pub base: Option<Block>,
    /// The last block that was read.
    pub end: Option<Block>,
    /// Hashes of the newest offered blocks.
    pub hashes: BTreeMap<u64, Root>,
    /// Valid bytes of the tail.
    pub length: u64,
}

impl Extent {
    /// For an empty tail after a base or at the contract's first block.
    pub(super) fn new(base: Option<Block>, deploy_block: u64) -> Self {
        let first = base.map_or(deploy_block, |(block, _)| block.saturating_add(1));
        Self { first, base, end: base, hashes: BTreeMap::new(), length: 0 }
    }

    /// The block after the last one that was read.
    pub(super) fn next(&self) -> u64 {
        self.end.map_or(self.first, |(block, _)| block.saturating_add(1))
    }

    pub(super) fn note_range(&mut self, first: u64, end: Block) {
        self.hashes.split_off(&first);
        self.end = if end.0 < self.first { self.base } else { Some(end) };
    }

    pub(super) fn note_hash(&mut self, (block, hash): Block) {
        self.hashes.insert(block, hash);
        while self.hashes.len() > OFFERED {
            self.hashes.pop_first();
        }
    }
}

/// Location of a fact in the tail.
pub(super) struct FactLocation {
    pub subject: Subject,
    pub block: u64,
    offset: u64,
    pub length: u64,
}

impl FactLocation {
    pub(super) fn bytes(&self, tail: &File) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; usize::try_from(self.length).map_err(io::Error::other)?];
        tail.read_exact_at(&mut bytes, self.offset)?;
        Ok(bytes)
    }

    pub(super) fn fact(&self, tail: &File) -> Result<Fact, CheckpointError> {
        let (frame, _) = read_frame(&mut self.bytes(tail)?.as_slice())?.ok_or(CheckpointError::NotKept)?;
        Fact::decode(frame.kind, &frame.body)
    }
}

/// Reads a newly opened tail up to its first torn frame. `extent` is that of the base. Returns the facts of
/// the current branch, in order.
pub(super) fn scan(tail: &File, mut extent: Extent) -> Result<(Extent, Vec<FactLocation>), CheckpointError> {
    let mut from = BufReader::with_capacity(BUFFER, tail);
    let (mut places, mut open, mut first, mut offset) = (Vec::<FactLocation>::new(), Vec::new(), 0, 0_u64);
    while let Some((Frame { kind, block, body }, length)) = read_frame(&mut from)? {
        let next = offset.saturating_add(length);
        let named = || Root::try_from(body.as_slice()).map(|hash| (block, hash));
        match kind {
            BEGIN if block > extent.next() => return Err(CheckpointError::NotKept),
            BEGIN => (first, open) = (block, Vec::new()),
            END => {
                places.truncate(places.partition_point(|place| place.block < first));
                places.append(&mut open);
                extent.note_range(first, named().map_err(|_| CheckpointError::NotKept)?);
                extent.length = next;
            }
            HASH => {
                extent.note_hash(named().map_err(|_| CheckpointError::NotKept)?);
                extent.length = next;
            }
            // After a crash the tail may overlap a newer base.
            _ if block < extent.first => {}
            _ => open.push(FactLocation {
                subject: Fact::decode(kind, &body)?.subject(),
                block,
                offset,
                length,
            }),
        }
        offset = next;
    }
    Ok((extent, places))
}

/// Writes a tail with only the facts after the base.
pub(super) fn rewrite(
    tail: &File,
    (extent, places): &(Extent, Vec<FactLocation>),
    to: &mut impl io::Write,
) -> io::Result<()> {
    let Some((last, last_hash)) = extent.end else { return Ok(()) };
    let mut bytes = Vec::new();
    write_frame(&mut bytes, BEGIN, extent.first, &[]);
    to.write_all(&std::mem::take(&mut bytes))?;
    places.iter().try_for_each(|place| to.write_all(&place.bytes(tail)?))?;
    write_frame(&mut bytes, END, last, last_hash.as_slice());
    bytes.extend(extent.hashes.iter().flat_map(|(block, named)| encode_hash((*block, *named))));
    to.write_all(&bytes)?;
    to.flush()
}
