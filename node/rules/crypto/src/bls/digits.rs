//! A secret key as four odd digits, `± (d_0 + d_1 u + d_2 u^2 + d_3 u^3)` with `|d_i| < u`, found in constant
//! time.
//!
//! `u` is the parameter of the curve. Odd digits have no zero and no even part, so adding up multiples takes
//! the same steps for every key. They are made odd without extra terms: either a key or its negative is odd,
//! and so is its lowest digit, because `u` is even. Where a higher digit is even, it is raised by one and `u`
//! is subtracted from the digit below, which stays odd.

use super::SecretKey;
use super::endomorphism::PARAMETER as U;
use crate::field::Scalar;
use crate::montgomery::mask_of;
use zeroize::{Zeroize, ZeroizeOnDrop, Zeroizing};

/// `(2^128 - 1) / u - 2^64`, used for division by `u`.
const RECIPROCAL: u64 = 0x3812_04ca_56cd_56b5;

/// An odd number below `2^64` with a sign.
#[derive(Clone, Copy, Default, Zeroize)]
pub(super) struct Digit {
    /// The absolute value.
    pub(super) magnitude: u64,
    /// All bits set for a negative number, else zero.
    pub(super) negative: u64,
}

/// The digits of a key, lowest first; key material, wiped when dropped.
#[derive(Zeroize, ZeroizeOnDrop)]
pub(super) struct Digits(pub(super) [Digit; 4]);

impl Digits {
    pub(super) fn of(key: &SecretKey) -> Self {
        let key = key.to_scalar();
        let [own, opposite] =
            [*key, Scalar::ZERO.minus(*key)].map(|scalar| Zeroizing::new(scalar.to_le_bytes()));
        let is_even = mask_of(own[0] & 1 == 0);
        let mut number = Zeroizing::new([0u64; 4]);
        let chunks = own.as_chunks::<8>().0.iter().zip(opposite.as_chunks::<8>().0);
        // Highest limb first, for division.
        for (limb, (own, opposite)) in number.iter_mut().rev().zip(chunks) {
            *limb = select(is_even, limb_of(opposite), limb_of(own));
        }
        let mut digits =
            Self([(); 4].map(|()| Digit { magnitude: divide_by_u(&mut number), negative: is_even }));
        for place in 1..4usize {
            let [lower, higher] = &mut digits.0[place.saturating_sub(1)..=place] else { continue };
            let borrow = mask_of(higher.magnitude & 1 == 0);
            // An even digit is at most u - 2.
            higher.magnitude = higher.magnitude.wrapping_add(borrow & 1);
            lower.magnitude = select(borrow, U.wrapping_sub(lower.magnitude), lower.magnitude);
            lower.negative ^= borrow;
        }
        digits
    }
}

fn limb_of(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |limb, byte| limb << 8 | u64::from(*byte))
}

/// `a` where the mask is set, else `b`.
fn select(mask: u64, a: u64, b: u64) -> u64 {
    b ^ (mask & (a ^ b))
}

/// Divides a number, highest limb first, by `u` and returns the remainder.
pub(crate) fn divide_by_u(limbs: &mut [u64; 4]) -> u64 {
    let mut remainder = 0;
    for limb in limbs {
        (*limb, remainder) = divide_limb(remainder, *limb);
    }
    remainder
}

/// Divides `high 2^64 + low` by `u`, for `high < u`; returns quotient and remainder. Hardware division is not
/// constant-time, so this multiplies by the reciprocal (Möller and Granlund, "Improved division by invariant
/// integers", algorithm 4).
fn divide_limb(high: u64, low: u64) -> (u64, u64) {
    let (fraction, quotient) = RECIPROCAL.carrying_mul_add(high, low, 0);
    let quotient = quotient.wrapping_add(high).wrapping_add(1);
    let remainder = low.wrapping_sub(quotient.wrapping_mul(U));
    let is_above = mask_of(remainder > fraction);
    let (quotient, remainder) = (quotient.wrapping_add(is_above), remainder.wrapping_add(is_above & U));
    let is_below = mask_of(remainder >= U);
    (quotient.wrapping_sub(is_below), remainder.wrapping_sub(is_below & U))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn check(scalar: Scalar) {
        let digits = Digits::of(&SecretKey::from_scalar(scalar).unwrap());
        let sum = digits.0.iter().rev().fold(Scalar::ZERO, |sum, digit| {
            assert!(digit.magnitude % 2 == 1 && digit.magnitude < U);
            let term = Scalar::from(digit.magnitude);
            let sum = sum.times(Scalar::from(U));
            if digit.negative == 0 { sum.plus(term) } else { sum.minus(term) }
        });
        assert!(sum == scalar);
    }

    #[test]
    fn keys_with_special_digits() {
        for scalar in crate::bls::tests::special_scalars() {
            check(scalar);
        }
    }

    proptest! {
        #[test]
        fn digits_add_up_to_the_key(seed in any::<u64>()) {
            use rand::SeedableRng;
            check(Scalar::random(&mut rand_chacha::ChaCha20Rng::seed_from_u64(seed)));
        }

        #[test]
        fn division_is_that_of_the_processor(high in 0..U, low in any::<u64>()) {
            for low in [low, 0, 1, U - 1, U, u64::MAX] {
                for high in [high, 0, 1, U - 1] {
                    let number = u128::from(high) << 64 | u128::from(low);
                    let (quotient, remainder) = divide_limb(high, low);
                    prop_assert_eq!((u128::from(quotient), u128::from(remainder)), (number / u128::from(U), number % u128::from(U)));
                }
            }
        }
    }
}
