//! Finds the registrations that pass every check, with one equation for each kind of check.

use crypto::bls::{self, PublicKey, Sharing, Signature, SignedBy};
use crypto::owner_nonce;
use crypto::share_proof::ProofSubject;
use types::rules::ShareLayout;
use types::{OperatorId, PublicKeyBytes, Root};

use super::Registration;
use crate::blob::ShareBlob;

/// Registrations in a batch. A larger one gains little, and an invalid registration costs more in it.
pub(super) const SIZE: usize = 1024;

/// A registration whose keys are valid, and whose signatures are on the curve.
struct Candidate<'a> {
    /// Its index in the batch.
    place: usize,
    operators: &'a [u64],
    /// The validator's key, then the share keys.
    keys: Vec<PublicKey>,
    /// What these keys have signed, in their order: only the first has without proofs.
    signed: Vec<(Root, Signature)>,
}

/// Says for each registration whether it is valid.
pub(super) fn passed(batch: &[Registration<'_>]) -> Vec<bool> {
    let mut passed = vec![false; batch.len()];
    for candidate in well_signed(well_shared(candidates(batch))) {
        passed[candidate.place] = true;
    }
    passed
}

fn candidates<'a>(batch: &[Registration<'a>]) -> Vec<Candidate<'a>> {
    let parsed: Vec<_> = batch.iter().map(|registration| registration.parse(|_| true).ok()).collect();
    let all_keys = |(key, blob): &(PublicKeyBytes, ShareBlob<'a>)| [*key].into_iter().chain(blob.keys());
    let bytes: Vec<PublicKeyBytes> = parsed.iter().flatten().flat_map(all_keys).collect();
    let mut points = PublicKey::many_from_bytes(&bytes, &mut rand::rng()).into_iter();
    let mut candidates = Vec::new();
    for (place, (registration, parsed)) in batch.iter().zip(parsed).enumerate() {
        let Some((key, blob)) = parsed else { continue };
        let operators = registration.operator_ids;
        let keys: Vec<PublicKey> = points.by_ref().take(operators.len() + 1).flatten().collect();
        if keys.len() > operators.len()
            && let Some(signed) = signatures(registration, key, &blob)
        {
            candidates.push(Candidate { place, operators, keys, signed });
        }
    }
    candidates
}

/// The owner-nonce signature and the proofs, with their messages.
fn signatures(
    registration: &Registration<'_>,
    validator: PublicKeyBytes,
    blob: &ShareBlob<'_>,
) -> Option<Vec<(Root, Signature)>> {
    let Registration { owner, nonce, operator_ids, layout, .. } = *registration;
    let mut signed =
        vec![(owner_nonce::message(&owner, nonce), Signature::from_bytes(&blob.signature).ok()?)];
    if let ShareLayout::Proven(deployment) = layout {
        let subject = ProofSubject { deployment, owner, nonce, validator };
        let shares = operator_ids.iter().zip(blob.keys()).zip(blob.ciphertexts());
        for (((id, share), ciphertext), proof) in shares.zip(blob.proofs()) {
            let message = subject.message(OperatorId(*id), &share, ciphertext);
            signed.push((message, Signature::from_bytes(&proof).ok()?));
        }
    }
    Some(signed)
}

fn well_shared(candidates: Vec<Candidate<'_>>) -> Vec<Candidate<'_>> {
    let sharings: Vec<_> =
        candidates.iter().map(|one| Sharing { operators: one.operators, keys: &one.keys }).collect();
    let valid = bls::verify_sharings(&sharings, &mut rand::rng());
    candidates.into_iter().zip(valid).filter_map(|(one, is_valid)| is_valid.then_some(one)).collect()
}

fn well_signed(mut candidates: Vec<Candidate<'_>>) -> Vec<Candidate<'_>> {
    let pairs = candidates.iter().flat_map(|one| one.keys.iter().zip(&one.signed));
    let items: Vec<_> =
        pairs.map(|(public_key, (root, signature))| (*root, SignedBy { public_key, signature })).collect();
    let mut valid = bls::verify_distinct(&items, &mut rand::rng()).into_iter();
    // Counting takes all of a registration's flags, also after a false one.
    candidates.retain(|one| valid.by_ref().take(one.signed.len()).filter(|is_valid| !is_valid).count() == 0);
    candidates
}
