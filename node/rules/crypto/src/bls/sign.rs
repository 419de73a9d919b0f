//! Signing a root: by `blst`, or with many keys by our faster arithmetic where that was chosen.

use super::fixed_base::Table;
use super::{DST, FastArithmetic, HashedRoot, SecretKey};
use blst::min_pk::Signature as BlstSignature;
use types::{Root, SignatureBytes};

/// Fewest keys for which a table of the root's multiples saves more than it costs (`scripts/bench bls`).
const TABLE_FROM: usize = 3;
/// Keys multiplied in one chunk. More would save little and overflow the CPU cache.
const CHUNK: usize = 64;

/// Signs `root` with `key`, by the plain signing of `blst`.
///
/// Only the vault makes validator signatures, after its slashing protection check.
pub fn sign(key: &SecretKey, root: Root) -> SignatureBytes {
    SignatureBytes(key.inner().sign(root.as_slice(), DST, &[]).compress())
}

/// Signs one root with many keys, in the order of the keys. Gives the same bytes as [`sign`], many times as
/// fast.
///
/// The keys pass through our own, unaudited arithmetic, so it takes a [`FastArithmetic`]. Too few keys for a
/// table go to [`sign`].
pub fn sign_many(_chosen: FastArithmetic, root: Root, keys: &[&SecretKey]) -> Vec<SignatureBytes> {
    let by_table = (keys.len() >= TABLE_FROM).then(|| sign_by_table(&HashedRoot::shared(root), keys));
    by_table.flatten().unwrap_or_else(|| keys.iter().map(|key| sign(key, root)).collect())
}

/// Signs with our arithmetic only; `None` when one of the keys is 2 or `r - 2`.
pub(super) fn sign_by_table(root: &HashedRoot, keys: &[&SecretKey]) -> Option<Vec<SignatureBytes>> {
    let table = Table::new(root.point(), keys.len())?;
    let mut signatures = Vec::with_capacity(keys.len());
    for keys in keys.chunks(CHUNK) {
        let points = table.multiply(keys)?.into_iter();
        signatures.extend(points.map(|point| SignatureBytes(BlstSignature::from(point).compress())));
    }
    Some(signatures)
}
