//! BLS signing in batches. Uses `blst`, or this project's own faster BLS implementation if that is enabled.

use std::collections::BTreeMap;
use std::sync::Arc;

use crypto::bls::{self, FastArithmetic, SecretKey};
use types::{Root, SignatureBytes};

use crate::error::SignRefusal;
use crate::permit::SignerId;

/// A key share's partial BLS signature, with the signer and the signing root.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareSignature {
    /// The validator and its share.
    pub signer: SignerId,
    /// The signing root.
    pub root: Root,
    /// The share's BLS signature.
    pub signature: SignatureBytes,
}

/// One signature to make: the signing root, and either the share's secret key or the reason why it may not
/// sign.
pub(crate) struct SigningJob {
    pub signer: SignerId,
    pub root: Root,
    pub secret: Result<Arc<SecretKey>, SignRefusal>,
}

/// Makes the BLS signature for each job, in order, or returns the reason why its key share may not sign. Jobs
/// with the same signing root are signed in one batch.
pub(crate) fn sign_jobs(
    jobs: &[SigningJob],
    fast: Option<FastArithmetic>,
) -> Vec<Result<ShareSignature, SignRefusal>> {
    let mut by_root: BTreeMap<Root, Vec<(usize, &SecretKey)>> = BTreeMap::new();
    for (index, job) in jobs.iter().enumerate() {
        if let Ok(secret) = &job.secret {
            by_root.entry(job.root).or_default().push((index, secret));
        }
    }
    let mut made: BTreeMap<usize, SignatureBytes> = BTreeMap::new();
    for (root, group) in by_root {
        let secrets: Vec<_> = group.iter().map(|(_, secret)| *secret).collect();
        let signatures = if let Some(fast) = fast {
            #[cfg(test)]
            crate::tests::SHARED_BATCHES.with(|count| count.set(count.get() + 1));
            bls::sign_many(fast, root, &secrets)
        } else {
            secrets.iter().map(|secret| bls::sign(secret, root)).collect()
        };
        made.extend(group.iter().map(|(index, _)| *index).zip(signatures));
    }
    let answer = |(index, job): (usize, &SigningJob)| {
        let SigningJob { signer, root, secret } = job;
        secret.as_ref().map_err(|refused| *refused)?;
        let signature = made.get(&index).copied().ok_or(SignRefusal::NotArmed)?;
        Ok(ShareSignature { signer: *signer, root: *root, signature })
    };
    jobs.iter().enumerate().map(answer).collect()
}
