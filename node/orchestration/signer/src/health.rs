//! A signer's availability and counters.

use std::time::Duration;

use parking_lot::Mutex;
use types::SignatureBytes;
use types::status::SignerKind;
use vault::SignRefusal;

use crate::error::{Result, SignerError};
use crate::shares::Shares;

/// The state of a node's signer.
#[derive(Clone, Debug, Default)]
pub struct Status {
    /// Its program.
    pub kind: SignerKind,
    /// Its address.
    pub address: String,
    /// Its version, if it reports one.
    pub version: Option<String>,
    /// Why it is unusable.
    pub problem: Option<SignerError>,
    /// A problem that will stop signing.
    pub warning: Option<String>,
    /// Round-trip time of the last check.
    pub round_trip: Option<Duration>,
    /// Number of our shares it has loaded.
    pub shares_loaded: usize,
    /// Number of our shares it has not loaded.
    pub shares_missing: usize,
    /// Validator signatures made.
    pub signed: u64,
    /// Signatures refused.
    pub refused: u64,
    /// Requests left unanswered.
    pub unanswered: u64,
}

pub(crate) struct Health(Mutex<Status>);

impl Health {
    pub(crate) fn new(kind: SignerKind, address: String) -> Self {
        Self(Mutex::new(Status { kind, address, ..Status::default() }))
    }

    /// Fails at once while the signer is down, so that no thread and no duty waits for it.
    pub(crate) fn require_up(&self) -> Result<()> {
        self.0.lock().problem.clone().map_or(Ok(()), Err)
    }

    pub(crate) fn note_up(&self, version: Option<String>, round_trip: Duration) {
        let mut status = self.0.lock();
        if status.problem.take().is_some() || status.round_trip.is_none() {
            tracing::info!(address = status.address, "the signer is up");
        }
        (status.version, status.round_trip) = (version, Some(round_trip));
    }

    /// Marks the signer as down, unless the error concerns one request only.
    pub(crate) fn note_error(&self, error: &SignerError) {
        let mut status = self.0.lock();
        if matches!(error, SignerError::Refused(_) | SignerError::Busy) {
            tracing::warn!(address = status.address, "{error}");
        } else if status.problem.replace(error.clone()).is_none_or(|old| old.to_string() != error.to_string())
        {
            tracing::error!(address = status.address, "the signer is down, nothing is signed: {error}");
        }
    }

    pub(crate) fn count<'a>(
        &self,
        answers: impl IntoIterator<Item = &'a Result<SignatureBytes, SignRefusal>>,
    ) {
        let mut status = self.0.lock();
        for answer in answers {
            let count = match answer {
                Ok(_) => &mut status.signed,
                Err(SignRefusal::SignerDown) => &mut status.unanswered,
                Err(_) => &mut status.refused,
            };
            *count = count.saturating_add(1);
        }
    }

    pub(crate) fn status(&self, shares: &Shares) -> Status {
        let (shares_loaded, shares_missing) = shares.counts();
        let mut status = Status { shares_loaded, shares_missing, ..self.0.lock().clone() };
        if status.problem.is_none() && shares.is_none_taken() {
            status.problem =
                Some(SignerError::Unfit("the signer rejected all shares: see the node's log".to_owned()));
        }
        status
    }
}
