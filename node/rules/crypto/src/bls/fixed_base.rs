//! Many multiples of one point of G2, each by its own secret key.
//!
//! Every key becomes four odd digits of 64 bits in base `u` ([`Digits`]), and a digit `d` becomes ten or more
//! odd windows: `d = sum w_j 2^(start of j)`, where a window of `b` bits is one of `±1, ±3, .. ±(2^b - 1)`. A
//! table holds these multiples of the point for every place, so a digit is one entry of each row added up. It
//! serves all four digits, because `psi` multiplies by `-u`. There are no doublings.
//!
//! All keys do the same additions, so they are done in affine coordinates with one inversion for all.
//!
//! # Constant time
//!
//! A lookup reads every entry of the row. Affine addition has no formula for equal or opposite points, and
//! needs none here: a digit's partial sum is smaller than the next term; the sum of a digit is odd, and that
//! of the next, times `u`, is even; and the two halves of a key are opposite only for the key zero, and equal
//! only for the keys 2 and `r - 2`. With one of these keys there is no result, and the caller leaves the
//! batch to `blst`. Buffers that depend on keys are wiped, and the results are affine, so they reveal nothing
//! of how they were computed. `scripts/constant-time` checks the built program.

#[cfg(target_arch = "x86_64")]
mod avx2;
#[cfg(target_arch = "x86_64")]
mod lanes;

use super::SecretKey;
use super::base_field::{Fp2, ONE, invert, mul};
use super::digits::{Digit, Digits};
use super::endomorphism::psi_of;
use crate::montgomery::mask_of;
use blst::min_pk::AggregateSignature;
use blst::{blst_p2, blst_p2_affine};
use std::hint::black_box;
use zeroize::{Zeroize, Zeroizing};

/// Bits of the windows, lowest first. A row has half as many entries as its window has values.
const WINDOWS: &[u32] = &[7, 7, 7, 7, 6, 6, 6, 6, 6, 6];
/// [`WINDOWS`] for few keys: 200 entries instead of 448, but 13 additions per digit instead of 10.
const WINDOWS_FOR_FEW: &[u32] = &[5, 5, 5, 5, 5, 5, 5, 5, 5, 5, 5, 5, 4];
/// Fewest keys that use the larger table (`scripts/bench bls`).
pub(super) const MANY: usize = 48;
/// Entries of the longest row.
const MOST_ENTRIES: usize = 64;
/// Bits of a digit.
const DIGIT_BITS: u32 = 64;

const _: () = assert!(bits(WINDOWS) == DIGIT_BITS && bits(WINDOWS_FOR_FEW) == DIGIT_BITS);

const fn bits(windows: &[u32]) -> u32 {
    match windows {
        [] => 0,
        [first, others @ ..] => {
            assert!(1 << *first <= 2 * MOST_ENTRIES);
            first.saturating_add(bits(others))
        }
    }
}

/// A point of the curve that is not infinity.
#[derive(Clone, Copy, Default, Zeroize)]
struct Point {
    x: Fp2,
    y: Fp2,
}

/// One window of all digits: the multiples `1, 3, 5, ..` of the point, times `2^start`.
struct Row {
    start: u32,
    bits: u32,
    entries: Vec<Limbs>,
}

/// A table entry: a point as one flat array, which makes reading all entries twice as fast.
type Limbs = [u64; 24];

/// Odd multiples of a point.
pub(super) struct Table(Vec<Row>);

impl Table {
    /// Builds the table of a subgroup point, sized for this many keys; `None` for infinity.
    pub(super) fn new(point: &blst_p2_affine, keys: usize) -> Option<Self> {
        let windows = if keys < MANY { WINDOWS_FOR_FEW } else { WINDOWS };
        let powers = powers_of_two(point);
        let mut start = 0u32;
        let mut rows = Vec::with_capacity(windows.len());
        for &bits in windows {
            rows.push(Row {
                start,
                bits,
                entries: vec![powers.get(usize::try_from(start).ok()?)?.to_limbs()],
            });
            start = start.saturating_add(bits);
        }
        // Each round doubles the rows that are not full: 1, then 1 + 2, then 1 + 4 and 3 + 4, and so on.
        for round in 1..DIGIT_BITS {
            let growing = || rows.iter().filter(|row| row.bits > round);
            let power =
                |row: &Row| powers.get(usize::try_from(row.start.saturating_add(round)).ok()?).copied();
            let mut sums: Vec<Point> =
                growing().flat_map(|row| row.entries.iter().map(Point::from_limbs)).collect();
            if sums.is_empty() {
                break;
            }
            let terms = growing().map(|row| Some(vec![power(row)?; row.entries.len()]));
            add_each(&mut sums, &terms.collect::<Option<Vec<_>>>()?.concat())?;
            let mut sums = sums.into_iter().map(Point::to_limbs);
            for row in rows.iter_mut().filter(|row| row.bits > round) {
                row.entries.extend(sums.by_ref().take(row.entries.len()));
            }
        }
        Some(Self(rows))
    }

    /// Multiplies the point by each key, in order; `None` if a key is 2 or `r - 2`.
    pub(super) fn multiply(&self, keys: &[&SecretKey]) -> Option<Vec<blst_p2_affine>> {
        let digits: Vec<Digits> = keys.iter().map(|key| Digits::of(key)).collect();
        #[cfg(target_arch = "x86_64")]
        if let Some(avx2) = detect_avx2() {
            return avx2::multiply(avx2, self, &digits);
        }
        self.multiply_portably(&digits)
    }

    fn multiply_portably(&self, keys: &[Digits]) -> Option<Vec<blst_p2_affine>> {
        // All lowest digits, then all second ones, and so on.
        let digits = || (0..4usize).flat_map(|place| keys.iter().map(move |digits| digits.0[place]));
        let count = keys.len().saturating_mul(4);
        let (mut sums, mut terms) = (points(count), points(count));
        let (lowest, others) = self.0.split_first()?;
        sums.extend(digits().map(|digit| lowest.select(digit)));
        for row in others {
            terms.clear();
            terms.extend(digits().map(|digit| row.select(digit)));
            add_each(&mut sums, &terms)?;
        }
        // With u = -psi: d_0 + u d_1 and d_2 + u d_3, then these halves with u^2 = psi^2.
        let [zeroth, first, second, third] = quarters(&sums)?;
        let mut halves = points(count);
        halves.extend(zeroth.iter().chain(second));
        terms.clear();
        terms.extend(first.iter().chain(third).map(|point| point.psi().negated()));
        add_each(&mut halves, &terms)?;
        let (low, high) = halves.split_at_mut(keys.len());
        terms.clear();
        terms.extend(high.iter().map(|point| point.psi().psi()));
        add_each(low, &terms)?;
        Some(low.iter().map(|point| blst_p2_affine { x: point.x.into(), y: point.y.into() }).collect())
    }
}

#[cfg(target_arch = "x86_64")]
fn detect_avx2() -> Option<fearless_simd::Avx2> {
    fearless_simd::Level::new().as_avx2()
}

/// The name of the code that [`Table::multiply`] runs on this processor.
pub(super) fn path() -> &'static str {
    #[cfg(target_arch = "x86_64")]
    if detect_avx2().is_some() {
        return "avx2";
    }
    "portable"
}

/// A buffer for key-dependent points. It must not grow, or a copy would stay in memory.
fn points(count: usize) -> Zeroizing<Vec<Point>> {
    Zeroizing::new(Vec::with_capacity(count))
}

fn quarters(points: &[Point]) -> Option<[&[Point]; 4]> {
    let mut quarters = points.chunks_exact(points.len().checked_div(4)?);
    Some([quarters.next()?, quarters.next()?, quarters.next()?, quarters.next()?])
}

impl Row {
    /// Returns the entry's index for this window of the digit, and a mask that is set if it must be negated.
    fn place_of(&self, digit: Digit) -> (u64, u64) {
        // An odd d below 2^64 is the sum of b_i 2^i with b_i = ±1, where b_i is +1 if bit i of d / 2 + 2^63
        // is set.
        let signs = digit.magnitude >> 1 | 1 << 63;
        let window = signs.unbounded_shr(self.start);
        let is_negative = mask_of(window.unbounded_shr(self.bits.saturating_sub(1)) & 1 == 0);
        let wanted = (window ^ is_negative) & 1u64.unbounded_shl(self.bits.saturating_sub(1)).wrapping_sub(1);
        (wanted, is_negative ^ digit.negative)
    }

    /// The point for this window of the digit.
    fn select(&self, digit: Digit) -> Point {
        let (wanted, negative) = self.place_of(digit);
        let mut masks = [0u64; MOST_ENTRIES];
        for (place, mask) in (0u64..).zip(&mut masks) {
            *mask = u64::from(place == wanted).wrapping_neg();
        }
        // Hide the masks, as in `mask_of`.
        let masks: &[u64; MOST_ENTRIES] = black_box(&masks);
        let mut limbs = [0u64; 24];
        for (entry, mask) in self.entries.iter().zip(masks) {
            for (limb, other) in limbs.iter_mut().zip(entry) {
                *limb |= other & mask;
            }
        }
        Point::from_limbs(&limbs).negated_where(negative)
    }
}

impl Point {
    fn psi(&self) -> Self {
        let (x, y) = psi_of(&self.x, &self.y);
        Self { x, y }
    }

    fn negated(&self) -> Self {
        Self { x: self.x, y: self.y.negated() }
    }

    /// Negates the point if the mask is set.
    fn negated_where(&self, mask: u64) -> Self {
        let mut y = self.y;
        for (own, opposite) in y.0.as_flattened_mut().iter_mut().zip(self.y.negated().0.as_flattened()) {
            *own ^= mask & (*own ^ opposite);
        }
        Self { x: self.x, y }
    }

    fn to_limbs(self) -> Limbs {
        let mut limbs = [0; 24];
        let parts = [self.x.0, self.y.0];
        limbs.iter_mut().zip(parts.as_flattened().as_flattened()).for_each(|(to, from)| *to = *from);
        limbs
    }

    fn from_limbs(limbs: &Limbs) -> Self {
        let mut parts = [[[0; 6]; 2]; 2];
        parts.as_flattened_mut().as_flattened_mut().copy_from_slice(limbs);
        let [x, y] = parts.map(Fp2);
        Self { x, y }
    }
}

/// The point times `1, 2, 4, .. 2^63`.
fn powers_of_two(point: &blst_p2_affine) -> Vec<Point> {
    let mut power = AggregateSignature::from_signature(&(*point).into());
    let mut powers = Vec::new();
    for _ in 0..DIGIT_BITS {
        powers.push(blst_p2::from(power));
        let same = power;
        power.add_aggregate(&same);
    }
    let affine = blst::p2_affines::from(&powers);
    affine.as_slice().iter().map(|point| Point { x: point.x.into(), y: point.y.into() }).collect()
}

/// Adds each term to its sum; `None` if any term is equal or opposite to its sum.
fn add_each(sums: &mut [Point], terms: &[Point]) -> Option<()> {
    // Batch inversion (Montgomery's trick): each inverse is derived from that of the running product. Only
    // norms are inverted, which lie in the base field: 1 / d is the conjugate of d divided by the norm of d.
    let mut norms = Zeroizing::new(Vec::with_capacity(sums.len()));
    let mut product = ONE;
    for (sum, term) in sums.iter().zip(terms) {
        let norm = term.x.minus(&sum.x).norm();
        norms.push((norm, product));
        product = mul(&product, &norm);
    }
    let mut inverse = invert(&product)?;
    for ((sum, term), (norm, before)) in sums.iter_mut().zip(terms).zip(norms.iter()).rev() {
        let difference = term.x.minus(&sum.x);
        let slope = term.y.minus(&sum.y).times(&difference.conjugate()).scaled(&mul(&inverse, before));
        inverse = mul(&inverse, norm);
        let x = slope.squared().minus(&sum.x).minus(&term.x);
        let y = slope.times(&sum.x.minus(&x)).minus(&sum.y);
        *sum = Point { x, y };
    }
    Some(())
}
