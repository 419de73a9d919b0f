//! Two cheap maps of the G2 curve that the safe API of `blst` lacks: point negation and `psi`.
//!
//! `psi(x, y) = (conj(x) c_x, conj(y) c_y)` is an endomorphism of the whole curve. On the subgroup it is
//! multiplication by `-u`, where `u` is [`PARAMETER`]: a quarter of a 255-bit multiplication for the price of
//! four products. Outside the subgroup this does not hold, so a caller that multiplies unchecked points with
//! it must verify the result.

use super::base_field::{Fp2, add, mul, neg, sub};
use blst::blst_p2_affine;

/// The parameter of the curve without its sign, `u`. The order of the group is `u^4 - u^2 + 1`.
pub(crate) const PARAMETER: u64 = 0xd201_0000_0001_0000;
/// The imaginary part of `c_x = (1 + i)^-((p - 1) / 3)`; its real part is zero.
pub(super) const PSI_X: [u64; 6] = [
    0x890d_c9e4_8675_45c3,
    0x2af3_2253_3285_a5d5,
    0x5088_0866_309b_7e2c,
    0xa20d_1b8c_7e88_1024,
    0x14e4_f04f_e2db_9068,
    0x14e5_6d3f_1564_853a,
];
/// The real part of `c_y = (1 + i)^-((p - 1) / 2)`; its imaginary part is the negative.
pub(super) const PSI_Y: [u64; 6] = [
    0x3e2f_585d_a55c_9ad1,
    0x4294_213d_86c1_8183,
    0x3828_44c8_8b62_3732,
    0x92ad_2afd_1910_3e18,
    0x1d79_4e4f_ac7c_f0b9,
    0x0bd5_92fc_7d82_5ec8,
];

/// `-P`.
pub(crate) fn negate(point: &blst_p2_affine) -> blst_p2_affine {
    blst_p2_affine { x: point.x, y: Fp2::from(point.y).negated().into() }
}

/// `psi(P)`, which is `[-u]P` for a point of the subgroup. Infinity, `(0, 0)` in this form, stays infinity.
pub(crate) fn psi(point: &blst_p2_affine) -> blst_p2_affine {
    let (x, y) = psi_of(&point.x.into(), &point.y.into());
    blst_p2_affine { x: x.into(), y: y.into() }
}

/// As [`psi`], coordinate by coordinate.
pub(super) fn psi_of(Fp2([x0, x1]): &Fp2, Fp2([y0, y1]): &Fp2) -> (Fp2, Fp2) {
    // conj(x) * (0, k) = (k x1, k x0); conj(y) * (k, -k) = (k (y0 - y1), -k (y0 + y1)).
    let x = Fp2([mul(x1, &PSI_X), mul(x0, &PSI_X)]);
    (x, Fp2([mul(&sub(y0, y1), &PSI_Y), neg(&mul(&add(y0, y1), &PSI_Y))]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bls::{SecretKey, Signature, sign};
    use crate::field::Scalar;
    use rand::SeedableRng;
    use rand_chacha::ChaCha20Rng;
    use types::Root;

    /// Multiplying the key multiplies the signature; `blst` signs, so it is the judge of both maps.
    #[test]
    fn maps_agree_with_signatures_of_multiplied_keys() {
        let mut rng = ChaCha20Rng::seed_from_u64(5);
        for i in 0..8 {
            let key = Scalar::random(&mut rng);
            let point = |key: Scalar| {
                let made = sign(&SecretKey::from_scalar(key).unwrap(), Root::repeat_byte(i));
                Signature::from_bytes(&made).unwrap().affine()
            };
            let minus_u = Scalar::ZERO.minus(Scalar::from(PARAMETER));
            assert_eq!(negate(&point(key)), point(Scalar::ZERO.minus(key)));
            assert_eq!(psi(&point(key)), point(key.times(minus_u)));
        }
        let infinity = blst_p2_affine::default();
        assert!(negate(&infinity) == infinity && psi(&infinity) == infinity);
    }
}
