//! Four numbers of the base field side by side in AVX2 registers.
//!
//! A number is a Montgomery residue for `2^392` in fourteen signed limbs of 28 bits. It is not kept below
//! `p`: with `2^392 > 2500 p` the product of `a p` and `b p` is within `(a b / 2500 + 1) p` of zero, so sums
//! and differences need no reduction. No branch and no memory address depends on a value.

use crate::bls::base_field::{Fp, MODULUS, NEGATED_INVERSE, ONE, add};
use crate::montgomery::reduce_once;
use std::arch::x86_64::{
    __m256i, _mm256_add_epi64, _mm256_and_si256, _mm256_extract_epi64, _mm256_mul_epi32, _mm256_or_si256,
    _mm256_set1_epi64x, _mm256_setr_epi64x, _mm256_sllv_epi64, _mm256_srlv_epi64, _mm256_sub_epi64,
    _mm256_xor_si256,
};
use std::hint::black_box;
use zeroize::Zeroize;

const LIMBS: usize = 14;
const LIMB_BITS: usize = 28;
const LIMB_MASK: u64 = (1 << LIMB_BITS) - 1;
/// The prime `p`.
const MODULUS_LIMBS: [u64; LIMBS] = [
    0xfff_aaab, 0xfef_ffff, 0x3ff_ffb9, 0xfff_eb15, 0x624_1eab, 0xa0f_6b0f, 0xf67_30d2, 0xf38_512b,
    0x477_4b84, 0x4ba_cd76, 0xba7_b643, 0xe69_a4b1, 0x1ea_397f, 0x001_a011,
];
/// The shift with which [`Fp4::load`] and [`Fp4::store`] preserve a number's value: from Montgomery radix
/// `2^384` to `2^392`.
pub(super) const SAME_NUMBER: usize = 8;

/// Four numbers, least significant limb first.
#[derive(Clone, Copy, Zeroize)]
pub(super) struct Fp4([__m256i; LIMBS]);

impl Fp4 {
    /// The residues times `2^SHIFT`.
    #[inline]
    #[target_feature(enable = "avx2")]
    pub(super) fn load<const SHIFT: usize>(numbers: [&Fp; 4]) -> Self {
        let mut words = [splat(0); 6];
        for (i, word) in words.iter_mut().enumerate() {
            *word = lanes([numbers[0][i], numbers[1][i], numbers[2][i], numbers[3][i]]);
        }
        Self::from_words::<SHIFT>(&words)
    }

    /// As [`Self::load`], for residues that are already in lanes.
    #[inline]
    #[target_feature(enable = "avx2")]
    pub(super) fn from_words<const SHIFT: usize>(words: &[__m256i; 6]) -> Self {
        let mut limbs = [splat(0); LIMBS];
        for (j, limb) in limbs.iter_mut().enumerate() {
            let start = j.wrapping_mul(LIMB_BITS);
            let first = start.saturating_sub(SHIFT) / 64;
            for i in [first, first.wrapping_add(1).min(5)] {
                let part = realigned(words[i], i.wrapping_mul(64).wrapping_add(SHIFT), start);
                *limb = _mm256_or_si256(*limb, low_bits(part));
            }
        }
        Self(limbs)
    }

    /// Undoes [`Self::load`]: residues below `p`, of numbers within `2000 p` of zero.
    #[target_feature(enable = "avx2")]
    pub(super) fn store<const SHIFT: usize>(&self) -> [Fp; 4] {
        let factor = (SHIFT..SAME_NUMBER).fold(ONE, |factor, _| add(&factor, &factor));
        // The product lies between -p and 2 p.
        let positive = self.times(&Self::load::<0>([&factor; 4])).plus(&modulus()).carried();
        let [mut a, mut b, mut c, mut d] = [[0; 6]; 4];
        for i in 0..6usize {
            let mut word = splat(0);
            for (j, limb) in positive.0.into_iter().enumerate() {
                word = _mm256_or_si256(word, realigned(limb, j.wrapping_mul(LIMB_BITS), i.wrapping_mul(64)));
            }
            a[i] = _mm256_extract_epi64::<0>(word).cast_unsigned();
            b[i] = _mm256_extract_epi64::<1>(word).cast_unsigned();
            c[i] = _mm256_extract_epi64::<2>(word).cast_unsigned();
            d[i] = _mm256_extract_epi64::<3>(word).cast_unsigned();
        }
        [a, b, c, d].map(|number| reduce_once(&reduce_once(&number, &MODULUS), &MODULUS))
    }

    /// The sum, limb by limb.
    #[inline]
    #[target_feature(enable = "avx2")]
    pub(super) fn plus(mut self, other: &Self) -> Self {
        for (limb, other) in self.0.iter_mut().zip(&other.0) {
            *limb = _mm256_add_epi64(*limb, *other);
        }
        self
    }

    /// The difference, limb by limb.
    #[inline]
    #[target_feature(enable = "avx2")]
    pub(super) fn minus(mut self, other: &Self) -> Self {
        for (limb, other) in self.0.iter_mut().zip(&other.0) {
            *limb = _mm256_sub_epi64(*limb, *other);
        }
        self
    }

    /// The negative, limb by limb, in the lanes where the mask is set.
    #[inline]
    #[target_feature(enable = "avx2")]
    pub(super) fn negated_where(mut self, mask: __m256i) -> Self {
        for limb in &mut self.0 {
            *limb = _mm256_sub_epi64(_mm256_xor_si256(*limb, mask), mask);
        }
        self
    }

    /// Propagates carries: every limb ends in `0..2^28`, except the highest, which is signed.
    #[inline]
    #[target_feature(enable = "avx2")]
    pub(super) fn carried(mut self) -> Self {
        let [lower @ .., highest] = &mut self.0;
        let mut carry = splat(0);
        for limb in lower {
            let sum = _mm256_add_epi64(*limb, carry);
            (*limb, carry) = (low_bits(sum), carry_of(sum));
        }
        *highest = _mm256_add_epi64(*highest, carry);
        self
    }

    /// The product; see [`sum_of_products`].
    #[inline]
    #[target_feature(enable = "avx2")]
    pub(super) fn times(&self, other: &Self) -> Self {
        sum_of_products([(self, other)])
    }
}

/// The sum of the products of one or two pairs, carried. The factors' limbs must be within `2^29` of zero, as
/// those of a sum or difference of two carried numbers are.
#[inline(never)]
#[target_feature(enable = "avx2")]
pub(super) fn sum_of_products<const T: usize>(pairs: [(&Fp4, &Fp4); T]) -> Fp4 {
    // A limb gathers 14 T products below 2^58, 14 below 2^56 and a carry: less than 2^63.
    const { assert!(T <= 2) };
    let modulus = modulus();
    let mut t = [splat(0); LIMBS];
    for i in 0..LIMBS {
        for (a, b) in pairs {
            add_product(&mut t, a.0[i], b);
        }
        let m = low_bits(_mm256_mul_epi32(t[0], splat(NEGATED_INVERSE & LIMB_MASK)));
        add_product(&mut t, m, &modulus);
        let [lowest, higher @ ..] = t;
        t = [splat(0); LIMBS];
        t[..LIMBS - 1].copy_from_slice(&higher);
        t[0] = _mm256_add_epi64(t[0], carry_of(lowest));
    }
    Fp4(t).carried()
}

#[inline]
#[target_feature(enable = "avx2")]
fn add_product(t: &mut [__m256i; LIMBS], a: __m256i, b: &Fp4) {
    // Without `black_box`, the compiler widens `b` before the caller's loop and then needs three
    // multiplications for one.
    for (t, b) in t.iter_mut().zip(&black_box(b).0) {
        *t = _mm256_add_epi64(*t, _mm256_mul_epi32(a, *b));
    }
}

#[inline]
#[target_feature(enable = "avx2")]
fn modulus() -> Fp4 {
    let mut limbs = [splat(0); LIMBS];
    for (limb, value) in limbs.iter_mut().zip(&MODULUS_LIMBS) {
        *limb = splat(*value);
    }
    Fp4(limbs)
}

/// One value for each lane.
#[inline]
#[target_feature(enable = "avx2")]
pub(super) fn lanes([a, b, c, d]: [u64; 4]) -> __m256i {
    _mm256_setr_epi64x(a.cast_signed(), b.cast_signed(), c.cast_signed(), d.cast_signed())
}

/// The same value in all lanes.
#[inline]
#[target_feature(enable = "avx2")]
pub(super) fn splat(value: u64) -> __m256i {
    _mm256_set1_epi64x(value.cast_signed())
}

#[inline]
#[target_feature(enable = "avx2")]
fn low_bits(limb: __m256i) -> __m256i {
    _mm256_and_si256(limb, splat(LIMB_MASK))
}

/// A signed limb divided by `2^28`, rounded down. AVX2 has no signed shift of 64 bits, so the limb is made
/// positive first.
#[inline]
#[target_feature(enable = "avx2")]
fn carry_of(limb: __m256i) -> __m256i {
    const OFFSET: u64 = 1 << 63;
    let shifted = _mm256_srlv_epi64(_mm256_add_epi64(limb, splat(OFFSET)), splat(LIMB_BITS as u64));
    _mm256_sub_epi64(shifted, splat(OFFSET >> LIMB_BITS))
}

/// Shifts a word that starts at bit `from` of a number to align with a word at bit `to`.
#[inline]
#[target_feature(enable = "avx2")]
fn realigned(word: __m256i, from: usize, to: usize) -> __m256i {
    let distance = splat(from.abs_diff(to) as u64);
    if from < to { _mm256_srlv_epi64(word, distance) } else { _mm256_sllv_epi64(word, distance) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bls::base_field::{mul, neg, sub};
    use proptest::prelude::*;

    fearless_simd::kernel!(
        fn compare(_avx2: Avx2, a: [Fp; 4], b: [Fp; 4]) {
            let (x, y) = (Fp4::load::<SAME_NUMBER>(a.each_ref()), Fp4::load::<SAME_NUMBER>(b.each_ref()));
            let each = |plain: fn(&Fp, &Fp) -> Fp| [0, 1, 2, 3].map(|i| plain(&a[i], &b[i]));
            assert_eq!(Fp4::load::<2>(a.each_ref()).store::<2>(), a);
            assert_eq!(x.minus(&y).carried().store::<SAME_NUMBER>(), each(sub));
            assert_eq!(x.minus(&y).times(&y).store::<SAME_NUMBER>(), each(|a, b| mul(&sub(a, b), b)));
            let sum = x.plus(&y);
            let twice_the_square = each(|a, b| mul(&add(&add(a, b), &add(a, b)), &add(a, b)));
            assert_eq!(sum_of_products([(&sum, &sum); 2]).store::<SAME_NUMBER>(), twice_the_square);
        }
    );

    /// Often the least and the greatest, and one whose limbs are all full.
    fn number() -> impl Strategy<Value = Fp> {
        prop_oneof![
            Just([0; 6]),
            Just(neg(&[1, 0, 0, 0, 0, 0])),
            Just([!0, !0, !0, !0, !0, MODULUS[5] - 1]),
            any::<Fp>().prop_map(|limbs| mul(&limbs, &ONE)),
        ]
    }

    proptest! {
        #[test]
        fn lanes_agree_with_the_portable_field(a in prop::array::uniform4(number()), b in prop::array::uniform4(number())) {
            if let Some(avx2) = fearless_simd::Level::new().as_avx2() {
                compare(avx2, a, b);
            }
        }
    }
}
