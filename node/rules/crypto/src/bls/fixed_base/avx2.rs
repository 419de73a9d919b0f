//! [`Table::multiply`] with AVX2: the same steps as the portable path, for four keys side by side.

use super::lanes::{Fp4, SAME_NUMBER, lanes, splat, sum_of_products};
use super::{Row, Table};
use crate::bls::base_field::{Fp2, ONE, invert, mul};
use crate::bls::digits::Digits;
use crate::bls::endomorphism::{PSI_X, PSI_Y};
use blst::blst_p2_affine;
use std::arch::x86_64::{__m256i, _mm256_and_si256, _mm256_cmpeq_epi64, _mm256_or_si256};
use std::hint::black_box;
use zeroize::{Zeroize, Zeroizing};

// Coordinates are loaded as (x / 4^2, y / 4^3), a point of an isomorphic curve with the same formula for
// addition. That keeps the x of a term below 16 p, and that of any sum within 300 p of zero, without any
// reduction.
const X_SHIFT: usize = SAME_NUMBER - 4;
const Y_SHIFT: usize = SAME_NUMBER - 6;

fearless_simd::kernel!(
    /// As [`Table::multiply`].
    pub(super) fn multiply(_avx2: Avx2, table: &Table, keys: &[Digits]) -> Option<Vec<blst_p2_affine>> {
        let groups: Vec<_> = keys.chunks(4).collect();
        // The lowest digits of all groups, then the third, second and fourth: each of the two last steps adds
        // one half to the other.
        let digits: Vec<_> =
            [0, 2, 1, 3].iter().flat_map(|place| groups.iter().map(|group| (*group, *place))).collect();
        let select = |row, i: usize| Point4::select(row, digits[i].0, digits[i].1);
        // Neither list may grow: it would leave a stale copy.
        let mut scratch = Zeroizing::new(Vec::with_capacity(digits.len()));
        let mut sums = Zeroizing::new(Vec::with_capacity(digits.len()));
        let (lowest, others) = table.0.split_first()?;
        sums.extend((0..digits.len()).map(|i| select(lowest, i)));
        for row in others {
            add_each(&mut sums, |i| select(row, i), &mut scratch)?;
        }
        let (halves, odd) = sums.split_at_mut(digits.len() / 2);
        add_each(halves, |i| odd[i].times_u(), &mut scratch)?;
        let (low, high) = halves.split_at_mut(groups.len());
        add_each(low, |i| high[i].times_u().times_u(), &mut scratch)?;
        Some(low.iter().flat_map(|sum| sum.store()).take(keys.len()).collect())
    }
);

/// As [`super::add_each`]; `term` gives the term for each index of `sums`.
#[target_feature(enable = "avx2")]
fn add_each(
    sums: &mut [Point4],
    term: impl Fn(usize) -> Point4,
    additions: &mut Vec<Addition>,
) -> Option<()> {
    let mut product = Fp4::load::<SAME_NUMBER>([&ONE; 4]);
    additions.clear();
    for (i, sum) in sums.iter().enumerate() {
        additions.push(Addition::begin(sum, &term(i), &product));
        product = product.times(&additions.last()?.norm);
    }
    let mut inverse = invert_each(&product)?;
    for (sum, addition) in sums.iter_mut().zip(additions).rev() {
        addition.finish(sum, &inverse);
        inverse = inverse.times(&addition.norm);
    }
    Some(())
}

/// Four points; each coordinate as its real and imaginary part.
#[derive(Zeroize)]
struct Point4 {
    x: [Fp4; 2],
    y: [Fp4; 2],
}

impl Point4 {
    /// Looks up one digit of up to four keys in the row. Spare lanes repeat keys.
    #[target_feature(enable = "avx2")]
    fn select(row: &Row, keys: &[Digits], place: usize) -> Self {
        let (mut wanted, mut negative) = ([0; 4], [0; 4]);
        for (lane, key) in (0..4).zip(keys.iter().cycle()) {
            (wanted[lane], negative[lane]) = row.place_of(key.0[place]);
        }
        let ([x0, x1], [y0, y1]) = (&read::<0>(row, wanted), &read::<12>(row, wanted));
        let y = |words| Fp4::from_words::<Y_SHIFT>(words).negated_where(lanes(negative));
        Self { x: [Fp4::from_words::<X_SHIFT>(x0), Fp4::from_words::<X_SHIFT>(x1)], y: [y(y0), y(y1)] }
    }

    /// Returns `-psi(P)`, which is `u` times the point.
    #[target_feature(enable = "avx2")]
    fn times_u(&self) -> Self {
        let (for_x, for_y) = (&Fp4::load::<SAME_NUMBER>([&PSI_X; 4]), &Fp4::load::<SAME_NUMBER>([&PSI_Y; 4]));
        let ([x0, x1], [y0, y1]) = (&self.x, &self.y);
        Self {
            x: [x1.times(for_x), x0.times(for_x)],
            y: [y1.minus(y0).times(for_y), y0.plus(y1).times(for_y)],
        }
    }

    #[target_feature(enable = "avx2")]
    fn store(&self) -> [blst_p2_affine; 4] {
        let x = self.x.each_ref().map(|part| part.store::<X_SHIFT>());
        let y = self.y.each_ref().map(|part| part.store::<Y_SHIFT>());
        [0, 1, 2, 3]
            .map(|i| blst_p2_affine { x: Fp2([x[0][i], x[1][i]]).into(), y: Fp2([y[0][i], y[1][i]]).into() })
    }
}

/// Reads, for each lane, the coordinate at word `FROM` of its `wanted` entry. All entries are read.
#[target_feature(enable = "avx2")]
fn read<const FROM: usize>(row: &Row, wanted: [u64; 4]) -> [[__m256i; 6]; 2] {
    let mut words = [[splat(0); 6]; 2];
    for (place, entry) in row.entries.iter().enumerate() {
        // Hidden as in `mask_of`.
        let mask = black_box(_mm256_cmpeq_epi64(lanes(wanted), splat(place as u64)));
        for (word, other) in words.as_flattened_mut().iter_mut().zip(&entry[FROM..]) {
            *word = _mm256_or_si256(*word, _mm256_and_si256(splat(*other), mask));
        }
    }
    words
}

/// An addition that waits for the shared inversion.
#[derive(Zeroize)]
struct Addition {
    /// The sum of both points' `x`.
    both_x: [Fp4; 2],
    /// The slope of the line through both points, times `norm`.
    numerator: [Fp4; 2],
    /// The norm of the difference of their `x`.
    norm: Fp4,
    /// The product of the norms of all earlier additions.
    before: Fp4,
}

impl Addition {
    #[target_feature(enable = "avx2")]
    fn begin(sum: &Point4, term: &Point4, before: &Fp4) -> Self {
        let (a, b) = (&term.y[0].minus(&sum.y[0]), &term.y[1].minus(&sum.y[1]));
        let (c, d) = (&term.x[0].minus(&sum.x[0]), &term.x[1].minus(&sum.x[1]));
        let minus_d = &sum.x[1].minus(&term.x[1]);
        Self {
            both_x: [sum.x[0].plus(&term.x[0]), sum.x[1].plus(&term.x[1])],
            // (a + b i) (c - d i)
            numerator: [sum_of_products([(a, c), (b, d)]), sum_of_products([(b, c), (a, minus_d)])],
            norm: sum_of_products([(c, c), (d, d)]),
            before: *before,
        }
    }

    /// Adds the term to `sum`; `inverse` is `1 / (before * norm)`.
    #[target_feature(enable = "avx2")]
    fn finish(&self, sum: &mut Point4, inverse: &Fp4) {
        let by_norm = inverse.times(&self.before);
        // The slope is a + b i.
        let (a, b) = (&self.numerator[0].times(&by_norm), &self.numerator[1].times(&by_norm));
        let x = [
            a.plus(b).times(&a.minus(b)).minus(&self.both_x[0]).carried(),
            a.plus(a).times(b).minus(&self.both_x[1]).carried(),
        ];
        let (c, d, minus_d) = (&sum.x[0].minus(&x[0]), &sum.x[1].minus(&x[1]), &x[1].minus(&sum.x[1]));
        sum.y[0] = sum_of_products([(a, c), (b, minus_d)]).minus(&sum.y[0]).carried();
        sum.y[1] = sum_of_products([(a, d), (b, c)]).minus(&sum.y[1]).carried();
        sum.x = x;
    }
}

/// Inverts four numbers with a single inversion; `None` if any is zero.
#[target_feature(enable = "avx2")]
fn invert_each(numbers: &Fp4) -> Option<Fp4> {
    let [a, b, c, d] = &numbers.store::<SAME_NUMBER>();
    let (ab, cd) = (mul(a, b), mul(c, d));
    let by_all = invert(&mul(&ab, &cd))?;
    let (by_ab, by_cd) = (&mul(&by_all, &cd), &mul(&by_all, &ab));
    Some(Fp4::load::<SAME_NUMBER>([&mul(by_ab, b), &mul(by_ab, a), &mul(by_cd, d), &mul(by_cd, c)]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bls::tests::special_scalars;
    use crate::bls::{HashedRoot, SecretKey};

    /// Other tests hold the path of this processor to `blst`; this one holds the portable path to the same
    /// results.
    #[test]
    fn both_paths_give_the_same_multiples() {
        let Some(avx2) = fearless_simd::Level::new().as_avx2() else { return };
        let digits = |scalar| Digits::of(&SecretKey::from_scalar(scalar).unwrap());
        let keys: Vec<_> = special_scalars().into_iter().map(digits).collect();
        for size in [4, 1000] {
            let table = Table::new(HashedRoot::new(types::Root::repeat_byte(7)).point(), size).unwrap();
            for keys in keys.chunks(7) {
                assert_eq!(multiply(avx2, &table, keys), table.multiply_portably(keys));
            }
        }
    }
}
