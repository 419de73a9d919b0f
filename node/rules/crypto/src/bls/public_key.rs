//! A BLS public key, validated once.

use super::BlsError;
use blst::MultiPoint;
use rand::CryptoRng;
use std::fmt;
use std::hash::{Hash, Hasher};
use types::PublicKeyBytes;

/// Below this many keys, checking each for membership in the subgroup is cheaper than checking 64 sums.
const CHECK_EACH_BELOW: usize = 128;

/// A public key that is on the curve, in the subgroup and not infinity; kept in affine form beside its 48
/// bytes.
///
/// Parsing costs a decompression and a subgroup check (about 60 microseconds), so keep the key and borrow it.
#[derive(Clone, Copy)]
pub struct PublicKey {
    point: blst::min_pk::PublicKey,
    bytes: PublicKeyBytes,
}

impl PublicKey {
    /// Parses and validates 48 compressed bytes.
    ///
    /// # Errors
    /// [`BlsError::PublicKey`] for infinity or a point not in the group.
    pub fn from_bytes(bytes: &PublicKeyBytes) -> Result<Self, BlsError> {
        let point = blst::min_pk::PublicKey::uncompress(&bytes.0).map_err(|_| BlsError::PublicKey)?;
        point.validate().map_err(|_| BlsError::PublicKey)?;
        Ok(Self { point, bytes: *bytes })
    }

    /// As [`Self::from_bytes`] for each, at less than half the cost if there are many and all are valid.
    ///
    /// `rng` must be a private generator.
    pub fn many_from_bytes(all: &[PublicKeyBytes], rng: &mut dyn CryptoRng) -> Vec<Option<Self>> {
        let on_the_curve = |bytes: &PublicKeyBytes| {
            let key = Self { point: blst::min_pk::PublicKey::uncompress(&bytes.0).ok()?, bytes: *bytes };
            (key.affine() != blst::blst_p1_affine::default()).then_some(key)
        };
        let mut keys: Vec<Option<Self>> = all.iter().map(on_the_curve).collect();
        let points: Vec<_> = keys.iter().flatten().map(Self::affine).collect();
        if points.len() < CHECK_EACH_BELOW || !are_in_subgroup(&points, rng) {
            for key in &mut keys {
                key.take_if(|key| key.point.validate().is_err());
            }
        }
        keys
    }

    /// The 48 compressed bytes.
    pub fn to_bytes(&self) -> PublicKeyBytes {
        self.bytes
    }

    /// Wraps a point that is valid by construction (a multiple of the generator by a non-zero scalar).
    pub(super) fn from_valid(point: blst::min_pk::PublicKey) -> Self {
        Self { bytes: PublicKeyBytes(point.compress()), point }
    }

    pub(crate) fn affine(&self) -> blst::blst_p1_affine {
        self.point.into()
    }

    pub(super) fn inner(&self) -> &blst::min_pk::PublicKey {
        &self.point
    }
}

/// Checks the sums of 64 random subsets. One random combination would not do: the cofactor has the factor 3,
/// so a stray part would vanish from it once in three times. But whatever the other points are, at most one
/// of the sums with and without a stray point is in the subgroup, so all 64 are with probability 2^-64 at
/// most.
fn are_in_subgroup(points: &[blst::blst_p1_affine], rng: &mut dyn CryptoRng) -> bool {
    let memberships: Vec<u64> = points.iter().map(|_| rng.next_u64()).collect();
    let mut subset = Vec::with_capacity(points.len());
    (0..u64::BITS).all(|bit| {
        let members = points.iter().zip(&memberships).filter(|(_, bits)| *bits >> bit & 1 == 1);
        subset.clear();
        subset.extend(members.map(|(point, _)| *point));
        subset.is_empty()
            || blst::min_pk::AggregatePublicKey::from(subset.as_slice().add())
                .to_public_key()
                .validate()
                .is_ok()
    })
}

impl PartialEq for PublicKey {
    fn eq(&self, other: &Self) -> bool {
        self.bytes == other.bytes
    }
}

impl Eq for PublicKey {}

impl Hash for PublicKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.bytes.hash(state);
    }
}

impl fmt::Debug for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PublicKey({:?})", self.bytes)
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use rand_chacha::ChaCha20Rng;

    use super::super::base_field::{ONE, add};
    use super::*;
    use crate::bls::SecretKey;
    use crate::field::Scalar;

    /// Two strays of order 3 vanish from one random sum every third time, and from the plain sum always.
    #[test]
    fn keys_with_a_part_of_order_three_are_found_among_many() {
        let mut rng = ChaCha20Rng::seed_from_u64(3);
        let key = |number: u64| SecretKey::from_scalar(Scalar::from(number)).unwrap().public_key();
        let valid: Vec<PublicKey> = (1..=200).map(key).collect();
        let mut bytes: Vec<_> = valid.iter().map(PublicKey::to_bytes).collect();
        assert!(are_in_subgroup(&valid.iter().map(PublicKey::affine).collect::<Vec<_>>(), &mut rng));
        let mut of_order_three = blst::blst_p1_affine::default();
        of_order_three.y.l = add(&ONE, &ONE);
        for (place, times) in [(5, 1), (150, 2)] {
            let mut parts = vec![of_order_three; times];
            parts.push(valid[place].affine());
            let sum = blst::min_pk::AggregatePublicKey::from(parts.as_slice().add());
            bytes[place] = PublicKeyBytes(sum.to_public_key().compress());
            assert!(blst::min_pk::PublicKey::uncompress(&bytes[place].0).is_ok());
        }
        let expected: Vec<_> = bytes.iter().map(|bytes| PublicKey::from_bytes(bytes).ok()).collect();
        assert_eq!(expected.iter().flatten().count(), 198);
        for _ in 0..20 {
            assert_eq!(PublicKey::many_from_bytes(&bytes, &mut rng), expected);
        }
    }
}
