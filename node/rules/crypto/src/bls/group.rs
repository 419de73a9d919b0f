//! Operations on public keys: sums with public weights, and a point times a secret.

use super::{BlsError, PublicKey, SecretKey};
use crate::field::{SCALAR_BITS, Scalar};
use blst::MultiPoint;

impl PublicKey {
    /// `sum weight * key`. Weights are public: the time depends on them.
    ///
    /// # Errors
    /// [`BlsError::PublicKey`] if `parts` is empty, or the sum is infinity, which is no key.
    pub fn combine<'k>(parts: impl IntoIterator<Item = (&'k Self, Scalar)>) -> Result<Self, BlsError> {
        let (mut points, mut weights) = (Vec::new(), Vec::new());
        for (key, weight) in parts {
            points.push(key.affine());
            weights.extend_from_slice(&weight.to_le_bytes());
        }
        if points.is_empty() {
            return Err(BlsError::PublicKey);
        }
        Self::from_group_point(points.as_slice().mult(&weights, SCALAR_BITS))
    }

    /// This point times a secret, in constant time: the Diffie-Hellman shared point.
    ///
    /// For the throwaway keys of a ceremony, never for a share. The safe API of `blst` multiplies a given
    /// point only by its multi-scalar call, which is constant-time for a single point only;
    /// `scripts/constant-time` checks that it stays so.
    pub fn times_secret(&self, secret: &SecretKey) -> Self {
        let mut scalar = secret.to_be_bytes();
        scalar.reverse();
        let product = [self.affine()].as_slice().mult(scalar.as_slice(), SCALAR_BITS);
        // Neither factor is zero and the order is prime, so the product is a key; `self` is never returned.
        Self::from_group_point(product).unwrap_or(*self)
    }

    /// Wraps a point computed from members of the group; rejects infinity.
    fn from_group_point(point: blst::blst_p1) -> Result<Self, BlsError> {
        let point = blst::min_pk::AggregatePublicKey::from(point).to_public_key();
        if blst::blst_p1_affine::from(point) == blst::blst_p1_affine::default() {
            return Err(BlsError::PublicKey);
        }
        Ok(Self::from_valid(point))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use rand_chacha::ChaCha20Rng;

    #[test]
    fn points_follow_their_scalars() {
        let mut rng = ChaCha20Rng::seed_from_u64(9);
        let scalars: [Scalar; 3] = std::array::from_fn(|_| Scalar::random(&mut rng));
        let key = |scalar| SecretKey::from_scalar(scalar).unwrap();
        let keys = scalars.map(|scalar| key(scalar).public_key());
        let weights = [1, 5, 7].map(Scalar::from);
        let sum = scalars.iter().zip(weights).fold(Scalar::ZERO, |sum, (a, w)| sum.plus(a.times(w)));
        assert_eq!(PublicKey::combine(keys.iter().zip(weights)), Ok(key(sum).public_key()));
        assert_eq!(keys[0].times_secret(&key(scalars[1])), keys[1].times_secret(&key(scalars[0])));
        assert_eq!(keys[0].times_secret(&key(scalars[1])), key(scalars[0].times(scalars[1])).public_key());
        let minus_one = Scalar::ZERO.minus(Scalar::ONE);
        let nothing = [(&keys[0], Scalar::ONE), (&keys[0], minus_one)];
        assert_eq!(PublicKey::combine(nothing), Err(BlsError::PublicKey));
        assert_eq!(PublicKey::combine([]), Err(BlsError::PublicKey));
    }
}
