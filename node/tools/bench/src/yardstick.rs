//! The speed of this machine's processor, measured without any code of the node.

use std::hint::black_box;
use std::time::Instant;

use anyhow::{Result, anyhow};
use blst::min_pk::SecretKey;

use crate::measure::percentile;

/// The domain separation tag of Ethereum's signatures.
const DST: &[u8] = b"BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_";

/// The time that work takes when nothing disturbs it: the 5th percentile of its samples.
///
/// A core that has just woken up, or that a neighbour shares, can slow most samples of a run. Their median
/// would then be too long a yardstick, and a goal too easy.
#[must_use]
pub fn undisturbed(samples: &[f64]) -> f64 {
    percentile(samples, 5)
}

/// Times BLS signatures made by `blst` directly, hashing and compression included.
///
/// Samples should be spread over the measurement, since a virtual machine's speed drifts. Each signature is
/// timed alone, so one that another thread interrupts has no effect.
pub struct SignatureTimer {
    key: SecretKey,
    samples_ms: Vec<f64>,
}

impl SignatureTimer {
    /// A timer without samples.
    ///
    /// # Errors
    /// `blst` refuses the key.
    pub fn new() -> Result<Self> {
        let key = SecretKey::key_gen(&[7; 32], &[]).map_err(|error| anyhow!("no BLS key: {error:?}"))?;
        Ok(Self { key, samples_ms: Vec::new() })
    }

    /// Times `count` more signatures on the calling thread.
    pub fn sample(&mut self, count: u32) {
        for _ in 0..count {
            let root = rand::random::<[u8; 32]>();
            let start = Instant::now();
            black_box(self.key.sign(&root, DST, &[]).compress());
            self.samples_ms.push(start.elapsed().as_secs_f64() * 1e3);
        }
    }

    /// The [`undisturbed`] time of a signature; not a number if there are no samples.
    #[must_use]
    pub fn time_ms(&self) -> f64 {
        undisturbed(&self.samples_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_has_no_time_before_the_first_sample() {
        let mut timer = SignatureTimer::new().unwrap();
        assert!(timer.time_ms().is_nan());
        timer.sample(3);
        assert!(timer.time_ms() > 0.0);
    }

    #[test]
    fn a_run_that_is_mostly_disturbed_does_not_lengthen_a_signature() {
        let mut timer = SignatureTimer::new().unwrap();
        timer.samples_ms = [[0.52; 90].as_slice(), &[0.41; 10]].concat();
        assert_eq!(timer.time_ms(), 0.41);
    }
}
