//! The file of facts after the base. It only grows, until it is written anew for a later base.
//!
//! A frame is its length (u32), its CRC-32, a kind (u8), a block (u64) and a body. A range of blocks is `BEGIN` with its first block, its facts,
//! and `END` with its last block and that one's hash; it counts only with its `END`. A range that begins at a block which was read before takes
//! back all from there on, so a reorganisation is a range without facts. `HASH` names the hash of a block for which checkpoints are offered.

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

fn put(to: &mut Vec<u8>, kind: u8, block: u64, body: &[u8]) {
    let content = [&[kind], block.to_le_bytes().as_slice(), body].concat();
    to.extend(u32::try_from(content.len()).unwrap_or(u32::MAX).to_le_bytes());
    to.extend(crc32fast::hash(&content).to_le_bytes());
    to.extend(content);
}

/// The next frame and its length; `None` where there is no whole one.
fn take(from: &mut impl Read) -> io::Result<Option<(Frame, u64)>> {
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

/// The frames of a range.
pub(super) fn range(first: u64, facts: &[(u64, Fact)], (last, hash): Block) -> Vec<u8> {
    // Every registration of a bulk call tells of the same owner and cluster.
    let mut told = HashSet::new();
    let matters =
        |(block, fact): &&(u64, Fact)| !fact.replaces_all() || told.insert((*block, fact.subject()));
    let kept: Vec<_> = facts.iter().rev().filter(matters).collect();
    let mut bytes = Vec::new();
    put(&mut bytes, BEGIN, first, &[]);
    for (block, fact) in kept.into_iter().rev() {
        let (kind, body) = fact.encode();
        put(&mut bytes, kind, *block, &body);
    }
    put(&mut bytes, END, last, hash.as_slice());
    bytes
}

/// The frame that names a block's hash.
pub(super) fn hash((block, hash): Block) -> Vec<u8> {
    let mut bytes = Vec::new();
    put(&mut bytes, HASH, block, hash.as_slice());
    bytes
}

/// How far base and tail reach.
#[derive(Clone, Debug)]
pub(super) struct Reach {
    /// The first block that the tail tells of.
    pub first: u64,
    pub base: Option<Block>,
    /// The last block that was read.
    pub end: Option<Block>,
    /// Those of the newest blocks that are offered.
    pub hashes: BTreeMap<u64, Root>,
    /// Bytes of the tail that count.
    pub length: u64,
}

impl Reach {
    /// Of an empty tail, after a base or from the contract's first block.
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

/// Where a fact stands in the tail.
pub(super) struct Place {
    pub subject: Subject,
    pub block: u64,
    offset: u64,
    pub length: u64,
}

impl Place {
    /// Its frame.
    pub(super) fn bytes(&self, tail: &File) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; usize::try_from(self.length).map_err(io::Error::other)?];
        tail.read_exact_at(&mut bytes, self.offset)?;
        Ok(bytes)
    }

    pub(super) fn fact(&self, tail: &File) -> Result<Fact, CheckpointError> {
        let (frame, _) = take(&mut self.bytes(tail)?.as_slice())?.ok_or(CheckpointError::NotKept)?;
        Fact::decode(frame.kind, &frame.body)
    }
}

/// Reads a tail that was just opened, up to its first torn frame. `reach` is that of the base. Returns the facts of the present branch, in order.
pub(super) fn scan(tail: &File, mut reach: Reach) -> Result<(Reach, Vec<Place>), CheckpointError> {
    let mut from = BufReader::with_capacity(BUFFER, tail);
    let (mut places, mut open, mut first, mut offset) = (Vec::<Place>::new(), Vec::new(), 0, 0_u64);
    while let Some((Frame { kind, block, body }, length)) = take(&mut from)? {
        let next = offset.saturating_add(length);
        let named = || Root::try_from(body.as_slice()).map(|hash| (block, hash));
        match kind {
            BEGIN if block > reach.next() => return Err(CheckpointError::NotKept),
            BEGIN => (first, open) = (block, Vec::new()),
            END => {
                places.truncate(places.partition_point(|place| place.block < first));
                places.append(&mut open);
                reach.note_range(first, named().map_err(|_| CheckpointError::NotKept)?);
                reach.length = next;
            }
            HASH => {
                reach.note_hash(named().map_err(|_| CheckpointError::NotKept)?);
                reach.length = next;
            }
            // After a crash the tail may still have what a new base has.
            _ if block < reach.first => {}
            _ => open.push(Place { subject: Fact::decode(kind, &body)?.subject(), block, offset, length }),
        }
        offset = next;
    }
    Ok((reach, places))
}

/// Writes a tail that has only what comes after a base.
pub(super) fn rewrite(
    tail: &File,
    (reach, places): &(Reach, Vec<Place>),
    to: &mut impl io::Write,
) -> io::Result<()> {
    let Some((last, last_hash)) = reach.end else { return Ok(()) };
    let mut bytes = Vec::new();
    put(&mut bytes, BEGIN, reach.first, &[]);
    to.write_all(&std::mem::take(&mut bytes))?;
    places.iter().try_for_each(|place| to.write_all(&place.bytes(tail)?))?;
    put(&mut bytes, END, last, last_hash.as_slice());
    bytes.extend(reach.hashes.iter().flat_map(|(block, named)| hash((*block, *named))));
    to.write_all(&bytes)?;
    to.flush()
}
