//! Who this node is among the operators.

use std::sync::Arc;

use crypto::rsa::{OperatorPrivateKey, RsaError};
use qbft::Unsigned;
use types::{ByteList, OperatorId, RsaSignature, SignedSsvMessage, SsvMessage};

use crate::pool::{CryptoPool, PoolClosed, Priority};
use crate::safety::duplicate_instance::DuplicateDetector;
use crate::safety::lease::{Lease, OwnSlots};

/// A remote signer that has the operator key.
pub trait MessageSigner: Send + Sync {
    /// Signs a message to the other operators. Blocks for a bounded time.
    ///
    /// # Errors
    /// [`SignError::Remote`].
    fn sign_message(&self, message: &SsvMessage) -> Result<RsaSignature, SignError>;
}

/// Where the operator's RSA key is.
#[derive(Clone)]
pub enum OperatorKey {
    /// In this process.
    Local(Arc<OperatorPrivateKey>),
    /// At a remote signer.
    Remote(Arc<dyn MessageSigner>),
}

impl OperatorKey {
    /// The operator's signature of a message. Blocks.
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

/// The operator's number and its RSA key.
#[derive(Clone)]
pub struct Identity {
    /// The operator's number in the registry.
    pub id: OperatorId,
    key: OperatorKey,
    detector: DuplicateDetector,
    own_slots: Option<Arc<OwnSlots>>,
}

/// Why a message was not signed.
#[derive(Debug, thiserror::Error)]
pub enum SignError {
    /// The RSA library refused.
    #[error("signing with the operator key failed: {0}")]
    Rsa(#[from] RsaError),
    /// The remote signer is down, or refused.
    #[error(transparent)]
    Remote(Box<dyn std::error::Error + Send + Sync>),
    /// A signature of another length than the network's.
    #[error("the operator key's signatures have the wrong length for the SSV network")]
    Length,
    /// Another live copy of this operator was heard: this one says nothing more.
    #[error("duplicate instance of this operator detected: this node sends no more messages")]
    DuplicateInstance,
}

impl Identity {
    /// This operator with its key.
    #[must_use]
    pub fn new(id: OperatorId, key: impl Into<OperatorKey>) -> Self {
        Self { id, key: key.into(), detector: DuplicateDetector::default(), own_slots: None }
    }

    /// With a lease, this is one machine of a standby group: it takes on only the slots that it can claim.
    #[must_use]
    pub fn with_lease(self, lease: Option<Arc<dyn Lease>>) -> Self {
        Self { own_slots: lease.map(|lease| Arc::new(OwnSlots::new(lease))), ..self }
    }

    /// `None` outside a standby group, where every slot is this machine's.
    pub(crate) const fn own_slots(&self) -> Option<&Arc<OwnSlots>> {
        self.own_slots.as_ref()
    }

    /// What this process has said under this identity.
    pub(crate) const fn duplicate_detector(&self) -> &DuplicateDetector {
        &self.detector
    }

    /// Whether signatures are made in this process.
    pub(crate) const fn is_local(&self) -> bool {
        matches!(self.key, OperatorKey::Local(_))
    }

    /// Runs work that signs: on the crypto pool, unless it would only wait there for a remote signer and hold up the checking of gossip.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        pool: &CryptoPool,
        priority: Priority,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, PoolClosed> {
        match self.key {
            OperatorKey::Local(_) => pool.run_at(priority, work).await,
            OperatorKey::Remote(_) => tokio::task::spawn_blocking(work).await.map_err(|_| PoolClosed),
        }
    }

    /// Signs a message of ours, which blocks. It is remembered as ours before anybody has it.
    ///
    /// # Errors
    /// [`SignError`].
    pub fn sign(&self, message: Unsigned) -> Result<SignedSsvMessage, SignError> {
        if self.detector.has_detected() {
            return Err(SignError::DuplicateInstance);
        }
        self.detector.record_sent(&message.message);
        let signature = self.key.sign(&message.message)?;
        Ok(message.signed(self.id, signature))
    }
}
