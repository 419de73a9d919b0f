//! Recombines partial signatures in batches, and identifies the bad signers.

use super::CoefficientCache;
use super::recombine::recombine_many;
use crate::bls::{HashedRoot, PublicKey, RootGroup, Signature, SignedBy, verify_until};
use crate::shamir::ShamirError;
use rand::CryptoRng;
use std::collections::{BTreeMap, BTreeSet};
use types::{OperatorId, SignatureBytes};

/// A partial signature.
#[derive(Debug, Clone, Copy)]
pub struct Partial<'a> {
    /// The signer.
    pub operator: OperatorId,
    /// The signer's share public key.
    pub share_key: &'a PublicKey,
    /// The signature as received; it may not even be a curve point.
    pub signature: SignatureBytes,
}

/// A validator signature to reconstruct.
#[derive(Debug)]
pub struct Reconstruction<'a> {
    /// The key under which the result must verify.
    pub validator: &'a PublicKey,
    /// The signed root.
    pub root: &'a HashedRoot,
    /// Partial signatures of distinct operators. The count is not checked: too few give an invalid result.
    pub partials: Vec<Partial<'a>>,
}

/// The result of a [`Reconstruction`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reconstructed {
    /// The signature of the validator key, verified.
    Signature(SignatureBytes),
    /// Reconstruction failed. `liars` lists the operators whose partial signatures are invalid; if it is
    /// empty, all are valid but there were too few (or the share keys do not belong to the validator).
    Failed {
        /// Signers to drop and report.
        liars: Vec<OperatorId>,
    },
}

/// An item's partial signatures as curve points, in order; `None` for bytes that are not a point.
type Points = Vec<Option<Signature>>;

/// A `max_bad` that allows only the first check.
const ALL_OR_NOTHING: usize = 0;
/// After this many bad partial signatures of one operator in a batch, and no good one, the rest of them are
/// not searched.
pub(super) const MAX_BAD_PARTS: usize = 4;

/// Recombines a batch and verifies it with one equation; results are in its order. Only if that fails are the
/// partial signatures checked, per operator: an honest operator costs one equation, and one that signs
/// everything badly a few more. After [`MAX_BAD_PARTS`] bad ones, an operator is blamed for all that are not
/// known to be good.
///
/// # Errors
/// [`ShamirError`] when an item names an operator twice or the id zero; a collector keyed by operator cannot.
pub fn reconstruct_many(
    batch: &[Reconstruction<'_>],
    cache: &mut CoefficientCache,
    rng: &mut dyn CryptoRng,
) -> Result<Vec<Reconstructed>, ShamirError> {
    let points: Vec<Points> = batch.iter().map(points_of).collect();
    let candidates = candidates(batch, &points, cache)?;
    let mut valid = verify_candidates(ALL_OR_NOTHING, batch, &candidates, rng);
    let mut liars = vec![Vec::new(); batch.len()];
    if valid.contains(&false) {
        liars = find_liars(batch, &points, rng);
        let of_honest = candidates.iter().zip(&liars).map(|(one, liars)| one.filter(|_| liars.is_empty()));
        valid = verify_candidates(usize::MAX, batch, &of_honest.collect::<Vec<_>>(), rng);
    }
    let outcomes =
        candidates.iter().zip(valid).zip(liars).map(|((candidate, valid), liars)| match candidate {
            Some(signature) if valid => Reconstructed::Signature(signature.to_bytes()),
            Some(_) | None => Reconstructed::Failed { liars },
        });
    Ok(outcomes.collect())
}

fn points_of(item: &Reconstruction<'_>) -> Points {
    item.partials.iter().map(|partial| Signature::from_bytes(&partial.signature).ok()).collect()
}

/// Recombines each item; `None` if one of its partials is malformed.
fn candidates(
    batch: &[Reconstruction<'_>],
    points: &[Points],
    cache: &mut CoefficientCache,
) -> Result<Vec<Option<Signature>>, ShamirError> {
    let mut items = Vec::with_capacity(batch.len());
    for (item, points) in batch.iter().zip(points) {
        let ids: Vec<_> = item.partials.iter().map(|partial| partial.operator).collect();
        let points: Option<Vec<_>> = points.iter().copied().collect();
        items.push((cache.at_zero(&ids)?, points.unwrap_or_default()));
    }
    Ok(recombine_many(&items))
}

/// Checks each candidate with the validator's key.
fn verify_candidates(
    max_bad: usize,
    batch: &[Reconstruction<'_>],
    candidates: &[Option<Signature>],
    rng: &mut dyn CryptoRng,
) -> Vec<bool> {
    let claims = batch.iter().zip(candidates).map(|(item, candidate)| {
        candidate.as_ref().map(|signature| (item.root, SignedBy { public_key: item.validator, signature }))
    });
    verify_claims(max_bad, claims.collect(), rng)
}

/// Returns, for each item, the signers of bad partials, in their order.
fn find_liars(
    batch: &[Reconstruction<'_>],
    points: &[Points],
    rng: &mut dyn CryptoRng,
) -> Vec<Vec<OperatorId>> {
    let mut of_operator: BTreeMap<OperatorId, (Vec<usize>, Vec<Option<Claim<'_>>>)> = BTreeMap::new();
    for (place, (item, points)) in batch.iter().zip(points).enumerate() {
        for (partial, point) in item.partials.iter().zip(points) {
            let (places, claims) = of_operator.entry(partial.operator).or_default();
            let claim = |signature| (item.root, SignedBy { public_key: partial.share_key, signature });
            places.push(place);
            claims.push(point.as_ref().map(claim));
        }
    }
    let mut bad = BTreeSet::new();
    for (operator, (places, claims)) in of_operator {
        let good = verify_claims(MAX_BAD_PARTS, claims, rng);
        bad.extend(
            places.into_iter().zip(good).filter(|(_, good)| !good).map(|(place, _)| (place, operator)),
        );
    }
    let liars = |(place, item): (usize, &Reconstruction<'_>)| {
        let operators = item.partials.iter().map(|partial| partial.operator);
        operators.filter(|operator| bad.contains(&(place, *operator))).collect()
    };
    batch.iter().enumerate().map(liars).collect()
}

/// A root and its signature.
type Claim<'a> = (&'a HashedRoot, SignedBy<'a>);

/// Verifies claims grouped by root; returns flags in their order. A `None` claim is invalid.
fn verify_claims(max_bad: usize, claims: Vec<Option<Claim<'_>>>, rng: &mut dyn CryptoRng) -> Vec<bool> {
    let mut flags = vec![false; claims.len()];
    let mut groups: Vec<RootGroup<'_>> = Vec::new();
    let mut places: Vec<Vec<usize>> = Vec::new();
    for (place, (root, item)) in claims.into_iter().enumerate().filter_map(|(i, claim)| Some((i, claim?))) {
        let known = groups.iter().position(|group| group.root.root() == root.root());
        match known.and_then(|i| Some((groups.get_mut(i)?, places.get_mut(i)?))) {
            Some((group, places)) => {
                group.items.push(item);
                places.push(place);
            }
            None => {
                groups.push(RootGroup { root, items: vec![item] });
                places.push(vec![place]);
            }
        }
    }
    let answers = verify_until(max_bad, &groups, rng);
    for (place, valid) in places.into_iter().flatten().zip(answers.into_iter().flatten()) {
        if let Some(flag) = flags.get_mut(place) {
            *flag = valid;
        }
    }
    flags
}
