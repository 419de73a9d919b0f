//! The batch and the plain checks give the same verdicts.

use crypto::bls::SecretKey;
use crypto::field::{Scalar, evaluate};
use types::rules::Deployment;

use super::*;

const OWNER: Address = Address::repeat_byte(7);
const DEPLOYMENT: Deployment = Deployment { chain_id: 1, contract: Address::repeat_byte(0xc0) };
const PROVEN: ShareLayout = ShareLayout::Proven(DEPLOYMENT);
const FOUR: [u64; 4] = [34, 512, 911, 1320];
const KEYS_AT: usize = 96;
const CIPHERTEXTS_AT: usize = KEYS_AT + 4 * 48;
const PROOFS_AT: usize = CIPHERTEXTS_AT + 4 * 256;

/// The owned bytes of a registration.
#[derive(Clone)]
struct Sample {
    ids: Vec<u64>,
    key: Vec<u8>,
    shares: Vec<u8>,
    nonce: u64,
    layout: ShareLayout,
}

fn polynomial(coefficients: usize) -> Vec<Scalar> {
    (0..coefficients).map(|_| Scalar::random(&mut rand::rng())).collect()
}

fn values(polynomial: &[Scalar], ids: &[u64]) -> Vec<Scalar> {
    [0].iter().chain(ids).map(|id| evaluate(polynomial, Scalar::from(*id))).collect()
}

impl Sample {
    /// Signed with these secrets: the validator's, then the shares.
    fn of(secrets: &[Scalar], ids: &[u64], layout: ShareLayout) -> Self {
        let secret = |scalar: &Scalar| SecretKey::from_be_bytes(&scalar.to_be_bytes()).unwrap();
        let secrets: Vec<_> = secrets.iter().map(secret).collect();
        let keys: Vec<_> = secrets.iter().map(|secret| secret.public_key().to_bytes()).collect();
        let signature = owner_nonce::sign(&secrets[0], &OWNER, 3);
        let mut shares = ShareBlob::join(&signature, &keys[1..], &vec![[5; 256]; ids.len()]);
        if layout == PROVEN {
            let subject = ProofSubject { deployment: DEPLOYMENT, owner: OWNER, nonce: 3, validator: keys[0] };
            for (id, share) in ids.iter().zip(&secrets[1..]) {
                shares.extend(subject.prove(OperatorId(*id), share, &[5; 256]).0);
            }
        }
        Self { ids: ids.to_vec(), key: keys[0].0.to_vec(), shares, nonce: 3, layout }
    }

    fn with_threshold(threshold: usize, ids: &[u64], layout: ShareLayout) -> Self {
        Self::of(&values(&polynomial(threshold), ids), ids, layout)
    }

    fn with(&self, at: usize, bytes: &[u8]) -> Self {
        let mut changed = self.clone();
        changed.shares[at..at + bytes.len()].copy_from_slice(bytes);
        changed
    }

    fn registration(&self) -> Registration<'_> {
        let Self { ids, key, shares, nonce, layout } = self;
        Registration {
            owner: OWNER,
            nonce: *nonce,
            operator_ids: ids,
            public_key: key,
            shares,
            layout: *layout,
        }
    }
}

type Case = (Sample, Result<(), Malformed>);

fn assert_verdicts(cases: &[Case]) {
    let all: Vec<_> = cases.iter().map(|(sample, _)| sample.registration()).collect();
    let expected: Vec<_> = cases.iter().map(|(_, verdict)| *verdict).collect();
    assert_eq!(all.iter().map(Registration::verify).collect::<Vec<_>>(), expected);
    assert_eq!(Registration::verify_many(&all), expected);
    // The plain checks must not cover for a batch that refuses too much.
    assert_eq!(batch::passed(&all), expected.iter().map(Result::is_ok).collect::<Vec<_>>());
}

/// A compressed point with this small x, or the identity.
fn point<const N: usize>(flags: u8, x: u8) -> [u8; N] {
    let mut bytes = [0; N];
    bytes[0] = flags;
    bytes[N - 1] = x;
    bytes
}

fn faulty(layout: ShareLayout) -> Vec<Case> {
    let valid = Sample::with_threshold(3, &FOUR, layout);
    let bad_point = |plain| Err(if layout == PROVEN { Malformed::Encoding } else { plain });
    let is_stray = |bytes: &[u8; 96]| Signature::from_bytes(&SignatureBytes(*bytes)).is_ok();
    let stray_signature = (1..).map(|x| point::<96>(0x80, x)).find(is_stray).unwrap();
    let mut cases = vec![
        (Sample { nonce: 4, ..valid.clone() }, Err(Malformed::Signature)),
        (Sample { key: vec![1; 47], ..valid.clone() }, bad_point(Malformed::Signature)),
        (Sample { shares: valid.shares[1..].to_vec(), ..valid.clone() }, Err(Malformed::SharesLength)),
        (Sample { ids: vec![1, 2, 3, 3], ..valid.clone() }, Err(Malformed::CommitteeDuplicate)),
        (Sample { ids: vec![512, 34, 911, 1320], ..valid.clone() }, Err(Malformed::ShareKeys)),
        (Sample::with_threshold(3, &[1, 0, 2, 3], layout), Err(Malformed::ShareKeys)),
        (Sample::with_threshold(3, &[1, 2, 3, 0], layout), Err(Malformed::ShareKeys)),
    ];
    // The identity, a point of the curve outside the subgroup, and no point.
    for key in [point::<48>(0xc0, 0), point(0x80, 4), [0xff; 48]] {
        cases.push((Sample { key: key.to_vec(), ..valid.clone() }, bad_point(Malformed::Signature)));
        cases.push((valid.with(KEYS_AT + 3 * 48, &key), bad_point(Malformed::ShareKeys)));
    }
    for signature in [point(0xc0, 0), stray_signature, [0xff; 96]] {
        cases.push((valid.with(0, &signature), bad_point(Malformed::Signature)));
        cases.extend(
            (layout == PROVEN).then(|| (valid.with(PROOFS_AT, &signature), Err(Malformed::Encoding))),
        );
    }
    if layout == PROVEN {
        let other_chain = ShareLayout::Proven(Deployment { chain_id: 2, ..DEPLOYMENT });
        cases.extend([
            (valid.with(CIPHERTEXTS_AT, &[6]), Err(Malformed::Proof)),
            (valid.with(PROOFS_AT + 3 * 96, &valid.shares[PROOFS_AT..][..96]), Err(Malformed::Proof)),
            (Sample { layout: other_chain, ..valid.clone() }, Err(Malformed::Proof)),
            (Sample { layout: ShareLayout::Plain, ..valid }, Err(Malformed::ProofsTooEarly)),
        ]);
    } else {
        cases.push((Sample { layout: PROVEN, ..valid }, Err(Malformed::ProofsMissing)));
    }
    cases
}

#[test]
fn a_batch_gives_the_verdicts_of_the_plain_checks() {
    let mut cases = Vec::new();
    for layout in [ShareLayout::Plain, PROVEN] {
        for case in faulty(layout) {
            assert_verdicts(std::slice::from_ref(&case));
            cases.extend([case, (Sample::with_threshold(3, &FOUR, layout), Ok(()))]);
        }
    }
    assert_verdicts(&cases);
    assert_verdicts(&[]);
}

#[test]
fn a_batch_takes_only_the_degree_of_the_quorum() {
    let mut cases = Vec::new();
    for (size, quorum) in [(4, 3), (7, 5), (10, 7), (13, 9)] {
        let unsorted: Vec<u64> = (1..=size).map(|id| id * 611 % 1999).collect();
        let huge: Vec<u64> = (1..=size).map(|id| u64::MAX / (id * id + 1)).collect();
        for ids in [(1..=size).collect(), unsorted, huge] {
            for threshold in [1, quorum - 1, quorum, quorum + 1] {
                let verdict = if threshold == quorum { Ok(()) } else { Err(Malformed::ShareKeys) };
                cases.push((Sample::with_threshold(threshold, &ids, ShareLayout::Plain), verdict));
            }
        }
    }
    assert_verdicts(&cases);
}

#[test]
fn a_batch_finds_errors_that_cancel_each_other() {
    for wrong in 0..=4 {
        let off_by = |error: Scalar| {
            let mut secrets = values(&polynomial(3), &FOUR);
            secrets[wrong] = secrets[wrong].plus(error);
            (Sample::of(&secrets, &FOUR, ShareLayout::Plain), Err(Malformed::ShareKeys))
        };
        assert_verdicts(&[off_by(Scalar::ONE), off_by(Scalar::ZERO.minus(Scalar::ONE))]);
    }
}
