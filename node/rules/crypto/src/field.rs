//! The scalar field of BLS12-381: integers modulo the group order `r`.
//!
//! Shamir shares are points of a polynomial over this field and Lagrange coefficients are its elements. The
//! coefficients of a sharing polynomial are key material, so the arithmetic is that of the library
//! `crypto-bigint`, and none of ours.

use crypto_bigint::U256;
use crypto_bigint::modular::{ConstMontyForm, ConstMontyParams};
use rand::Rng;
use zeroize::{DefaultIsZeroes, Zeroizing};

/// Bits of a scalar below the group order.
pub(crate) const SCALAR_BITS: usize = 255;

mod order {
    crypto_bigint::const_monty_params!(
        Order,
        crypto_bigint::U256,
        "73eda753299d7d483339d80809a1d80553bda402fffe5bfeffffffff00000001",
        "The group order `r`."
    );
}

type Residue = ConstMontyForm<order::Order, { U256::LIMBS }>;

/// An element of the scalar field.
///
/// `Copy`, so that polynomials can be written plainly; a container of secret scalars wraps them in
/// [`zeroize::Zeroizing`]. There is no `Debug`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Scalar(Residue);

impl Default for Scalar {
    fn default() -> Self {
        Self::ZERO
    }
}

impl DefaultIsZeroes for Scalar {}

impl Scalar {
    /// Zero.
    pub const ZERO: Self = Self(Residue::ZERO);
    /// One.
    pub const ONE: Self = Self(Residue::ONE);

    /// Parses 32 big-endian bytes; returns `None` when the number is not below `r`.
    pub fn from_be_bytes(bytes: &[u8; 32]) -> Option<Self> {
        (U256::from_be_slice(bytes) < *order::Order::PARAMS.modulus().as_ref()).then(|| Self::reduced(bytes))
    }

    /// Reduces 32 big-endian bytes modulo `r`, branch-free.
    pub(crate) fn reduced(bytes: &[u8; 32]) -> Self {
        Self(Residue::new(&U256::from_be_slice(bytes)))
    }

    /// The scalar as 32 big-endian bytes.
    pub fn to_be_bytes(self) -> [u8; 32] {
        self.0.retrieve().to_be_bytes().into()
    }

    /// The scalar as 32 little-endian bytes, the order in which `blst` takes multipliers.
    pub fn to_le_bytes(self) -> [u8; 32] {
        self.0.retrieve().to_le_bytes().into()
    }

    /// A uniformly random scalar: 512 random bits reduced modulo `r`, so that the bias is below 2^-256.
    pub fn random(rng: &mut (impl Rng + ?Sized)) -> Self {
        let [low, high] = [(); 2].map(|()| {
            let mut bytes = Zeroizing::new([0; 32]);
            for limb in bytes.rchunks_exact_mut(8) {
                limb.copy_from_slice(&rng.next_u64().to_be_bytes());
            }
            Self::reduced(&bytes)
        });
        let two_to_the_256 = Self::reduced(&[0xff; 32]).plus(Self::ONE);
        low.plus(high.times(two_to_the_256))
    }

    /// Whether this is zero.
    pub fn is_zero(self) -> bool {
        self == Self::ZERO
    }

    /// The sum.
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self(self.0.add(&other.0))
    }

    /// The difference.
    #[must_use]
    pub fn minus(self, other: Self) -> Self {
        Self(self.0.sub(&other.0))
    }

    /// The product.
    #[must_use]
    pub fn times(self, other: Self) -> Self {
        Self(self.0.mul(&other.0))
    }

    /// The multiplicative inverse, or `None` for zero.
    #[must_use]
    pub fn invert(self) -> Option<Self> {
        Option::from(self.0.invert()).map(Self)
    }
}

impl From<u64> for Scalar {
    fn from(value: u64) -> Self {
        Self(Residue::new(&U256::from_u64(value)))
    }
}

/// Evaluates a polynomial (constant term first) at the public point `at`.
#[must_use]
pub fn evaluate(coefficients: &[Scalar], at: Scalar) -> Scalar {
    coefficients.iter().rev().fold(Scalar::ZERO, |sum, coefficient| sum.times(at).plus(*coefficient))
}

/// The limbs of a big-endian number, least significant first.
pub(crate) fn limbs_from_be(bytes: &[u8; 32]) -> [u64; 4] {
    let mut limbs = [0u64; 4];
    for (limb, chunk) in limbs.iter_mut().rev().zip(bytes.as_chunks::<8>().0) {
        *limb = chunk.iter().fold(0, |acc, byte| acc.unbounded_shl(8) | u64::from(*byte));
    }
    limbs
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use rand::SeedableRng;
    use rand_chacha::ChaCha20Rng;

    fn scalar(seed: u64) -> Scalar {
        Scalar::random(&mut ChaCha20Rng::seed_from_u64(seed))
    }

    #[test]
    fn bytes_round_trip_and_the_modulus_is_refused() {
        let modulus =
            hex::decode("73eda753299d7d483339d80809a1d80553bda402fffe5bfeffffffff00000001").unwrap();
        let modulus: [u8; 32] = modulus.try_into().unwrap();
        assert!(Scalar::from_be_bytes(&modulus).is_none());
        assert!(Scalar::from_be_bytes(&[0xff; 32]).is_none());
        let mut largest = modulus;
        largest[31] = 0;
        let minus_one = Scalar::from_be_bytes(&largest).unwrap();
        assert!(minus_one.plus(Scalar::ONE).is_zero());
        assert_eq!(minus_one.to_be_bytes(), largest);
        assert!(minus_one.times(minus_one) == Scalar::ONE);
        assert!(Scalar::ZERO.invert().is_none());
    }

    /// Seeded keys of tests and simulations depend on the order in which the bits are drawn.
    #[test]
    fn a_random_scalar_is_eight_words_lowest_first() {
        let mut rng = ChaCha20Rng::seed_from_u64(1);
        let words = [(); 8].map(|()| Scalar::from(rand::Rng::next_u64(&mut rng)));
        assert!(scalar(1) == evaluate(&words, Scalar::from(u64::MAX).plus(Scalar::ONE)));
    }

    /// The field axioms, and agreement of addition with `blst`, which adds the public keys of the scalars.
    #[test]
    fn addition_agrees_with_the_curve() {
        for seed in 0..8 {
            let (a, b) = (scalar(seed), scalar(seed + 100));
            let key = |s: Scalar| blst::min_pk::SecretKey::from_bytes(&s.to_be_bytes()).unwrap().sk_to_pk();
            let mut sum = blst::min_pk::AggregatePublicKey::from_public_key(&key(a));
            sum.add_public_key(&key(b), false).unwrap();
            assert_eq!(sum.to_public_key().to_bytes(), key(a.plus(b)).to_bytes(), "seed {seed}");
        }
    }

    proptest! {
        #[test]
        fn field_axioms(x in any::<u64>(), y in any::<u64>(), z in any::<u64>()) {
            let (a, b, c) = (scalar(x), scalar(y), scalar(z));
            prop_assert!(a.times(b.plus(c)) == a.times(b).plus(a.times(c)));
            prop_assert!(a.times(b) == b.times(a));
            prop_assert!(a.minus(b).plus(b) == a);
            prop_assert!(a.minus(a).is_zero());
            prop_assert!(a.times(a.invert().unwrap()) == Scalar::ONE);
            prop_assert!(Scalar::from_be_bytes(&a.to_be_bytes()).unwrap() == a);
        }

        #[test]
        fn small_numbers_multiply_as_integers(x in any::<u32>(), y in any::<u32>()) {
            let product = u64::from(x) * u64::from(y);
            prop_assert!(Scalar::from(u64::from(x)).times(Scalar::from(u64::from(y))) == Scalar::from(product));
        }
    }
}
