//! The vault of a node whose shares are at a remote signer. It keeps its own history, and hands out a signature only if that history permits it too
//! (`decisions/0100-remote-signer.md`).

use std::sync::Arc;

use types::SignatureBytes;

use crate::arming::Arming;
use crate::error::{ArmError, Refused};
use crate::floor::Floor;
use crate::history::Watermarks;
use crate::object::Object;
use crate::permit::{Permit, Signer};
use crate::request::{Message, Request};
use crate::sign::Signed;
use crate::stopwatch::Awaited;
use crate::vault::Vault;

/// A share as it stands on the chain, encrypted to the operator key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EncryptedShare {
    /// Whose it is.
    pub signer: Signer,
    /// From the registration.
    pub ciphertext: Vec<u8>,
}

/// Waits for the answers of a remote signer, which come in the order of the requests.
pub type PendingSignatures<'a> = Box<dyn FnOnce() -> Vec<Result<SignatureBytes, Refused>> + 'a>;

/// A signer outside this process.
pub trait Remote: Send + Sync {
    /// The signer is to hold this share from now on, and to sign nothing below these watermarks. Does not wait for the signer.
    fn hold(&self, share: EncryptedShare, watermarks: Watermarks);

    /// The signer no longer needs this share. Does not wait for the signer.
    fn release(&self, signer: Signer);

    /// Asks for signatures. Blocks for a bounded time, as does the wait for the answers.
    fn sign<'a>(&'a self, requests: &'a [Request]) -> PendingSignatures<'a>;

    /// Whether it is certain to record a vote or block durably before it signs.
    fn keeps_history(&self) -> bool;
}

impl Vault {
    /// With a remote signer, every signature is made there, and shares are armed by [`Vault::arm_encrypted`].
    #[must_use]
    pub fn with_remote(mut self, remote: Option<Arc<dyn Remote>>) -> Self {
        self.remote = remote;
        self
    }

    /// As [`Vault::arm_each`], for shares that only the remote signer decrypts.
    ///
    /// # Errors
    /// There is no remote signer; a failure of the history. Nothing is armed then.
    pub fn arm_encrypted(
        &self,
        shares: Vec<(EncryptedShare, Floor)>,
        arming: Arming,
    ) -> Result<(), ArmError> {
        let remote = self.remote.as_ref().ok_or(ArmError::NoRemote)?;
        let watermarks =
            self.record_armed(shares.iter().map(|(share, floor)| (share.signer, *floor)), arming)?;
        for ((share, _), watermarks) in shares.into_iter().zip(watermarks) {
            let signer = share.signer;
            remote.hold(share, watermarks);
            self.keys.hold(signer, None);
        }
        Ok(())
    }

    /// Has `record` grant permits for votes or blocks, and the remote signer, if there is one, sign them. `are_valid` says that all requests passed
    /// the checks that need no history.
    pub(crate) fn permit_and_sign_remotely(
        &self,
        requests: impl Iterator<Item = Request>,
        are_valid: bool,
        record: impl FnOnce() -> Vec<Result<Permit, Refused>>,
    ) -> Vec<Result<Permit, Refused>> {
        let Some(remote) = self.remote.as_deref() else { return record() };
        let requests: Vec<_> = requests.collect();
        let is_new = |request: &Request| matches!(self.watermarks_row(&request.signer.share), Ok(Some(row)) if request.message.is_above(&row.watermarks));
        // Both disks write at the same time. Not in a standby group: a fenced machine must not reach the signer.
        let (permits, signatures) =
            if are_valid && self.fence.is_none() && remote.keeps_history() && requests.iter().all(is_new) {
                let answers = self.timed(Awaited::Remote, || remote.sign(&requests));
                (record(), self.timed(Awaited::Remote, answers))
            } else {
                let permits = record();
                let allowed = requests.into_iter().zip(&permits);
                let _timing = self.timing(Awaited::Remote);
                let signatures = ask(
                    remote,
                    allowed.map(|(request, permit)| permit.as_ref().map(|_| request).map_err(|why| *why)),
                );
                (permits, signatures)
            };
        permits
            .into_iter()
            .zip(signatures)
            .map(|(permit, signature)| Ok(permit?.signed_remotely(signature?)))
            .collect()
    }

    /// Has the remote signer sign what needs no permit.
    pub(crate) fn sign_remotely(
        &self,
        remote: &dyn Remote,
        requests: &[Request],
    ) -> Vec<Result<Signed, Refused>> {
        let allowed = |request: &Request| {
            self.keys.check(&request.signer)?;
            if let Message::Object(_, Object::Exit(exit)) = &request.message {
                self.check_exit(&request.signer, exit)?;
            }
            Ok(request.clone())
        };
        // Registrations come by the thousand: the time of their batch says nothing of the signer.
        let is_bulk = |one: &Request| matches!(one.message, Message::Object(_, Object::Registration(_)));
        let timing = (!requests.iter().any(is_bulk)).then(|| self.timing(Awaited::Remote));
        let signatures = ask(remote, requests.iter().map(allowed));
        drop(timing);
        let signed = |(Request { signer, message }, signature): (&Request, Result<_, _>)| {
            signature.map(|signature| Signed {
                signer: *signer,
                root: message.signing_root(self.chain()),
                signature,
            })
        };
        requests.iter().zip(signatures).map(signed).collect()
    }
}

/// Sends the requests that are allowed; the others keep their place and their reason.
fn ask(
    remote: &dyn Remote,
    requests: impl Iterator<Item = Result<Request, Refused>>,
) -> Vec<Result<SignatureBytes, Refused>> {
    let mut allowed = Vec::new();
    let places: Vec<_> = requests.map(|request| request.map(|request| allowed.push(request))).collect();
    let mut answers = remote.sign(&allowed)().into_iter();
    places
        .into_iter()
        .map(|place| place.and_then(|()| answers.next().unwrap_or(Err(Refused::SignerDown))))
        .collect()
}
