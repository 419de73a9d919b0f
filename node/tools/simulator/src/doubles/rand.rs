//! Randomness from the history's seed.

use std::ops::RangeInclusive;

use ::rand::distr::{Distribution, StandardUniform};
use ::rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::executor::draw;

pub fn rng() -> ChaCha8Rng {
    ChaCha8Rng::seed_from_u64(draw(u64::MAX))
}

pub fn random<T>() -> T
where
    StandardUniform: Distribution<T>,
{
    rng().random()
}

pub fn random_range(range: RangeInclusive<u64>) -> u64 {
    rng().random_range(range)
}
