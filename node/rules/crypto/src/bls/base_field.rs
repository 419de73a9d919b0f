//! The base field of BLS12-381, `p`, and its quadratic extension, in which the coordinates of signatures lie.
//!
//! Numbers are Montgomery residues below `p`, which is how `blst` keeps them in its public structures. No
//! branch and no memory address depends on a value, except in [`invert`] for zero and one.

use crate::montgomery;
use blst::min_pk::AggregateSignature;
use blst::{blst_fp, blst_fp2, blst_p2, blst_p2_affine};
use zeroize::Zeroize;

/// The prime `p`.
pub(super) const MODULUS: Fp = [
    0xb9fe_ffff_ffff_aaab,
    0x1eab_fffe_b153_ffff,
    0x6730_d2a0_f6b0_f624,
    0x6477_4b84_f385_12bf,
    0x4b1b_a7b6_434b_acd7,
    0x1a01_11ea_397f_e69a,
];
/// `-p^-1 mod 2^64`.
pub(super) const NEGATED_INVERSE: u64 = 0x89f3_fffc_fffc_fffd;

/// One: `2^384 mod p`.
pub(super) const ONE: Fp = [
    0x7609_0000_0002_fffd,
    0xebf4_000b_c40c_0002,
    0x5f48_9857_53c7_58ba,
    0x77ce_5853_7052_5745,
    0x5c07_1a97_a256_ec6d,
    0x15f6_5ec3_fa80_e493,
];

/// A number below `p`, least significant limb first.
pub(super) type Fp = [u64; 6];

/// `a b`, where `a` may be any six limbs.
pub(super) fn mul(a: &Fp, b: &Fp) -> Fp {
    sum_of_products([(a, b)])
}

/// The sum of the products of one or two pairs, which share the Montgomery reduction (coarsely integrated
/// operand scanning).
fn sum_of_products<const T: usize>(pairs: [(&Fp, &Fp); T]) -> Fp {
    const { assert!(T <= 2) };
    let mut t = [0; 6];
    // Unrolled, because a loop compiles to slower code.
    add_products(&mut t, &pairs, 0);
    add_products(&mut t, &pairs, 1);
    add_products(&mut t, &pairs, 2);
    add_products(&mut t, &pairs, 3);
    add_products(&mut t, &pairs, 4);
    add_products(&mut t, &pairs, 5);
    // The sum of two products of numbers below p < 2^381, or one product with a second factor below p, leaves
    // t < 2 p.
    montgomery::reduce_once(&t, &MODULUS)
}

/// Adds the products with limb `i` of the first factors, then divides by `2^64` modulo `p`.
#[inline(always)]
fn add_products<const T: usize>(t: &mut Fp, pairs: &[(&Fp, &Fp); T], i: usize) {
    // With t below 3 p the sum stays below 3 p 2^64: it has seven limbs, and the result is below 3 p again.
    let mut top = 0u64;
    for (a, b) in pairs {
        let mut carry = 0;
        for (t, b) in t.iter_mut().zip(*b) {
            (*t, carry) = multiply_add(a[i], *b, *t, carry);
        }
        top = top.wrapping_add(carry);
    }
    let m = t[0].wrapping_mul(NEGATED_INVERSE);
    let (_, mut carry) = multiply_add(m, MODULUS[0], t[0], 0);
    for j in 1..6usize {
        (t[j.saturating_sub(1)], carry) = multiply_add(m, MODULUS[j], t[j], carry);
    }
    t[5] = top.wrapping_add(carry);
}

/// `a b + c + d` as low and high limb. `carrying_mul_add` compiles to slower code.
#[inline(always)]
#[allow(clippy::cast_possible_truncation)]
fn multiply_add(a: u64, b: u64, c: u64, d: u64) -> (u64, u64) {
    // It fits: (2^64 - 1)^2 + 2 (2^64 - 1) = 2^128 - 1.
    let sum = u128::from(a).wrapping_mul(b.into()).wrapping_add(c.into()).wrapping_add(d.into());
    (sum as u64, (sum >> 64) as u64)
}

/// `a + b`.
pub(super) fn add(a: &Fp, b: &Fp) -> Fp {
    montgomery::reduce_once(&add_unreduced(a, b), &MODULUS)
}

/// `a + b` below `2 p`, usable as a product's first factor.
fn add_unreduced(a: &Fp, b: &Fp) -> Fp {
    let mut sum = [0; 6];
    let mut carry = false;
    for (out, (a, b)) in sum.iter_mut().zip(a.iter().zip(b)) {
        (*out, carry) = a.carrying_add(*b, carry);
    }
    // Both terms are below p < 2^381, so the sum fits in the limbs.
    sum
}

/// `a - b`.
pub(super) fn sub(a: &Fp, b: &Fp) -> Fp {
    let (mut difference, borrow) = montgomery::sub(a, b);
    let mask = montgomery::mask_of(borrow);
    let mut carry = false;
    for (out, m) in difference.iter_mut().zip(&MODULUS) {
        (*out, carry) = out.carrying_add(m & mask, carry);
    }
    difference
}

/// `-a`, where the negative of zero is zero.
pub(super) fn neg(a: &Fp) -> Fp {
    sub(&[0; 6], a)
}

/// `real + imaginary i` with `i^2 = -1`.
#[derive(Clone, Copy, Default, PartialEq, Eq, Zeroize)]
pub(super) struct Fp2(pub(super) [Fp; 2]);

impl Fp2 {
    pub(super) fn minus(&self, other: &Self) -> Self {
        Self([sub(&self.0[0], &other.0[0]), sub(&self.0[1], &other.0[1])])
    }

    pub(super) fn negated(&self) -> Self {
        Self([neg(&self.0[0]), neg(&self.0[1])])
    }

    pub(super) fn times(&self, other: &Self) -> Self {
        let ([a, b], [c, d]) = (&self.0, &other.0);
        Self([sum_of_products([(a, c), (b, &neg(d))]), sum_of_products([(a, d), (b, c)])])
    }

    pub(super) fn squared(&self) -> Self {
        let [a, b] = &self.0;
        Self([mul(&add_unreduced(a, b), &sub(a, b)), mul(&add_unreduced(a, a), b)])
    }

    /// The product with a number of the base field.
    pub(super) fn scaled(&self, factor: &Fp) -> Self {
        Self([mul(&self.0[0], factor), mul(&self.0[1], factor)])
    }

    /// `real - imaginary i`.
    pub(super) fn conjugate(&self) -> Self {
        Self([self.0[0], neg(&self.0[1])])
    }

    /// The product with the conjugate: a base field element, zero only if `self` is zero.
    pub(super) fn norm(&self) -> Fp {
        let [a, b] = &self.0;
        sum_of_products([(a, a), (b, b)])
    }
}

/// `1 / a`, or `None` for zero.
// `scripts/constant-time` knows the test for zero by the name of this function.
#[inline(never)]
pub(super) fn invert(a: &Fp) -> Option<Fp> {
    // `blst` converts the Jacobian point (x / z^2, y / z^3) to affine form, using its constant-time
    // inversion.
    let z = blst_fp2::from(Fp2([*a, [0; 6]]));
    let point = blst_p2_affine::from(AggregateSignature::from(blst_p2 { x: z, y: z, z }).to_signature());
    (*a != [0; 6]).then_some(point.x.fp[0].l)
}

impl From<blst_fp2> for Fp2 {
    fn from(number: blst_fp2) -> Self {
        Self(number.fp.map(|part| part.l))
    }
}

impl From<Fp2> for blst_fp2 {
    fn from(number: Fp2) -> Self {
        Self { fp: number.0.map(|l| blst_fp { l }) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn number(seed: [[u64; 6]; 2]) -> Fp2 {
        // A product is below p whatever its first factor is.
        Fp2(seed.map(|limbs| mul(&limbs, &[1, 2, 3, 4, 5, 6])))
    }

    fn sum(a: &Fp2, b: &Fp2) -> Fp2 {
        Fp2([add(&a.0[0], &b.0[0]), add(&a.0[1], &b.0[1])])
    }

    proptest! {
        #[test]
        fn field_axioms(a in any::<[[u64; 6]; 2]>(), b in any::<[[u64; 6]; 2]>(), c in any::<[[u64; 6]; 2]>()) {
            let (a, b, c) = (number(a), number(b), number(c));
            prop_assert!(a.times(&sum(&b, &c)) == sum(&a.times(&b), &a.times(&c)));
            prop_assert!(a.times(&b) == b.times(&a));
            prop_assert!(sum(&a.minus(&b), &b) == a);
            prop_assert!(a.minus(&a) == Fp2::default() && sum(&a, &a.negated()) == Fp2::default());
            prop_assert!(a.squared() == a.times(&a) && a.scaled(&ONE) == a);
            let norm = a.norm();
            prop_assert!(a.times(&a.conjugate()) == Fp2([norm, [0; 6]]));
            prop_assert!(mul(&invert(&norm).unwrap(), &norm) == ONE);
        }
    }

    /// The greatest numbers are where a carry would be lost.
    #[test]
    fn the_greatest_numbers() {
        let minus_one = neg(&[1, 0, 0, 0, 0, 0]);
        let greatest = Fp2([minus_one; 2]);
        let one = Fp2([[1, 0, 0, 0, 0, 0]; 2]);
        assert!(greatest.times(&greatest) == one.times(&one) && greatest.squared() == one.squared());
        assert!(invert(&[0; 6]).is_none() && Fp2::default().negated() == Fp2::default());
    }
}
