//! Signing a root: by `blst`, or with many keys by our faster arithmetic where that was chosen.

use super::fixed_base::Table;
use super::{DST, FastArithmetic, HashedRoot, SecretKey};
use blst::min_pk::Signature as BlstSignature;
use types::{Root, SignatureBytes};

/// From this number of keys on the table of the root's multiples costs less than it saves (`scripts/bench bls`).
const TABLE_FROM: usize = 3;
/// Keys that are multiplied together. More would save little and leave the processor's cache.
const CHUNK: usize = 64;

/// The signature of `root` under `key`, by the plain signing of `blst`.
///
/// Validator signatures are made in the vault only, which asks the signing history first.
pub fn sign(key: &SecretKey, root: Root) -> SignatureBytes {
    SignatureBytes(key.inner().sign(root.as_slice(), DST, &[]).compress())
}

/// The signatures of one root under many keys, in the order of the keys: the bytes of [`sign`], many times as fast.
///
/// The keys pass through our own, unaudited arithmetic, so it takes a [`FastArithmetic`]. Too few keys for a table go to [`sign`].
pub fn sign_many(_chosen: FastArithmetic, root: Root, keys: &[&SecretKey]) -> Vec<SignatureBytes> {
    let by_table = (keys.len() >= TABLE_FROM).then(|| sign_by_table(&HashedRoot::shared(root), keys));
    by_table.flatten().unwrap_or_else(|| keys.iter().map(|key| sign(key, root)).collect())
}

/// Our arithmetic and nothing else; `None` when one of the keys is 2 or `r - 2`.
pub(super) fn sign_by_table(root: &HashedRoot, keys: &[&SecretKey]) -> Option<Vec<SignatureBytes>> {
    let table = Table::new(root.point(), keys.len())?;
    let mut signatures = Vec::with_capacity(keys.len());
    for keys in keys.chunks(CHUNK) {
        let points = table.multiply(keys)?.into_iter();
        signatures.extend(points.map(|point| SignatureBytes(BlstSignature::from(point).compress())));
    }
    Some(signatures)
}
