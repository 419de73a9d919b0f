//! Signing through a remote signer. The node keeps its own slashing protection database, and uses a remote
//! signature only if that database permits it too (`decisions/0100-remote-signer.md`).

use std::sync::Arc;

use types::{Signable, SignatureBytes};

use crate::arming::LoadReason;
use crate::error::{LoadError, SignRefusal};
use crate::floor::WatermarkFloor;
use crate::history::Watermarks;
use crate::permit::{Permit, SignerId};
use crate::request::Request;
use crate::sign::ShareSignature;
use crate::stopwatch::SigningIo;
use crate::vault::Vault;

/// A key share as registered in the SSV contract, encrypted to the operator's key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EncryptedShare {
    /// The validator and the share's public key.
    pub signer: SignerId,
    /// The encrypted secret key.
    pub ciphertext: Vec<u8>,
}

/// A closure that blocks until the remote signer has responded, and returns its results in the order of the
/// requests.
pub type PendingSignatures<'a> = Box<dyn FnOnce() -> Vec<Result<SignatureBytes, SignRefusal>> + 'a>;

/// A remote signer that holds the key shares: `capstan signer` or web3signer.
pub trait RemoteSigning: Send + Sync {
    /// Requests that the remote signer load this key share and enforce at least these watermarks. Does not
    /// wait for its response.
    fn hold(&self, share: EncryptedShare, watermarks: Watermarks);

    /// Requests that the remote signer unload this key share. Does not wait for its response.
    fn release(&self, signer: SignerId);

    /// Sends signing requests to the remote signer, and returns a closure that waits for the signatures. This
    /// call and the closure each block for a bounded time.
    fn sign<'a>(&'a self, requests: &'a [Request]) -> PendingSignatures<'a>;

    /// Returns `true` if the remote signer is known to keep its own slashing protection history, recording
    /// each attestation and block durably before it signs.
    fn keeps_history(&self) -> bool;
}

impl Vault {
    /// Sets the remote signer that makes all signatures. Shares must then be loaded with
    /// [`Vault::load_encrypted_shares`].
    #[must_use]
    pub fn with_remote_signer(mut self, remote: Option<Arc<dyn RemoteSigning>>) -> Self {
        self.remote = remote;
        self
    }

    /// Stores the encrypted key shares' slashing protection watermarks locally as
    /// [`Vault::load_shares_with_floors`] does, then has the remote signer load the shares for signing.
    ///
    /// # Errors
    /// No remote signer is configured, or the database failed. No share is loaded then.
    pub fn load_encrypted_shares(
        &self,
        shares: Vec<(EncryptedShare, WatermarkFloor)>,
        arming: LoadReason,
    ) -> Result<(), LoadError> {
        let remote = self.remote.as_ref().ok_or(LoadError::NoRemote)?;
        let watermarks =
            self.store_raised_watermarks(shares.iter().map(|(share, floor)| (share.signer, *floor)), arming)?;
        for ((share, _), watermarks) in shares.into_iter().zip(watermarks) {
            let signer = share.signer;
            remote.hold(share, watermarks);
            self.keys.load(signer, None);
        }
        Ok(())
    }

    /// Runs the local slashing check (`record`), and has the remote signer sign, if one is configured.
    /// Returns for each request a refusal, or an approval to sign (permit) with any remote signature
    /// attached. `all_valid` is `true` if all requests passed the checks that need no database.
    pub(crate) fn check_and_sign_remotely(
        &self,
        requests: impl Iterator<Item = Request>,
        all_valid: bool,
        record: impl FnOnce() -> Vec<Result<Permit, SignRefusal>>,
    ) -> Vec<Result<Permit, SignRefusal>> {
        let Some(remote) = self.remote.as_deref() else { return record() };
        let requests: Vec<_> = requests.collect();
        if requests.is_empty() {
            return Vec::new();
        }
        let is_new = |request: &Request| matches!(self.watermarks_row(&request.signer.share), Ok(Some(row)) if request.is_above_watermarks(&row.watermarks));
        // If possible, save time by letting the node and the remote signer write their slashing protection
        // databases in parallel. A node in a standby group must finish its own write before it contacts the
        // signer, because only that write proves that it is still the active node.
        let (permits, signatures) =
            if all_valid && self.fence.is_none() && remote.keeps_history() && requests.iter().all(is_new) {
                let answers = self.run_timed(SigningIo::Remote, || remote.sign(&requests));
                (record(), self.run_timed(SigningIo::Remote, answers))
            } else {
                let permits = record();
                let allowed = requests.into_iter().zip(&permits);
                let _timing = self.start_timing(SigningIo::Remote);
                let signatures = request_signatures(
                    remote,
                    allowed.map(|(request, permit)| permit.as_ref().map(|_| request).map_err(|why| *why)),
                );
                (permits, signatures)
            };
        let answered = permits.into_iter().zip(signatures);
        answered.map(|(permit, signature)| Ok(permit?.with_remote_signature(signature?))).collect()
    }

    /// Requests signatures of non-slashable messages from the remote signer.
    pub(crate) fn sign_remotely(
        &self,
        remote: &dyn RemoteSigning,
        requests: &[Request],
    ) -> Vec<Result<ShareSignature, SignRefusal>> {
        if requests.is_empty() {
            return Vec::new();
        }
        let allowed = |request: &Request| {
            self.keys.check_can_sign(&request.signer)?;
            if let Signable::Exit(exit) = &request.object {
                self.check_exit_requested(&request.signer, exit)?;
            }
            Ok(request.clone())
        };
        // Do not time builder registrations. They come in batches of thousands, which would distort the
        // measured latency of the remote signer.
        let is_bulk = |one: &Request| matches!(one.object, Signable::Registration(_));
        let timing = (!requests.iter().any(is_bulk)).then(|| self.start_timing(SigningIo::Remote));
        let signatures = request_signatures(remote, requests.iter().map(allowed));
        drop(timing);
        let signed = |(request, signature): (&Request, Result<_, _>)| {
            signature.map(|signature| ShareSignature {
                signer: request.signer,
                root: request.signing_root(&self.chain),
                signature,
            })
        };
        requests.iter().zip(signatures).map(signed).collect()
    }
}

/// Sends the `Ok` requests to the remote signer and waits for the signatures. Returns one result per input,
/// in order. An `Err` input is returned unchanged.
fn request_signatures(
    remote: &dyn RemoteSigning,
    requests: impl Iterator<Item = Result<Request, SignRefusal>>,
) -> Vec<Result<SignatureBytes, SignRefusal>> {
    let mut allowed = Vec::new();
    let checks: Vec<_> = requests.map(|request| request.map(|request| allowed.push(request))).collect();
    let mut answers = remote.sign(&allowed)().into_iter();
    checks
        .into_iter()
        .map(|check| check.and_then(|()| answers.next().unwrap_or(Err(SignRefusal::SignerDown))))
        .collect()
}
