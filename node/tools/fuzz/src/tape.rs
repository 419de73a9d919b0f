//! The fuzzer's bytes as a sequence of choices, for targets that drive a state machine.

use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// Inputs are cut to this length, so that one run stays short.
const LONGEST: usize = 2_048;

/// One byte makes one choice, so a mutation changes one choice. Fixed random numbers follow the last byte.
pub struct Tape {
    bytes: std::vec::IntoIter<u8>,
    rest: ChaCha8Rng,
}

impl Tape {
    pub fn of(bytes: &[u8]) -> Self {
        Self { bytes: Vec::from(&bytes[..bytes.len().min(LONGEST)]).into_iter(), ..Self::new(0) }
    }

    /// Random numbers alone.
    pub fn new(seed: u64) -> Self {
        Self { bytes: Vec::new().into_iter(), rest: ChaCha8Rng::seed_from_u64(seed) }
    }

    pub fn is_over(&self) -> bool {
        self.bytes.len() == 0
    }

    pub fn byte(&mut self) -> u8 {
        self.bytes.next().unwrap_or_else(|| self.rest.next_u32().to_le_bytes()[0])
    }

    pub fn next(&mut self) -> u64 {
        u64::from_le_bytes(std::array::from_fn(|_| self.byte()))
    }

    /// A number below `end`; 0 if there is none.
    pub fn below(&mut self, end: usize) -> usize {
        let high = if end > 256 { self.byte() } else { 0 };
        usize::from(u16::from_be_bytes([high, self.byte()])) % end.max(1)
    }

    pub fn number(&mut self, end: u8) -> u64 {
        (self.byte() % end).into()
    }

    pub fn one_in(&mut self, many: usize) -> bool {
        self.below(many) == 0
    }
}

/// Any bytes are valid choices.
pub fn seeds() -> Vec<Vec<u8>> {
    (0..32).map(Tape::new).map(|mut tape| (0..LONGEST / 2).map(|_| tape.byte()).collect()).collect()
}
