//! The self-test that our fast arithmetic must pass, in this build and on this processor, before it gets any
//! key.

use super::endomorphism::PARAMETER;
use super::sign::sign_by_table;
use super::{HashedRoot, SecretKey, fixed_base, sign};
use crate::field::Scalar;
use alloy_primitives::hex;
use rand::CryptoRng;
use types::{Root, SignatureBytes};

/// Keys and their signatures of the root zero, from the BLS test vectors of Ethereum's consensus
/// specification.
const KNOWN: [([u8; 32], [u8; 96]); 3] = [
    (
        hex!("263dbd792f5b1be47ed85f8938c0f29586af0d3ac7b977f21c278fe1462040e3"),
        hex!(
            "b6ed936746e01f8ecf281f020953fbf1f01debd5657c4a383940b020b26507f6076334f91e2366c96e9ab279fb515809"
            "0352ea1c5b0c9274504f4f0e7053af24802e51e4568d164fe986834f41e55c8e850ce1f98458c0cfc9ab380b55285a55"
        ),
    ),
    (
        hex!("47b8192d77bf871b62e87859d653922725724a5c031afeabc60bcef5ff665138"),
        hex!(
            "b23c46be3a001c63ca711f87a005c200cc550b9429d5f4eb38d74322144f1b63926da3388979e5321012fb1a0526bcd1"
            "00b5ef5fe72628ce4cd5e904aeaa3279527843fae5ca9ca675f4f51ed8f83bbf7155da9ecc9663100a885d5dc6df96d9"
        ),
    ),
    (
        hex!("328388aff0d4a5b7dc9205abd374e7e98f3cd9f3418edb4eafda5fb16473d216"),
        hex!(
            "948a7cb99f76d616c2c564ce9bf4a519f1bea6b0a624a02276443c245854219fabb8d4ce061d255af5330b078d538068"
            "1751aa7053da2c98bae898edc218c75f07e24d8802a17cd1f6833b71e58f5eb5b94208b4d0bb3848cecb075ea21be115"
        ),
    ),
];
/// Batch sizes that cover every remainder of four lanes, both tables, and both sides of the chunk size.
const BATCHES: [usize; 8] = [3, 4, 5, 6, fixed_base::MANY - 1, fixed_base::MANY, 64, 65];

/// Permission to use our fast, unaudited arithmetic ([`super::sign_many`]). Only a passed self-test creates
/// this token.
#[derive(Clone, Copy, Debug)]
pub struct FastArithmetic(());

/// The part of the self-test in which our arithmetic gave a wrong signature, or none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SelfTestError {
    /// Published test vectors.
    #[error("wrong signature for a published test vector")]
    KnownAnswers,
    /// Keys at the edges of digits and windows.
    #[error("signature differs from that of blst for an edge-case key")]
    EdgeKeys,
    /// A batch of this many random keys.
    #[error("signature differs from that of blst in a batch of {0} random keys")]
    RandomKeys(usize),
}

impl FastArithmetic {
    /// Tests this processor's code path ([`Self::path`]) with throwaway keys, at the cost of about 250 plain
    /// signatures.
    ///
    /// This detects a faulty build or processor, but can miss a bug that only rare values trigger.
    ///
    /// # Errors
    /// A signature was wrong: use [`sign()`].
    pub fn self_test(rng: &mut dyn CryptoRng) -> Result<Self, SelfTestError> {
        // Not `sign_many`, whose fallback to `blst` would hide a missing result.
        test(&sign_by_table, rng).map(|()| Self(()))
    }

    /// This processor's code path: `avx2` or `portable`.
    pub fn path() -> &'static str {
        fixed_base::path()
    }
}

type Signing<'a> = &'a dyn Fn(&HashedRoot, &[&SecretKey]) -> Option<Vec<SignatureBytes>>;
/// A key and its expected signature.
type Case = (SecretKey, SignatureBytes);

fn test(ours: Signing<'_>, rng: &mut dyn CryptoRng) -> Result<(), SelfTestError> {
    let agrees = |root: &HashedRoot, cases: &[Case]| {
        let (keys, expected): (Vec<_>, Vec<_>) =
            cases.iter().map(|(key, signature)| (key, *signature)).unzip();
        ours(root, &keys) == Some(expected)
    };
    let known = KNOWN
        .iter()
        .map(|(key, signature)| Some((SecretKey::from_be_bytes(key).ok()?, SignatureBytes(*signature))));
    if !known.collect::<Option<Vec<_>>>().is_some_and(|cases| agrees(&HashedRoot::new(Root::ZERO), &cases)) {
        return Err(SelfTestError::KnownAnswers);
    }

    let mut root = Root::ZERO;
    rng.fill_bytes(root.as_mut_slice());
    let hashed = HashedRoot::new(root);
    let case = |scalar| {
        let key = SecretKey::from_scalar(scalar).ok()?;
        let signature = sign(&key, root);
        Some((key, signature))
    };
    let edges: Vec<Case> = edge_scalars().into_iter().filter_map(case).collect();
    // Test the large table (many keys), then the small table.
    if !agrees(&hashed, &edges) || !edges.chunks(fixed_base::MANY - 1).all(|few| agrees(&hashed, few)) {
        return Err(SelfTestError::EdgeKeys);
    }

    let mut random: Vec<Case> = Vec::new();
    for size in BATCHES {
        random.extend((random.len()..size).filter_map(|_| case(Scalar::random(rng))));
        if random.len() != size || !agrees(&hashed, &random) {
            return Err(SelfTestError::RandomKeys(size));
        }
    }
    Ok(())
}

/// Scalars whose digits in base `u` are the least, the greatest or at the edge of a window, with their
/// neighbours and negatives.
fn edge_scalars() -> Vec<Scalar> {
    let u = Scalar::from(PARAMETER);
    let mut scalars = Vec::new();
    for power in [Scalar::ONE, u, u.times(u), u.times(u).times(u)] {
        for digit in [1, 3, 32, 128, 1 << 63, PARAMETER - 1, u64::MAX] {
            let edge = power.times(Scalar::from(digit));
            for near in [edge.minus(Scalar::ONE), edge, edge.plus(Scalar::ONE)] {
                scalars.extend([near, Scalar::ZERO.minus(near)]);
            }
        }
    }
    // The table has no result for the keys ±2, which are left to `blst`.
    let two = Scalar::from(2);
    scalars.retain(|scalar| *scalar != two && *scalar != Scalar::ZERO.minus(two));
    scalars
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use rand_chacha::ChaCha20Rng;

    /// The self-test of an arithmetic that gives the opposite point where `is_wrong` says so, of a key and
    /// the size of its batch.
    fn with_fault(is_wrong: impl Fn(Scalar, usize) -> bool) -> Result<(), SelfTestError> {
        let faulty = |root: &HashedRoot, keys: &[&SecretKey]| {
            let mut signatures = sign_by_table(root, keys)?;
            for (key, signature) in keys.iter().zip(&mut signatures) {
                signature.0[0] ^= u8::from(is_wrong(*key.to_scalar(), keys.len())) << 5;
            }
            Some(signatures)
        };
        test(&faulty, &mut ChaCha20Rng::seed_from_u64(1))
    }

    #[test]
    fn each_part_finds_a_fault_of_its_kind() {
        assert_eq!(with_fault(|_, _| false), Ok(()));
        assert_eq!(with_fault(|_, _| true), Err(SelfTestError::KnownAnswers));
        let greatest = Scalar::ZERO.minus(Scalar::ONE);
        for many in [false, true] {
            let fault = |key, size| key == greatest && (size >= fixed_base::MANY) == many;
            assert_eq!(with_fault(fault), Err(SelfTestError::EdgeKeys));
        }
        assert_eq!(with_fault(|_, size| size == 65), Err(SelfTestError::RandomKeys(65)));
    }

    #[test]
    fn no_answer_is_a_failure() {
        let mut rng = ChaCha20Rng::seed_from_u64(1);
        assert_eq!(test(&|_, _| None, &mut rng), Err(SelfTestError::KnownAnswers));
        assert_eq!(test(&|_, _| Some(Vec::new()), &mut rng), Err(SelfTestError::KnownAnswers));
    }
}
