//! Validates a gossip message: applies the rules, verifies the signatures and records it as seen. Shared by
//! the node and its benchmark.

use std::sync::Arc;

use parking_lot::Mutex;
use qbft::{CommitteeKeys, SignatureVerifier};
use types::{CommitteeId, OperatorId, Slot};
use validation::{Candidate, Context, Inbound, Refusal, SeenState};

/// Looks up the parsed operator keys of a committee.
pub trait OperatorKeyLookup {
    /// Returns the committee's operator keys, provided that all `signers` are still registered.
    ///
    /// # Errors
    /// [`Refusal::NonExistentCommittee`] or [`Refusal::UnknownOperator`]. The operator may have been removed
    /// only just now, so the forwarding peer is not at fault.
    fn keys_of(&self, committee: CommitteeId, signers: &[OperatorId]) -> Result<Arc<CommitteeKeys>, Refusal>;
}

/// Validates a signed gossip message: applies the SSV validation rules and verifies its RSA signatures. An
/// accepted message is recorded in `seen`. `now` is the current slot.
///
/// Blocks while it verifies the RSA signatures (12 microseconds each), so run it on the crypto pool. `seen`
/// is locked briefly twice, never during decoding, hashing or verification.
///
/// # Errors
/// The first rule that the message breaks; `seen` is then unchanged. Duplicates are refused before any
/// signature is verified.
pub fn validate_gossip(
    context: &Context<'_>,
    seen: &Mutex<SeenState>,
    keys: &impl OperatorKeyLookup,
    inbound: &Inbound<'_>,
    now: Slot,
) -> Result<Candidate, Refusal> {
    let examined = context.examine(inbound)?;
    let candidate = examined.judge(&seen.lock())?;
    let keys = keys.keys_of(candidate.committee, &candidate.message.operator_ids)?;
    let mut checks = candidate.signature_checks();
    if !checks.all(|check| keys.verify(check.signer, &check.digest, check.signature)) {
        return Err(Refusal::SignatureVerification);
    }
    drop(checks);
    // `commit` checks for duplicates again, because another thread may have accepted a conflicting message
    // while we verified the signatures.
    seen.lock().commit(&candidate.update, now)?;
    Ok(candidate)
}
