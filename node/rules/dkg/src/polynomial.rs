//! Secret-sharing polynomials, and the public commitments to their coefficients.
//!
//! An operator's x-coordinate is its registry id: `x = id`. The wire format uses an index, `id - 1`.

use crypto::bls::{BlsError, PublicKey, SecretKey};
use crypto::field::{Scalar, evaluate};
use rand::CryptoRng;
use types::{OperatorId, PublicKeyBytes};
use zeroize::Zeroizing;

/// A secret polynomial, constant term first. Wiped when dropped.
pub struct Polynomial(Zeroizing<Vec<Scalar>>);

impl Polynomial {
    /// A random polynomial with `threshold` coefficients. The first is `secret`, if there is one to be
    /// shared.
    pub fn random(threshold: usize, secret: Option<&SecretKey>, rng: &mut dyn CryptoRng) -> Self {
        let mut coefficients = Zeroizing::new(Vec::with_capacity(threshold));
        coefficients.push(secret.map_or_else(|| Scalar::random(rng), |secret| *secret.to_scalar()));
        while coefficients.len() < threshold {
            coefficients.push(Scalar::random(rng));
        }
        Self(coefficients)
    }

    /// An operator's sub-share.
    pub fn at(&self, operator: OperatorId) -> Zeroizing<Scalar> {
        Zeroizing::new(evaluate(&self.0, Scalar::from(operator.0)))
    }

    /// Commits to each coefficient.
    ///
    /// # Errors
    /// [`BlsError`] when a coefficient is zero, which is negligibly unlikely.
    pub fn commitments(&self) -> Result<Vec<PublicKey>, BlsError> {
        let commit = |coefficient: &Scalar| SecretKey::from_scalar(*coefficient).map(|key| key.public_key());
        self.0.iter().map(commit).collect()
    }
}

/// The public key of an operator's share, from the commitments; `None` for infinity.
pub fn point_at(commitments: &[PublicKey], operator: OperatorId) -> Option<PublicKey> {
    let x = Scalar::from(operator.0);
    let powers = std::iter::successors(Some(Scalar::ONE), |power| Some(power.times(x)));
    PublicKey::combine(commitments.iter().zip(powers)).ok()
}

/// Interpolates the commitments of the polynomial through these points, one per point, with Lagrange basis
/// coefficients as weights. `None` for repeated ids, or when a commitment is infinity.
pub fn through(points: &[(OperatorId, PublicKey)]) -> Option<Vec<PublicKey>> {
    let places: Vec<Scalar> = points.iter().map(|(id, _)| Scalar::from(id.0)).collect();
    let bases: Vec<Vec<Scalar>> =
        (0..places.len()).map(|own| lagrange_basis(&places, own)).collect::<Option<_>>()?;
    let commitment = |power: usize| {
        let weights = bases.iter().filter_map(|basis| basis.get(power).copied());
        PublicKey::combine(points.iter().map(|(_, point)| point).zip(weights)).ok()
    };
    (0..places.len()).map(commitment).collect()
}

/// Coefficients of the Lagrange polynomial that is 1 at `places[own]` and 0 at the others.
fn lagrange_basis(places: &[Scalar], own: usize) -> Option<Vec<Scalar>> {
    let here = *places.get(own)?;
    let (mut coefficients, mut scale) = (vec![Scalar::ONE], Scalar::ONE);
    for (_, there) in places.iter().enumerate().filter(|(at, _)| *at != own) {
        // Multiplied by (x - there).
        let shifted = std::iter::once(Scalar::ZERO).chain(coefficients.iter().copied());
        let lowered = coefficients.iter().copied().chain([Scalar::ZERO]);
        coefficients = shifted.zip(lowered).map(|(up, same)| up.minus(same.times(*there))).collect();
        scale = scale.times(here.minus(*there));
    }
    let scale = scale.invert()?;
    Some(coefficients.into_iter().map(|coefficient| coefficient.times(scale)).collect())
}

/// Parses concatenated points; `None` if one is invalid.
pub fn read_points(bytes: &[u8]) -> Option<Vec<PublicKey>> {
    let points = bytes.chunks(PublicKeyBytes::LEN);
    points.map(|point| PublicKey::from_bytes(&PublicKeyBytes::try_from(point).ok()?).ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use rand_chacha::ChaCha20Rng;

    #[test]
    fn commitments_are_found_again_from_enough_points() {
        let mut rng = ChaCha20Rng::seed_from_u64(3);
        for threshold in [3, 5, 7, 9] {
            let polynomial = Polynomial::random(threshold, None, &mut rng);
            let commitments = polynomial.commitments().unwrap();
            let point = |id: u64| {
                let id = OperatorId(id);
                (id, SecretKey::from_scalar(*polynomial.at(id)).unwrap().public_key())
            };
            let points: Vec<_> = [1, 2, 40, 7, 1000, 12, 13, 500, 33].map(point).into_iter().collect();
            for (id, key) in &points {
                assert_eq!(point_at(&commitments, *id), Some(*key));
            }
            assert_eq!(through(&points[..threshold]), Some(commitments));
        }
        let key = SecretKey::from_scalar(Scalar::ONE).unwrap().public_key();
        assert_eq!(through(&[(OperatorId(1), key), (OperatorId(1), key)]), None);
    }
}
