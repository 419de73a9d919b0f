//! Signing a root with one key or with many.

use super::fixed_base::Table;
use super::{DST, HashedRoot, SecretKey};
use crate::field::SCALAR_BITS;
use blst::min_pk::Signature as BlstSignature;
use blst::{MultiPoint, blst_p2_affine};
use types::{Root, SignatureBytes};
use zeroize::Zeroizing;

/// From this number of keys on the table of the root's multiples costs less than it saves (`scripts/bench bls`).
const TABLE_FROM: usize = 3;
/// Keys that are multiplied together. More would save little and leave the processor's cache.
const CHUNK: usize = 64;

/// The signature of `root` under `key`, for a root that nothing else signs or verifies.
///
/// Validator signatures are made in the vault only, which asks the signing history first.
pub fn sign(key: &SecretKey, root: Root) -> SignatureBytes {
    SignatureBytes(key.inner().sign(root.as_slice(), DST, &[]).compress())
}

/// The signatures of one root under many keys, in the order of the keys and in constant time.
///
/// The hash to the curve is shared, and so is a table of its multiples where there are enough keys.
pub fn sign_many<'k>(
    root: &HashedRoot,
    keys: impl IntoIterator<Item = &'k SecretKey>,
) -> Vec<SignatureBytes> {
    let keys: Vec<_> = keys.into_iter().collect();
    let table = (keys.len() >= TABLE_FROM).then(|| Table::new(root.point(), keys.len())).flatten();
    let multiply = |keys: &[&SecretKey]| {
        let points = table.as_ref().and_then(|table| table.multiply(keys));
        points.unwrap_or_else(|| multiply_each(root, keys))
    };
    let points = keys.chunks(CHUNK).flat_map(multiply);
    points.map(|point| SignatureBytes(BlstSignature::from(point).compress())).collect()
}

/// One by one, which is right for every key.
fn multiply_each(root: &HashedRoot, keys: &[&SecretKey]) -> Vec<blst_p2_affine> {
    let points: Vec<_> = keys.iter().map(|key| multiply(root, key)).collect();
    if points.is_empty() {
        return Vec::new();
    }
    // One shared inversion brings all of them to affine form.
    blst::p2_affines::from(&points).as_slice().to_vec()
}

fn multiply(root: &HashedRoot, key: &SecretKey) -> blst::blst_p2 {
    let scalar = Zeroizing::new(key.to_scalar().to_le_bytes());
    // For a single point `blst` multiplies with constant-time table look-ups, not by buckets.
    [*root.point()].as_slice().mult(scalar.as_slice(), SCALAR_BITS)
}
