//! This operator's id and RSA key, with which it signs its messages to other operators.

use std::sync::Arc;

use crypto::rsa::{OperatorPrivateKey, RsaError};
use qbft::UnsignedMessage;
use types::{ByteList, OperatorId, RsaSignature, SignedSsvMessage, SsvMessage};

use crate::pool::{CryptoPool, PoolClosed, Priority};
use crate::safety::duplicate_instance::DuplicateDetector;
use crate::safety::lease::{ClaimedSlots, Lease};

/// A remote signer that holds the operator's RSA key.
pub trait MessageSigner: Send + Sync {
    /// Asks the remote signer to sign an SSV message with the operator's RSA key. Blocks the thread for a
    /// bounded time.
    ///
    /// # Errors
    /// [`SignError::Remote`].
    fn sign_message(&self, message: &SsvMessage) -> Result<RsaSignature, SignError>;
}

/// The operator's RSA key, held locally or by a remote signer.
#[derive(Clone)]
pub enum OperatorKey {
    /// In this process.
    Local(Arc<OperatorPrivateKey>),
    /// At a remote signer.
    Remote(Arc<dyn MessageSigner>),
}

impl OperatorKey {
    /// Signs a message with the operator's RSA key, blocking the calling thread.
    ///
    /// # Errors
    /// [`SignError`].
    pub fn sign(&self, message: &SsvMessage) -> Result<RsaSignature, SignError> {
        match self {
            Self::Local(key) => {
                ByteList::new(key.sign(&message.signed_bytes())?.to_vec()).map_err(|_| SignError::Length)
            }
            Self::Remote(signer) => signer.sign_message(message),
        }
    }
}

impl From<Arc<OperatorPrivateKey>> for OperatorKey {
    fn from(key: Arc<OperatorPrivateKey>) -> Self {
        Self::Local(key)
    }
}

/// This operator's id and RSA key. Every outgoing SSV message is signed through it.
#[derive(Clone)]
pub struct OperatorIdentity {
    /// The operator's id in the SSV contract.
    pub id: OperatorId,
    key: OperatorKey,
    detector: DuplicateDetector,
    own_slots: Option<Arc<ClaimedSlots>>,
}

/// Why an SSV message could not be signed with the operator's RSA key.
#[derive(Debug, thiserror::Error)]
pub enum SignError {
    /// The RSA library returned an error.
    #[error("signing with the operator key failed: {0}")]
    Rsa(#[from] RsaError),
    /// The remote signer is unavailable, or refused the request.
    #[error(transparent)]
    Remote(Box<dyn std::error::Error + Send + Sync>),
    /// The signature does not have the length that the SSV network requires.
    #[error("the operator key's signatures have the wrong length for the SSV network")]
    Length,
    /// A duplicate instance of this operator was detected, so this node sends no more messages.
    #[error("duplicate instance of this operator detected: this node sends no more messages")]
    DuplicateInstance,
}

impl OperatorIdentity {
    /// Creates the identity of the operator `id`.
    #[must_use]
    pub fn new(id: OperatorId, key: impl Into<OperatorKey>) -> Self {
        Self { id, key: key.into(), detector: DuplicateDetector::default(), own_slots: None }
    }

    /// Sets the lease of the standby group (several nodes that run one operator). With a lease, this node
    /// performs duties only in the slots that it claims.
    #[must_use]
    pub fn with_lease(self, lease: Option<Arc<dyn Lease>>) -> Self {
        Self { own_slots: lease.map(|lease| Arc::new(ClaimedSlots::new(lease))), ..self }
    }

    /// Returns the slots that this node has claimed in its standby group, or `None` if it is in no group.
    pub(crate) const fn claimed_slots(&self) -> Option<&Arc<ClaimedSlots>> {
        self.own_slots.as_ref()
    }

    /// Returns the detector of duplicate instances, which records the messages signed with this identity.
    pub(crate) const fn duplicate_detector(&self) -> &DuplicateDetector {
        &self.detector
    }

    /// Returns `true` if the operator key is in this process rather than at a remote signer.
    pub(crate) const fn is_local(&self) -> bool {
        matches!(self.key, OperatorKey::Local(_))
    }

    /// Runs `work`, a job that signs with the operator key. With a local key it runs on the crypto thread
    /// pool. With a remote signer it runs on a blocking thread, so that waiting for the signer does not delay
    /// gossip verification.
    pub(crate) async fn run_signing_job<T: Send + 'static>(
        &self,
        pool: &CryptoPool,
        priority: Priority,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, PoolClosed> {
        match self.key {
            OperatorKey::Local(_) => pool.run_at_priority(priority, work).await,
            OperatorKey::Remote(_) => tokio::task::spawn_blocking(work).await.map_err(|_| PoolClosed),
        }
    }

    /// Signs an outgoing message with the operator key, blocking the thread. The message is recorded first,
    /// so that it is not attributed to a duplicate instance when peers relay it back.
    ///
    /// # Errors
    /// [`SignError`].
    pub fn sign(&self, message: UnsignedMessage) -> Result<SignedSsvMessage, SignError> {
        if self.detector.has_found_duplicate() {
            return Err(SignError::DuplicateInstance);
        }
        self.detector.record_sent(&message.message);
        let signature = self.key.sign(&message.message)?;
        Ok(message.with_signature(self.id, signature))
    }
}
