//! Signs and verifies messages, and derives ceremony ids.

use std::sync::Arc;

use alloy_primitives::keccak256;
use crypto::rsa::{OperatorPrivateKey, OperatorPublicKey, RsaError};
use types::{ByteList, Encode};

use crate::bundle::{SessionId, sha256};
use crate::message::{CeremonyId, Hash, KeyText, Kind, Round, SignedTransport, Transport, Version, decode};
use crate::protocol::Protocol;

/// Signs messages with an RSA key: an operator's registered key, or an initiator's key for one run. No
/// `Debug`.
pub struct Signer {
    key: Arc<OperatorPrivateKey>,
    text: KeyText,
    version: Version,
}

impl Signer {
    /// Takes a key. The version is the one that its messages announce.
    #[must_use]
    pub fn new(key: impl Into<Arc<OperatorPrivateKey>>, version: Version) -> Self {
        let key = key.into();
        // 612 characters.
        let text = KeyText::try_from(key.public_key().to_base64().as_bytes()).unwrap_or_default();
        Self { key, text, version }
    }

    /// The public key, as text.
    pub fn text(&self) -> &KeyText {
        &self.text
    }

    /// Its protocol version.
    pub fn version(&self) -> &Version {
        &self.version
    }

    /// The same signer for this protocol: it keeps its version if that is one of the protocol.
    pub(crate) fn speaking(&self, protocol: Protocol) -> Self {
        let version = if Protocol::of_version(&self.version) == protocol {
            self.version.clone()
        } else {
            Version::try_from(protocol.version().as_bytes()).unwrap_or_default()
        };
        Self { key: Arc::clone(&self.key), text: self.text.clone(), version }
    }

    pub(crate) fn key(&self) -> &OperatorPrivateKey {
        &self.key
    }

    /// A signed message, encoded.
    ///
    /// # Errors
    /// [`RsaError::Library`], also for a message beyond its limit, which none of ours is.
    pub fn message(
        &self,
        kind: Kind,
        identifier: CeremonyId,
        data: &impl Encode,
    ) -> Result<Vec<u8>, RsaError> {
        self.message_of(kind, identifier, data.as_ssz_bytes())
    }

    /// As [`Self::message`], for already encoded data.
    pub(crate) fn message_of(
        &self,
        kind: Kind,
        identifier: CeremonyId,
        data: Vec<u8>,
    ) -> Result<Vec<u8>, RsaError> {
        let data = ByteList::new(data).map_err(|_| RsaError::Library)?;
        self.seal(Transport { kind, identifier, data, version: self.version.clone() })
    }

    /// Re-signs our message with another version, as `ssv-dkg` 3.1 accepts only its own. The ceremony id
    /// stays the same.
    ///
    /// # Errors
    /// [`RsaError::Library`], also for a malformed `body`.
    pub fn reissue(&self, body: &[u8], version: Version) -> Result<Vec<u8>, RsaError> {
        let signed: SignedTransport = decode(body, body.len()).map_err(|_| RsaError::Library)?;
        self.seal(Transport { version, ..signed.message })
    }

    fn seal(&self, message: Transport) -> Result<Vec<u8>, RsaError> {
        let signature = self.sign(&message.as_ssz_bytes())?;
        Ok(SignedTransport { message, signer: self.text.clone(), signature }.as_ssz_bytes())
    }

    /// Signs the operators' messages of a round, for relaying.
    pub(crate) fn round(
        &self,
        identifier: CeremonyId,
        messages: Vec<SignedTransport>,
    ) -> Result<Vec<u8>, RsaError> {
        let signature = self.sign(&concat_ssz(&messages))?;
        let messages = messages.try_into().map_err(|_| RsaError::Library)?;
        Ok(Round { identifier, messages, signature }.as_ssz_bytes())
    }

    fn sign(&self, bytes: &[u8]) -> Result<KeyText, RsaError> {
        KeyText::try_from(self.key.sign_pss(bytes)?.as_slice()).map_err(|_| RsaError::Library)
    }
}

impl SignedTransport {
    /// Whether this key signed it.
    #[must_use]
    pub fn is_signed_by(&self, key: &OperatorPublicKey) -> bool {
        key.verify_pss(&self.message.as_ssz_bytes(), &self.signature)
    }
}

impl Round {
    /// Whether this key signed it.
    #[must_use]
    pub fn is_signed_by(&self, key: &OperatorPublicKey) -> bool {
        key.verify_pss(&concat_ssz(self.messages.as_slice()), &self.signature)
    }
}

/// Concatenates the SSZ encodings.
fn concat_ssz<T: Encode>(messages: &[T]) -> Vec<u8> {
    messages.iter().flat_map(Encode::as_ssz_bytes).collect()
}

/// The text that an owner signs for requests: the hash of their encodings, as 64 hex digits.
#[must_use]
pub fn text_to_sign<T: Encode>(messages: &[T]) -> String {
    hex::encode(keccak256(concat_ssz(messages)))
}

/// The hash that an owner signs: [`text_to_sign`] as in EIP-191. Also used for contract owners.
#[must_use]
pub fn owner_hash<T: Encode>(messages: &[T]) -> Hash {
    keccak256(format!("\x19Ethereum Signed Message:\n64{}", text_to_sign(messages)))
}

/// Derives a ceremony's id from its initiator, its request and the seed.
#[must_use]
pub fn ceremony_id(initiator: &KeyText, message: &impl Encode, seed: CeremonyId) -> CeremonyId {
    let asker = keccak256(initiator.as_slice());
    let subject = owner_hash(&[message]);
    let mut id = [0; 24];
    let parts = [asker.as_slice(), subject.as_slice(), &seed.0];
    for (to, from) in id.as_chunks_mut::<8>().0.iter_mut().zip(parts) {
        to.copy_from_slice(from.get(..8).unwrap_or(&[0; 8]));
    }
    CeremonyId(id)
}

pub(crate) fn session_id(ceremony: CeremonyId) -> SessionId {
    SessionId(sha256(&ceremony.0))
}
