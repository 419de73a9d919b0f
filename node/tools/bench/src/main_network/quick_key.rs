//! Operator keys for load only: a modulus of 2,048 bits that is the product of 32 small primes.
//!
//! Such a key is no secret. It is verified at the usual cost and signs in about the time of a verification,
//! so one core can speak for a whole network.

use std::array::from_fn;

use alloy_primitives::{Uint, hex};
use anyhow::Result;
use crypto::rsa::OperatorPublicKey;
use rayon::prelude::*;

const PRIMES: usize = 32;
const EXPONENT: u64 = 65_537;
/// A `SubjectPublicKeyInfo` before and after its modulus.
const BEFORE_MODULUS: &[u8] = &hex!("30820122300d06092a864886f70d01010105000382010f003082010a0282010100");
const AFTER_MODULUS: &[u8] = &hex!("0203010001");
/// What stands before a SHA-256 digest in a signature (RFC 8017, 9.2).
const BEFORE_DIGEST: &[u8] = &hex!("003031300d060960864801650304020105000420");

/// Holds the sum of 32 numbers below the modulus.
type Number = Uint<2112, 33>;

/// A modulus a little below 2^64. Remainders are any `u64` of their class.
#[derive(Clone, Copy)]
struct Small(u64);

impl Small {
    /// The remainder of `high * 2^64 + low`, without a division: 2^64 leaves the small gap between it and the
    /// modulus.
    #[expect(clippy::cast_possible_truncation, reason = "takes the halves of a number")]
    fn reduce(self, high: u64, low: u64) -> u64 {
        let gap = self.0.wrapping_neg();
        let once = u128::from(high).wrapping_mul(gap.into()).wrapping_add(low.into());
        let (twice, carries) = (once as u64).overflowing_add(((once >> 64) as u64).wrapping_mul(gap));
        if carries { twice.wrapping_add(gap) } else { twice }
    }

    fn times(self, a: u64, b: u64) -> u64 {
        let (low, high) = a.carrying_mul(b, 0);
        self.reduce(high, low)
    }

    /// One bit of a power, from the highest down.
    fn step(self, so_far: u64, base: u64, bit: u64) -> u64 {
        self.times(self.times(so_far, so_far), std::hint::select_unpredictable(bit & 1 == 1, base, 1))
    }

    fn power(self, base: u64, exponent: u64) -> u64 {
        (0..u64::BITS).rev().fold(1, |so_far, bit| self.step(so_far, base, exponent >> bit)) % self.0
    }

    /// The remainder of a number, given from its highest limb down.
    fn of(self, limbs: impl IntoIterator<Item = u64>) -> u64 {
        limbs.into_iter().fold(0, |high, low| self.reduce(high, low))
    }
}

/// A prime, and what signing needs of it in every key.
#[derive(Clone, Copy)]
struct Prime {
    modulus: Small,
    private_exponent: u64,
    /// The remainder of the 224 bytes before the digest.
    padding: u64,
}

impl Prime {
    /// None if the number is no prime, or none for this exponent.
    fn new(number: u64) -> Option<Self> {
        let modulus = Small(number);
        [2, 3, 5, 7].iter().all(|base| modulus.power(*base, number - 1) == 1).then_some(())?;
        let private_exponent = Uint::<64, 1>::from(EXPONENT).inv_mod(Uint::from(number - 1))?.to();
        let padding = [&[0, 1], [0xff; 222 - BEFORE_DIGEST.len()].as_slice(), BEFORE_DIGEST].concat();
        Some(Self { modulus, private_exponent, padding: modulus.of(limbs(&padding)) })
    }
}

fn limbs(bytes: &[u8]) -> impl Iterator<Item = u64> {
    bytes.as_chunks().0.iter().map(|limb| u64::from_be_bytes(*limb))
}

fn bytes(number: &Number) -> [u8; 256] {
    let all: [u8; 264] = number.to_be_bytes();
    from_fn(|at| all[at + 8])
}

/// An operator's key.
pub struct QuickKey {
    primes: [Prime; PRIMES],
    /// For each prime: the product of the others, and its inverse modulo this one.
    others: [(Number, u64); PRIMES],
    modulus: Number,
    public: OperatorPublicKey,
}

impl QuickKey {
    /// So many different keys, the same each time.
    pub fn many(count: usize) -> Result<Vec<Self>> {
        let primes = (1..=u64::MAX).rev().step_by(2).filter_map(Prime::new);
        let primes: Vec<_> = primes.take(count + PRIMES - 1).collect();
        (0..count).into_par_iter().map(|first| Self::new(from_fn(|at| primes[first + at]))).collect()
    }

    fn new(primes: [Prime; PRIMES]) -> Result<Self> {
        let modulus: Number = primes.iter().map(|prime| Number::from(prime.modulus.0)).product();
        let others = primes.map(|Prime { modulus: small, .. }| {
            let product = modulus / Number::from(small.0);
            (product, small.power(small.of(product.into_limbs().into_iter().rev()), small.0 - 2))
        });
        let public =
            OperatorPublicKey::from_der(&[BEFORE_MODULUS, &bytes(&modulus), AFTER_MODULUS].concat())?;
        Ok(Self { primes, others, modulus, public })
    }

    pub const fn public(&self) -> &OperatorPublicKey {
        &self.public
    }

    /// The signature of a SHA-256 digest: a power modulo each prime, joined by the Chinese remainder theorem.
    pub fn sign_digest(&self, digest: &[u8; 32]) -> [u8; 256] {
        let bases =
            self.primes.map(|prime| prime.modulus.of([prime.padding].into_iter().chain(limbs(digest))));
        let mut powers = [1; PRIMES];
        // Bit by bit for all primes, so that no product waits for the one before it.
        for bit in (0..u64::BITS).rev() {
            for ((power, base), prime) in powers.iter_mut().zip(&bases).zip(&self.primes) {
                *power = prime.modulus.step(*power, *base, prime.private_exponent >> bit);
            }
        }
        let parts = powers.iter().zip(&self.primes).zip(&self.others);
        let parts = parts.map(|((power, prime), (product, inverse))| {
            product * Number::from(prime.modulus.times(*power, *inverse))
        });
        bytes(&(parts.sum::<Number>() % self.modulus))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_verifies_under_its_key_and_digest_alone() {
        let keys = QuickKey::many(3).unwrap();
        for digest in [[0; 32], [0x5a; 32], [0xff; 32]] {
            let signature = keys[1].sign_digest(&digest);
            assert!(keys[1].public().verify_digest(&digest, &signature));
            assert!(!keys[1].public().verify_digest(&[1; 32], &signature));
            assert!(!keys[2].public().verify_digest(&digest, &signature));
        }
    }
}
