//! Checks for many validators at once that their share keys make their key with a quorum, and with no fewer.
//!
//! Take the validator's key as the value `P_0` at `x_0 = 0`, the share keys as the values `P_i` at the
//! operators' ids, and let `v_i = 1 / product over j != i of (x_i - x_j)`. Over any `m` such points,
//! `sum v_i P_i` is the coefficient of `x^(m - 1)` of the polynomial through them. Therefore:
//!
//! * **The degree is below the threshold `t`** exactly if `sum v_i g(x_i) P_i = 0` over all `n + 1` points,
//!   for every polynomial `g` of a degree up to `n - t`. Each validator gets a private random `g`, and one
//!   sum is checked for all. Every key is in the group of prime order `r`, so a wrong one passes with
//!   probability `1 / r`, whoever chose the keys.
//! * **The degree is no lower** exactly if the sum over the first `t` points is not zero. Inequalities cannot
//!   be added up, but their weights are short integers for the usual committees.

use std::collections::HashMap;

use blst::{MultiPoint, blst_p1_affine};
use rand::CryptoRng;
use types::OperatorId;
use types::committee::Thresholds;

use super::PublicKey;
use super::base_field::neg;
use super::batch::bisect;
use crate::field::{SCALAR_BITS, Scalar, evaluate};
use crate::shamir::check_ids;
use crate::threshold::vanishing;

/// A validator's key, and the share keys that are registered for it.
#[derive(Debug, Clone, Copy)]
pub struct Sharing<'a> {
    /// The committee.
    pub operators: &'a [u64],
    /// The validator's key, and then one share key for each operator.
    pub keys: &'a [PublicKey],
}

/// Says for each sharing whether its keys lie on one polynomial whose degree is exactly one below the quorum.
///
/// `rng` must be a private generator; it is drawn from after all keys are fixed.
#[must_use]
pub fn verify_sharings(sharings: &[Sharing<'_>], rng: &mut dyn CryptoRng) -> Vec<bool> {
    let mut committees = HashMap::new();
    for sharing in sharings {
        committees.entry(sharing.operators).or_insert_with(|| Weights::of(sharing.operators));
    }
    let mut places = Vec::new();
    let mut candidates = Vec::new();
    for (place, sharing) in sharings.iter().enumerate() {
        if let Some(Some(weights)) = committees.get(sharing.operators)
            && weights.ids.len() == sharing.keys.len()
            && weights.leading.is_nonzero_for(sharing.keys)
        {
            places.push(place);
            candidates.push((weights, sharing.keys));
        }
    }
    let mut check = |range| are_of_low_degree(candidates.get(range).unwrap_or_default(), rng);
    let mut valid = vec![false; sharings.len()];
    for (place, holds) in places.into_iter().zip(bisect(candidates.len(), usize::MAX, &mut check)) {
        valid[place] = holds;
    }
    valid
}

fn are_of_low_degree(sharings: &[(&Weights, &[PublicKey])], rng: &mut dyn CryptoRng) -> bool {
    let mut points = Vec::new();
    let mut scalars = Vec::new();
    for (weights, keys) in sharings {
        let polynomial: Vec<Scalar> = (0..weights.equations).map(|_| Scalar::random(rng)).collect();
        for ((id, weight), key) in weights.ids.iter().zip(&weights.all).zip(*keys) {
            points.push(key.affine());
            scalars.extend(weight.times(evaluate(&polynomial, *id)).to_le_bytes());
        }
    }
    sum_is_zero(&points, &scalars, SCALAR_BITS)
}

fn sum_is_zero(points: &[blst_p1_affine], scalars: &[u8], bits: usize) -> bool {
    // In projective coordinates, only infinity has z = 0.
    points.is_empty() || points.mult(scalars, bits).z == blst::blst_fp::default()
}

/// The numbers that depend only on the committee.
struct Weights {
    /// Zero, and the operators' ids.
    ids: Vec<Scalar>,
    /// `v_i` over all points.
    all: Vec<Scalar>,
    /// `n - t + 1`
    equations: usize,
    leading: Leading,
}

impl Weights {
    /// `None` if an id is zero or repeated, or there is no quorum.
    fn of(operators: &[u64]) -> Option<Self> {
        let ids: Vec<OperatorId> = [0].iter().chain(operators).copied().map(OperatorId).collect();
        check_ids(ids.get(1..)?).ok()?;
        let threshold = Thresholds::of_size(operators.len()).quorum_len();
        let first = ids.get(..threshold).filter(|_| (1..=operators.len()).contains(&threshold))?;
        Some(Self {
            ids: ids.iter().map(|id| Scalar::from(id.0)).collect(),
            all: full_weights(&ids)?,
            equations: ids.len().checked_sub(threshold)?,
            leading: Leading::short(first).or_else(|| Leading::full(first))?,
        })
    }
}

/// `v_i` modulo the order of the group.
fn full_weights(ids: &[OperatorId]) -> Option<Vec<Scalar>> {
    let weight = |own: &OperatorId| {
        let others = ids.iter().filter(|other| *other != own);
        let differences = others.map(|other| Scalar::from(own.0).minus(Scalar::from(other.0)));
        differences.fold(Scalar::ONE, Scalar::times).invert()
    };
    ids.iter().map(weight).collect()
}

/// Weights of the first `t` points, whose sum is a non-zero multiple of the leading coefficient.
struct Leading {
    /// Without their signs, as `blst` takes them.
    scalars: Vec<u8>,
    bits: usize,
    is_negative: Vec<bool>,
}

impl Leading {
    /// `None` if the integers overflow.
    fn short(ids: &[OperatorId]) -> Option<Self> {
        let integers = vanishing(ids)?;
        let largest = integers.iter().map(|integer| integer.unsigned_abs()).max()?;
        let bits = usize::try_from(largest.checked_ilog2()?).ok()?.checked_add(1)?;
        let bytes = |integer: &i128| integer.unsigned_abs().to_le_bytes().into_iter().take(bits.div_ceil(8));
        let is_negative = integers.iter().map(|integer| integer.is_negative()).collect();
        Some(Self { scalars: integers.iter().flat_map(bytes).collect(), bits, is_negative })
    }

    fn full(ids: &[OperatorId]) -> Option<Self> {
        let scalars = full_weights(ids)?.into_iter().flat_map(Scalar::to_le_bytes).collect();
        Some(Self { scalars, bits: SCALAR_BITS, is_negative: vec![false; ids.len()] })
    }

    fn is_nonzero_for(&self, keys: &[PublicKey]) -> bool {
        let mut points: Vec<_> = keys.iter().take(self.is_negative.len()).map(PublicKey::affine).collect();
        for (point, _) in points.iter_mut().zip(&self.is_negative).filter(|(_, is_negative)| **is_negative) {
            point.y.l = neg(&point.y.l);
        }
        !sum_is_zero(&points, &self.scalars, self.bits)
    }
}
