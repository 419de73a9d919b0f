//! Recombining partial signatures, many at a time, and naming those who lied.

use super::CoefficientCache;
use super::recombine::recombine_many;
use crate::bls::{HashedRoot, PublicKey, RootGroup, Signature, SignedBy, verify_until};
use crate::shamir::ShamirError;
use rand::CryptoRng;
use std::collections::{BTreeMap, BTreeSet};
use types::{OperatorId, SignatureBytes};

/// One operator's part.
#[derive(Debug, Clone, Copy)]
pub struct Partial<'a> {
    /// Whose part it is.
    pub operator: OperatorId,
    /// The key it should have been made with.
    pub share_key: &'a PublicKey,
    /// The part as it came over the wire; it need not even be a point.
    pub signature: SignatureBytes,
}

/// A validator's signature to be put together.
#[derive(Debug)]
pub struct Reconstruction<'a> {
    /// The key under which the result must verify.
    pub validator: &'a PublicKey,
    /// What was signed.
    pub root: &'a HashedRoot,
    /// The parts, of distinct operators. Their number is not checked: too few give a result that does not verify.
    pub partials: Vec<Partial<'a>>,
}

/// What became of a [`Reconstruction`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reconstructed {
    /// The signature of the validator key, verified.
    Signature(SignatureBytes),
    /// The parts do not make the signature. These operators' parts do not verify under their share keys; when none is
    /// named, all parts are valid and there were too few (or the share keys do not belong to the validator).
    Failed {
        /// Whose parts to drop and report.
        liars: Vec<OperatorId>,
    },
}

/// The parts of one item as points, in the order of its partials; `None` for bytes that are no point.
type Points = Vec<Option<Signature>>;

/// For a search that ends with its first equation.
const ALL_OR_NOTHING: usize = 0;
/// Bad parts of one operator in one batch, with nothing good beside them, after which the rest of its parts is not searched any more.
pub(super) const MAX_BAD_PARTS: usize = 4;

/// Recombines and verifies a batch, in its order, with one equation. Only where that fails are the parts checked, those of each operator together:
/// honest ones cost an equation each, and one that signs everything badly costs a few more. Whoever has made [`MAX_BAD_PARTS`] bad parts is named
/// for all of which it is not known that they are good.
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

/// The recombined signatures; `None` where a part is no point of the curve.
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

/// Which candidates are the validator's signature.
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

/// The operators with a bad part in each item, in the order of its parts.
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

/// That somebody signed a root.
type Claim<'a> = (&'a HashedRoot, SignedBy<'a>);

/// Verifies claims grouped by root and answers in their order; a claim without a point is false.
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
