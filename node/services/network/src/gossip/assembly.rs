//! Reassembles a stream's bytes into whole RPCs.
//!
//! **Bound**: [`READ_SIZE`] bytes per stream, and [`MAX_UNFINISHED`] for the longer RPCs of all streams
//! together. Beyond that, the RPC with the largest product of size and age is abandoned: its rest is skipped,
//! and its stream stays open. To evict an honest RPC, an attacker must keep sending the whole bound in about
//! the time that this RPC takes.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::{Mutex, MutexGuard};

use super::wire::{self, Malformed};

/// Bytes per read; then other connections get their turn.
pub(super) const READ_SIZE: usize = 32 * 1024;
/// Bytes of incomplete RPCs: six of the largest, or a 5 MB block per full mesh's peer.
const MAX_UNFINISHED: usize = 64 * 1024 * 1024;

/// The incomplete long RPCs, each with its start time.
#[derive(Default)]
struct Pool {
    rpcs: HashMap<u64, (Instant, Vec<u8>)>,
    bytes: usize,
    begun: u64,
    abandoned: u64,
}

impl Pool {
    fn begin(&mut self, now: Instant) -> u64 {
        self.begun += 1;
        self.rpcs.insert(self.begun, (now, Vec::new()));
        self.begun
    }

    /// Appends to an RPC, unless it was abandoned. Allocates for the bytes received, not for the declared
    /// length.
    fn append(&mut self, number: u64, more: &[u8], missing: usize, now: Instant) {
        let Some((_, rpc)) = self.rpcs.get_mut(&number) else { return };
        let before = rpc.capacity();
        if rpc.len() + more.len() > before {
            rpc.reserve_exact(more.len() + missing.min(rpc.len() / 4));
        }
        rpc.extend_from_slice(more);
        self.bytes += rpc.capacity() - before;
        while self.bytes > MAX_UNFINISHED
            && let Some(heaviest) = self.heaviest(now)
        {
            self.remove(heaviest);
            self.abandoned += 1;
        }
    }

    fn heaviest(&self, now: Instant) -> Option<u64> {
        let weight = |(since, rpc): &(Instant, Vec<u8>)| {
            (now.saturating_duration_since(*since).as_millis() + 1) * rpc.len() as u128
        };
        self.rpcs.iter().max_by_key(|(_, rpc)| weight(rpc)).map(|(number, _)| *number)
    }

    fn remove(&mut self, number: u64) -> Option<Vec<u8>> {
        let (_, rpc) = self.rpcs.remove(&number)?;
        self.bytes -= rpc.capacity();
        Some(rpc)
    }
}

/// All streams' incomplete long RPCs.
#[derive(Clone, Default)]
pub(super) struct UnfinishedRpcs(Arc<Mutex<Pool>>);

impl UnfinishedRpcs {
    fn lock(&self) -> MutexGuard<'_, Pool> {
        self.0.lock()
    }

    /// Takes the count of abandoned RPCs, resetting it.
    pub(super) fn take_abandoned(&self) -> u64 {
        std::mem::take(&mut self.lock().abandoned)
    }
}

/// One stream's receive buffer.
pub(super) struct Assembly {
    unfinished: UnfinishedRpcs,
    buffer: Box<[u8]>,
    filled: usize,
    /// Its long RPC in the pool: number, and bytes still missing.
    long: Option<(u64, usize)>,
}

impl Assembly {
    pub(super) fn new(unfinished: UnfinishedRpcs) -> Self {
        Self { unfinished, buffer: vec![0; READ_SIZE].into(), filled: 0, long: None }
    }

    /// Free buffer space: at least half of [`READ_SIZE`].
    pub(super) fn space(&mut self) -> &mut [u8] {
        &mut self.buffer[self.filled..]
    }

    /// Processes `count` bytes read into [`Self::space`]. `take` gets bytes that start with an RPC, and
    /// returns how many it left.
    pub(super) fn advance(
        &mut self,
        count: usize,
        now: Instant,
        mut take: impl FnMut(&[u8]) -> Result<usize, Malformed>,
    ) -> Result<(), Malformed> {
        let end = std::mem::take(&mut self.filled) + count;
        let mut bytes = &self.buffer[..end];
        if let Some((number, missing)) = self.long.take() {
            let (more, rest) = bytes.split_at(missing.min(end));
            let missing = missing - more.len();
            self.unfinished.lock().append(number, more, missing, now);
            if missing > 0 {
                self.long = Some((number, missing));
                return Ok(());
            }
            let whole = self.unfinished.lock().remove(number);
            whole.map(|rpc| take(&rpc)).transpose()?;
            bytes = rest;
        }
        let left = take(bytes)?;
        if left > READ_SIZE / 2 {
            let start = &self.buffer[end - left..end];
            let (mut pool, missing) = (self.unfinished.lock(), wire::missing(start));
            let number = pool.begin(now);
            pool.append(number, start, missing, now);
            self.long = Some((number, missing));
        } else {
            self.buffer.copy_within(end - left..end, 0);
            self.filled = left;
        }
        Ok(())
    }
}

impl Drop for Assembly {
    fn drop(&mut self) {
        if let Some((number, _)) = self.long {
            self.unfinished.lock().remove(number);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::gossip::params::MAX_PUBLISH_BYTES;
    use crate::gossip::wire::{Frame, Message};

    fn frame(size: usize) -> Frame {
        let data: Vec<u8> = (0..=250).cycle().take(size).collect();
        Message { data: &data, ..Message::default() }.frame().0
    }

    /// Feeds bytes in reads of at most `step`, and gives the bytes of the RPCs that became whole.
    fn feed(stream: &mut Assembly, mut bytes: &[u8], step: usize, now: Instant) -> Vec<u8> {
        let mut whole = Vec::new();
        while !bytes.is_empty() {
            let count = step.min(bytes.len()).min(stream.space().len());
            stream.space()[..count].copy_from_slice(&bytes[..count]);
            bytes = &bytes[count..];
            let take = |all: &[u8]| {
                let mut left = all;
                while let Some((_, rest)) = wire::split(left)? {
                    left = rest;
                }
                whole.extend_from_slice(&all[..all.len() - left.len()]);
                Ok(left.len())
            };
            stream.advance(count, now, take).unwrap();
        }
        whole
    }

    #[test]
    fn rpcs_of_any_size_come_whole_however_they_are_cut() {
        let sizes = [
            0,
            5,
            READ_SIZE / 2 - 9,
            READ_SIZE / 2,
            1,
            READ_SIZE,
            READ_SIZE + 1,
            3 * READ_SIZE,
            3 * READ_SIZE,
            200,
        ];
        let bytes = sizes.map(frame).concat();
        for step in [1, 7, 1000, READ_SIZE / 2, READ_SIZE / 2 + 1, READ_SIZE] {
            let unfinished = UnfinishedRpcs::default();
            let whole = feed(&mut Assembly::new(unfinished.clone()), &bytes, step, Instant::now());
            assert!(whole == bytes, "in steps of {step}");
            assert_eq!(unfinished.take_abandoned(), 0);
            assert_eq!(unfinished.lock().bytes, 0);
        }
    }

    #[test]
    fn unfinished_rpcs_share_a_bound_and_do_not_push_out_one_that_is_coming() {
        // Those who never finish hold more than the honest one, or less.
        for (strangers, size) in [(20, MAX_PUBLISH_BYTES), (150, 1 << 19)] {
            let (unfinished, mut now) = (UnfinishedRpcs::default(), Instant::now());
            let (long, small) = (frame(size), frame(9));
            let (most, last) = long.split_at(long.len() - 1);
            let mut streams: Vec<_> = (0..strangers).map(|_| Assembly::new(unfinished.clone())).collect();
            for stream in &mut streams {
                now += Duration::from_millis(100);
                assert!(feed(stream, most, READ_SIZE, now).is_empty());
                let held: usize = unfinished.lock().rpcs.values().map(|(_, rpc)| rpc.capacity()).sum();
                assert!(held <= MAX_UNFINISHED);
            }
            assert!(unfinished.take_abandoned() > 0);

            let (mut honest, block) = (Assembly::new(unfinished.clone()), frame(3 << 20));
            let (first, second) = block.split_at(1 << 20);
            assert!(feed(&mut honest, first, READ_SIZE, now).is_empty());
            assert!(feed(&mut honest, second, READ_SIZE, now + Duration::from_secs(1)) == block);
            // The stream of an RPC that was given up goes on with the next.
            assert_eq!(feed(&mut streams[0], &[last, &small[..]].concat(), READ_SIZE, now), small);
            drop(streams);
            assert_eq!(unfinished.lock().bytes, 0);
        }
    }
}
