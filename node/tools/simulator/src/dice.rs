//! Random numbers from a seed, the same on every platform.

use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

pub struct Dice(ChaCha8Rng);

impl Dice {
    pub fn new(seed: u64) -> Self {
        Self(ChaCha8Rng::seed_from_u64(seed))
    }

    pub fn below(&mut self, bound: u64) -> u64 {
        self.0.next_u64() % bound
    }

    pub fn one_in(&mut self, times: u64) -> bool {
        self.below(times) == 0
    }

    pub fn index(&mut self, len: usize) -> usize {
        self.0.next_u32() as usize % len
    }

    pub fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.index(choices.len())]
    }

    /// `count` different ones of `choices`, sorted.
    pub fn some<T: Ord>(&mut self, count: u64, choices: impl IntoIterator<Item = T>) -> Vec<T> {
        let mut left: Vec<T> = choices.into_iter().collect();
        let mut taken: Vec<T> = (0..count).map(|_| left.swap_remove(self.index(left.len()))).collect();
        taken.sort();
        taken
    }
}
