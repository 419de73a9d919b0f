//! Signing in batches: one hash to the curve per distinct root.

use std::collections::BTreeMap;
use std::sync::Arc;

use crypto::bls::{self, HashedRoot, SecretKey};
use types::{Root, SignatureBytes};

use crate::error::Refused;
use crate::permit::Signer;

/// A partial signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Signed {
    /// Whose.
    pub signer: Signer,
    /// Over what.
    pub root: Root,
    /// The signature, by the share.
    pub signature: SignatureBytes,
}

/// One signature to be made.
pub(crate) struct Job {
    pub signer: Signer,
    pub root: Root,
    pub secret: Result<Arc<SecretKey>, Refused>,
}

/// Up to this number of roots at once each is hashed apart: the votes and selection proofs of a slot, which are verified under the same roots when
/// they are whole. Many roots are registrations.
const SHARED_ROOTS: usize = 4;
/// From this number of keys on a root is hashed apart in any case (`scripts/bench bls`).
const SHARED_KEYS: usize = 3;

/// Makes the signatures, in the order of the jobs.
pub(crate) fn sign(jobs: &[Job], plain_blst: bool) -> Vec<Result<Signed, Refused>> {
    let mut by_root: BTreeMap<Root, Vec<(usize, &SecretKey)>> = BTreeMap::new();
    for (index, job) in jobs.iter().enumerate() {
        if let Ok(secret) = &job.secret {
            by_root.entry(job.root).or_default().push((index, secret));
        }
    }
    let mut made: BTreeMap<usize, SignatureBytes> = BTreeMap::new();
    let is_shared = by_root.len() <= SHARED_ROOTS;
    for (root, group) in by_root {
        let signatures = if !plain_blst && (is_shared || group.len() >= SHARED_KEYS) {
            #[cfg(test)]
            crate::tests::SHARED_BATCHES.with(|count| count.set(count.get() + 1));
            bls::sign_many(&HashedRoot::shared(root), group.iter().map(|(_, secret)| *secret))
        } else {
            group.iter().map(|(_, secret)| bls::sign(secret, root)).collect()
        };
        made.extend(group.iter().map(|(index, _)| *index).zip(signatures));
    }
    let answer = |(index, job): (usize, &Job)| {
        let Job { signer, root, secret } = job;
        secret.as_ref().map_err(|refused| *refused)?;
        let signature = made.get(&index).copied().ok_or(Refused::NotArmed)?;
        Ok(Signed { signer: *signer, root: *root, signature })
    };
    jobs.iter().enumerate().map(answer).collect()
}
