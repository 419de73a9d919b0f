//! Errors of requests to a remote signer.

use std::io;

use vault::SignRefusal;

/// A result whose error is a [`SignerError`], unless another is named.
pub(crate) type Result<T, E = SignerError> = std::result::Result<T, E>;

/// A failure of a remote signer, with its remedy.
#[derive(Clone, Debug, thiserror::Error)]
pub enum SignerError {
    /// Unreachable, or timed out.
    #[error("{0}: check that the signer runs and can be reached")]
    Unreachable(String),
    /// One side does not accept the certificate of the other.
    #[error(
        "{0}: check that both certificates are valid and issued by the CA in the CA file, and that the signer's certificate covers its address"
    )]
    Certificate(String),
    /// The signer serves another operator, network or chain.
    #[error("{0}")]
    Mismatch(String),
    /// Reachable, but unable to sign.
    #[error("{0}")]
    Unfit(String),
    /// A request was refused.
    #[error("the signer refused: {0}")]
    Refused(String),
    /// All connections were in use for the whole timeout.
    #[error("the signer is overloaded: check its CPU and disk")]
    Busy,
    /// The response is malformed.
    #[error("invalid response: check the signer's address and version")]
    Malformed,
}

impl From<io::Error> for SignerError {
    fn from(error: io::Error) -> Self {
        if error.get_ref().is_some_and(|inner| inner.is::<rustls::Error>()) {
            Self::Certificate(error.to_string())
        } else if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut) {
            Self::Unreachable("no response in time".to_owned())
        } else if error.kind() == io::ErrorKind::UnexpectedEof {
            Self::Unreachable("the connection was closed".to_owned())
        } else {
            Self::Unreachable(error.to_string())
        }
    }
}

impl SignerError {
    /// Converts the error to a vault refusal.
    pub(crate) const fn refusal(&self) -> SignRefusal {
        if matches!(self, Self::Refused(_)) { SignRefusal::SignerRefused } else { SignRefusal::SignerDown }
    }
}
