//! Verifies many signatures with one equation, and finds the invalid ones if it fails.

use super::pairing::PairingProduct;
use super::windows::{COEFFICIENT_BITS, Coefficient, sum_public_keys, sum_signatures};
use super::{DST, HashedRoot, PublicKey, Signature, verify, verify_hashed};
use rand::CryptoRng;
use std::cell::Cell;
use std::ops::Range;
use types::Root;

/// A signature and its claimed signer.
#[derive(Debug, Clone, Copy)]
pub struct SignedBy<'a> {
    /// The key, whole or share.
    pub public_key: &'a PublicKey,
    /// The signature to be verified.
    pub signature: &'a Signature,
}

/// Signatures of a root.
#[derive(Debug)]
pub struct RootGroup<'a> {
    /// The signed root.
    pub root: &'a HashedRoot,
    /// The signatures and their keys.
    pub items: Vec<SignedBy<'a>>,
}

/// Verifies every signature of every group. Returns one list per group, with one validity flag per item.
///
/// A valid batch costs one multi-pairing with one pair per root. A failing batch is bisected: each bad
/// signature costs about `2 log2(n)` smaller checks, and a good one is checked alone only if it is next to a
/// bad one.
///
/// `rng` must be a private generator; it is drawn from after all signatures are fixed.
#[must_use]
pub fn verify_many(groups: &[RootGroup<'_>], rng: &mut dyn CryptoRng) -> Vec<Vec<bool>> {
    verify_until(usize::MAX, groups, rng)
}

/// As [`verify_many`], for one signer, with a limit on the search: after `max_bad` bad signatures, all that
/// are not yet known to be good count as bad. Once a good signature is found, the limit is multiplied by
/// [`LIMIT_FACTOR_WITH_GOOD`]. So a signer whose signatures are all bad costs little, and a signer with a
/// single bad one keeps the others.
#[must_use]
pub fn verify_until(max_bad: usize, groups: &[RootGroup<'_>], rng: &mut dyn CryptoRng) -> Vec<Vec<bool>> {
    let flat: Vec<Claim<'_>> = groups
        .iter()
        .enumerate()
        .flat_map(|(group, g)| g.items.iter().map(move |item| Claim { group, root: g.root, item: *item }))
        .collect();
    let mut check = |range| check_equation(flat.get(range).unwrap_or_default(), rng);
    let valid = bisect(flat.len(), max_bad, &mut check);
    let mut flags = valid.into_iter();
    groups.iter().map(|group| flags.by_ref().take(group.items.len()).collect()).collect()
}

/// Verifies signatures of distinct roots. The final exponentiation and the sum of the signatures are shared,
/// which about halves the cost of single checks. Returns one flag per item.
#[must_use]
pub fn verify_distinct(items: &[(Root, SignedBy<'_>)], rng: &mut dyn CryptoRng) -> Vec<bool> {
    bisect(items.len(), usize::MAX, &mut |range| {
        check_distinct_equation(items.get(range).unwrap_or_default(), rng)
    })
}

struct Claim<'a> {
    group: usize,
    root: &'a HashedRoot,
    item: SignedBy<'a>,
}

/// Checks all claims at once; they are sorted by group.
fn check_equation(claims: &[Claim<'_>], rng: &mut dyn CryptoRng) -> bool {
    if let [claim] = claims {
        return verify_hashed(claim.item.public_key, claim.root, claim.item.signature);
    }
    let coefficients: Vec<_> = claims.iter().map(|_| Coefficient::draw(rng)).collect();
    let signatures: Vec<_> = claims.iter().map(|claim| claim.item.signature).collect();
    let Some(signature) = sum_signatures(&signatures, &coefficients) else { return false };

    let mut product = PairingProduct::default();
    let mut coefficients = coefficients.as_slice();
    for group in claims.chunk_by(|a, b| a.group == b.group) {
        let (own, rest) = coefficients.split_at(group.len());
        coefficients = rest;
        let keys: Vec<_> = group.iter().map(|claim| claim.item.public_key).collect();
        if let Some(claim) = group.first() {
            product.push(sum_public_keys(&keys, own), *claim.root.point());
        }
    }
    product.equals_signature(signature)
}

fn check_distinct_equation(items: &[(Root, SignedBy<'_>)], rng: &mut dyn CryptoRng) -> bool {
    if let [(root, item)] = items {
        return verify(item.public_key, *root, item.signature);
    }
    let coefficients: Vec<_> = items.iter().map(|_| Coefficient::draw(rng)).collect();
    let signatures: Vec<_> = items.iter().map(|(_, item)| item.signature).collect();
    let Some(signature) = sum_signatures(&signatures, &coefficients) else { return false };

    let mut pairing = blst::Pairing::new(true, DST);
    for ((root, item), coefficient) in items.iter().zip(coefficients) {
        let key = item.public_key.affine();
        let scalar = coefficient.to_le_bytes();
        // `()` is no signature: they are summed above.
        let added =
            pairing.mul_n_aggregate(&key, false, &(), false, &scalar, COEFFICIENT_BITS, root.as_slice(), &[]);
        if added != blst::BLST_ERROR::BLST_SUCCESS {
            return false;
        }
    }
    pairing.commit();
    let mut expected = blst::blst_fp12::default();
    blst::Pairing::aggregated(&mut expected, &signature);
    pairing.finalverify(Some(&expected))
}

/// Multiplies a search's `max_bad` once a good signature has been found.
const LIMIT_FACTOR_WITH_GOOD: usize = 16;

/// Finds the bad items in `0..len` by bisection. Returns one flag each, false if bad. `check(range)` says
/// whether a whole range is good.
///
/// If a range is known to hold a bad item and its left half is clean, the right half is bisected without
/// being checked as a whole. But no item counts as bad without its own check, unless the limit is reached
/// (see [`verify_until`]).
pub(super) fn bisect(len: usize, max_bad: usize, check: &mut dyn FnMut(Range<usize>) -> bool) -> Vec<bool> {
    let mut valid = vec![true; len];
    if len == 0 || check(0..len) {
        return valid;
    }
    let (mut found, any_good): (usize, _) = (0, Cell::new(false));
    let mut check = |range| {
        let is_good = check(range);
        any_good.set(any_good.get() || is_good);
        is_good
    };
    // Ranges with a bad item, and whether that was checked (or inferred from the other half).
    let mut failing = vec![(0..len, true)];
    while let Some((range, seen)) = failing.pop() {
        let max_bad = if any_good.get() { max_bad.saturating_mul(LIMIT_FACTOR_WITH_GOOD) } else { max_bad };
        if found >= max_bad {
            valid.get_mut(range).into_iter().flatten().for_each(|flag| *flag = false);
            continue;
        }
        let half = range.len() / 2;
        if half == 0 {
            let is_valid = !seen && check(range.clone());
            found = found.saturating_add(usize::from(!is_valid));
            valid.get_mut(range).into_iter().flatten().for_each(|flag| *flag = is_valid);
            continue;
        }
        let middle = range.start.saturating_add(half);
        let (left, right) = (range.start..middle, middle..range.end);
        if check(left.clone()) {
            failing.push((right, false));
        } else {
            if !check(right.clone()) {
                failing.push((right, true));
            }
            failing.push((left, true));
        }
    }
    valid
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Every subset of up to nine items is found exactly.
    #[test]
    fn search_finds_exactly_the_culprits() {
        for len in 0..9usize {
            for bad in 0..1u32 << len {
                let is_bad = |i: usize| bad >> i & 1 == 1;
                let found = bisect(len, usize::MAX, &mut |mut range| !range.any(is_bad));
                let expected: Vec<_> = (0..len).map(|i| !is_bad(i)).collect();
                assert_eq!(found, expected, "len {len} bad {bad:b}");
            }
        }
    }

    #[test]
    fn a_clean_batch_is_checked_once() {
        let mut checks = 0;
        let found = bisect(1000, usize::MAX, &mut |_| {
            checks += 1;
            true
        });
        assert_eq!((found, checks), (vec![true; 1000], 1));
    }

    #[test]
    fn whoever_is_bad_throughout_is_not_searched_to_the_end() {
        let mut checks = 0;
        let found = bisect(1000, 4, &mut |_| {
            checks += 1;
            false
        });
        assert_eq!(found, vec![false; 1000]);
        assert!(checks < 40, "{checks}");
        // What was seen to be good stays good.
        let found = bisect(1000, 4, &mut |range| range.end <= 500);
        assert_eq!(found, [vec![true; 500], vec![false; 500]].concat());
        // One root signed well and one badly: each part is told by itself.
        let half: Vec<bool> = (0..60).map(|i| i % 2 == 0).collect();
        let found = bisect(60, 4, &mut |range| half[range].iter().all(|good| *good));
        assert_eq!(found, half);
    }
}
