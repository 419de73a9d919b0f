//! The slashing protection approval ("permit") to sign one attestation or block. It is granted only after the
//! message is recorded in the slashing protection database.

use types::{PublicKeyBytes, Root, SignatureBytes};

/// The public keys of a validator and of this operator's share of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SignerId {
    /// The validator.
    pub validator: PublicKeyBytes,
    /// The public key of our share.
    pub share: PublicKeyBytes,
}

/// A request for slashing protection approval (a [`Permit`]) to sign an attestation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttestationRequest {
    /// The attester.
    pub signer: SignerId,
    /// The attestation data.
    pub data: types::beacon::AttestationData,
}

/// A request for slashing protection approval (a [`Permit`]) to sign a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlockRequest {
    /// The proposer.
    pub signer: SignerId,
    /// The block's header. It has the same root as the full or blinded block.
    pub header: types::beacon::BeaconBlockHeader,
}

/// Proof that an attestation or block passed the slashing checks and is recorded on disk.
///
/// Only the vault grants permits, and [`crate::Vault::sign_permitted`] consumes them. A caller cannot
/// construct one:
///
/// ```compile_fail
/// # fn forge(signer: vault::SignerId, root: types::Root) {
/// let permit = vault::Permit { signer, root, remote_signature: None };
/// # }
/// ```
///
/// A permit cannot be used twice:
///
/// ```compile_fail
/// # fn twice(vault: &vault::Vault, permit: vault::Permit) {
/// vault.sign_permitted(vec![permit]);
/// vault.sign_permitted(vec![permit]);
/// # }
/// ```
///
/// It cannot be cloned, and a signing root cannot be passed instead:
///
/// ```compile_fail
/// # fn copy(permit: &vault::Permit) -> vault::Permit {
/// permit.clone()
/// # }
/// ```
///
/// ```compile_fail
/// # fn bytes(vault: &vault::Vault, root: types::Root) {
/// vault.sign_permitted(vec![root]);
/// # }
/// ```
///
/// The intended use compiles:
///
/// ```
/// # fn sign(vault: &vault::Vault, now: types::Slot, request: vault::AttestationRequest) {
/// let permits = vault.permit_attestations(now, &[request]).into_iter().flatten().collect();
/// for signed in vault.sign_permitted(permits).into_iter().flatten() {
///     println!("{}", signed.signature);
/// }
/// # }
/// ```
#[derive(Debug)]
#[must_use = "the object is recorded as signed: sign it or give the duty up"]
pub struct Permit {
    signer: SignerId,
    root: Root,
    /// The remote signer's signature, if a remote signer is configured. That signer has done its own slashing
    /// check.
    remote_signature: Option<SignatureBytes>,
}

impl Permit {
    /// Creates the approval to sign `root`. Call it only after the attestation or block is committed to the
    /// slashing protection database.
    pub(crate) const fn grant(signer: SignerId, root: Root) -> Self {
        Self { signer, root, remote_signature: None }
    }

    /// Attaches the signature that the remote signer returned.
    pub(crate) const fn with_remote_signature(self, signature: SignatureBytes) -> Self {
        Self { remote_signature: Some(signature), ..self }
    }

    /// Returns the remote signer's signature of this message, or `None` if no remote signer is configured.
    pub(crate) const fn remote_signature(&self) -> Option<SignatureBytes> {
        self.remote_signature
    }

    /// Returns the validator and key share that slashing protection has approved to sign.
    #[must_use]
    pub const fn signer(&self) -> SignerId {
        self.signer
    }

    /// Returns the signing root of the attestation or block that slashing protection has approved.
    #[must_use]
    pub const fn signing_root(&self) -> Root {
        self.root
    }
}
