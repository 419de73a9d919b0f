//! The speed of this machine's processor and disk, measured without any code of the node.

use std::fs::File;
use std::hint::black_box;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Barrier;
use std::time::Instant;

use anyhow::{Result, anyhow};
use blst::min_pk::SecretKey;

use crate::measure::percentile;

/// The domain separation tag of Ethereum's signatures.
const DST: &[u8] = b"BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_";
const PAGE_BYTES: usize = 4_096;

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

/// Times how much longer a durable write takes when a second file on the same disk is synced at the same
/// time.
pub struct DiskTimer {
    files: [File; 2],
    pages: u64,
    alone_ms: Vec<f64>,
    together_ms: Vec<f64>,
}

impl DiskTimer {
    /// Creates two files in `directory`. A write changes `pages` pages of a file, no two of them adjacent.
    ///
    /// # Errors
    /// The files cannot be written.
    pub fn new(directory: &Path, pages: u16) -> Result<Self> {
        let create = || -> Result<File> {
            let file = tempfile::tempfile_in(directory)?;
            for page in 0..2 * u64::from(pages) {
                file.write_all_at(&[1; PAGE_BYTES], page * PAGE_BYTES as u64)?;
            }
            file.sync_all()?;
            Ok(file)
        };
        let files = [create()?, create()?];
        Ok(Self { files, pages: pages.into(), alone_ms: Vec::new(), together_ms: Vec::new() })
    }

    /// Times a write of one file, then a write of both.
    ///
    /// # Errors
    /// A write fails.
    pub fn sample(&mut self) -> Result<()> {
        self.alone_ms.push(slowest_write_ms(&self.files[..1], self.pages)?);
        self.together_ms.push(slowest_write_ms(&self.files, self.pages)?);
        Ok(())
    }

    /// The time that the second file adds, by the medians. It is never negative.
    #[must_use]
    pub fn contention_ms(&self) -> f64 {
        (percentile(&self.together_ms, 50) - percentile(&self.alone_ms, 50)).max(0.0)
    }
}

/// Writes and syncs all files at once, each on its own thread.
fn slowest_write_ms(files: &[File], pages: u64) -> Result<f64> {
    let barrier = Barrier::new(files.len());
    let write = &|file: &File| -> Result<f64> {
        barrier.wait();
        let start = Instant::now();
        for page in 0..pages {
            file.write_all_at(&[2; PAGE_BYTES], 2 * page * PAGE_BYTES as u64)?;
        }
        file.sync_data()?;
        Ok(start.elapsed().as_secs_f64() * 1e3)
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = files.iter().map(|file| scope.spawn(move || write(file))).collect();
        threads.into_iter().try_fold(0.0, |slowest: f64, thread| {
            Ok(slowest.max(thread.join().map_err(|_| anyhow!("a writer panicked"))??))
        })
    })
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

    #[test]
    fn contention_is_the_difference_of_the_medians_and_never_negative() {
        let mut timer = DiskTimer::new(&std::env::temp_dir(), 3).unwrap();
        timer.sample().unwrap();
        assert!(timer.alone_ms[0] > 0.0 && timer.together_ms[0] > 0.0);
        timer.alone_ms = vec![1.0, 2.0, 90.0];
        timer.together_ms = vec![2.0, 5.0, 6.0];
        assert_eq!(timer.contention_ms(), 3.0);
        timer.together_ms = vec![1.0];
        assert_eq!(timer.contention_ms(), 0.0);
    }
}
