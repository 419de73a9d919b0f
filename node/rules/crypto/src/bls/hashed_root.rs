//! A signing root hashed to the curve, computed once and shared by signing and verification.

use super::DST;
use parking_lot::Mutex;
use std::collections::VecDeque;
use types::Root;

/// Size of the cache, in roots. A slot has few roots that many validators sign, and each is verified just
/// after it is signed.
const CACHED_ROOTS: usize = 16;
static CACHE: Mutex<VecDeque<HashedRoot>> = Mutex::new(VecDeque::new());

/// A signing root and its point in G2.
///
/// Hashing costs about one signature (250 microseconds), and pays off from the second use. A message that is
/// verified once goes through [`super::verify`] or [`super::verify_distinct`].
#[derive(Clone, Copy)]
pub struct HashedRoot {
    root: Root,
    point: blst::blst_p2_affine,
}

impl HashedRoot {
    /// Hashes a signing root to the curve.
    pub fn new(root: Root) -> Self {
        Self { root, point: unit_key().sign(root.as_slice(), DST, &[]).into() }
    }

    /// As [`Self::new`], through a small cache of the last roots.
    pub fn shared(root: Root) -> Self {
        let known = CACHE.lock().iter().find(|known| known.root == root).copied();
        known.unwrap_or_else(|| {
            let made = Self::new(root);
            let mut cache = CACHE.lock();
            cache.truncate(CACHED_ROOTS.saturating_sub(1));
            cache.push_front(made);
            made
        })
    }

    /// The signing root.
    pub fn root(&self) -> Root {
        self.root
    }

    pub(super) fn point(&self) -> &blst::blst_p2_affine {
        &self.point
    }
}

impl std::fmt::Debug for HashedRoot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "HashedRoot({})", self.root)
    }
}

/// The secret key 1, whose signature of a message is the message's point and whose public key is the
/// generator.
pub(super) fn unit_key() -> blst::min_pk::SecretKey {
    let mut one = [0; 32];
    one[31] = 1;
    // One is a valid scalar; the default (zero) is never reached and would only fail verifications.
    blst::min_pk::SecretKey::from_bytes(&one).unwrap_or_default()
}
