//! Signatures by way of [`crate::keys`]. Every signature of a share is reported to the invariants.

pub mod rsa {
    pub use ::crypto::rsa::RsaError;
    use sha2::{Digest, Sha256};

    use crate::keys;

    /// The key of the operator with this number.
    pub struct OperatorPrivateKey(pub u64);

    impl OperatorPrivateKey {
        pub fn sign(&self, message: &[u8]) -> Result<[u8; 256], RsaError> {
            self.sign_digest(&Sha256::digest(message).into())
        }

        pub fn sign_digest(&self, digest: &[u8; 32]) -> Result<[u8; 256], RsaError> {
            Ok(keys::sign_as_operator(self.0, digest))
        }
    }

    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct OperatorPublicKey(u64);

    impl OperatorPublicKey {
        /// The simulated registry has the operator's number in place of its key.
        pub fn from_registered(text: &[u8]) -> Result<Self, RsaError> {
            String::from_utf8_lossy(text).parse().map(Self).map_err(|_| RsaError::Key)
        }

        pub fn verify_digest(&self, digest: &[u8; 32], signature: &[u8]) -> bool {
            keys::is_signed_by_operator(self.0, digest, signature)
        }
    }

    impl TryFrom<&types::OperatorKeyPem> for OperatorPublicKey {
        type Error = RsaError;

        fn try_from(_: &types::OperatorKeyPem) -> Result<Self, RsaError> {
            Err(RsaError::Key)
        }
    }
}

pub mod bls {
    pub use ::crypto::bls::{BlsError, FastArithmetic};
    use types::{PublicKeyBytes, Root, SignatureBytes};

    use crate::keys::Key;

    pub struct SecretKey(pub &'static Key);

    impl SecretKey {
        pub const fn public_key(&self) -> PublicKey {
            PublicKey(self.0)
        }
    }

    #[derive(Debug, Clone, Copy)]
    pub struct PublicKey(pub(super) &'static Key);

    impl PublicKey {
        pub fn from_bytes(bytes: &PublicKeyBytes) -> Result<Self, BlsError> {
            Key::find(bytes).map(Self).ok_or(BlsError::PublicKey)
        }

        pub fn to_bytes(self) -> PublicKeyBytes {
            self.0.bytes()
        }
    }

    pub struct Signature(SignatureBytes);

    impl Signature {
        pub const fn from_bytes(bytes: &SignatureBytes) -> Result<Self, BlsError> {
            Ok(Self(*bytes))
        }
    }

    pub struct HashedRoot(pub(super) Root);

    impl HashedRoot {
        pub const fn shared(root: Root) -> Self {
            Self(root)
        }
    }

    pub fn sign(key: &SecretKey, root: Root) -> SignatureBytes {
        crate::probes::share_signed(key.0, root);
        key.0.sign(root)
    }

    pub fn sign_many(_: FastArithmetic, root: Root, keys: &[&SecretKey]) -> Vec<SignatureBytes> {
        keys.iter().map(|key| sign(key, root)).collect()
    }

    pub fn verify(key: &PublicKey, root: Root, signature: &Signature) -> bool {
        key.0.verifies(root, &signature.0)
    }
}

pub mod threshold {
    use ::crypto::shamir::ShamirError;
    use ::crypto::threshold as real;
    pub use ::crypto::threshold::{CoefficientCache, Reconstructed};
    use types::{OperatorId, SignatureBytes};

    use super::bls::{HashedRoot, PublicKey};

    pub struct Partial<'a> {
        pub operator: OperatorId,
        pub share_key: &'a PublicKey,
        pub signature: SignatureBytes,
    }

    pub struct Reconstruction<'a> {
        pub validator: &'a PublicKey,
        pub root: &'a HashedRoot,
        pub partials: Vec<Partial<'a>>,
    }

    pub fn reconstruct_many(
        batch: &[Reconstruction<'_>],
        cache: &mut CoefficientCache,
        rng: &mut dyn rand::CryptoRng,
    ) -> Result<Vec<Reconstructed>, ShamirError> {
        if !crate::keys::REAL.get() {
            return Ok(batch.iter().map(ideal).collect());
        }
        let roots: Vec<_> = batch.iter().map(|item| ::crypto::bls::HashedRoot::shared(item.root.0)).collect();
        let part = |part: &Partial<'_>| real::Partial {
            operator: part.operator,
            share_key: &part.share_key.0.public,
            signature: part.signature,
        };
        let items = batch.iter().zip(&roots).map(|(item, root)| real::Reconstruction {
            validator: &item.validator.0.public,
            root,
            partials: item.partials.iter().map(part).collect(),
        });
        real::reconstruct_many(&items.collect::<Vec<_>>(), cache, rng)
    }

    /// A quorum of parts, none of them bad, makes the validator's signature.
    fn ideal(item: &Reconstruction<'_>) -> Reconstructed {
        let bad =
            item.partials.iter().filter(|part| !part.share_key.0.verifies(item.root.0, &part.signature));
        let liars: Vec<_> = bad.map(|part| part.operator).collect();
        let holder = item.partials.first().and_then(|part| part.share_key.0.holder);
        if liars.is_empty() && holder.is_some_and(|(committee, _)| item.partials.len() >= committee.quorum())
        {
            Reconstructed::Signature(item.validator.0.sign(item.root.0))
        } else {
            Reconstructed::Failed { liars }
        }
    }
}
