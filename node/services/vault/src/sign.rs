//! The way from a request to a signature: a permit for what is slashable, then BLS signing in batches. Uses
//! `blst`, or this project's own faster BLS implementation if that is enabled.

use std::collections::BTreeMap;
use std::sync::Arc;

use crypto::bls::{self, FastArithmetic, SecretKey};
use types::{Root, Signable, SignatureBytes, Slot};

use crate::error::SignRefusal;
use crate::permit::{AttestationRequest, BlockRequest, Permit, SignerId};
use crate::request::{Request, SigningRootCache};
use crate::vault::Vault;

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

impl Vault {
    /// Signs the requests, and returns the results in their order. Attestations and blocks need a permit,
    /// which is refused for a slot after `now`. A voluntary exit needs the owner's request
    /// ([`Vault::put_exit`]).
    pub fn sign(&self, now: Slot, requests: &[Request]) -> Vec<Result<ShareSignature, SignRefusal>> {
        let mut permits = Vec::new();
        let mut refusals = Vec::new();
        for verdict in self.permit_slashable(now, requests) {
            refusals.push(verdict.as_ref().err().copied());
            permits.extend(verdict);
        }
        let mut refusals = refusals.into_iter();
        let mut permitted = self.sign_permitted(permits).into_iter();
        let mut others = self.sign_non_slashable(requests).into_iter();
        let answer = |request: &Request| {
            let signed = if !request.object.is_slashable() {
                others.next()
            } else if let Some(refusal) = refusals.next().flatten() {
                Some(Err(refusal))
            } else {
                permitted.next()
            };
            signed.unwrap_or(Err(SignRefusal::NotArmed))
        };
        requests.iter().map(answer).collect()
    }

    /// Returns a permit or a refusal for each attestation and block among `requests`, in their order.
    pub(crate) fn permit_slashable(
        &self,
        now: Slot,
        requests: &[Request],
    ) -> Vec<Result<Permit, SignRefusal>> {
        let mut attestations = Vec::new();
        let mut blocks = Vec::new();
        for request in requests {
            if let Signable::Attestation(data) = request.object {
                attestations.push(AttestationRequest { signer: request.signer, data });
            } else if let Signable::Block(header) = request.object {
                blocks.push(BlockRequest { signer: request.signer, header });
            }
        }
        let mut attestations = self.permit_attestations(now, &attestations).into_iter();
        let mut blocks = self.permit_blocks(now, &blocks).into_iter();
        let verdict = |request: &Request| {
            let is_block = matches!(request.object, Signable::Block(_));
            let verdict = if is_block { blocks.next() } else { attestations.next() };
            verdict.unwrap_or(Err(SignRefusal::NoRecord))
        };
        requests.iter().filter(|request| request.object.is_slashable()).map(verdict).collect()
    }

    /// Signs those of `requests` that are not slashable, in their order.
    fn sign_non_slashable(&self, requests: &[Request]) -> Vec<Result<ShareSignature, SignRefusal>> {
        let requests = requests.iter().filter(|request| !request.object.is_slashable());
        if let Some(remote) = self.remote.as_deref() {
            return self.sign_remotely(remote, &requests.cloned().collect::<Vec<_>>());
        }
        let mut root_cache = SigningRootCache::new(&self.chain);
        let job = |request: &Request| {
            let root = root_cache.root_for(request.slot, &request.object);
            let mut job = self.signing_job(request.signer, root);
            if let Signable::Exit(exit) = &request.object
                && job.secret.is_ok()
                && let Err(refusal) = self.check_exit_requested(&request.signer, exit)
            {
                job.secret = Err(refusal);
            }
            job
        };
        sign_jobs(&requests.map(job).collect::<Vec<_>>(), self.fast)
    }

    /// Builds the job for `root`, with the share's secret key or the reason why the share may not sign.
    pub(crate) fn signing_job(&self, signer: SignerId, root: Root) -> SigningJob {
        SigningJob { signer, root, secret: self.keys.secret_key(&signer) }
    }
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
    let mut secrets_by_root: BTreeMap<Root, Vec<&SecretKey>> = BTreeMap::new();
    for job in jobs {
        if let Ok(secret) = &job.secret {
            secrets_by_root.entry(job.root).or_default().push(secret);
        }
    }
    let mut signatures_by_root = BTreeMap::new();
    for (root, secrets) in secrets_by_root {
        let signatures = if let Some(fast) = fast {
            #[cfg(test)]
            crate::tests::SHARED_BATCHES.with(|count| count.set(count.get() + 1));
            bls::sign_many(fast, root, &secrets)
        } else {
            secrets.iter().map(|secret| bls::sign(secret, root)).collect()
        };
        signatures_by_root.insert(root, signatures.into_iter());
    }
    // The signatures of each root are in the order of its jobs.
    let answer = |job: &SigningJob| {
        job.secret.as_ref().map_err(|refusal| *refusal)?;
        let signature = signatures_by_root.get_mut(&job.root).and_then(Iterator::next);
        Ok(ShareSignature {
            signer: job.signer,
            root: job.root,
            signature: signature.ok_or(SignRefusal::NotArmed)?,
        })
    };
    jobs.iter().map(answer).collect()
}
