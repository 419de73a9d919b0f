//! The keys of all histories, and their signatures: real ones, or ideal ones that cost nothing.
//!
//! An ideal signature just names its key and its message. It is unforgeable because no traitor's code signs with an honest operator's key.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::{LazyLock, OnceLock};

use crypto::bls::{self, PublicKey, SecretKey, Signature};
use crypto::rsa::OperatorPrivateKey;
use rand::SeedableRng;
use types::{OperatorId, PublicKeyBytes, Root, SignatureBytes};

use crate::scenario::{Committee, NEIGHBOURS, SIZES};

thread_local! {
    /// Whether this thread's history uses real BLS and RSA.
    pub static REAL: Cell<bool> = const { Cell::new(false) };
}

/// The committee and the operator that a share was dealt to.
type Holder = (Committee, u64);

/// A validator's key, or a share of it.
pub struct Key {
    pub validator: u64,
    /// `None` for the whole key.
    pub holder: Option<Holder>,
    pub public: PublicKey,
    /// Compressed once: every ideal signature has them.
    bytes: PublicKeyBytes,
    secret: SecretKey,
}

static KEYS: LazyLock<BTreeMap<(u64, Option<Holder>), Key>> = LazyLock::new(|| {
    let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(0);
    let mut keys = BTreeMap::new();
    for validator in 0..NEIGHBOURS.end {
        let mut keep = |holder, secret: SecretKey| {
            let public = secret.public_key();
            keys.insert(
                (validator, holder),
                Key { validator, holder, bytes: public.to_bytes(), public, secret },
            );
        };
        let whole = SecretKey::from_scalar(crypto::field::Scalar::random(&mut rng)).expect("not zero");
        let others = if NEIGHBOURS.contains(&validator) {
            [4, 7].map(Committee::sharing_last_of).to_vec()
        } else {
            vec![Committee::SECOND]
        };
        for committee in SIZES.map(Committee::first).into_iter().chain(others) {
            let operators: Vec<_> = committee.operators().map(OperatorId).collect();
            let shares = crypto::shamir::split(&whole, &operators, committee.quorum(), &mut rng);
            for share in shares.expect("a valid committee") {
                keep(Some((committee, share.operator.get())), share.secret);
            }
        }
        keep(None, whole);
    }
    keys
});

static BY_BYTES: LazyLock<BTreeMap<PublicKeyBytes, &Key>> =
    LazyLock::new(|| KEYS.values().map(|key| (key.bytes(), key)).collect());

impl Key {
    pub fn of_validator(validator: u64) -> &'static Self {
        &KEYS[&(validator, None)]
    }

    pub fn of_share(validator: u64, committee: Committee, operator: u64) -> &'static Self {
        &KEYS[&(validator, Some((committee, operator)))]
    }

    pub fn find(bytes: &PublicKeyBytes) -> Option<&'static Self> {
        BY_BYTES.get(bytes).copied()
    }

    pub const fn bytes(&self) -> PublicKeyBytes {
        self.bytes
    }

    pub fn sign(&self, root: Root) -> SignatureBytes {
        if REAL.get() {
            return bls::sign(&self.secret, root);
        }
        let mut signature = [0; 96];
        signature[..48].copy_from_slice(&self.bytes().0);
        signature[64..].copy_from_slice(root.as_slice());
        SignatureBytes(signature)
    }

    pub fn verifies(&self, root: Root, signature: &SignatureBytes) -> bool {
        if REAL.get() {
            return Signature::from_bytes(signature)
                .is_ok_and(|point| bls::verify(&self.public, root, &point));
        }
        self.sign(root) == *signature
    }
}

impl std::fmt::Debug for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.public.fmt(f)
    }
}

/// RSA keys cannot be made from a seed. Nothing that happens in a history depends on their bytes.
fn rsa(operator: u64) -> &'static OperatorPrivateKey {
    static RSA: LazyLock<BTreeMap<u64, OnceLock<OperatorPrivateKey>>> = LazyLock::new(|| {
        Committee::first(13).operators().map(|operator| (operator, OnceLock::new())).collect()
    });
    RSA[&operator].get_or_init(|| OperatorPrivateKey::generate().expect("the library makes keys"))
}

pub fn sign_as_operator(operator: u64, digest: &[u8; 32]) -> [u8; 256] {
    if REAL.get() {
        return rsa(operator).sign_digest(digest).expect("the library signs");
    }
    let mut signature = [0; 256];
    signature[..32].copy_from_slice(digest);
    signature[32..40].copy_from_slice(&operator.to_le_bytes());
    signature
}

pub fn is_signed_by_operator(operator: u64, digest: &[u8; 32], signature: &[u8]) -> bool {
    if REAL.get() {
        return rsa(operator).public_key().verify_digest(digest, signature);
    }
    sign_as_operator(operator, digest) == signature
}
