//! Masks and subtraction on little-endian limbs, for our Montgomery arithmetic in the base field.
//!
//! No branch and no memory address depends on a value.

use std::hint::black_box;

/// All bits set for `true`.
///
/// The compiler must not see that a mask has only two values: it would turn masked selections into branches,
/// which are slow where they cannot be predicted, and leak secrets.
pub(crate) fn mask_of(flag: bool) -> u64 {
    black_box(u64::from(flag).wrapping_neg())
}

/// `a - b`, and whether it went below zero.
pub(crate) fn sub<const N: usize>(a: &[u64; N], b: &[u64; N]) -> ([u64; N], bool) {
    let mut out = [0; N];
    let mut borrow = false;
    for (out, (a, b)) in out.iter_mut().zip(a.iter().zip(b)) {
        (*out, borrow) = a.borrowing_sub(*b, borrow);
    }
    (out, borrow)
}

/// `a mod modulus` for `a < 2 modulus`.
pub(crate) fn reduce_once<const N: usize>(a: &[u64; N], modulus: &[u64; N]) -> [u64; N] {
    let (reduced, borrow) = sub(a, modulus);
    let mask = mask_of(borrow);
    let mut out = [0; N];
    for (out, (kept, reduced)) in out.iter_mut().zip(a.iter().zip(&reduced)) {
        *out = (kept & mask) | (reduced & !mask);
    }
    out
}
